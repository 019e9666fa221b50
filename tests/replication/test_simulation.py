"""Random runs of replication, see simulation.py.  `make system` runs more seeds."""

from collections.abc import Callable

import pytest

from budget import nightly_except
from replication.simulation import simulate

SEEDS_A_TEST = 5
#: Virtual seconds; `make system` uses 20.
SECONDS = 6


@pytest.mark.medium
@pytest.mark.parametrize("first", nightly_except(range(0, 50, SEEDS_A_TEST), 0))
def test_replicas_hold_a_prefix_of_the_history_in_random_runs(first: int, count: Callable[[str, int], None]):
    for seed in range(first, first + SEEDS_A_TEST):
        outcome = simulate(seed, SECONDS)
        assert outcome.writes > 0
        count("seeds", 1)


@pytest.mark.medium
def test_equal_seeds_give_equal_runs():
    first, again, other = simulate(1001, 4), simulate(1001, 4), simulate(1002, 4)
    assert first == again
    assert first.trace != other.trace


@pytest.mark.slow
def test_random_runs_contain_syncs_and_promotions():
    outcomes = [simulate(seed, SECONDS) for seed in range(2000, 2006)]
    assert sum(outcome.full for outcome in outcomes) > 8
    assert sum(outcome.partial for outcome in outcomes) > 8
    assert sum(outcome.promotions for outcome in outcomes) > 2


@pytest.mark.slow
def test_a_replica_moved_below_one_that_lags_loses_no_write():
    simulate(1236)


def test_five_servers_hold_a_prefix_of_the_history():
    simulate(3000, SECONDS, count=5)
