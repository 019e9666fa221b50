"""The records of an index give the same index again, in C and in Python, even if it changes while they are made."""

from collections.abc import Iterable, Iterator
from random import Random

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.modules.search.base.long_work import advance, run_to_end
from miniredis.modules.search.index import saved_index
from miniredis.modules.search.index.cleaning import start_cleaning
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.doc_table import PAGE
from miniredis.modules.search.index.long_documents import put_in_steps
from miniredis.modules.search.index.postings import PostingReader
from miniredis.modules.search.index.saved_index import IndexReader, records_of
from miniredis.modules.search.index.search_index import SearchIndex
from modules.inverted_index import content, index_in

DEFINITION = parse_definition(b"i", b"SCHEMA t TEXT NOSTEM g TAG SORTABLE INDEXMISSING n NUMERIC SORTABLE".split())
native = build_native_fixture("postings")


@pytest.fixture(autouse=True, params=["C", "Python"])
def lexicon(request, native, monkeypatch) -> Iterator[None]:
    monkeypatch.setattr(saved_index, "TERMS_AT_ONCE", 8)
    monkeypatch.setattr(saved_index, "BYTES_AT_ONCE", 100)
    with index_in(native if request.param == "C" else None):
        yield


def values_of(seed: int) -> list:
    return [
        b"all w%d all x%by r%d" % (seed % 7, b" " if seed % 50 else b"\n", seed // 9),
        b"k%d" % (seed % 3) if seed % 5 else None,
        b"%d" % (seed % 999),
    ]


def put(index: SearchIndex, key: int, seed: int) -> None:
    index.put(b"%04d" % key, values_of(seed), 1 / (1 + seed % 2), b"english", None if seed % 4 else b"p", seed)


def loaded(records: Iterable[bytes]) -> SearchIndex:
    index = SearchIndex(DEFINITION)
    reader = IndexReader(index, 1 << 20)
    for record in filter(None, records):
        reader.read(record)
    assert reader.is_complete
    return index


def by_key(index: SearchIndex) -> list[object]:
    """What the index has for its present documents, whatever their numbers."""
    documents = index.documents
    found: list[object] = [index.memory() - documents.page_bytes(), documents.total_length, index.records]
    for terms in index.all_terms.values():
        for term in terms.vocabulary.terms():
            reader, number, postings = PostingReader(terms.get(term)), 0, []
            while (number := reader.seek(number + 1)) > 0:
                if documents.alive[number]:
                    postings.append((documents.get(number).key, reader.detail()))
            found.append((term, terms.get(term).living, sorted(postings)))
    for numbers, low, high in ((index.numbers[2], 100, 600), (index.numbers[2], 0, 999), (index.missing[1], 0, 0)):
        lists = numbers.find(low, high, without_low=False, without_high=False)
        found.append(sorted(documents.get(each).key for some in lists for each in some if documents.alive[each]))
    for each in map(documents.find, sorted(documents.keys())):
        found.append((each.key, each.score, each.payload, each.sort_value(0), each.sort_value(1)))
    return found


def test_an_index_with_gaps_is_loaded_as_it_was_and_goes_on_alike() -> None:
    index = SearchIndex(DEFINITION)
    for seed in range(3 * PAGE + 5):
        put(index, seed if seed < 200 or 2 * PAGE < seed < 2 * PAGE + 99 else 0, seed)
    index.remove(b"0000")
    copy = loaded(records_of(index, is_cleaning=False))
    assert (content(copy), copy.garbage) == (content(index), index.garbage)
    for each in (index, copy):
        for seed in range(150):
            put(each, 2 * seed, 5000 + seed)
        run_to_end(start_cleaning(each))
    assert by_key(copy) == by_key(index)


@pytest.mark.parametrize("seed", range(3))
def test_an_index_that_changes_while_it_is_saved_has_whole_documents(seed: int) -> None:
    chance, index, count = Random(seed), SearchIndex(DEFINITION), PAGE + 200
    for key in range(count):
        put(index, key, key)
    cleaning = iter(())
    records = []
    for record in records_of(index, is_cleaning=False):
        records.append(record)
        first = chance.randrange(count)
        for key in range(first, first + 6):
            if key % 2 or first % 2:
                index.remove(b"%04d" % key)
            else:
                put(index, key, chance.randrange(5 * count))
        old, new = b"%04d" % chance.randrange(PAGE, count), b"%04d" % chance.randrange(PAGE)
        if index.documents.find(old):
            index.remove(new)
            index.documents.rename(old, new)
        if not advance(cleaning):
            cleaning = start_cleaning(index)
    copy, expected = loaded(records), SearchIndex(DEFINITION)
    assert copy.documents.size() > count // 4
    for document in copy.documents.following(1, copy.documents.last_number, count):
        put(expected, int(document.key), document.digest)
    for each in (copy, expected):
        put(each, 0, 99_999)
    assert by_key(copy) == by_key(expected)


def test_a_long_document_that_was_begun_before_is_left_out() -> None:
    index = SearchIndex(DEFINITION)
    put(index, 1, 1)
    before = by_key(index)
    text = b" ".join([b"x%d" % number for number in range(600)])
    steps = put_in_steps(index, b"long", [text, None, None], 1.0, b"english", None)
    while index.terms.size() < 100:
        next(steps)
    records = records_of(index, is_cleaning=False)
    first = next(records)
    run_to_end(steps)
    assert by_key(loaded([first, *records])) == before


def test_changed_records_are_refused_or_can_be_read() -> None:
    chance, index, refused = Random(1), SearchIndex(DEFINITION), 0
    for key in range(9):
        put(index, key, key)
    records = list(records_of(index, is_cleaning=False))
    for _ in range(300):
        at = chance.randrange(len(records))
        record = bytearray(records[at])
        record[chance.randrange(min(len(record), 600))] ^= 1 << chance.randrange(8)
        try:
            copy = loaded([*records[:at], bytes(record), *records[at + 1 :]])
        except ValueError:
            refused += 1
        else:
            run_to_end(start_cleaning(copy))
    assert refused > 100
