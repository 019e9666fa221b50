"""Lists, stored like Redis's quicklist: a sequence of blocks with several kB of packed entries each.

The overhead is two bytes per element.  Blocks are split and merged by the same rules as Redis's nodes, so that DEBUG
and OBJECT ENCODING reply the same.  A small list is one block ("listpack").  It becomes a sequence of blocks
("quicklist") when a push would exceed `list-max-listpack-size`, and a listpack again when only one block of at most
half that size is left.

push and pop at both ends: O(1).  get, set, range: O(log blocks + block + m).  insert, remove, positions: O(n), but a
fast search skips blocks without the element.  trim: O(removed).
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.lists.list_blocks import Block, NodeInfo
from miniredis.datatypes.lists.list_row import BlockRow
from miniredis.datatypes.packed_entries import pack_entry

OBJECT_BYTES: Final = 200  # bytes for a block and its two list entries, without its elements
SAMPLED_BLOCKS: Final = 64


@mypyc_attr(acyclic=True)
class ListValue(BlockRow):
    """An ordered sequence of byte strings."""

    def type_name(self) -> bytes:
        return b"list"

    def encoding(self) -> bytes:
        return b"listpack" if self._is_listpack else b"quicklist"

    def size(self) -> int:
        return self._size

    def copy(self) -> ListValue:
        twin = ListValue(self.limits)
        twin._blocks = [block.copy() for block in self._blocks]
        twin._size = self._size
        twin._large_bytes = self._large_bytes
        twin._is_listpack = self._is_listpack
        return twin

    def memory(self) -> int:
        blocks = self._blocks
        step = len(blocks) // SAMPLED_BLOCKS + 1
        packed = sampled = 0
        while sampled * step < len(blocks):
            block = blocks[sampled * step]
            sampled += 1
            if block.large is None:
                packed += block.stored_bytes()
        return 120 + len(blocks) * OBJECT_BYTES + self._large_bytes + packed * len(blocks) // max(sampled, 1)

    # Blocks, for code that reads the whole list: persistence, digests, DEBUG.

    def block_count(self) -> int:
        return len(self._blocks)

    def blocks(self) -> list[Block]:
        return self._blocks[:]

    def block_entries(self, place: int) -> list[bytes]:
        """The elements of one block."""
        block = self._blocks[place]
        entries: list[bytes] = []
        block.read_into(entries, self.limits.list_compressor, 0, block.count)
        return entries

    def node(self, place: int) -> NodeInfo:
        return NodeInfo(self._blocks[place])

    def load_node(self, entries: list[bytes]) -> None:
        """Append a node read from a file, whatever its size; call `settle` after the last one."""
        self._is_listpack = False
        block = Block()
        block.rebuild(entries)
        self._load(block)

    def load_plain(self, element: bytes) -> None:
        """Append a node that is a single unpacked element in a file."""
        self._is_listpack = False
        self._load(self._single(element, large=True))

    def settle(self) -> None:
        """Choose the encoding after all nodes were loaded."""
        self._shrink(half=False)

    def _load(self, block: Block) -> None:
        self._blocks.append(block)
        self._size += block.count
        self._compress_ends()

    # Operations at both ends.

    def push_left(self, element: bytes) -> None:
        if self._is_listpack:
            self._grow(len(element), 1)
        self._push_left(element)

    def push_right(self, element: bytes) -> None:
        if self._is_listpack:
            self._grow(len(element), 1)
        self._push_right(element)

    def extend_left(self, elements: list[bytes]) -> None:
        """Push each element in turn, so that the last one becomes the first of the list."""
        if self._is_listpack:
            self._grow(sum([len(element) for element in elements]), len(elements))
        for element in elements:
            self._push_left(element)

    def extend_right(self, elements: list[bytes]) -> None:
        if self._is_listpack:
            self._grow(sum([len(element) for element in elements]), len(elements))
        for element in elements:
            self._push_right(element)

    def pop_left(self) -> bytes:
        """Remove and return the first element; the list must not be empty."""
        block = self._blocks[0]
        if block.compressed is not None:
            block.decompress(self.limits.list_compressor)
        self._uncount(block)
        element = block.pop_first()
        self._size -= 1
        if block.count == 0:
            self._blocks.pop(0)
            if self._starts:
                del self._starts[0]
            self._compress_ends()
        if not self._is_listpack and len(self._blocks) == 1:
            self._shrink(half=True)
        return element

    def pop_right(self) -> bytes:
        """Remove and return the last element; the list must not be empty."""
        block = self._blocks[-1]
        if block.compressed is not None:
            block.decompress(self.limits.list_compressor)
        self._uncount(block)
        element = block.pop_last()
        self._size -= 1
        if block.count == 0:
            self._blocks.pop()
            self._keep_starts(len(self._blocks))
            self._compress_ends()
        if not self._is_listpack and len(self._blocks) == 1:
            self._shrink(half=True)
        return element

    def take_left(self, count: int) -> list[bytes]:
        """Remove and return up to `count` elements from the head, starting with the first."""
        if count >= self._size:
            found = self.range(0, self._size - 1)
            self._clear()
            return found
        return [self.pop_left() for _ in range(count)]

    def take_right(self, count: int) -> list[bytes]:
        """Remove and return up to `count` elements from the tail, starting with the last."""
        if count >= self._size:
            found = self.range(0, self._size - 1)
            found.reverse()
            self._clear()
            return found
        return [self.pop_right() for _ in range(count)]

    def _push_left(self, element: bytes) -> None:
        self._size += 1
        blocks = self._blocks
        if blocks:
            block = blocks[0]
            if self._is_listpack or self._allows(block, len(element)):
                if block.compressed is not None:
                    block.decompress(self.limits.list_compressor)
                block.prepend(element)
                return
            if len(blocks) > 1:
                block.shrink_to_fit()
            if len(self._starts) > 1:
                self._starts.insert(1, self._starts[1] - block.count)
        blocks.insert(0, self._single(element, self._is_large(element)))
        self._compress_ends()

    def _push_right(self, element: bytes) -> None:
        self._size += 1
        blocks = self._blocks
        if blocks:
            block = blocks[-1]
            if self._is_listpack or self._allows(block, len(element)):
                if block.compressed is not None:
                    block.decompress(self.limits.list_compressor)
                block.append(element)
                return
            if len(blocks) > 1:
                block.shrink_to_fit()
            if 1 < len(self._starts) == len(blocks):
                self._starts.append(self._starts[-1] + block.count)
        blocks.append(self._single(element, self._is_large(element)))
        self._compress_ends()

    # Access by index.

    def get(self, index: int) -> bytes | None:
        """The element at `index` (negative: counted from the end), or None."""
        if index < 0:
            index += self._size
        if index < 0 or index >= self._size:
            return None
        place = self._place_of(index)
        return self._blocks[place].get(self.limits.list_compressor, index - self._start_of(place))

    def range(self, start: int, stop: int) -> list[bytes]:
        """Elements `start` to `stop`, both included (negative: counted from the end); missing ones are skipped."""
        found: list[bytes] = []
        self._collect(found, start, stop, encoded=False)
        return found

    def replies(self, start: int, stop: int) -> tuple[int, list[bytes]]:
        """The number of elements that `range` would return, and these elements encoded for a reply, in pieces."""
        pieces: list[bytes] = []
        return self._collect(pieces, start, stop, encoded=True), pieces

    def _collect(self, found: list[bytes], start: int, stop: int, encoded: bool) -> int:
        size = self._size
        if start < 0:
            start = max(start + size, 0)
        if stop < 0:
            stop += size
        if stop >= size:
            stop = size - 1
        if start > stop:
            return 0
        compressor = self.limits.list_compressor
        place = self._place_of(start)
        offset = start - self._start_of(place)
        wanted = stop - start + 1
        while wanted > 0:
            block = self._blocks[place]
            here = min(block.count - offset, wanted)
            if encoded:
                block.reply_into(found, compressor, offset, here)
            else:
                block.read_into(found, compressor, offset, here)
            wanted -= here
            offset = 0
            place += 1
        return stop - start + 1

    def set(self, index: int, element: bytes) -> bool:
        """Replace the element at `index`; False if there is none."""
        if self._is_listpack:
            self._grow(len(element), 1)
        if index < 0:
            index += self._size
        if index < 0 or index >= self._size:
            return False
        place = self._place_of(index)
        offset = index - self._start_of(place)
        block = self._blocks[place]
        block.decompress(self.limits.list_compressor)
        large = self._is_large(element)
        if block.large is not None:
            self._uncount(block)
            if large:
                self._large_bytes += len(element)
                block.large = element
                block.size = len(element)
            else:
                # The element is stored as if it were inserted, possibly in the next block.
                self._insert(place, 0, element, after=True)
                del self._blocks[place]
                self._forget(place - 1 if place > 0 else 0)
                place = max(place - 1, 0)
        elif large:
            self._replace_by_large(place, offset, element)
        else:
            block.replace(offset, element)
        self._compress_near(place)
        if not self._is_listpack:
            self._shrink(half=True)
        return True

    def trim(self, start: int, stop: int) -> None:
        """Keep only the elements that `range(start, stop)` would return."""
        size = self._size
        if start < 0:
            start = max(start + size, 0)
        if stop < 0:
            stop += size
        if stop >= size:
            stop = size - 1
        if start > stop:
            self._clear()
            return
        self._size = stop - start + 1
        compressor = self.limits.list_compressor
        blocks = self._blocks
        excess = size - 1 - stop
        last = len(blocks)
        while excess >= blocks[last - 1].count:
            last -= 1
            excess -= blocks[last].count
            self._uncount(blocks[last])
        if last < len(blocks):
            del blocks[last:]
        self._keep_starts(last)
        if excess > 0:
            blocks[-1].decompress(compressor)
            blocks[-1].delete(blocks[-1].count - excess, excess)
        first = 0
        while start >= blocks[first].count:
            start -= blocks[first].count
            self._uncount(blocks[first])
            first += 1
        if first > 0:
            del blocks[:first]
            del self._starts[:first]
        if start > 0:
            blocks[0].decompress(compressor)
            blocks[0].delete(0, start)
        self._compress_ends()
        if not self._is_listpack:
            self._shrink(half=True)

    # Search by value.

    def insert(self, pivot: bytes, element: bytes, after: bool) -> bool:
        """Insert `element` before or after the first `pivot`; False if there is none."""
        if self._is_listpack:
            self._grow(len(element), 1)
        needle = pack_entry(pivot)
        for place in range(len(self._blocks)):
            offsets = self._blocks[place].matches(self.limits.list_compressor, pivot, needle)
            if offsets:
                self._insert(place, offsets[0], element, after)
                self._size += 1
                return True
        return False

    def remove(self, element: bytes, count: int) -> int:
        """Remove the first `count` equal elements (negative: the last, 0: all) and return the number removed."""
        needle = pack_entry(element)
        left = abs(count) if count != 0 else self._size
        removed = 0
        first = len(self._blocks)
        places = len(self._blocks)
        emptied = False
        compressor = self.limits.list_compressor
        for step in range(places):
            place = step if count >= 0 else places - 1 - step
            block = self._blocks[place]
            offsets = block.matches(compressor, element, needle)
            if not offsets:
                continue
            if len(offsets) > left:
                offsets = offsets[:left] if count >= 0 else offsets[-left:]
            block.decompress(compressor)
            self._uncount(block)
            block.drop(offsets)
            emptied = emptied or block.count == 0
            self._compress_inner(block, place)
            first = min(first, place)
            removed += len(offsets)
            left -= len(offsets)
            if left == 0:
                break
        if removed == 0:
            return 0
        self._size -= removed
        self._forget(first)
        if emptied:
            self._blocks = [block for block in self._blocks if block.count > 0]
            self._forget(0)
            self._compress_ends()
        if not self._is_listpack:
            self._shrink(half=True)
        return removed

    def positions(self, element: bytes, rank: int, count: int, max_compared: int) -> list[int]:
        """Indexes of elements equal to `element`.

        Starts with match number `rank` (negative: counted from the tail), returns at most `count` indexes (0: all) and
        compares at most `max_compared` elements (0: all).
        """
        needle = pack_entry(element)
        backwards = rank < 0
        skipped = abs(rank) - 1
        left = max_compared if max_compared > 0 else self._size
        wanted = count if count > 0 else self._size
        found: list[int] = []
        places = len(self._blocks)
        start = self._size if backwards else 0
        compressor = self.limits.list_compressor
        for step in range(places):
            block = self._blocks[places - 1 - step if backwards else step]
            total = block.count
            if backwards:
                start -= total
            offsets = block.matches(compressor, element, needle)
            if backwards:
                offsets.reverse()
            for offset in offsets:
                if (total - 1 - offset if backwards else offset) >= left:
                    break
                if skipped > 0:
                    skipped -= 1
                    continue
                found.append(start + offset)
                if len(found) == wanted:
                    return found
            if not backwards:
                start += total
            left -= total
            if left <= 0:
                break
        return found
