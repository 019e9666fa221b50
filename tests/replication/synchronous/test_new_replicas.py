"""A node that has never had the data of a synchronous shard does not replace it."""

import pytest

from replication.synchronous.electors import ClusterNodes
from replication.synchronous.machines import Client, Restart, is_settled
from replication.synchronous.simulation import Simulation

OK = b"+OK\r\n"
VALUE = b"$1\r\nv\r\n"
NEVER = b"-ERR This replica has never had its primary's data."


@pytest.fixture
def world():
    """A shard of three nodes with one key, whose primary lets new replicas wait for their snapshot."""
    world = Simulation(1, ClusterNodes, is_on=True, shape=(3, 1))
    assert Client(world.servers[7001]).call("SET k v") == OK
    assert world.servers[7001].call("CONFIG", "SET", "repl-diskless-sync-delay", 60) == OK
    return world


def attach(world):
    world.start(7004, world.elector.files_to_join(7004, world.servers[7001]))
    world.elector.introduce()
    world.run(2)
    return world.servers[7004]


def keys_of(world):
    return [each.engine.keyspace.total_keys() for each in world.running()]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("way", ["TAKEOVER", "FORCE"])
@pytest.mark.parametrize("has_snapshot_begun", [False, True])
def test_replica_without_its_first_snapshot_refuses_a_failover(world, way, has_snapshot_begun):
    primary = world.servers[7001]
    if has_snapshot_begun:
        primary.source.takes = 100_000
        primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    newcomer = attach(world)
    assert bool(newcomer.replication.group.ledger.group) == has_snapshot_begun
    assert Client(newcomer).call(f"CLUSTER FAILOVER {way}").startswith(NEVER)
    world.run(2)
    assert Client(primary).call("GET k") == VALUE


def test_replica_without_its_first_snapshot_does_not_stand_for_election(world):
    newcomer = attach(world)
    world.servers[7001].end(Restart.CRASH)
    world.run_until(lambda: any(each.is_leading() for each in world.running()))
    assert not newcomer.said("Starting a failover election")
    world.run_until(lambda: keys_of(world) == [1, 1, 1])


def test_members_bring_their_data_to_an_empty_node_that_has_taken_over(world, monkeypatch):
    """The second line of defence, if the node does not refuse the takeover."""
    newcomer = attach(world)
    monkeypatch.setattr(newcomer.replication.group, "has_had_data", lambda: True)
    world.servers[7001].call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    assert Client(newcomer).call("CLUSTER FAILOVER TAKEOVER") == OK
    world.run_until(lambda: is_settled(world.running()))
    assert Client(newcomer).call("GET k") == VALUE


@pytest.mark.medium
def test_members_keep_their_data_from_an_empty_node_without_the_directive(world):
    newcomer = attach(world)
    assert Client(newcomer).call("CONFIG SET min-sync-replicas 0") == OK
    assert Client(newcomer).call("CLUSTER FAILOVER TAKEOVER") == OK
    world.run(6)
    assert keys_of(world) == [1, 1, 1, 0]
    assert "SYNCGROUP LEAVE" in world.servers[7001].problem()


def test_replica_on_its_way_to_another_shard_does_not_take_that_over(world):
    replica, other = world.servers[7003], world.nodes["10.0.0.1", 7101]
    other.call("CONFIG", "SET", "repl-diskless-sync-delay", 60)
    assert Client(replica).call(f"CLUSTER REPLICATE {7101:040x}") == OK  # the reply waits for the log
    world.run(1)
    assert replica.call("CLUSTER", "FAILOVER", "TAKEOVER").startswith(NEVER)
    other.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    world.run_until(lambda: replica.is_in_step() and keys_of(world) == [1, 1, 0])


def test_last_member_goes_to_another_shard_only_after_it_has_left_its_group(world):
    replica = world.servers[7003]
    world.run(0.2)
    for number in (7001, 7002):
        world.servers[number].end(Restart.WIPE)
    world.run(0.2)
    assert b"may have the last copy" in replica.call("CLUSTER", "REPLICATE", f"{7101:040x}")
    assert replica.call("SYNCGROUP", "LEAVE") == replica.call("CLUSTER", "REPLICATE", f"{7101:040x}") == OK
    assert replica.call("CLUSTER", "FAILOVER", "TAKEOVER").startswith(NEVER)
    world.run_until(replica.is_in_step)
