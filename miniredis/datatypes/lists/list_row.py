"""The sequence of blocks of a list: finds the block of an index, and splits, merges and compresses blocks.

The rules are those of Redis's quicklist, so that DEBUG and OBJECT ENCODING reply the same.

`_starts.at(i)` is the index where block i begins, counted from a fixed origin: the start of the block that was second
when the first entry was computed.  Pushes and pops at the ends therefore do not change it.  A change inside a block
only invalidates the entries of the blocks after it, which are computed again when needed.
"""

from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.deques import Deque
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import (
    ESTIMATED_OVERHEAD,
    MIN_COMPRESSED,
    MIN_IMPROVEMENT,
    Block,
    exceeds_limit,
    is_large,
)
from miniredis.datatypes.lists.list_packs import EMPTY, pack_count, pack_delete, pack_insert, pack_read, pack_splice
from miniredis.datatypes.packed_entries import LISTPACK_HEADER

ROW_BYTES: Final = 356  # the object and its two deques
BLOCK_BYTES: Final = 124  # a block, its entry in the list, and the header and rounding of its `bytes`
#: An index is sought from the tail if that is nearer than the last known start by this factor.
TAIL_ADVANTAGE: Final = 32


@mypyc_attr(acyclic=True)
class Blocks(Deque):
    def at(self, place: int) -> Block:
        return cast(Block, self.item(place))


@mypyc_attr(acyclic=True)
class Starts(Deque):
    def at(self, place: int) -> int:
        return cast(int, self.item(place))


@mypyc_attr(acyclic=True)
class BlockRow:
    """Blocks in order.  Only `_count_in`, `_count_out` and `_set_data` change what `memory` counts."""

    def __init__(self, limits: EncodingLimits) -> None:
        self.limits: Final[EncodingLimits] = limits
        self.blocks: Blocks = Blocks()
        self.size: int = 0  # elements
        self._starts: Starts = Starts()
        self._data_bytes: int = 0

    def memory(self) -> int:
        return ROW_BYTES + BLOCK_BYTES * self.blocks.size() + self._data_bytes

    def _count_in(self, block: Block) -> Block:
        """Call this for a block that is added to the list."""
        self.size += block.count
        self._data_bytes += len(block.data)
        return block

    def _count_out(self, block: Block) -> None:
        """Call this for a block that is removed from the list."""
        self.size -= block.count
        self._data_bytes -= len(block.data)

    def _set_data(self, block: Block, data: bytes, compressed: bool) -> None:
        self._data_bytes += len(data) - len(block.data)
        block.data = data
        block.compressed = compressed

    def _pack(self, block: Block) -> bytes:
        return block.pack(self.limits.list_compressor) if block.compressed else block.data

    def _store(self, block: Block, pack: bytes) -> None:
        """Give a block other elements."""
        if block.guards is not None:
            block.tell_guards()
        count = pack_count(pack)
        self.size += count - block.count
        block.count = count
        block.size = len(pack) - 1
        self._set_data(block, pack, compressed=False)

    def _put(self, block: Block, offset: int, element: bytes) -> None:
        self._store(block, pack_insert(self._pack(block), offset, element))

    def _delete(self, block: Block, offset: int, count: int) -> None:
        self._store(block, pack_delete(self._pack(block), offset, count))

    def _split(self, place: int, offset: int) -> Block:
        """Move the elements from `offset` on to a new block after this one, and return that."""
        block = self.blocks.at(place)
        upper = self._count_in(Block(pack_delete(self._pack(block), 0, offset), plain=False))
        self._delete(block, offset, upper.count)
        self._add_block(place + 1, upper)
        return upper

    def _locate(self, index: int) -> tuple[int, int]:
        """The number of the block that holds element `index`, which must exist, and its offset in that block."""
        blocks, starts = self.blocks, self._starts
        head = blocks.at(0).count
        if index < head:
            return 0, index
        place = blocks.size() - 1
        offset = index - self.size + blocks.at(place).count
        if offset >= 0:
            return place, offset
        while starts.size() < 2:
            starts.append(0)
        wanted = index - head + starts.at(1)
        if -offset * TAIL_ADVANTAGE < wanted - starts.at(-1):
            while offset < 0:
                place -= 1
                offset += blocks.at(place).count
            return place, offset
        while starts.at(-1) <= wanted:
            starts.append(starts.at(-1) + blocks.at(starts.size() - 1).count)
        place, later = 1, starts.size() - 1
        while later - place > 1:
            middle = (place + later) // 2
            if starts.at(middle) <= wanted:
                place = middle
            else:
                later = middle
        return place, wanted - starts.at(place)

    def _forget(self, place: int) -> None:
        """Invalidate the starts after this block: its size changed, or blocks were added or removed after it."""
        self._keep_starts(place + 1 if place > 0 else 0)

    def _keep_starts(self, count: int) -> None:
        if count < self._starts.size():
            self._starts.delete(count, self._starts.size())

    def _single(self, element: bytes, large: bool) -> Block:
        """A new block of one element, which the caller adds to the list."""
        return self._count_in(Block(element if large else pack_insert(EMPTY, 0, element), large))

    def _add_block(self, place: int, block: Block) -> None:
        self._forget(place - 1 if place > 0 else 0)
        self.blocks.insert(place, block)

    # The limits of a block.

    def _is_large(self, element: bytes) -> bool:
        """Whether the element needs a node of its own."""
        limits = self.limits
        return is_large(limits.list_max_listpack_size, limits.quicklist_packed_threshold, len(element))

    def _allows(self, block: Block, length: int) -> bool:
        """Whether the block has room for an element of `length` bytes."""
        if block.plain:
            return False
        limits = self.limits
        threshold = limits.quicklist_packed_threshold
        if threshold > 0 and length >= threshold:
            return False
        size = block.size + length + ESTIMATED_OVERHEAD
        return not exceeds_limit(limits.list_max_listpack_size, size, block.count + 1)

    # Changes in the middle of the list.

    def _insert(self, place: int, offset: int, element: bytes, after: bool) -> None:
        """Insert an element before or after entry `offset` of a block, into the same node as Redis would."""
        blocks = self.blocks
        block = blocks.at(place)
        large = self._is_large(element)
        at_head = not after and offset == 0
        at_tail = after and offset == block.count - 1
        if not large and self._allows(block, len(element)):
            self._put(block, offset + 1 if after else offset, element)
            self._compress_inner(block, place)
            self._forget(place)
        elif at_tail or at_head:
            beside = place + 1 if at_tail else place - 1
            if not large and 0 <= beside < blocks.size() and self._allows(blocks.at(beside), len(element)):
                neighbour = blocks.at(beside)
                self._put(neighbour, 0 if at_tail else neighbour.count, element)
                self._compress_inner(neighbour, beside)
                self._forget(min(place, beside))
            else:
                self._add_block(place + 1 if at_tail else place, self._single(element, large))
                self._compress_near(place)
        else:
            upper = self._split(place, offset + 1 if after else offset)
            if large:
                self._add_block(place + 1, self._single(element, large=True))
            elif after:
                self._put(upper, 0, element)
            else:
                self._put(block, block.count, element)
            self._merge_around(place if not large else place + 1)

    def _replace_by_large(self, place: int, offset: int, element: bytes) -> None:
        """Replace a packed entry by an element that needs a node of its own."""
        block = self.blocks.at(place)
        if block.count == 1:
            self._count_out(block)
            self.blocks.put(place, self._single(element, large=True))
            return
        if offset == 0:
            self._delete(block, 0, 1)
            self._add_block(place, self._single(element, large=True))
            return
        if offset < block.count - 1:
            self._split(place, offset + 1)
        self._delete(block, offset, 1)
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
        blocks = self.blocks
        if place < 0 or place + 1 >= blocks.size():
            return 0
        block = blocks.at(place)
        other = blocks.at(place + 1)
        if block.plain or other.plain:
            return 0
        size = block.size + other.size - LISTPACK_HEADER
        if exceeds_limit(self.limits.list_max_listpack_size, size, block.count + other.count):
            return 0
        self._store(block, pack_splice(self._pack(block), block.count, 0, pack_read(self._pack(other), 0, other.count)))
        self._count_out(other)
        self._forget(place - 1 if place > 0 else 0)
        blocks.delete(place + 1, place + 2)
        return 1

    # Compression of all blocks except `list-compress-depth` at both ends.

    def _compress_inner(self, block: Block, place: int) -> None:
        """Compress a changed block if it is far enough from both ends."""
        depth = self.limits.list_compress_depth
        compressor = self.limits.list_compressor
        if depth == 0 or compressor is None or not depth <= place < self.blocks.size() - depth:
            return
        if block.compressed or block.plain or block.size < MIN_COMPRESSED:
            return
        compressed = compressor.compress(block.data)
        if compressed is not None and len(compressed) + MIN_IMPROVEMENT <= block.size:
            self._set_data(block, compressed, compressed=True)

    def _decompress(self, block: Block) -> None:
        if block.compressed:
            self._set_data(block, self._pack(block), compressed=False)

    def _compress_near(self, place: int) -> None:
        if self.limits.list_compress_depth > 0:
            for near in range(max(place - 3, 0), min(place + 4, self.blocks.size())):
                self._compress_inner(self.blocks.at(near), near)
            self._compress_ends()

    def _compress_ends(self) -> None:
        """After blocks were added or removed: decompress those near the ends, and compress the next ones."""
        depth = self.limits.list_compress_depth
        if depth == 0:
            return
        blocks = self.blocks
        last = blocks.size() - 1
        for distance in range(min(depth, last + 1)):
            self._decompress(blocks.at(distance))
            self._decompress(blocks.at(last - distance))
        if last >= depth:
            self._compress_inner(blocks.at(depth), depth)
            self._compress_inner(blocks.at(last - depth), last - depth)

    def _check(self) -> None:
        for place, block in enumerate(self.blocks.all()):
            elements = block.elements(self.limits.list_compressor)
            assert block.count > 0 and (len(elements) == block.count or block.extent() is not None)
            if not block.plain:
                assert self._pack(block) == pack_splice(EMPTY, 0, 0, elements)
                assert block.size == len(self._pack(block)) - 1
            if 1 < place < self._starts.size():
                assert self._starts.at(place) == self._starts.at(place - 1) + self.blocks.at(place - 1).count
        assert self.size == sum([block.count for block in self.blocks.all()])
        assert self._data_bytes == sum([len(block.data) for block in self.blocks.all()])
        assert self._starts.size() <= max(self.blocks.size(), 2)
