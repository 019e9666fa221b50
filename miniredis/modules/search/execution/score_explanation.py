"""Explain scores as text, for EXPLAINSCORE."""

from __future__ import annotations

from miniredis.modules.search.base.options import BM25, BM25_STANDARD, DISMAX, DOCSCORE, TFIDF, TFIDF_DOCNORM
from miniredis.modules.search.execution.combined_iterators import CombinedCursor, ManyCursor
from miniredis.modules.search.execution.iterators import Cursor, EveryCursor, Measure, OptionalCursor, WordCursor
from miniredis.modules.search.index.doc_table import Document

#: A text, or a list of a text and its parts.
Explanation = object


class ScoreTexts:
    """Explains the score of a cursor's current match."""

    def __init__(self, scorer: int, measure: Measure) -> None:
        self._scorer = scorer
        self._measure = measure

    def whole(self, cursor: Cursor, document: Document, score: float) -> Explanation:
        """Explain the score of a document."""
        scorer = self._scorer
        if scorer == DOCSCORE:
            return b"Document's score is %.2f" % document.score
        if scorer in (TFIDF, TFIDF_DOCNORM):
            norm = document.max_frequency if scorer == TFIDF else document.length
            text = b"Final TFIDF : words TFIDF %.2f * document score %.2f / norm %d / slop %d" % (
                cursor.tfidf(),
                document.score,
                norm,
                cursor.spread(),
            )
        elif scorer == BM25:
            text = b"Final BM25 : words BM25 %.2f * document score %.2f / slop %d" % (
                cursor.bm25(self._measure),
                document.score,
                cursor.spread(),
            )
        elif scorer == BM25_STANDARD:
            self._measure.length = document.length
            words = cursor.bm25_standard(self._measure)
            text = b"Final BM25 : words BM25 %.2f * document score %.2f" % (words, document.score)
        elif scorer == DISMAX:
            return self.part(cursor)
        else:
            return (
                b"Result is (1 / count + 1) = %.2f" % score if score else b"Payloads provided to scorer vary in length"
            )
        return [text, [self.part(cursor)]]

    def part(self, cursor: Cursor) -> Explanation:
        """Explain what one part of the query adds."""
        if isinstance(cursor, OptionalCursor) and cursor.matches():
            return self.part(cursor.child)
        if isinstance(cursor, ManyCursor):
            return self._combined(cursor, [cursor.word()])
        if isinstance(cursor, CombinedCursor):
            return self._combined(cursor, cursor.matching())
        return self._word(cursor) if isinstance(cursor, WordCursor) else self._other(cursor)

    def _combined(self, cursor: Cursor, children: list[Cursor]) -> Explanation:
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            text = b"(Weight %.2f * total children TFIDF %.2f)" % (
                cursor.weight,
                sum([each.tfidf() for each in children]),
            )
        elif self._scorer == DISMAX:
            total = cursor.disjunction()
            text = b"%.2f = Weight %.2f * children DISMAX %.2f" % (total, cursor.weight, total / (cursor.weight or 1.0))
        else:
            text = b"(Weight %.2f * children BM25 %.2f)" % (cursor.weight, sum([self._bm25(each) for each in children]))
        return [text, [self.part(each) for each in children]]

    def _bm25(self, cursor: Cursor) -> float:
        return cursor.bm25(self._measure) if self._scorer == BM25 else cursor.bm25_standard(self._measure)

    def _word(self, cursor: WordCursor) -> bytes:
        frequency, weight, measure = cursor.frequency(), cursor.weight, self._measure
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            values = (cursor.tfidf(), weight, frequency, cursor.idf)
            return b"(TFIDF %.2f = Weight %.2f * TF %d * IDF %.2f)" % values
        if self._scorer == DISMAX:
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (cursor.disjunction(), weight, frequency)
        if self._scorer == BM25:
            return (
                b"(%.2f = Weight %.2f * IDF %.2f * F %d / (F %d + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))"
                % (cursor.bm25(measure), weight, cursor.idf, frequency, frequency, measure.average_length)
            )
        return self._standard(cursor, cursor.term, cursor.bm25_idf, frequency)

    def _standard(self, cursor: Cursor, term: bytes, idf: float, frequency: int) -> bytes:
        measure = self._measure
        return (
            b"%s: (%.2f = Weight %.2f * IDF %.2f * (F %.2f * (k1 1.2 + 1)) / (F %.2f + k1 1.2 * (1 - b 0.75 + b 0.75 * "
            b"Doc Len %d / Average Doc Len %.2f)))"
            % (
                term,
                cursor.bm25_standard(measure),
                cursor.weight,
                idf,
                frequency,
                frequency,
                measure.length,
                measure.average_length,
            )
        )

    def _other(self, cursor: Cursor) -> bytes:
        """Explain a part that is no word: it has the frequency 1 or 0."""
        if isinstance(cursor, OptionalCursor) and self._scorer in (TFIDF, TFIDF_DOCNORM):
            return b"(TFIDF 0.00 = Weight 0.00 * Frequency 1)"
        if self._scorer in (TFIDF, TFIDF_DOCNORM):
            score = cursor.tfidf()
            return b"(TFIDF %.2f = Weight %.2f * Frequency %d)" % (score, cursor.weight, 1 if score else 0)
        if self._scorer == DISMAX:
            score = cursor.disjunction()
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (score, cursor.weight, 1 if score else 0)
        if self._scorer == BM25:
            score = cursor.bm25(self._measure)
            if not score:
                return b"Frequency 0 -> value 0"
            return b"(%.2f = Weight %.2f * F 1 / (F 1 + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))" % (
                score,
                cursor.weight,
                self._measure.average_length,
            )
        if isinstance(cursor, EveryCursor):
            return self._standard(cursor, b"*", 1.0, 1)
        return b"Irrelevant token -> score is 0"
