"""Orders and faults that meet a group in the middle of something, with the invariants checked after each event."""

import re

import pytest

from replication.fakes import NO_PINGS, OK, CheckedNetwork, problems_of
from replication.fakes import world as world
from replication.synchronous.machines import HOST, Client, Files, Restart, Server, formed, is_settled, isolate, restart
from replication.synchronous.test_health import attach, until_healthy, until_warned, with_foreign
from replication.synchronous.test_takeovers import VALUE, read_when_leading, write_without


def settle(*servers, seconds=9):
    servers[0].world.run_until(lambda: is_settled([*servers]), seconds)


def status_of(member, server):
    """What `server` shows for `member`."""
    return re.search(rf"address={HOST}:{member.number},voter=\d,status=([\w-]+)", server.call("INFO").decode())[1]


def drop_link(replica):
    assert replica.call("CLIENT", "KILL", "TYPE", "master") == b":1\r\n"


# -- members


def test_dead_replica_is_missed_at_once_and_votes_until_repl_timeout(world):
    primary, _, dead = until_healthy(formed(world, 3, repl_timeout="3", repl_ping_replica_period="1"))
    dead.crash()
    world.run(0.3)
    assert primary.problem() == "A failover is at risk. Missing: 10.0.0.1:7003 (no answer)."
    world.run(2.3)
    assert "7003" in primary.info("sync_voters")
    world.run(1.3)
    assert "7003" not in primary.info("sync_members")


def test_strong_group_drops_a_dead_replica_before_repl_timeout_and_in_the_same_term(world):
    *servers, dead = formed(world, 4)
    term = servers[0].info("sync_term")
    dead.crash()
    world.run(0.6)
    assert "7004" in servers[0].info("sync_voters")
    settle(*servers, seconds=2)
    assert servers[0].info("sync_term") == term
    assert b"is running" in servers[0].call("SYNCGROUP", "FORGET", "10.0.0.1:7001")


def test_replica_without_the_data_is_no_member_and_cannot_be_forced(world):
    primary, _ = formed(world, 2)
    primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 30)
    newcomer = attach(primary)
    world.run(0.3)
    assert primary.call("SYNCGROUP", "FORGET", "10.0.0.1:7009").startswith(b"-ERR No member")
    assert newcomer.call("SYNCGROUP", "FORCE").startswith(b"-ERR This replica belongs to no group")


def test_member_that_waits_for_its_snapshot_is_shown_as_synchronising(world):
    primary, _, replica = formed(world, 3)
    primary.call("CONFIG", "SET", "repl-diskless-sync-delay", 30)
    replica = restart(replica, Restart.CRASH)
    world.run(0.3)
    assert status_of(replica, primary) == "synchronising"


def test_replica_of_a_replica_is_no_member_and_a_member_follows_no_replica(world):
    servers = primary, first, second = formed(world, 3)
    below = attach(first)
    assert Client(primary).call("SET k v") == OK
    second.follow(first)
    world.run(1.3)
    assert (below.digest(), second.is_in_step()) == (primary.digest(), False)
    second.follow(primary)
    settle(*servers)
    below.follow(primary)
    settle(*servers, below)


def test_founder_names_a_replica_with_the_data_of_another_group(world):
    _, _, alone = formed(world, 3)
    other = Server(world, 7009, Files(), {})
    other.call("SET", "other", "data")
    other.call("CONFIG", "SET", "min-sync-replicas", 1)
    world.cut = {(7003, 7001), (7003, 7002)}
    drop_link(alone)
    alone.follow(other)
    world.run(1.5)
    assert "Refused, with the data of another group: 10.0.0.1:7003" in other.problem()
    assert other.call("PING").startswith(b"-NOQUORUM")


def test_member_that_has_moved_to_another_group_is_shown_as_replaced(world):
    primary, moved = formed(world, 2)
    moved.follow(Server(world, 7009, Files(), primary.options))
    world.run_until(lambda: status_of(moved, primary) == "replaced", 4)


def test_member_does_not_follow_a_copy_of_its_primary_also_after_the_copy_has_restarted(world):
    primary, _, member = formed(world, 3)
    copy = Server(world, 7009, Files(state=primary.storage.state, snapshot=primary.save()), primary.options)
    world.run_until(lambda: copy.info("sync_state") == "founding", 2)
    copy = restart(copy, Restart.STOP)
    world.cut = {(7001, 7003)}
    drop_link(member)
    member.follow(copy)
    world.run_until(lambda: "it has left the replica's group" in member.problem(), 1)


def test_start_without_the_directive_deletes_the_state_file(world):
    replica = formed(world, 2)[1]
    assert Server(world, 7002, replica.end(Restart.STOP), {}).storage.state == b""


@pytest.mark.medium_after_first
@pytest.mark.parametrize("order", [[0, 1, 2], [2, 1, 0], [1, 0, 2]], ids=str)
@pytest.mark.parametrize("pause_s", [0, 1.5])
def test_directive_is_turned_on_and_off_in_any_order(world, order, pause_s):
    servers = primary, *_ = formed(world, 3, min_sync_replicas="0")
    for number in (1, 0):
        for place in order:
            Client(primary).send("INCR n")
            servers[place].call("CONFIG", "SET", "min-sync-replicas", number)
            world.run(pause_s)
        settle(*servers)
        assert Client(primary).call("SET k v") == OK
    world.run(0.1)
    assert {(each.digest(), each.storage.state) for each in servers} == {(primary.digest(), b"")}


def test_replica_without_the_directive_becomes_a_member_when_it_gets_it(world):
    servers = primary, _, foreign = with_foreign(world)
    foreign.call("CONFIG", "SET", "min-sync-replicas", 1)
    world.run_until(lambda: primary.info("sync_member2").startswith(f"id={foreign.info('sync_id')},"), 7)
    settle(*servers)


# -- health and cost


@pytest.mark.medium
def test_wrong_masterauth_of_the_primary_is_reported_while_the_group_serves(world):
    servers = primary, _, last = formed(world, 3)
    for each in servers:
        each.call("CONFIG", "SET", "masterauth", "secret", "requirepass", "secret")
    until_healthy(servers)
    primary.call("CONFIG", "SET", "masterauth", "wrong")
    until_warned(servers)
    assert status_of(last, primary) == "login-refused"


def test_idle_group_sends_little_and_saves_no_state(world):
    servers = primary, replica, _ = until_healthy(formed(world, 3, **NO_PINGS))
    assert Client(primary).call("SET k v") == OK
    world.run(1)
    saved, offset, visits = [], primary.replication.offset(), int(replica.info("total_connections_received", "stats"))
    for each in servers:
        each.storage.save_state = saved.append
    world.run(5.5)
    assert 200 <= primary.replication.offset() - offset < 400
    assert 2 <= int(replica.info("total_connections_received", "stats")) - visits < 5
    for count in range(1, 4):  # neither commits nor reads wait for a tick
        writer, reader = Client(primary), Client(replica)
        writer.send("INCR n")
        world.run(0.001)
        reply = reader.send("GET n")
        world.run(0.001)
        assert (writer.received(), reply + reader.received()) == (b":%d\r\n" % count, b"$1\r\n%d\r\n" % count)
    assert saved == []


def test_replica_that_reconnects_serves_committed_data_and_no_other(world):
    primary, near, far = formed(world, 3, min_sync_replicas="2", sync_replication_timeout="1000")
    assert Client(primary).call("SET k v") == OK
    world.run(0.1)
    isolate(world, far)
    drop_link(near)
    world.run_until(near.is_in_step, 1.4)
    assert Client(near).call("GET k") == VALUE
    world.cut = set()
    settle(primary, near, far)
    isolate(world, far)
    assert Client(primary).call("SET k new").startswith(b"-UNCONFIRMED")
    drop_link(near)
    world.run_until(near.is_in_step, 1.4)
    assert Client(near).call("GET k").startswith(b"-UNCONFIRMED")


# -- takeovers


def test_force_on_a_late_replica_takes_the_newest_data_within_reach(world):
    primary, lost, newest, late = formed(world, 4)
    term = late.info("sync_term")
    write_without(world, primary, late)
    world.run(0.1)
    files = [each.end(Restart.KILL) for each in (primary, lost)]
    world.cut = set()
    reason = rb"-NOQUORUM .*Missing: 10.0.0.1:7001 10.0.0.1:7002 \(no answer.*reach: 10.0.0.1:7003.*FORCE"
    assert re.match(reason, Client(late).call("REPLICAOF NO ONE"))
    assert {(each.info("sync_term"), each.info("master_port")) for each in (newest, late)} == {(term, "7001")}
    assert Client(late).call("SYNCGROUP FORCE") == Client(late).call("SYNCGROUP FORCE") == OK
    assert late.call("GET", "k").startswith(b"-NOREPLICAS")
    returned = [Server(world, 7001 + at, each, late.options) for at, each in enumerate(files)]
    for each in (newest, *returned):
        each.follow(late)
    settle(late, newest, *returned)
    assert Client(late).call("GET k") == VALUE


def test_promoted_replica_of_a_pair_answers_ping_and_serves_when_its_primary_returns(world):
    old, new = formed(world, 2, appendfsync="always")
    assert Client(old).call("SET k v") == OK
    files = old.end(Restart.KILL)
    assert Client(new).call("REPLICAOF NO ONE") == OK
    world.run_until(lambda: "may have gone on without this server" in new.problem(), 1)
    assert new.call("PING") == b"+PONG\r\n" and new.call("GET", "k").startswith(b"-MASTERDOWN")
    files.primary = 7002
    Server(world, 7001, files, old.options)
    assert read_when_leading(new) == VALUE


@pytest.mark.parametrize("head_start_s", [0, 0.002, 0.005, 0.009])
def test_replicas_that_are_promoted_together_lose_no_write(head_start_s):
    world = CheckedNetwork()
    world.delay = lambda: 0.001
    servers = primary, *replicas = formed(world, 3)
    assert Client(primary).call("SET k v") == OK
    clients = [Client(each) for each in replicas]
    for client in clients:
        client.send("REPLICAOF NO ONE")
        world.run(head_start_s)
    assert OK in [each.call() for each in clients]
    leaders = [each for each in servers if each.info("sync_state") == "primary"]
    new = max(leaders, key=lambda each: int(each.info("sync_term")))
    for each in servers:
        if each is not new:
            each.follow(new)
    settle(*servers)
    assert Client(new).call("GET k") == VALUE


@pytest.mark.parametrize(
    ("event", "reason"), [("silence", b""), ("later term", b"another server"), ("order", b"told to follow another")]
)
def test_candidate_that_cannot_finish_its_fetch_stays_a_replica_and_succeeds_later(world, event, reason):
    options = {"repl_backlog_size": "16kb", "repl_diskless_load": "swapdb", "sync_replication_timeout": "1000"}
    primary, source, late = formed(world, 3, **options)
    source.call("CONFIG", "SET", "repl-diskless-sync-delay", 60)
    isolate(world, late)
    assert Client(primary).call("SET long " + "x" * 70_000) == Client(primary).call("SET long " + "y" * 70_000) == OK
    write_without(world, primary, late)
    primary.crash()
    world.cut, client = set(), Client(late)
    client.send("REPLICAOF NO ONE")
    world.run_until(lambda: "state=wait_bgsave" in source.info("slave0"), 3)
    assert late.call("GET", "k").startswith(b"-MASTERDOWN")
    if event == "silence":
        isolate(world, late)
    elif event == "later term":
        ledger = late.replication.group.ledger
        late.call("REPLCONF", "fence", f"{ledger.group:06x}:{ledger.promised + 1}", "ids", "yes")
    else:
        Client(late).send(f"REPLICAOF {HOST} 1", f"REPLICAOF {HOST} 7001")
    assert re.match(b"-NOQUORUM .*" + reason, client.call())
    assert (late.info("sync_state"), late.info("master_port")) == ("replica", "7001")
    world.cut = set()
    world.run_until(lambda: source.info("connected_slaves") == "0", 1)
    source.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    assert Client(late).call("REPLICAOF NO ONE") == OK
    assert read_when_leading(late) == VALUE


def test_turning_the_directive_off_ends_a_promotion_that_waits(world):
    *others, replica = formed(world, 3)
    for each in others:
        each.crash()
    (client := Client(replica)).send("REPLICAOF NO ONE")
    world.run(0.3)
    replica.call("CONFIG", "SET", "min-sync-replicas", 0)
    assert re.match(b"-NOQUORUM .*has left its group", client.call())
    assert replica.call("REPLICAOF", "NO", "ONE") == replica.call("SET", "k", "v") == OK


@pytest.mark.parametrize("way", ["takeover", "failover"])
def test_replica_that_cannot_save_its_promise_is_not_promoted(world, way):
    servers = primary, replica, _ = formed(world, 3)
    replica.storage.is_full = True
    if way == "takeover":
        assert re.match(b"-NOQUORUM .*(state cannot be saved|another server)", Client(replica).call("REPLICAOF NO ONE"))
    else:
        assert primary.call("FAILOVER", "TO", HOST, 7002) == OK
        assert primary.call("SYNCGROUP", "FORCE").startswith(b"-ERR SYNCGROUP not allowed")
        world.run(1)
    assert (primary.info("role"), replica.info("role")) == ("master", "slave")
    assert "sync_state_file" in problems_of(replica)
    replica.storage.is_full = False
    settle(*servers)
    assert Client(primary).call("SET k v") == OK and "sync_state_file" not in problems_of(replica)


def test_promoted_replica_without_the_directive_is_not_displaced_and_replicates_asynchronously(world):
    old, member, foreign = with_foreign(world)
    files = old.end(Restart.STOP)
    assert foreign.call("REPLICAOF", "NO", "ONE") == foreign.call("SET", "k", "v") == OK
    member.follow(foreign)
    world.run(1.5)
    assert (member.info("sync_state"), member.call("GET", "k")) == ("none", VALUE)
    old = Server(world, 7001, files, old.options)
    world.run(3)
    assert "10.0.0.1:7003 is the primary" in old.problem() and foreign.info("role") == "master"
