"""What stands in a list or a stream for blocks that are on disk.

A *page* is some consecutive blocks that were written together, and never changes.  In the row of blocks, a *stub* takes
their place.  Its *extent* says which blocks of the page still belong to the value.  Stubs never change either, so
copies of a value and its snapshots share them.  A page is needed as long as any object refers to it.
"""

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.guards import GuardedBlock
from miniredis.datatypes.table import UnreadableValue


class PageSource:
    """Has the contents of pages; see keyspace/segments/pages/page_cache.py."""

    def __init__(self) -> None:
        #: The numbers of the pages that nothing refers to any more.
        self.dropped: list[int] = []

    def add_bytes(self, letter: bytes, parts: list[bytes]) -> Page:
        """A new page, which stays in memory until it is written."""
        raise NotImplementedError

    def blocks_of(self, page: Page, keeps: bool) -> list[QueueBlock] | None:
        """All blocks of a page, which must not be changed; None if they cannot be read.  `keeps`: cache them."""
        raise NotImplementedError

    def error(self, key: bytes, part: str) -> UnreadableValue:
        """The error for the read that has just failed.  `part` names what the page has of this key."""
        raise NotImplementedError

    def note_damage(self) -> None:
        """Let `error` report a page that was damaged earlier."""
        raise NotImplementedError

    def begin_read(self, page: Page) -> object:
        """A `DiskRead` after which `blocks_of` will not wait; None if the page is in memory."""
        raise NotImplementedError

    def read_ahead(self, page: Page) -> None:
        """Let a thread read a page that will be needed soon."""
        raise NotImplementedError


class Page:
    def __init__(self, source: PageSource, number: int) -> None:
        self.source = source
        self.number = number
        #: -1 until `PageCache.disk_bytes` has looked it up.
        self.disk_bytes: int = -1
        self.is_read_ahead = False
        #: Whether it has the groups of a stream, and is so long that it is read in pieces.
        self.is_long = False

    def __del__(self) -> None:
        self.source.dropped.append(self.number)


@mypyc_attr(acyclic=True)
class Extent:
    """The blocks of a page from `first` to before `end`, with all that is known of them without a read."""

    def __init__(self, page: Page, first: i64, end: i64, is_whole: bool) -> None:
        self.page = page
        self.first = first
        self.end = end
        self.is_whole = is_whole
        #: The items of the page before these blocks, the items of these blocks, and the bytes of their listpacks.
        self.skipped: int = 0
        self.count: int = 0
        self.size: int = 0
        #: For a stream: the ID of the first block, that of the first entry that is not deleted, and the last ID.
        self.master_id: int = -1
        self.first_id: int = -1
        self.last_id: int = -1

    def damaged_part(self, offset: int, count: int) -> Extent:
        """Some items of a page that cannot be read.  Their blocks are unknown, so `first` is -1."""
        part = Extent(self.page, -1, 0, is_whole=False)
        part.skipped, part.count, part.size = self.skipped + offset, count, max(self.size * count // self.count, 1)
        return part

    def read_page(self, keeps: bool) -> list[QueueBlock] | None:
        """As `PageSource.blocks_of`."""
        blocks = self.page.source.blocks_of(self.page, keeps)
        if blocks is not None and self.first < 0:
            self.page.source.note_damage()
            return None
        return blocks


@mypyc_attr(acyclic=True)
class QueueBlock(GuardedBlock):
    """A block of a list or a stream, or a stub."""

    def extent(self) -> Extent | None:
        """None unless this is a stub."""
        return None

    def item_count(self) -> int:
        raise NotImplementedError

    def listpack_bytes(self) -> int:
        raise NotImplementedError

    def new_stub(self, extent: Extent, blocks: list[QueueBlock]) -> QueueBlock:
        """A stub of this block's type, for an extent of a page that has these blocks."""
        raise NotImplementedError

    def describe(self, index: int) -> str:
        """The items of a stub for an error message; `index` items of the value are before them."""
        raise NotImplementedError


def stub_for(page: Page, blocks: list[QueueBlock], first: int, end: int) -> QueueBlock:
    """`blocks` are all those of the page."""
    extent = Extent(page, first, end, end - first == len(blocks))
    for at in range(first):
        extent.skipped += blocks[at].item_count()
    for at in range(first, end):
        extent.count += blocks[at].item_count()
        extent.size += blocks[at].listpack_bytes()
    return blocks[first].new_stub(extent, blocks)


def blocks_behind(part: QueueBlock, key: bytes, index: int) -> list[QueueBlock]:
    """The blocks of a stub, or the block itself, for a pass over the whole value.  Raises UnreadableValue."""
    extent = part.extent()
    if extent is None:
        return [part]
    blocks = extent.read_page(keeps=False)
    if blocks is None:
        raise extent.page.source.error(key, part.describe(index))
    return blocks[extent.first : extent.end]
