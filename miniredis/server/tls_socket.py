"""A TLS connection with the methods of a socket, so that the hub's loop serves it like any other.  It is compiled.

OpenSSL works on memory buffers.  On the socket itself it would need two system calls to read each record and one to
write it, and after a failed write it would refuse to read the requests of a client that has left.

Epoll knows only the socket, so two rules hold.  Every complete record that was received is decrypted at once.  And
while records are unsent, `send` does not report the last byte of their data as accepted, so it is called again.

After large replies a connection keeps a buffer of about one record.  Links between servers, and clients where the hub
cannot run, use Twisted's own TLS, which is slower.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from miniredis import operating_system
from miniredis.server import receiving, socket_calls, tls_records
from miniredis.server.tls_records import BROKEN, OPEN, RECORD_BYTES
from miniredis.server.transport_loop import SecureSocket

#: Compiled code would look a function of an interpreted module up for each call.
_receive: Final = receiving.receive


def acknowledge_handshake(sock: socket.socket) -> None:
    """Let the kernel acknowledge the end of the handshake at once instead of after 40 ms.

    Without session tickets the server sends nothing at that moment, and a client without TCP_NODELAY delays its first
    command until the acknowledgement arrives.
    """
    operating_system.acknowledge_now(sock)


class TlsSocket(SecureSocket):
    """A non-blocking socket and its pyOpenSSL connection."""

    def __init__(
        self, sock: socket.socket, connection: Any, send: Callable[[int, bytes], int] = socket_calls.send
    ) -> None:
        self._socket = sock
        self._send = send
        self._fd = sock.fileno()
        self._connection = connection  # the handle is valid only while this exists
        calls, self._handle = tls_records.record_calls(connection)
        self._calls = calls
        self._decrypt, self._encrypt = calls.decrypt, calls.encrypt
        self._state = OPEN
        #: Records that the kernel has not accepted yet.
        self._unsent = b""
        #: The number of bytes that are encrypted, but were not reported as accepted: the caller passes them again.
        self._ahead = 0

    def fileno(self) -> int:
        return self._fd

    def setsockopt(self, level: int, option: int, value: int) -> None:
        self._socket.setsockopt(level, option, value)

    def getsockopt(self, level: int, option: int) -> int:
        return self._socket.getsockopt(level, option)

    # -- the handshake

    def shake_hands(self) -> bool:
        """Continue the handshake, and return whether it is complete.  Raises OSError and pyOpenSSL's errors."""
        records = b"" if self._unsent else self._receive_handshake()
        try:
            return self._calls.shake_hands(self._handle, records)
        finally:
            self._send_own(self._encrypt(self._handle, b""))

    def _receive_handshake(self) -> bytes:
        try:
            records = self._socket.recv(RECORD_BYTES)
        except BlockingIOError:
            return b""
        if not records:
            raise ConnectionAbortedError("the client has closed the connection")
        return records

    def has_unsent(self) -> bool:
        return len(self._unsent) > 0

    def take_first_data(self) -> bytes:
        """The requests that arrived together with the end of the handshake."""
        return self._open_records(b"")

    def _send_own(self, records: bytes) -> None:
        """Send messages of OpenSSL itself.  If the peer has left, a read reports that, after its last requests."""
        self._unsent += records
        try:
            if self._unsent:
                self._unsent = self._unsent[self._send(self._fd, self._unsent) :]
        except OSError:
            self._unsent = b""

    # -- data

    def receive(self) -> bytes | None:
        """The next data: b"" at the end of the stream, None if no record is complete.  Raises OSError."""
        if self._state == BROKEN:
            raise ConnectionAbortedError("TLS has ended")
        if self._state != OPEN:
            return b""
        records = _receive(self._fd)
        if records is None or len(records) == 0:
            return records
        data = self._open_records(records)
        if len(data) > 0:
            return data
        return None if self._state == OPEN else self.receive()

    def _open_records(self, records: bytes) -> bytes:
        data, answer, self._state = self._decrypt(self._handle, records)
        if len(answer) > 0:
            self._send_own(answer)
            if self._unsent:  # a peer that provokes answers and reads none would fill the memory
                self._state = BROKEN
        if self._state != OPEN:
            with suppress(OSError):  # so that epoll reports the socket again, for the end that follows this data
                self._socket.shutdown(socket.SHUT_RD)
        return data

    def send(self, data: bytes) -> int:
        """Send data and return how many bytes were accepted.  Raises OSError."""
        if self._ahead == 0:
            records = self._encrypt(self._handle, data)
            self._unsent = self._unsent + records if self._unsent else records
            self._ahead = len(data)
        sent = self._send(self._fd, self._unsent)
        if sent == len(self._unsent):
            self._unsent = b""
            accepted = min(self._ahead, len(data))
        else:
            self._unsent = self._unsent[sent:]
            accepted = max(min(self._ahead - 1, len(data), sent), 0)
        self._ahead -= accepted
        return accepted

    def sendmsg(self, pieces: list[bytes | memoryview]) -> int:
        return self.send(b"".join(pieces))

    def close(self) -> None:
        """Notify the peer if that is possible without waiting, and close the socket."""
        if self._state != BROKEN and not self._unsent:
            self._calls.write_close_notify(self._handle)
            self._send_own(self._encrypt(self._handle, b""))
        self._socket.close()
        self._fd = -1
