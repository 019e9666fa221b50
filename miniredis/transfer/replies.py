"""Reads the replies to a pipeline in RESP2.

Millions of short values pass through here.  `resp.reply_parser` and redis-py take a step of Python for each of them;
this reader splits all received bytes at once and takes the values of an array with one slice.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from miniredis.transfer.report import TransferError

CRLF: Final = b"\r\n"
RECEIVE_BYTES: Final = 1 << 20
#: The line before a bulk string, by its length.
BULK_HEADERS: Final = {length: b"$%d" % length for length in range(4096)}


class Refusal(str):
    """An error reply."""


class ReplyReader:
    """`receive` is `recv` of a blocking socket.  Simple strings and bulk strings are both bytes."""

    def __init__(self, receive: Callable[[int], bytes]) -> None:
        self._receive = receive
        self._lines: list[bytes] = []
        self._at = 0
        #: The bytes received after the last line end.
        self._rest = b""
        self.received_bytes = 0

    def read(self) -> Any:
        line = self._line()
        kind, text = line[:1], line[1:]
        if kind == b":":
            return int(text)
        if kind == b"+":
            return text
        if kind == b"-":
            return Refusal(text.decode("utf-8", "replace"))
        if kind not in (b"*", b"$") or not text.lstrip(b"-").isdigit():
            raise TransferError("the server does not speak the protocol of Redis")
        size = int(text)
        return None if size < 0 else self._array(size) if kind == b"*" else self._bulk(size)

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
                chunks.append(self._receive(RECEIVE_BYTES))
                self.received_bytes += len(chunks[-1])
                if not chunks[-1]:
                    raise TransferError("the server has closed the connection")
            self._lines, self._at = b"".join(chunks).split(CRLF), 0
            self._rest = self._lines.pop()
        self._at += 1
        return self._lines[self._at - 1]
