"""Each scorer follows its formula."""

import math
from array import array
from random import Random

import pytest

from miniredis.modules.search.analysis.tokenizer import STOPWORDS
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.execution.scoring import Scorer, single
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.search_index import SearchIndex
from modules.query_trees import parse_query

#: Three documents of four words on average.  Only the first has "red" (twice) and "sea" (two places after it).
TEXTS = [b"red red x sea z w", b"blue sky sun", b"blue sky moon"]
BM25_IDF = math.log(1 + (3 - 1 + 0.5) / (1 + 0.5))
ROUNDED_IDF = math.floor(math.log2(1 + (3 + 1) / 1))
BM25_NORM = 1.2 * (0.25 + 0.75 * 6 / 4)
LEGACY_NORM = 1.2 * (0.5 + 0.5 * 4)


@pytest.mark.parametrize(
    ("scorer", "query", "expected"),
    [
        (Scorer.BM25_STANDARD, b"red", 0.5 * BM25_IDF * 2 * 2.2 / (2 + BM25_NORM)),
        (Scorer.BM25_STANDARD, b"red sea", 0.5 * BM25_IDF * 2.2 * (2 / (2 + BM25_NORM) + 1 / (1 + BM25_NORM))),
        (Scorer.BM25_STANDARD, b"*", 0.5 * 2.2 / (1 + BM25_NORM)),
        (Scorer.BM25_STANDARD, b"@n:[1 1]", 0.0),
        (Scorer.BM25, b"red sea", 0.5 * ROUNDED_IDF * (2 / (2 + LEGACY_NORM) + 1 / (1 + LEGACY_NORM)) / 2),
        (Scorer.BM25, b"@n:[1 1]", 0.5 / (1 + LEGACY_NORM)),
        (Scorer.TFIDF, b"red sea", 0.5 * ROUNDED_IDF * (2 + 1) / 2 / 2),
        (Scorer.TFIDF, b"-blue", 0.0),
        (Scorer.TFIDF_DOCNORM, b"red", 0.5 * ROUNDED_IDF * 2 / 6),
        (Scorer.DISMAX, b"red sea", 3.0),
        (Scorer.DISMAX, b"red|sea", 2.0),
        (Scorer.DOCSCORE, b"red", 0.5),
        (Scorer.HAMMING, b"red", 1 / (1 + 2)),
    ],
)
def test_a_document_scores_as_the_formula_says(scorer: Scorer, query: bytes, expected: float) -> None:
    index = SearchIndex(parse_definition(b"i", b"SCHEMA t TEXT NOSTEM n NUMERIC".split()))
    for text in TEXTS:
        index.put(text, [text, b"1"], 0.5, b"english", b"\x03")
    options = Options()
    options.scorer = scorer
    options.payload = b"\x00"
    matches = Matches(index, parse_query(query, index.definition, STOPWORDS, 2, {}), options)
    assert matches.next() is index.documents.find(TEXTS[0])
    assert matches.score() == pytest.approx(expected)


def test_single_rounds_as_the_processor_does_also_at_ties():
    random = Random(1)
    for digits in (2**24, 2**25 - 1, *random.sample(range(2**24, 2**25), 2000)):
        middle = math.ldexp(digits, random.randint(-180, 100))
        for number in (middle, -middle, math.nextafter(middle, 0), math.nextafter(middle, math.inf)):
            assert single(number) == array("f", [number])[0]
