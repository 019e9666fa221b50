"""Queries run in steps of limited work, whatever they look for, and find the same documents as without steps."""

from collections.abc import Callable
from random import Random

import pytest

from miniredis.modules.search.analysis.tokenizer import STOPWORDS
from miniredis.modules.search.base.long_work import advance
from miniredis.modules.search.execution import combined_iterators as combined_iterators
from miniredis.modules.search.execution import iterators as iterators
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.postings import PostingReader
from miniredis.modules.search.index.search_index import SearchIndex
from modules.query_trees import parse_query

DOCUMENTS = 12_000
#: How often a step may move the reader of a word's postings.
MAX_MOVES = 3 * iterators.WORK_AT_ONCE


@pytest.fixture(scope="module")
def index() -> SearchIndex:
    definition = parse_definition(b"i", b"SCHEMA title TEXT body TEXT tag TAG n NUMERIC g GEO".split())
    index = SearchIndex(definition)
    random = Random(1)
    for number in range(DOCUMENTS):
        words = [b"all", b"odd" if number % 2 else b"even", b"w%d" % random.randrange(60)]
        position = b"%.3f,%.3f" % (random.uniform(0, 4), random.uniform(0, 4))
        values = [b" ".join(words), b"rare" if number % 4000 == 1 else b"other odd", b"t%d" % (number % 40)]
        index.put(b"d:%d" % number, [*values, float(number % 1000), position], 1.0, b"english", None)
    for number in range(0, DOCUMENTS, 7):
        index.remove(b"d:%d" % number)
    return index


QUERIES = {
    "nothing is left after a minus": ("-all", 0),
    "a word never in this field": ("@title:other", 0),
    "two words that exclude each other": ("@title:odd @title:even", 0),
    "words in another order": ('"even all"', 0),
    "an optional word that is not in this field": ("~@title:other rare", 2),
    "a union of empty parts": ("(-all)|(@title:other)|rare", 2),
    "many alternatives": ("|".join(f"w{number}" for number in range(60)), 10285),
    "many tags": ("@tag:{" + "|".join(f"t{number}" for number in range(40)) + "}", 10285),
    "a prefix": ("w*", None),
    "a pattern": ("w'w?'", None),
    "a range": ("@n:[10 900]", None),
    "a circle": ("@g:[2 2 150 km]", None),
    "a circle and a word that exclude each other": ("@g:[2 2 150 km] -all", 0),
}


def found(index: SearchIndex, query: str) -> tuple[list[tuple[bytes, float]], int]:
    """The matches with their scores, and the number of steps."""
    matches = Matches(index, parse_query(query.encode(), index.definition, STOPWORDS, 2, {}), Options())
    result: list[tuple[bytes, float]] = []
    steps = 0
    while not matches.is_over:
        steps += 1
        document = matches.next_in_step()
        if document is not None:
            result.append((document.key, matches.score()))
    return result, steps - len(result)


@pytest.mark.interpreted
@pytest.mark.parametrize("name", QUERIES)
@pytest.mark.slow
def test_steps_find_the_same_as_one_long_step(monkeypatch: pytest.MonkeyPatch, index: SearchIndex, name: str) -> None:
    query, count = QUERIES[name]
    monkeypatch.setattr(combined_iterators, "FEW_CHILDREN", 10_000)
    whole, _ = found(index, query)
    assert count is None or len(whole) == count
    monkeypatch.undo()
    monkeypatch.setattr("miniredis.modules.search.execution.matches.WORK_AT_ONCE", 50)
    monkeypatch.setattr("miniredis.modules.search.execution.matcher.WORK_AT_ONCE", 500)
    in_steps, pauses = found(index, query)
    assert [key for key, _ in in_steps] == [key for key, _ in whole]
    assert [score for _, score in in_steps] == pytest.approx([score for _, score in whole])
    if count == 0:
        assert pauses > 20


def counted(monkeypatch: pytest.MonkeyPatch) -> Callable[[], int]:
    """Count the moves of postings readers; the result returns the number since it was last called."""
    moves = 0
    seek = PostingReader.seek

    def count(self: PostingReader, target: int) -> int:
        nonlocal moves
        moves += 1
        return seek(self, target)

    def taken() -> int:
        nonlocal moves
        last, moves = moves, 0
        return last

    monkeypatch.setattr(PostingReader, "seek", count)
    return taken


@pytest.mark.medium
@pytest.mark.interpreted
@pytest.mark.parametrize("name", QUERIES)
def test_no_step_moves_far(monkeypatch: pytest.MonkeyPatch, index: SearchIndex, name: str) -> None:
    matches = Matches(index, parse_query(QUERIES[name][0].encode(), index.definition, STOPWORDS, 2, {}), Options())
    taken = counted(monkeypatch)
    preparing = matches.prepare()
    while not matches.is_ready:
        advance(preparing)
        assert taken() <= MAX_MOVES
    while not matches.is_over:
        matches.next_in_step()
        assert taken() <= MAX_MOVES
