"""The matches that C finds are those that iterators find one by one, with the same scores and order."""

import math
from array import array
from collections.abc import Callable, Iterator
from itertools import islice
from random import Random
from types import ModuleType

import pytest

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.modules.search.analysis.tokenizer import STOPWORDS, stemmer_for
from miniredis.modules.search.base.long_work import run_to_end
from miniredis.modules.search.execution import matcher
from miniredis.modules.search.execution.matcher import Formula, Kind
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.execution.scoring import Scorer
from miniredis.modules.search.execution.top_k import Order, TopK
from miniredis.modules.search.index.cleaning import start_cleaning
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.doc_table import PAGE, DocTable
from miniredis.modules.search.index.field_values import Value
from miniredis.modules.search.index.form_counts import FormCounts
from miniredis.modules.search.index.postings import make_detail
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.query.expansion import EVERY_KIND, expanded
from miniredis.modules.search.query.parser import QueryParser
from miniredis.modules.search.query.plain_text import PlainAnalysis
from modules.inverted_index import index_in

WORDS = [b"running", b"run", b"tree", b"trees", b"house", b"sea", b"stone"]
CONDITIONS = [
    *["run", "trees", "sea", "@t:house", "@b:stone", "running|sea", "(run|house|trees)", "stone=>{$weight: 2.5}"],
    *["@tag:{red}", "@tag:{red|blue}", "@n:[10 700]", "@n:[3 4]", "-sea", "-(run house)", "~tree", "~@n:[0 500]", "*"],
    *['"run sea"', '"run house sea"', '"run run"', "(@t:running @b:sea)=>{$inorder: true}", "s*"],
    *["(run sea)=>{$slop: 2}", "(run house)=>{$weight: 0.3}", "absent", "-absent", "*e*", "@t:*e*"],
    *["-(*e*)", "~(*e*)", "(run sea)=>{$slop: 2; $inorder: true}", "(run sea)|(house -stone)|~tree", "ismissing(@n)"],
    *["$text=>{$plain: true}", "@t:($text)=>{$plain: true; $weight: 2}", "-$word=>{$plain: true}"],
]


SCHEMA = (
    b"SCHEMA t TEXT b TEXT WEIGHT 3 tag TAG SORTABLE n NUMERIC INDEXMISSING SORTABLE "
    b"v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
)
native = build_native_fixture("postings")


@pytest.fixture
def both_ways(native: ModuleType) -> Iterator[Callable]:
    """Runs a function with the matcher and with iterators, on an index in C, and returns the equal results."""

    def run(code: Callable, *arguments: object) -> object:
        matcher.native.new_matcher = None
        expected = code(*arguments)
        matcher.native.new_matcher = native.new_matcher
        assert code(*arguments) == expected, arguments[1:]
        return expected

    with index_in(native):
        yield run


def filled(random: Random) -> SearchIndex:
    """An index of a few pages in which some documents were deleted or changed."""
    index = SearchIndex(parse_definition(b"i", SCHEMA.split()))
    for number in range(4 * PAGE):
        words = random.choices(WORDS, k=random.randint(1, 9))
        values: list[Value] = [
            b" ".join(words[1:]),
            words[0],
            random.choice([b"red", b"green", b"blue"]),
            b"%d" % (number % 1000),
            random.randbytes(2),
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


def matches_of(index: SearchIndex, query: str, scorer: Scorer = Scorer.BM25_STANDARD) -> Matches:
    options = Options()
    options.scorer = scorer
    options.min_affix = 1
    parameters = {b"q": b"ab", b"text": b"Running trees: a stone?", b"word": b"running"}
    parser = QueryParser(query.encode(), index.definition, STOPWORDS, 2, parameters)
    run_to_end(parser.parse())
    for text in parser.plain_texts:
        run_to_end(PlainAnalysis(text, index.definition, STOPWORDS, b"english", EVERY_KIND).run())
    index.form_counts = FormCounts()  # each way counts by itself
    return Matches(index, expanded(parser.tree, stemmer_for(b"english"), index.definition), options)


def ranked(index: SearchIndex, query: str, scorer: Scorer, wanted: int, by_name: bool) -> tuple[int, list[object]]:
    """The number of matches, and the best ones with their scores."""
    matches = matches_of(index, query, scorer)
    ranking = TopK(wanted, Order.BY_SCORE, explains=wanted == 1, by_name=by_name)
    total = 0
    while not matches.is_over:
        total += ranking.take(matches, 300)
    return total, [(hit.document.key, hit.score, hit.explanation) for hit in ranking.in_order()]


@pytest.mark.parametrize("scorer", [Scorer.BM25_STANDARD, Scorer.TFIDF, Scorer.TFIDF_DOCNORM, Scorer.DISMAX])
def test_the_matcher_has_the_matches_and_scores_of_iterators(scorer: Scorer, both_ways: Callable) -> None:
    random = Random(scorer.value)
    index = filled(random)
    queries = list(CONDITIONS)
    for _ in range(examples(25)):
        parts = random.sample([f"({each})" for each in CONDITIONS if each != "*"], random.choice([2, 3]))
        queries.append(random.choice([" ", " ", "|"]).join(parts))
    for query in queries:
        both_ways(ranked, index, query, scorer, random.choice([0, 1, 10, 100, 5000]), random.random() < 0.2)
    assert sum(matches_of(index, query, scorer).matcher() is not None for query in queries) > 0.73 * len(queries)


def test_windows_have_the_scores_of_iterators_for_rare_repeated_and_nested_words(both_ways: Callable) -> None:
    index = SearchIndex(parse_definition(b"i", SCHEMA.split()))
    texts = {1: b"sea", 63: b"run " * 127, 64: b"sea run " * 128, PAGE - 1: b"run " * 300, PAGE: b"sea stone"}
    texts |= dict.fromkeys([*range(PAGE + 70, PAGE + 270), 4 * PAGE], b"run sea tree tree")  # enough for windows
    for number in range(1, 4 * PAGE + 1):
        index.put(b"%d" % number, [texts.get(number), None, None, None, None], 1.0, b"english", None)
    nested = "run"
    for depth in range(10):
        nested = f"(sea{'| '[depth % 2]}({nested}))=>{{$weight: 1.1}}"
        assert both_ways(ranked, index, nested, Scorer.BM25_STANDARD, 10, False)[0] > 0
    for query in ("run", "@t:run", "run sea", "run|sea", "sea -run", "sea ~run", "s*", "stone run", "stone|tree"):
        for wanted in (0, 10):
            both_ways(ranked, index, query, Scorer.BM25_STANDARD, wanted, False)


@pytest.mark.parametrize("distance", [2, 150], ids=["windows", "one by one"])
@pytest.mark.parametrize(
    "schema",
    ["SCHEMA t TEXT b TEXT", "SCHEMA t TEXT WEIGHT 20 b TEXT NOSTEM", "SCHEMA t TEXT WEIGHT 7 b TEXT WEIGHT 2"],
)
def test_the_forms_of_a_word_have_the_scores_of_iterators(schema: str, distance: int, both_ways: Callable) -> None:
    random = Random(9)
    index = SearchIndex(parse_definition(b"i", schema.encode().split()))
    for number in range(PAGE + 200):
        words = [b"x"] if number % distance else [*WORDS, b"runs"]
        values = [b" ".join(random.choices(words, k=random.choice([1, 2, 3, 150]))) for _ in range(2)]
        index.put(b"%d" % (number - 2 * distance * (number % 9 == 0)), values, 1.0, b"english", None)
    for query in ("$text=>{$plain: true}", "@b:$word=>{$plain: true}"):
        assert matches_of(index, query).matcher() is not None
        for wanted in (1, 5000):
            assert both_ways(ranked, index, query, Scorer.BM25_STANDARD, wanted, False)[0] > 1


@pytest.mark.parametrize("highest_own_score", [1.0, 9.0])
def test_matches_that_must_score_too_low_are_still_counted(highest_own_score: float, both_ways: Callable) -> None:
    random = Random(8)
    index = SearchIndex(parse_definition(b"i", SCHEMA.split()))
    for number in range(3 * PAGE + 1):
        # One long document makes all others short, so that their scores are close to the bounds.
        text = b" ".join(random.choices(WORDS, k=random.randint(1, 5))) if number else b"long " * 100_000
        if number > 2 * PAGE + 100 and number % 2:
            text = b"sea stone " * 9  # so many ties that a step ends inside a window
        own_score = highest_own_score if number % 50 == 0 else 1.0
        index.put(b"%d" % (number - (number % 9 == 8)), [text, None, None, None, None], own_score, b"english", None)
    for query in (
        "sea",
        "house",
        "sea|stone",
        "run|trees|house",
        "house ~run",
        "(run|house)=>{$weight: 3}|-sea",
        "*e*",
    ):
        for wanted, by_name in ((3, True), (40, False)):
            both_ways(ranked, index, query, Scorer.BM25_STANDARD, wanted, by_name)


def test_frequent_words_count_and_score_although_they_are_read_in_part(both_ways: Callable) -> None:
    random = Random(3)
    index = SearchIndex(parse_definition(b"i", SCHEMA.split()))
    words = [b"w%d" % rank for rank in range(1, 300)]
    weights = [1 / rank for rank in range(1, 300)]
    for number in range(4 * PAGE):
        values = [b" ".join(random.choices(words, weights, k=random.randint(1, 20))) for _ in range(2)]
        index.put(b"%d" % (number - 5 * (number % 9 == 8)), [*values, None, None, None], 1.0, b"english", None)
    for _ in range(examples(25)):
        parts = [word.decode() for word in random.choices(words, weights, k=random.randint(2, 10))]
        parts[0] = random.choice(["%s", "%s", "-%s", "@b:%s", "(%s w2)", "%s=>{$weight: 0.2}"]) % parts[0]
        query = "|".join(f"({part})" for part in parts)
        both_ways(ranked, index, query, Scorer.BM25_STANDARD, random.choice([3, 10, 40]), False)


@pytest.mark.parametrize("distance", [4, 200], ids=["windows", "one by one"])
@pytest.mark.parametrize(
    ("frequency", "length", "own_score"), [(1, 1, 1.0), (1, 400, 9.0), (3, 40, 1.0), (32, 300, 1.0), (128, 400, 1.0)]
)
def test_the_best_match_is_found_on_a_later_page(distance, frequency, length, own_score, both_ways) -> None:
    index = SearchIndex(parse_definition(b"i", b"SCHEMA t TEXT".split()))
    for number in range(PAGE + 20):
        index.put(b"%d" % number, [(b"x x" if number % distance else b"sea sea") + b" x" * 38], 1.0, b"english", None)
    index.put(b"best", [b"sea " * frequency + b"x " * (length - frequency)], own_score, b"english", None)
    assert both_ways(ranked, index, "sea", Scorer.BM25_STANDARD, 2, False)[1][0][0] == b"best"
    loaded = DocTable()
    for slots in index.documents.pages():
        documents = [each for each in slots if each is not None]
        loaded.load_page(documents[0].page, documents)
    assert loaded.limits == index.documents.limits
    assert loaded.alive[: 2 * PAGE] == index.documents.alive[: 2 * PAGE]


@pytest.mark.parametrize("distance", [1, 150], ids=["windows", "one by one"])
def test_a_later_match_that_is_one_word_shorter_is_the_best(distance: int, both_ways: Callable) -> None:
    # Each index has another average length than the one before it, higher or lower.
    for length in (2, 500, 15, 16, 17, 18, 4100, 31, 32, 33, 36, 127, 128, 300_000, 40):
        index = SearchIndex(
            parse_definition(b"i", [*b"SCHEMA t TEXT f TEXT WEIGHT".split(), b"%d" % (length - 1), b"g", b"TEXT"])
        )
        for number in range(PAGE + 20):
            index.put(b"%d" % number, [b"x" if number % distance else b"sea", b"x", b"x"], 1.0, b"english", None)
        index.put(b"best", [b"sea", b"x", None], 1.0, b"english", None)
        assert index.documents.find(b"best").length == length
        assert both_ways(ranked, index, "sea", Scorer.BM25_STANDARD, 2, False)[1][0][0] == b"best", length


def sorted_by(index: SearchIndex, query: str, number: int, wanted: int, order: Order) -> tuple[int, list[object]]:
    matches = matches_of(index, query)
    ranking = TopK(wanted, order)
    total = 0
    while not matches.is_over:
        total += ranking.take_sorted(matches, 200, number)
    return total, [(hit.document.key, hit.key) for hit in ranking.in_order()]


@pytest.mark.parametrize("order", [Order.ASCENDING, Order.DESCENDING])
def test_the_matcher_sorts_as_iterators_do(order: Order, both_ways: Callable) -> None:
    random = Random(order.name)
    index = filled(random)
    for query in ("*", "run", "@tag:{red}", "sea|house", "-sea"):
        for number, wanted in ((0, 10), (1, 10), (1, random.choice([0, 1, 100, 3000]))):
            both_ways(sorted_by, index, query, number, wanted, order)


def test_documents_can_be_taken_singly_and_together_in_turn(both_ways: Callable) -> None:
    def numbers_of(index: SearchIndex, query: str) -> list[int]:
        matches = matches_of(index, query)
        numbers = [each.number for each in matches.several(200)]
        while len(numbers) < 400 and (document := matches.next()) is not None:
            numbers.append(document.number)
        while not matches.is_over:
            numbers += [each.number for each in matches.several(100)]
        return numbers

    index = filled(Random(5))
    for query in ("run", "sea -stone", "@tag:{red} run|house", "@n:[10 700]", "-sea", "*"):
        assert len(both_ways(numbers_of, index, query)) > 500


def test_the_matcher_filters_and_scores_nearest_vectors(both_ways: Callable) -> None:
    index = filled(Random(6))
    for condition in ("run", "@tag:{red} sea|house", "@n:[10 700]", "-sea", "*e*", '"run sea"'):
        for count in (10, 200):
            query = f"({condition})=>[KNN {count} @v $q]"
            assert both_ways(ranked, index, query, Scorer.BM25_STANDARD, count, False)[0] > 9


def test_a_query_goes_on_after_writes_and_cleaning(both_ways: Callable) -> None:
    def keys_of(query: str) -> list[bytes]:
        random = Random(7)
        index = filled(random)
        matches = matches_of(index, query)
        keys: list[bytes] = []
        while not matches.is_over:
            keys += [each.key for each in islice(iter(matches.next, None), 100)]
            for _ in range(50):
                index.put(
                    b"%d" % random.randrange(4 * PAGE), [b"run sea", None, None, None, None], 1.0, b"english", None
                )
            run_to_end(start_cleaning(index))
        return keys

    assert len(both_ways(keys_of, '"run sea"|(house -stone)')) > 500


def new_matcher(module: ModuleType, plan: object, documents: int, lengths: object = None) -> object:
    ones = [array("d", [1.0]) * PAGE]
    return module.new_matcher(plan, Formula.BM25, 1.0, bytearray(b"\1" * (documents + 1)), ones, [lengths], array("d"))


def run(in_c: object, last: int, work: int) -> tuple[int, int]:
    return in_c.run(1, last, work, last, 0, math.nan, False, None, 1.0, [], [])


def test_a_step_ends_when_its_work_is_done_although_nothing_matches(native: ModuleType) -> None:
    plan = (Kind.NOT, 1.0, [(Kind.EVERY, 1.0, None, 0, 0.0)], 0, 0.0)
    following, count = run(new_matcher(native, plan, 100_000), 100_000, 1000)
    assert 1 < following < 200 and count == 0


def test_a_step_in_windows_ends_when_its_work_is_done(native: ModuleType) -> None:
    in_c, bits = new_matcher(native, (Kind.EVERY, 1.0, None, 0, 0.0), 100_000), bytearray(12_504)
    following, count = in_c.mark(70, 100_000, 1000, bits)
    assert 0 < count == following - 70 < 10 * PAGE
    assert int.from_bytes(bits, "little") == (1 << following) - (1 << 70)
    with pytest.raises(ValueError, match="too few bits"):
        in_c.mark(1, 100_000, 1000, bits[1:])


def test_a_phrase_is_checked_in_a_document_with_a_million_occurrences_of_its_words(native: ModuleType) -> None:
    """Comparing each occurrence of one word with each of the other would take longer than a test may."""
    count = 1_000_000
    lexicon = native.new_lexicon()
    lexicon.add(0, 1, [b"a", b"b"], [make_detail(count, 1, [first]) + b"\4" * count for first in (1, 3)], len)
    words = [(Kind.WORD, 1.0, lexicon.get(0, term), 0, 1.0) for term in (b"a", b"b")]
    for slop in (0, 1):
        assert run(new_matcher(native, (Kind.PHRASE, 1.0, words, slop, 0.0), 1), 1, 100) == (2, slop)


def test_wrong_plans_and_columns_are_refused(native: ModuleType) -> None:
    every = (Kind.EVERY, 1.0, None, 0, 0.0)
    for kind, content in ((99, None), (Kind.WORD, b"a"), (Kind.UNION, []), (Kind.PHRASE, [every]), (Kind.NOT, [()])):
        with pytest.raises(ValueError, match="not the plan"):
            new_matcher(native, (kind, 1.0, content, 0, 0.0), 1)
    with pytest.raises(ValueError, match="not the plan"):
        new_matcher(native, (Kind.FORMS, 1.0, [every], 0, 0.0), 1)
    with pytest.raises(ValueError, match="not the plan"):
        new_matcher(native, every, 1).tally(1, 1, 100)
    with pytest.raises(ValueError, match="no such documents"):
        run(new_matcher(native, every, 1), 2, 100)
    with pytest.raises(ValueError, match="a number for each"):
        run(new_matcher(native, every, 1, bytes(8)), 1, 100)
