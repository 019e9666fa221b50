"""Functions for plain string values: the encoding that Redis reports, and the longest common subsequence of two.

A string is `bytes`, or a `bytearray` after a command changed it in place.
"""

from typing import Final

from miniredis.resp.numbers import parse_int64

#: Up to this length, Redis allocates a string together with its object header.
EMBEDDED_MAX: Final = 44


def string_encoding(value: bytes | bytearray) -> bytes:
    """The reply of OBJECT ENCODING: int, embstr or raw."""
    if isinstance(value, bytearray):
        return b"raw"
    if parse_int64(value) is not None:
        return b"int"
    return b"embstr" if len(value) <= EMBEDDED_MAX else b"raw"


class SharedRange:
    """An equal part of two strings: its first and last index in each."""

    __slots__ = ("a_first", "b_first", "length")

    def __init__(self, a_first: int, b_first: int, length: int) -> None:
        self.a_first = a_first
        self.b_first = b_first
        self.length = length


class CommonSubsequence:
    """The longest common subsequence of two strings, computed bit-parallel.

    The algorithm is from Crochemore, Iliopoulos, Pinzon and Reid, "A fast and practical bit-vector algorithm for the
    longest common subsequence problem", 2001.  Row i is an integer with one bit for each byte of `b`.  Bit j is 0
    if the subsequence of a[:i] and b[:j+1] is one longer than that of a[:i] and b[:j].  Needs
    O(len(a) * len(b) / 64) time and len(a) * len(b) / 8 bytes.
    """

    def __init__(self, a: bytes, b: bytes) -> None:
        self.a = a
        self.b = b
        width = len(b)
        mask = (1 << width) - 1
        places = [0] * 256  # of each byte in `b`, as bits
        for index in range(width):
            byte = b[index]
            places[byte] = places[byte] | (1 << index)
        row = mask
        self._rows: list[int] = []
        for index in range(len(a)):
            matches = row & places[a[index]]
            row = ((row + matches) | (row - matches)) & mask
            self._rows.append(row)
        self.length = width - row.bit_count()

    def ranges(self) -> list[SharedRange]:
        """The parts of the subsequence, from the ends of the strings to their starts, chosen as in Redis."""
        found: list[SharedRange] = []
        piece: SharedRange | None = None
        i = len(self.a)
        j = len(self.b)
        row = b""
        row_of = -1
        while i > 0 and j > 0:
            if self.a[i - 1] == self.b[j - 1]:
                i -= 1
                j -= 1
                if piece is None:
                    piece = SharedRange(i, j, 1)
                    found.append(piece)
                else:
                    piece.a_first = i
                    piece.b_first = j
                    piece.length += 1
                continue
            piece = None
            if row_of != i:
                row = self._rows[i - 1].to_bytes((len(self.b) + 7) // 8, "little")
                row_of = i
            if (row[(j - 1) >> 3] >> ((j - 1) & 7)) & 1:
                j -= 1
            else:
                i -= 1
        return found

    def text(self) -> bytes:
        pieces = [self.a[piece.a_first : piece.a_first + piece.length] for piece in self.ranges()]
        pieces.reverse()
        return b"".join(pieces)
