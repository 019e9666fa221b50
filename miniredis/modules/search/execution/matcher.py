"""Find and score the matches of a query in C.

The iterators of a query (`iterators.py`) become a plan, from which native/search/matching.h builds parts that do the
same many times as fast.  They count the matches and return only those that can be in the top k.  The iterators are
then moved only to documents of which more is wanted, such as the distance between the words.  Without C, and for the
few kinds of iterators that have no plan, the iterators find all matches.
"""

import math
from array import array
from collections.abc import Callable
from enum import IntEnum
from typing import Final, Protocol

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.execution.combined_iterators import IntersectionIterator, TermSetIterator, UnionIterator
from miniredis.modules.search.execution.iterators import (
    DocIterator,
    ListIterator,
    MatchAllIterator,
    NotIterator,
    OptionalIterator,
    TermIterator,
)
from miniredis.modules.search.execution.scoring import Scorer, Similarity
from miniredis.modules.search.execution.word_forms import FormsIterator
from miniredis.modules.search.index.doc_table import DocTable
from miniredis.modules.search.index.form_counts import FormCount
from miniredis.native import from_native

#: The work of one step, in which a byte of postings counts 1 and a match about 20: less than half a millisecond.
WORK_AT_ONCE: Final = 300_000
#: A query with more words, those of its prefixes included, would take too long for the first match.
MAX_WORDS: Final = 1000
#: Masks with more fields, and larger slops, do not fit in a number of 64 bits.
MAX_BITS: Final = 63
#: Values of `wanted`: only count the matches; return all that are not too low.
NONE_WANTED: Final = -1
ALL_WANTED: Final = 0


class Kind(IntEnum):
    """The kinds of parts, by their numbers in C."""

    WORD = 0
    LISTED = 1
    MARKED = 2
    EVERY = 3
    NOT = 4
    OPTIONAL = 5
    UNION = 6
    #: A union in which only the first matching child scores.
    FIRST_OF = 7
    INTERSECTION = 8
    PHRASE = 9
    #: Words that score as one.
    FORMS = 10


class Formula(IntEnum):
    """The formulas of scoring.py that C repeats, by their numbers there."""

    NO_SCORES = 0
    TFIDF = 1
    BM25 = 2


#: A part: its kind; its weight, or the score of listed and marked documents; its postings, numbers, marks or children;
#: the fields of a word (0: all), the slop of a phrase or the number of disjoint forms; the IDF of a word.  A form with
#: gains has the pair of its postings and these.
type Plan = tuple[Kind, float, object, int, float]


class NativeMatcher(Protocol):
    def run(
        self,
        first: int,
        last: int,
        work: int,
        most: int,
        wanted: int,
        too_low: float,
        keeps_ties: bool,
        column: list[array[float] | None] | None,
        sign: float,
        numbers: list[int],
        values: list[float] | None,
        /,
    ) -> tuple[int, int]:
        """Pass the matches from `first` to `last`, until the work is done or `most` were not too low.

        The value of a match is that in `column` times `sign`, or else its score.  It is too low if it is at most
        `too_low`, or the lowest of the `wanted` highest ones before it; with `keeps_ties` only if it is lower.  What is
        not a number is never too low.  Appends the others to `numbers` and `values`, in the order of the documents.
        Returns the number at which to go on, and the count of all matches that it has passed.
        """

    def mark(self, first: int, last: int, work: int, bits: bytearray, /) -> tuple[int, int]:
        """Like `run`, but set the bit of each match; `bits` has whole words of 64."""

    def tally(self, first: int, last: int, work: int, /) -> tuple[int, int, int, bool]:
        """Like `run` for a plan of `Kind.FORMS`; returns the number at which to go on, and those of `FormCount`."""


class NativeQueries:
    """The function of native/search/postings.c that makes a matcher."""

    def __init__(self) -> None:
        self.new_matcher: Callable[..., NativeMatcher] | None = from_native("postings", "new_matcher", None)


native: Final = NativeQueries()


class Planning:
    """Makes the plan of one query."""

    def __init__(self, similarity: Similarity) -> None:
        self._similarity = similarity
        self._words: int = 0
        self.term_sets: list[TermSetIterator] = []

    def plan(self, iterator: DocIterator) -> object:
        """The `Plan` of an iterator that has not moved yet; None if it has none."""
        weight = iterator.weight
        if isinstance(iterator, TermIterator):
            self._words += 1
            mask = 0 if iterator.mask == ALL_FIELDS else iterator.mask
            if self._words > MAX_WORDS or mask >> MAX_BITS:
                return None
            return (Kind.WORD, weight, iterator.postings, mask, iterator.idf(self._similarity))
        if isinstance(iterator, FormsIterator):
            return self._forms(iterator)
        if isinstance(iterator, UnionIterator):
            return self._parent(Kind.FIRST_OF if iterator.first_only else Kind.UNION, weight, iterator.children, 0)
        if isinstance(iterator, IntersectionIterator):
            return self._intersection(iterator)
        if isinstance(iterator, TermSetIterator):
            self.term_sets.append(iterator)
            return self._parent(Kind.FIRST_OF, weight, [*iterator.words], 0)
        if isinstance(iterator, ListIterator):
            score = iterator.score(self._similarity)
            if iterator.marks is None:
                return (Kind.LISTED, score, iterator.listed(), 0, 0.0)
            return (Kind.MARKED, score, iterator.marks, 0, 0.0)
        if isinstance(iterator, MatchAllIterator):
            return (Kind.EVERY, weight, None, 0, 0.0)
        if isinstance(iterator, NotIterator):
            return self._parent(Kind.NOT, weight, [iterator.child], 0)
        if isinstance(iterator, OptionalIterator):
            return self._parent(Kind.OPTIONAL, weight, [iterator.child], 0)
        return (Kind.LISTED, 0.0, [], 0, 0.0) if type(iterator) is DocIterator else None

    def _forms(self, iterator: FormsIterator) -> object:
        self._words += len(iterator.forms)
        if self._words > MAX_WORDS:
            return None
        idf = iterator.idf(self._similarity)
        plans: list[object] = []
        for form in iterator.forms:
            mask = 0 if form.mask == ALL_FIELDS else form.mask
            if mask >> MAX_BITS or len(form.gains) > MAX_BITS:
                return None
            content: object = (form.postings, form.gains) if form.gains else form.postings
            plans.append((Kind.WORD, 1.0, content, mask, idf))
        return (Kind.FORMS, iterator.weight, plans, iterator.disjoint, idf)

    def _intersection(self, iterator: IntersectionIterator) -> object:
        if iterator.slop < 0:
            return self._parent(Kind.INTERSECTION, iterator.weight, iterator.children, 0)
        # Only the iterator compares the positions of unions, and of words in any order.
        words = [child for child in iterator.children if isinstance(child, TermIterator)]
        if not iterator.in_order or len(words) < len(iterator.children) or iterator.slop >> MAX_BITS:
            return None
        return self._parent(Kind.PHRASE, iterator.weight, iterator.children, iterator.slop)

    def _parent(self, kind: Kind, weight: float, children: list[DocIterator], slop: int) -> object:
        plans: list[object] = []
        for child in children:
            plan = self.plan(child)
            if plan is None:
                return None
            plans.append(plan)
        return (kind, weight, plans, slop, 0.0) if plans else None


class Matcher:
    """The matches of a query by ascending number; each call does a limited amount of work."""

    def __init__(self, in_c: NativeMatcher, last: int, has_scores: bool, is_exact: bool) -> None:
        self._in_c = in_c
        self._last = last
        #: Whether `scores` are at least those of the documents, and whether they are equal to them.
        self.has_scores = has_scores
        self.is_exact = is_exact
        self.next_number: int = 1
        #: The results of the last call: how many matches it passed, and those that it selected.
        self.count: int = 0
        self.numbers: list[int] = []
        self.scores: list[float] = []

    def is_over(self) -> bool:
        return self.next_number > self._last

    def take(self, most: int) -> None:
        """Select up to `most` next matches, without scores."""
        self._run(most, ALL_WANTED, math.nan, None, 1.0, None, keeps_ties=True)

    def mark(self, bits: bytearray) -> None:
        """Set the bits of the next matches."""
        self.next_number, self.count = self._in_c.mark(self.next_number, self._last, WORK_AT_ONCE, bits)

    def tally(self, count: FormCount) -> None:
        """Count the next matches of a `FormsIterator`."""
        following, documents, occurrences, overlaps = self._in_c.tally(self.next_number, self._last, WORK_AT_ONCE)
        self.next_number = following
        count.documents += documents
        count.occurrences += occurrences
        count.needs_overlapping = count.needs_overlapping or overlaps

    def take_scored(self, most: int) -> None:
        self._run(most, ALL_WANTED, math.nan, None, 1.0, [], keeps_ties=True)

    def take_best(self, most: int, wanted: int, too_low: float, keeps_ties: bool) -> None:
        """Select up to `most` next matches that score above `too_low` and may be among the `wanted` best."""
        if not wanted:
            self._run(most, NONE_WANTED, too_low, None, 1.0, None, keeps_ties)
        else:
            self._run(most, wanted if self.is_exact else ALL_WANTED, too_low, None, 1.0, [], keeps_ties)

    def take_first(
        self, most: int, wanted: int, too_low: float, column: list[array[float] | None], sign: float, keeps_ties: bool
    ) -> None:
        """Like `take_best`, but by the values of a column times `sign`; selects all matches that have none, too."""
        self._run(most, wanted or NONE_WANTED, too_low, column, sign, None, keeps_ties)

    def _run(
        self,
        most: int,
        wanted: int,
        too_low: float,
        column: list[array[float] | None] | None,
        sign: float,
        scores: list[float] | None,
        keeps_ties: bool,
    ) -> None:
        self.numbers = []
        if scores is not None:
            self.scores = scores
        wanted = min(wanted, self._last + 1)
        self.next_number, self.count = self._in_c.run(
            self.next_number,
            self._last,
            WORK_AT_ONCE,
            most,
            wanted,
            too_low,
            keeps_ties,
            column,
            sign,
            self.numbers,
            scores,
        )

    def score_of(self, number: int) -> float | None:
        """The score of one document; None if it does not match.  This is faster for ascending numbers."""
        scores: list[float] = []
        keeps_ties = True
        self._in_c.run(number, number, WORK_AT_ONCE, 1, ALL_WANTED, math.nan, keeps_ties, None, 1.0, [], scores)
        return scores[0] if scores else None


def matcher_of(
    iterator: DocIterator, similarity: Similarity, documents: DocTable, last: int, marks: bytearray | None = None
) -> Matcher | None:
    """The matcher of an iterator that has not moved or collected yet; None if there is none.

    With `marks` it passes only the documents that are marked there.
    """
    new_matcher = native.new_matcher
    if new_matcher is None or not last:
        return None
    planning = Planning(similarity)
    plan = planning.plan(iterator)
    if plan is None:
        return None
    if marks is not None:
        parts: list[object] = [plan, (Kind.MARKED, 0.0, marks, 0, 0.0)]
        plan = (Kind.INTERSECTION, 1.0, parts, 0, 0.0)
    scorer = similarity.scorer
    formula = Formula.NO_SCORES
    if scorer is Scorer.BM25_STANDARD:
        formula = Formula.BM25
    elif scorer is Scorer.TFIDF or scorer is Scorer.TFIDF_DOCNORM:
        formula = Formula.TFIDF
    has_scores = formula is not Formula.NO_SCORES
    if has_scores:
        for term_set in planning.term_sets:
            term_set.skip_collecting()
    lengths = documents.plain_lengths if similarity.is_plain else documents.lengths
    norms = documents.max_frequencies if scorer is Scorer.TFIDF else lengths
    average = similarity.average_length
    in_c = new_matcher(plan, formula, average, documents.alive, documents.scores, norms, documents.limits)
    # TF-IDF is divided by the distance between the words, which only the iterators know.
    is_exact = formula is Formula.BM25 or (has_scores and isinstance(iterator, (TermIterator, ListIterator)))
    return Matcher(in_c, last, has_scores, is_exact)
