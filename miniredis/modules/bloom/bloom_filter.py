"""Scalable Bloom filters: they answer "not present" or "probably present" and need about ten bits for each item.

A filter is a list of plain filters, its links.  When the newest one is full, another is added that is `growth` times as
large and has half its error rate, so that the sum of all error rates stays below the requested one.  Sizes, hash
functions and data formats are those of RedisBloom: filters can move between both servers as RDB data and as chunks of
SCANDUMP.
"""

from collections.abc import Iterator
from math import ceil, log
from struct import Struct, error
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.murmur import MASK_32, MASK_64, MULTIPLIER_64, hash32, hash64
from miniredis.formats.errors import FormatError
from miniredis.modules.items import MAX_LOADED_COUNT, ItemReader, ItemWriter, parts_of
from miniredis.modules.values import SteppedValue

#: RedisBloom's values of ln(2) squared and ln(2).
LN2_SQUARED: Final = 0.480453013918201
LN2: Final = 0.693147180559945
TIGHTENING: Final = 0.5
SEED_32: Final = 0x9747B28C
MAX_LINKS: Final = 1000
#: SCANDUMP has 32 bits for the expansion.  A larger one is lowered to this, at which no filter can grow either.
MAX_GROWTH: Final = MASK_32
FILTER_BYTES: Final = 32
LINK_BYTES: Final = 64
#: The objects of a filter, and of a link, without the bits.
FILTER_MEMORY: Final = 160
LINK_MEMORY: Final = 210

#: The bits of `options`.
NOT_ROUNDED: Final = 1
HASHES_64: Final = 4
FIXED_SIZE: Final = 8
KNOWN_OPTIONS: Final = 15

HEAD: Final = Struct("<QIII")
LINK_HEAD: Final = Struct("<QQQddIQB")


def bits_per_item(error_rate: float) -> float:
    return -log(error_rate) / LN2_SQUARED


def bytes_needed(capacity: int, error_rate: float) -> int:
    """The size, in whole 64-bit words, for this capacity and error rate."""
    bits = max(int(capacity * bits_per_item(error_rate)), 1)
    return -(-bits // 64) * 8


@mypyc_attr(acyclic=True)
class SubFilter:
    """One plain Bloom filter."""

    __slots__ = ("bits", "capacity", "error", "hashes", "items", "per_item", "power")

    def __init__(self, capacity: int, error_rate: float) -> None:
        self.capacity = capacity
        self.error = error_rate
        self.per_item = bits_per_item(error_rate)
        self.hashes = ceil(LN2 * self.per_item)
        #: If not 0, only the first 1 << power bits are used; old versions of RedisBloom created such filters.
        self.power = 0
        self.items = 0
        self.bits = bytearray()

    def places(self, first: int, step: int, is_wide: bool) -> list[int]:
        """The positions of the item's bits."""
        if not self.power:
            count = len(self.bits) * 8
            return [(first + number * step & MASK_64) % count for number in range(self.hashes)]
        mask = (1 << self.power) - 1 & (MASK_64 if is_wide or self.power > 31 else MASK_32)
        return [first + number * step & mask for number in range(self.hashes)]

    def has(self, first: int, step: int, is_wide: bool) -> bool:
        bits = self.bits
        if self.power:
            return all(bits[place >> 3] & 1 << (place & 7) for place in self.places(first, step, is_wide))
        count = len(bits) * 8
        for _ in range(self.hashes):
            place = first % count
            if not bits[place >> 3] & 1 << (place & 7):
                return False
            first = first + step & MASK_64
        return True

    def add(self, first: int, step: int, is_wide: bool) -> None:
        bits = self.bits
        for place in self.places(first, step, is_wide):
            bits[place >> 3] |= 1 << (place & 7)
        self.items += 1


class FilterFull(Exception):
    """The item does not fit: the filter must not grow, or has reached its size limit (`at_bound`)."""

    def __init__(self, at_bound: bool) -> None:
        super().__init__()
        self.at_bound = at_bound


@mypyc_attr(acyclic=True)
class BloomFilter(SteppedValue):
    """A scalable Bloom filter; the module docstring describes it."""

    TYPE: ClassVar[str] = "MBbloom--"
    CHANGES_ON_READ: ClassVar[bool] = False
    MAX_COPIED_BYTES: ClassVar[int] = 2 << 20
    ENCODING: ClassVar[int] = 4
    OLDEST_ENCODING: ClassVar[int] = 0

    __slots__ = ("growth", "links", "options")

    def __init__(self, capacity: int, error_rate: float, growth: int, is_fixed: bool = False) -> None:
        self.options = HASHES_64 | NOT_ROUNDED | (FIXED_SIZE if is_fixed else 0)
        self.growth = min(growth, MAX_GROWTH)
        self.links: list[SubFilter] = []
        self._append(capacity, error_rate if is_fixed else error_rate * TIGHTENING)

    def _append(self, capacity: int, error_rate: float) -> SubFilter:
        link = SubFilter(capacity, error_rate)
        link.bits = bytearray(bytes_needed(capacity, error_rate))
        self.links.append(link)
        return link

    def is_fixed(self) -> bool:
        return self.options & FIXED_SIZE != 0

    def _hashed(self, item: bytes) -> tuple[int, int]:
        if self.options & HASHES_64:
            first = hash64(item, MULTIPLIER_64)
            return first, hash64(item, first)
        first = hash32(item, SEED_32)
        return first, hash32(item, first)

    def has(self, item: bytes) -> bool:
        first, step = self._hashed(item)
        is_wide = self.options & HASHES_64 != 0
        return any(link.has(first, step, is_wide) for link in reversed(self.links))

    def add(self, item: bytes, most_bytes: int) -> bool:
        """Add an item; return whether it is new.  Raises `FilterFull`."""
        while (is_new := self.add_if_room(item)) is None:
            self._grow(most_bytes)
        return is_new

    def add_if_room(self, item: bytes) -> bool | None:
        """As `add`, but return None if the filter would have to grow."""
        first, step = self._hashed(item)
        is_wide = self.options & HASHES_64 != 0
        for link in reversed(self.links):
            if link.has(first, step, is_wide):
                return False
        link = self.links[-1]
        if link.items >= link.capacity:
            return None
        link.add(first, step, is_wide)
        return True

    def _grow(self, most_bytes: int) -> SubFilter:
        if self.is_fixed():
            raise FilterFull(at_bound=False)
        newest = self.links[-1]
        capacity, error_rate = newest.capacity * self.growth, newest.error * TIGHTENING
        if not capacity or error_rate <= 0 or len(self.links) >= MAX_LINKS:
            raise FilterFull(at_bound=True)
        if self.bit_bytes() + bytes_needed(capacity, error_rate) > most_bytes:
            raise FilterFull(at_bound=True)
        return self._append(capacity, error_rate)

    def bit_bytes(self) -> int:
        return sum(len(link.bits) for link in self.links)

    def capacity(self) -> int:
        return sum(link.capacity for link in self.links)

    def count(self) -> int:
        """The number of items that were new when they were added."""
        return sum(link.items for link in self.links)

    def memory(self) -> int:
        return FILTER_MEMORY + self.bit_bytes() + LINK_MEMORY * len(self.links)

    def shown_memory(self) -> int:
        """The size that BF.INFO shows, as Redis computes it."""
        return FILTER_BYTES + self.bit_bytes() + LINK_BYTES * len(self.links)

    def copy(self) -> BloomFilter:
        twin = type(self).from_head(self.head(), 1 << 62)
        for link, source in zip(twin.links, self.links, strict=True):
            link.bits[:] = source.bits
        return twin

    def describe(self) -> list[bytes]:
        """The lines of BF.DEBUG."""
        width = 64 if self.options & HASHES_64 else 32
        return [
            b"size:%d" % self.count(),
            *[
                b"bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%s"
                % (
                    len(link.bits),
                    len(link.bits) * 8,
                    link.hashes,
                    width,
                    link.capacity,
                    link.items,
                    f"{link.error:g}".encode(),
                )
                for link in self.links
            ],
        ]

    # -- chunks of SCANDUMP

    def head(self) -> bytes:
        """The first chunk of SCANDUMP: everything except the bits."""
        parts = [HEAD.pack(self.count(), len(self.links), self.options, self.growth)]
        for link in self.links:
            size = len(link.bits)
            parts.append(
                LINK_HEAD.pack(
                    size, size * 8, link.items, link.error, link.per_item, link.hashes, link.capacity, link.power
                )
            )
        return b"".join(parts)

    @classmethod
    def from_head(cls, data: bytes, most_bytes: int) -> BloomFilter:
        """Create a filter with empty bits.  Raises FormatError if the data is invalid or the filter too large."""
        try:
            items, count, options, growth = HEAD.unpack_from(data)
            if count > MAX_LINKS or len(data) != HEAD.size + count * LINK_HEAD.size:
                raise FormatError("not the head of a Bloom filter")
            links = [LINK_HEAD.unpack_from(data, HEAD.size + number * LINK_HEAD.size) for number in range(count)]
        except error as problem:
            raise FormatError("not the head of a Bloom filter") from problem
        found = cls.blank(options, growth)
        total = 0
        for size, bits, used, rate, per_item, hashes, capacity, power in links:
            total += size
            if bits != size * 8 or total > most_bytes:
                raise FormatError("a Bloom filter of another size than allowed")
            found.take_link(capacity, rate, per_item, hashes, power, used, bytearray(size))
        if not count or found.count() != items:
            raise FormatError("a Bloom filter that counts wrongly")
        return found

    @classmethod
    def blank(cls, options: int, growth: int) -> BloomFilter:
        if options & ~KNOWN_OPTIONS:
            raise FormatError("a Bloom filter with unknown options")
        found = cls(1, 0.5, growth)
        found.options, found.links = options, []
        return found

    def take_link(
        self, capacity: int, rate: float, per_item: float, hashes: int, power: int, items: int, bits: bytearray
    ) -> None:
        """Add a link from loaded data.  Raises FormatError if its numbers are invalid."""
        if not 0 < rate < 1 or not bits or not 0 < per_item < 1 << 12 or hashes != ceil(LN2 * per_item):
            raise FormatError("not a link of a Bloom filter")
        if power and len(bits) * 8 < 1 << min(power, 62):
            raise FormatError("a Bloom filter shorter than it says")
        items = min(items, MAX_LOADED_COUNT)
        link = SubFilter(capacity, rate)
        link.per_item, link.hashes, link.power, link.items, link.bits = per_item, hashes, power, items, bits
        self.links.append(link)

    # -- RDB data

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        for number in (self.count(), len(self.links), self.options, self.growth):
            items.unsigned(number)
        for link in self.links:
            items.unsigned(link.capacity)
            items.double(link.error)
            items.unsigned(link.hashes)
            items.double(link.per_item)
            items.unsigned(len(link.bits) * 8)
            items.unsigned(link.power)
            yield from items.string_in_steps(parts_of(link.bits))
            items.unsigned(link.items)

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> BloomFilter:
        items.unsigned()
        count = items.count(6)
        options = items.unsigned() if encoding >= 2 else 0
        found = cls.blank(options, items.unsigned() if encoding >= 4 else 2)
        if not 1 <= count <= MAX_LINKS:
            raise FormatError("a Bloom filter without links")
        for _ in range(count):
            capacity, rate, hashes, per_item = items.unsigned(), items.double(), items.unsigned(), items.double()
            power = 0
            if encoding >= 1:
                items.unsigned()
                power = items.unsigned()
            bits = bytearray(items.string())
            found.take_link(capacity, rate, per_item, hashes, power, items.unsigned(), bits)
        return found
