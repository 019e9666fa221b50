"""The query terms that the current document matched."""

from __future__ import annotations

from miniredis.modules.search.execution.combined_iterators import CombinedCursor, ManyCursor
from miniredis.modules.search.execution.iterators import Cursor, OptionalCursor, WordCursor


def matched_terms(cursor: Cursor) -> list[object]:
    """Each word once, in the order of the query; without stems, phonetic codes and synonym groups."""
    return [term for term in all_matched_terms(cursor) if term[:1] not in (b"+", b"<", b"~")]


def all_matched_terms(cursor: Cursor) -> dict[bytes, float]:
    """Like `matched_terms`, with stems, phonetic codes and synonym groups; each with its inverse document frequency."""
    found: dict[bytes, float] = {}
    _gather(cursor, found)
    return found


def _gather(cursor: Cursor, found: dict[bytes, float]) -> None:
    if isinstance(cursor, WordCursor):
        found[cursor.term] = cursor.idf
    elif isinstance(cursor, ManyCursor):
        _gather(cursor.word(), found)
    elif isinstance(cursor, OptionalCursor):
        if cursor.matches():
            _gather(cursor.child, found)
    elif isinstance(cursor, CombinedCursor):
        for child in cursor.matching():
            _gather(child, found)
