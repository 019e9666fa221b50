"""The k most frequent items, found with HeavyKeeper: a table whose counters decay when another item needs their cell.

A heap next to the table holds the k items with the largest counts; the smallest count is at its root.
"""

from __future__ import annotations

from array import array
from struct import Struct
from typing import Final

from miniredis.datatypes.murmur import MASK_32, MASK_64, hash32
from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.values import ModuleValue

MARK_SEED: Final = 1919
DECAYS: Final = 256
CELL_BYTES: Final = 8
ENTRY: Final = Struct("<IIQI4x")
ENTRY_BYTES: Final = ENTRY.size
FIXED_BYTES: Final = 2096
#: Memory of an entry of the heap and its item, without the item's text.
ENTRY_MEMORY: Final = 100
#: A counter that is less likely to decay never does: the random numbers have 53 bits.
MIN_LIKELIHOOD: Final = 2.0**-53
GAMMA: Final = 0x9E3779B97F4A7C15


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


class Entry:
    """An entry of the heap; `item` is None if the entry is free."""

    __slots__ = ("count", "item", "mark")

    def __init__(self) -> None:
        self.item: bytes | None = None
        self.mark = 0
        self.count = 0


class TopK(ModuleValue):
    """A top-k sketch; the module docstring describes it."""

    TYPE = "TopK-TYPE"
    ENCODING = 0
    OLDEST_ENCODING = 0

    def __init__(self, most: int, width: int, depth: int, decay: float) -> None:
        self.most = most
        self.width = width
        self.depth = depth
        self.decay = decay
        self.marks = array("I", [0]) * (width * depth)
        self.counts = array("I", [0]) * (width * depth)
        self.heap = [Entry() for _ in range(most)]
        self._decays = array("d", [decay**power for power in range(DECAYS)])

    def _chance_of_decay(self, count: int) -> float:
        decays = self._decays
        if count < DECAYS:
            return decays[count]
        return float(decays[DECAYS - 1] ** (count // (DECAYS - 1)) * decays[count % (DECAYS - 1)])

    def _in_heap(self, item: bytes) -> int:
        """The index of the item in the heap, or -1."""
        for place in range(self.most - 1, -1, -1):
            if self.heap[place].item == item:
                return place
        return -1

    def add(self, item: bytes, count: int, chance: Chance) -> bytes | None:
        """Count an item; return the item that it displaces from the heap, or None."""
        mark = hash32(item, MARK_SEED)
        highest = 0
        for row in range(self.depth):
            place = hash32(item, row) % self.width + row * self.width
            highest = max(highest, self._count_in(place, mark, count, chance))
        if highest < self.heap[0].count:
            return None
        known = self._in_heap(item)
        if known >= 0:
            self.heap[known].count = highest  # may be less than before, because counters decay
            self._sink(known)
            return None
        expelled = self.heap[0].item
        entry = Entry()
        entry.item, entry.mark, entry.count = item, mark, highest
        self.heap[0] = entry
        self._sink(0)
        return expelled

    def _count_in(self, place: int, mark: int, count: int, chance: Chance) -> int:
        """Count the item in one cell; return the count, or 0 if the cell still belongs to another item."""
        counts = self.counts
        if counts[place] == 0:
            self.marks[place] = mark
            counts[place] = count
            return count
        if self.marks[place] == mark:
            counts[place] = counts[place] + count & MASK_32
            return counts[place]
        for left in range(count, 0, -1):
            likelihood = self._chance_of_decay(counts[place])
            if likelihood < MIN_LIKELIHOOD:
                chance.skip(left)
                break
            if chance.draw() < likelihood:
                counts[place] -= 1
                if counts[place] == 0:
                    self.marks[place] = mark
                    counts[place] = left
                    return left
        return 0

    def _sink(self, place: int) -> None:
        """Restore the heap order below an entry whose count has grown."""
        heap = self.heap
        entry = heap[place]
        while True:
            child = 2 * place + 1
            if child >= self.most:
                break
            if child + 1 < self.most and heap[child].count > heap[child + 1].count:
                child += 1
            # In the first step a child with an equal count moves up too, as in Redis.
            if heap[child].count > entry.count or (heap[place] is not entry and heap[child].count == entry.count):
                break
            heap[place] = heap[child]
            place = child
        heap[place] = entry

    def has(self, item: bytes) -> bool:
        return self._in_heap(item) >= 0

    def count(self, item: bytes) -> int:
        mark = hash32(item, MARK_SEED)
        least = self.heap[0].count if self.has(item) else 0
        found = 0
        for row in range(self.depth):
            place = hash32(item, row) % self.width + row * self.width
            if self.marks[place] == mark and self.counts[place] >= least:
                found = max(found, self.counts[place])
        return found

    def entries(self) -> list[tuple[bytes, int]]:
        """The items with their counts, the most frequent first."""
        ordered = sorted(self.heap, key=lambda entry: -entry.count)
        return [(entry.item, entry.count) for entry in ordered if entry.count and entry.item is not None]

    def memory(self) -> int:
        items = sum([len(entry.item) + 1 for entry in self.heap if entry.item is not None])
        return FIXED_BYTES + len(self.counts) * CELL_BYTES + self.most * ENTRY_MEMORY + items

    def save(self, items: ItemWriter) -> None:
        items.unsigned(self.most)
        items.unsigned(self.width)
        items.unsigned(self.depth)
        items.double(self.decay)
        cells = [number for cell in zip(self.marks, self.counts, strict=True) for number in cell]
        items.string(Struct(f"<{len(cells)}I").pack(*cells))
        heap = [ENTRY.pack(entry.mark, len(entry.item or b""), 0, entry.count) for entry in self.heap]
        items.string(b"".join(heap))
        for entry in self.heap:
            items.string((entry.item or b"") + b"\0")

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> TopK:
        size, width, depth, decay = items.unsigned(), items.unsigned(), items.unsigned(), items.double()
        cells, heap = items.string(), items.string()
        if not size or not width or not depth or len(cells) != width * depth * CELL_BYTES:
            raise FormatError("a top-k sketch of another size than it says")
        if len(heap) != size * ENTRY_BYTES or items.left() < size or not 0 < decay <= 1:
            raise FormatError("a top-k sketch with a heap of another size")
        found = cls(size, width, depth, decay)
        numbers = Struct(f"<{len(cells) // 4}I").unpack(cells)
        found.marks, found.counts = array("I", numbers[::2]), array("I", numbers[1::2])
        for entry, (mark, _, _, count) in zip(found.heap, ENTRY.iter_unpack(heap), strict=True):
            text = items.string()
            if text[-1:] != b"\0":
                raise FormatError("an item of a top-k sketch without an end")
            entry.mark, entry.count = mark, count
            entry.item = text[:-1] if len(text) > 1 or count else None
        return found
