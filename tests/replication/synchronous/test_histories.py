"""Random runs with min-sync-replicas, see simulation.py, and single elections.  `make system` runs more seeds."""

from collections.abc import Callable

import pytest

from miniredis.keyspace.slots import key_slot
from replication.synchronous.electors import ClusterNodes, Elector, Operator, Sentinels
from replication.synchronous.machines import Client, Files, Server, isolate
from replication.synchronous.simulation import Simulation, run_seed, simulate


@pytest.mark.parametrize(
    ("elector", "seeds"),
    [
        (Operator, range(2)),
        pytest.param(Operator, range(2, 40), marks=pytest.mark.nightly),
        *(pytest.param(each, range(3), marks=pytest.mark.slow) for each in (Sentinels, ClusterNodes)),
        *(pytest.param(each, range(3, 8), marks=pytest.mark.nightly) for each in (Sentinels, ClusterNodes)),
    ],
)
def test_histories_are_linearizable(elector: type[Elector], seeds: range, count: Callable[[str, int], None]):
    assert sum(run_seed(seed, elector)["acknowledged"] for seed in seeds) > len(seeds)
    count("seeds", len(seeds))


@pytest.mark.parametrize(
    "elector", [Operator, *(pytest.param(each, marks=pytest.mark.slow) for each in (Sentinels, ClusterNodes))]
)
def test_the_checker_finds_lost_writes_without_the_directive(elector: type[Elector]):
    outcomes = (simulate(seed, elector, is_on=False) for seed in range(20))
    assert any("does not see" in problem or "is lost" in problem for each in outcomes for problem in each.problems)


@pytest.mark.medium
def test_equal_seeds_give_equal_runs():
    assert simulate(7, Operator) == simulate(7, Operator)


class PlainReplicas(Simulation):
    """Only the first primary knows min-sync-replicas."""

    def start(self, number: int, files: Files) -> None:
        self.servers[number] = Server(self, number, files, {"min_sync_replicas": "1" if number == 7001 else "0"})


def three_servers(kind: type[Simulation], elector: type[Elector]) -> tuple[Simulation, Server, Server, Server]:
    """The last server lacks an acknowledged write, and the primary is cut off."""
    world = kind(0, elector, is_on=True, shape=(3, 1))
    world.run(1.2)
    primary, ahead, behind = world.running()
    ahead.call("CONFIG", "SET", "replica-priority", 200)
    world.cut = {(primary.number, behind.number)}
    assert Client(primary).call("SET list v") == b"+OK\r\n"
    isolate(world, primary)
    world.cut |= {(primary.number, port) for port in world.elector.ports}
    return world, primary, ahead, behind


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("kind", "elector"), [(Simulation, Sentinels), (PlainReplicas, Sentinels), (Simulation, ClusterNodes)]
)
def test_an_election_promotes_nobody_until_the_replica_with_the_write_is_back(
    kind: type[Simulation], elector: type[Elector]
):
    world, primary, ahead, behind = three_servers(kind, elector)
    ahead.is_paused = True
    world.run(4)
    assert behind.engine.role.is_replica
    ahead.is_paused = False
    world.run_until(
        lambda: any(
            not each.engine.role.is_replica and each.info("connected_slaves") == "1" for each in (ahead, behind)
        )
    )
    world.run(0.5)
    new = behind if ahead.engine.role.is_replica else ahead
    assert Client(new).call("GET list") == b"$1\r\nv\r\n"


def test_sentinels_lift_the_fence_if_the_replica_with_the_write_must_not_be_promoted():
    world, primary, ahead, behind = three_servers(PlainReplicas, Sentinels)
    ahead.call("CONFIG", "SET", "replica-priority", 0)
    hosts = world.elector.hosts.values()
    world.run_until(lambda: any("no-good-slave" in event for host in hosts for event in host.events))
    world.run(0.1)
    assert any("fence-slaves" in event for host in hosts for event in host.events)
    assert [each.replication.primary_address()[1] for each in (ahead, behind)] == [primary.number] * 2


def test_a_subscriber_on_another_cluster_node_hears_only_of_committed_writes():
    world = Simulation(0, ClusterNodes, is_on=True, shape=(3, 2))
    primary, _, absent = world.running()
    listener = Client(world.nodes["10.0.0.1", world.elector.ports[0]])
    listener.call("SUBSCRIBE news")
    absent.is_paused = True
    for value in ("first", "second"):
        Client(primary).send("MULTI", f"SET list {value}", f"PUBLISH news {value}", "EXEC")
        world.run(0.2)
    assert listener.received() == b""
    absent.is_paused = False
    world.run(0.5)
    assert listener.received().split()[6::7] == [b"first", b"second"]


def test_a_replaced_primary_does_not_hand_its_stale_slot_to_another_shard():
    world = Simulation(0, ClusterNodes, is_on=True, shape=(3, 1))
    old, new, _ = world.running()
    assert Client(old).call("SET list stale") == b"+OK\r\n"
    world.cut = {(7001, 7002), (7001, 7003), (7002, 7101), (7003, 7101), (7002, 7102), (7003, 7102)}
    new.call("CLUSTER", "FAILOVER", "TAKEOVER")
    slot = key_slot(b"list")
    assert old.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", f"{7101:040x}") == b"+OK\r\n"
    world.run(2)
    assert b"have not confirmed this primary" in Client(old).call("CLUSTER GETSLOTMIGRATIONS")
    assert world.elector.other_owners() == []


def test_a_new_node_takes_the_functions_of_add_node_only_while_it_has_no_slots():
    world = Simulation(0, ClusterNodes, is_on=True, shape=(2, 1))
    world.is_durable = False
    world.start(7009, Files())
    new = world.servers[7009]
    world.run(0.1)
    libraries = new.call("FUNCTION", "DUMP").partition(b"\r\n")[2][:-2]
    commands = [("FUNCTION", "LIST"), ("FUNCTION", "RESTORE", libraries), ("DBSIZE",)]
    assert [new.call(*each) for each in commands] == [b"*0\r\n", b"+OK\r\n", b":0\r\n"]
    assert new.call("FLUSHALL").startswith(b"-NOREPLICAS")
    new.call("CLUSTER", "ADDSLOTS", 5)
    world.run(0.1)
    assert all(new.call(*each).startswith(b"-NOREPLICAS") for each in commands)


def test_a_node_finds_the_keys_of_a_slot_after_a_full_synchronisation_beside_its_old_data():
    world = Simulation(0, ClusterNodes, is_on=True, shape=(2, 1))
    primary, replica = world.running()
    assert Client(primary).call("SET list v") == b"+OK\r\n"
    replica.call("CONFIG", "SET", "repl-diskless-load", "swapdb")
    primary.call("DEBUG", "CHANGE-REPL-ID")
    world.run(0.1)
    world.run_until(primary.is_leading)
    assert Client(replica).call(f"CLUSTER COUNTKEYSINSLOT {key_slot(b'list')}") == b":1\r\n"


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "elector"), [(1170, None), (13, ClusterNodes)])
def test_seeds_that_have_once_failed(seed: int, elector: type[Elector] | None):
    run_seed(seed, elector)
