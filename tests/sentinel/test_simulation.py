"""Simulations with faults; tests/system runs more seeds."""

import pytest

from budget import nightly_except
from sentinel.simulation import run

SEEDS = 50
AT_ONCE = 10


@pytest.mark.medium
@pytest.mark.timeout(600)
@pytest.mark.parametrize("first", nightly_except(range(0, SEEDS, AT_ONCE), 0))
def test_sentinels_agree_after_random_faults(first, count):
    elections = sum(len(run(seed).leaders) for seed in range(first, first + AT_ONCE))
    assert elections >= AT_ONCE / 2, "hardly anything was ever elected: the faults are too mild"
    count("seeds", AT_ONCE)


@pytest.mark.parametrize("seed", [1623])
def test_seeds_that_once_failed(seed):
    run(seed)


@pytest.mark.medium
def test_the_same_seed_gives_the_same_events():
    assert run(3).trace == run(3).trace
