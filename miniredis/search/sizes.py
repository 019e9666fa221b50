"""Estimate the memory that an index uses."""

from __future__ import annotations

from typing import Final

from miniredis.search.index import SearchIndex

#: For each posting: a document number (four bytes, or a pointer) and a pointer to the details.
POSTING_BYTES: Final = 16
TERM_BYTES: Final = 300
DOCUMENT_BYTES: Final = 120
SORT_VALUE_BYTES: Final = 32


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
        self.keys: int = documents * DOCUMENT_BYTES
        self.sort_values: int = documents * len(index.definition.sort_fields) * SORT_VALUE_BYTES
        self.vectors: int = sum([field.index.memory() for field in index.vectors.values()])

    def total(self) -> int:
        """All parts except vectors and positions."""
        return self.inverted + self.terms + self.tags + self.documents + self.keys + self.sort_values
