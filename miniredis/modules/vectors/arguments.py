"""Parse the vectors in a command's arguments: `[REDUCE dim] FP32 bytes` and `VALUES count number ...`."""

from array import array
from typing import Final

from miniredis.modules.vectors.value import VectorSet
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.numbers import parse_double, parse_int64

MAX_DIMENSIONS: Final = 65536


class VectorArgument:
    """The vector that begins at argument 2.  Raises `ReplyError` if it is invalid."""

    def __init__(self, argv: list[bytes], may_reduce: bool) -> None:
        #: The dimension given with REDUCE, or 0.
        self.reduced = 0
        at = 2
        if may_reduce and len(argv) > 4 and argv[2].upper() == b"REDUCE":
            reduced = parse_int64(argv[3])
            if reduced is None or reduced <= 0:
                raise _invalid()
            self.reduced = reduced
            at = 4
        form = argv[at].upper()
        if len(argv) < at + 2:
            raise _invalid()
        if form == b"FP32":
            self.data = argv[at + 1]
            self.end = at + 2
        elif form == b"VALUES":
            count = parse_int64(argv[at + 1])
            if count is None or not 1 <= count <= min(MAX_DIMENSIONS, len(argv) - at - 2):
                raise _invalid()
            self.end = at + 2 + count
            self.data = _packed(argv[at + 2 : self.end])
        else:
            raise _invalid()
        self.dimension = len(self.data) // 4
        if len(self.data) % 4 or not max(self.reduced, 1) <= self.dimension <= MAX_DIMENSIONS:
            raise _invalid()


def _packed(words: list[bytes]) -> bytes:
    numbers: list[float] = []
    for word in words:
        number = parse_double(word)
        if number is None:
            raise _invalid()
        numbers.append(number)
    return array("f", numbers).tobytes()


def _invalid() -> ReplyError:
    return error(b"invalid vector specification")


def dimension_mismatch(got: int, value: VectorSet) -> ReplyError:
    return error(b"Vector dimension mismatch - got %d but set has %d" % (got, value.dimension))


def projected(vector: VectorArgument, value: VectorSet) -> bytes:
    """Apply the set's projection to a vector.  Raises `ReplyError` if its dimension is wrong."""
    if vector.dimension != value.input_dimension:
        raise error(
            b"Input dimension mismatch for projection - got %d but projection expects %d"
            % (vector.dimension, value.input_dimension)
        )
    return value.projected(vector.data)


#: The limit for EF, the number of candidates that a search keeps.
MAX_EF: Final = 1_000_000


def positive(words: list[bytes], at: int, most: int, name: bytes) -> int:
    """Parse the number after the option at `at`.  Raises `ReplyError` if it is invalid."""
    number = parse_int64(words[at + 1])
    if number is None or not 0 < number <= most:
        raise error(b"invalid " + name)
    return number
