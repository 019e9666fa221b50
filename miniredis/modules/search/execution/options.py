"""The options of a query besides its text: scorer, slop, and limits for affixes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.modules.search.base.ast import ALL_FIELDS

# Scorers.
TFIDF: Final = 0
TFIDF_DOCNORM: Final = 1
BM25: Final = 2
BM25_STANDARD: Final = 3
DISMAX: Final = 4
DOCSCORE: Final = 5
HAMMING: Final = 6

SCORERS: Final = {
    b"TFIDF": TFIDF,
    b"TFIDF.DOCNORM": TFIDF_DOCNORM,
    b"BM25": BM25,
    b"BM25STD": BM25_STANDARD,
    b"DISMAX": DISMAX,
    b"DOCSCORE": DOCSCORE,
    b"HAMMING": HAMMING,
}


class Options:
    """The options of one query."""

    def __init__(self) -> None:
        #: A bit for each text field that may match (INFIELDS).
        self.mask: int = ALL_FIELDS
        #: The highest number of words between those of the query; -1: no limit.
        self.slop: int = -1
        self.in_order = False
        self.scorer: int = BM25_STANDARD
        self.payload: bytes = b""
        #: Times each part of the query, for FT.PROFILE.
        self.clock_ns: Callable[[], int] | None = None
        #: The highest number of terms that an affix, a pattern or a fuzzy word expands to, and the shortest affix.
        self.max_expansions: int = 200
        self.min_affix: int = 2
