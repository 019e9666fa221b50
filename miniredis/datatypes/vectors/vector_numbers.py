"""Storage formats of vectors, and distances, in Python; see datatypes/vectors/vector_index.py.

Numbers are rounded to 32 bits where the C code and Redis use floats, so that scores and files are the same.
"""

from __future__ import annotations

import struct
from array import array
from math import inf, sqrt
from operator import mul
from typing import Final

KINDS: Final = (b"f32", b"f64", b"f16", b"bf16", b"q8", b"bin")
METRICS: Final = (b"COSINE", b"L2", b"IP")


def unpack_numbers(data: bytes, kind: bytes) -> list[float]:
    """Decode a vector from the format used by callers."""
    if kind == b"f64":
        return list(array("d", data))
    if kind == b"f16":
        return list(struct.unpack(f"{len(data) // 2}e", data))
    if kind == b"bf16":
        return list(array("f", b"".join([b"\0\0" + data[at : at + 2] for at in range(0, len(data), 2)])))
    return list(array("f", data))


def pack_numbers(numbers: list[float], kind: bytes) -> bytes:
    if kind == b"f64":
        return array("d", numbers).tobytes()
    if kind == b"f16":
        return struct.pack(f"{len(numbers)}e", *[min(max(number, -65504.0), 65504.0) for number in numbers])
    if kind == b"bf16":
        words = array("I", array("f", numbers).tobytes())
        return array("H", [(word + 0x7FFF + (word >> 16 & 1)) >> 16 & 0xFFFF for word in words]).tobytes()
    return array("f", numbers).tobytes()


def rounded(number: float) -> float:
    """Round to the nearest 32-bit float."""
    return array("f", [number])[0]


def length_of(numbers: list[float]) -> float:
    """The length of a vector, summed in groups of four as in Redis; 1 for a vector of zeros."""
    squares = array("f", [number * number for number in numbers])
    total = 0.0
    whole = len(squares) // 4 * 4
    for at in range(0, whole, 4):
        four = rounded(rounded(squares[at] + squares[at + 1]) + squares[at + 2])
        total = rounded(total + rounded(four + squares[at + 3]))
    for at in range(whole, len(squares)):
        total = rounded(total + squares[at])
    return rounded(sqrt(total)) if total != 0 else 1.0


class Point:
    """A vector in storage format (`raw`), and the same as `numbers` or `bits` for measuring distances."""

    def __init__(self, raw: bytes, norm: float, range_: float, kind: bytes) -> None:
        self.raw: bytes = raw
        self.norm: float = norm
        self.range: float = range_
        #: the size of one step of 8-bit numbers
        self.step: float = rounded(range_ / 127)
        self.numbers: list[float] = []
        self.bits: int = 0
        if kind == b"q8":
            self.numbers = [float(number) for number in array("b", raw)]
        elif kind == b"bin":
            self.bits = int.from_bytes(raw, "little")
        else:
            self.numbers = unpack_numbers(raw, kind)


class VectorSpace:
    """Converts and compares the vectors of one index."""

    def __init__(self, dimension: int, metric: bytes, kind: bytes) -> None:
        if not 1 <= dimension <= 65536 or metric not in METRICS or kind not in KINDS:
            raise ValueError("the dimension, metric or storage of the index is invalid")
        self.dimension: int = dimension
        self.metric: bytes = metric
        self.kind: bytes = kind
        width = 8 if kind == b"f64" else 2 if kind in (b"f16", b"bf16") else 4
        self.given_bytes: int = dimension * width
        self.stored_bytes: int = dimension * width
        if kind == b"q8":
            self.stored_bytes = dimension
        elif kind == b"bin":
            self.stored_bytes = (dimension + 63) // 64 * 8

    def read(self, given: bytes) -> Point:
        """Convert a vector from the format used by callers.  Raises ValueError."""
        if len(given) != self.given_bytes:
            raise ValueError(f"a vector of this index has {self.given_bytes} bytes")
        kind = self.kind
        norm = 1.0
        if self.metric == b"COSINE":
            numbers = unpack_numbers(given, kind)
            norm = (sqrt(sum(map(mul, numbers, numbers))) or 1.0) if kind == b"f64" else length_of(numbers)
            numbers = [number / norm for number in numbers]
            given = pack_numbers(numbers, kind)
        if kind == b"q8":
            return self._quantize(list(array("f", given)), norm)
        if kind == b"bin":
            bits = 0
            for at, number in enumerate(array("f", given)):
                if number > 0:
                    bits |= 1 << at
            return Point(bits.to_bytes(self.stored_bytes, "little"), norm, 0.0, kind)
        return Point(bytes(given), norm, 0.0, kind)

    def _quantize(self, numbers: list[float], norm: float) -> Point:
        largest = max([abs(number) for number in numbers if number == number], default=0.0)
        quants = array("b", bytes(self.dimension))
        if 0 < largest < inf:
            scale = rounded(127.0 / largest)
            for at, number in enumerate(array("f", [number * scale for number in numbers])):
                if number == number:
                    size = int(abs(number) + 0.5)
                    quants[at] = -size if number < 0 else size
        if self.metric == b"L2":
            norm = sum([float(quant * quant) for quant in quants]) * (largest / 127) ** 2
        return Point(quants.tobytes(), norm, largest, self.kind)

    def write(self, point: Point) -> bytes:
        """Convert a vector to the format used by callers."""
        norm = point.norm if self.metric == b"COSINE" else 1.0
        if self.kind == b"bin":
            return array("f", [1.0 if point.bits >> at & 1 else -1.0 for at in range(self.dimension)]).tobytes()
        numbers = point.numbers
        if self.kind == b"q8":
            scaled = array("f", [number * point.range for number in numbers])
            numbers = list(array("f", [number / 127 for number in scaled]))
        elif norm == 1.0:
            return point.raw
        return pack_numbers([number * norm for number in numbers], self.kind)

    def between(self, one: Point, other: Point) -> float:
        if self.kind == b"bin":
            differ = (one.bits ^ other.bits).bit_count()
            if self.metric == b"COSINE":
                return rounded(differ * 2 / self.dimension)
            return 4.0 * differ if self.metric == b"L2" else 1.0 - (self.dimension - 2 * differ)
        distance: float
        if self.metric == b"L2" and self.kind != b"q8":
            distance = sum([(a - b) * (a - b) for a, b in zip(one.numbers, other.numbers, strict=True)])
            return distance if distance == distance else inf
        product: float = sum(map(mul, one.numbers, other.numbers))
        if self.kind == b"f64":
            distance = 1.0 - product
        else:
            product = rounded(product)
            if self.kind == b"q8":
                product = rounded(product * rounded(one.step * other.step))
            distance = rounded(1.0 - product)
        if self.kind == b"q8" and self.metric == b"L2":
            distance = max(one.norm + other.norm - 2 * product, 0.0)
        elif self.kind == b"q8" and self.metric == b"COSINE" and distance == distance:
            distance = min(max(distance, 0.0), 2.0)  # rounding can give distances outside the possible range
        return distance if distance == distance else inf
