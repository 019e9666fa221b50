"""Explain scores as text, for EXPLAINSCORE."""

from __future__ import annotations

from miniredis.modules.search.execution.combined_iterators import CombinedIterator, TermSetIterator
from miniredis.modules.search.execution.iterators import (
    DocIterator,
    MatchAllIterator,
    Measure,
    OptionalIterator,
    TermIterator,
)
from miniredis.modules.search.execution.options import BM25, BM25_STANDARD, DISMAX, DOCSCORE, TFIDF, TFIDF_DOCNORM
from miniredis.modules.search.index.doc_table import Document

#: A text, or a list of a text and its parts.
Explanation = object


class ScoreTexts:
    """Explains the score of an iterator's current match."""

    def __init__(self, scorer: int, measure: Measure) -> None:
        self._scorer = scorer
        self._measure = measure

    def whole(self, iterator: DocIterator, document: Document, score: float) -> Explanation:
        """Explain the score of a document."""
        scorer = self._scorer
        if scorer == DOCSCORE:
            return b"Document's score is %.2f" % document.score
        if scorer in (TFIDF, TFIDF_DOCNORM):
            norm = document.max_frequency if scorer == TFIDF else document.length
            text = b"Final TFIDF : words TFIDF %.2f * document score %.2f / norm %d / slop %d" % (
                iterator.tfidf(),
                document.score,
                norm,
                iterator.spread(),
            )
        elif scorer == BM25:
            text = b"Final BM25 : words BM25 %.2f * document score %.2f / slop %d" % (
                iterator.bm25(self._measure),
                document.score,
                iterator.spread(),
            )
        elif scorer == BM25_STANDARD:
            self._measure.length = document.length
            words = iterator.bm25_standard(self._measure)
            text = b"Final BM25 : words BM25 %.2f * document score %.2f" % (words, document.score)
        elif scorer == DISMAX:
            return self.part(iterator)
        else:
            return (
                b"Result is (1 / count + 1) = %.2f" % score if score else b"Payloads provided to scorer vary in length"
            )
        return [text, [self.part(iterator)]]

    def part(self, iterator: DocIterator) -> Explanation:
        """Explain what one part of the query adds."""
        if isinstance(iterator, OptionalIterator) and iterator.matches():
            return self.part(iterator.child)
        if isinstance(iterator, TermSetIterator):
            return self._combined(iterator, [iterator.word()])
        if isinstance(iterator, CombinedIterator):
            return self._combined(iterator, iterator.matching())
        return self._word(iterator) if isinstance(iterator, TermIterator) else self._other(iterator)

    def _combined(self, iterator: DocIterator, children: list[DocIterator]) -> Explanation:
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            text = b"(Weight %.2f * total children TFIDF %.2f)" % (
                iterator.weight,
                sum([each.tfidf() for each in children]),
            )
        elif self._scorer == DISMAX:
            total = iterator.disjunction()
            text = b"%.2f = Weight %.2f * children DISMAX %.2f" % (
                total,
                iterator.weight,
                total / (iterator.weight or 1.0),
            )
        else:
            text = b"(Weight %.2f * children BM25 %.2f)" % (
                iterator.weight,
                sum([self._bm25(each) for each in children]),
            )
        return [text, [self.part(each) for each in children]]

    def _bm25(self, iterator: DocIterator) -> float:
        return iterator.bm25(self._measure) if self._scorer == BM25 else iterator.bm25_standard(self._measure)

    def _word(self, iterator: TermIterator) -> bytes:
        frequency, weight, measure = iterator.frequency(), iterator.weight, self._measure
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            values = (iterator.tfidf(), weight, frequency, iterator.idf)
            return b"(TFIDF %.2f = Weight %.2f * TF %d * IDF %.2f)" % values
        if self._scorer == DISMAX:
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (iterator.disjunction(), weight, frequency)
        if self._scorer == BM25:
            return (
                b"(%.2f = Weight %.2f * IDF %.2f * F %d / (F %d + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))"
                % (iterator.bm25(measure), weight, iterator.idf, frequency, frequency, measure.average_length)
            )
        return self._standard(iterator, iterator.term, iterator.bm25_idf, frequency)

    def _standard(self, iterator: DocIterator, term: bytes, idf: float, frequency: int) -> bytes:
        measure = self._measure
        return (
            b"%s: (%.2f = Weight %.2f * IDF %.2f * (F %.2f * (k1 1.2 + 1)) / (F %.2f + k1 1.2 * (1 - b 0.75 + b 0.75 * "
            b"Doc Len %d / Average Doc Len %.2f)))"
            % (
                term,
                iterator.bm25_standard(measure),
                iterator.weight,
                idf,
                frequency,
                frequency,
                measure.length,
                measure.average_length,
            )
        )

    def _other(self, iterator: DocIterator) -> bytes:
        """Explain a part that is no word: it has the frequency 1 or 0."""
        if isinstance(iterator, OptionalIterator) and self._scorer in (TFIDF, TFIDF_DOCNORM):
            return b"(TFIDF 0.00 = Weight 0.00 * Frequency 1)"
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            score = iterator.tfidf()
            return b"(TFIDF %.2f = Weight %.2f * Frequency %d)" % (score, iterator.weight, 1 if score else 0)
        if self._scorer == DISMAX:
            score = iterator.disjunction()
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (score, iterator.weight, 1 if score else 0)
        if self._scorer == BM25:
            score = iterator.bm25(self._measure)
            if not score:
                return b"Frequency 0 -> value 0"
            return b"(%.2f = Weight %.2f * F 1 / (F 1 + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))" % (
                score,
                iterator.weight,
                self._measure.average_length,
            )
        if isinstance(iterator, MatchAllIterator):
            return self._standard(iterator, b"*", 1.0, 1)
        return b"Irrelevant token -> score is 0"
