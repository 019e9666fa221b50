"""Write the formulas of scoring.py as text, for EXPLAINSCORE."""

from miniredis.modules.search.execution.combined_iterators import CombinedIterator, TermSetIterator
from miniredis.modules.search.execution.iterators import (
    DocIterator,
    MatchAllIterator,
    OptionalIterator,
    TermIterator,
)
from miniredis.modules.search.execution.scoring import Bm25, ScaledBm25, Scorer, Similarity, TfIdf
from miniredis.modules.search.execution.word_forms import FormsIterator
from miniredis.modules.search.index.doc_table import Document

#: A text, or a list of a text and its parts.
type Explanation = object


def _scaling(similarity: ScaledBm25, plain: float, score: float) -> bytes:
    if similarity.scorer is Scorer.BM25_TANH:
        return b"Final Normalized BM25 : tanh(stretch factor 1/%d * Final BM25 %.2f)" % (similarity.divisor, plain)
    return b"Final BM25STD.NORM: %.2f = Original Score: %.2f / Max Score: %.2f" % (score, plain, similarity.divisor)


class ScoreTexts:
    """Explains the score of an iterator's current match."""

    def __init__(self, similarity: Similarity) -> None:
        self._similarity = similarity
        self._scorer = similarity.scorer

    def whole(self, iterator: DocIterator, document: Document, score: float) -> Explanation:
        """Explain the score of a document."""
        scorer = self._scorer
        if scorer is Scorer.DOCSCORE:
            return b"Document's score is %.2f" % document.score
        if isinstance(self._similarity, TfIdf):
            norm = self._similarity.norm(document)
            text = b"Final TFIDF : words TFIDF %.2f * document score %.2f / norm %d / slop %d" % (
                iterator.score(self._similarity),
                document.score,
                norm,
                iterator.word_distance(),
            )
        elif scorer is Scorer.BM25:
            text = b"Final BM25 : words BM25 %.2f * document score %.2f / slop %d" % (
                iterator.score(self._similarity),
                document.score,
                iterator.word_distance(),
            )
        elif isinstance(self._similarity, Bm25):
            self._similarity.length = self._similarity.length_of(document)
            words = iterator.score(self._similarity)
            text = b"Final BM25 : words BM25 %.2f * document score %.2f" % (words, document.score)
            if isinstance(self._similarity, ScaledBm25):
                scaling = _scaling(self._similarity, words * document.score, score)
                return [scaling, [[text, [self.of_iterator(iterator)]]]]
        elif scorer is Scorer.DISMAX:
            return self.of_iterator(iterator)
        else:
            return (
                b"Result is (1 / count + 1) = %.2f" % score if score else b"Payloads provided to scorer vary in length"
            )
        return [text, [self.of_iterator(iterator)]]

    def of_iterator(self, iterator: DocIterator) -> Explanation:
        """Explain what one part of the query adds."""
        if isinstance(iterator, OptionalIterator) and iterator.matches():
            return self.of_iterator(iterator.child)
        if isinstance(iterator, FormsIterator):
            return self._word(iterator)
        if isinstance(iterator, TermSetIterator):
            return self._combined(iterator, [iterator.word()])
        if isinstance(iterator, CombinedIterator):
            return self._combined(iterator, iterator.matching())
        return self._word(iterator) if isinstance(iterator, TermIterator) else self._other(iterator)

    def _combined(self, iterator: DocIterator, children: list[DocIterator]) -> Explanation:
        if isinstance(self._similarity, TfIdf):
            text = b"(Weight %.2f * total children TFIDF %.2f)" % (
                iterator.weight,
                sum([each.score(self._similarity) for each in children]),
            )
        elif self._scorer is Scorer.DISMAX:
            total = iterator.score(self._similarity)
            text = b"%.2f = Weight %.2f * children DISMAX %.2f" % (
                total,
                iterator.weight,
                total / (iterator.weight or 1.0),
            )
        else:
            text = b"(Weight %.2f * children BM25 %.2f)" % (
                iterator.weight,
                sum([each.score(self._similarity) for each in children]),
            )
        return [text, [self.of_iterator(each) for each in children]]

    def _word(self, iterator: TermIterator | FormsIterator) -> bytes:
        frequency, weight, idf = iterator.frequency(), iterator.weight, iterator.idf(self._similarity)
        if isinstance(self._similarity, TfIdf):
            values = (iterator.score(self._similarity), weight, frequency, idf)
            return b"(TFIDF %.2f = Weight %.2f * TF %d * IDF %.2f)" % values
        if self._scorer is Scorer.DISMAX:
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (iterator.score(self._similarity), weight, frequency)
        if self._scorer is Scorer.BM25:
            return (
                b"(%.2f = Weight %.2f * IDF %.2f * F %d / (F %d + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))"
                % (iterator.score(self._similarity), weight, idf, frequency, frequency, self._similarity.average_length)
            )
        return self._standard(iterator, iterator.term, idf, frequency)

    def _standard(self, iterator: DocIterator, term: bytes, idf: float, frequency: int) -> bytes:
        return (
            b"%s: (%.2f = Weight %.2f * IDF %.2f * (F %.2f * (k1 1.2 + 1)) / (F %.2f + k1 1.2 * (1 - b 0.75 + b 0.75 * "
            b"Doc Len %d / Average Doc Len %.2f)))"
            % (
                term,
                iterator.score(self._similarity),
                iterator.weight,
                idf,
                frequency,
                frequency,
                self._similarity.length,
                self._similarity.average_length,
            )
        )

    def _other(self, iterator: DocIterator) -> bytes:
        """Explain a part that is no word: it has the frequency 1 or 0."""
        if isinstance(iterator, OptionalIterator) and isinstance(self._similarity, TfIdf):
            return b"(TFIDF 0.00 = Weight 0.00 * Frequency 1)"
        if isinstance(self._similarity, TfIdf):
            score = iterator.score(self._similarity)
            return b"(TFIDF %.2f = Weight %.2f * Frequency %d)" % (score, iterator.weight, 1 if score else 0)
        if self._scorer is Scorer.DISMAX:
            score = iterator.score(self._similarity)
            return b"DISMAX %.2f = Weight %.2f * Frequency %d" % (score, iterator.weight, 1 if score else 0)
        if self._scorer is Scorer.BM25:
            score = iterator.score(self._similarity)
            if not score:
                return b"Frequency 0 -> value 0"
            return b"(%.2f = Weight %.2f * F 1 / (F 1 + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))" % (
                score,
                iterator.weight,
                self._similarity.average_length,
            )
        if isinstance(iterator, MatchAllIterator):
            return self._standard(iterator, b"*", 1.0, 1)
        return b"Irrelevant token -> score is 0"
