"""FT.HYBRID: merge the documents found by text and by vector into one ranking.

The default is reciprocal rank fusion: Cormack, Clarke and Büttcher, "Reciprocal rank fusion outperforms Condorcet and
individual rank learning methods" (2009).  A document scores 1 / (60 + rank) in each ranking.  Departure: only the first
WINDOW ranks count.  LINEAR adds the weighted scores instead.
"""

from typing import Final

from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.sorted_runs import MERGED_AT_ONCE, sort_in_steps
from miniredis.modules.search.base.split_dict import SplitDict
from miniredis.modules.search.index.doc_table import Document

RANK_CONSTANT: Final = 60.0
WINDOW: Final = 20
TEXT_SHARE: Final = 0.3
VECTOR_SHARE: Final = 0.7


class BranchHit:
    """A document that one of the two searches found."""

    def __init__(self, score: float, document: Document, explanation: object = None) -> None:
        self.score = score
        self.document = document
        #: The explanation of the score, if it was requested.
        self.explanation = explanation


class FusedHit:
    """A document with its result in each search; None if that search did not find it."""

    def __init__(self, document: Document) -> None:
        self.document = document
        self.text: BranchHit | None = None
        self.vector: BranchHit | None = None
        #: The ranks in the two searches, from 1 on; 0: not found.
        self.text_rank: int = 0
        self.vector_rank: int = 0
        self.score: float = 0.0


class Fusion:
    """How two rankings are merged: reciprocal rank fusion (RRF), or the weighted sum of scores (LINEAR)."""

    def __init__(self) -> None:
        self.is_linear = False
        self.constant: float = RANK_CONSTANT
        self.window: int = WINDOW
        self.text_share: float = TEXT_SHARE
        self.vector_share: float = VECTOR_SHARE

    def fuse(self, texts: list[BranchHit], vectors: list[BranchHit], by_score: bool, result: list[FusedHit]) -> Steps:
        """Merge two rankings into `result`.

        The order is that of the document numbers, or with `by_score` only for equal scores.
        """
        known = SplitDict()
        for half in (texts, vectors):
            for rank in range(1, min(len(half), self.window) + 1):
                found = half[rank - 1]
                fused = known.get(found.document.number)
                if fused is None:
                    fused = FusedHit(found.document)
                    known.put(found.document.number, fused)
                    result.append(fused)
                self._add(fused, found, rank, half is texts)
                if rank % MERGED_AT_ONCE == 0:
                    yield
        yield from sort_in_steps(result, _order if by_score else _number)

    def _add(self, fused: FusedHit, found: BranchHit, rank: int, is_text: bool) -> None:
        if is_text:
            fused.text, fused.text_rank = found, rank
        else:
            fused.vector, fused.vector_rank = found, rank
        share = self.text_share if is_text else self.vector_share
        fused.score += share * found.score if self.is_linear else 1.0 / (self.constant + rank)


def _number(fused: FusedHit) -> int:
    return fused.document.number


def _order(fused: FusedHit) -> tuple[float, int]:
    return (-fused.score, fused.document.number)


def vector_score(metric: bytes, distance: float) -> float:
    """Convert a distance to a score: the nearer, the higher.  With L2 and COSINE it is between 0 and 1."""
    if metric == b"L2":
        return 1.0 / (1.0 + distance)
    return (2.0 - distance) / 2.0
