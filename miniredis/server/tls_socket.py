"""A TLS connection with the methods of a socket, so that the hub's loop serves it like any other connection.

OpenSSL reads and writes the socket itself, one record per turn in each direction, so the data is not copied through
buffers.  OpenSSL keeps no received record back, as long as whole records are requested: unread data stays in the
kernel, and epoll reports it.

If the kernel does not accept a record, OpenSSL requires that the same record is written again.  The caller may split
its data differently the next time, so the record is kept here.  If it is longer than the data passed then, the rest is
skipped when the caller passes it.

After a failed write OpenSSL also refuses to read, so the requests that the kernel holds of a client that has left would
be lost.  Therefore the socket is tested before each write, except directly after a short read, for which epoll has just
done that.
"""

from __future__ import annotations

import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from OpenSSL import SSL

from miniredis import operating_system
from miniredis.server.tls_records import direct_calls

#: The maximum size of a record.
RECORD_BYTES: Final = 16384


def acknowledge_handshake(sock: socket.socket) -> None:
    """Let the kernel acknowledge the end of the handshake at once instead of after 40 ms.

    Without session tickets the server sends nothing at that moment, and a client without TCP_NODELAY delays its first
    command until the acknowledgement arrives.
    """
    operating_system.acknowledge_now(sock)


class TlsSocket:
    """A TLS connection after its handshake."""

    def __init__(self, sock: socket.socket, connection: Any) -> None:
        self._socket = sock
        self._connection = connection
        self._is_ended = False
        self._is_broken = False
        self._calls = direct_calls(connection)
        #: The record that must be written again.
        self._retry: bytes | memoryview = b""
        #: Bytes that were sent with such a record, but that the caller has not passed again yet.
        self._ahead = 0
        self._is_tested = False

    def fileno(self) -> int:
        return self._socket.fileno()

    def setsockopt(self, level: int, option: int, value: int) -> None:
        self._socket.setsockopt(level, option, value)

    def getsockopt(self, level: int, option: int) -> int:
        return self._socket.getsockopt(level, option)

    def recv(self, most: int) -> bytes:
        """Like recv() of a socket: b"" at the end, BlockingIOError without data, OSError for a broken connection."""
        if self._is_ended:
            return b""
        data = b"" if self._calls is None else self._calls[0]()
        if not data:
            try:
                data = self._connection.recv(RECORD_BYTES)
            except SSL.Error as problem:
                self._raise_for(problem)
                return b""
        self._is_tested = len(data) < RECORD_BYTES
        if self._is_tested:
            return data
        return self._receive_more(data, most)

    def _receive_more(self, first: bytes, most: int) -> bytes:
        """Read the records after a full one, which is seldom the last."""
        records = [first]
        size = len(first)
        while size + RECORD_BYTES <= most:
            try:
                data = self._connection.recv(RECORD_BYTES)
            except SSL.WantReadError:
                break
            except SSL.Error:
                # Report this error with the next call, after the data received before it: the kernel must report the
                # socket again.
                self._is_ended = True
                with suppress(OSError):
                    self._socket.shutdown(socket.SHUT_RD)
                break
            records.append(data)
            size += len(data)
            if len(data) < RECORD_BYTES:
                break
        return b"".join(records)

    def _raise_for(self, problem: Exception) -> None:
        """Raise the OSError that matches an error of OpenSSL; return if the stream has ended."""
        if isinstance(problem, SSL.WantReadError):
            raise BlockingIOError from None
        if isinstance(problem, SSL.ZeroReturnError):
            return
        # One case is a peer that requests a key update but does not read, so that OpenSSL cannot send its response.
        self._is_broken = True
        raise ConnectionAbortedError("TLS has ended") from problem

    def send(self, data: bytes | memoryview) -> int:
        """Send data and return how many bytes were accepted; raises BlockingIOError if none were."""
        size = len(data)
        sent = 0
        if self._ahead:
            sent = min(self._ahead, size)
            self._ahead -= sent
        if self._retry:
            if not self._write(self._retry):
                return self._taken(sent)
            length = len(self._retry)
            self._retry = b""
            offered = size - sent
            if length > offered:
                self._ahead = length - offered
                return size
            sent += length
        if sent == 0 and 0 < size <= RECORD_BYTES:
            return size if self._write(data) else self._taken(0)
        view = memoryview(data)
        while sent < size:
            record = view[sent : sent + RECORD_BYTES]
            if not self._write(record):
                return self._taken(sent)
            sent += len(record)
        return sent

    def sendmsg(self, pieces: Sequence[bytes | memoryview]) -> int:
        """Send several pieces; small ones share a record."""
        total = 0
        small: list[bytes | memoryview] = []
        size = 0
        try:
            for piece in pieces:
                if small and size + len(piece) > RECORD_BYTES:
                    sent = self.send(b"".join(small))
                    total += sent
                    if sent < size:
                        return total
                    small, size = [], 0
                small.append(piece)
                size += len(piece)
            if small:
                total += self.send(b"".join(small) if len(small) > 1 else small[0])
        except BlockingIOError:
            if total == 0:
                raise
        return total

    def _write(self, record: bytes | memoryview) -> bool:
        """Write one record; returns False if the kernel does not accept it now."""
        if self._is_tested:
            self._is_tested = False
        else:
            try:
                self._socket.send(b"")
            except BlockingIOError:
                pass
            except OSError as problem:
                raise ConnectionAbortedError("TLS has ended") from problem
        if self._calls is not None and self._calls[1](record):
            return True
        try:
            self._connection.send(record)
        except (SSL.WantWriteError, SSL.WantReadError):
            self._retry = record if isinstance(record, bytes) else bytes(record)
            return False
        except SSL.Error as problem:
            self._is_broken = True
            raise ConnectionAbortedError("TLS has ended") from problem
        return True

    def _taken(self, sent: int) -> int:
        if sent == 0:
            raise BlockingIOError
        return sent

    def close(self) -> None:
        """Notify the peer if that is possible without waiting, and close the socket."""
        if not self._is_broken and not self._retry:
            with suppress(SSL.Error):
                self._connection.shutdown()
        self._socket.close()
