"""The memory of search: running totals for used_memory and maxmemory, and estimates for FT.INFO."""

from collections.abc import Callable

from miniredis.modules.search.base.object_sizes import (
    DETAIL_BYTES,
    DICTIONARY_BYTES,
    DOCUMENT_BYTES,
    KEY_BYTES,
    POSTING_BYTES,
    SORT_VALUE_BYTES,
    TERM_BYTES,
    words_bytes,
)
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


class IndexSizes:
    """Estimates from counts: measuring would mean visiting every object."""

    def __init__(self, index: SearchIndex) -> None:
        documents = index.documents.size()
        tags = sum([tags.size() for tags in index.tags.values()])
        self.inverted: int = index.records * (POSTING_BYTES + DETAIL_BYTES)
        self.positions: int = index.records if index.definition.text_fields else 0
        self.blocks: int = index.terms.size() + tags + len(index.numbers)
        self.terms: int = index.terms.size() * TERM_BYTES
        self.tags: int = tags * TERM_BYTES
        self.documents: int = documents * DOCUMENT_BYTES
        self.keys: int = documents * KEY_BYTES
        self.sort_values: int = documents * len(index.definition.sort_fields) * SORT_VALUE_BYTES
        self.vectors: int = index.vector_bytes
        self._total = index.memory() - index.vector_bytes

    def total(self) -> int:
        """What the index adds to used_memory, except its vectors."""
        return self._total
