"""With min-sync-replicas, only a server with every acknowledged write becomes the primary."""

import pytest

from miniredis.replication.synchronous.terms import Position, Reign, position_of
from replication.synchronous.machines import HOST, Client, Files, Restart, Server, formed, is_settled, isolate, restart
from replication.world import ServerNetwork

VALUE = b"$1\r\nv\r\n"


def write_without(world: ServerNetwork, primary: Server, *absent: Server) -> None:
    """Commit SET k v while these replicas get nothing."""
    isolate(world, *absent)
    assert Client(primary).call("SET k v") == b"+OK\r\n"
    for connection in list(world.connections):
        if connection.near in [each.number for each in absent]:
            connection.break_now()


def read_when_leading(server: Server) -> bytes:
    server.world.run_until(server.is_leading)
    return Client(server).call("GET k")


def test_a_lagging_replica_fetches_what_it_lacks_before_it_is_promoted(world):
    primary, ahead, behind = formed(world, 3)
    write_without(world, primary, behind)
    isolate(world, primary)
    assert Client(behind).call("REPLICAOF NO ONE") == b"+OK\r\n"
    ahead.follow(behind)
    assert read_when_leading(behind) == VALUE
    assert behind.engine.stats.counters.full_syncs == ahead.engine.stats.counters.full_syncs == 0


def test_without_a_quorum_nobody_is_promoted_and_the_primary_goes_on(world):
    primary, _, behind = formed(world, 3)
    write_without(world, primary, behind)
    reply = Client(behind).call("REPLICAOF NO ONE")
    assert reply.startswith(b"-NOQUORUM")
    assert b"10.0.0.1:7001 10.0.0.1:7002" in reply
    assert behind.call("CONFIG", "GET", "replicaof").endswith(b"10.0.0.1 7001\r\n")
    assert Client(primary).call("SET k w") == b"+OK\r\n"


@pytest.mark.parametrize("how", [None, Restart.CRASH, Restart.STOP])
def test_a_fenced_replica_never_acknowledges_to_the_old_primary_again(world, how: Restart | None):
    old, witness, new = formed(world, 3)
    isolate(world, old)
    assert Client(new).call("REPLICAOF NO ONE") == b"+OK\r\n"
    if how is not None:
        restart(witness, how)
    isolate(world, new)
    client = Client(old)
    assert client.call("SET k v").startswith(b"-UNCONFIRMED")
    world.run(1.2)
    assert client.call("GET k").startswith(b"-MASTERDOWN")


def test_a_replica_that_has_lost_its_promise_does_not_help_the_old_primary(world):
    old, witness, new = formed(world, 3)
    isolate(world, old)
    assert Client(new).call("REPLICAOF NO ONE") == b"+OK\r\n"
    witness = restart(witness, Restart.WIPE)
    isolate(world, new)
    world.run(5)
    assert witness.info("sync_id").encode() not in old.replication.group.ledger.roster.voters
    assert Client(old).call("SET k v").startswith(b"-NOREPLICAS")


def test_a_replica_that_has_restarted_empty_is_no_witness(world):
    primary, ahead, behind = formed(world, 3)
    write_without(world, primary, behind)
    isolate(world, primary)
    restart(ahead, Restart.CRASH)
    assert Client(behind).call("REPLICAOF NO ONE").startswith(b"-NOQUORUM")


def test_a_replica_that_never_had_data_is_not_promoted(world):
    replica = Server(world, 7002, Files(primary=7001), {"min_sync_replicas": "1"})
    assert replica.call("REPLICAOF", "NO", "ONE").startswith(b"-ERR This replica has never had")


def test_a_replica_of_an_asynchronous_primary_founds_a_group_when_promoted(world):
    old = world.add(7001).start()
    old.call("SET", "k", "v")
    replica = Server(world, 7002, Files(primary=7001), {"min_sync_replicas": "1"})
    world.run_until(replica.is_in_step)
    assert replica.call("REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    old.follow(replica)
    assert read_when_leading(replica) == VALUE


@pytest.mark.medium_after_first
@pytest.mark.parametrize("how", Restart)
@pytest.mark.parametrize("count", [2, 3])
def test_a_restarted_primary_gets_its_writes_back(world, how: Restart, count: int):
    primary, *_ = formed(world, count)
    primary.files.snapshot = primary.save()
    Client(primary).call("SET k v")
    primary = restart(primary, how)
    assert primary.call("GET", "k").startswith((b"-MASTERDOWN", b"-NOREPLICAS"))
    assert read_when_leading(primary) == VALUE


def test_a_primary_whose_log_was_cut_short_gets_its_writes_back(world):
    primary, *_ = formed(world, 3, appendfsync="always")
    Client(primary).call("SET old v")
    short = primary.files.log
    Client(primary).call("SET k v")
    primary.files.log = short
    assert read_when_leading(restart(primary, Restart.CRASH)) == VALUE


@pytest.mark.parametrize(("how", "policy"), [(Restart.CRASH, "always"), (Restart.STOP, "everysec")])
def test_after_all_have_restarted_a_replica_can_take_over(world, how: Restart, policy: str):
    primary, ahead, behind = formed(world, 3, appendfsync=policy)
    write_without(world, primary, behind)
    primary.crash()
    world.cut = set()
    ahead, behind = restart(ahead, how), restart(behind, how)
    assert Client(behind).call("REPLICAOF NO ONE") == b"+OK\r\n"
    ahead.follow(behind)
    assert read_when_leading(behind) == VALUE


def test_after_too_many_losses_only_the_operator_can_name_a_primary(world):
    primary, replica = (restart(each, Restart.CRASH) for each in formed(world, 2))
    world.run(3)
    assert primary.call("PING").startswith(b"-NOQUORUM")
    assert primary.info("sync_state") == "candidate"
    primary.call("CONFIG", "SET", "min-sync-replicas", 0)
    primary.call("CONFIG", "SET", "min-sync-replicas", 1)
    world.run_until(lambda: is_settled([primary, replica]))
    assert Client(primary).call("SET k v") == b"+OK\r\n"


def test_a_member_keeps_its_data_from_a_primary_that_restarts_without_the_directive(world):
    primary, replica = formed(world, 2)
    Client(primary).call("SET k v")
    Server(world, 7001, primary.end(Restart.WIPE), {})
    world.run(3)
    assert replica.said("it does not have the data of our min-sync-replicas group")
    assert replica.engine.keyspace.total_keys() == 1


def test_a_member_can_be_moved_to_another_group(world):
    primary, _, moved = formed(world, 3)
    Client(primary).call("SET k v")
    other = Server(world, 7009, Files(), primary.options)
    moved.follow(other)
    assert read_when_leading(other) == b"$-1\r\n"
    assert Client(primary).call("GET k") == VALUE


def test_failover_hands_the_term_over(world):
    old, new = formed(world, 2)
    Client(old).call("SET k v")
    assert old.call("FAILOVER") == b"+OK\r\n"
    assert read_when_leading(new) == VALUE
    assert new.engine.stats.counters.full_syncs == 0


def test_a_forced_failover_to_a_lagging_replica_is_refused(world):
    primary, _, behind = formed(world, 3)
    isolate(world, behind)
    Client(primary).call("SET k v")
    assert primary.call("FAILOVER", "TO", HOST, 7003, "TIMEOUT", 100, "FORCE") == b"+OK\r\n"
    world.run(0.3)
    world.cut = set()
    world.run(0.5)
    assert behind.engine.role.is_replica
    assert read_when_leading(primary) == VALUE


def test_a_prepared_promotion_that_nobody_completes_is_given_up(world):
    primary, replica, _ = formed(world, 3)
    world.run_until(replica.replication.prepare_promotion)
    assert not primary.is_leading()
    world.run_until(primary.is_leading)
    assert replica.replication.primary_address() == (HOST, 7001)


def test_a_witness_that_cannot_save_its_promise_does_not_count(world):
    primary, witness, candidate = formed(world, 3)
    isolate(world, primary)
    witness.storage.is_full = True
    assert Client(candidate).call("REPLICAOF NO ONE").startswith(b"-NOQUORUM")


def test_the_takeover_uses_the_password_of_replication(world):
    primary, _, candidate = servers = formed(world, 3)
    client = Client(candidate)
    for each in servers:
        each.call("CONFIG", "SET", "masterauth", "secret", "requirepass", "secret")
    primary.crash()
    assert client.call("REPLICAOF NO ONE") == b"+OK\r\n"


def mixed(world: ServerNetwork) -> list[Server]:
    """A primary, a replica that knows nothing of min-sync-replicas, and one that takes part."""
    primary, member = formed(world, 2)
    plain = Server(world, 7003, Files(primary=7001), {})
    world.run_until(lambda: member.info("sync_voters").count(",") == 2)
    return [primary, plain, member]


def test_a_replica_that_does_not_take_part_counts_and_hands_its_writes_over(world):
    primary, plain, member = mixed(world)
    write_without(world, primary, member)
    isolate(world, primary)
    assert Client(member).call("REPLICAOF NO ONE") == b"+OK\r\n"
    assert read_when_leading(member) == VALUE
    assert plain.replication.primary_address() == (HOST, member.number)


def test_a_replica_that_does_not_take_part_is_left_alone_once_it_is_a_primary(world):
    primary, plain, member = mixed(world)
    isolate(world, primary)
    plain.call("REPLICAOF", "NO", "ONE")
    assert Client(member).call("REPLICAOF NO ONE").startswith(b"-NOQUORUM")
    assert not plain.engine.role.is_replica


def test_a_primary_without_its_disk_does_not_empty_a_replica_that_does_not_take_part(world):
    primary, plain, member = mixed(world)
    Client(primary).call("SET k v")
    world.run(0.1)
    member.crash()
    primary = restart(primary, Restart.WIPE)
    world.run(3)
    assert plain.call("GET", "k") == VALUE
    assert primary.call("PING").startswith(b"-NOQUORUM")


@pytest.mark.parametrize("text", [b"\0\0\0", b"group 000001\npromised 1\nroster 1,2\n"])
def test_a_damaged_state_file_stops_the_server(world, text: bytes):
    assert Server(world, 7001, Files(state=text), {"min_sync_replicas": "1"}).said("state file of min-sync-replicas")


@pytest.mark.parametrize("value", ["", "x", "000001:1", "000001:-1", "000001:" + "9" * 30])
def test_a_bad_request_fences_nobody(world, value: str):
    primary, _ = formed(world, 2)
    assert primary.call("REPLCONF", "fence", value, "ids", "yes").startswith(b"-ERR")
    assert primary.is_leading()


def test_a_replica_is_in_a_term_only_when_it_has_what_the_term_inherited():
    old, new = Reign(1, 5, 0).replication_id(), Reign(1, 6, 100).replication_id()
    assert position_of(1, new, old, 99) == Position(5, 99)
    assert position_of(1, new, old, 100) == Position(6, 100)
    assert position_of(1, new, new, 99) is None
    assert position_of(2, new, old, 100) is None


def test_a_replica_does_not_reveal_what_a_new_primary_has_inherited_but_not_committed(world):
    primary, replica, absent = formed(world, 3, min_sync_replicas="2", appendfsync="always")
    absent.crash()
    Client(primary).send("SET k v")
    world.run(0.1)
    primary, replica = restart(primary, Restart.CRASH), restart(replica, Restart.CRASH)
    world.run_until(replica.is_in_step)
    assert Client(replica).call("GET k").startswith(b"-UNCONFIRMED")


def test_a_former_member_without_its_disk_does_not_empty_the_group(world):
    old, new, replica = formed(world, 3, repl_timeout="2", repl_ping_replica_period="1")
    Client(old).call("SET k v")
    files = old.end(Restart.WIPE)
    Client(new).call("REPLICAOF NO ONE")
    replica.follow(new)
    world.run_until(lambda: "7001" not in replica.info("sync_members"))
    old = Server(world, 7001, files, old.options)
    for each in (new, replica):
        restart(each, Restart.STOP).follow(old)
    assert read_when_leading(old) == VALUE


@pytest.mark.parametrize("policy", ["everysec", "always"])
def test_a_restarted_replica_gets_no_snapshot_from_before_its_last_acknowledgement(world, policy: str):
    primary, ahead, behind = formed(world, 3, repl_diskless_sync="no", appendfsync=policy)
    primary.source.takes = 1 << 30
    behind = restart(behind, Restart.CRASH)
    world.run_until(primary.replication.primary.full_syncs.is_making)
    primary.source.takes = 0
    assert Client(primary).call("SET k v") == b"+OK\r\n"
    ahead = restart(ahead, Restart.CRASH)
    world.run(0.5)
    primary.source.begun[-1].takes = 0
    # The primary fails before the stream after the snapshots has left it.
    primary.replication.history.open_backlog().fetch = lambda reader, most: None
    world.run_until(lambda: ahead.is_in_step() and behind.is_in_step())
    primary.crash()
    assert Client(behind).call("REPLICAOF NO ONE") == b"+OK\r\n"
    ahead.follow(behind)
    assert read_when_leading(behind) == VALUE
