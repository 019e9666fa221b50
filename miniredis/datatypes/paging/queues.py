"""What lists and streams share when their rows have stubs (stubs.py).  Both are called *queues* here.

A read takes the blocks of a stub from the cache of pages, and leaves the row as it is.  Before a change, the block is
*thawed*: a copy of it enters the row, between stubs for the rest of its page.  Thawing changes no data.  So a method
thaws all that it needs first, and has changed nothing if a page cannot be read.
"""

from collections.abc import Iterable, Iterator
from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.deques import Deque
from miniredis.datatypes.paging.stubs import Extent, QueueBlock, blocks_behind, stub_for
from miniredis.datatypes.value import Value

#: A rest of less than this part of its page is thawed too, so that a few blocks do not keep a whole page on disk.
SMALL_REST_PART: Final = 8
#: The pages that are read ahead of a consumer.
PAGES_AHEAD: Final = 2
#: The memory of a stub within its value.  The stub itself counts with its page.
STUB_BYTES: Final = 8
#: No setting of a list lets a larger block take a further item, and the default of a stream is far below.
MAX_OPEN_BYTES: Final = 1 << 16


@mypyc_attr(acyclic=True)
class Paging:
    """The stubs of one row."""

    def __init__(self, key: bytes) -> None:
        #: For error messages.
        self.key = key
        self.stubs: int = 0
        #: The blocks behind the stubs, and their bytes.
        self.blocks: int = 0
        self.size: int = 0

    def count(self, part: QueueBlock, sign: int) -> None:
        """Call this with 1 for a part that enters the row, and with -1 for one that leaves it."""
        extent = part.extent()
        if extent is not None:
            self.stubs += sign
            self.blocks += sign * int(extent.end - extent.first)
            self.size += sign * extent.size

    def page_at(self, row: Deque, place: int, extent: Extent) -> list[QueueBlock]:
        """All blocks of the page of the stub at a place.  Raises UnreadableValue."""
        blocks = extent.read_page(keeps=True)
        if blocks is None:
            index = sum([cast(QueueBlock, row.item(at)).item_count() for at in range(place)])
            raise extent.page.source.error(self.key, cast(QueueBlock, row.item(place)).describe(index))
        return blocks

    def thaw(self, row: Deque, place: int, extent: Extent, index: int) -> tuple[list[QueueBlock], int]:
        """Thaw the block with this index in its page.  Returns the parts that replace the stub, and the block's place.

        The caller counts the parts.  Raises UnreadableValue.
        """
        blocks = self.page_at(row, place, extent)
        first, end = int(extent.first), int(extent.end)
        # rare: a page is thawed
        parts = _rest(extent, blocks, first, index)
        thawed_place = place + len(parts)
        parts.append(cast(QueueBlock, blocks[index].copy()))
        parts += _rest(extent, blocks, index + 1, end)
        row.put(place, parts[0])
        for at in range(1, len(parts)):
            row.insert(place + at, parts[at])
        return parts, thawed_place


def _rest(extent: Extent, blocks: list[QueueBlock], first: int, end: int) -> list[QueueBlock]:
    if (end - first) * SMALL_REST_PART < len(blocks):
        return [cast(QueueBlock, block.copy()) for block in blocks[first:end]]
    return [stub_for(extent.page, blocks, first, end)]


def read_ahead(row: Deque, place: int, step: int) -> None:
    """Begin to read the pages that follow a place, in the direction 1 or -1."""
    for _ in range(PAGES_AHEAD):
        place += step
        extent = cast(QueueBlock, row.item(place)).extent() if 0 <= place < row.size() else None
        if extent is not None and not extent.page.is_read_ahead:
            # rare: a page is read ahead of a consumer
            extent.page.source.read_ahead(extent.page)


def is_one_large_block(extent: Extent) -> bool:
    return extent.end - extent.first == 1 and extent.size > MAX_OPEN_BYTES


@mypyc_attr(acyclic=True)
class Queue(Value):
    """A list or a stream.  With stubs, each method that needs items may raise UnreadableValue."""

    def parts(self) -> list[QueueBlock]:
        """A new list of its blocks and stubs."""
        raise NotImplementedError

    def set_parts(self, parts: list[QueueBlock], key: bytes) -> None:
        """Replace the row."""
        raise NotImplementedError

    def paging(self) -> Paging | None:
        """None if it has never had stubs."""
        raise NotImplementedError

    def extent_at(self, position: int) -> Extent | None:
        """None unless the item at this index of a list, or the first one from this ID of a stream, is on disk."""
        raise NotImplementedError

    def paged_bytes(self) -> int:
        paging = self.paging()
        return 0 if paging is None else paging.size

    def own_key(self) -> bytes:
        paging = self.paging()
        return b"" if paging is None else paging.key

    def note_own_key(self, key: bytes) -> None:
        paging = self.paging()
        if paging is not None:
            paging.key = key

    def block_count(self) -> int:
        """The number of blocks, with those on disk."""
        raise NotImplementedError

    def all_blocks(self) -> Iterable[QueueBlock]:
        """Has one page in memory at a time."""
        return self.parts() if self.paging() is None else _each_block(self.parts(), self.own_key())

    def thaw_all(self) -> None:
        if self.paged_bytes() > 0:
            self.set_parts([cast(QueueBlock, block.copy()) for block in self.all_blocks()], self.own_key())


def _each_block(parts: list[QueueBlock], key: bytes) -> Iterator[QueueBlock]:
    index = 0
    for part in parts:
        yield from blocks_behind(part, key, index)
        index += part.item_count()
