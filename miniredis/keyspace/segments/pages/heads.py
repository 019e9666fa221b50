"""A *head* is the record of a key whose value is in pages (page_format.py).  Its text is a row of words:

    i11                 the index of a stream's cold pending entries (pending_index.py)
    v12 or s12          the page with the value, or with a stream's groups
    q20-35              whole pages of blocks
    p36,...             some blocks of a page; the numbers are those of `extent_text`
    r37-39              pages of pending entries
    x5-0,77,0-0         a stream's last ID, the number of entries ever added, and the highest deleted ID
    c40                 a patch

A head does not change once it is complete, and it keeps its pages alive.
"""

from collections.abc import Callable, Iterator
from typing import Final, cast

from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.paging.stubs import Extent, Page, QueueBlock
from miniredis.datatypes.streams.pending_pages import PENDING, PendingStub
from miniredis.datatypes.streams.stream_ids import format_id, parse_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.dump import FOOTER_SIZE
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.formats.registry import WITHOUT_LIMIT, ValueRegistry
from miniredis.keyspace.segments.kinds import PLAIN, Kind
from miniredis.keyspace.segments.pages.page_cache import PageCache
from miniredis.keyspace.segments.pages.page_format import (
    BLOCKS,
    INDEX,
    PATCH,
    PAYLOAD,
    STRING,
    commands_in,
    extent_text,
    number_of,
    parse_stub,
)
from miniredis.keyspace.segments.pages.pending_index import load_index
from miniredis.keyspace.segments.segment import WHOLE_VALUE

#: (key, value, commands) -> the value after these commands.
type RunPatch = Callable[[bytes, object, list[list[bytes]]], object]
SOME_BLOCKS: Final = b"p"
STREAM_IDS: Final = b"x"
#: From this size on, the page with the groups of a stream is read in pieces.
LONG_BYTES: int = 2 << 20


def stream_ids(stream: StreamValue) -> bytes:
    return b"x%b,%d,%b" % (format_id(stream.last_id), stream.entries_added, format_id(stream.max_deleted_id))


class Head:
    def __init__(self, kind: Kind, weight: int) -> None:
        self.kind = kind
        #: The memory of the key when it is loaded, without the blocks behind stubs.
        self.weight = weight
        self.base: Page | None = None
        #: The weight of the value when its base was written; 0 if only a lost key list had it.
        self.base_weight: int = 0
        self.index: Page | None = None
        #: The stubs of the items, followed by the stubs of pending entries.
        self.stubs: list[QueueBlock] = []
        self.ids: bytes = b""
        self.patches: list[Page] = []
        #: The bytes of the blocks behind the stubs.  `measure` sets this field and the next four.
        self.paged_bytes: int = 0
        #: The bytes on disk of the base.
        self.base_bytes: int = 0
        #: The bytes on disk of the patches.
        self.patch_bytes: int = 0
        #: The bytes on disk of all pages of the head.
        self.disk_bytes: int = 0
        #: The bytes that the value would take if it were written whole.  With patches this is an estimate.
        self.data_bytes: int = 0

    def is_queue(self) -> bool:
        return len(self.stubs) > 0 or len(self.ids) > 0

    def measure(self, cache: PageCache) -> None:
        self.base_bytes = 0 if self.base is None else cache.disk_bytes(self.base)
        if self.base is not None and self.ids:
            self.base.is_long = self.base_bytes >= LONG_BYTES
        self.patch_bytes = sum([cache.disk_bytes(page) for page in self.patches])
        self.disk_bytes = (
            self.base_bytes + self.patch_bytes + (0 if self.index is None else cache.disk_bytes(self.index))
        )
        for stub in self.stubs:
            extent = cast(Extent, stub.extent())
            self.paged_bytes += extent.size
            self.disk_bytes += min(cache.disk_bytes(extent.page), extent.size)
        if not self.patches:
            self.base_weight, self.data_bytes = self.weight, self.disk_bytes
        elif self.base_weight > 0:  # the value is taken to compress as well as its base
            self.data_bytes = min(self.base_bytes * self.weight // self.base_weight, self.disk_bytes)
        else:
            self.data_bytes = min(self.base_bytes, self.weight)

    def doubt_bytes(self) -> int:
        """By how much `data_bytes` may be wrong."""
        if self.patches and self.base_weight == 0:
            return self.disk_bytes
        return self.patch_bytes + max(self.base_bytes - self.data_bytes, 0)

    def text(self) -> bytes:
        words: list[bytes] = [] if self.index is None else [b"%b%d" % (INDEX, self.index.number)]
        if self.base is not None:
            words.append(b"%b%d" % (STRING if self.kind.code == PLAIN else PAYLOAD, self.base.number))
        at = 0
        while at < len(self.stubs):
            extent = cast(Extent, self.stubs[at].extent())
            first = last = extent.page.number
            letter = _letter_of(self.stubs[at])
            at += 1
            while extent.is_whole and at < len(self.stubs) and _is_whole_page(self.stubs[at], letter, last + 1):
                at, last = at + 1, last + 1
            if extent.is_whole:
                words.append(b"%b%d-%d" % (letter, first, last))
            else:
                words.append(b"p%d,%b" % (first, extent_text(extent)))
        if self.ids:
            words.append(self.ids)
        return b" ".join(words + [b"c%d" % page.number for page in self.patches])

    def first_pages(self) -> list[Page]:
        """The pages that `load` reads."""
        return [page for page in [self.base, self.index, *self.patches] if page is not None]

    def base_data(self, key: bytes, cache: PageCache) -> bytes:
        """The bytes that an ordinary record of the value would have.  Raises UnreadableValue."""
        data = _read(cast(Page, self.base), key, cache)
        return data if self.kind.code == PLAIN else data[1:-FOOTER_SIZE]

    def load(self, key: bytes, cache: PageCache, registry: ValueRegistry, run_patch: RunPatch) -> object:
        """Build the value from its pages, and run its patches.  Raises UnreadableValue and FormatError."""
        if self.base is None:
            queue = ListValue(registry.limits)
            queue.set_parts(self.stubs, key)
            return queue
        if self.base.is_long:
            # rare: the groups of a stream are read in pieces
            value = _load_in_pieces(self.kind, registry, cache.pieces_of(self.base, key))
        else:
            value = self.kind.decode(registry, self.base_data(key, cache))
        if isinstance(value, StreamValue):
            value.set_parts([stub for stub in self.stubs if not isinstance(stub, PendingStub)], key)
            if self.index is not None:
                pending = [each for each in self.stubs if isinstance(each, PendingStub)]
                load_index(_read(self.index, key, cache), pending, value, key)
            value.find_first()
            last_id, _, max_deleted_id = self.ids[1:].split(b",")
            value.last_id, value.max_deleted_id = parse_id(last_id, 0), parse_id(max_deleted_id, 0)
        for page in self.patches:
            value = run_patch(key, value, commands_in(_read(page, key, cache)))
        return value


def _load_in_pieces(kind: Kind, registry: ValueRegistry, payload: Iterator[bytes]) -> object:
    """Load a value from the pieces of its payload.  Reads all pieces in any case: damage shows only after the last."""
    source, loader = RdbSource(), registry.loader(kind.code, kind.version)
    is_done, problem, skipped = False, "the groups of a stream are cut off", 1  # the type is known
    for piece in payload:
        source.feed(piece[skipped:])
        skipped = 0
        try:
            is_done = is_done or (source.refill() and loader.advance(source, WITHOUT_LIMIT))
        except IncompleteError:
            continue
        except FormatError as error:
            problem = str(error)
            break
    for _ in payload:
        pass
    if not is_done:
        raise FormatError(problem)
    return loader.value


def _letter_of(stub: QueueBlock) -> bytes:
    return PENDING if isinstance(stub, PendingStub) else BLOCKS


def _is_whole_page(stub: QueueBlock, letter: bytes, number: int) -> bool:
    extent = cast(Extent, stub.extent())
    return extent.is_whole and extent.page.number == number and _letter_of(stub) == letter


def _read(page: Page, key: bytes, cache: PageCache) -> bytes:
    data = cache.bytes_of(page)
    if data is None:
        raise cache.error(key, WHOLE_VALUE)
    return data


class FoundPages:
    """The pages that a start has found.

    They are kept here until all heads are read.  A repair may have dropped some.
    """

    def __init__(self, cache: PageCache) -> None:
        self._cache = cache
        self._pages: dict[int, Page] = {}
        self._stubs: dict[int, QueueBlock] = {}
        self._weights: dict[int, int] = {}
        #: The keys that lack pages.
        self.incomplete: list[bytes] = []

    def add(self, number: int, summary: bytes, weight: int) -> None:
        if weight > 0:
            self._weights[number] = weight
        self._cache.last_number = max(self._cache.last_number, number)
        if number not in self._pages:
            self._pages[number] = Page(self._cache, number)
            if summary:
                self._stubs[number] = parse_stub(self._pages[number], summary, is_whole=True)

    def _find(self, number: int, key: bytes) -> Page | None:
        page = self._pages.get(number)
        if page is None:
            self._cache.last_number = max(self._cache.last_number, number)  # no new page may take its place
            if key not in self.incomplete[-1:]:
                self.incomplete.append(key)
        return page

    def _some_blocks(self, page: Page, text: bytes) -> QueueBlock:
        """The stub for some blocks of a page.

        A repaired page of a list has one block for each element, whatever its blocks were before.
        """
        stub = parse_stub(page, text, is_whole=False)
        extent, whole = cast(Extent, stub.extent()), cast(Extent, self._stubs[page.number].extent())
        if whole.last_id < 0 and whole.end == whole.count:
            extent.first, extent.end = extent.skipped, extent.skipped + extent.count
        return stub

    def head(self, key: bytes, text: bytes, kind: Kind, weight: int) -> Head | None:
        """Parse the text of a head; None if nothing usable is left of the value.

        A list or a stream is loaded without the blocks whose pages are missing.
        """
        head, is_usable = Head(kind, weight), True
        for word in text.split():
            if word.startswith(STREAM_IDS):
                head.ids = word
            elif word.startswith((BLOCKS, PENDING)):
                first, last = word[1:].split(b"-")
                numbers = range(int(first), int(last) + 1)
                head.stubs += [self._stubs[number] for number in numbers if self._find(number, key) is not None]
            else:
                name, _, extent = word.partition(b",")
                page = self._find(number_of(name), key)
                if page is None:
                    is_usable = is_usable and word.startswith(SOME_BLOCKS)
                elif word.startswith(SOME_BLOCKS):
                    head.stubs.append(self._some_blocks(page, extent))
                elif word.startswith(INDEX):
                    head.index = page
                elif word.startswith(PATCH):
                    head.patches.append(page)
                else:
                    head.base, head.base_weight = page, self._weights.get(page.number, 0)
        head.measure(self._cache)
        return head if is_usable and (head.base is not None or head.stubs) else None
