"""Reads RDB data that Valkey 9.2 has compressed as a whole.

The envelope has seven bytes: "VCS", the version 1, the codec, a zero, and the kind 1 for RDB data (Valkey's
compression_stream.h).  One frame of LZ4 or Zstandard follows.  Each frame begins with a magic number, which is used to
choose the library; that is imported only then.
"""

from collections import deque
from typing import Any, Final

from miniredis.formats.errors import FormatError

MAGIC: Final = b"VCS"
ENVELOPE_SIZE: Final = 7
LZ4_MAGIC: Final = b"\x04\x22\x4d\x18"
ZSTANDARD_MAGIC: Final = b"\x28\xb5\x2f\xfd"
#: Input is decompressed in pieces of this size, each of which gives at most some tens of MB.
PIECE: Final = 1024
READ_BYTES: Final = 1 << 16


def _lz4_decompressor() -> tuple[Any, type[Exception]]:
    try:
        from miniredis.formats.lz4_frame import Lz4Frame
    except ImportError:
        raise FormatError("data compressed with LZ4 needs the Python packages cramjam and xxhash") from None
    return Lz4Frame(), ValueError


def _zstandard_decompressor() -> tuple[Any, type[Exception]]:
    try:
        from compression.zstd import ZstdDecompressor, ZstdError
    except ImportError:
        raise FormatError("data compressed with Zstandard needs a Python with the module compression.zstd") from None
    return ZstdDecompressor(), ZstdError


class CompressedStream:
    """`head` has the envelope and the first four bytes of the frame."""

    def __init__(self, head: bytes) -> None:
        if head[3] != 1 or head[5:ENVELOPE_SIZE] != b"\x00\x01":
            raise FormatError("compressed data of an unknown version or kind")
        self._library: Any
        self._errors: type[Exception]
        if head[ENVELOPE_SIZE:] == LZ4_MAGIC:
            self._library, self._errors = _lz4_decompressor()
        elif head[ENVELOPE_SIZE:] == ZSTANDARD_MAGIC:
            self._library, self._errors = _zstandard_decompressor()
        else:
            raise FormatError(f"compressed data of the unknown codec {head[4]}")
        self._input = deque([head[ENVELOPE_SIZE:]])
        self._is_finished = False
        #: The bytes of input that were used.
        self.offset = ENVELOPE_SIZE

    def feed(self, chunk: bytes) -> None:
        self._input.extend(chunk[at : at + PIECE] for at in range(0, len(chunk), PIECE))

    def finish(self) -> None:
        self._is_finished = True

    def is_complete(self) -> bool:
        """Whether the whole frame was read, and its checksum was right."""
        return bool(self._library.eof)

    def rest(self) -> bytes:
        """The input after the frame."""
        return b"".join(self._input)

    def read(self) -> bytes:
        """The next bytes of the RDB data; none if more input is needed or the frame has ended.  Raises FormatError."""
        parts, size = [], 0
        while self._input and size < READ_BYTES and not self.is_complete():
            piece = self._input.popleft()
            try:
                parts.append(self._library.decompress(piece))
            except self._errors as problem:
                raise FormatError(f"the compressed data is corrupt: {problem}") from None
            size += len(parts[-1])
            unused = (self._library.unused_data or b"") if self.is_complete() else b""
            self._input.extendleft([unused] if unused else [])
            self.offset += len(piece) - len(unused)
        if size == 0 and self._is_finished and not self.is_complete():
            raise FormatError("the compressed data is cut off")
        return b"".join(parts)
