"""Filters in the format of miniredis 0.1, which used another hash function.

The items of a filter cannot be recovered, so it cannot be converted: it keeps its hash function and its encoding.  New
filters are those of the package `bloom`.
"""

from hashlib import blake2b
from math import ceil, log
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.formats.errors import FormatError
from miniredis.formats.module_items import MODULE_END
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.modules.bloom.bloom_filter import BloomFilter, SubFilter
from miniredis.modules.bloom.cuckoo_filter import MAX_LAYERS as MAX_CUCKOO_LAYERS
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter, other_place, power_above
from miniredis.modules.items import MAX_LOADED_COUNT, Item, ItemReader, ItemWriter, read_item

OLD_ENCODING: Final = 600
LN2: Final = log(2)
MAX_HASHES: Final = 64
MAX_LAYERS: Final = 64
MAX_CAPACITY: Final = 1 << 40


@mypyc_attr(acyclic=True)
class OldLink(SubFilter):
    """Uses enhanced double hashing (Dillinger and Manolios, 2004), in which the step grows too."""

    __slots__ = ()

    def __init__(self, capacity: int, error_rate: float) -> None:
        super().__init__(capacity, error_rate)
        self.hashes = min(max(ceil(-log(error_rate) / LN2), 1), MAX_HASHES)
        self.bits = bytearray(old_bytes_needed(capacity, error_rate))

    def places(self, first: int, step: int, is_wide: bool) -> list[int]:
        count = len(self.bits) * 8
        found: list[int] = []
        for number in range(self.hashes):
            found.append(first % count)
            first += step
            step += number
        return found

    def has(self, first: int, step: int, is_wide: bool) -> bool:
        bits = self.bits
        return all(bits[place >> 3] & 1 << (place & 7) for place in self.places(first, step, is_wide))


def old_bytes_needed(capacity: int, error_rate: float) -> int:
    return max(ceil(ceil(capacity * -log(error_rate) / (LN2 * LN2)) / 8), 1)


@mypyc_attr(acyclic=True)
class OldBloomFilter(BloomFilter):
    """A Bloom filter of miniredis 0.1; the module docstring says why it remains."""

    ENCODING: ClassVar[int] = OLD_ENCODING
    OLDEST_ENCODING: ClassVar[int] = OLD_ENCODING

    def _hashed(self, item: bytes) -> tuple[int, int]:
        digest = blake2b(item, digest_size=16).digest()
        return int.from_bytes(digest[:8], "little"), int.from_bytes(digest[8:], "little") | 1

    def _append(self, capacity: int, error_rate: float) -> SubFilter:
        link = OldLink(capacity, error_rate)
        self.links.append(link)
        return link

    def _write_head(self, items: ItemWriter) -> None:
        items.double(self.error)
        items.unsigned(0 if self.is_fixed() else self.growth)
        items.unsigned(len(self.links))
        for link in self.links:
            items.unsigned(link.capacity)
            items.double(link.error)
            items.unsigned(link.items)

    def save(self, items: ItemWriter) -> None:
        self._write_head(items)
        for link in self.links:
            items.string(bytes(link.bits))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> OldBloomFilter:
        found = cls._read_head(items, items.bytes_left())
        for link in found.links:
            bits = items.string()
            if len(bits) != len(link.bits):
                raise FormatError("a Bloom filter of another size than it says")
            link.bits = bytearray(bits)
        return found

    def head(self) -> bytes:
        items = ItemWriter()
        self._write_head(items)
        return packed(items)

    @classmethod
    def from_head(cls, data: bytes, most_bytes: int) -> OldBloomFilter:
        return cls._read_head(unpacked(data), most_bytes)

    @classmethod
    def _read_head(cls, items: ItemReader, most_bytes: int) -> OldBloomFilter:
        error_rate, growth = items.double(), items.unsigned()
        count = items.count(3)
        if not 0 < error_rate < 1 or not 1 <= count <= MAX_LAYERS:
            raise FormatError("not the head of a Bloom filter")
        found = cls(1, error_rate, growth, not growth)
        found.error = error_rate
        found.links = []
        size = 0
        for _ in range(count):
            capacity, rate, used = items.unsigned(), items.double(), items.unsigned()
            if not 0 < rate < 1 or not 1 <= capacity < MAX_CAPACITY or used > capacity:
                raise FormatError("not a link of a Bloom filter")
            size += old_bytes_needed(capacity, rate)
            if size > most_bytes:
                raise FormatError("a Bloom filter larger than allowed")
            found._append(capacity, rate).items = used
        return found

    #: The requested error rate.
    error: float


@mypyc_attr(acyclic=True)
class OldCuckooFilter(CuckooFilter):
    """A cuckoo filter of miniredis 0.1; the module docstring says why it remains."""

    ENCODING: ClassVar[int] = OLD_ENCODING
    OLDEST_ENCODING: ClassVar[int] = OLD_ENCODING

    #: Counts the moves of fingerprints, and so chooses the next one to move.
    moves = 0

    def __init__(self, capacity: int, bucket_size: int, max_iterations: int, expansion: int) -> None:
        super().__init__(capacity, bucket_size, max_iterations, expansion)
        self.expansion = expansion

    @staticmethod
    def buckets_for(capacity: int, bucket_size: int) -> int:
        return power_above(-(-capacity // bucket_size))

    def _move(self, layer: bytearray, place: int, mark: int) -> bool:
        size = self.bucket_size
        count = len(layer) // size
        undone: list[tuple[int, int]] = []
        bucket = place % count
        for moves in range(self.moves + 1, self.moves + 1 + self.max_iterations):
            victim = bucket * size + moves % size
            undone.append((victim, layer[victim]))
            layer[victim], mark = mark, layer[victim]
            bucket = other_place(bucket, mark) % count
            free = layer.find(0, bucket * size, (bucket + 1) * size)
            if free >= 0:
                layer[free], self.moves = mark, moves
                return True
        for victim, mark in reversed(undone):
            layer[victim] = mark
        return False

    def _grow(self, most_bytes: int) -> bool:
        size = len(self.layers[-1]) * power_above(self.expansion)
        if not size or len(self.layers) >= MAX_LAYERS or self.slot_bytes() + size > most_bytes:
            return False
        self.layers.append(bytearray(size))
        return True

    def add_in_new_layer(self, item: bytes) -> None:
        """Add a replayed item to a full filter: the release that logged it moved other fingerprints and found room."""
        self.layers.append(bytearray(len(self.layers[-1])))
        self.add(item, 0)

    def remove(self, item: bytes) -> bool:
        return self.remove_mark(item)

    def copy(self) -> CuckooFilter:
        twin = super().copy()
        assert isinstance(twin, OldCuckooFilter)
        twin.moves = self.moves
        return twin

    def mark_of(self, item: bytes) -> tuple[int, int]:
        digest = blake2b(item, digest_size=9).digest()
        return int.from_bytes(digest[:8], "little"), digest[8] % 255 + 1

    def _write_head(self, items: ItemWriter) -> None:
        for number in (self.bucket_size, self.max_iterations, self.expansion, self.items, self.deleted, self.moves):
            items.unsigned(number)
        items.unsigned(len(self.layers))
        for layer in self.layers:
            items.unsigned(len(layer))

    def save(self, items: ItemWriter) -> None:
        self._write_head(items)
        for layer in self.layers:
            items.string(bytes(layer))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> OldCuckooFilter:
        found, sizes = cls._read_head(items)
        for size in sizes:
            marks = items.string()
            if len(marks) != size:
                raise FormatError("a cuckoo filter of another size than it says")
            found.layers.append(bytearray(marks))
        return found

    def head(self) -> bytes:
        items = ItemWriter()
        self._write_head(items)
        return packed(items)

    @classmethod
    def from_head(cls, data: bytes, most_bytes: int) -> OldCuckooFilter:
        found, sizes = cls._read_head(unpacked(data))
        if sum(sizes) > most_bytes:
            raise FormatError("a cuckoo filter larger than allowed")
        found.layers = [bytearray(size) for size in sizes]
        return found

    @classmethod
    def _read_head(cls, items: ItemReader) -> tuple[OldCuckooFilter, list[int]]:
        bucket_size, iterations, expansion = items.unsigned(), items.unsigned(), items.unsigned()
        found = cls._bare(bucket_size, iterations, expansion)
        assert isinstance(found, OldCuckooFilter)
        found.take_counts(items.unsigned(), items.unsigned())
        found.moves = min(items.unsigned(), MAX_LOADED_COUNT)
        sizes = [items.unsigned() for _ in range(items.count())]
        for size in sizes:
            buckets, rest = divmod(size, bucket_size)
            if rest or buckets < 1 or buckets & (buckets - 1):
                raise FormatError("a cuckoo filter whose buckets are no power of two")
        if not 1 <= len(sizes) <= MAX_CUCKOO_LAYERS:
            raise FormatError("a cuckoo filter without buckets")
        found.buckets = sizes[0] // bucket_size
        return found, sizes


def packed(items: ItemWriter) -> bytes:
    """Encode the head of a filter as the first chunk of SCANDUMP."""
    sink = RdbSink()
    items.write(sink)
    return sink.take()


def unpacked(data: bytes) -> ItemReader:
    """Decode the data of `packed`.  Raises FormatError if it is invalid."""
    source = RdbSource(data)
    source.finish()
    items: list[tuple[int, Item]] = []
    while True:
        kind, item = read_item(source)
        if kind == MODULE_END:
            return ItemReader(items)
        items.append((kind, item))
