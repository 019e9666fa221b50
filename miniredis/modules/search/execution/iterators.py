"""Iterators: each iterates over the documents that match a part of a query, by ascending document number.

`seek` moves to the first match from a number on; `current` is that match.  There an iterator also returns its part of
the score (see scoring.py), and the positions of its words.  Deleted documents may still be returned: the caller skips
them.

An iterator that passes many documents without finding a match stops when the `Budget` is used up.  `seek` then returns
a number before which nothing matches, and `current` differs from it; the caller refills the budget and goes on there.
"""

from bisect import bisect_left
from typing import Final

from mypy_extensions import i64

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.base.split_dict import SplitDict
from miniredis.modules.search.execution.document_searches import FoundDocuments
from miniredis.modules.search.execution.scoring import Scorable, Similarity, rounded_idf
from miniredis.modules.search.index.postings import PostingReader, Postings, positions_of

#: `current` after the last match.
PAST_END: Final = 1 << 60
#: The documents that iterators pass over in one step of a query.
WORK_AT_ONCE: Final = 2000


class Budget:
    """The number of documents that all iterators of a query may still pass over in this step."""

    def __init__(self) -> None:
        self.left: i64 = WORK_AT_ONCE


class DocIterator(Scorable):
    """Base of all iterators; this one matches nothing."""

    def __init__(self, weight: float) -> None:
        self.current: int = 0
        self.weight = weight

    def seek(self, target: int) -> int:
        """Move to the first match from `target` on; returns its number, or PAST_END.  See above for the budget."""
        self.current = PAST_END
        return PAST_END

    def estimate(self) -> int:
        """An upper limit for the number of matches."""
        return 0

    # -- at a match

    def score(self, similarity: Similarity) -> float:
        return similarity.condition(self.weight)

    def is_placed(self) -> bool:
        """Whether the match counts for distances between words; unions count even if they have no positions."""
        return False

    def positions(self) -> list[int]:
        """The positions of the words that score, in ascending order."""
        return []

    def all_positions(self) -> list[int]:
        """The same for SLOP and INORDER: with all words of a prefix or pattern, of which only one scores."""
        return self.positions()

    def lone_position(self) -> int:
        """The position of the match's only word; 0: see `positions`; -1: it does not count for distances."""
        return 0 if self.is_placed() else -1

    def add_distances(self, found: list[tuple[bytes, float]]) -> None:
        """Append the named distances of the vector ranges that take part in this match."""


class TermIterator(DocIterator):
    """Documents that have a word in one of the fields of `mask`."""

    def __init__(
        self, term: bytes, postings: Postings, mask: int, weight: float, documents: int, budget: Budget
    ) -> None:
        super().__init__(weight)
        self.term = term
        self.postings = postings
        self._budget = budget
        self._reader = PostingReader(postings)
        self.mask = mask
        self._count = postings.living
        self._documents = documents
        #: Computed for the first score, since many queries need none; -1 until then.
        self._idf: float = -1.0

    def seek(self, target: int) -> int:
        found = self._reader.seek(target)
        if self.mask != ALL_FIELDS:
            budget = self._budget
            while found >= 0 and not self._reader.mask() & self.mask:
                budget.left -= 1
                if budget.left < 0:
                    return found
                found = self._reader.seek(found + 1)
        if found < 0:
            found = PAST_END
        self.current = found
        return found

    def estimate(self) -> int:
        return self._count

    def frequency(self) -> int:
        """How often the document has the word, weighted by field."""
        return self._reader.frequency()

    def idf(self, similarity: Similarity) -> float:
        """The word's inverse document frequency; a query has only one similarity."""
        if self._idf < 0.0:
            self._idf = similarity.idf(self._documents, max(self._count, 1))
        return self._idf

    def snippet_weight(self) -> float:
        """What the word counts when SUMMARIZE chooses fragments: the IDF of TF-IDF, whatever the scorer."""
        return rounded_idf(self._documents, max(self._count, 1))

    def score(self, similarity: Similarity) -> float:
        return similarity.word(self.weight, self.idf(similarity), float(self._reader.frequency()))

    def is_placed(self) -> bool:
        return len(self._reader.detail()) > 2

    def lone_position(self) -> int:
        detail = self._reader.detail()
        if len(detail) == 3:
            return detail[2]
        return 0 if len(detail) > 3 else -1

    def positions(self) -> list[int]:
        return positions_of(self._reader.detail())


class ListIterator(DocIterator):
    """Documents from a list of numbers in ascending order, or from `marks`, which has a byte for each document."""

    def __init__(self, numbers: list[int], weight: float, marks: bytearray | None = None, count: int = 0) -> None:
        super().__init__(weight)
        self._numbers = numbers
        self._at: int = 0
        self.marks = marks
        self._count = count or len(numbers)

    def seek(self, target: int) -> int:
        if self.marks is not None:
            if target > self.current:
                found = self.marks.find(1, target)
                self.current = PAST_END if found < 0 else found
            return self.current
        at = self._at
        numbers = self._numbers
        if at < len(numbers) and numbers[at] < target:
            at += 1
            if at < len(numbers) and numbers[at] < target:
                at = bisect_left(numbers, target, at)
            self._at = at
        self.current = numbers[at] if at < len(numbers) else PAST_END
        return self.current

    def estimate(self) -> int:
        return self._count

    def listed(self) -> list[int]:
        """All numbers, if the iterator has no `marks`."""
        return self._numbers

    def set_numbers(self, numbers: list[int]) -> None:
        self._numbers = numbers


class GeoIterator(ListIterator):
    """Documents within a circle.  They count for distances between words."""

    def is_placed(self) -> bool:
        return True


class UnscoredIterator(ListIterator):
    """Documents found by a vector range, a shape or INKEYS: they add no score."""

    def score(self, similarity: Similarity) -> float:
        return 0.0


class VectorRangeIterator(UnscoredIterator):
    """Documents found by a vector range whose distances have a name."""

    def __init__(self, found: FoundDocuments, weight: float, name: bytes, distances: SplitDict) -> None:
        super().__init__(found.numbers(), weight, found.marks, found.count)
        self._name = name
        self._distances = distances

    def add_distances(self, found: list[tuple[bytes, float]]) -> None:
        found.append((self._name, self._distances.get(self.current)))


class MatchAllIterator(DocIterator):
    """All documents."""

    def __init__(self, last: int, weight: float) -> None:
        super().__init__(weight)
        self._last = last

    def seek(self, target: int) -> int:
        self.current = target if target <= self._last else PAST_END
        return self.current

    def estimate(self) -> int:
        return self._last

    def score(self, similarity: Similarity) -> float:
        return similarity.word(self.weight, 1.0, 1.0)


class NotIterator(DocIterator):
    """All documents that the child does not match."""

    def __init__(self, child: DocIterator, last: int, weight: float, budget: Budget) -> None:
        super().__init__(weight)
        self.child = child
        self._last = last
        self._budget = budget
        #: Nothing matches before this number.
        self._clear: int = 0

    def seek(self, target: int) -> int:
        child = self.child
        budget = self._budget
        if target < self._clear:
            target = self._clear
        while target <= self._last:
            if child.current < target and child.seek(target) != child.current:
                self._clear = target
                return target
            if child.current != target:
                self.current = target
                return target
            target += 1
            budget.left -= 1
            if budget.left < 0:
                self._clear = target
                return target
        self.current = PAST_END
        return PAST_END

    def estimate(self) -> int:
        return self._last

    def score(self, similarity: Similarity) -> float:
        return 0.0


class OptionalIterator(DocIterator):
    """All documents; only those that the child matches get a score."""

    def __init__(self, child: DocIterator, last: int, weight: float, documents: int) -> None:
        super().__init__(weight)
        self.child = child
        self._last = last
        self._documents = documents

    def seek(self, target: int) -> int:
        if target > self._last:
            self.current = PAST_END
            return PAST_END
        child = self.child
        if child.current < target and child.seek(target) != child.current:
            return target
        self.current = target
        return target

    def estimate(self) -> int:
        # Not the last number: intersections order their children by this, and some scores depend on the order.
        return self._documents

    def matches(self) -> bool:
        """Whether the child matches the current document."""
        return self.child.current == self.current

    def score(self, similarity: Similarity) -> float:
        return self.child.score(similarity) if self.matches() else 0.0

    def is_placed(self) -> bool:
        return self.matches() and self.child.is_placed()

    def positions(self) -> list[int]:
        return self.child.positions() if self.matches() else []

    def all_positions(self) -> list[int]:
        return self.child.all_positions() if self.matches() else []

    def word_distance(self) -> int:
        return self.child.word_distance() if self.matches() else 1

    def add_distances(self, found: list[tuple[bytes, float]]) -> None:
        if self.matches():
            self.child.add_distances(found)
