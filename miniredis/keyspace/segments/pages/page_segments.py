"""The segments that hold pages.  They need no deletions: a page counts only if a head lists it."""

from collections.abc import Iterator

from miniredis.datatypes.streams.pending_pages import PENDING
from miniredis.datatypes.table import Table
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.segments.key_list import FIRST_KIND, KeyList
from miniredis.keyspace.segments.pages.heads import FoundPages
from miniredis.keyspace.segments.pages.page_cache import PageCache
from miniredis.keyspace.segments.pages.page_format import INDEX, NO_DATABASE, number_of
from miniredis.keyspace.segments.segment import Segment, record_of
from miniredis.keyspace.segments.segment_set import SegmentSet


class PageSegments(SegmentSet):
    def __init__(self, all_segments: dict[int, Segment], registry: ValueRegistry, cache: PageCache) -> None:
        super().__init__(all_segments, registry, NO_DATABASE)
        self._cache = cache
        #: An empty table, for the code that takes a table with each set of segments.  Pages belong to no table.
        self.no_table = Table()
        #: The numbers of the pages that the server no longer needs.  The manifest on disk may still need them.
        self._unused: list[int] = []

    def _place(self, number: int, segment: Segment, address: bytes) -> None:
        old = self._cache.addresses.get(number)
        if old is not None:
            self.segment_of(old).bury(old)
        self._cache.addresses[number] = address
        segment.states[record_of(address)] = FIRST_KIND

    def adopt(self, table: Table, segment: Segment, keys: KeyList, is_merge: bool, cools: bool) -> Iterator[None]:
        return self._adopt(segment, keys, None)

    def load(self, segment: Segment, keys: KeyList, found: FoundPages) -> Iterator[None]:
        return self._adopt(segment, keys, found)

    def _adopt(self, segment: Segment, keys: KeyList, found: FoundPages | None) -> Iterator[None]:
        self.segments.append(segment)
        for block in keys.blocks():
            for record, entry in enumerate(keys.entries(block), block.first):
                number, address = number_of(entry.key), segment.address(record, entry.location)
                segment.has_pending_pages = segment.has_pending_pages or entry.key.startswith((PENDING, INDEX))
                if found is not None:
                    found.add(number, entry.pages, int(entry.weight))
                if found is not None or self._cache.forget_unwritten(number) or number in self._cache.addresses:
                    self._place(number, segment, address)
                else:
                    segment.bury(address)
            yield

    def collect(self, is_all_committed: bool) -> None:
        """Free the pages that nothing refers to.

        Their records die only with `is_all_committed`, which says that the heads in memory are those of the manifest.
        """
        self._unused += self._cache.take_dropped()
        while is_all_committed and self._unused:
            address = self._cache.addresses.pop(self._unused.pop())
            self.segment_of(address).bury(address)

    def leave(self) -> None:
        """Forget all segments."""
        self.collect(is_all_committed=True)
        self._cache.forget_stored()
        self.segments = []
