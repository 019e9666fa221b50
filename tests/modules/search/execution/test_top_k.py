"""Selecting the best of many matches: a few are kept in a short list, many in sorted runs."""

from random import Random

import pytest

from miniredis.modules.search.base.values import NULL
from miniredis.modules.search.execution.top_k import RUN, Hit, Order, TopK
from miniredis.modules.search.index.doc_table import Document


def ranked(ranking: TopK, hits: list[Hit]) -> list[bytes]:
    for hit in hits:
        ranking.add(hit)
    return [hit.document.key for hit in ranking.in_order()]


def made_up(count: int, keys: int, random: Random) -> list[Hit]:
    """Hits with few different keys; one in ten has no key, and one in ten has null."""
    found = []
    for number in range(1, count + 1):
        score = float(random.randrange(keys))
        document = Document(b"%d" % random.randrange(1 << 40), number)
        chance = random.random()
        found.append(Hit(document, None if chance < 0.1 else NULL if chance < 0.2 else score, score))
    return found


@pytest.mark.parametrize("wanted", [10, RUN, RUN + 1, 3 * RUN])
@pytest.mark.parametrize("by_name", [False, True])
@pytest.mark.parametrize("descends", [False, True])
@pytest.mark.slow
def test_hits_are_sorted_by_key_and_then_by_document(wanted: int, by_name: bool, descends: bool) -> None:
    random = Random(wanted)
    hits = made_up(12 * RUN, 50, random)

    def tie(hit: Hit) -> object:
        return hit.document.key if by_name else hit.document.number

    with_key = sorted([hit for hit in hits if isinstance(hit.key, float)], key=lambda hit: (hit.score, tie(hit)))
    nulls = sorted([hit for hit in hits if hit.key is NULL], key=tie)  # type: ignore[arg-type]
    without = sorted([hit for hit in hits if hit.key is None], key=tie)  # type: ignore[arg-type]
    if descends:
        for several in (with_key, nulls, without):
            several.reverse()
    known = with_key + nulls if descends else nulls + with_key
    expected = [hit.document.key for hit in (known + without)[:wanted]]
    assert ranked(TopK(wanted, Order.DESCENDING if descends else Order.ASCENDING, by_name=by_name), hits) == expected


@pytest.mark.parametrize("by_name", [False, True])
def test_equal_scores_are_sorted_by_ascending_document(by_name: bool) -> None:
    hits = [hit for hit in made_up(12 * RUN, 5, Random(1)) if isinstance(hit.key, float)]
    expected = sorted(hits, key=lambda hit: (-hit.score, hit.document.key if by_name else hit.document.number))
    found = ranked(TopK(2 * RUN, Order.BY_SCORE, by_name=by_name), hits)
    assert found == [hit.document.key for hit in expected[: 2 * RUN]]


def test_hits_without_a_key_fill_up_the_result() -> None:
    hits = [Hit(Document(b"%05d" % number, number), None, 0.0) for number in range(1, 8 * RUN)]
    assert ranked(TopK(2 * RUN, Order.ASCENDING), hits) == [b"%05d" % number for number in range(1, 2 * RUN + 1)]
