"""A reader of postings finds what a search in the list of all numbers finds."""

from bisect import bisect_left
from random import Random

import pytest

from miniredis.modules.search.index.postings import BLOCK, PostingReader, Postings


def postings_of(numbers):
    postings = Postings()
    for number in numbers:
        postings.add(number, b"%d" % number)
    return postings


@pytest.mark.parametrize("count", [0, 1, BLOCK - 1, BLOCK, 3 * BLOCK + 5])
@pytest.mark.parametrize("highest", [4 * BLOCK, 1 << 32])
@pytest.mark.parametrize("seeks", [3, 100, 4000])
def test_seek_finds_the_first_number_from_the_target_on(count, highest, seeks):
    random = Random(count)
    numbers = sorted(random.sample(range(1, highest), count))
    reader = PostingReader(postings_of(numbers))
    for target in sorted(random.choices(range(1, highest), k=seeks)):
        expected = [*numbers[bisect_left(numbers, target) :][:1], -1][0]
        assert reader.seek(target) == reader.seek(1) == expected
        assert expected < 0 or reader.detail() == b"%d" % expected
    assert reader.seek(highest) == -1


def test_a_reader_goes_on_when_its_last_postings_become_a_block():
    postings = postings_of(range(1, 11))
    reader = PostingReader(postings)
    assert reader.seek(3) == 3
    for number in range(11, BLOCK + 20):
        postings.add(number, b"%d" % number)
    assert [(reader.seek(target), reader.detail()) for target in (10, 11)] == [(10, b"10"), (11, b"11")]
