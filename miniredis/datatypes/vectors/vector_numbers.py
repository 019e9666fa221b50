"""Storage formats of vectors, and distances, with numpy; see datatypes/vectors/vector_index.py.

The vectors of an index are the rows of one matrix, so that one call measures many.  Numbers are rounded to 32 bits
where the C code and Redis use floats, so that scores and files are the same.  Rows are multiplied one by one, or a few
with a few: for a large matrix BLAS would start threads, and may round equal rows differently.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import wraps
from math import inf, sqrt
from typing import Any, Final

import numpy

type Array = Any
#: The type of the matrix for each storage format; a bit is stored as 1 or -1.
ROW_TYPES: Final = {b"f32": "f4", b"f64": "f8", b"f16": "f4", b"bf16": "f4", b"q8": "i1", b"bin": "i1"}
METRICS: Final = (b"COSINE", b"L2", b"IP")
MAX_HALF: Final = 65504.0
_STEPS: Final = numpy.float32(127)


def quietly[**Arguments, Result](function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorates what computes: overflows and NaN are valid in vectors, and need no warning."""

    @wraps(function)
    def run(*arguments: Arguments.args, **keywords: Arguments.kwargs) -> Result:
        with numpy.errstate(all="ignore"):
            return function(*arguments, **keywords)

    return run


def unpack_numbers(data: bytes, kind: bytes) -> Array:
    """Decode a vector from the format used by callers."""
    if kind == b"f16":
        return numpy.frombuffer(data, "f2").astype("f4")
    if kind == b"bf16":
        return (numpy.frombuffer(data, "u2").astype("u4") << 16).view("f4")
    return numpy.frombuffer(data, "f8" if kind == b"f64" else "f4")


def pack_numbers(numbers: Array, kind: bytes) -> bytes:
    if kind == b"f16":
        numbers = numbers.clip(-MAX_HALF, MAX_HALF).astype("f2")
    elif kind == b"bf16":
        words = numbers.astype("f4").view("u4")
        numbers = ((words + 0x7FFF + (words >> 16 & 1)) >> 16).astype("u2")
    else:
        numbers = numbers.astype("f8" if kind == b"f64" else "f4")
    return bytes(numbers.tobytes())


def length_of(numbers: Array) -> float:
    """The length of a vector of 32-bit floats, summed in groups of four as in Redis; 1 for a vector of zeros."""
    squares = numbers * numbers
    whole = len(squares) // 4 * 4
    fours = squares[0:whole:4] + squares[1:whole:4] + squares[2:whole:4] + squares[3:whole:4]
    total = numpy.concatenate((fours, squares[whole:])).cumsum(dtype="f4")[-1]  # unlike `sum`, it adds in order
    return float(numpy.sqrt(total)) if total != 0 else 1.0


@dataclass(slots=True)
class Point:
    """A vector as a row of the matrix, its original length (for COSINE), and its largest number (for q8).

    For several vectors, each of the three is a matrix with a row for each.
    """

    numbers: Array
    norm: float | Array
    range: float | Array


class VectorSpace:
    """Converts, stores and compares the vectors of one index; a label is the number of its row."""

    def __init__(self, dimension: int, metric: bytes, kind: bytes) -> None:
        if not 1 <= dimension <= 65536 or metric not in METRICS or kind not in ROW_TYPES:
            raise ValueError("the dimension, metric or storage of the index is invalid")
        self.dimension: int = dimension
        self.metric: bytes = metric
        self.kind: bytes = kind
        width = 8 if kind == b"f64" else 2 if kind in (b"f16", b"bf16") else 4
        self.given_bytes: int = dimension * width
        self.stored_bytes: int = {b"q8": dimension, b"bin": (dimension + 63) // 64 * 8}.get(kind, self.given_bytes)
        self._rows = numpy.zeros((0, dimension), ROW_TYPES[kind])
        self._norms = numpy.zeros(0)
        self._ranges = numpy.zeros(0, "f4")
        self.is_used = numpy.zeros(0, bool)

    def row_bytes(self) -> int:
        return int(self.dimension * self._rows.itemsize)

    def put(self, label: int, point: Point) -> None:
        if label >= len(self._rows):
            self._rows, self._norms, self._ranges, self.is_used = (
                _longer(each, label + label // 2 + 4) for each in (self._rows, self._norms, self._ranges, self.is_used)
            )
        self._rows[label], self._norms[label], self._ranges[label] = point.numbers, point.norm, point.range
        self.is_used[label] = True

    def point(self, label: int) -> Point:
        return Point(self._rows[label], self._norms.item(label), self._ranges.item(label))

    def are_equal(self, one: int, other: int) -> bool:
        return bool(
            self._ranges[one] == self._ranges[other] and self._rows[one].tobytes() == self._rows[other].tobytes()
        )

    def read(self, given: bytes) -> Point:
        """Convert a vector from the format used by callers.  Raises ValueError."""
        if len(given) != self.given_bytes:
            raise ValueError(f"a vector of this index has {self.given_bytes} bytes")
        kind = self.kind
        numbers = unpack_numbers(bytes(given), kind)
        norm = 1.0
        if self.metric == b"COSINE":
            norm = (sqrt((numbers * numbers).cumsum()[-1]) or 1.0) if kind == b"f64" else length_of(numbers)
            numbers = unpack_numbers(pack_numbers(numbers.astype("f8") / norm, kind), kind)
        if kind == b"q8":
            return self._quantize(numbers, norm)
        return Point(numpy.where(numbers > 0, 1, -1).astype("i1") if kind == b"bin" else numbers, norm, 0.0)

    def _quantize(self, numbers: Array, norm: float) -> Point:
        numbers = numpy.where(numbers == numbers, numbers, 0).astype("f4")
        largest = float(abs(numbers).max())
        quants = numpy.zeros(self.dimension, "i1")
        if 0 < largest < inf:
            scaled = (numbers * numpy.float32(127.0 / largest)).astype("f8")
            quants = numpy.nan_to_num(numpy.trunc(scaled + numpy.copysign(0.5, scaled))).clip(-127, 127).astype("i1")
        if self.metric == b"L2":
            norm = float(numpy.square(quants, dtype="f8").sum()) * (largest / 127) ** 2
        return Point(quants, norm, largest)

    def raw(self, point: Point) -> bytes:
        """A vector in storage format."""
        if self.kind == b"bin":
            return bytes(numpy.packbits(point.numbers > 0, bitorder="little").tobytes()).ljust(self.stored_bytes, b"\0")
        if self.kind in (b"q8", b"f16"):
            return bytes(point.numbers.astype("i1" if self.kind == b"q8" else "f2").tobytes())
        return pack_numbers(point.numbers, self.kind)

    def from_raw(self, raw: bytes, norm: float, range_: float) -> Point:
        if self.kind == b"bin":
            bits = numpy.unpackbits(numpy.frombuffer(raw, "u1"), count=self.dimension, bitorder="little")
            return Point(bits.astype("i1") * 2 - 1, norm, range_)
        return Point(
            numpy.frombuffer(raw, "i1") if self.kind == b"q8" else unpack_numbers(raw, self.kind), norm, range_
        )

    def write(self, point: Point) -> bytes:
        """Convert a vector to the format used by callers."""
        norm = point.norm if self.metric == b"COSINE" else 1.0
        numbers = point.numbers
        if self.kind == b"bin":
            return pack_numbers(numbers, self.kind)
        if self.kind == b"q8":
            numbers = numbers.astype("f4") * numpy.float32(point.range) / _STEPS
        elif norm == 1.0:
            return self.raw(point)
        return pack_numbers(numbers.astype("f8") * norm, self.kind)

    def between(self, ones: list[int], others: list[int]) -> list[list[float]]:
        """For each of a few labels, the distances to the others."""
        labels = numpy.array(ones)
        points = Point(self._rows.take(labels, axis=0), self._norms[labels, None], self._ranges[labels, None])
        found: list[list[float]] = self.distances(points, others).tolist()
        return found

    def distances(self, point: Point, labels: Array | slice, is_exact: bool = False) -> Array:
        """From a point to rows.  `is_exact` sums with 64 bits, for results; 32 are faster, and enough to find them."""
        kind = self.kind
        if isinstance(labels, slice):
            rows = self._rows[labels]
        else:
            labels = numpy.asarray(labels)
            rows = self._rows.take(labels, axis=0)
        summed_as = "f8" if is_exact or kind == b"f64" else "f4"
        rows, numbers = rows.astype(summed_as, copy=False), point.numbers.astype(summed_as, copy=False)
        if self.metric == b"L2" and kind not in (b"q8", b"bin"):
            differences = rows - numbers[..., None, :]
            squares = numpy.matmul(differences[..., None, :], differences[..., None])[..., 0, 0]
            return numpy.fmin(squares, inf)  # NaN becomes infinite
        products = numpy.matmul(rows[:, None], numbers)[:, 0] if numbers.ndim == 1 else numbers @ rows.T
        if kind == b"bin":
            twice_differing = self.dimension - products.astype("f8")
            if self.metric == b"COSINE":
                return (twice_differing / self.dimension).astype("f4")
            return 2 * twice_differing if self.metric == b"L2" else 1 - products
        if kind != b"f64":
            products = products.astype("f4", copy=False)
        if kind != b"q8":
            return numpy.fmin(1 - products, inf)
        if is_exact:
            products *= self._ranges[labels] / _STEPS * (numpy.float32(point.range) / _STEPS)
        else:
            products *= self._ranges[labels] * (point.range / 127**2)
        if self.metric == b"L2":
            return numpy.fmin(numpy.maximum(point.norm + self._norms[labels] - 2 * products.astype("f8"), 0), inf)
        if self.metric == b"COSINE" and is_exact:  # rounding can give distances outside the possible range
            return numpy.fmin(numpy.minimum(numpy.maximum(1 - products, 0), 2), inf)
        return numpy.fmin(1 - products, inf)


def _longer(array: Array, length: int) -> Array:
    longer = numpy.zeros((length, *array.shape[1:]), array.dtype)
    longer[: len(array)] = array
    return longer
