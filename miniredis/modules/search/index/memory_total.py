"""The memory that search holds outside of keys, as running totals for used_memory and maxmemory."""

from __future__ import annotations

from collections.abc import Callable

from miniredis.modules.search.base.object_sizes import DICTIONARY_BYTES, words_bytes
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.shared_values import trim_caches


class MemoryTotal:
    """The bytes of one server's indexes, dictionaries and cursors.  `reporters`: those of its `MemoryCount`."""

    def __init__(self, reporters: list[Callable[[], int]]) -> None:
        self._reporters = reporters
        self._reporter: Callable[[], int] | None = None
        self.indexes: int = 0
        self.dictionaries: int = 0
        self.cursors: int = 0

    def total(self) -> int:
        return self.indexes + self.dictionaries + self.cursors

    def start_reporting(self) -> None:
        """Report the total; not from the start, since under maxmemory each reporter costs every command a call."""
        if self._reporter is None:
            self._reporter = self.total
            self._reporters.append(self._reporter)

    def stop_reporting(self) -> None:
        if self._reporter is not None:
            self._reporters.remove(self._reporter)
            self._reporter = None

    def recount(self, index: SearchIndex) -> None:
        """Count an index that is new or has changed."""
        size = index.memory()
        self.indexes += size - index.counted_bytes
        index.counted_bytes = size

    def forget(self, index: SearchIndex) -> None:
        """Stop counting an index that was dropped."""
        self.indexes -= index.counted_bytes
        index.counted_bytes = 0
        trim_caches(self.indexes)

    def recount_dictionaries(self, dictionaries: dict[bytes, set[bytes]]) -> None:
        """Count all dictionaries after they were replaced."""
        sizes = [DICTIONARY_BYTES + len(name) + words_bytes(words) for name, words in dictionaries.items()]
        self.dictionaries = sum(sizes)
