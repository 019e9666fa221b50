"""Caches that give equal small values of all indexes one object, which saves memory and cache misses."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.analysis.document_terms import FIELD_PLACES
from miniredis.modules.search.analysis.tokenizer import forget_stems
from miniredis.modules.search.base.object_sizes import TERM_BYTES
from miniredis.modules.search.index.doc_table import SortValue
from miniredis.modules.search.index.postings import forget_details, make_detail

_shared: Final[dict[bytes, bytes]] = {}
_MAX_SHARED: Final = 100_000
_LONGEST_SHARED: Final = 32


def shared(text: bytes) -> bytes:
    """The same object for equal short texts: it is in the processor's cache when many documents are grouped."""
    if len(text) > _LONGEST_SHARED:
        return text
    known = _shared.get(text)
    if known is not None:
        return known
    if len(_shared) >= _MAX_SHARED:
        _shared.clear()
    _shared[text] = text
    return text


_shared_numbers: Final[dict[SortValue, SortValue]] = {}
_MAX_SHARED_NUMBERS: Final = 10_000


def shared_number(number: SortValue) -> SortValue:
    """Like `shared`, for numbers.  The type is not `float`, of which compiled code would make a new object."""
    if len(_shared_numbers) >= _MAX_SHARED_NUMBERS:
        _shared_numbers.clear()
    # 0 and -0 are equal keys, but are shown differently.
    return _shared_numbers.setdefault(number, number) if number else number


_singles: Final[dict[int, bytes]] = {}
_MAX_SINGLES: Final = 100_000
#: The details of terms with a lower frequency than this are shared.
FREQUENCIES: Final = 1024


def single_detail(frequency: int, occurrence: int) -> bytes:
    """The posting details of a term that occurs once in a document."""
    mark = occurrence * FREQUENCIES + frequency
    # Higher frequencies would have the marks of other occurrences.
    is_shared = frequency < FREQUENCIES
    detail = _singles.get(mark) if is_shared else None
    if detail is None:
        detail = make_detail(frequency, 1 << occurrence % FIELD_PLACES, [occurrence // FIELD_PLACES])
        if is_shared and len(_singles) < _MAX_SINGLES:
            _singles[mark] = detail
    return detail


def trim_caches(index_bytes: int) -> None:
    """Empty the caches that have more entries than indexes of this size can have terms.

    Their objects lie between those of deleted documents, and would keep the allocator from returning that memory.
    """
    limit = index_bytes // TERM_BYTES
    if len(_shared) > limit:
        _shared.clear()
    if len(_shared_numbers) > limit:
        _shared_numbers.clear()
    if len(_singles) > limit:
        _singles.clear()
    forget_details(limit)
    forget_stems(limit)
