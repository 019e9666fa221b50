"""Estimate the memory of each part of an index, for FT.INFO."""

from __future__ import annotations

from miniredis.modules.search.base.object_sizes import (
    DOCUMENT_BYTES,
    KEY_BYTES,
    POSTING_BYTES,
    SORT_VALUE_BYTES,
    TERM_BYTES,
)
from miniredis.modules.search.index.search_index import SearchIndex


class IndexSizes:
    """Estimates from counts: measuring would mean visiting every object."""

    def __init__(self, index: SearchIndex) -> None:
        documents = index.documents.size()
        tags = sum([tags.size() for tags in index.tags.values()])
        self.inverted: int = index.records * POSTING_BYTES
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
