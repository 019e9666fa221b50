"""The query terms that the current document matched."""

from __future__ import annotations

from miniredis.modules.search.execution.combined_iterators import CombinedIterator, TermSetIterator
from miniredis.modules.search.execution.iterators import DocIterator, OptionalIterator, TermIterator


def matched_terms(iterator: DocIterator) -> list[object]:
    """Each word once, in the order of the query; without stems, phonetic codes and synonym groups."""
    return [term for term in all_matched_terms(iterator) if term[:1] not in (b"+", b"<", b"~")]


def all_matched_terms(iterator: DocIterator) -> dict[bytes, float]:
    """Like `matched_terms`, with stems, phonetic codes and synonym groups; each with its inverse document frequency."""
    found: dict[bytes, float] = {}
    _gather(iterator, found)
    return found


def _gather(iterator: DocIterator, found: dict[bytes, float]) -> None:
    if isinstance(iterator, TermIterator):
        found[iterator.term] = iterator.idf
    elif isinstance(iterator, TermSetIterator):
        _gather(iterator.word(), found)
    elif isinstance(iterator, OptionalIterator):
        if iterator.matches():
            _gather(iterator.child, found)
    elif isinstance(iterator, CombinedIterator):
        for child in iterator.matching():
            _gather(child, found)
