"""Caches that give equal small values of all indexes one object, which saves memory and cache misses."""

from typing import Final

from miniredis.modules.search.analysis.tokenizer import forget_stems
from miniredis.modules.search.base.object_sizes import TERM_BYTES
from miniredis.modules.search.index.doc_table import SortValue

_shared: Final[dict[bytes, bytes]] = {}
_MAX_SHARED: Final = 100_000
LONGEST_SHARED: Final = 32


def shared(text: bytes) -> bytes:
    """The same object for equal short texts: it is in the processor's cache when many documents are grouped."""
    if len(text) > LONGEST_SHARED:
        return text
    known = _shared.get(text)
    if known is not None:
        return known
    if len(_shared) >= _MAX_SHARED:
        _shared.clear()
    _shared[text] = text
    return text


_MAX_SHARED_TUPLES: Final = 10_000
_shared_tuples: Final[dict[SortValue, tuple[SortValue, ...]]] = {}


def shared_tuple(value: SortValue) -> tuple[SortValue, ...]:
    """Like `shared`, for the sort texts of a document that has only one."""
    found = _shared_tuples.get(value)
    if found is None:
        if len(_shared_tuples) >= _MAX_SHARED_TUPLES:
            _shared_tuples.clear()
        found = tuple([value])  # noqa: C409  # compiled code would make a new object of `(value,)` for each use
        if value and not (isinstance(value, bytes) and len(value) > LONGEST_SHARED):
            _shared_tuples[value] = found
    return found


def trim_caches(index_bytes: int) -> None:
    """Empty the caches that have more entries than indexes of this size can have terms.

    Their objects lie between those of deleted documents, and would keep the allocator from returning that memory.
    """
    limit = index_bytes // TERM_BYTES
    if len(_shared) > limit:
        _shared.clear()
    if len(_shared_tuples) > limit:
        _shared_tuples.clear()
    forget_stems(limit)
