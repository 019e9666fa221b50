"""The options of a query besides its text: scorer, slop, and limits for affixes."""

from collections.abc import Callable

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.execution.scoring import Scorer
from miniredis.modules.search.index.scope import Scope


class Options:
    """The options of one query."""

    def __init__(self) -> None:
        #: A bit for each text field that may match (INFIELDS).
        self.mask: int = ALL_FIELDS
        #: The highest number of words between those of the query; -1: no limit.
        self.slop: int = -1
        self.in_order = False
        self.scorer = Scorer.BM25_STANDARD
        self.payload: bytes = b""
        #: Times each part of the query, for FT.PROFILE.
        self.clock_ns: Callable[[], int] | None = None
        #: The highest number of terms that an affix, a pattern or a fuzzy word expands to, and the shortest affix.
        self.max_expansions: int = 200
        self.min_affix: int = 2
        #: Set while the query runs, if an affix or a pattern matches more terms than that.
        self.has_more_expansions = False
        self.tanh_factor: int = 4
        #: Whether a matching tag adds to the score; in FT.HYBRID it does not.
        self.scores_tags = True
        #: Whether a fuzzy word can match an empty text; dialect 1 knows none.
        self.finds_empty = True
        #: None: all documents.
        self.scope: Scope | None = None

    def lacks_documents(self) -> bool:
        return self.scope is not None and self.scope.lacks_documents

    def limited(self, terms: list[bytes]) -> list[bytes]:
        """The terms that an affix or a pattern may expand to."""
        if len(terms) <= self.max_expansions:
            return terms
        self.has_more_expansions = True
        return terms[: self.max_expansions]
