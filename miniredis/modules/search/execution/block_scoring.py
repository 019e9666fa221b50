"""Find and score the matches of a query among all documents of a page at once.

An iterator (`iterators.py`) moves from match to match.  For a query with many matches that takes long, so the functions
in native/search/block_scoring.c go through the postings of each word in a simple loop.  They count the matches and
return the few documents that can be in the top k; the iterator then moves only to those.

Each part of a query marks its matches in an array with a byte for each document of the page, and adds its scores in
another one.  In an intersection a mark counts the children that match so far.  Without a `Similarity` there are no
scores.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from enum import IntEnum
from typing import Any, Final, TypeAlias

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.base.doc_sets import Numbers
from miniredis.modules.search.execution.combined_iterators import IntersectionIterator, TermSetIterator, UnionIterator
from miniredis.modules.search.execution.iterators import (
    DocIterator,
    ListIterator,
    MatchAllIterator,
    NotIterator,
    OptionalIterator,
    TermIterator,
)
from miniredis.modules.search.execution.scoring import Bm25, ScaledBm25, Scorer, Similarity, TfIdf
from miniredis.modules.search.index.doc_table import EMPTY, PAGE, DocTable, PageStats
from miniredis.modules.search.index.postings import PostingList
from miniredis.native import from_native, native_module


class Formula(IntEnum):
    """The formulas of scoring.py that `word_score` in C repeats, by their numbers there."""

    #: Each match scores the weight.
    CONSTANT = 0
    TFIDF = 1
    BM25_STANDARD = 2


# How a child joins its parent.  Place 1 and up: it is this child of an intersection.
FIRST: Final = -1  # only the first child that matches scores
EACH: Final = 0
# The last argument of `add_marked`: which documents of a child match.
MARKED: Final = False
UNMARKED: Final = True
#: An intersection of more children cannot count them in a byte.
MAX_CHILDREN: Final = 250
#: A prefix with more words is scored by its iterator: each word takes time for each page, even without a match.
MAX_WORDS: Final = 32
#: Masks with more fields do not fit in a number of 64 bits.
MAX_FIELDS: Final = 63
#: More documents than this would push each other out of the processor's cache.
MAX_PREFETCHED: Final = 1000

Scores: TypeAlias = "array[float] | None"
_ONES: Final = array("d", [1.0]) * PAGE


class NativeFunctions:
    """The functions of native/search/block_scoring.c."""

    def __init__(self) -> None:
        #: Whether the module was compiled.
        self.is_built: bool = native_module("block_scoring") is not None
        self.add_postings: Callable[..., int] = from_native("block_scoring", "add_postings", _missing)
        self.add_marked: Callable[..., None] = from_native("block_scoring", "add_marked", _missing)
        self.keep_phrases: Callable[..., None] = from_native("block_scoring", "keep_phrases", _missing)
        self.clear: Callable[..., None] = from_native("block_scoring", "clear", _missing)
        self.select_best: Callable[..., tuple[int, int]] = from_native("block_scoring", "select_best", _missing)
        self.prefetch: Callable[..., None] = from_native("block_scoring", "prefetch", _missing)


def _missing(*_: object) -> Any:
    raise NotImplementedError


native: Final = NativeFunctions()


class Page:
    """The documents of one page, from number `start` on."""

    def __init__(self, start: int, stats: PageStats) -> None:
        self.start = start
        self.stats = stats


def _weighing(similarity: Similarity | None, weight: float, idf: float) -> tuple[Formula, float, float, float]:
    """What `add_postings` needs to score a word: the formula, the weight, the IDF and the average length."""
    if similarity is None:
        return Formula.CONSTANT, weight, 1.0, 1.0
    formula = Formula.BM25_STANDARD if isinstance(similarity, Bm25) else Formula.TFIDF
    return formula, weight, idf, similarity.average_length


class BlockScorer:
    """A part of a query; this one matches nothing."""

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        """Mark the matches of a page and add their scores.  Pages must ascend."""


class TermScorer(BlockScorer):
    """The documents with a word."""

    def __init__(self, iterator: TermIterator, similarity: Similarity | None) -> None:
        self._lists: list[PostingList] = iterator.lists()
        self._list: int = 0
        self._at: int = 0
        #: No posting that is still to be read has a lower document number.
        self._next: int = 0
        self._mask: int = 0 if iterator.mask == ALL_FIELDS else iterator.mask
        self._weighing = _weighing(similarity, iterator.weight, 1.0 if similarity is None else iterator.idf(similarity))
        #: In a phrase: the details of the match for each document of the page, with its positions.
        self.notes: list[bytes | None] | None = None

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        lengths = page.stats.lengths
        while self._next < page.start + PAGE and self._list < len(self._lists):
            each = self._lists[self._list]
            numbers: Numbers = each.numbers
            at, mask, weighing = self._at, self._mask, self._weighing
            self._at = native.add_postings(
                marks, scores, page.start, numbers, each.details, at, mask, way, weighing, lengths, self.notes
            )
            if self._at < len(numbers):
                self._next = numbers[self._at]
            else:
                self._list += 1
                self._at = 0


class ConstantScorer(BlockScorer):
    """Documents that were found beforehand.  They all have the same score."""

    def __init__(self, iterator: ListIterator, score: float) -> None:
        self._numbers = iterator.listed()
        self._marks = iterator.marks
        self._at: int = 0
        self._score = score
        self._weighing = _weighing(None, score, 1.0)

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        start = page.start
        lengths = page.stats.lengths
        if self._marks is not None:
            own = self._marks[start : start + PAGE]
            native.add_marked(marks, scores, own, 1, None, self._score, way, MARKED)
        else:
            self._at = native.add_postings(
                marks, scores, start, self._numbers, None, self._at, 0, way, self._weighing, lengths, None
            )


class MatchAllScorer(BlockScorer):
    """All documents."""

    def __init__(self, similarity: Similarity | None, weight: float) -> None:
        self._weighing = _weighing(similarity, weight, 1.0)

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        lengths = page.stats.lengths
        native.add_postings(marks, scores, page.start, None, None, 0, 0, way, self._weighing, lengths, None)


class CombinedScorer(BlockScorer):
    """A union, or an intersection if `way` is 1."""

    def __init__(self, children: list[BlockScorer], weight: float, way: int, has_scores: bool) -> None:
        self._children = children
        self._way = way
        self.weight = weight
        self.marks = bytearray(PAGE)
        self.scores: Scores = array("d", bytes(8 * PAGE)) if has_scores else None
        #: The mark of the matches.
        self.mark: int = len(children) if way > 0 else 1

    def fill(self, page: Page) -> None:
        """Find the matches of a page."""
        native.clear(self.marks, self.scores)
        way = self._way
        for child in self._children:
            child.add(page, self.marks, self.scores, way)
            if way > 0:
                way += 1

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        self.fill(page)
        native.add_marked(marks, scores, self.marks, self.mark, self.scores, self.weight, way, MARKED)


class PhraseScorer(CombinedScorer):
    """Words in order with at most `slop` others in between."""

    def __init__(self, words: list[TermScorer], weight: float, slop: int, has_scores: bool) -> None:
        children: list[BlockScorer] = []
        children += words
        super().__init__(children, weight, 1, has_scores)
        self._slop = slop
        self._notes: list[list[bytes | None]] = []
        for word in words:
            word.notes = [None] * PAGE
            self._notes.append(word.notes)

    def fill(self, page: Page) -> None:
        super().fill(page)
        native.keep_phrases(self.marks, self.mark, self._notes, self._slop)


class NotScorer(BlockScorer):
    """All documents that the child does not match."""

    def __init__(self, child: BlockScorer) -> None:
        self._child = CombinedScorer([child], 1.0, EACH, has_scores=False)

    def add(self, page: Page, marks: bytearray, scores: Scores, way: int) -> None:
        self._child.fill(page)
        native.add_marked(marks, scores, self._child.marks, 1, None, 0.0, way, UNMARKED)


def block_scorer_of(iterator: DocIterator, similarity: Similarity | None) -> BlockScorer | None:
    """The scorer that matches the same documents as an iterator; None if this kind of iterator has none."""
    if isinstance(iterator, TermIterator):
        is_fit = iterator.mask == ALL_FIELDS or iterator.mask >> MAX_FIELDS == 0
        return TermScorer(iterator, similarity) if is_fit else None
    if isinstance(iterator, (UnionIterator, IntersectionIterator)):
        return _combined_scorer(iterator, similarity)
    if isinstance(iterator, ListIterator):
        if similarity is None:
            return ConstantScorer(iterator, 0.0)
        if isinstance(iterator, TermSetIterator):
            words = _block_scorers_of([*iterator.words], similarity) if len(iterator.words) <= MAX_WORDS else None
            return None if words is None else CombinedScorer(words, iterator.weight, FIRST, has_scores=True)
        return ConstantScorer(iterator, iterator.score(similarity))
    if isinstance(iterator, MatchAllIterator):
        return MatchAllScorer(similarity, iterator.weight)
    if isinstance(iterator, NotIterator):
        child = block_scorer_of(iterator.child, None)
        return None if child is None else NotScorer(child)
    if isinstance(iterator, OptionalIterator):
        child = block_scorer_of(iterator.child, similarity)
        every = MatchAllScorer(None, 0.0)
        return None if child is None else CombinedScorer([every, child], 1.0, EACH, similarity is not None)
    return BlockScorer() if type(iterator) is DocIterator else None


def _block_scorers_of(iterators: list[DocIterator], similarity: Similarity | None) -> list[BlockScorer] | None:
    parts: list[BlockScorer] = []
    for iterator in iterators:
        part = block_scorer_of(iterator, similarity)
        if part is None:
            return None
        parts.append(part)
    return parts


def _combined_scorer(
    iterator: UnionIterator | IntersectionIterator, similarity: Similarity | None
) -> CombinedScorer | None:
    way = EACH
    if isinstance(iterator, IntersectionIterator):
        way = 1
        if len(iterator.children) > MAX_CHILDREN:
            return None
    elif iterator.first_only:
        way = FIRST
    parts = _block_scorers_of(iterator.children, similarity)
    if parts is None:
        return None
    if isinstance(iterator, IntersectionIterator) and iterator.slop >= 0:
        words = [part for part in parts if isinstance(part, TermScorer)]
        # Only the iterator compares the positions of unions, and of words in any order.
        if not iterator.in_order or len(words) < len(parts):
            return None
        return PhraseScorer(words, iterator.weight, iterator.slop, similarity is not None)
    return CombinedScorer(parts, iterator.weight, way, similarity is not None)


class BlockMatches:
    """The matches of a query, page by page."""

    def __init__(self, root: BlockScorer, similarity: Similarity | None, documents: DocTable) -> None:
        self._root = (
            root if isinstance(root, CombinedScorer) else CombinedScorer([root], 1.0, EACH, similarity is not None)
        )
        self._scorer = None if similarity is None else similarity.scorer
        self._documents = documents
        self._last = documents.last_number
        self._page: Page | None = None
        #: The number of matches that the last call passed, and the document number at which the next one goes on.
        self.count: int = 0
        self.next_number: int = 1

    def best(self, number: int, too_low: float, limit: int, most: int) -> list[int]:
        """Of the next `limit` matches from `number` on, all of one page, up to `most` with a score above `too_low`.

        Scores do not include the distance between words, which can only lower them.  Without a scorer: all matches.
        """
        number = self._skip_empty(number)
        stats = self._open_page(number).stats
        norms: Scores = None
        if self._scorer is Scorer.TFIDF:
            norms = stats.max_frequencies
        elif self._scorer is Scorer.TFIDF_DOCNORM:
            norms = stats.lengths
        return self._select(number, self._root.scores, self._root.weight, stats.scores, norms, too_low, limit, most)

    def first(
        self, number: int, sort_number: int, descends: bool, too_low: float | None, limit: int, most: int
    ) -> list[int]:
        """Like `best`, but the values of a SORTABLE field are the scores, or if not `descends`, their negatives.

        All matches whose value is not a number are returned, too, and without `too_low` all matches.
        """
        number = self._skip_empty(number)
        sort_values = self._open_page(number).stats.sort_values.get(sort_number)
        if too_low is None or sort_values is None:
            return self._select(number, None, 1.0, _ONES, None, 0.0, limit, most)
        sign = 1.0 if descends else -1.0
        return self._select(number, sort_values, sign, _ONES, None, too_low, limit, most)

    def _skip_empty(self, number: int) -> int:
        """The first number from `number` on whose page has documents; the last page always counts."""
        stats = self._documents.stats
        page = number // PAGE
        last = self._last // PAGE
        while page < last and stats[page] is EMPTY:
            page += 1
            number = page * PAGE
        return number

    def _open_page(self, number: int) -> Page:
        """Find the matches of the page of a document."""
        start = number - number % PAGE
        page = self._page
        if page is None or page.start != start:
            page = Page(start, self._documents.stats[start // PAGE])
            self._page = page
            self._root.fill(page)
        return page

    def _select(
        self,
        number: int,
        scores: Scores,
        weight: float,
        document_scores: Scores,
        norms: Scores,
        too_low: float,
        limit: int,
        most: int,
    ) -> list[int]:
        found: list[int] = []
        marks, mark = self._root.marks, self._root.mark
        alive = self._documents.alive
        start = number - number % PAGE
        at = number - start
        end = min(PAGE, self._last + 1 - start)
        at, self.count = native.select_best(
            marks, mark, scores, weight, start, at, end, alive, document_scores, norms, too_low, limit, most, found
        )
        self.next_number = start + at
        return found


def prefetch_matches(iterator: DocIterator, documents: DocTable) -> None:
    """Load the documents of a word or a small union of words into the processor's cache, all at the same time.

    An iterator would wait for the memory of each one in turn.
    """
    if not native.is_built or iterator.estimate() > MAX_PREFETCHED:
        return
    for word in iterator.children[:MAX_WORDS] if isinstance(iterator, UnionIterator) else [iterator]:
        if isinstance(word, TermIterator):
            for each in word.lists():
                native.prefetch(documents.pages(), PAGE, each.numbers)


def block_matches_of(iterator: DocIterator, similarity: Similarity | None, documents: DocTable) -> BlockMatches | None:
    """The matches of an iterator that has not moved yet; None if they can only be found one by one."""
    if not native.is_built or not (similarity is None or isinstance(similarity, (Bm25, TfIdf))):
        return None
    if isinstance(similarity, ScaledBm25):
        return None
    root = block_scorer_of(iterator, similarity)
    return None if root is None else BlockMatches(root, similarity, documents)
