"""The matches of whole pages, found in C, are those that iterators find one by one, with the same scores and order."""

from __future__ import annotations

from array import array
from collections.abc import Iterator
from random import Random
from types import ModuleType

import pytest

from miniredis.modules.search.analysis.tokenizer import STOPWORDS, stemmer_for
from miniredis.modules.search.execution import block_scoring
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.execution.scoring import Scorer
from miniredis.modules.search.execution.top_k import Order, TopK
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.doc_table import PAGE
from miniredis.modules.search.index.field_values import Value
from miniredis.modules.search.index.postings import make_detail
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.query.expansion import expanded
from miniredis.modules.search.query.parser import parse_query
from native_build import build_native

WORDS = [b"running", b"run", b"tree", b"trees", b"house", b"sea", b"stone"]
CONDITIONS = [
    *["run", "trees", "sea", "@t:house", "@b:stone", "running|sea", "(run|house|trees)", "stone=>{$weight: 2.5}"],
    *["@tag:{red}", "@tag:{red|blue}", "@n:[10 700]", "@n:[3 4]", "-sea", "-(run house)", "~tree", "~@n:[0 500]", "*"],
    *['"run sea"', '"run house sea"', '"run run"', "(@t:running @b:sea)=>{$inorder: true}", "s*"],
    *["(run sea)=>{$slop: 2}", "(run house)=>{$weight: 0.3}", "absent", "-absent", "*e*", "@t:*e*"],
]


@pytest.fixture(scope="module")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("block_scoring", tmp_path_factory.mktemp("native"))


@pytest.fixture
def in_c(native: ModuleType) -> Iterator[None]:
    """Use the C functions, also if the package was not compiled."""
    functions = block_scoring.native
    names = ["add_postings", "add_marked", "keep_phrases", "clear", "select_best", "prefetch"]
    before = [(name, getattr(functions, name)) for name in ["is_built", *names]]
    functions.is_built = True
    for name in names:
        setattr(functions, name, getattr(native, name))
    yield
    for name, value in before:
        setattr(functions, name, value)


def filled(random: Random) -> SearchIndex:
    """An index of a few pages in which some documents were deleted or changed."""
    index = SearchIndex(
        parse_definition(b"i", b"SCHEMA t TEXT b TEXT WEIGHT 3 tag TAG SORTABLE n NUMERIC SORTABLE".split())
    )
    for number in range(4 * PAGE):
        words = random.choices(WORDS, k=random.randint(1, 9))
        values: list[Value] = [
            b" ".join(words[1:]),
            words[0],
            random.choice([b"red", b"green", b"blue"]),
            b"%d" % (number % 1000),
        ]
        if random.random() < 0.1:
            values[random.choice([2, 3])] = None
        key = b"%d" % (number if random.random() < 0.9 else random.randrange(4 * PAGE))
        index.put(key, values, random.choice([1.0, 1.0, 0.5, 0.0]), b"english", None)
    for _ in range(PAGE // 4):
        index.remove(b"%d" % random.randrange(3 * PAGE))
    for document in index.documents.following(PAGE, 2 * PAGE - 1, PAGE):
        index.remove(document.key)
    return index


def ranked(
    index: SearchIndex, query: bytes, scorer: Scorer, wanted: int, by_name: bool
) -> tuple[int, list[object], bool]:
    """The number of matches, the best ones with their scores, and whether pages were used."""
    options = Options()
    options.scorer = scorer
    options.min_affix = 1
    tree = expanded(parse_query(query, index.definition, STOPWORDS, 2, {}), stemmer_for(b"english"), index.definition)
    matches = Matches(index, tree, options)
    ranking = TopK(wanted, Order.BY_SCORE, by_name=by_name)
    total = 0
    while not matches.is_over:
        total += ranking.take(matches, 300)
    return total, [(hit.document.key, hit.score) for hit in ranking.in_order()], matches.scores_by_page()


@pytest.mark.parametrize("scorer", [Scorer.BM25_STANDARD, Scorer.TFIDF, Scorer.TFIDF_DOCNORM])
def test_pages_have_the_matches_and_scores_of_iterators(scorer: Scorer, in_c: None) -> None:
    random = Random(scorer.value)
    index = filled(random)
    queries = list(CONDITIONS)
    for _ in range(25):
        queries.append(" ".join(random.sample([each for each in CONDITIONS if each != "*"], random.choice([2, 3]))))
    used = 0
    for text in queries:
        query = text.encode()
        wanted, by_name = random.choice([0, 1, 10, 100, 5000]), random.random() < 0.2
        found = ranked(index, query, scorer, wanted, by_name)
        block_scoring.native.is_built = False
        expected = ranked(index, query, scorer, wanted, by_name)
        block_scoring.native.is_built = True
        assert found[:2] == expected[:2], query
        assert not expected[2]
        used += found[2]
    assert used > 20


@pytest.mark.parametrize("descends", [False, True])
def test_pages_are_sorted_as_single_documents_are(descends: bool, in_c: None) -> None:
    random = Random(descends)
    index = filled(random)
    for query in (b"*", b"run", b"@tag:{red}", b"sea|house", b"-sea"):
        for number in range(2):
            wanted = random.choice([0, 1, 10, 100, 3000])
            found = []
            for block_scoring.native.is_built in (False, True):
                matches = Matches(index, parse_query(query, index.definition, STOPWORDS, 2, {}), Options())
                ranking = TopK(wanted, Order.DESCENDING if descends else Order.ASCENDING)
                total = 0
                while not matches.is_over:
                    total += ranking.take_sorted(matches, 200, number)
                found.append((total, [(hit.document.key, hit.key) for hit in ranking.in_order()]))
            assert found[0] == found[1], (query, number, wanted)


def test_documents_without_scores_come_from_pages_too(in_c: None) -> None:
    index = filled(Random(5))
    for query in (b"run", b"sea -stone", b"@tag:{red} run|house", b"@n:[10 700]", b"-sea"):
        found = []
        for block_scoring.native.is_built in (False, True):
            matches = Matches(index, parse_query(query, index.definition, STOPWORDS, 2, {}), Options())
            numbers = [each.number for each in matches.several(200)]
            while len(numbers) < 400 and (document := matches.next()) is not None:
                numbers.append(document.number)
            while not matches.is_over:
                numbers += [each.number for each in matches.several(100)]
            found.append(numbers)
        assert found[0] == found[1] and len(found[0]) > 500, query


def test_arguments_of_a_wrong_type_or_size_are_refused(native: ModuleType) -> None:
    marks, numbers = bytearray(8), [1, 2]
    weighing, lengths = (0, 1.0, 1.0, 1.0), bytes(64)
    with pytest.raises(ValueError, match="each posting needs details"):
        native.add_postings(marks, None, 0, numbers, [b"\1\1"], 0, 0, 0, weighing, lengths, None)
    with pytest.raises(ValueError, match="a length for each mark"):
        native.add_postings(marks, None, 0, numbers, None, 0, 0, 0, weighing, bytes(8), None)
    with pytest.raises(ValueError, match="a score for each mark"):
        native.clear(marks, bytearray(8))
    with pytest.raises(ValueError, match="each word needs"):
        native.keep_phrases(bytearray(b"\2"), 2, [[b""], [None]], 0)
    with pytest.raises(ValueError, match="out of range"):
        native.select_best(marks, 1, None, 1.0, 0, 0, 9, bytes(8), lengths, None, 0.0, 5, 5, [])
    assert marks == bytearray([0, 1, 0, 0, 0, 0, 0, 0])


def test_a_phrase_is_checked_in_a_document_with_a_million_occurrences_of_its_words(native: ModuleType) -> None:
    """Comparing each occurrence of one word with each of the other would take longer than a test may."""
    count = 1_000_000
    notes = [[make_detail(count, 1, list(range(first, 4 * count, 4)))] for first in (1, 3)]
    marks = bytearray(b"\2")
    native.keep_phrases(marks, 2, notes, 0)
    assert marks == b"\0"


def test_prefetching_ignores_numbers_outside_the_pages(native: ModuleType) -> None:
    pages = [[None, b"a"], [], b"no page"]
    native.prefetch(pages, 2, array("I", [1, 2, 5, 6, 2**32 - 1]))
    assert pages == [[None, b"a"], [], b"no page"]
    with pytest.raises(TypeError, match="page_size"):
        native.prefetch(pages, 0, array("I", [1]))
