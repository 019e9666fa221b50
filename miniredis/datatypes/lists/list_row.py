"""The sequence of blocks of a list: finds the block of an index, and splits, merges and compresses blocks.

The rules are those of Redis's quicklist, so that DEBUG and OBJECT ENCODING reply the same.

`_starts[i]` is the index at which block i begins, counted from a fixed origin: the start of the block that was second
when the first entry was computed.  Pushes and pops at the ends therefore do not change it.  A change inside a block
only invalidates the entries of the blocks after it, which are computed again when needed.
"""

from __future__ import annotations

from bisect import bisect_right

from mypy_extensions import mypyc_attr

from miniredis.datatypes.collector import untrack
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import (
    ESTIMATED_OVERHEAD,
    NODE_SIZES,
    Block,
    exceeds_limit,
    is_large,
    single,
)
from miniredis.datatypes.packed_entries import LISTPACK_HEADER
from miniredis.datatypes.value import Value


@mypyc_attr(acyclic=True)
class BlockRow(Value):
    """Blocks in order; a list encoded as a listpack has at most one."""

    def __init__(self, limits: EncodingLimits) -> None:
        self.limits: EncodingLimits = limits
        self._blocks: list[Block] = []
        self._starts: list[int] = []
        self._size: int = 0
        #: Length of all elements that have a block of their own: a sample of the blocks could miss a huge one.
        self._large_bytes: int = 0
        self._is_listpack: bool = True
        untrack(self._blocks)
        untrack(self._starts)

    def _place_of(self, index: int) -> int:
        """The number of the block that holds element `index`, which must exist."""
        blocks = self._blocks
        head = blocks[0].count
        if index < head:
            return 0
        last = len(blocks) - 1
        if index >= self._size - blocks[last].count:
            return last
        starts = self._starts
        known = len(starts)
        if known <= last:
            if known < 2:
                starts.clear()
                starts.append(0)
                starts.append(0)
                known = 2
            while known <= last:
                starts.append(starts[known - 1] + blocks[known - 1].count)
                known += 1
        return bisect_right(starts, index - head + starts[1], 1) - 1

    def _start_of(self, place: int) -> int:
        """The index of the first element of the block that `_place_of` has just returned."""
        if place == 0:
            return 0
        blocks = self._blocks
        if place == len(blocks) - 1:
            return self._size - blocks[place].count
        starts = self._starts
        return starts[place] - starts[1] + blocks[0].count

    def _forget(self, place: int) -> None:
        """Invalidate the starts after this block: its size changed, or blocks were added or removed after it."""
        self._keep_starts(place + 1 if place > 0 else 0)

    def _keep_starts(self, count: int) -> None:
        if count < len(self._starts):
            del self._starts[count:]

    def _single(self, element: bytes, large: bool) -> Block:
        """A new block of one element, which the caller adds to the list."""
        if large:
            self._large_bytes += len(element)
        return single(element, large)

    def _uncount(self, block: Block) -> None:
        """Call this before a block is removed or loses elements."""
        if block.large is not None:
            self._large_bytes -= len(block.large)

    def _add_block(self, place: int, block: Block) -> None:
        self._forget(place - 1 if place > 0 else 0)
        self._blocks.insert(place, block)

    # Sizes, and the encoding that follows from them.

    def _is_large(self, element: bytes) -> bool:
        """Whether the element needs a node of its own; never in a listpack."""
        limits = self.limits
        return not self._is_listpack and is_large(
            limits.list_max_listpack_size, limits.quicklist_packed_threshold, len(element)
        )

    def _allows(self, block: Block, length: int) -> bool:
        """Whether the block has room for an element of `length` bytes."""
        if block.large is not None:
            return False
        limits = self.limits
        threshold = limits.quicklist_packed_threshold
        if threshold > 0 and length >= threshold:
            return False
        size = block.size + length + ESTIMATED_OVERHEAD
        return not exceeds_limit(limits.list_max_listpack_size, size, block.count + 1)

    def _grow(self, length: int, count: int) -> None:
        """Become a quicklist if `count` more elements of `length` bytes in total are too many for a listpack."""
        if self._blocks:
            length += self._blocks[0].size
            count += self._blocks[0].count
        else:
            length += LISTPACK_HEADER
        if exceeds_limit(self.limits.list_max_listpack_size, length, count):
            self._is_listpack = False

    def _shrink(self, half: bool) -> None:
        """Become a listpack if only one block is left and it is within the limit, or within half of it if `half`."""
        if len(self._blocks) != 1:
            return
        block = self._blocks[0]
        if block.large is not None:
            return
        fill = self.limits.list_max_listpack_size
        parts = 2 if half else 1
        if fill < 0:
            if block.size > NODE_SIZES[-fill - 1 if fill > -5 else 4] // parts:
                return
        elif block.count > (fill if fill > 0 else 1) // parts:
            return
        block.decompress(self.limits.list_compressor)
        self._is_listpack = True

    def _clear(self) -> None:
        self._blocks = []
        self._starts = []
        self._size = 0
        self._large_bytes = 0

    # Changes in the middle of the list.

    def _insert(self, place: int, offset: int, element: bytes, after: bool) -> None:
        """Insert an element before or after entry `offset` of a block, into the same node as Redis would."""
        blocks = self._blocks
        block = blocks[place]
        compressor = self.limits.list_compressor
        large = self._is_large(element)
        at_head = not after and offset == 0
        at_tail = after and offset == block.count - 1
        if self._is_listpack or (not large and self._allows(block, len(element))):
            block.decompress(compressor)
            block.insert(offset + 1 if after else offset, element)
            self._compress_inner(block, place)
            self._forget(place)
        elif at_tail or at_head:
            beside = place + 1 if at_tail else place - 1
            if not large and 0 <= beside < len(blocks) and self._allows(blocks[beside], len(element)):
                neighbour = blocks[beside]
                neighbour.decompress(compressor)
                if at_tail:
                    neighbour.prepend(element)
                else:
                    neighbour.append(element)
                self._compress_inner(neighbour, beside)
                self._forget(min(place, beside))
            else:
                self._add_block(place + 1 if at_tail else place, self._single(element, large))
                self._compress_near(place)
        else:
            block.decompress(compressor)
            upper = block.split(offset + 1 if after else offset)
            self._add_block(place + 1, upper)
            if large:
                self._add_block(place + 1, self._single(element, large=True))
            elif after:
                upper.prepend(element)
            else:
                block.append(element)
            self._merge_around(place if not large else place + 1)

    def _replace_by_large(self, place: int, offset: int, element: bytes) -> None:
        """Replace a packed entry by an element that needs a node of its own."""
        block = self._blocks[place]
        if block.count == 1:
            self._blocks[place] = self._single(element, large=True)
            return
        if offset == 0:
            block.delete(0, 1)
            self._add_block(place, self._single(element, large=True))
            return
        if offset < block.count - 1:
            self._add_block(place + 1, block.split(offset + 1))
        block.delete(offset, 1)
        self._add_block(place + 1, self._single(element, large=True))

    def _merge_around(self, place: int) -> None:
        """Merge a block and its neighbours where two fit into one."""
        place -= self._merge(place - 2)
        self._merge(place + 1)
        place -= self._merge(place - 1)
        self._merge(place)
        self._compress_near(place)

    def _merge(self, place: int) -> int:
        """Merge the block at `place` with the next one if both exist and fit into one; return 1 if merged, else 0."""
        blocks = self._blocks
        if place < 0 or place + 1 >= len(blocks):
            return 0
        block = blocks[place]
        other = blocks[place + 1]
        if block.large is not None or other.large is not None:
            return 0
        size = block.size + other.size - LISTPACK_HEADER
        if exceeds_limit(self.limits.list_max_listpack_size, size, block.count + other.count):
            return 0
        compressor = self.limits.list_compressor
        block.decompress(compressor)
        other.decompress(compressor)
        block.merge(other)
        self._forget(place - 1 if place > 0 else 0)
        del blocks[place + 1]
        return 1

    # Compression of all blocks except `list-compress-depth` at both ends.

    def _compress_inner(self, block: Block, place: int) -> None:
        """Compress a changed block if it is far enough from both ends."""
        depth = self.limits.list_compress_depth
        compressor = self.limits.list_compressor
        if depth > 0 and compressor is not None and depth <= place < len(self._blocks) - depth:
            block.compress(compressor)

    def _compress_near(self, place: int) -> None:
        if self.limits.list_compress_depth > 0:
            for near in range(max(place - 3, 0), min(place + 4, len(self._blocks))):
                self._compress_inner(self._blocks[near], near)
            self._compress_ends()

    def _compress_ends(self) -> None:
        """After blocks were added or removed: decompress those near the ends, and compress the next ones."""
        depth = self.limits.list_compress_depth
        if depth == 0:
            return
        compressor = self.limits.list_compressor
        blocks = self._blocks
        last = len(blocks) - 1
        for distance in range(min(depth, last + 1)):
            blocks[distance].decompress(compressor)
            blocks[last - distance].decompress(compressor)
        if last >= depth:
            self._compress_inner(blocks[depth], depth)
            self._compress_inner(blocks[last - depth], last - depth)

    def _check(self) -> None:
        compressor = self.limits.list_compressor
        total = 0
        for place, block in enumerate(self._blocks):
            block._check(compressor)
            if 1 < place < len(self._starts):
                assert self._starts[place] == self._starts[place - 1] + self._blocks[place - 1].count
            total += block.count
        assert total == self._size
        assert self._large_bytes == sum([len(block.large) for block in self._blocks if block.large is not None])
        assert len(self._starts) <= max(len(self._blocks), 2)
        assert not self._is_listpack or len(self._blocks) <= 1
