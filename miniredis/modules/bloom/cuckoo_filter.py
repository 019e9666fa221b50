"""Cuckoo filters: like Bloom filters, but items can also be counted and removed.

An item is stored as one byte, its fingerprint (1 to 255), in one of two buckets; the fingerprint and either bucket give
the other one.  If both buckets are full, a fingerprint is moved to its other bucket, which may move another one, up to
`max_iterations` times.  Then a layer is added, `expansion` times as large.  Sizes, hash functions and moves are those
of RedisBloom: filters can move between both servers as RDB data and as chunks of SCANDUMP.
"""

from collections.abc import Callable, Iterator
from struct import Struct, error
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.murmur import MASK_64, MULTIPLIER_32, hash64
from miniredis.formats.errors import FormatError
from miniredis.modules.bloom_directives import MAX_BUCKET_SIZE, MAX_EXPANSION, MAX_ITERATIONS
from miniredis.modules.items import MAX_LOADED_COUNT, ItemReader, ItemWriter, parts_of
from miniredis.modules.values import SteppedValue
from miniredis.native import from_native

FILTER_BYTES: Final = 40
LAYER_BYTES: Final = 16
#: The objects of a filter, and of a layer, without the slots.
FILTER_MEMORY: Final = 200
LAYER_MEMORY: Final = 80
MAX_LAYERS: Final = 1000
#: When deletions exceed this share of the items, the layers are compacted.
COMPACTED_AT: Final = 0.10
DEFAULT_BUCKET: Final = 2
DEFAULT_ITERATIONS: Final = 20

HEAD: Final = Struct("<QQQQHHH")


def power_above(number: int) -> int:
    """The smallest power of two that is not below `number`; 0 for 0."""
    return 1 << (number - 1).bit_length() if number > 0 else 0


def other_place(place: int, mark: int) -> int:
    return (place ^ mark * MULTIPLIER_32) & MASK_64


@mypyc_attr(acyclic=True)
class CuckooFilter(SteppedValue):
    """A cuckoo filter; the module docstring describes it.  With `expansion` 0 it does not grow."""

    TYPE: ClassVar[str] = "MBbloomCF"
    CHANGES_ON_READ: ClassVar[bool] = False
    MAX_COPIED_BYTES: ClassVar[int] = 2 << 20
    ENCODING: ClassVar[int] = 4
    OLDEST_ENCODING: ClassVar[int] = 0

    __slots__ = ("bucket_size", "buckets", "deleted", "expansion", "items", "layers", "max_iterations")

    def __init__(self, capacity: int, bucket_size: int, max_iterations: int, expansion: int) -> None:
        self.bucket_size = bucket_size
        self.max_iterations = max_iterations
        self.expansion = power_above(expansion)
        #: The number of buckets in the first layer.
        self.buckets = self.buckets_for(capacity, bucket_size)
        self.items = 0
        self.deleted = 0
        #: The fingerprints of each layer; 0 is a free slot.
        self.layers = [bytearray(self.buckets * bucket_size)]

    @staticmethod
    def buckets_for(capacity: int, bucket_size: int) -> int:
        return power_above(capacity // bucket_size) or 1

    def mark_of(self, item: bytes) -> tuple[int, int]:
        """The hash of an item, which selects its bucket, and its fingerprint."""
        place = hash64(item, 0)
        return place, place % 255 + 1

    def places(self, layer: bytearray, place: int, mark: int) -> tuple[int, int]:
        """The positions where the item's two buckets begin."""
        size = self.bucket_size
        count = len(layer) // size
        return place % count * size, other_place(place, mark) % count * size

    def count(self, item: bytes) -> int:
        """How often the item was added, or more.

        Other items may have the same fingerprint, and both buckets may be the same one.
        """
        place, mark = self.mark_of(item)
        size = self.bucket_size
        found = 0
        for layer in self.layers:
            for begin in self.places(layer, place, mark):
                found += layer.count(mark, begin, begin + size)
        return found

    def has(self, item: bytes) -> bool:
        return self.count(item) > 0

    def add(self, item: bytes, most_bytes: int) -> bool:
        """Add an item; return False if there is no room."""
        while not self.add_if_room(item):
            if not self._grow(most_bytes):
                return False
        return True

    def add_if_room(self, item: bytes) -> bool:
        """As `add`, but without growing."""
        place, mark = self.mark_of(item)
        is_put = any(self._put(layer, place, mark) for layer in reversed(self.layers))
        if not is_put and not self._move(self.layers[-1], place, mark):
            return False
        self.items += 1
        return True

    def _put(self, layer: bytearray, place: int, mark: int) -> bool:
        for begin in self.places(layer, place, mark):
            free = layer.find(0, begin, begin + self.bucket_size)
            if free >= 0:
                layer[free] = mark
                return True
        return False

    def _move(self, layer: bytearray, place: int, mark: int) -> bool:
        """Make room by moving other fingerprints; if that fails, undo all moves."""
        size = self.bucket_size
        count = len(layer) // size
        undone: list[tuple[int, int]] = []
        bucket = place % count
        for number in range(self.max_iterations):
            victim = bucket * size + number % size
            undone.append((victim, layer[victim]))
            layer[victim], mark = mark, layer[victim]
            bucket = other_place(bucket, mark) % count
            free = layer.find(0, bucket * size, (bucket + 1) * size)
            if free >= 0:
                layer[free] = mark
                return True
        for victim, mark in reversed(undone):
            layer[victim] = mark
        return False

    def _grow(self, most_bytes: int) -> bool:
        if not self.expansion or len(self.layers) >= MAX_LAYERS:
            return False
        size = self.buckets * self.expansion ** len(self.layers) * self.bucket_size
        if self.slot_bytes() + size > most_bytes:
            return False
        self.layers.append(bytearray(size))
        return True

    def remove(self, item: bytes) -> bool:
        """Remove one occurrence of an item; return whether it was present."""
        if not cuckoo_remove_mark(self, item):
            return False
        if len(self.layers) > 1 and self.deleted > self.items * COMPACTED_AT:
            self.compact(goes_on=False)
        return True

    def remove_mark(self, item: bytes) -> bool:
        """As `remove`, but without compacting."""
        place, mark = self.mark_of(item)
        for layer in reversed(self.layers):
            for begin in self.places(layer, place, mark):
                found = layer.find(mark, begin, begin + self.bucket_size)
                if found >= 0:
                    layer[found] = 0
                    self.items = max(self.items - 1, 0)  # loaded data may have too low a count
                    self.deleted += 1
                    return True
        return False

    def compact(self, goes_on: bool) -> None:
        """Move fingerprints into older layers and remove the last layers when they are empty.

        With `goes_on` older layers are compacted even if a newer one cannot be emptied.
        """
        for number in range(len(self.layers) - 1, 0, -1):
            if not self._empty(number) and not goes_on:
                break
        self.deleted = 0

    def _empty(self, number: int) -> bool:
        """Move the fingerprints of a layer into older ones; return whether all had room."""
        layer = self.layers[number]
        older = self.layers[:number]
        size = self.bucket_size
        all_moved = True
        for at in range(len(layer)):
            mark = layer[at]
            if mark:
                # Older layers have the same number of buckets or fewer, so the bucket number replaces the hash.
                if any(self._put(each, at // size, mark) for each in older):
                    layer[at] = 0
                else:
                    all_moved = False
        if all_moved and number == len(self.layers) - 1:
            self.layers.pop()
        return all_moved

    def slot_bytes(self) -> int:
        return sum(len(layer) for layer in self.layers)

    def memory(self) -> int:
        return FILTER_MEMORY + self.slot_bytes() + LAYER_MEMORY * len(self.layers)

    def shown_memory(self) -> int:
        """The size that CF.INFO shows, as Redis computes it."""
        return self.slot_bytes() + LAYER_BYTES * len(self.layers) + FILTER_BYTES

    def describe(self) -> bytes:
        """The line of CF.DEBUG."""
        return b"bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d" % (
            self.bucket_size,
            self.buckets,
            self.items,
            self.deleted,
            len(self.layers),
            self.max_iterations,
            self.expansion,
        )

    def copy(self) -> CuckooFilter:
        twin = self._bare(self.bucket_size, self.max_iterations, self.expansion)
        twin.buckets, twin.items, twin.deleted = self.buckets, self.items, self.deleted
        twin.layers = [bytearray(layer) for layer in self.layers]
        return twin

    @classmethod
    def _bare(cls, bucket_size: int, max_iterations: int, expansion: int) -> CuckooFilter:
        """A filter without layers, for loaded data.  Raises FormatError for settings that CF.RESERVE refuses."""
        if not 1 <= bucket_size <= MAX_BUCKET_SIZE:
            raise FormatError("a cuckoo filter without buckets")
        if not 1 <= max_iterations <= MAX_ITERATIONS or expansion > MAX_EXPANSION:
            raise FormatError("a cuckoo filter with iterations or an expansion out of range")
        found = cls(1, bucket_size, max_iterations, expansion)
        found.expansion, found.layers = expansion, []
        return found

    def take_counts(self, items: int, deleted: int) -> None:
        """Set the counts from loaded data."""
        self.items, self.deleted = min(items, MAX_LOADED_COUNT), min(deleted, MAX_LOADED_COUNT)

    # -- chunks of SCANDUMP

    def head(self) -> bytes:
        """The first chunk of SCANDUMP: everything except the fingerprints."""
        return HEAD.pack(
            self.items,
            self.buckets,
            self.deleted,
            len(self.layers),
            self.bucket_size,
            self.max_iterations,
            self.expansion,
        )

    @classmethod
    def from_head(cls, data: bytes, most_bytes: int) -> CuckooFilter:
        """Create a filter without fingerprints.  Raises FormatError if the data is invalid or it is too large."""
        try:
            items, buckets, deleted, layers, bucket_size, iterations, expansion = HEAD.unpack(data)
        except error as problem:
            raise FormatError("not the head of a cuckoo filter") from problem
        found = cls._bare(bucket_size, iterations, expansion)
        found.buckets = buckets
        found.take_counts(items, deleted)
        if not buckets or not 1 <= layers <= MAX_LAYERS or (layers > 1 and not expansion):
            raise FormatError("not the head of a cuckoo filter")
        total = 0
        for number in range(layers):
            size = buckets * expansion**number * bucket_size
            total += size
            if total > most_bytes:
                raise FormatError("a cuckoo filter larger than allowed")
            found.layers.append(bytearray(size))
        return found

    # -- RDB data

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        for number in (
            len(self.layers),
            self.buckets,
            self.items,
            self.deleted,
            self.bucket_size,
            self.max_iterations,
            self.expansion,
        ):
            items.unsigned(number)
        for layer in self.layers:
            items.unsigned(len(layer) // self.bucket_size)
            yield from items.string_in_steps(parts_of(layer))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> CuckooFilter:
        count = items.count()
        buckets, used, deleted = items.unsigned(), items.unsigned(), 0
        bucket_size, iterations, expansion = DEFAULT_BUCKET, DEFAULT_ITERATIONS, 1
        if encoding >= 4:
            deleted, bucket_size, iterations, expansion = [items.unsigned() for _ in range(4)]
        found = cls._bare(bucket_size, iterations, expansion)
        found.buckets = buckets
        found.take_counts(used, deleted)
        if not 1 <= count <= MAX_LAYERS or not buckets:
            raise FormatError("a cuckoo filter without buckets")
        for _ in range(count):
            size = (items.unsigned() if encoding >= 4 else buckets) * bucket_size
            marks = items.string()
            if not size or len(marks) != size:
                raise FormatError("a cuckoo filter of another size than it says")
            found.layers.append(bytearray(marks))
        if len(found.layers[0]) != buckets * bucket_size:
            raise FormatError("a cuckoo filter whose first layer has another size")
        return found


# -- twins of methods in C

cuckoo_remove_mark: Final[Callable[[CuckooFilter, bytes], bool]] = from_native(
    "membership", "cuckoo_remove_mark", CuckooFilter.remove_mark
)
