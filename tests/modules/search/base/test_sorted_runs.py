"""Sorting in runs gives the result of `sorted`, and stores little more than is wanted."""

from itertools import product
from random import Random

import pytest

from miniredis.modules.search.base.sort_keys import value_sort_key
from miniredis.modules.search.base.sorted_runs import RUN, SortedRuns, skip_some, sort_in_steps


@pytest.mark.parametrize("wanted", [0, 1, RUN, RUN + 1, 3 * RUN, 30 * RUN])
@pytest.mark.parametrize("is_reversed", [False, True])
@pytest.mark.parametrize("is_shuffled", [False, True])
def test_the_first_items_are_kept(wanted, is_reversed, is_shuffled):
    items = [number // 3 for number in range(20 * RUN + 77)]
    if is_shuffled:
        Random(wanted).shuffle(items)
    runs = SortedRuns(wanted, float, is_reversed)
    for item in items:
        runs.add(item)
    assert runs.size() <= 2 * (wanted + RUN)
    assert list(runs.drain()) == sorted(items, reverse=is_reversed)[:wanted]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("wanted", [RUN + 1, 40 * RUN])
@pytest.mark.parametrize("is_reversed", [False, True])
def test_runs_can_be_cut_after_they_were_joined(wanted, is_reversed):
    items = Random(wanted).sample(range(150 * RUN), 150 * RUN)
    runs = SortedRuns(wanted, float, is_reversed)
    for item in items:
        runs.add(item)
    assert list(runs.drain()) == sorted(items, reverse=is_reversed)[:wanted]


@pytest.mark.parametrize("count", [0, RUN, 5 * RUN + 1])
def test_a_list_is_sorted_in_steps(count):
    items = Random(count).sample(range(count), count)
    assert len(list(sort_in_steps(items, float))) >= count // RUN - 1
    assert items == list(range(count))


def test_skipping_ends_with_the_items():
    items = iter(range(3))
    assert skip_some(items, 10) == 7
    assert skip_some(items, 7) == 0


def test_descending_keys_reverse_the_order_of_all_texts():
    texts = [bytes(codes) for length in range(4) for codes in product((0, 1, 254, 255), repeat=length)]
    assert sorted(texts, key=lambda text: value_sort_key(text, True)) == sorted(texts, reverse=True)


@pytest.mark.parametrize("is_reversed", [False, True])
def test_the_first_item_is_found_without_reading_every_run(is_reversed):
    asked = []
    runs = SortedRuns(100 * RUN, lambda item: asked.append(item) or item, is_reversed)
    for item in Random(1).sample(range(100 * RUN), 100 * RUN):
        runs.add(item)
    asked.clear()
    assert next(runs.drain()) == (100 * RUN - 1 if is_reversed else 0)
    assert len(asked) < 64
