"""Where each page of a server is: not yet written, in a segment, or also in the cache."""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.paging.stubs import Page, PageSource, QueueBlock
from miniredis.datatypes.streams.pending_pages import PENDING
from miniredis.datatypes.table import UnreadableValue
from miniredis.formats.crc64 import crc64
from miniredis.formats.deflated import DeflatedText
from miniredis.keyspace.segments.key_list import CHECKSUM_MASK, checksum_at, offset_at, size_at
from miniredis.keyspace.segments.pages.page_format import BLOCKS, decode_blocks
from miniredis.keyspace.segments.segment import (
    LOCATION,
    WHOLE_VALUE,
    WRONG_CHECKSUM,
    DiskRead,
    ReadFailures,
    Segment,
    SegmentFile,
    is_intact,
    slot_of,
)

#: The memory that a page on disk still takes: its stub, its extent and its address.
PAGE_BYTES: Final = 500
#: The memory that a decoded block takes in addition to its listpack.
BLOCK_BYTES: Final = 200
#: The number of pages that the cache may hold even beyond its capacity.  As many finished reads are kept, unless they
#: take more than twice the capacity.
MIN_PAGES: Final = 4
#: A long page of a stream's groups is read in pieces of this size.
PIECE_BYTES: int = 1 << 20


def _memory_of(blocks: list[QueueBlock]) -> int:
    return sum([block.listpack_bytes() + BLOCK_BYTES for block in blocks])


class NewPage:
    """The contents of a page that is in no segment yet.  They are in `blocks`, in `parts` or in `text`."""

    def __init__(self, name: bytes, blocks: list[QueueBlock], parts: list[bytes]) -> None:
        self.name = name
        self.blocks = blocks
        self.parts = parts
        self.text: DeflatedText | None = None
        #: The memory of the value, if the page is the base for patches.
        self.weight: int = 0
        self.memory: int = _memory_of(blocks)
        #: The size of the page on disk.  For blocks it is an estimate until they are encoded.
        self.disk_bytes: int = self.memory + sum([len(part) for part in parts])
        if name.startswith(PENDING):  # no value counts these rows any more
            self.memory = self.disk_bytes


def _pieces(file: SegmentFile, address: bytes) -> Iterator[bytes]:
    start = int(offset_at(address, LOCATION))
    end = start + int(size_at(address, LOCATION))
    while start < end:
        yield file.read(start, min(PIECE_BYTES, end - start))
        start += PIECE_BYTES


class _Prefetch(DiskRead):
    """A read that only brings a page into the system's cache, and drops the bytes."""

    def __init__(self, file: SegmentFile, address: bytes) -> None:
        super().__init__(file, offset_at(address, LOCATION), size_at(address, LOCATION))
        self._address = address

    def result(self) -> bytes:
        for _ in _pieces(self._file, self._address):
            pass
        return b""


class PageCache(PageSource):
    """The pages of one server.

    Values refer to the cache, so the cache must not refer to values.  The garbage collector does not see such a cycle.
    """

    def __init__(self, segments: dict[int, Segment], limits: EncodingLimits, failures: ReadFailures) -> None:
        super().__init__()
        self._segments = segments
        self._limits = limits
        self._failures = failures
        self.last_number: int = 0
        self.addresses: dict[int, bytes] = {}
        self.unwritten: dict[int, NewPage] = {}
        #: The memory of the blocks and pending rows in `unwritten`.
        self.unwritten_bytes: int = 0
        #: Decoded pages, the least recently used first.
        self._cached: OrderedDict[int, list[QueueBlock]] = OrderedDict()
        self.cached_bytes: int = 0
        self.capacity: int = 0
        #: Page number -> the read that was prepared for a thread, the oldest first.
        self._reads: dict[int, DiskRead] = {}
        #: The function that passes a read to a thread; None without threads.
        self.in_reader: Callable[[DiskRead], None] | None = None
        self.misses: int = 0

    def memory(self) -> int:
        return self.cached_bytes + self.unwritten_bytes + PAGE_BYTES * len(self.addresses)

    # -- new and dropped pages

    def add_bytes(self, letter: bytes, parts: list[bytes]) -> Page:
        return self._add(letter, [], parts)

    def add_text(self, letter: bytes, text: DeflatedText) -> Page:
        page = self._add(letter, [], [])
        new = self.unwritten[page.number]
        new.text, new.disk_bytes = text, text.size
        return page

    def add_blocks(self, blocks: list[QueueBlock]) -> Page:
        """Make a new page of these blocks.  Nothing may change the blocks afterwards."""
        return self._add(BLOCKS, blocks, [])

    def _add(self, letter: bytes, blocks: list[QueueBlock], parts: list[bytes]) -> Page:
        self.last_number += 1
        new = self.unwritten[self.last_number] = NewPage(b"%b%d" % (letter, self.last_number), blocks, parts)
        self.unwritten_bytes += new.memory
        return Page(self, self.last_number)

    def forget_unwritten(self, number: int) -> bool:
        new = self.unwritten.pop(number, None)
        if new is not None:
            self.unwritten_bytes -= new.memory
        return new is not None

    def forget_stored(self) -> None:
        """Forget all pages in segments, also those to which garbage still refers."""
        self.addresses.clear()
        self._reads.clear()
        self._cached.clear()
        self.cached_bytes = 0

    def take_dropped(self) -> list[int]:
        """Free the memory of the pages that nothing refers to.  Returns the numbers of the freed pages in segments."""
        stored: list[int] = []
        while self.dropped:
            number = self.dropped.pop()
            self._reads.pop(number, None)
            self.cached_bytes -= _memory_of(self._cached.pop(number, []))
            if not self.forget_unwritten(number) and number in self.addresses:
                stored.append(number)
        return stored

    def disk_bytes(self, page: Page) -> int:
        if page.disk_bytes < 0:
            new, address = self.unwritten.get(page.number), self.addresses.get(page.number)
            if address is None:
                return 0 if new is None else new.disk_bytes
            page.disk_bytes = int(size_at(address, LOCATION))
        return page.disk_bytes

    # -- reading

    def _new_read(self, address: bytes) -> DiskRead:
        return DiskRead(self._segments[slot_of(address)].file, offset_at(address, LOCATION), size_at(address, LOCATION))

    def prepare_read(self, page: Page) -> DiskRead | None:
        """Return a read of the page for a thread to run; None if the page needs no read."""
        address, begun = self.addresses.get(page.number), self._reads.get(page.number)
        if address is None or page.number in self._cached or (begun is not None and begun.is_done):
            return None
        read = _Prefetch(self._segments[slot_of(address)].file, address) if page.is_long else self._new_read(address)
        self._reads[page.number] = read
        return read

    def begin_read(self, page: Page) -> object:
        return self.prepare_read(page)

    def is_at_hand(self, page: Page) -> bool:
        """Whether the page can be read without waiting for the disk."""
        read = self.prepare_read(page)
        return read is None or read.run_if_cached()

    def read_ahead(self, page: Page) -> None:
        if self.in_reader is not None and page.number not in self._reads:
            read = self.prepare_read(page)
            if read is not None:
                page.is_read_ahead = True
                self.limit_reads()
                self.in_reader(read)

    def limit_reads(self) -> None:
        """Forget the oldest reads whose pages nobody has asked for."""
        size = sum([read.size for read in self._reads.values()])
        while size > self.capacity // 2 and (len(self._reads) > MIN_PAGES or size > 2 * self.capacity):
            size -= self._reads.pop(next(iter(self._reads))).size

    def bytes_of(self, page: Page) -> bytes | None:
        """The bytes of a page; None if it cannot be read.  `error` then gives the cause."""
        new, address = self.unwritten.get(page.number), self.addresses.get(page.number)
        if new is not None:
            return b"".join(new.parts if new.text is None else new.text.pieces())
        if address is None:
            self._failures.note("the append only files", "its page is missing", may_pass=False)
            return None
        begun = self._reads.pop(page.number, None)
        if begun is not None and begun.is_done:
            with suppress(OSError, MemoryError):  # a merge may have deleted that file since
                data = begun.result()
                if is_intact(data, address):
                    return data
        path = self._segments[slot_of(address)].file.path
        try:
            data = self._new_read(address).result()
        except (OSError, MemoryError) as problem:
            self._failures.note_problem(path, problem)
            return None
        if is_intact(data, address):
            return data
        self._failures.note(path, WRONG_CHECKSUM, may_pass=False, page=page.number)
        return None

    def pieces_of(self, page: Page, key: bytes) -> Iterator[bytes]:
        """Yield the bytes of a long page in pieces.  Raises UnreadableValue; damage shows only after the last piece."""
        new, address = self.unwritten.get(page.number), self.addresses.get(page.number)
        self._reads.pop(page.number, None)
        if new is not None:
            yield from new.parts if new.text is None else new.text.pieces()
            return
        if address is None:
            self._failures.note("the append only files", "its page is missing", may_pass=False)
            raise self.error(key, WHOLE_VALUE)
        file, crc = self._segments[slot_of(address)].file, 0
        try:
            for piece in _pieces(file, address):
                crc = crc64(piece, crc)
                yield piece
        except (OSError, MemoryError) as problem:
            self._failures.note_problem(file.path, problem)
            raise self.error(key, WHOLE_VALUE) from None
        if crc & CHECKSUM_MASK != checksum_at(address, LOCATION):
            self._failures.note(file.path, WRONG_CHECKSUM, may_pass=False, page=page.number)
            raise self.error(key, WHOLE_VALUE)

    def blocks_of(self, page: Page, keeps: bool) -> list[QueueBlock] | None:
        blocks = self._cached.get(page.number)
        if blocks is not None:
            self._cached.move_to_end(page.number)
            return blocks
        new = self.unwritten.get(page.number)
        if new is not None and new.blocks:
            return new.blocks
        page.is_read_ahead = False
        data = self.bytes_of(page)
        if data is None:
            return None
        blocks = decode_blocks(data, self._limits)
        if keeps:
            self.misses += 1
            self._cached[page.number] = blocks
            self.cached_bytes += _memory_of(blocks)
            while self.cached_bytes > self.capacity and len(self._cached) > MIN_PAGES:
                self.evict()
        return blocks

    def evict(self) -> bool:
        """Drop the least recently used page from the cache; False if the cache is empty."""
        if not self._cached:
            return False
        self.cached_bytes -= _memory_of(self._cached.popitem(last=False)[1])
        return True

    def note_damage(self) -> None:
        self._failures.note("the append only files", WRONG_CHECKSUM, may_pass=False)

    def error(self, key: bytes, part: str) -> UnreadableValue:
        return self._failures.error(key, part)
