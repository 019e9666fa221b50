"""Replication lists what keeps it from working, without a flood in the log, and nothing while it is healthy."""

import re

import pytest

from replication.synchronous.electors import ClusterNodes, Sentinels
from replication.synchronous.machines import Client, Restart, formed, is_settled, restart
from replication.synchronous.simulation import Simulation
from replication.test_promotion import HALF, pair, receive


def kinds(server):
    return [each.kind.name for each in server.engine.problems.listed()]


def text(server):
    return server.call("INFO", "problems").decode()


def lines(server):
    return sum(level in ("notice", "warning") for level, _ in server.logged)


def refuse_login(primary, replica):
    primary.call("CONFIG", "SET", "requirepass", "secret")
    return lambda: replica.call("CONFIG", "SET", "masterauth", "secret")


def send_wrong_password(primary, replica):
    replica.call("CONFIG", "SET", "masterauth", "typo")
    return refuse_login(primary, replica)


def stay_down(primary, replica):
    primary.is_up = False
    return lambda: primary.world.add(7001).start()


def refuse_files(primary, replica):
    replica.storage.is_closed = True
    return lambda: setattr(replica.storage, "is_closed", False)


@pytest.mark.parametrize(
    ("mishap", "kind", "words"),
    [
        (refuse_login, "primary_link", "NOAUTH.*Set masteruser and masterauth"),
        (send_wrong_password, "primary_link", "WRONGPASS.*Set masteruser and masterauth"),
        (stay_down, "primary_link", "Connection refused.*Start the primary"),
        (refuse_files, "full_sync", "Permission denied.*repl-diskless-load swapdb"),
    ],
)
def test_link_that_keeps_failing_is_listed_until_it_works(world, primary, replica, mishap, kind, words):
    mend = mishap(primary, replica)
    replica.follow(primary)
    world.run(8)
    assert kind in kinds(replica) and re.search(words, text(replica))
    before = lines(replica)
    world.run(20)
    assert lines(replica) == before
    mend()
    world.run(3)
    assert (kinds(replica), replica.is_in_step(), replica.said("has passed after")) == ([], True, True)


def test_link_that_breaks_at_once_each_time_stays_listed():
    world, _, replica = pair()
    for _ in range(12):
        world.run_until(replica.is_in_step)
        replica.replication.primary_link.link_received(b"*x\r\n")
    assert "Protocol error in the stream" in text(replica)


def test_silent_primary_is_listed_before_the_timeout():
    world, primary, replica = pair()
    primary.is_paused = True
    world.run(26)
    assert "The primary is silent" in text(replica)
    primary.is_paused = False
    world.run(1)
    assert kinds(replica) == []


def test_replica_lists_why_it_cannot_take_over(world):
    primary, gone, last = formed(world, 3)
    primary.crash()
    gone.crash()
    assert Client(last).call("REPLICAOF NO ONE").startswith(b"-NOQUORUM")
    world.run(27)
    assert "SYNCGROUP FORCE" in text(last) and last.replication.is_stuck()


def test_promotion_ends_the_problems_of_the_link():
    world, primary, replica = pair()
    primary.crash()
    world.run(7)
    assert kinds(replica) == ["primary_link"]
    replica.call("REPLICAOF", "NO", "ONE")
    world.run(7)
    assert kinds(replica) == []


@pytest.mark.parametrize(
    ("ignores", "expected"), [("no", ["replication_stopped", "torn_data"]), ("yes", ["replica_differs"])]
)
@pytest.mark.medium
def test_failed_command_is_listed_until_a_full_sync(ignores, expected):
    world, primary, replica = pair(replica_ignore_command_errors=ignores)
    receive(replica, HALF)
    world.run(0.6)
    assert sorted(kinds(replica)) == expected
    primary.engine.failed_writes.resynchronise("a test")
    world.run_until(lambda: primary.info("sync_full", "stats") == "2" and replica.is_in_step(), 70)
    world.run(2)
    assert kinds(replica) == []


def test_primary_lists_a_snapshot_that_it_cannot_make(world, primary, replica):
    primary.source.fails = "at once"
    replica.follow(primary)
    world.run(10)
    assert "Cannot allocate memory" in text(primary)
    assert sum("Full sync failed" in line for _, line in primary.logged) == 1
    primary.source.fails = ""
    world.run_until(replica.is_in_step)
    assert kinds(primary) == []


def test_primary_lists_why_it_refuses_or_pauses_writes():
    world, primary, replica = pair()
    replica.is_paused = True
    primary.call("FAILOVER")
    primary.call("CONFIG", "SET", "min-replicas-to-write", 2)
    world.run(11)
    assert sorted(kinds(primary)) == ["failover_waits", "replica_not_acknowledging", "too_few_replicas"]
    primary.call("FAILOVER", "ABORT")
    primary.call("CONFIG", "SET", "min-replicas-to-write", 0)
    world.run(0.6)
    assert kinds(primary) == ["replica_not_acknowledging"]


@pytest.mark.medium
def test_group_lists_its_missing_members(world):
    primary, second, third = formed(world, 3)
    third.is_paused = True
    world.run(35)
    assert (kinds(primary), kinds(second)) == (["sync_risk"], ["sync_risk"])
    second.is_paused = True
    world.run(75)
    assert kinds(primary) == ["sync_shortage"]
    primary = restart(primary, Restart.CRASH)
    world.run(27)
    assert kinds(primary) == ["sync_takeover"] and "SYNCGROUP FORCE" in text(primary)
    second.is_paused = third.is_paused = False
    world.run(15)
    assert [kinds(each) for each in (primary, second, third)] == [[], [], []]


def test_state_that_cannot_be_saved_fails_the_order_and_is_saved_later(world):
    primary, _, gone = formed(world, 3)
    gone.crash()
    world.run(0.2)
    primary.storage.is_full = True
    assert b"cannot be saved" in Client(primary).call("SYNCGROUP FORGET 10.0.0.1:7003")
    world.run(5)
    assert kinds(primary) == ["sync_state_file"]
    primary.storage.is_full = False
    world.run(1.5)
    assert kinds(primary) == []


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("elector", [Sentinels, ClusterNodes])
def test_planned_failover_of_a_group_lists_nothing(elector, seed):
    world = Simulation(seed, elector, is_on=True, shape=(3, 1))
    world.slowest_s = 0  # no more broken connections
    world.run(3)
    while world.servers[7001].is_leading():
        world.elector.switch_over()
        world.run(2)
    world.run(35)
    assert is_settled(world.running())
    assert not any(each.said("Problem ") for each in world.running())
