"""SORTBY with a large limit stores a number of rows that depends on the limit, not on the input."""

from random import Random

import pytest

from miniredis.modules.search.aggregation.sort_step import Sort
from miniredis.modules.search.base.columns import Columns
from miniredis.modules.search.base.sorted_runs import RUN


@pytest.mark.parametrize("descends", [False, True])
@pytest.mark.parametrize("is_shuffled", [False, True])
def test_rows_behind_a_large_limit_are_dropped_early(descends, is_shuffled):
    values = [float(number // 7) for number in range(16 * RUN)]
    if is_shuffled:
        Random(1).shuffle(values)
    rows = [[value, number] for number, value in enumerate(values)]
    sort = Sort(Columns(None), [(0, descends)], 100, RUN)
    for first in range(0, len(rows), 128):
        sort.take(rows[first : first + 128])
        assert sort._runs.size() < 4 * RUN
    while sort.prepare():
        pass
    assert sort.rest(len(rows)) == sorted(rows, reverse=descends)[100 : 100 + RUN]
