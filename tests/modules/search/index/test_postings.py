"""Postings give the same results as a plain list: seeking, fields, cleaning."""

from __future__ import annotations

from array import array
from random import Random
from typing import Any

import pytest

from miniredis.modules.search.base.ast import ALL_FIELDS
from miniredis.modules.search.base.doc_sets import mark, mark_in_python
from miniredis.modules.search.index.postings import (
    BLOCK,
    PostingReader,
    Postings,
    frequency_of,
    make_detail,
    mask_of,
    positions_of,
)


def numbers_of(postings: Postings, mask: int = ALL_FIELDS) -> list[int]:
    return [number for each in postings.lists(mask) for number in each.matching()]


@pytest.mark.parametrize("frequency", [1, 127, 128, 70000])
@pytest.mark.parametrize("mask", [1, 128, 1 << 127])
@pytest.mark.parametrize("positions", [[], [5], [1, 127, 128, 500, 100000]])
def test_details_keep_frequency_fields_and_positions(frequency: int, mask: int, positions: list[int]) -> None:
    detail = make_detail(frequency, mask, positions)
    assert (frequency_of(detail), mask_of(detail), positions_of(detail)) == (frequency, mask, positions)


def filled(random: Random, count: int) -> tuple[Postings, list[int]]:
    postings = Postings()
    numbers = sorted(random.sample(range(1, 4 * count + 2), count))
    for number in numbers:
        postings.add(number, make_detail(1, 1 + number % 2, [number]))
    return postings, numbers


@pytest.mark.parametrize("count", [0, 1, 5, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK + 7])
def test_seeking_finds_the_same_documents_as_a_list(count: int) -> None:
    random = Random(count)
    postings, numbers = filled(random, count)
    assert numbers_of(postings) == numbers
    assert numbers_of(postings, 2) == [number for number in numbers if number % 2]
    for _ in range(20):
        reader = PostingReader(postings)
        target = 1
        while True:
            found = reader.seek(target)
            assert found == next((number for number in numbers if number >= target), -1)
            if found < 0:
                break
            assert positions_of(reader.detail()) == [found]
            target = found + random.choice([1, 1, 2, 50, 3000])
        assert reader.seek(target) == -1


def test_cleaning_removes_deleted_documents() -> None:
    postings, numbers = filled(Random(1), 2 * BLOCK + 50)
    alive = bytearray(number % 3 > 0 for number in range(numbers[-1] + 1))
    kept = [number for number in numbers if alive[number]]
    reader = PostingReader(postings)
    assert clean(postings, alive) == 3
    assert numbers_of(postings) == kept
    assert postings.count == len(kept)
    assert clean(postings, alive) == len(postings.blocks) + 1
    assert numbers_of(postings) == kept
    assert [reader.seek(number) for number in numbers] == numbers, "a running query reads the old lists"


def clean(postings: Postings, alive: bytearray) -> int:
    """Clean all postings; returns the number of steps."""
    return len(list(postings.clean(alive))) + 1


def test_cleaning_joins_blocks_that_have_become_small() -> None:
    postings, numbers = filled(Random(2), 8 * BLOCK)
    alive = bytearray(number % 10 == 0 for number in range(numbers[-1] + 1))
    clean(postings, alive)
    assert numbers_of(postings) == [number for number in numbers if number % 10 == 0]
    assert len(postings.blocks) <= 2


@pytest.mark.parametrize("marks", [bytearray(9), array("I", bytes(36))])
def test_marking_in_c_and_in_python_agree(marks: Any) -> None:
    for code in (mark, mark_in_python):
        found = marks[:]
        code(found, [1, 3, 8, 9, 5000], 7)
        code(found, array("I", [0, 3, 1 << 31]), 2)
        assert list(found) == [2, 7, 0, 2, 0, 0, 0, 0, 7]
