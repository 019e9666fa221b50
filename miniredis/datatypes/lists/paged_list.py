"""A long list with blocks on disk.  It thaws what an operation changes, and leaves the rest to `Quicklist`."""

from contextlib import suppress
from typing import cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block, ListStub
from miniredis.datatypes.lists.list_row import BLOCK_BYTES
from miniredis.datatypes.lists.quicklist import Quicklist
from miniredis.datatypes.paging.queues import STUB_BYTES, Paging, is_one_large_block, read_ahead
from miniredis.datatypes.paging.stubs import Extent, QueueBlock
from miniredis.datatypes.table import UnavailableValue, UnreadableValue


@mypyc_attr(acyclic=True)
class PagedList(Quicklist):
    def __init__(self, limits: EncodingLimits, parts: list[QueueBlock], key: bytes) -> None:
        super().__init__(limits)
        self.paging = Paging(key)
        for part in parts:
            self.blocks.append(self._count_in(cast(Block, part)))

    def copy(self) -> Quicklist:
        return PagedList(self.limits, [block.copy() for block in self.blocks.all()], self.paging.key)

    def memory(self) -> int:
        return super().memory() - (BLOCK_BYTES - STUB_BYTES) * self.paging.stubs

    def _count_in(self, block: Block) -> Block:
        self.paging.count(block, 1)
        return super()._count_in(block)

    def _count_out(self, block: Block) -> None:
        self.paging.count(block, -1)
        super()._count_out(block)

    def extent_at(self, index: int) -> Extent | None:
        """None if the element is in memory."""
        return self.blocks.at(self._locate(index)[0]).extent()

    def _blocks_at(self, place: int) -> list[Block]:
        extent = self.blocks.at(place).extent()
        if extent is None:
            return [self.blocks.at(place)]
        return cast("list[Block]", self.paging.page_at(self.blocks, place, extent)[extent.first : extent.end])

    # Thawing.

    def _thaw(self, index: int, step: int = 0) -> None:
        """Thaw the block of an element.  `step` is the direction in which further ones will be needed."""
        place, offset = self._locate(index)
        stub = self.blocks.at(place)
        extent = stub.extent()
        if extent is None:
            return
        if step != 0:
            read_ahead(self.blocks, place, step)
        blocks, at = self.paging.page_at(self.blocks, place, extent), int(extent.first)
        while offset >= blocks[at].item_count():
            offset -= blocks[at].item_count()
            at += 1
        for part in self.paging.thaw(self.blocks, place, extent, at)[0]:
            self._count_in(cast(Block, part))
        self._count_out(stub)
        self._forget(max(place - 1, 0))

    def _cut_before(self, index: int, step: int) -> None:
        """Let no stub have elements on both sides of an index.  That works in a damaged page too, so LTRIM does."""
        place, offset = self._locate(index)
        stub = self.blocks.at(place)
        extent = stub.extent()
        if extent is None or offset == 0:
            return
        try:
            self._thaw(index if step > 0 else index - 1, step)
        except UnavailableValue:
            raise
        except UnreadableValue:
            self._count_out(stub)
            self.blocks.put(place, self._count_in(ListStub(extent.damaged_part(0, offset))))
            self._add_block(place + 1, self._count_in(ListStub(extent.damaged_part(offset, stub.count - offset))))

    def _thaw_end(self, left: bool) -> None:
        if self.size > 0:
            self._thaw_for_room(0 if left else self.size - 1, self.blocks.at(0 if left else -1).extent())

    def _thaw_for_room(self, index: int, extent: Extent | None) -> None:
        """Thaw a block that may take a further element.  If its page cannot be read, a new block serves as well."""
        if extent is not None and not is_one_large_block(extent):
            with suppress(UnreadableValue):
                self._thaw(index)

    def _thaw_last_block(self) -> None:
        """A list of one block may become a listpack."""
        if self.blocks.size() == 1 and self.paging.blocks == 1:
            self._thaw_end(left=True)

    def _thaw_equal(self, element: bytes, most: int, backwards: bool) -> None:
        """Thaw the blocks of the first `most` equal elements."""
        indexes: list[int] = []
        passed = 0
        for step in range(self.blocks.size()):
            if most <= 0:
                break
            place = self.blocks.size() - 1 - step if backwards else step
            block = self.blocks.at(place)
            offsets = self.find_at(place, element, -most if backwards else most)
            most -= len(offsets)
            start = self.size - passed - block.count if backwards else passed
            if block.extent() is not None:
                # rare: a change searches a page of a list
                indexes += [start + offset for offset in offsets]
            passed += block.count
        for index in indexes:
            self._thaw(index)

    # Changes.

    def push(self, element: bytes, left: bool) -> None:
        self._thaw_end(left)
        super().push(element, left)

    def pop(self, left: bool) -> bytes:
        self._thaw(0 if left else self.size - 1, 1 if left else -1)
        element = super().pop(left)
        self._thaw_last_block()
        return element

    def drop(self, first: int, last: int) -> None:
        if first + last < self.size:
            self._cut_before(first, 1)
            if last > 0:
                self._cut_before(self.size - last, -1)
        super().drop(first, last)
        self._thaw_last_block()

    def set(self, index: int, element: bytes) -> None:
        self._thaw(index)
        if index + 1 < self.size and self.blocks.at(self._locate(index)[0]).plain and not self._is_large(element):
            self._thaw_for_room(index + 1, self.extent_at(index + 1))
        super().set(index, element)

    def insert(self, pivot: bytes, element: bytes, after: bool) -> bool:
        self._thaw_equal(pivot, 1, backwards=False)
        return super().insert(pivot, element, after)

    def remove(self, element: bytes, most: int, backwards: bool) -> None:
        self._thaw_equal(element, most, backwards)
        super().remove(element, most, backwards)
        self._thaw_last_block()

    # Reads.

    def get(self, index: int) -> bytes:
        return self.read(index, 1, encoded=False)[0]

    def read(self, start: int, count: int, encoded: bool) -> list[bytes]:
        found: list[bytes] = []
        place, offset = self._locate(start)
        while count > 0:
            if offset + count > self.blocks.at(place).count:
                read_ahead(self.blocks, place, 1)
            for block in self._blocks_at(place):
                here = min(block.count - offset, count)
                if here > 0:
                    self._read_into(found, block, offset, here, encoded)
                    count -= here
                offset = max(offset - block.count, 0)
            place += 1
        return found

    def find_at(self, place: int, element: bytes, most: int) -> list[int]:
        found: list[int] = []
        start = 0
        for block in self._blocks_at(place):
            found += [start + offset for offset in self._find_in(block, element, block.count)]
            start += block.count
        return found[:most] if most >= 0 else found[::-1][:-most]
