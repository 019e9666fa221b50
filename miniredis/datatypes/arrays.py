"""Sparse arrays: strings at indexes from 0 to 2^64 - 2.

The indexes are divided into slices of 4,096.  A slice with many elements is a list with None for empty places, one with
few is a dict.  A sorted set of the existing slices lets a range skip gaps: its cost depends on its elements only.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from miniredis.datatypes.guards import GuardedBlock
from miniredis.datatypes.records import IS_FLAT
from miniredis.datatypes.sorted_numbers import SortedNumbers
from miniredis.datatypes.value import Value

SLICE_BITS: Final = 12
SLICE_SIZE: Final = 1 << SLICE_BITS
#: A slice becomes a list at this many elements, and a dict again at half of them.
DENSE_COUNT: Final = SLICE_SIZE // 8
FIRST_RUN: Final = 16
MAX_INDEX: Final = (1 << 64) - 2
#: The number of slices that one directory of a Redis array can hold.
DIRECTORY_SLICES: Final = 2048
#: Value of the cursor before the first ARINSERT, and after ARSEEK 0.
NO_CURSOR: Final = -1
#: Memory in bytes: an element's object without its text, its entry in a dict with the offset, an empty slice with its
#: entry in the array, an empty array.
OBJECT_BYTES: Final = 33
SPARSE_BYTES: Final = 48 if IS_FLAT else 63  # as measured in the compiled build, and without a compiler
SLICE_BYTES: Final = 370
ARRAY_BYTES: Final = 520


def _element_bytes(element: bytes) -> int:
    """Python shares the shortest strings, and allocates in steps of 16 bytes."""
    return 0 if len(element) <= 1 else (OBJECT_BYTES + len(element) + 15) & ~15


class Slice(GuardedBlock):
    """The elements of 4,096 consecutive indexes."""

    def __init__(self) -> None:
        super().__init__()
        self.count: int = 0
        #: The most elements that `sparse` has had.  A dict does not shrink, so it is made again at half of them.
        self._peak: int = 0
        #: No element has a higher offset.
        self._top: int = 0
        self.sparse: dict[int, bytes] | None = {}
        self.dense: list[bytes | None] | None = None

    def get(self, offset: int) -> bytes | None:
        if self.dense is not None:
            return self.dense[offset]
        assert self.sparse is not None
        return self.sparse.get(offset)

    def put(self, offset: int, element: bytes) -> bytes | None:
        """Store an element and return the one that it replaces."""
        if self.guards is not None:
            self.tell_guards()
        dense = self.dense
        if dense is not None:
            before = dense[offset]
            dense[offset] = element
        else:
            sparse = self.sparse
            assert sparse is not None
            before = sparse.get(offset)
            sparse[offset] = element
        if before is None:
            self.count += 1
            self._top = max(self._top, offset)
            self._peak = max(self._peak, self.count)
            if dense is None and self.count >= DENSE_COUNT:
                self._make_dense()
        return before

    def remove(self, offset: int) -> bytes | None:
        """Remove an element and return it.  Call `shrink` after the last."""
        if self.guards is not None:
            self.tell_guards()
        dense = self.dense
        if dense is not None:
            before = dense[offset]
            dense[offset] = None
        else:
            assert self.sparse is not None
            before = self.sparse.pop(offset, None)
        if before is not None:
            self.count -= 1
        return before

    def shrink(self) -> None:
        """Give up the room of removed elements, if they were many."""
        sparse = self.sparse
        if sparse is None and self.count <= DENSE_COUNT // 2:
            self.sparse = dict(self.items(0, SLICE_SIZE - 1))
            self._peak = self.count
            self.dense = None
        elif sparse is not None and self.count < self._peak // 2:
            self.sparse = {offset: element for offset, element in sparse.items()}  # noqa: C416 (dict() is slower)
            self._peak = self.count

    def offsets(self, first: int, last: int) -> list[int]:
        """Those from `first` to `last` that may be in use, in any order."""
        last = min(last, self._top)
        if self.sparse is None or last - first < 2 * self.count:
            return [offset for offset in range(first, last + 1)]  # noqa: C416 (list() is slower)
        return [offset for offset in self.sparse if first <= offset <= last]

    def highest(self) -> int:
        """The highest offset in use; there must be one."""
        if self.sparse is not None and self._top not in self.sparse:
            self._top = max(self.sparse)
        while self.get(self._top) is None:
            self._top -= 1
        return self._top

    def _make_dense(self) -> None:
        assert self.sparse is not None
        dense: list[bytes | None] = [None] * SLICE_SIZE
        for offset, element in self.sparse.items():
            dense[offset] = element
        self.dense = dense
        self.sparse = None

    def items(self, first: int, last: int, base: int = 0) -> list[tuple[int, bytes]]:
        """Offsets plus `base`, and elements, from `first` to `last` in ascending order."""
        found: list[tuple[int, bytes]] = []
        last = min(last, self._top)
        if self.sparse is None or last - first < 2 * self.count:
            for offset in range(first, last + 1):
                element = self.get(offset)
                if element is not None:
                    found.append((base + offset, element))
            return found
        for offset in sorted(self.sparse):
            if first <= offset <= last:
                found.append((base + offset, self.sparse[offset]))
        return found

    def stored_bytes(self) -> int:
        """Without the elements, which copies share."""
        return SPARSE_BYTES * self._peak if self.dense is None else 8 * SLICE_SIZE

    def copy(self) -> Slice:
        twin = Slice()
        twin.count, twin._peak, twin._top = self.count, self._peak, self._top
        twin.sparse = None if self.sparse is None else self.sparse.copy()
        twin.dense = None if self.dense is None else self.dense.copy()
        return twin


class ArrayValue(Value):
    """An array.  `cursor` is the index of the last write by ARINSERT or ARRING, or `NO_CURSOR`."""

    def __init__(self) -> None:
        self.cursor: int = NO_CURSOR
        self._count: int = 0
        self._bytes: int = 0
        self._slices: dict[int, Slice] = {}
        self._removed_slices: int = 0  # since that dict was made, which keeps their room
        self._order: SortedNumbers = SortedNumbers()
        self._directories: int = 0  # that Redis would need for the slices

    def type_name(self) -> bytes:
        return b"array"

    def encoding(self) -> bytes:
        return b"sliced-array"

    def size(self) -> int:
        return self._count

    def length(self) -> int:
        """The highest index in use plus 1."""
        if not self._slices:
            return 0
        number = self._order.highest()
        return (number << SLICE_BITS) + self._slices[number].highest() + 1

    def memory(self) -> int:
        return ARRAY_BYTES + self._bytes + SLICE_BYTES * len(self._slices)

    def copy(self) -> Value:
        twin = ArrayValue()
        twin.cursor, twin._count, twin._bytes = self.cursor, self._count, self._bytes
        twin._slices = {number: each.copy() for number, each in self._slices.items()}
        twin._order = self._order.copy()
        twin._directories = self._directories
        return twin

    def get(self, index: int) -> bytes | None:
        """Return an element, or None.  O(1)."""
        found = self._slices.get(index >> SLICE_BITS)
        return None if found is None else found.get(index & (SLICE_SIZE - 1))

    def put(self, index: int, element: bytes) -> bool:
        """Store an element; True if the index was empty."""
        number = index >> SLICE_BITS
        found = self._slices.get(number)
        if found is None:
            found = Slice()
            self._slices[number] = found
            self._directories += int(self._lacks_directory(number))
            self._order.add(number)
        stored = found.stored_bytes()
        before = found.put(index & (SLICE_SIZE - 1), element)
        self._bytes += _element_bytes(element) + found.stored_bytes() - stored
        if before is not None:
            self._bytes -= _element_bytes(before)
            return False
        self._count += 1
        return True

    def remove(self, index: int) -> bool:
        """Remove an element; True if there was one."""
        number = index >> SLICE_BITS
        found = self._slices.get(number)
        if found is None or not self._remove_from(found, index & (SLICE_SIZE - 1)):
            return False
        self._shrink(number, found)
        return True

    def _remove_from(self, found: Slice, offset: int) -> bool:
        before = found.remove(offset)
        if before is not None:
            self._count -= 1
            self._bytes -= _element_bytes(before)
        return before is not None

    def _shrink(self, number: int, found: Slice) -> None:
        self._bytes -= found.stored_bytes()
        if found.count > 0:
            found.shrink()
            self._bytes += found.stored_bytes()
        else:
            del self._slices[number]
            self._order.remove(number)
            self._directories -= int(self._lacks_directory(number))
            self._removed_slices += 1
            if self._removed_slices > len(self._slices):
                self._slices = dict(self._slices.items())
                self._removed_slices = 0

    def remove_range(self, low: int, high: int) -> int:
        """Remove the elements from `low` to `high` and return their number."""
        before = self._count
        for number in list(self.slices_between(low, high)):
            base, found = number << SLICE_BITS, self._slices[number]
            for offset in found.offsets(max(low - base, 0), min(high - base, SLICE_SIZE - 1)):
                self._remove_from(found, offset)
            self._shrink(number, found)
        return before - self._count

    def slices_between(self, start: int, end: int) -> Iterable[int]:
        """Numbers of the slices in a range, in its direction, for `items_of`; the array must not change meanwhile."""
        first, last = start >> SLICE_BITS, end >> SLICE_BITS
        if first == last:
            return [first] if first in self._slices else []
        return self._order.between(first, last)

    def slice(self, number: int) -> Slice:
        return self._slices[number]

    def items_of(self, number: int, start: int, end: int) -> list[tuple[int, bytes]]:
        """Indexes and elements of one slice from `start` to `end`, in descending order if `start` is higher."""
        low, high = min(start, end), max(start, end)
        base = number << SLICE_BITS
        found = self._slices[number].items(max(low - base, 0), min(high - base, SLICE_SIZE - 1), base)
        if start > end:
            found.reverse()
        return found

    def runs(self, start: int, end: int) -> Iterator[list[tuple[int, bytes]]]:
        """As `items_of`, for all slices; the first lists are short, since the caller may need only a few elements."""
        width = FIRST_RUN
        for number in self.slices_between(start, end):
            base, found = number << SLICE_BITS, self._slices[number]
            low, high = max(min(start, end), base), min(max(start, end), base + found.highest())
            while low <= high:
                span = high - low if found.count <= width else min(high - low, width - 1)
                if start <= end:
                    yield self.items_of(number, low, low + span)
                    low += span + 1
                else:
                    yield self.items_of(number, high, high - span)
                    high -= span + 1
                width = min(4 * width, SLICE_SIZE)

    def slice_total(self) -> int:
        return len(self._slices)

    def slice_counts(self) -> tuple[int, int, int]:
        """The number of dense slices, of elements in them, and of sparse slices."""
        dense = elements = 0
        for each in self._slices.values():
            if each.dense is not None:
                dense += 1
                elements += each.count
        return dense, elements, len(self._slices) - dense

    def directory_sizes(self) -> tuple[int, int]:
        """The number of places in the top directory that Redis would have, and the number of directories below it.

        The second number is 0 while the top directory can hold all slices itself.
        """
        highest = self._order.highest()
        if highest < DIRECTORY_SLICES:
            return 1 << highest.bit_length(), 0
        return max(4, 1 << (self._directories - 1).bit_length()), self._directories

    def _lacks_directory(self, number: int) -> bool:
        first = number - number % DIRECTORY_SLICES
        return not self._order.has_any(first, first + DIRECTORY_SLICES - 1)

    # -- the ring of ARRING

    def next_cursor(self) -> int:
        return self.cursor + 1

    def resized_ring(self, size: int) -> ArrayValue:
        """This array as a ring of `size` places, ready for the next write; `self` if no element has to move.

        Elements move when the ring shrinks, or when it grows after a write has wrapped around to 0: the newest elements
        are kept, back to the first empty place, the oldest of them at index 0.  After ARSEEK 0 a growing ring is not
        changed.
        """
        span = self.length()
        if span == 0 or size == span:
            return self
        if size > span and (self.cursor == NO_CURSOR or self.next_cursor() >= span):
            return self
        kept: list[bytes] = []
        index = span - 1 if self.cursor == NO_CURSOR else self.cursor % span
        while len(kept) < min(size, span):
            element = self.get(index)
            if element is None:
                break
            kept.append(element)
            index = span - 1 if index == 0 else index - 1
        ring = ArrayValue()
        kept.reverse()
        for place, element in enumerate(kept):
            ring.put(place, element)
        ring.cursor = len(kept) - 1
        return ring
