"""Splits the bytes from a peer into frames: lines, or binary frames if the bytes begin with their signature.

Memory grows with the bytes received, never with the length announced.  A frame whose length is impossible for its type
is refused as soon as its header has arrived.
"""

from __future__ import annotations

from typing import Final

from miniredis.cluster.bus.binary_codec import LIGHT, MODULE, PUBLISHING, SIGNATURE, START, most_bytes
from miniredis.cluster.bus.codec import BadFrame
from miniredis.cluster.protocol.messages import MAX_PUBLISHED

#: The length limit of a line with its seal; MAX_LINE is the limit without it.
MAX_SEALED_LINE: Final = 16384
#: Longer published messages are thrown away: Redis lets its clients publish up to 512 MB.
MAX_KEPT: Final = MAX_PUBLISHED + 4096


class Frames:
    """The bytes of one link: `add` each piece as it comes, then call `next` until it returns None."""

    def __init__(self) -> None:
        #: False while the sender is no known node: its published messages are thrown away as they come.
        self.keeps_published = False
        self._buffer = bytearray()
        self._skipped = 0  # bytes still to come of a frame that is thrown away

    def add(self, data: bytes) -> None:
        if self._skipped:
            passed = min(self._skipped, len(data))
            self._skipped -= passed
            data = data[passed:]
        self._buffer += data

    def next(self) -> bytes | None:
        """A line without its end, or a binary frame.  Raises `BadFrame`."""
        buffer = self._buffer
        while buffer:
            if not buffer.startswith(SIGNATURE[: len(buffer)]):
                return self._next_line()
            if len(buffer) < START.size:
                return None
            _, length, _, _, kind, _ = START.unpack_from(buffer)
            if not START.size <= length <= most_bytes(kind):
                raise BadFrame(f"a frame of {length} bytes")
            if self._is_unwanted(kind & ~LIGHT, length):
                self._skipped = max(length - len(buffer), 0)
                del buffer[:length]
                continue
            if len(buffer) < length:
                return None
            return self._cut(length)
        return None

    def _is_unwanted(self, kind: int, length: int) -> bool:
        return kind == MODULE or (kind in PUBLISHING and (not self.keeps_published or length > MAX_KEPT))

    def _next_line(self) -> bytes | None:
        end = self._buffer.find(b"\n", 0, MAX_SEALED_LINE + 1)
        if end < 0:
            if len(self._buffer) > MAX_SEALED_LINE:
                raise BadFrame("too long")
            return None
        line = self._cut(end + 1)
        return line[:-1]

    def _cut(self, length: int) -> bytes:
        frame = bytes(self._buffer[:length])
        del self._buffer[:length]
        return frame


def is_binary(frame: bytes) -> bool:
    return frame.startswith(SIGNATURE)
