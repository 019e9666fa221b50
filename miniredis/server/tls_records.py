"""Reads and writes TLS records by direct calls of OpenSSL, if native/server/tls.c was built.

The overhead of pyOpenSSL for such a call is about the time of a command.  Calls that do not succeed are repeated
through pyOpenSSL, which handles their errors.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from miniredis.native import native_module
from miniredis.private_names import tls_addresses

#: ReadRecord returns b"" if there is no record; WriteRecord returns whether the whole record was written.
ReadRecord = Callable[[], bytes]
WriteRecord = Callable[["bytes | memoryview"], bool]


_NATIVE: Final = native_module("tls")


def direct_calls(connection: Any, native: Any = _NATIVE) -> tuple[ReadRecord, WriteRecord] | None:
    """Functions to read and to write a record of this pyOpenSSL connection.

    None if pyOpenSSL or cryptography does not have the expected internals.
    """
    addresses = None if native is None else tls_addresses(connection)
    if addresses is None:
        return None
    read, write, ssl = addresses
    return partial(native.read_record, read, ssl), partial(native.write_record, write, ssl)
