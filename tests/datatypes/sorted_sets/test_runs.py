"""The runs of a range of scores contain exactly its pairs, in order, however many blocks it touches."""

from __future__ import annotations

from itertools import combinations

import pytest

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet


@pytest.mark.parametrize("size", [20, 2000])
def test_runs_have_the_pairs_of_their_range(size: int) -> None:
    value = SortedSet(EncodingLimits())
    pairs = sorted((float(number * 7 // size), b"m%d" % number) for number in range(size))
    for score, member in pairs:
        value.put(member, score)
    for low, high in combinations([-1.0, 0.0, 1.0, 2.5, 2.75, 3.0, 6.0, 9.0], 2):
        found = [
            (run.scores[at], run.members[at]) for run in value.runs(low, high) for at in range(run.start, run.stop)
        ]
        assert found == [pair for pair in pairs if low <= pair[0] < high]
