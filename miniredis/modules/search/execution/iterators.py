"""Iterators: each iterates over the documents that match a part of a query, by ascending document number.

`seek` moves to the first match from a number on; `current` is that match.  There an iterator also returns its part of
the score for each scorer, and the positions of its words.  Deleted documents may still be returned: the caller skips
them.

An iterator that passes many documents without finding a match stops when the `Budget` is used up.  `seek` then returns
a number before which nothing matches, and `current` differs from it; the caller refills the budget and goes on there.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from struct import Struct
from typing import Final

from mypy_extensions import i64

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.index.postings import (
    PostingList,
    PostingReader,
    Postings,
    frequency_of,
    mask_of,
    positions_of,
)

#: `current` after the last match.
PAST_END: Final = 1 << 60
#: The documents that iterators pass over in one step of a query.
WORK_AT_ONCE: Final = 2000

# BM25 constants: b of the older scorer, and b of BM25STD.
OLD_B: Final = 0.5
B: Final = 0.75
#: 1.2 in single precision, as RediSearch has it, so that scores agree to the last digit.
K1: Final = 1.2000000476837158


_SINGLE: Final = Struct("f")


def single(number: float) -> float:
    """Round a number to single precision."""
    try:
        rounded: float = _SINGLE.unpack(_SINGLE.pack(number))[0]
    except OverflowError:
        return math.copysign(math.inf, number)
    return rounded


class Budget:
    """The number of documents that all iterators of a query may still pass over in this step."""

    def __init__(self) -> None:
        self.left: i64 = WORK_AT_ONCE


class Measure:
    """The values that BM25 needs besides the match: the length of the document and the average length."""

    def __init__(self, average_length: float) -> None:
        self.average_length = average_length
        self.length: int = 0


class DocIterator:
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

    def tfidf(self) -> float:
        """The weighted frequency of the term, times its inverse document frequency."""
        return self.weight

    def bm25(self, measure: Measure) -> float:
        return self.weight / (1.0 + K1 * (1.0 - OLD_B + OLD_B * measure.average_length))

    def bm25_standard(self, measure: Measure) -> float:
        return 0.0

    def disjunction(self) -> float:
        """The score for DISMAX: weighted frequencies, of which a union counts the highest."""
        return self.weight

    def is_placed(self) -> bool:
        """Whether the match counts for distances between words; unions count even if they have no positions."""
        return False

    def positions(self) -> list[int]:
        """The positions of the matching words, in ascending order."""
        return []

    def lone_position(self) -> int:
        """The position of the match's only word; 0: see `positions`; -1: it does not count for distances."""
        return 0 if self.is_placed() else -1

    def spread(self) -> int:
        """The distance between the matching words; some scorers divide by it."""
        return 1


class TermIterator(DocIterator):
    """Documents that have a word in one of the fields of `mask`."""

    def __init__(
        self, term: bytes, postings: Postings, mask: int, weight: float, documents: int, budget: Budget
    ) -> None:
        super().__init__(weight)
        self.term = term
        self._postings = postings
        self._budget = budget
        self._reader = PostingReader(postings)
        self.mask = mask
        self._count = postings.living
        count = max(postings.living, 1)
        #: Inverse document frequency for TFIDF and BM25: a binary logarithm, rounded down.
        self.idf: float = float(math.frexp(1.0 + (documents + 1) / count)[1] - 1)
        rarity = single((max(documents, count) - count + 0.5) / (count + 0.5))
        self.bm25_idf: float = math.log(single(1.0 + rarity))

    def seek(self, target: int) -> int:
        found = self._reader.seek(target)
        if self.mask != ALL_FIELDS:
            budget = self._budget
            while found >= 0 and not mask_of(self._reader.detail()) & self.mask:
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
        return frequency_of(self._reader.detail())

    def lists(self) -> list[PostingList]:
        """All matches in lists; does not move the iterator."""
        return self._postings.lists(self.mask)

    def tfidf(self) -> float:
        return self.weight * frequency_of(self._reader.detail()) * self.idf

    def bm25(self, measure: Measure) -> float:
        frequency = float(frequency_of(self._reader.detail()))
        lengths = 1.0 - OLD_B + OLD_B * measure.average_length
        return self.weight * self.idf * frequency / (frequency + K1 * lengths)

    def bm25_standard(self, measure: Measure) -> float:
        frequency = float(frequency_of(self._reader.detail()))
        lengths = 1.0 - B + B * measure.length / measure.average_length
        return self.weight * self.bm25_idf * frequency * (K1 + 1.0) / (frequency + K1 * lengths)

    def disjunction(self) -> float:
        return self.weight * frequency_of(self._reader.detail())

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

    def tfidf(self) -> float:
        return 0.0

    def bm25(self, measure: Measure) -> float:
        return 0.0

    def disjunction(self) -> float:
        return 0.0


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

    def bm25_standard(self, measure: Measure) -> float:
        return self.weight * (K1 + 1.0) / (1.0 + K1 * (1.0 - B + B * measure.length / measure.average_length))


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

    def tfidf(self) -> float:
        return 0.0

    def bm25(self, measure: Measure) -> float:
        return 0.0

    def disjunction(self) -> float:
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

    def tfidf(self) -> float:
        return self.child.tfidf() if self.matches() else 0.0

    def bm25(self, measure: Measure) -> float:
        return self.child.bm25(measure) if self.matches() else 0.0

    def bm25_standard(self, measure: Measure) -> float:
        return self.child.bm25_standard(measure) if self.matches() else 0.0

    def disjunction(self) -> float:
        return self.child.disjunction() if self.matches() else 0.0

    def is_placed(self) -> bool:
        return self.matches() and self.child.is_placed()

    def positions(self) -> list[int]:
        return self.child.positions()

    def spread(self) -> int:
        return self.child.spread() if self.matches() else 1
