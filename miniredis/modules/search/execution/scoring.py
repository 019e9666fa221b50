"""How a document is scored: the formula of each SCORER, in one class each.

A query is a tree of iterators.  At a match, each word scores `Similarity.word`.  An intersection or a union adds the
scores of its matching children and multiplies the sum by its weight; NOT, vector ranges, shapes and INKEYS add nothing.
`Similarity.document` turns the score of the root into that of the document.

Frequencies are weighted by field when a document is indexed (`Field.gain`), and a document's length is their sum.  The
formulas and their order of operations are those of RediSearch, so that scores agree with it to the last digit.

`word_score` and `score_document` in native/search repeat TFIDF, TFIDF.DOCNORM and BM25STD in C; tests compare
both.  score_explanation.py writes the formulas as text, for EXPLAINSCORE.
"""

import math
from enum import Enum
from struct import Struct
from typing import Final

from miniredis.modules.search.index.doc_table import Document


class Scorer(Enum):
    """The values of the option SCORER."""

    TFIDF = b"TFIDF"
    TFIDF_DOCNORM = b"TFIDF.DOCNORM"
    BM25 = b"BM25"
    BM25_STANDARD = b"BM25STD"
    BM25_NORM = b"BM25STD.NORM"
    BM25_TANH = b"BM25STD.TANH"
    DISMAX = b"DISMAX"
    DOCSCORE = b"DOCSCORE"
    HAMMING = b"HAMMING"


SCORERS: Final = {scorer.value: scorer for scorer in Scorer}

#: BM25's k1, which limits the gain from repeating a word: 1.2 in single precision.
K1: Final = 1.2000000476837158
#: BM25's b, the penalty for long documents: of BM25STD, and of the legacy scorer.
B: Final = 0.75
LEGACY_B: Final = 0.5

_SINGLE: Final = Struct("f")
#: 2**29 + 1: double precision has 29 more bits.
_SPLITTER: Final = 536870913.0


def single(number: float) -> float:
    """Round a number to single precision."""
    if 1e-30 < number < 1e30:  # Veltkamp's splitting, which needs no objects
        scaled = number * _SPLITTER
        return scaled - (scaled - number)
    try:
        rounded: float = _SINGLE.unpack(_SINGLE.pack(number))[0]
    except OverflowError:
        return math.copysign(math.inf, number)
    return rounded


def rounded_idf(documents: int, with_word: int) -> float:
    """The inverse document frequency of TF-IDF: log2(1 + (documents + 1) / with_word), rounded down."""
    return float(math.frexp(1.0 + (documents + 1) / with_word)[1] - 1)


class Scorable:
    """A part of a query at its current match; the base of all iterators."""

    def score(self, similarity: Similarity) -> float:
        """What this part adds to the score."""
        raise NotImplementedError

    def word_distance(self) -> int:
        """How far apart the matching words are, at least 1; some scorers divide by it."""
        return 1


class Similarity:
    """The formulas of one scorer, for one query.  The name is Lucene's."""

    def __init__(self, scorer: Scorer, average_length: float) -> None:
        self.scorer = scorer
        self.average_length = average_length
        #: The length of the document that is being scored; only BM25STD sets it.
        self.length: int = 0
        #: Whether a union scores its best child instead of the sum.
        self.union_takes_max = False
        #: Whether the query has a plain text, for which the parts of words count in a length.
        self.is_plain = False

    def length_of(self, document: Document) -> int:
        return document.plain_length if self.is_plain else document.length

    def idf(self, documents: int, with_word: int) -> float:
        """The inverse document frequency of a word that `with_word` of all documents have."""
        return rounded_idf(documents, with_word)

    def word(self, weight: float, idf: float, frequency: float) -> float:
        """The score of a word.  The query `*` scores as a word with 1 for both `idf` and `frequency`."""
        return weight * frequency * idf

    def condition(self, weight: float) -> float:
        """The score of a match without a word, such as a numeric range."""
        return self.word(weight, 1.0, 1.0)

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        """The score of a document that the query is at; may be inexact if it is not above `too_low`."""
        raise NotImplementedError


class TfIdf(Similarity):
    """TFIDF and TFIDF.DOCNORM: Salton and Buckley, "Term-weighting approaches in automatic text retrieval" (1988).

    Departures: the IDF is rounded down.  The sum is divided by the document's highest frequency (DOCNORM: by its
    length) instead of a vector norm, and by the distance between the words.
    """

    def norm(self, document: Document) -> int:
        return document.max_frequency if self.scorer is Scorer.TFIDF else self.length_of(document)

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        norm = self.norm(document)
        if document.score == 0.0 or norm == 0:
            return 0.0
        score = document.score * query.score(self) / norm
        # The distance between words only lowers the score: skip it for a score that is too low already.
        return score if score <= too_low else score / query.word_distance()


class Bm25(Similarity):
    """BM25STD, the default: Robertson and Zaragoza, "The Probabilistic Relevance Framework: BM25 and Beyond" (2009).

    Departures: 1 is added inside the logarithm of the IDF, as in Lucene, so that it is never negative.  The sum is
    multiplied by the document's own score.
    """

    def idf(self, documents: int, with_word: int) -> float:
        odds = single((max(documents, with_word) - with_word + 0.5) / (with_word + 0.5))
        return math.log(single(1.0 + odds))

    def word(self, weight: float, idf: float, frequency: float) -> float:
        lengths = 1.0 - B + B * self.length / self.average_length
        return weight * idf * frequency * (K1 + 1.0) / (frequency + K1 * lengths)

    def condition(self, weight: float) -> float:
        return 0.0

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        self.length = self.length_of(document)
        return document.score * query.score(self)


class ScaledBm25(Bm25):
    """BM25STD.NORM and BM25STD.TANH, whose scores are between 0 and 1.

    NORM divides by the highest score of all matches; TANH divides by a constant and takes the hyperbolic tangent.
    """

    def __init__(self, scorer: Scorer, average_length: float, divisor: float) -> None:
        super().__init__(scorer, average_length)
        #: For NORM 0 until the highest score is known; scores are not scaled meanwhile.
        self.divisor = divisor

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        return self.scaled(super().document(document, query, too_low))

    def scaled(self, score: float) -> float:
        if self.scorer is Scorer.BM25_TANH:
            return math.tanh(1.0 / self.divisor * score)
        # Other clients may have changed the frequencies of words since the highest score was found.
        return min(score / self.divisor, 1.0) if self.divisor else score


class LegacyBm25(Similarity):
    """BM25, RediSearch's older variant.

    Departures from `Bm25`: the IDF is that of TF-IDF, the average length stands where the document's relative length
    belongs, the factor k1 + 1 is missing, and the sum is divided by the distance between the words.
    """

    def word(self, weight: float, idf: float, frequency: float) -> float:
        lengths = 1.0 - LEGACY_B + LEGACY_B * self.average_length
        return weight * idf * frequency / (frequency + K1 * lengths)

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        return document.score * query.score(self) / query.word_distance()


class DisMax(Similarity):
    """DISMAX: the sum of the frequencies; a union counts only its best child.

    That is Lucene's DisjunctionMaxQuery without a tie breaker, and without an IDF.
    """

    def __init__(self, scorer: Scorer, average_length: float) -> None:
        super().__init__(scorer, average_length)
        self.union_takes_max = True

    def idf(self, documents: int, with_word: int) -> float:
        return 1.0

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        return query.score(self)


class DocScore(Similarity):
    """DOCSCORE: the document's own score, from SCORE or SCORE_FIELD of the index."""

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        return document.score


class Hamming(Similarity):
    """HAMMING: 1 / (1 + the bits in which the payloads of document and query differ); 0 if their lengths differ."""

    def __init__(self, scorer: Scorer, average_length: float, payload: bytes) -> None:
        super().__init__(scorer, average_length)
        self._payload = payload

    def document(self, document: Document, query: Scorable, too_low: float) -> float:
        payload = document.payload
        if not payload or len(payload) != len(self._payload):
            return 0.0
        different = int.from_bytes(payload, "big") ^ int.from_bytes(self._payload, "big")
        return 1.0 / (different.bit_count() + 1)


def similarity_for(scorer: Scorer, average_length: float, payload: bytes, tanh_factor: int = 4) -> Similarity:
    """The formulas of a scorer.  `average_length`: that of the index's documents; `payload`: that of the query."""
    if scorer is Scorer.BM25_STANDARD:
        return Bm25(scorer, average_length)
    if scorer is Scorer.TFIDF or scorer is Scorer.TFIDF_DOCNORM:
        return TfIdf(scorer, average_length)
    if scorer is Scorer.BM25_NORM or scorer is Scorer.BM25_TANH:
        return ScaledBm25(scorer, average_length, float(tanh_factor) if scorer is Scorer.BM25_TANH else 0.0)
    if scorer is Scorer.BM25:
        return LegacyBm25(scorer, average_length)
    if scorer is Scorer.DISMAX:
        return DisMax(scorer, average_length)
    if scorer is Scorer.DOCSCORE:
        return DocScore(scorer, average_length)
    return Hamming(scorer, average_length, payload)
