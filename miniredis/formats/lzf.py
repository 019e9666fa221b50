"""LZF, the compression of strings in RDB files.

The compressed data is a sequence of runs.  A byte below 32 is followed by that many plus one literal bytes.  Any other
byte contains a length (3 bits, 7 meaning "add the next byte", plus 2) and the high 5 bits of a distance, whose low 8
bits follow.  native/formats/lzf.c has faster versions of both functions, used if they were built; their output is
identical to that of Redis.

`rdbcompression` wastes time on embeddings, which all have one length and never compress.  So when 32 strings of one
length in a row have not compressed, a snapshot may try only one in 32 strings of that length.  It tries all of them
again once one has compressed.
"""

from collections.abc import Callable
from typing import Final

from miniredis.datatypes.compression import Compressor
from miniredis.formats.errors import FormatError
from miniredis.native import from_native

MAX_RATIO: Final = 88  # three bytes can expand to at most 264
MAX_DISTANCE: Final = 8192
MAX_LITERALS: Final = 32
MAX_MATCH: Final = 264

type Compress = Callable[[bytes, int], bytes | None]
type Decompress = Callable[[bytes, int], bytes | None]


def compress_in_python(data: bytes, limit: int) -> bytes | None:
    """Compress `data`; None if the result would exceed `limit` bytes."""
    size = len(data)
    seen: dict[bytes, int] = {}
    out: list[bytes] = []
    written = 0
    position = 0
    literals_from = 0
    while position < size:
        triple = data[position : position + 3]
        distance = position - seen.get(triple, -MAX_DISTANCE - 1) if len(triple) == 3 else MAX_DISTANCE + 1
        seen[triple] = position
        if distance > MAX_DISTANCE:
            position += 1
            continue
        written += _put_literals(out, data, literals_from, position)
        length = 3
        longest = min(MAX_MATCH, size - position)
        while length < longest and data[position + length] == data[position + length - distance]:
            length += 1
        high = (distance - 1) >> 8
        low = (distance - 1) & 0xFF
        if length < 9:
            out.append(bytes([(length - 2) << 5 | high, low]))
        else:
            out.append(bytes([7 << 5 | high, length - 9, low]))
        written += len(out[len(out) - 1])
        position += length
        literals_from = position
        if written > limit:
            return None
    written += _put_literals(out, data, literals_from, size)
    return b"".join(out) if written <= limit else None


def _put_literals(out: list[bytes], data: bytes, start: int, end: int) -> int:
    written = 0
    while start < end:
        run = data[start : min(start + MAX_LITERALS, end)]
        out.append(bytes([len(run) - 1]))
        out.append(run)
        written += 1 + len(run)
        start += len(run)
    return written


def decompress_in_python(data: bytes, size: int) -> bytes | None:
    """Decompress to `size` bytes.  Returns None or raises ValueError if the data is corrupt or has another size."""
    out = bytearray()
    position = 0
    end = len(data)
    while position < end:
        control = data[position]
        position += 1
        if control < MAX_LITERALS:
            if position + control + 1 > end:
                raise ValueError("literals beyond the end")
            out += data[position : position + control + 1]
            position += control + 1
        else:
            length = control >> 5
            if length == 7 and position < end:
                length += data[position]
                position += 1
            if position >= end:
                raise ValueError("a match is cut off")
            start = len(out) - ((control & 31) << 8) - data[position] - 1
            position += 1
            length += 2
            if start < 0:
                raise ValueError("a match before the start")
            piece = bytes(out[start : start + length])
            out += (piece * (length // len(piece) + 1))[:length] if len(piece) < length else piece
        if len(out) > size:
            return None
    return bytes(out)


_compress: Final[Compress] = from_native("lzf", "compress", compress_in_python)
_decompress: Final[Decompress] = from_native("lzf", "decompress", decompress_in_python)


def compress(data: bytes) -> bytes | None:
    """Compress `data`; None unless that saves at least 4 bytes, as Redis requires."""
    limit = len(data) - 4
    return _compress(data, limit) if limit > 0 else None


def decompress(data: bytes, size: int) -> bytes:
    """Decompress to `size` bytes.  Raises FormatError if the data is corrupt or has another size.

    Does not allocate more memory than data of this length can expand to.
    """
    if size < 1 or size > len(data) * MAX_RATIO:
        raise FormatError("LZF: impossible size")
    try:
        plain = _decompress(data, size)
    except ValueError:
        plain = None
    if plain is None or len(plain) != size:
        raise FormatError("LZF: corrupt stream")
    return plain


class LzfCompressor(Compressor):
    """The compressor for inner nodes of lists (list-compress-depth)."""

    def compress(self, raw: bytes) -> bytes | None:
        return compress(raw)

    def decompress(self, packed: bytes, size: int) -> bytes:
        return decompress(packed, size)
