"""The blocking client, for programs without a reactor.

An export reads millions of short values, and `ReplyParser` takes several steps of Python for each.  So this client
splits all received bytes at once, and takes the values of an array with one slice.  It leaves RESP3 to the parser.
"""

import socket
from collections.abc import Callable, Sequence
from typing import Any, Final

from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Status
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser

CRLF: Final = b"\r\n"
RECEIVE_BYTES: Final = 1 << 20
#: The line before a bulk string, by its length.
BULK_HEADERS: Final = {length: b"$%d" % length for length in range(4096)}


class ServerClosed(ConnectionResetError):
    """The server has closed the connection in good order, without the reply."""


def _encoded(command: list[bytes]) -> bytes:
    lines: list[Any] = [b""] * (2 * len(command) + 2)
    lines[0] = b"*%d" % len(command)
    lines[1:-1:2] = map(BULK_HEADERS.get, map(len, command))
    lines[2::2] = command
    try:
        return CRLF.join(lines)
    except TypeError:  # a long word has no header in the table
        lines[1:-1:2] = [b"$%d" % len(word) for word in command]
        return CRLF.join(lines)


class BlockingClient:
    """Replies have the types of `ReplyParser`, unless `status` and `error` make others.

    Methods raise `OSError` and `ProtocolError`.
    """

    def __init__(
        self,
        connected: socket.socket,
        status: Callable[[bytes], object] = Status,
        error: Callable[[bytes], object] = ReplyError,
    ) -> None:
        self.socket = connected
        self._status = status
        self._error = error
        self._lines: list[bytes] = []
        self._at = 0
        #: The bytes received after the last line end.
        self._rest = b""
        self.received_bytes = 0

    def call(self, command: list[bytes]) -> Any:
        self.send([command])
        return self.read_many(1)[0]

    def send(self, commands: Sequence[list[bytes]]) -> None:
        self.write(b"".join(map(_encoded, commands)))

    def write(self, data: bytes) -> None:
        self.socket.sendall(data)

    def receive(self) -> bytes:
        return self.socket.recv(RECEIVE_BYTES)

    def read_many(self, count: int) -> list[Any]:
        return [self.read() for _ in range(count)]

    def read(self) -> Any:
        line = self._line()
        kind, text = line[:1], line[1:]
        if kind == b":":
            return int(text)
        if kind == b"+":
            return self._status(text)
        if kind == b"-":
            return self._error(text)
        if kind not in (b"*", b"$") or not text.lstrip(b"-").isdigit():
            return self._parsed(line)
        size = int(text)
        return None if size < 0 else self._array(size) if kind == b"*" else self._bulk(size)

    def _parsed(self, line: bytes) -> object:
        parser = ReplyParser()
        parser.feed(line + CRLF)
        while (reply := parser.next()) is NEEDS_MORE:
            parser.feed(self._line() + CRLF)
        return reply

    def _array(self, size: int) -> list[Any]:
        start, end = self._at, self._at + 2 * size
        values = self._lines[start + 1 : end : 2]
        # The lengths agree only if all elements have arrived, and are bulk strings without a line end.
        if end <= len(self._lines) and self._lines[start:end:2] == [*map(BULK_HEADERS.get, map(len, values))]:
            self._at = end
            return values
        return [self.read() for _ in range(size)]

    def _bulk(self, size: int) -> bytes:
        parts = [self._line()]
        missing = size - len(parts[0])
        while missing > 0:
            parts.append(self._line())
            missing -= len(CRLF) + len(parts[-1])
        return CRLF.join(parts)

    def _line(self) -> bytes:
        while self._at == len(self._lines):
            chunks = [self._rest]
            while len(chunks) == 1 or b"\n" not in chunks[-1]:
                chunks.append(self.receive())
                self.received_bytes += len(chunks[-1])
                if not chunks[-1]:
                    raise ServerClosed("Server closed the connection")
            self._lines, self._at = b"".join(chunks).split(CRLF), 0
            self._rest = self._lines.pop()
        self._at += 1
        return self._lines[self._at - 1]
