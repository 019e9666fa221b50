"""The operations of a long list, which is a row of blocks.  Indexes are checked and not negative."""

from mypy_extensions import mypyc_attr

from miniredis.datatypes.lists.list_blocks import ESTIMATED_OVERHEAD, Block, exceeds_limit
from miniredis.datatypes.lists.list_packs import (
    pack_count,
    pack_find,
    pack_get,
    pack_read,
    pack_remove,
    pack_reply,
    pack_splice,
)
from miniredis.datatypes.lists.list_row import BlockRow
from miniredis.datatypes.packed_entries import listpack_size
from miniredis.resp.encoder import append_bulk


@mypyc_attr(acyclic=True)
class Quicklist(BlockRow):
    def copy(self) -> Quicklist:
        twin = Quicklist(self.limits)
        for block in self.blocks.all():
            twin.blocks.append(twin._count_in(block.copy()))
        return twin

    def append_block(self, block: Block) -> None:
        self.blocks.append(self._count_in(block))
        self._compress_ends()

    # Operations at both ends.

    def push(self, element: bytes, left: bool) -> None:
        blocks = self.blocks
        if blocks.size() > 0:
            block = blocks.at(0 if left else -1)
            if self._allows(block, len(element)):
                self._put(block, 0 if left else block.count, element)
                return
            starts = self._starts
            if left and starts.size() > 1:
                starts.insert(1, starts.at(1) - block.count)
            elif not left and 1 < starts.size() == blocks.size():
                starts.append(starts.at(-1) + block.count)
        blocks.insert(0 if left else blocks.size(), self._single(element, self._is_large(element)))
        self._compress_ends()

    def extend(self, elements: list[bytes], left: bool) -> None:
        """Push each element in turn, but copy each block only once."""
        at = 0
        while at < len(elements):
            end = self._fitting(self.blocks.at(0 if left else -1), elements, at) if self.blocks.size() > 0 else at
            if end == at:
                self.push(elements[at], left)
                at += 1
                continue
            block = self.blocks.at(0 if left else -1)
            added = elements[at:end]
            if left:
                added.reverse()
            self._store(block, pack_splice(self._pack(block), 0 if left else block.count, 0, added))
            at = end

    def _fitting(self, block: Block, elements: list[bytes], at: int) -> int:
        """The index of the first element from `at` on for which the block has no room."""
        fill = self.limits.list_max_listpack_size
        threshold = self.limits.quicklist_packed_threshold
        size = block.size
        count = block.count
        while at < len(elements) and not block.plain:
            length = len(elements[at])
            count += 1
            if 0 < threshold <= length or exceeds_limit(fill, size + length + ESTIMATED_OVERHEAD, count):
                break
            size += listpack_size(elements[at])
            at += 1
        return at

    def pop(self, left: bool) -> bytes:
        block = self.blocks.at(0 if left else -1)
        offset = 0 if left else block.count - 1
        element = block.data if block.plain else pack_get(self._pack(block), offset)
        if block.count > 1:
            self._delete(block, offset, 1)
        elif left:
            self.drop_first(1)
        else:
            self.drop_last(1)
        return element

    def drop(self, first: int, last: int) -> None:
        """Remove that many elements at each end."""
        self.drop_last(last)
        self.drop_first(first)

    def drop_first(self, count: int) -> None:
        blocks = self.blocks
        whole = 0
        while whole < blocks.size() and count >= blocks.at(whole).count:
            count -= blocks.at(whole).count
            self._count_out(blocks.at(whole))
            whole += 1
        if count > 0:
            self._delete(blocks.at(whole), 0, count)
        if whole > 0:
            blocks.delete(0, whole)
            self._starts.delete(0, min(whole, self._starts.size()))
            self._compress_ends()

    def drop_last(self, count: int) -> None:
        blocks = self.blocks
        kept = blocks.size()
        while kept > 0 and count >= blocks.at(kept - 1).count:
            kept -= 1
            count -= blocks.at(kept).count
            self._count_out(blocks.at(kept))
        if count > 0:
            self._delete(blocks.at(kept - 1), blocks.at(kept - 1).count - count, count)
        if kept < blocks.size():
            blocks.delete(kept, blocks.size())
            self._keep_starts(kept)
            self._compress_ends()

    # Access by index.

    def get(self, index: int) -> bytes:
        place, offset = self._locate(index)
        block = self.blocks.at(place)
        return block.data if block.plain else pack_get(self._pack(block), offset)

    def read(self, start: int, count: int, encoded: bool) -> list[bytes]:
        """`count` elements from `start` on; if `encoded`, as pieces of a reply."""
        found: list[bytes] = []
        place, offset = self._locate(start)
        while count > 0:
            block = self.blocks.at(place)
            here = min(block.count - offset, count)
            self._read_into(found, block, offset, here, encoded)
            count -= here
            offset = 0
            place += 1
        return found

    def _read_into(self, found: list[bytes], block: Block, offset: int, count: int, encoded: bool) -> None:
        if block.plain and encoded:
            append_bulk(found, block.data)
        elif block.plain:
            found.append(block.data)
        elif encoded:
            found.append(pack_reply(self._pack(block), offset, count))
        else:
            found.extend(pack_read(self._pack(block), offset, count))

    def set(self, index: int, element: bytes) -> None:
        place, offset = self._locate(index)
        block = self.blocks.at(place)
        if self._is_large(element):
            self._replace_by_large(place, offset, element)
        elif block.plain:
            # The element is stored as if it were inserted, possibly in the next block.
            self._insert(place, 0, element, after=True)
            self._count_out(block)
            self.blocks.delete(place, place + 1)
            place = max(place - 1, 0)
            self._forget(place)
        else:
            self._store(block, pack_splice(self._pack(block), offset, 1, [element]))
        self._compress_near(place)

    # Search by value.

    def find_at(self, place: int, element: bytes, most: int) -> list[int]:
        """As `pack_find`, for the block at a place."""
        return self._find_in(self.blocks.at(place), element, most)

    def _find_in(self, block: Block, element: bytes, most: int) -> list[int]:
        """Finds nothing in a stub."""
        if block.plain:
            return [0] if block.data == element and block.extent() is None else []
        return pack_find(self._pack(block), element, most)

    def insert(self, pivot: bytes, element: bytes, after: bool) -> bool:
        for place in range(self.blocks.size()):
            offsets = self._find_in(self.blocks.at(place), pivot, 1)
            if offsets:
                self._insert(place, offsets[0], element, after)
                return True
        return False

    def remove(self, element: bytes, most: int, backwards: bool) -> None:
        """Remove at most `most` equal elements."""
        blocks = self.blocks
        final_size = self.size - most
        emptied: set[int] = set()
        for step in range(blocks.size()):
            left = self.size - final_size
            if left == 0:
                break
            place = blocks.size() - 1 - step if backwards else step
            block = blocks.at(place)
            if block.plain:
                if self._find_in(block, element, 1):
                    self._count_out(block)
                    emptied.add(place)
                continue
            pack = pack_remove(self._pack(block), element, -left if backwards else left)
            if pack_count(pack) == 0:
                self._count_out(block)
                emptied.add(place)
            elif pack_count(pack) < block.count:
                self._store(block, pack)
                self._compress_inner(block, place)
                self._forget(place)
        if emptied:
            first, end = min(emptied), max(emptied) + 1
            kept = first
            for place in range(first, end):
                if place not in emptied:
                    blocks.put(kept, blocks.at(place))
                    kept += 1
            blocks.delete(kept, end)
            self._forget(first - 1)
            self._compress_ends()
