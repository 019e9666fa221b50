"""Decompresses one LZ4 frame as its bytes arrive (doc/lz4_Frame_format.md in the source of LZ4).

cramjam decompresses only whole frames, and a snapshot may not fit into memory twice.  So each block is given to it as
a frame of its own.  A block may refer to the 64 kB before it: these go first, as a block without compression.
"""

from typing import Final

from cramjam import DecompressionError, lz4
from xxhash import xxh32, xxh32_intdigest

# Bits of the first byte after the magic number.
INDEPENDENT_BLOCKS: Final = 0x20
BLOCK_CHECKSUMS: Final = 0x10
CONTENT_SIZE: Final = 0x08
CONTENT_CHECKSUM: Final = 0x04
DICTIONARY: Final = 0x01
#: In the size of a block.
UNCOMPRESSED: Final = 1 << 31
WINDOW: Final = 1 << 16
LARGEST_BLOCK: Final = 4 << 20
END_MARK: Final = bytes(4)


class Lz4Frame:
    """It has the methods of the decompressors in Python's library, and raises `ValueError` for damaged data."""

    def __init__(self) -> None:
        self.eof = False
        self._input = bytearray()
        self._flags = 0
        #: The header for the frames of single blocks; empty until the real one was read.
        self._header = b""
        self._window = b""
        self._checksum = xxh32()

    @property
    def unused_data(self) -> bytes:
        return bytes(self._input) if self.eof else b""

    def decompress(self, data: bytes) -> bytes:
        """The contents of the blocks that `data` completes."""
        self._input += data
        if not self._header:
            self._read_header()
        parts = []
        while self._header and not self.eof and len(self._input) >= 4:
            size = int.from_bytes(self._input[:4], "little")
            if size & ~UNCOMPRESSED > LARGEST_BLOCK:
                raise ValueError("a block is too large")
            has_checksum = self._flags & (BLOCK_CHECKSUMS if size else CONTENT_CHECKSUM)
            piece = self._take(4 + (size & ~UNCOMPRESSED) + (4 if has_checksum else 0))
            if not piece:
                break
            if size:
                parts.append(self._contents_of(piece))
            elif has_checksum and piece[4:] != _word(self._checksum.intdigest()):
                raise ValueError("wrong checksum of the contents")
            self.eof = size == 0
        return b"".join(parts)

    def _take(self, size: int) -> bytes:
        """The next `size` bytes of input; none if there are fewer."""
        if len(self._input) < size:
            return b""
        taken = bytes(self._input[:size])
        del self._input[:size]
        return taken

    def _read_header(self) -> None:
        flags = self._flags = self._input[4] if len(self._input) > 4 else 0
        header = self._take(7 + (8 if flags & CONTENT_SIZE else 0) + (4 if flags & DICTIONARY else 0))
        if header:
            if header[4:] != _with_checksum(header[4:-1]):
                raise ValueError("wrong checksum of the header")
            descriptor = bytes([flags & ~(CONTENT_SIZE | CONTENT_CHECKSUM | DICTIONARY), header[5]])
            self._header = header[:4] + _with_checksum(descriptor)

    def _contents_of(self, block: bytes) -> bytes:
        window, before = self._window, b""
        if window:
            checksum = _word(xxh32_intdigest(window)) if self._flags & BLOCK_CHECKSUMS else b""
            before = _word(len(window) | UNCOMPRESSED) + window + checksum
        try:
            output = bytes(lz4.decompress(self._header + before + block + END_MARK))
        except DecompressionError as problem:
            raise ValueError(str(problem)) from None
        if not self._flags & INDEPENDENT_BLOCKS:
            self._window = output[-WINDOW:]
        contents = output[len(window) :]
        self._checksum.update(contents)
        return contents


def _word(number: int) -> bytes:
    return number.to_bytes(4, "little")


def _with_checksum(descriptor: bytes) -> bytes:
    return descriptor + bytes([xxh32_intdigest(descriptor) >> 8 & 0xFF])
