"""Count-min sketches estimate how often an item was counted, in a table of fixed size.

An item has one counter in each row.  The smallest of them is the estimate, which is never below the true count.
"""

from array import array
from collections.abc import Callable, Iterator
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.murmur import hash32
from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter, parts_of
from miniredis.modules.values import SteppedValue
from miniredis.native import from_native

#: The usual size of a counter.
COUNTER_BYTES: Final = 4
#: The object of a sketch, without its counters.
SKETCH_MEMORY: Final = 176
INT64: Final = 1 << 63
#: The limit for the size of a table, so that a short request cannot allocate all memory.
MAX_BYTES: Final = 1 << 30

#: Size of a counter in bytes -> the type code of its array.
TYPE_CODES: Final = {array(code).itemsize: code for code in "QLIHB"}


@mypyc_attr(acyclic=True)
class CountMinSketch(SteppedValue):
    """A count-min sketch with counters of four bytes, in the format of all versions of Redis."""

    TYPE: ClassVar[str] = "CMSk-TYPE"
    ENCODING: ClassVar[int] = 0
    OLDEST_ENCODING: ClassVar[int] = 0
    CHANGES_ON_READ: ClassVar[bool] = False
    MAX_COPIED_BYTES: ClassVar[int] = 2 << 20

    __slots__ = ("counters", "depth", "total", "width")

    def __init__(self, width: int, depth: int, counter_bytes: int = COUNTER_BYTES) -> None:
        self.width = width
        self.depth = depth
        self.total = 0
        self.counters = array(TYPE_CODES[counter_bytes], [0]) * (width * depth)

    def most(self) -> int:
        """The largest value of a counter."""
        return min(1 << 8 * self.counters.itemsize, INT64) - 1

    def places(self, item: bytes) -> list[int]:
        """The index of the item's counter in each row."""
        width = self.width
        return [hash32(item, row) % width + row * width for row in range(self.depth)]

    def add(self, item: bytes, count: int) -> int:
        """Add `count`, which may be negative, to the item's counters, and return the smallest.

        Returns -1 and changes nothing if a counter or the total would exceed its range.
        """
        places = self.places(item)
        sums = [self.counters[place] + count for place in places]
        if min(sums) < 0 or max(sums) > self.most() or not 0 <= self.total + count < INT64:
            return -1
        for place, found in zip(places, sums, strict=True):
            self.counters[place] = found
        self.total += count
        return min(sums)

    def count(self, item: bytes) -> int:
        return min([self.counters[place] for place in self.places(item)])

    def shown_total(self) -> int:
        return self.total if self.total < INT64 else self.total - (1 << 64)

    def merge(self, sources: list[CountMinSketch], weights: list[int]) -> bool:
        """Replace the counters with the weighted sum of other sketches of the same size.

        Returns False and changes nothing if a sum does not fit its counter.
        """
        total = sum([source.shown_total() * weight for source, weight in zip(sources, weights, strict=True)])
        if not 0 <= total < INT64 or not count_min_merge_counters(self, sources, weights):
            return False
        self.total = total
        return True

    def merge_counters(self, sources: list[CountMinSketch], weights: list[int]) -> bool:
        """As `merge`, but without the total."""
        sums = [weights[0] * count for count in sources[0].counters]
        for source, weight in zip(sources[1:], weights[1:], strict=True):
            sums = [known + weight * count for known, count in zip(sums, source.counters, strict=True)]
        if min(sums) < 0 or max(sums) > self.most():
            return False
        self.counters = array(self.counters.typecode, sums)
        return True

    def memory(self) -> int:
        return SKETCH_MEMORY + self.width * self.depth * self.counters.itemsize

    def copy(self) -> CountMinSketch:
        twin = type(self)(1, 1)
        twin.width, twin.depth, twin.total = self.width, self.depth, self.total
        twin.counters = self.counters[:]
        return twin

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        items.unsigned(self.width)
        items.unsigned(self.depth)
        items.unsigned(self.total)
        return items.string_in_steps(little_endian(self.counters))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> CountMinSketch:
        width, depth, total = items.unsigned(), items.unsigned(), items.unsigned()
        counter_bytes = items.unsigned() if encoding else COUNTER_BYTES
        data = items.string()
        if not width or not depth or counter_bytes not in TYPE_CODES or len(data) != width * depth * counter_bytes:
            raise FormatError("a count-min sketch of another size than it says")
        found = cls(1, 1)
        found.width, found.depth, found.total = width, depth, total
        found.counters = array(TYPE_CODES[counter_bytes])
        found.counters.frombytes(data)
        if IS_BIG_ENDIAN:
            found.counters.byteswap()
        return found


@mypyc_attr(acyclic=True)
class SizedSketch(CountMinSketch):
    """A count-min sketch with counters of another size, in the format that Redis has since 8.12."""

    ENCODING: ClassVar[int] = 1
    OLDEST_ENCODING: ClassVar[int] = 1

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        items.unsigned(self.width)
        items.unsigned(self.depth)
        items.unsigned(self.total)
        items.unsigned(self.counters.itemsize)
        return items.string_in_steps(little_endian(self.counters))


IS_BIG_ENDIAN: Final = array("H", [1]).tobytes()[0] == 0


def little_endian(numbers: array[int]) -> Iterator[memoryview]:
    """The parts of the saved form of an array."""
    if IS_BIG_ENDIAN:
        numbers = numbers[:]
        numbers.byteswap()
    return parts_of(memoryview(numbers).cast("B"))


# -- twins of methods in C

count_min_merge_counters: Final[Callable[[CountMinSketch, list[CountMinSketch], list[int]], bool]] = from_native(
    "counting", "count_min_merge_counters", CountMinSketch.merge_counters
)
