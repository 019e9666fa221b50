"""Makes whole values of pages, for a server that loads segments as commands and keeps all data in memory."""

from miniredis.datatypes.paging.queues import Queue
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.pages.heads import FoundPages, RunPatch
from miniredis.keyspace.segments.pages.page_cache import NewPage, PageCache
from miniredis.keyspace.segments.pages.page_format import (
    BLOCKS,
    HEADS_KEY,
    PAGES_KEY,
    decode_blocks,
    number_of,
    page_summary,
)
from miniredis.keyspace.segments.segment import ReadFailures
from miniredis.keyspace.segments.text import head_entry, marker_of


class Assembly:
    """Builds values from the pages and heads in segments, as lua/pages.lua does for other servers."""

    def __init__(self, keyspace: Keyspace, run_patch: RunPatch) -> None:
        self._keyspace = keyspace
        self._run_patch = run_patch
        self._cache = PageCache({}, keyspace.limits, ReadFailures())
        self._found = FoundPages(self._cache)
        self._heads: dict[tuple[int, bytes], bytes] = {}
        #: The keys that lack pages.
        self.incomplete: list[bytes] = self._found.incomplete

    def take(self, db_index: int, argv: list[bytes]) -> bool:
        """Handle a command of a segment if it is about pages or heads.  Returns whether it was handled."""
        if argv[0] == b"EVAL":
            self._assemble()
        elif argv[0] != b"HSET" or len(argv) != 4:
            return False
        elif argv[1] == PAGES_KEY:
            name, data = argv[2], argv[3]
            blocks = decode_blocks(data, self._keyspace.limits) if name.startswith(BLOCKS) else []
            self._cache.unwritten[number_of(name)] = NewPage(name, blocks, [] if blocks else [data])
            self._found.add(number_of(name), page_summary(name, blocks, data), weight=0)
        elif argv[1] == HEADS_KEY:
            self._heads[db_index, argv[2]] = argv[3]
        else:
            return False
        return True

    def _assemble(self) -> None:
        for (db_index, key), text in self._heads.items():
            database = self._keyspace.databases[db_index]
            if database.table.peek(key) != marker_of(text):
                continue  # a later record has replaced the head
            entry = head_entry(key, text)
            head = self._found.head(key, entry.pages, entry.kind, entry.weight)
            if head is None:
                database.remove(key)
                continue
            value = head.load(key, self._cache, self._keyspace.values, self._run_patch)
            if isinstance(value, Queue):
                value.thaw_all()
            database.put(key, value)
        self._heads.clear()
        self._cache.unwritten.clear()
