"""The k most frequent items, found with HeavyKeeper: a table whose counters decay when another item needs their cell.

A heap next to the table holds the k items with the largest counts; the smallest count is at its root.
"""

from array import array
from collections.abc import Callable, Iterator
from functools import lru_cache
from operator import itemgetter
from struct import Struct
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.murmur import MASK_32, MASK_64, hash32
from miniredis.formats.errors import FormatError
from miniredis.modules.items import STEP_ELEMENTS, ItemReader, ItemWriter
from miniredis.modules.sketches.count_min import IS_BIG_ENDIAN, little_endian
from miniredis.modules.values import SteppedValue
from miniredis.native import from_native

MARK_SEED: Final = 1919
DECAYS: Final = 256
CELL_BYTES: Final = 8
ENTRY: Final = Struct("<IIQI4x")
ENTRY_BYTES: Final = ENTRY.size
#: The memory of a sketch without its cells and its heap; of an entry of the heap; of an item without its text.
SKETCH_MEMORY: Final = 2570
ENTRY_MEMORY: Final = 16
ITEM_MEMORY: Final = 40
#: A counter that is less likely to decay never does: the random numbers have 53 bits.
MIN_LIKELIHOOD: Final = 2.0**-53
GAMMA: Final = 0x9E3779B97F4A7C15
COUNT: Final = itemgetter(1)


class Chance:
    """Random numbers by SplitMix64: the same seed gives the same sequence, so that replicas decay the same counters."""

    __slots__ = ("is_used", "state")

    def __init__(self, seed: int) -> None:
        self.state = seed
        self.is_used = False

    def skip(self, count: int) -> None:
        """Continue as if `count` numbers had been drawn."""
        self.is_used = True
        self.state = self.state + count * GAMMA & MASK_64

    def draw(self) -> float:
        """A random number from 0 to below 1."""
        self.is_used = True
        self.state = self.state + GAMMA & MASK_64
        found = self.state
        found = (found ^ found >> 30) * 0xBF58476D1CE4E5B9 & MASK_64
        found = (found ^ found >> 27) * 0x94D049BB133111EB & MASK_64
        return ((found ^ found >> 31) >> 11) * 2.0**-53


@lru_cache(maxsize=4)
def _powers_of(decay: float) -> array[float]:
    """Computing them takes ten times as long as the rest of a new sketch, and most sketches have the same decay."""
    return array("d", [decay**power for power in range(DECAYS)])


@mypyc_attr(acyclic=True)
class TopK(SteppedValue):
    """A top-k sketch; the module docstring describes it."""

    TYPE: ClassVar[str] = "TopK-TYPE"
    CHANGES_ON_READ: ClassVar[bool] = False
    ENCODING: ClassVar[int] = 0
    OLDEST_ENCODING: ClassVar[int] = 0

    __slots__ = ("cells", "decay", "decays", "depth", "heap", "items", "most", "text_bytes", "width")

    def __init__(self, most: int, width: int, depth: int, decay: float) -> None:
        self.most = most
        self.width = width
        self.depth = depth
        self.decay = decay
        #: The mark and the count of each cell, alternating; `heap` has them for each of its entries.
        self.cells = array("I", [0]) * (2 * width * depth)
        self.heap = array("I", [0]) * (2 * most)
        #: The item of each entry of the heap; None if the entry is free.
        self.items: list[bytes | None] = [None] * most
        #: The size of these items as they are saved.
        self.text_bytes = 0
        self.decays = _powers_of(decay)[:]

    def _chance_of_decay(self, count: int) -> float:
        decays = self.decays
        if count < DECAYS:
            return decays[count]
        return float(decays[DECAYS - 1] ** (count // (DECAYS - 1)) * decays[count % (DECAYS - 1)])

    def _in_heap(self, item: bytes, mark: int) -> int:
        """The index of the item in the heap, or -1."""
        for place in range(self.most - 1, -1, -1):
            if self.items[place] == item and self.heap[2 * place] == mark:
                return place
        return -1

    def _cells_of(self, item: bytes) -> list[int]:
        """The index in `cells` of the mark of the item's cell in each row."""
        return [2 * (hash32(item, row) % self.width + row * self.width) for row in range(self.depth)]

    def add_all(self, items: list[bytes], counts: list[int] | None, seed: int) -> tuple[list[object], bool]:
        """Count items, once without `counts`; return what `add` returns for each, and whether the seed was used."""
        chance = Chance(seed)
        pairs = zip(items, counts or [1] * len(items), strict=True)
        return [self.add(item, count, chance) for item, count in pairs], chance.is_used

    def add(self, item: bytes, count: int, chance: Chance) -> bytes | None:
        """Count an item; return the item that it displaces from the heap, or None."""
        mark = hash32(item, MARK_SEED)
        highest = max([self._count_in(at, mark, count, chance) for at in self._cells_of(item)])
        if highest < self.heap[1]:
            return None
        known = self._in_heap(item, mark)
        if known >= 0:
            self._sink(known, item, mark, highest)  # the count may be less than before, because counters decay
            return None
        expelled = self.items[0]
        self.text_bytes += len(item) + 1 - (0 if expelled is None else len(expelled) + 1)
        self._sink(0, item, mark, highest)
        return expelled

    def _count_in(self, at: int, mark: int, count: int, chance: Chance) -> int:
        """Count the item in one cell; return the count, or 0 if the cell still belongs to another item."""
        cells = self.cells
        if cells[at + 1] == 0 or cells[at] == mark:
            cells[at], cells[at + 1] = mark, cells[at + 1] + count & MASK_32
            return cells[at + 1]
        for left in range(count, 0, -1):
            likelihood = self._chance_of_decay(cells[at + 1])
            if likelihood < MIN_LIKELIHOOD:
                chance.skip(left)
                break
            if chance.draw() < likelihood:
                cells[at + 1] -= 1
                if cells[at + 1] == 0:
                    cells[at], cells[at + 1] = mark, left
                    return left
        return 0

    def _sink(self, start: int, item: bytes, mark: int, count: int) -> None:
        """Replace an entry of the heap, and restore the order below it."""
        heap, place = self.heap, start
        while (child := 2 * place + 1) < self.most:
            if child + 1 < self.most and heap[2 * child + 1] > heap[2 * child + 3]:
                child += 1
            # In the first step a child with an equal count moves up too, as in Redis.
            if heap[2 * child + 1] > count or (place != start and heap[2 * child + 1] == count):
                break
            heap[2 * place : 2 * place + 2], self.items[place] = heap[2 * child : 2 * child + 2], self.items[child]
            place = child
        heap[2 * place], heap[2 * place + 1], self.items[place] = mark, count, item

    def has(self, item: bytes) -> bool:
        return self._in_heap(item, hash32(item, MARK_SEED)) >= 0

    def count(self, item: bytes) -> int:
        mark, cells = hash32(item, MARK_SEED), self.cells
        found = max([cells[at + 1] for at in self._cells_of(item) if cells[at] == mark], default=0)
        return 0 if found < self.heap[1] and self.has(item) else found

    def entries(self) -> list[tuple[bytes, int]]:
        """The items with their counts, the most frequent first."""
        counts: list[int] = self.heap[1::2].tolist()
        found = [(item, counts[place]) for place, item in enumerate(self.items) if item is not None and counts[place]]
        found.sort(key=COUNT, reverse=True)
        return found

    def memory(self) -> int:
        # Free entries are not counted anywhere; an item has at least one byte, and usually over eight.
        items = ITEM_MEMORY * min(self.most, self.text_bytes // 8) + self.text_bytes
        return SKETCH_MEMORY + self.width * self.depth * CELL_BYTES + self.most * ENTRY_MEMORY + items

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        items.unsigned(self.most)
        items.unsigned(self.width)
        items.unsigned(self.depth)
        items.double(self.decay)
        yield from items.string_in_steps(little_endian(self.cells))
        starts = range(0, self.most, STEP_ELEMENTS)
        yield from items.string_in_steps(map(self._saved_entries, starts))
        for start in starts:
            for item in self.items[start : start + STEP_ELEMENTS]:
                items.string((item or b"") + b"\0")
            yield

    def _saved_entries(self, start: int) -> bytes:
        heap = self.heap[2 * start : 2 * (start + STEP_ELEMENTS)]
        entries = zip(heap[::2], self.items[start : start + STEP_ELEMENTS], heap[1::2], strict=True)
        return b"".join([ENTRY.pack(mark, len(item or b""), 0, count) for mark, item, count in entries])

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> TopK:
        size, width, depth, decay = items.unsigned(), items.unsigned(), items.unsigned(), items.double()
        cells, heap = items.string(), items.string()
        if not size or not width or not depth or len(cells) != width * depth * CELL_BYTES:
            raise FormatError("a top-k sketch of another size than it says")
        if len(heap) != size * ENTRY_BYTES or items.left() < size or not 0 < decay <= 1:
            raise FormatError("a top-k sketch with a heap of another size")
        found = cls(size, width, depth, decay)
        found.cells = array("I", cells)
        if IS_BIG_ENDIAN:
            found.cells.byteswap()
        for place, (mark, _, _, count) in enumerate(ENTRY.iter_unpack(heap)):
            text = items.string()
            if text[-1:] != b"\0":
                raise FormatError("an item of a top-k sketch without an end")
            found.heap[2 * place], found.heap[2 * place + 1] = mark, count
            if len(text) > 1 or count:
                found.items[place] = text[:-1]
                found.text_bytes += len(text)
        return found


# -- twins of methods in C

top_k_count: Final[Callable[[TopK, bytes], int]] = from_native("counting", "top_k_count", TopK.count)
