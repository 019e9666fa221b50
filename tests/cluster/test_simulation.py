"""Simulated clusters with random faults, see simulation.py.  `make system` runs more seeds."""

from collections.abc import Callable

import pytest

from budget import examples, nightly_except

from cluster.connected import ConnectedCluster, without_garbage_collection
from cluster.simulation import SimulatedCluster, run_seed

SEEDS = 50
AT_ONCE = 5
TIMEOUT_MS = 15_000  # the default
#: Numbers of nodes; `make long` also simulates larger clusters: 1,000 nodes take half a minute of CPU time and 2.5 GB.
SIZES = [10, 20] if examples(1) == 1 else [10, 20, 100, 1000]


@pytest.mark.medium
@pytest.mark.parametrize("first", nightly_except(range(0, SEEDS, AT_ONCE), 0))
def test_all_nodes_agree_after_random_faults(first: int, count: Callable[[str, int], None]) -> None:
    for seed in range(first, first + AT_ONCE):
        run_seed(seed)
    count("seeds", AT_ONCE)


def test_equal_seeds_give_equal_runs() -> None:
    assert run_seed(3, 10_000) == run_seed(3, 10_000)
    assert run_seed(3, 10_000).trace != run_seed(4, 10_000).trace


@pytest.mark.medium
def test_a_failed_primary_is_replaced_within_two_node_timeouts() -> None:
    for seed in range(10):
        cluster = SimulatedCluster(f"failover {seed}", 6, 2, 2000)
        cluster.run(5000 + seed * 137)
        cluster.machines[0].crash()
        cluster.run(4000)
        pictures = [machine.participant.view for machine in cluster.machines[1:] if machine.participant is not None]
        assert all(view.is_up for view in pictures), seed
        assert cluster.takeovers() == 1


@pytest.mark.parametrize("nodes", SIZES)
def test_nodes_with_binary_frames_agree_after_a_failure(nodes: int) -> None:
    """The nodes exchange only binary frames."""
    with without_garbage_collection():
        cluster = ConnectedCluster(f"binary {nodes}", nodes, TIMEOUT_MS, (0, TIMEOUT_MS // 4))
        cluster.network.is_binary = True
        crashed_ms = cluster.crash(cluster.machines[0], waited_ms=TIMEOUT_MS - 200)
        cluster.forget_answers(cluster.machines[-1])
        while not cluster.takeovers():
            cluster.run(250)
            assert cluster.events.now - crashed_ms < TIMEOUT_MS * 3 / 2
        cluster.start(cluster.machines[0])
        cluster.time_to_agree()
        assert cluster.takeovers() == 1
    header, most_gossip = 2256 + 8 * 48, max(nodes // 10, 3) + 1
    assert cluster.network.bytes / cluster.network.coded < header + 104 * most_gossip


@pytest.mark.medium
def test_an_isolated_primary_stops_soon_after_the_node_timeout() -> None:
    for seed in range(10):
        cluster = SimulatedCluster(f"isolation {seed}", 6, 2, 2000)
        cluster.run(5000 + seed * 137)
        others = range(1, 6)
        cluster.network.cut = {(0, other) for other in others} | {(other, 0) for other in others}
        cluster.run(2600)
        isolated = cluster.machines[0].participant
        assert not isolated.view.is_up, seed
