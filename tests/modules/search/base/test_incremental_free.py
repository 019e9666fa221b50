"""Objects are freed a few at a time, and those still in use stay whole."""

import pytest

from miniredis.modules.search.base.incremental_free import OBJECTS_AT_ONCE, free_in_steps
from miniredis.modules.search.base.long_work import run_to_end
from miniredis.modules.search.base.sorted_runs import SortedRuns

COUNT = 5000


def half_read(items):
    runs = SortedRuns(COUNT, id)
    for item in items:
        runs.add(item)
    merged = runs.drain()
    return next(merged), merged


@pytest.mark.parametrize("hold", [list, tuple, set, dict.fromkeys, half_read, lambda items: [list(items)] * 2])
def test_each_step_frees_a_limited_number_of_objects(hold):
    freed = [0]

    class Counted:
        def __del__(self):
            freed[-1] += 1

    for _ in free_in_steps([hold(Counted() for _ in range(COUNT))]):
        freed.append(0)
    assert sum(freed) == COUNT
    assert max(freed) <= OBJECTS_AT_ONCE


def test_objects_with_another_reference_are_not_changed():
    kept = [list(range(COUNT)), dict.fromkeys(range(COUNT)), [list(range(COUNT))]]
    run_to_end(free_in_steps([list(kept), tuple(kept)]))
    assert kept == [list(range(COUNT)), dict.fromkeys(range(COUNT)), [list(range(COUNT))]]
