"""Lists.  A short one is a single pack (list_packs.py), which is also its flat form; a long one is a `Quicklist`.

The rules are those of Redis, so that DEBUG and OBJECT ENCODING reply the same: a "listpack" becomes a "quicklist" when
a push would exceed `list-max-listpack-size`, and a listpack again when one block of at most half that size is left.

push and pop at both ends: O(block).  get, set, range: O(log blocks + block + m).  insert, remove, positions: O(n).
trim: O(removed blocks + block).
"""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.flat_forms import FLAT_LIMIT
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block, exceeds_limit, fits_listpack
from miniredis.datatypes.lists.list_packs import (
    EMPTY,
    pack_count,
    pack_delete,
    pack_find,
    pack_get,
    pack_insert,
    pack_read,
    pack_remove,
    pack_reply,
    pack_splice,
)
from miniredis.datatypes.lists.paged_list import PagedList
from miniredis.datatypes.lists.quicklist import Quicklist
from miniredis.datatypes.paging.queues import Paging, Queue
from miniredis.datatypes.paging.stubs import Extent, QueueBlock

OBJECT_BYTES: Final = 104  # the object, and the header and rounding of its `bytes`


@mypyc_attr(acyclic=True, free_list_len=1)
class ListValue(Queue):
    """An ordered sequence of byte strings.  They are in `_row`, or in `_pack` if that is None."""

    def __init__(self, limits: EncodingLimits, pack: bytes = EMPTY) -> None:
        self.limits: EncodingLimits = limits
        self._pack: bytes = pack
        self._row: Quicklist | None = None

    def type_name(self) -> bytes:
        return b"list"

    def encoding(self) -> bytes:
        return b"listpack" if self._row is None else b"quicklist"

    def restore_encoding(self, encoding: bytes) -> None:
        if encoding == b"quicklist":
            self._as_quicklist()

    def size(self) -> int:
        row = self._row
        return pack_count(self._pack) if row is None else row.size

    def copy(self) -> ListValue:
        twin = ListValue(self.limits, self._pack)
        if self._row is not None:
            twin._row = self._row.copy()
        return twin

    def memory(self) -> int:
        row = self._row
        return OBJECT_BYTES + (len(self._pack) if row is None else row.memory())

    def flat(self) -> bytes | None:
        pack = self._pack
        return pack if self._row is None and len(EMPTY) < len(pack) <= FLAT_LIMIT else None

    # The encoding.

    def _room_for(self, length: int, count: int) -> Quicklist | None:
        """The quicklist, made now if `count` more elements of `length` bytes in total are too many for a listpack."""
        row = self._row
        if row is not None:
            return row
        pack = self._pack
        if exceeds_limit(self.limits.list_max_listpack_size, len(pack) - 1 + length, pack_count(pack) + count):
            return self._as_quicklist()
        return None

    def _as_quicklist(self) -> Quicklist:
        row = self._row
        if row is None:
            row = self._row = Quicklist(self.limits)
            if pack_count(self._pack) > 0:
                row.append_block(Block(self._pack, plain=False))
            self._pack = EMPTY
        return row

    def _shrink(self, row: Quicklist, parts: int) -> None:
        """Become a listpack if only one block is left and it is within the limit divided by `parts`."""
        if row.blocks.size() == 1:
            block = row.blocks.at(0)
            if not block.plain and fits_listpack(self.limits.list_max_listpack_size, block.size, block.count, parts):
                self._pack = block.pack(self.limits.list_compressor)
                self._row = None

    # Blocks, for code that reads or loads the whole list: persistence, digests, DEBUG.

    def block_count(self) -> int:
        paging = self.paging()
        return self._part_count() + (0 if paging is None else paging.blocks - paging.stubs)

    def _part_count(self) -> int:
        row = self._row
        return min(pack_count(self._pack), 1) if row is None else row.blocks.size()

    def node(self, place: int) -> Block:
        row = self._row
        return Block(self._pack, plain=False) if row is None else row.blocks.at(place)

    def parts(self) -> list[QueueBlock]:
        row = self._row
        return [self.node(place) for place in range(self._part_count())] if row is None else row.blocks.all()

    def set_parts(self, parts: list[QueueBlock], key: bytes) -> None:
        self._pack = EMPTY
        self._row = PagedList(self.limits, parts, key)

    def paging(self) -> Paging | None:
        row = self._row
        return row.paging if isinstance(row, PagedList) else None

    def extent_at(self, position: int) -> Extent | None:
        row = self._row
        if isinstance(row, PagedList) and -row.size <= position < row.size:
            return row.extent_at(position + row.size if position < 0 else position)
        return None

    def load_pack(self, pack: bytes) -> None:
        """Append a node read from a file, whatever its size; call `settle` after the last one."""
        self._as_quicklist().append_block(Block(pack, plain=False))

    def load_node(self, entries: list[bytes]) -> None:
        self.load_pack(pack_splice(EMPTY, 0, 0, entries))

    def load_plain(self, element: bytes) -> None:
        """Append a node that is a single unpacked element in a file."""
        self._as_quicklist().append_block(Block(element, plain=True))

    def settle(self) -> None:
        """Choose the encoding after all nodes were loaded."""
        if self._row is not None:
            self._shrink(self._row, 1)

    # Operations at both ends.

    def push_left(self, element: bytes) -> None:
        row = self._room_for(len(element), 1)
        if row is None:
            self._pack = pack_insert(self._pack, 0, element)
        else:
            row.push(element, left=True)

    def push_right(self, element: bytes) -> None:
        row = self._room_for(len(element), 1)
        if row is None:
            self._pack = pack_insert(self._pack, pack_count(self._pack), element)
        else:
            row.push(element, left=False)

    def extend_left(self, elements: list[bytes]) -> None:
        """Push each element in turn, so that the last one becomes the first of the list."""
        row = self._room_for(_total_length(elements), len(elements))
        if row is None:
            self._pack = pack_splice(self._pack, 0, 0, elements[::-1])
        else:
            row.extend(elements, left=True)

    def extend_right(self, elements: list[bytes]) -> None:
        row = self._room_for(_total_length(elements), len(elements))
        if row is None:
            self._pack = pack_splice(self._pack, pack_count(self._pack), 0, elements)
        else:
            row.extend(elements, left=False)

    def pop_left(self) -> bytes:
        """Remove and return the first element; the list must not be empty."""
        return self._pop(left=True)

    def pop_right(self) -> bytes:
        """Remove and return the last element; the list must not be empty."""
        return self._pop(left=False)

    def _pop(self, left: bool) -> bytes:
        row = self._row
        if row is not None:
            element = row.pop(left)
            self._shrink(row, 2)
            return element
        pack = self._pack
        count = pack_count(pack)
        index = 0 if left else count - 1
        self._pack = EMPTY if count == 1 else pack_delete(pack, index, 1)
        return pack_get(pack, index)

    def take_left(self, count: int) -> list[bytes]:
        """Remove and return up to `count` elements from the head, starting with the first."""
        found = self._read(0, min(count, self.size()), encoded=False)
        self._drop(len(found), 0)
        return found

    def take_right(self, count: int) -> list[bytes]:
        """Remove and return up to `count` elements from the tail, starting with the last."""
        count = min(count, self.size())
        found = self._read(self.size() - count, count, encoded=False)
        found.reverse()
        self._drop(0, count)
        return found

    def trim(self, start: int, stop: int) -> None:
        """Keep only the elements that `range(start, stop)` would return."""
        start, count = self._span(start, stop)
        self._drop(start, self.size() - start - count)

    def _drop(self, first: int, last: int) -> None:
        """Remove that many elements at each end."""
        row = self._row
        if row is not None:
            row.drop(first, last)
            self._shrink(row, 2)
            return
        if last > 0:
            self._pack = pack_delete(self._pack, pack_count(self._pack) - last, last)
        if first > 0:
            self._pack = pack_delete(self._pack, 0, first)

    # Access by index.

    def get(self, index: int) -> bytes | None:
        """The element at `index` (negative: counted from the end), or None."""
        size = self.size()
        if index < 0:
            index += size
        if index < 0 or index >= size:
            return None
        row = self._row
        return pack_get(self._pack, index) if row is None else row.get(index)

    def range(self, start: int, stop: int) -> list[bytes]:
        """Elements `start` to `stop`, both included (negative: counted from the end); missing ones are skipped."""
        start, count = self._span(start, stop)
        return self._read(start, count, encoded=False)

    def replies(self, start: int, stop: int) -> tuple[int, list[bytes]]:
        """The number of elements that `range` would return, and these elements encoded for a reply, in pieces."""
        start, count = self._span(start, stop)
        return count, self._read(start, count, encoded=True)

    def _span(self, start: int, stop: int) -> tuple[int, int]:
        """The first index and the number of the elements in a range."""
        size = self.size()
        if start < 0:
            start = max(start + size, 0)
        stop = stop + size if stop < 0 else min(stop, size - 1)
        return (0, 0) if start > stop else (start, stop - start + 1)

    def _read(self, start: int, count: int, encoded: bool) -> list[bytes]:
        if count == 0:
            return []
        if self._row is not None:
            return self._row.read(start, count, encoded)
        return [pack_reply(self._pack, start, count)] if encoded else pack_read(self._pack, start, count)

    def set(self, index: int, element: bytes) -> bool:
        """Replace the element at `index`; False if there is none."""
        row = self._room_for(len(element), 1)
        size = self.size()
        if index < 0:
            index += size
        if index < 0 or index >= size:
            return False
        if row is None:
            self._pack = pack_splice(self._pack, index, 1, [element])
        else:
            row.set(index, element)
            self._shrink(row, 2)
        return True

    # Search by value.

    def insert(self, pivot: bytes, element: bytes, after: bool) -> bool:
        """Insert `element` before or after the first `pivot`; False if there is none."""
        row = self._room_for(len(element), 1)
        if row is not None:
            return row.insert(pivot, element, after)
        found = pack_find(self._pack, pivot, 1)
        if found:
            self._pack = pack_insert(self._pack, found[0] + 1 if after else found[0], element)
        return len(found) > 0

    def remove(self, element: bytes, count: int) -> int:
        """Remove the first `count` equal elements (negative: the last, 0: all) and return the number removed."""
        size = self.size()
        most = size if count == 0 else min(abs(count), size)
        row = self._row
        if row is None:
            self._pack = pack_remove(self._pack, element, -most if count < 0 else most)
        else:
            row.remove(element, most, count < 0)
            if row.size < size:
                self._shrink(row, 2)
        return size - self.size()

    def positions(self, element: bytes, rank: int, count: int, max_compared: int) -> list[int]:
        """Indexes of elements equal to `element`.

        Starts with match number `rank` (negative: counted from the tail), returns at most `count` indexes (0: all) and
        compares at most `max_compared` elements (0: all).
        """
        size = self.size()
        backwards = rank < 0
        skipped = abs(rank) - 1
        wanted = min(skipped + count, size) if count > 0 else size
        reach = max_compared if max_compared > 0 else size
        row = self._row
        places = self._part_count()
        found: list[int] = []
        passed = step = 0
        while step < places and passed < reach and len(found) < wanted:
            most = len(found) - wanted if backwards else wanted - len(found)
            if row is None:
                total = size
                offsets = pack_find(self._pack, element, most)
            else:
                place = places - 1 - step if backwards else step
                total = row.blocks.at(place).count
                offsets = row.find_at(place, element, most)
            for offset in offsets:
                distance = passed + (total - 1 - offset if backwards else offset)
                if distance < reach:
                    found.append(size - 1 - distance if backwards else distance)
            passed += total
            step += 1
        return found if skipped == 0 else found[min(skipped, size) :]

    def _check(self) -> None:
        if self._row is None:
            assert self._pack == pack_splice(EMPTY, 0, 0, self.range(0, -1))
        else:
            assert self._pack == EMPTY
            self._row._check()


def _total_length(elements: list[bytes]) -> int:
    total = 0
    for element in elements:
        total += len(element)
    return total
