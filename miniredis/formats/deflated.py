"""Holds a long, regular text in little memory until it is written: the pending entries of a stream."""

import zlib
from collections.abc import Iterator

from miniredis.formats.crc64 import crc64

#: Compression begins after this number of bytes, so a short text costs no CPU time.
PLAIN_BYTES: int = 1 << 18


class DeflatedText:
    def __init__(self) -> None:
        self._plain: list[bytes] = []
        self._deflated: list[bytes] = []
        #: The length and the CRC64 of the text.
        self.size: int = 0
        self.crc: int = 0

    def append(self, piece: bytes) -> None:
        if self.size < PLAIN_BYTES:
            self._plain.append(piece)
        else:
            # rare: pending entries are held compressed
            self._deflated.append(zlib.compress(piece, 1))
        self.size += len(piece)
        self.crc = crc64(piece, self.crc)

    def pieces(self) -> Iterator[bytes]:
        yield from self._plain
        for piece in self._deflated:
            yield zlib.decompress(piece)
