"""The handshake and the records of a pyOpenSSL connection that has memory buffers instead of a socket.

The overhead of pyOpenSSL for one call is about the time of a command, so native/server/tls.c calls OpenSSL directly if
it was built.  Those buffers never shrink, so data passes through them in small pieces.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Any, Final, NamedTuple

from OpenSSL import SSL

from miniredis.native import native_module
from miniredis.private_names import tls_addresses

#: The maximum size of a record's data.
RECORD_BYTES: Final = 16384
FED_BYTES: Final = 4096

#: States of the input: more may follow; the peer has sent close_notify; a fatal error.
OPEN: Final = 0
CLOSED: Final = 1
BROKEN: Final = 2

_NATIVE: Final = native_module("tls")


class RecordCalls(NamedTuple):
    """The functions of this module, or those in C."""

    shake_hands: Callable[[Any, bytes], bool]
    decrypt: Callable[[Any, bytes], tuple[bytes, bytes, int]]
    encrypt: Callable[[Any, bytes], bytes]
    write_close_notify: Callable[[Any], None]


def shake_hands_in_python(connection: Any, records: bytes) -> bool:
    """Continue the handshake, and return whether it is complete.  Raises SSL.Error, in C ConnectionAbortedError."""
    if records:
        connection.bio_write(records)
    try:
        connection.do_handshake()
    except SSL.WantReadError:
        return False
    return True


def decrypt_in_python(connection: Any, records: bytes) -> tuple[bytes, bytes, int]:
    """Return the data of all complete records, OpenSSL's answer for the peer (such as an alert), and the state."""
    pieces: list[bytes] = []
    state = OPEN
    for at in range(0, max(len(records), 1), FED_BYTES):
        try:
            if records:
                connection.bio_write(records[at : at + FED_BYTES])
            while True:
                pieces.append(connection.recv(RECORD_BYTES))
        except SSL.WantReadError:
            continue
        except SSL.Error as problem:
            state = CLOSED if isinstance(problem, SSL.ZeroReturnError) else BROKEN
            break
    return b"".join(pieces), _take_output(connection), state


def encrypt_in_python(connection: Any, data: bytes) -> bytes:
    """Return OpenSSL's earlier output and the records of `data`.  Raises ConnectionAbortedError after a fatal error."""
    if not data:
        return _take_output(connection)
    records = []
    at = 0
    while at < len(data):
        try:
            at += connection.send(data[at : at + RECORD_BYTES])
        except SSL.Error as problem:
            raise ConnectionAbortedError("TLS has ended") from problem
        records.append(_take_output(connection))
    return b"".join(records)


def _take_output(connection: Any) -> bytes:
    most = 2 * RECORD_BYTES
    try:
        output: bytes = connection.bio_read(most)
    except SSL.WantReadError:
        return b""
    return output + _take_output(connection) if len(output) == most else output


def write_close_notify_in_python(connection: Any) -> None:
    with suppress(SSL.Error):
        connection.shutdown()


IN_PYTHON: Final = RecordCalls(
    shake_hands_in_python, decrypt_in_python, encrypt_in_python, write_close_notify_in_python
)


@cache
def _calls_of(native: Any) -> RecordCalls:
    return RecordCalls(native.shake_hands, native.decrypt, native.encrypt, native.write_close_notify)


def record_calls(connection: Any, native: Any = _NATIVE) -> tuple[RecordCalls, object]:
    """The functions and their first argument: in C, unless pyOpenSSL or cryptography lacks the expected internals."""
    addresses = None if native is None else tls_addresses(connection)
    return (IN_PYTHON, connection) if addresses is None else (_calls_of(native), addresses)
