"""A failover chooses a server by its record of having had the data, whatever its role and its number of keys."""

import re
import shutil
from unittest.mock import patch

import pytest

from health.mistakes import lists, start_pair
from miniredis.cluster.cluster import Cluster
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.decoder import RequestDecoder
from miniredis.sentinel.information import read_information

LOG = {"appendonly": "yes", "appendfsync": "always"}
#: The settings of a server, and the command after which its files are complete.
FILES = {
    "snapshot": ({}, "SAVE"),
    "log": (LOG, "PING"),
    "rewritten log": (LOG, "BGREWRITEAOF"),
    "log of commands": (LOG | {"aof_use_rdb_preamble": "no"}, "BGREWRITEAOF"),
    "checkpoints": (LOG | {"hot_memory": "1mb"}, "BGREWRITEAOF"),
}


async def restart(server, command="PING", **settings):
    await server.site.sleep(0.3)
    await server.settle()
    await server.run(command)
    await server.settle()
    server.kill()
    await server.boot(**settings)


@pytest.mark.parametrize("files", FILES)
async def test_the_record_is_stored_with_data_that_has_no_keys(site, files):
    settings, command = FILES[files]
    primary, replica = await start_pair(site, **settings)
    await restart(replica, command, replicaof=None)
    await restart(primary, command)
    assert [each.figure("replica_has_data") for each in (primary, replica)] == ["1", "1"]


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_keys_do_not_make_up_for_a_sync(site, files):
    settings, command = FILES[files]
    server = await site.start(**settings)
    await server.run("SET stray v", "REPLICAOF 10.0.0.9 6379")
    await restart(server, command)
    assert (await server.run("DBSIZE"), server.figure("replica_has_data")) == (1, "0")


async def test_a_replica_that_restarts_as_an_empty_primary_is_passed_over(site):
    primary, emptied = await start_pair(site, replica_priority=1)
    await primary.run("SET k v")
    full = await site.start_replica(primary)
    await site.start_sentinel(primary)
    await restart(emptied, replicaof=None)
    await emptied.run("SET stray v")
    primary.kill()
    await full.shows(role="master")
    await emptied.repeat("GET k", "b'v'", within_s=20)


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_a_former_primary_with_the_only_copy_is_promoted_again(site, files):
    settings, command = FILES[files]
    old = await site.start(**settings)
    await old.run("SET k v", command)  # this snapshot is older than the first replica
    new = await site.start_replica(old, repl_diskless_sync_delay=100)
    await site.start_sentinel(old)
    await site.sleep(1)
    old.kill()
    await new.shows(role="master")
    await site.sleep(1)
    await old.boot()
    await old.shows(20, role="slave")
    new.kill()
    await old.shows(20, role="master")
    assert await old.run("GET k") == b"v"


async def test_a_new_replica_with_files_of_its_own_is_not_promoted_before_its_first_sync(site):
    primary, stranger = await site.start(repl_diskless_sync_delay=100), await site.start()
    await stranger.run("SET other v")
    await restart(stranger, "SAVE")
    await stranger.run(f"REPLICAOF {primary.host} 6379")
    await primary.shows(connected_slaves=1)
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    assert not stranger.is_primary


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_a_replica_of_other_data_is_not_promoted_before_its_first_sync(site, files):
    settings, command = FILES[files]
    primary = await site.start(repl_diskless_sync_delay=100)
    other, stranger = await start_pair(site, **settings)
    await restart(stranger, command)
    assert stranger.figure("replica_data_origin") == other.figure("replica_data_origin") != ""
    await stranger.run(f"REPLICAOF {primary.host} 6379")
    await primary.shows(connected_slaves=1)
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    assert not stranger.is_primary


async def test_a_replica_counts_although_the_sentinel_has_not_seen_the_new_data_of_the_primary(site):
    primary, replica = await start_pair(site)
    other = await site.start()
    await other.run("SET k v")
    await site.start_sentinel(primary)
    await primary.run(f"REPLICAOF {other.host} 6379")
    await replica.repeat("GET k", "b'v'")
    primary.kill()
    await replica.shows(20, role="master")


@pytest.mark.parametrize("cause", ["data without an origin", "the sentinel restarts"])
async def test_a_replica_that_has_followed_a_stranger_is_passed_over(site, cause):
    primary, strayed = await start_pair(site, replica_priority=1)
    await primary.run("SET k v")
    full, stranger = await site.start_replica(primary), await site.start()
    sentinel = await site.start_sentinel(primary)
    if cause == "data without an origin":
        stranger.service.replication.replication.history.origin = b""  # as that of a Redis
    await strayed.run(f"REPLICAOF {stranger.host} 6379")
    await strayed.repeat("DBSIZE", "0")
    primary.kill()
    if cause == "the sentinel restarts":
        sentinel.kill()
        await sentinel.boot()
    await full.shows(20, role="master")
    await strayed.repeat("GET k", "b'v'", within_s=20)


@pytest.mark.medium
async def test_a_repeated_order_to_follow_does_not_keep_a_replica_from_its_election(site):
    own, _, _, replica = await site.start_cluster(1, 0, 0, cluster_replica_validity_factor=10)
    name = own.node_id()
    await site.sleep(0.5)
    own.kill()
    await replica.run(f"CLUSTER REPLICATE {name}")
    await replica.shows(30, role="master")


@pytest.mark.medium
async def test_a_replica_that_was_sent_to_another_shard_and_back_keeps_its_record(site):
    own, other, _, replica = await site.start_cluster(1, 0, 0, cluster_replica_validity_factor=0)
    name = own.node_id()
    await other.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 100")
    await replica.run(f"CLUSTER REPLICATE {other.node_id()}")
    await restart(replica, "SAVE")
    assert replica.figure("replica_has_data") == "0"
    own.kill()
    await replica.run(f"CLUSTER REPLICATE {name}")
    await replica.shows(30, role="master")


@pytest.mark.medium
async def test_a_replica_stands_for_election_before_it_has_reached_its_promoted_sibling(site):
    _, _, _, sibling, replica = nodes = await site.start_cluster(2, 0, 0, cluster_replica_validity_factor=10)
    await sibling.run("ACL SETUSER default -psync -sync", "ACL SETUSER operator -psync -sync", "CLUSTER FAILOVER")
    await replica.repeat("ROLE", sibling.host)
    nodes[0].kill()
    sibling.kill()
    await replica.shows(30, role="master")


async def test_an_emptied_server_is_passed_over_although_it_has_a_replica(site):
    primary, emptied = await start_pair(site, replica_priority=1)
    await primary.run("SET k v")
    full = await site.start_replica(primary)
    await site.start_sentinel(primary)
    await restart(emptied, replicaof=None)
    await site.start_replica(emptied)
    primary.kill()
    await full.shows(role="master")
    await emptied.repeat("GET k", "b'v'", within_s=20)


async def test_a_sentinel_that_knows_no_origin_prefers_a_server_that_follows_the_primary(site):
    primary, emptied = await start_pair(site)
    await primary.run("SET k v")
    full = await site.start_replica(primary, **LOG)
    sentinel = await site.start_sentinel(primary)
    sentinel.kill()
    primary.kill()
    await restart(full)
    await restart(emptied, replicaof="10.0.0.9 6379")
    history = emptied.service.replication.replication.history
    history.note_data(has_data=True)  # of another server
    emptied.engine.run_id = b"0" * 40  # Redis would choose it for that
    await sentinel.boot()
    await full.shows(20, role="master")


async def test_no_order_promotes_an_empty_replica_over_one_with_the_data(site):
    primary, full = await start_pair(site, replica_priority=0)
    await primary.run("SET k v")
    emptied = await site.start_replica(primary)
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await restart(emptied, replicaof=f"{primary.host} 6379")
    await site.until(lambda: "no-good-slave" in sentinel.log())
    assert "NOGOODSLAVE" in str(await sentinel.reply("SENTINEL FAILOVER m"))
    assert await full.run("GET k") == b"v"


@pytest.mark.parametrize(("command", "record"), [("PING", "1"), ("BGREWRITEAOF", "0")])
async def test_the_record_of_a_log_outlasts_a_sync_that_has_emptied_only_the_memory(site, command, record):
    primary, replica = await start_pair(site, **LOG)
    await site.sleep(0.5)
    primary.kill()
    await replica.shows(master_link_status="down")
    history = replica.service.replication.replication.history
    history.is_whole = False
    history.note_data(has_data=False)
    await restart(replica, command)
    assert replica.figure("replica_has_data") == record


@pytest.mark.medium
@pytest.mark.parametrize(("is_moved", "record"), [(False, "1"), (True, "0")])
async def test_a_snapshot_counts_only_in_its_own_shard(site, is_moved, record):
    own, other, replica = await site.start_cluster(1, 0)
    await replica.run("SAVE", f"CLUSTER REPLICATE {(other if is_moved else own).node_id()}")
    own.kill()
    other.kill()
    await restart(replica)
    assert replica.figure("replica_has_data") == record


@pytest.mark.medium
async def test_a_replica_takes_the_shard_id_that_its_primary_tells_late(site):
    primary, replica = await site.start_cluster(1)
    primary.service.cluster.cluster.view.myself.shard_id = b"a" * 40
    await replica.repeat("CLUSTER MYSHARDID", "a" * 40)


async def test_wait_counts_a_first_replica_only_when_it_has_acknowledged(site):
    primary = await site.start()
    await primary.run("SET k v")
    replica = await primary.connect("REPLCONF listening-port 7000")
    replica.dataReceived = lambda snapshot: None
    replica.send("PSYNC ? -1")
    await primary.shows(slave0=".*state=online.*")
    assert await primary.run("MULTI", "WAIT 1 0", "EXEC") == [0]
    replica.send("REPLCONF ACK 0 FACK 0")  # it has loaded the snapshot, but has nothing on its disk
    await site.sleep(0.1)
    assert await primary.run("MULTI", "WAIT 1 0", "WAITAOF 0 1 0", "EXEC") == [1, [0, 0]]


@pytest.mark.parametrize(
    ("lines", "lacks_data"),
    [
        ("role:master repl_backlog_active:0", True),
        ("role:master repl_backlog_active:1", False),
        ("role:master repl_backlog_active:0 db0:keys=1", False),
        ("role:master repl_backlog_active:0 replica_has_data:1", False),
        ("role:slave master_link_down_since_seconds:-1 slave_repl_offset:1", True),
        ("role:slave master_link_down_since_seconds:-1 replica_has_data:0 db0:keys=1", True),
    ],
)
def test_keys_count_only_for_a_server_without_a_record(lines, lacks_data):
    assert read_information(lines.replace(" ", "\r\n").encode()).lacks_data == lacks_data


@pytest.mark.parametrize(("kind", "is_promoted"), [("replica_differs", False), ("replica_over_limit", True)])
async def test_only_wrong_data_outweighs_a_higher_offset(site, kind, is_promoted):
    primary, ahead = await start_pair(site)
    behind = await site.start_replica(primary)
    await site.start_sentinel(primary)
    with site.cut(primary, behind):
        await primary.run("SET k v", "WAIT 1 0")
        ahead.engine.problems.enter(ProblemKind(kind, "Wait."), "test", "It is set by the test")
        primary.kill()
        await (ahead if is_promoted else behind).shows(20, role="master")


@pytest.mark.parametrize("origin", [b"", b"earlier"])
async def test_the_only_copy_counts_although_the_sentinel_has_never_seen_its_origin(site, origin):
    primary, replica = await start_pair(site, **LOG)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    replica.service.replication.replication.history.origin = origin
    await site.sleep(0.3)
    replica.kill()
    await restart(sentinel)
    await site.sleep(1)
    primary.kill()
    await replica.boot()
    await replica.shows(20, role="master")


async def test_a_replica_with_save_points_saves_the_data_of_a_full_sync(site):
    primary = await site.start()
    await primary.run("SET k v")
    replica = await site.start_replica(primary, save="3600 1")
    await site.sleep(1)
    primary.kill()
    await restart(replica)
    assert await replica.run("DBSIZE") == 1


async def test_a_first_sync_without_keys_leaves_no_file_that_counts_as_a_copy_after_a_crash(site):
    primary = await site.start()
    replica = await site.start_replica(primary, save="3600 1")
    await site.sleep(1)
    await primary.run("SET k v", "WAIT 1 0")
    primary.kill()
    await restart(replica)
    await replica.shows(1, replica_has_data="0")


async def test_a_replica_that_has_strayed_stays_the_last_choice_after_its_restart(site):
    primary, other = await site.start(), await site.start()
    good, stray = await site.start_replica(primary), await site.start_replica(primary, replica_priority=1, **LOG)
    sentinel = await site.start_sentinel(primary)
    await primary.run("SET k v", "WAIT 2 0")
    await sentinel.run("SENTINEL SET m down-after-milliseconds 25000")
    await site.sleep(11)
    primary.kill()
    await stray.run(f"REPLICAOF {other.host} 6379")
    await stray.repeat("DBSIZE", "0", within_s=20)
    await restart(stray, replicaof=f"{primary.host} 6379")
    await stray.shows(1, replica_has_data="1", replica_has_strayed="0", master_host=primary.host)
    await good.shows(40, role="master")


async def start_with_an_outdated_empty_replica(site, copies: int):
    """The primary, a replica that was stopped before the first key, and the other replicas."""
    primary, empty = await start_pair(site, **LOG)
    others = [await site.start_replica(primary, **LOG) for _ in range(copies)]
    sentinel = await site.start_sentinel(primary)
    await empty.stop()
    await primary.run("SET k v", f"WAIT {copies} 0")
    return sentinel, primary, empty, others


@pytest.mark.parametrize("away_s", [0, 20])
async def test_files_from_before_the_first_key_do_not_replace_a_full_copy(site, away_s):
    _, primary, empty, [full] = await start_with_an_outdated_empty_replica(site, copies=1)
    await site.sleep(0.2)
    primary.kill()
    full.kill()
    await empty.boot(replica_priority=1)
    await site.sleep(away_s)
    await full.boot()
    await empty.repeat("GET k", "b'v'", within_s=60)


async def test_files_from_before_the_first_key_do_not_replace_a_primary_that_was_seen_with_keys(site):
    sentinel, primary, empty, _ = await start_with_an_outdated_empty_replica(site, copies=0)
    await site.sleep(2)
    primary.kill()
    await empty.boot()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    assert "has no keys" in str(await sentinel.reply("SENTINEL CKQUORUM m"))
    await sentinel.repeat("SENTINEL FAILOVER m", within_s=20)
    await empty.shows(20, role="master")


@pytest.mark.parametrize("copies", [1, 2])
async def test_a_replica_whose_keys_the_primary_has_deleted_is_promoted_after_a_restart(site, copies):
    primary = await site.start()
    replicas = [await site.start_replica(primary, replica_priority=1 + each, **LOG) for each in range(copies)]
    await primary.run("SET k v")
    await site.start_sentinel(primary)
    await primary.run("FLUSHALL", f"WAIT {copies} 0")
    primary.kill()
    for replica in replicas:
        await replica.stop()
        await replica.boot()
    await site.until(lambda: any(each.is_primary for each in replicas))


@pytest.mark.parametrize(("returns", "forgets"), [(False, False), (True, False), (True, True)])
async def test_an_only_replica_that_was_flushed_does_not_replace_its_primary(site, returns, forgets):
    primary, replica = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await replica.run("REPLICAOF NO ONE", "FLUSHALL", *[f"REPLICAOF {primary.host} 6379"] * returns)
    if forgets:
        await restart(sentinel)
    await site.until(lambda: "no-good-slave" in sentinel.log())


async def test_a_replica_that_was_seeded_with_the_snapshot_is_promoted(site):
    primary = await site.start(
        repl_diskless_sync="yes", repl_diskless_sync_delay=600, repl_diskless_sync_max_replicas=0
    )
    replica = await site.start()
    await replica.run("SET k v")
    await restart(replica, "SAVE", replicaof=f"{primary.host} 6379")
    await primary.run("SET k v")
    await primary.shows(connected_slaves="1")
    await site.start_sentinel(primary)
    primary.kill()
    await replica.shows(20, role="master")


async def test_sentinels_that_start_long_after_a_replica_promote_it(site):
    primary, replica = await start_pair(site, **LOG)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    sentinel.kill()
    primary.kill()
    await restart(replica)
    await site.sleep(60)
    assert replica.figure("master_link_down_since_seconds") == "-1"
    await sentinel.boot()
    await replica.shows(20, role="master")


async def test_an_operator_can_force_a_replica_that_has_long_been_without_data(site):
    primary, replica = await start_pair(site)
    dead = await site.start_replica(primary)
    sentinel = await site.start_sentinel(primary)
    for each in (sentinel, primary, dead):
        each.kill()
    await restart(replica)
    await site.sleep(60)
    await sentinel.boot()
    await lists(sentinel, "sentinel_failover_failed", "SENTINEL FAILOVER m")
    await sentinel.repeat("SENTINEL FAILOVER m", within_s=20)
    await replica.shows(20, role="master")


@pytest.mark.parametrize(("offset", "seconds", "was_in_step"), [(99, 3, True), (1, 3, False), (99, -1, False)])
def test_a_redis_was_in_step_if_its_link_has_been_up_and_it_has_kept_its_offset(offset, seconds, was_in_step):
    text = f"role:slave\r\nslave_repl_offset:{offset}\r\nmaster_link_down_since_seconds:{seconds}"
    assert read_information(text.encode()).was_in_step() == was_in_step


async def test_a_replica_that_was_detached_and_flushed_is_passed_over(site):
    primary, flushed = await start_pair(site, replica_priority=1)
    full = await site.start_replica(primary)
    await primary.run("SET k v", "WAIT 2 0")
    await site.start_sentinel(primary)
    await flushed.run("REPLICAOF NO ONE", "FLUSHALL")
    primary.kill()
    await full.shows(20, role="master")


async def test_a_replica_that_has_strayed_is_the_last_choice_also_without_an_origin(site):
    primary, other = await site.start(), await site.start()
    primary.service.replication.replication.history.origin = b""  # as after an upgrade
    good, stray = await site.start_replica(primary), await site.start_replica(primary, replica_priority=1)
    await other.run("SET other v")
    await primary.run("SET k v", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    await sentinel.run("SENTINEL SET m down-after-milliseconds 25000")
    primary.kill()
    await stray.run(f"REPLICAOF {other.host} 6379")
    await stray.repeat("GET other", "b'v'", within_s=20)
    await stray.run(f"REPLICAOF {primary.host} 6379")
    await good.shows(40, role="master")


async def save_other_data(site) -> bytes:
    """The snapshot of an unrelated primary with a high offset."""
    other, replica = await start_pair(site)
    await other.run(f"SET {{a}}other {'v' * 50_000}", "WAIT 1 0", "SAVE")
    for each in (other, replica):
        each.kill()
    return (other.folder / "dump.rdb").read_bytes()


@pytest.mark.parametrize("returner", ["primary", "replica"])
async def test_a_failover_does_not_make_the_sentinel_forget_who_has_had_the_data(site, returner):
    snapshot = await save_other_data(site)
    primary, successor = await start_pair(site, replica_priority=1)
    good, away = await site.start_replica(primary), await site.start_replica(primary)
    await primary.run("SET k v", "WAIT 3 0")
    await site.start_sentinel(primary)
    for each in (away, primary):
        each.kill()
    await good.shows(30, master_host=successor.host, master_link_status="up")
    await site.sleep(15)
    stranger = primary if returner == "primary" else away
    (stranger.folder / "dump.rdb").write_bytes(snapshot)
    successor.kill()
    await stranger.boot(replicaof=f"{successor.host} 6379", replica_priority=1)
    await good.shows(60, role="master")


@pytest.mark.parametrize("restarts", [False, True])
async def test_writes_that_a_replica_has_got_while_it_was_detached_do_not_count(site, restarts):
    primary, detached = await start_pair(site)
    good = await site.start_replica(primary)
    await primary.run("SET k v", "WAIT 2 0")
    await site.start_sentinel(primary)
    primary.kill()
    await detached.run("REPLICAOF NO ONE", "FLUSHALL", f"SET own {'v' * 5000}", f"REPLICAOF {primary.host} 6379")
    if restarts:
        await detached.run("SAVE")
        detached.kill()
        await detached.boot()
    await good.shows(20, role="master")


async def test_a_replica_that_was_detached_without_a_write_keeps_its_offset(site):
    primary, detached = await start_pair(site)
    behind = await site.start_replica(primary)
    await site.start_sentinel(primary)
    with site.cut(primary, behind):
        await primary.run("SET k v", "WAIT 1 0")
        primary.kill()
        await detached.run("REPLICAOF NO ONE", f"REPLICAOF {primary.host} 6379")
        await detached.shows(20, role="master")


@pytest.mark.medium
async def test_the_offset_of_a_standalone_server_wins_no_election(site):
    snapshot = await save_other_data(site)
    _, _, primary, stranger, good = await site.start_cluster(0, 0, 2, cluster_replica_validity_factor=0)
    await primary.run("SET a v", "WAIT 2 0")
    stranger.kill()
    (stranger.folder / "dump.rdb").write_bytes(snapshot)
    primary.kill()
    await stranger.boot()
    await good.shows(30, role="master")


@pytest.mark.medium
@pytest.mark.parametrize("away_s", [0, 20])
async def test_files_from_before_the_first_key_win_no_election_against_a_full_copy(site, away_s):
    _, _, primary, empty, full = await site.start_cluster(0, 0, 2, cluster_replica_validity_factor=0, **LOG)
    await empty.stop()
    await primary.run("SET a v", "WAIT 1 0")
    await site.sleep(0.2)
    primary.kill()
    full.kill()
    await empty.boot()
    if away_s:
        await lists(empty, "cluster_failover_stuck", "has no keys", "Start")
    await full.boot()
    await full.shows(30, role="master")


@pytest.mark.medium
@pytest.mark.parametrize("copies", [1, 2])
async def test_a_shard_without_keys_fails_over_after_a_restart(site, copies):
    _, _, primary, *replicas = await site.start_cluster(0, 0, copies, cluster_replica_validity_factor=0, **LOG)
    await site.sleep(0.2)
    primary.kill()
    for replica in replicas:
        await restart(replica)
    await site.until(lambda: any(each.is_primary for each in replicas))


async def test_a_replica_that_loads_without_a_file_does_not_save_unasked(site):
    primary = await site.start()
    await primary.run("SET k v")
    replica = await site.start_replica(primary, save="3600 1", repl_diskless_load="swapdb")
    await site.sleep(1)
    assert not list(replica.folder.glob("*.rdb"))


async def test_a_sentinel_that_has_forgotten_an_origin_does_not_prefer_the_copy_of_an_emptied_primary(site):
    primary = await site.start()
    full, emptied = [await site.start_replica(primary, **LOG) for _ in range(2)]
    sentinel = await site.start_sentinel(primary)
    await primary.run("SET k v", "WAIT 2 0")
    sentinel.kill()
    await full.run("BGREWRITEAOF")
    await full.settle()
    full.kill()
    primary.kill()
    await primary.boot()
    await emptied.repeat("DBSIZE", "0", within_s=20)
    await emptied.shows(20, master_link_status="up")
    primary.kill()
    await full.boot(replica_priority=1)
    await sentinel.boot()
    await full.shows(30, role="master")
    assert await full.run("DBSIZE") == 1


async def test_a_single_sentinel_waits_for_the_information_of_the_better_replica(site):
    primary, better = await start_pair(site, replica_priority=1)
    await site.start_replica(primary)
    sentinel = await site.start_sentinel(primary)
    await site.sleep(6)  # the last INFO is too old for a choice now
    primary.kill()
    await site.sleep(0.7)
    better.stall(0.7)
    await site.until(lambda: "+selected-slave" in sentinel.log())
    await better.shows(10, role="master")


async def test_a_single_sentinel_waits_for_an_offset_from_after_the_end_of_the_primary(site):
    primary = await site.start()
    replicas = [await site.start_replica(primary) for _ in range(2)]
    behind, better = sorted(replicas, key=lambda each: each.info("server")["run_id"])
    sentinel = await site.start_sentinel(primary)
    await behind.run("CONFIG SET masterauth wrong", "CLIENT KILL TYPE master")
    await primary.run("SET k v", "WAIT 1 0")
    primary.kill()
    await site.sleep(1.3)
    better.stall(0.6)
    await site.until(lambda: "+selected-slave" in sentinel.log())
    await better.shows(10, role="master")


async def test_a_snapshot_that_has_arrived_whole_is_loaded_although_the_primary_has_died(site):
    primary = await site.start()
    await primary.run(*[f"SET {number} v" for number in range(600)])
    replica = await site.start(replicaof=f"{primary.host} 6379", key_load_delay=10_000)
    await replica.shows(loading="1")
    primary.kill()
    await replica.repeat("DBSIZE", "600", within_s=20)
    await replica.shows(replica_has_data="1", master_link_status="down")


async def test_a_cluster_replica_whose_link_was_up_for_a_moment_stands_for_election(site):
    old, _, _, new = await site.start_cluster(1, 0, 0, cluster_replica_validity_factor=10)
    await old.run("SET b v", "WAIT 1 0")
    await new.run("CLUSTER FAILOVER")
    link = old.service.replication.replication
    while not link.is_link_up():
        await site.sleep(0.0001)
    new.kill()
    await old.shows(40, role="master")


async def test_a_replica_without_data_is_not_told_to_promote_itself(site):
    primary, replica = await start_pair(site)
    primary.kill()
    await replica.repeat("INFO problems", "REPLICAOF NO ONE", within_s=20)
    await restart(replica)
    await replica.repeat("INFO problems", "Do not promote this replica", within_s=20)


async def test_a_manual_failover_works_before_the_primary_has_heard_of_the_new_role(site):
    primary, _, _, replica = await site.start_cluster(1, 0, 0)
    client, view = await replica.connect(), primary.engine.parts.find(Cluster).view
    view.make_primary(view.find(await replica.run("CLUSTER MYID")))
    await client.run("CLUSTER FAILOVER")
    await replica.shows(4, role="master")


async def start_with_an_old_snapshot(site, *, has_keys=True, copies=0, settings=LOG):
    """A sentinel that has seen a write that a replica's snapshot lacks; the primary, it, and other replicas."""
    primary = await site.start(**settings)
    old = await site.start_replica(primary)
    others = [await site.start_replica(primary, **LOG) for _ in range(copies)]
    await primary.run("SET first 1" if has_keys else "PUBLISH news a", f"WAIT {copies + 1} 0")
    await old.run("SAVE")
    sentinel = await site.start_sentinel(primary)
    await primary.run("SET k v", f"WAIT {copies + 1} 0")
    await site.sleep(11)
    return sentinel, primary, old, others


@pytest.mark.parametrize("has_keys", [False, True])
@pytest.mark.parametrize("as_primary", [False, True])
async def test_a_replica_that_has_lost_writes_in_a_crash_is_promoted_only_by_an_operator(site, has_keys, as_primary):
    sentinel, primary, old, _ = await start_with_an_old_snapshot(site, has_keys=has_keys)
    primary.kill()
    await restart(old, **({"replicaof": "no one"} if as_primary else {}))
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await site.sleep(20)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*older snapshot.*")
    await lists(sentinel, "sentinel_failover_failed", "SENTINEL FAILOVER m")
    await sentinel.repeat("SENTINEL FAILOVER m", within_s=20)
    await site.until(lambda: "+switch-master" in sentinel.log())


@pytest.mark.parametrize("write", ["SET k v", "SET k v PX 14000", "PFADD h a", "PUBLISH news a"])
async def test_a_snapshot_that_lacks_no_write_is_promoted(site, write):
    primary = await site.start(**LOG)
    replica = await site.start_replica(primary)
    await site.start_sentinel(primary)
    await primary.run(write, "WAIT 1 0")
    await replica.run("SAVE", "PFCOUNT h")
    await site.sleep(12)
    await primary.run("PUBLISH news b")
    await site.sleep(12)
    primary.kill()
    await restart(replica)
    await replica.shows(20, role="master")


async def test_an_old_snapshot_is_promoted_if_the_primary_has_no_log(site):
    _, primary, old, _ = await start_with_an_old_snapshot(site, settings={})
    primary.kill()
    await restart(old)
    await old.shows(20, role="master")


async def test_a_snapshot_of_an_earlier_history_is_not_promoted(site):
    sentinel, primary, old, _ = await start_with_an_old_snapshot(site)
    await restart(primary)
    await site.sleep(11)
    await primary.run("SET later 1", "WAIT 1 0")
    await site.sleep(11)
    primary.kill()
    await restart(old)
    await site.sleep(20)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*older snapshot.*")


async def test_an_old_snapshot_does_not_replace_a_full_copy_that_starts_later(site):
    sentinel, primary, old, [full] = await start_with_an_old_snapshot(site, copies=1)
    await site.sleep(0.2)
    primary.kill()
    full.kill()
    await restart(old, replica_priority=1)
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await full.boot()
    await old.repeat("GET k", "b'v'", within_s=60)


async def test_an_operator_promotes_an_old_snapshot_before_a_replica_without_data(site):
    sentinel, primary, old, _ = await start_with_an_old_snapshot(site)
    empty = await site.start_replica(primary)
    await sentinel.repeat("SENTINEL REPLICAS m", f".*{empty.host}.*", within_s=20)
    primary.kill()
    empty.kill()
    await restart(old)
    await empty.boot(replica_priority=1)
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await sentinel.repeat("SENTINEL FAILOVER m", within_s=20)
    await empty.repeat("GET first", "b'1'", within_s=60)


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_an_old_snapshot_is_promoted_if_the_other_replica_is_older_still(site, files):
    primary = await site.start(**LOG)
    old, behind = await site.start_replica(primary), await site.start_replica(primary, **FILES[files][0])
    await primary.run("SET first 1", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    await behind.run("SAVE")
    behind.kill()
    await primary.run("SET second 2", "WAIT 1 0")
    await old.run("SAVE")
    for _ in range(2):
        await site.sleep(11)
        await primary.run("INCR third", "WAIT 1 0")
    primary.kill()
    old.kill()
    await old.boot()
    await behind.boot()
    await behind.repeat("GET second", "b'2'", within_s=60)
    assert "no-good-slave" not in sentinel.log()


async def test_an_old_snapshot_is_promoted_rather_than_an_older_one_beside_a_log(site):
    primary = await site.start(**LOG)
    old, behind = await site.start_replica(primary), await site.start_replica(primary)
    logged = await site.start_replica(primary, **LOG)
    await primary.run("SET first 1", "WAIT 3 0")
    await site.start_sentinel(primary)
    await behind.run("SAVE")
    behind.kill()
    await primary.run("SET second 2", "WAIT 2 0")
    await old.run("SAVE")
    for _ in range(2):
        await site.sleep(11)
        await primary.run("INCR third", "WAIT 2 0")
    for each in (primary, old, logged):
        each.kill()
    for each in (old, logged, behind):
        await each.boot()
    await behind.repeat("GET second", "b'2'", within_s=60)


@pytest.mark.parametrize("gets_keys", [False, True])
async def test_the_snapshot_of_a_flush_counts_unless_the_primary_has_keys_again(site, gets_keys):
    primary, replica = await start_pair(site, save="3600 1")
    await primary.run("SET k v", "FLUSHALL", "SET k w" if gets_keys else "PING", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await restart(replica)
    await site.until(lambda: replica.is_primary or "no-good-slave" in sentinel.log())
    assert replica.is_primary != gets_keys


@pytest.mark.parametrize("command", ["PING", "SAVE"])
async def test_a_member_that_has_crashed_counts_as_missing_while_the_primary_is_down(site, command):
    primary = await site.start(min_sync_replicas=1)
    crashed, _ = [await site.start_replica(primary, min_sync_replicas=1) for _ in range(2)]
    await primary.repeat("INFO replication", "(?s).*sync_survivable_failures:1.*", within_s=20)
    sentinel = await site.start_sentinel(primary)
    await sentinel.repeat("SENTINEL CKQUORUM m", "OK 1.*")
    await crashed.run(command)
    for each in (crashed, primary):
        each.kill()
    await crashed.boot()
    await site.sleep(10)
    await sentinel.repeat("SENTINEL CKQUORUM m", f".*NOGOODSLAVE.*{crashed.host}.*may have lost writes.*")


async def test_a_primary_that_has_restarted_before_its_first_replica_gets_an_origin(site):
    primary = await site.start(**LOG)
    await primary.run("SET k v")
    await restart(primary, repl_diskless_sync_delay=100)
    other, stranger = await start_pair(site)
    await other.run("SET other 1", "WAIT 1 0")
    await stranger.run(f"REPLICAOF {primary.host} 6379")
    await primary.shows(connected_slaves=1)
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log())


async def test_new_keys_show_writes_although_a_snapshot_has_reset_their_count(site):
    primary = await site.start(**LOG)
    old = await site.start_replica(primary)
    await primary.run("SET first 1", "WAIT 1 0")
    await old.run("SAVE")
    sentinel = await site.start_sentinel(primary)
    await primary.run("SET k v", "SAVE")
    await site.sleep(11)
    primary.kill()
    await restart(old)
    await site.sleep(20)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*older snapshot.*")


@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("way", ["command", "command and restart", "file"])
@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB", None])
async def test_a_server_that_returns_from_other_use_counts_unless_it_was_flushed(site, files, way, flush):
    settings, command = FILES[files]
    primary, reused = await start_pair(site, **settings)
    await primary.run("MSET a 1 b 2", "WAIT 1 0", "CONFIG SET repl-diskless-sync-delay 100")
    if way == "file":
        await restart(reused, command, replicaof=None)
    else:
        await reused.run("REPLICAOF NO ONE")
    await reused.run(*([flush, "MSET test 1 other 2"] if flush else ["SET further 1"]))
    if way != "file":
        await reused.run(f"REPLICAOF {primary.host} 6379")
    if way != "command":
        await restart(reused, command, replicaof=f"{primary.host} 6379")
    await site.sleep(2)
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log() or reused.is_primary)
    assert reused.is_primary == (flush is None)


async def test_a_replica_that_restarts_with_the_files_of_another_group_is_not_promoted(site):
    primary, replica = await start_pair(site, **LOG)
    await primary.run("SET k v", "WAIT 1 0")
    stranger, source = await start_pair(site, **LOG)
    await stranger.run("SET other v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    await source.stop()
    primary.kill()
    replica.kill()
    shutil.rmtree(replica.folder / "appendonlydir")
    shutil.copytree(source.folder / "appendonlydir", replica.folder / "appendonlydir")
    await replica.boot()
    assert await replica.run("GET other") == b"v"
    await site.until(lambda: "no-good-slave" in sentinel.log() or replica.is_primary)
    assert not replica.is_primary


async def test_a_known_replica_that_was_detached_and_flushed_is_not_promoted(site):
    primary, reused = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0", "CONFIG SET repl-diskless-sync-delay 100")
    sentinel = await site.start_sentinel(primary)
    await reused.run("REPLICAOF NO ONE", "FLUSHALL", "SET test v")
    await reused.shows(30, role="slave")
    primary.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log() or reused.is_primary)
    assert not reused.is_primary


@pytest.mark.parametrize("is_connected", [True, False])
async def test_a_flush_that_reaches_a_replica_keeps_the_origin(site, is_connected):
    primary, replica = await start_pair(site)
    origin = primary.figure("replica_data_origin")
    await primary.run("MULTI", "PING" if is_connected else "CLIENT KILL TYPE replica", "FLUSHALL", "SET k v", "EXEC")
    await replica.repeat("GET k", "b'v'")
    assert [each.figure("replica_data_origin") for each in (primary, replica)] == [origin, origin]


@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("has_written", [True, False])
async def test_a_former_primary_does_not_replace_the_logged_writes_of_its_successor(site, files, has_written):
    settings, command = FILES[files]
    old = await site.start(**settings)
    new = await site.start_replica(old, repl_diskless_sync_delay=100, **LOG)
    await old.run("SET first 1", "WAIT 1 0", command)
    sentinel = await site.start_sentinel(old)
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log())
    await site.sleep(2)
    await new.run("CONFIG SET repl-backlog-size 16kb", "SET k " + "v" * 500_000 if has_written else "PING")
    await site.sleep(1.5)
    await old.boot()
    await old.shows(20, role="slave")
    new.kill()
    await site.until(lambda: "no-good-slave" in sentinel.log() or old.is_primary)
    assert old.is_primary != has_written


async def test_files_from_outside_the_cluster_do_not_count_for_a_replica(site):
    _, outsider = await start_pair(site)
    primary, replica = await site.start_cluster(1)
    await outsider.run("SAVE")
    for each in (primary, replica):
        each.kill()
    (replica.folder / "dump.rdb").write_bytes((outsider.folder / "dump.rdb").read_bytes())
    await replica.boot()
    assert replica.figure("replica_has_data") == "0"


async def test_a_member_with_the_state_of_another_group_counts_as_missing(site):
    primary = await site.start(min_sync_replicas=1)
    member, _ = [await site.start_replica(primary, min_sync_replicas=1) for _ in range(2)]
    await primary.repeat("INFO replication", "(?s).*sync_survivable_failures:1.*", within_s=20)
    sentinel = await site.start_sentinel(primary)
    other, stranger = await start_pair(site, min_sync_replicas=1, **LOG)
    await other.repeat("SET k v", "OK")
    await stranger.stop()
    for each in (member, primary):
        each.kill()
    shutil.copytree(stranger.folder, member.folder, dirs_exist_ok=True)
    await member.boot(**LOG)
    await site.sleep(10)
    assert member.figure("sync_witness") == "1"
    await sentinel.repeat("SENTINEL CKQUORUM m", f".*NOGOODSLAVE.*{member.host}.*may have lost writes.*")


async def test_a_flush_that_the_sentinel_has_not_seen_leaves_its_primary_a_candidate(site):
    first, second = await start_pair(site, **LOG)
    await site.start_sentinel(first)
    second.kill()
    await site.sleep(0.2)
    await first.run("FLUSHALL", "SET k v")
    await site.sleep(0.3)
    first.kill()
    await second.boot()
    await second.shows(20, role="master")
    await site.sleep(3)
    second.kill()
    await first.boot()
    await site.sleep(20)
    await second.boot()
    await second.repeat("GET k", "b'v'", within_s=20)


@pytest.mark.parametrize("settings", [LOG, {}], ids=["log", "no files"])
async def test_a_replica_of_the_successor_comes_before_the_former_primary(site, settings):
    old = await site.start(replica_priority=1, **settings)
    replicas = [await site.start_replica(old, **settings) for _ in range(2)]
    sentinel = await site.start_sentinel(old)
    for each in replicas:
        await each.run("CONFIG SET masterauth wrong")
    await old.run("CLIENT KILL TYPE replica", "SET ahead " + "v" * 50_000, "SAVE")
    old.kill()
    for each in replicas:
        await each.run(["CONFIG", "SET", "masterauth", ""])
    await site.until(lambda: "+switch-master" in sentinel.log())
    other, new = sorted(replicas, key=lambda each: each.is_primary)
    await site.sleep(2)
    await new.run("SET k v", "WAIT 1 0")
    await site.sleep(11)
    new.kill()
    await old.boot()
    await site.until(lambda: sentinel.log().count("+switch-master") == 2, within_s=30)
    assert other.is_primary


@pytest.mark.parametrize("way", ["log and restart", "snapshot", "stop", "stop and start"])
async def test_a_former_primary_does_not_replace_writes_that_its_successor_has_stored(site, way):
    old = await site.start(**LOG)
    new = await site.start_replica(old, **(LOG if "log" in way else {"save": "3600 1" if "stop" in way else ""}))
    sentinel = await site.start_sentinel(old, 1, "sentinel down-after-milliseconds m 3000")
    await old.run("SET first 1", "WAIT 1 0")
    await new.run("SAVE" if way == "stop" else "PING")
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log())
    await site.sleep(2)
    await new.run("SET k v")
    await site.sleep(11)
    if way == "stop":
        await new.stop()
    elif way == "stop and start":
        await new.stop()
        await new.boot(replicaof=None)
        await site.sleep(2)
        new.kill()
    else:
        await (new.run("SAVE") if way == "snapshot" else restart(new, replicaof=None))
        await site.sleep(2)
        new.kill()
    await old.boot()
    await site.sleep(20)
    await sentinel.repeat("SENTINEL CKQUORUM m", f".*{old.host}.*lacks writes.*")


@pytest.mark.parametrize("has_record", [True, False])
async def test_other_files_do_not_count_although_the_primary_once_had_no_origin(site, has_record):
    stranger = (await start_pair(site))[0] if has_record else await site.start()
    await stranger.run("MSET other 1 more 2", "SAVE")
    primary = await site.start(**LOG)
    await primary.run("SET k v")
    await restart(primary)
    sentinel = await site.start_sentinel(primary)
    replica = await site.start_replica(primary)
    await site.sleep(11)
    for each in (replica, primary):
        each.kill()
    shutil.copy(stranger.folder / "dump.rdb", replica.folder)
    await replica.boot()
    await site.until(lambda: "no-good-slave" in sentinel.log() or replica.is_primary)
    assert not replica.is_primary


async def test_a_former_primary_still_lacks_stored_writes_after_a_further_failover(site):
    old = await site.start(**LOG)
    replicas = [await site.start_replica(old, **LOG) for _ in range(2)]
    sentinel = await site.start_sentinel(old)
    await old.run("SET first 1", "WAIT 2 0")
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log())
    third, second = sorted(replicas, key=lambda each: each.is_primary)
    await site.sleep(2)
    await second.run("SET k v", "WAIT 1 0")
    await site.sleep(2)
    second.kill()
    await site.until(lambda: sentinel.log().count("+switch-master") == 2, within_s=30)
    await site.sleep(2)
    third.kill()
    await old.boot()
    await site.sleep(20)
    assert sentinel.log().count("+switch-master") == 2


@pytest.mark.parametrize(
    ("state", "offset", "counts"), [("online", 7, True), ("online", 0, False), ("send_bulk", 0, False)]
)
def test_a_listed_replica_has_the_data_only_when_it_has_acknowledged(state, offset, counts):
    text = f"role:master\r\nslave0:ip=10.0.0.2,port=6379,state={state},offset={offset},lag=0\r\n"
    assert bool(read_information(text.encode()).acknowledging) == counts


async def test_a_replica_that_was_in_step_without_a_record_counts_with_such_files(site):
    primary, replica = await start_pair(site)
    await site.start_sentinel(primary)
    history = replica.service.replication.replication.history
    history.is_guessed = True  # as with the files of a Redis, it shows no origin and saves no record
    await site.sleep(11)
    await primary.run("SET k v", "WAIT 1 0")
    await replica.run("SAVE")
    for each in (replica, primary):
        each.kill()
    await replica.boot()
    await replica.shows(20, role="master")


@pytest.mark.medium
@pytest.mark.parametrize("files", ["snapshot", "log", "rewritten log", "checkpoints"])
@pytest.mark.parametrize("is_node", [False, True])
async def test_the_files_of_a_server_that_never_had_a_replica_do_not_count_in_another_shard(site, files, is_node):
    settings, command = FILES[files]
    other, _, primary, replica = await site.start_cluster(0, 0, 1, cluster_replica_validity_factor=0, **settings)
    stranger = other if is_node else await site.start(**settings)
    await stranger.run("SET b other" if is_node else "SET a other", command)
    await stranger.settle()
    await primary.run("SET a v", "WAIT 1 0")
    for each in (replica, primary):
        each.kill()
    shutil.rmtree(replica.folder / "appendonlydir", ignore_errors=True)
    shutil.copytree(stranger.folder, replica.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.conf*"))
    await replica.boot()
    assert replica.figure("replica_has_data") == "0"


@pytest.mark.medium
async def test_a_snapshot_from_before_the_first_replica_counts_in_its_own_shard(site):
    _, _, old = await site.start_cluster(0, 0, 0, cluster_replica_validity_factor=0)
    await old.run("SET a v", "SAVE")
    new = await site.start(**old.settings)
    await new.run(f"CLUSTER MEET {old.host} 6379")
    await new.repeat(f"CLUSTER REPLICATE {old.node_id()}", "OK")
    await new.shows(30, master_link_status="up")
    await site.sleep(5)
    await new.run("CLUSTER FAILOVER")
    await old.shows(30, master_link_status="up")
    await site.sleep(5)
    new.kill()
    await restart(old)
    await old.shows(30, role="master")


@pytest.mark.parametrize("was_primary", [True, False])
async def test_files_without_a_record_do_not_count_on_a_server_that_has_missed_a_failover(site, was_primary):
    stranger = await site.start()
    await stranger.run("MSET other 1 more 2", "SAVE")
    old = await site.start()
    new = await site.start_replica(old)
    absent = old if was_primary else await site.start_replica(old)
    await old.run("SET k v")
    sentinel = await site.start_sentinel(old)
    await site.sleep(11)
    for each in {absent, old}:
        each.kill()
    await site.until(lambda: "+switch-master" in sentinel.log())
    await site.sleep(2)
    new.kill()
    shutil.copy(stranger.folder / "dump.rdb", absent.folder)
    await absent.boot()
    await site.sleep(10)
    assert b"NOGOODSLAVE" in await sentinel.reply("SENTINEL CKQUORUM m")
    assert sentinel.log().count("+switch-master") == 1


@pytest.mark.medium
@pytest.mark.parametrize("source", ["shard", "single", "pair"])
async def test_other_files_do_not_count_on_a_node_that_has_loaded_them_as_a_failed_primary(site, source):
    other, _, old, new = await site.start_cluster(0, 0, 1)
    stranger = other if source == "shard" else await site.start() if source == "single" else (await start_pair(site))[0]
    await stranger.run("SET b other" if source == "shard" else "SET a other", "SAVE")
    old.kill()
    await new.shows(30, role="master")
    await new.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 100")
    shutil.copy(stranger.folder / "dump.rdb", old.folder)
    await old.boot()
    await old.shows(30, role="slave", replica_has_data="0")


@pytest.mark.medium
@pytest.mark.parametrize("settings", [{"save": "3600 1"}, {}, LOG])
async def test_the_files_of_a_converted_server_count_once_it_has_had_a_replica(site, settings):
    old = await site.start(databases=1, **settings)
    await old.run("SET a v", "SAVE")
    await old.stop()
    await old.boot(cluster_enabled="yes")
    await old.run("CLUSTER ADDSLOTSRANGE 0 15494 15496 16383")
    new = await site.start(**old.settings)
    await new.run(f"CLUSTER MEET {old.host} 6379")
    await new.repeat(f"CLUSTER REPLICATE {old.node_id()}", "OK")
    await new.shows(30, master_link_status="up")
    await site.sleep(3)
    await new.run("CLUSTER FAILOVER")
    await old.shows(30, master_link_status="up")
    new.kill()
    await restart(old)
    assert old.figure("role") == "slave" and old.figure("replica_has_data") != "0"


async def test_a_synchronous_pair_cannot_fail_over_while_its_primary_is_dead(site):
    primary, replica = await start_pair(site, min_sync_replicas=1)
    await primary.repeat("SET k v", "OK")
    sentinel = await site.start_sentinel(primary)
    await sentinel.repeat("SENTINEL CKQUORUM m", "OK 1.*")
    primary.kill()
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*pair.*SYNCGROUP FORCE.*", within_s=10)
    await site.sleep(30)
    await replica.run("SYNCGROUP FORCE")
    await site.start_replica(replica, min_sync_replicas=1)
    await site.until(lambda: "+switch-master" in sentinel.log(), within_s=60)
    await replica.repeat("GET k", "^b.v.$")


async def test_a_stranger_that_has_not_finished_its_first_sync_stays_one_after_a_failover(site):
    stranger, _ = await start_pair(site)
    await stranger.run("MSET other 1 more 2")
    old, new = await start_pair(site)
    for each in (old, new):
        await each.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000")
    await old.run("SET k v", "WAIT 1 0")
    await stranger.run(f"REPLICAOF {old.host} 6379")
    sentinel = await site.start_sentinel(old)
    await site.sleep(11)
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), within_s=60)
    await stranger.shows(30, master_host=new.host)
    new.kill()
    await site.sleep(30)
    assert not stranger.is_primary


async def test_a_restarted_sentinel_learns_from_the_replica_that_the_dead_primary_is_of_a_pair(site):
    primary, _ = await start_pair(site, min_sync_replicas=1)
    await primary.repeat("SET k v", "OK")
    sentinel = await site.start_sentinel(primary)
    await sentinel.repeat("SENTINEL CKQUORUM m", "OK 1.*")
    for each in (sentinel, primary):
        each.kill()
    await sentinel.boot()
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*pair.*", within_s=10)


@pytest.mark.parametrize("down_s", [0.2, 0.5, 0.8])
async def test_a_pair_serves_again_when_its_primary_returns_during_a_failover(site, down_s):
    primary, replica = await start_pair(site, min_sync_replicas=1, **LOG)
    await primary.repeat("SET k v", "OK")
    sentinel = await site.start_sentinel(
        primary, 1, "sentinel down-after-milliseconds m 100", "sentinel failover-timeout m 600000"
    )
    await sentinel.repeat("SENTINEL CKQUORUM m", "OK 1.*")
    primary.kill()
    await replica.shows(30, role="master")
    await site.sleep(down_s)
    await primary.boot()
    await primary.repeat("GET k", "^b.v.$", within_s=5)


@pytest.mark.parametrize("is_seen", [True, False])
async def test_an_old_snapshot_does_not_replace_logged_writes_just_after_a_failover(site, is_seen):
    old = await site.start(**LOG)
    new = await site.start_replica(old, replica_priority=1, **LOG)
    other = await site.start_replica(old)
    await old.run("SET first 1", "WAIT 2 0")
    await other.run("SAVE")
    sentinel = await site.start_sentinel(old)
    with site.cut(sentinel, *[] if is_seen else [other]):
        old.kill()
        await site.until(lambda: "+switch-master" in sentinel.log(), within_s=30)
        await other.run(f"REPLICAOF {new.host} 6379")
        await site.sleep(3)
        other.kill()
    await new.run("SET k v")
    await site.sleep(12)
    new.kill()
    await other.boot()
    await site.sleep(20)
    assert not other.is_primary


@pytest.mark.parametrize("policy", ["always", "everysec"])
async def test_a_member_that_does_not_follow_its_successor_outside_of_the_group_is_no_copy(site, policy):
    old = await site.start(min_sync_replicas=1, appendonly="yes", appendfsync=policy)
    new = await site.start_replica(old, **LOG)
    await old.repeat("SET first 1")
    sentinel = await site.start_sentinel(old)
    await site.sleep(2)
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), within_s=30)
    await site.sleep(2)
    await new.run("SET k v")
    await new.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 100")
    await old.boot()
    await site.sleep(12)
    assert b"NOGOODSLAVE" in await sentinel.reply("SENTINEL CKQUORUM m")


@pytest.mark.medium
@pytest.mark.parametrize("settings", [{}, LOG])
async def test_foreign_files_are_not_adopted_before_a_replica_has_their_data(site, settings):
    stranger = await site.start(**settings)
    await stranger.run("SET a other", "SAVE")
    _, _, old, new = await site.start_cluster(0, 0, 1, **settings)
    old.kill()
    shutil.rmtree(old.folder / "appendonlydir", ignore_errors=True)
    shutil.copytree(stranger.folder, old.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.conf*"))
    await old.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=100)
    await old.shows(connected_slaves="1")
    await site.sleep(0.5)
    new.kill()
    await restart(old)
    assert old.figure("replica_has_data") == "0"


@pytest.mark.medium
async def test_a_start_with_other_files_ends_an_adoption(site):
    stranger = await site.start()
    await stranger.run("SET a other", "SAVE")
    _, _, primary, replica = await site.start_cluster(0, 0, 1)
    primary.kill()
    shutil.copy(stranger.folder / "dump.rdb", primary.folder)
    await primary.boot()
    await site.until(lambda: "adoptedFiles" in (primary.folder / "nodes.conf").read_text())
    replica.kill()
    await restart(primary, "SAVE")
    await site.until(lambda: "adoptedFiles" not in (primary.folder / "nodes.conf").read_text())


async def test_a_synchronous_pair_cannot_fail_over_while_its_primary_hangs(site):
    primary, _ = await start_pair(site, min_sync_replicas=1)
    await primary.repeat("SET k v", "OK")
    sentinel = await site.start_sentinel(primary)
    await sentinel.repeat("SENTINEL CKQUORUM m", "OK 1.*")
    primary.stall(20)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*pair.*", within_s=2)


async def test_a_replica_that_restarts_empty_as_the_founder_of_a_group_is_not_promoted(site):
    primary = await site.start(**LOG)
    replica = await site.start_replica(primary, min_sync_replicas=1)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    for each in (replica, primary):
        each.kill()
    for file in replica.folder.glob("*.state"):
        file.unlink()
    await replica.boot(replicaof=None)
    assert replica.figure("replica_has_data") == "0"
    await site.until(lambda: "no-good-slave" in sentinel.log())


@pytest.mark.parametrize("needed", [0, 1])
async def test_a_replica_with_the_files_of_another_synchronous_group_is_not_promoted(site, needed):
    other, stranger = await start_pair(site, min_sync_replicas=1, **LOG)
    await other.repeat("SET other v")
    primary = await site.start(min_sync_replicas=needed, **LOG)
    replica = await site.start_replica(primary, min_sync_replicas=1, **LOG)
    await primary.repeat("SET k v")
    sentinel = await site.start_sentinel(primary)
    await site.sleep(11)
    for each in (other, stranger, replica, primary):
        each.kill()
    shutil.rmtree(replica.folder / "appendonlydir")
    shutil.copytree(stranger.folder, replica.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.conf*"))
    await replica.boot()
    await site.sleep(10)
    assert "+selected-slave" not in sentinel.log() and not replica.is_primary


@pytest.mark.medium
async def test_the_files_of_another_synchronous_shard_do_not_count(site):
    other, _, primary, _, _, replica = await site.start_cluster(1, 1, 1, min_sync_replicas=1, **LOG)
    await other.repeat("SET b other")
    await site.sleep(0.3)
    for each in (replica, primary):
        each.kill()
    shutil.rmtree(replica.folder / "appendonlydir")
    shutil.copytree(other.folder, replica.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.conf*"))
    await replica.boot()
    assert replica.figure("replica_has_data") == "0"


async def test_a_replica_that_was_away_when_its_primary_began_a_group_is_not_promoted(site):
    primary = await site.start(**LOG)
    away, _ = [await site.start_replica(primary, min_sync_replicas=1, **LOG) for _ in range(2)]
    await primary.run("SET k v", "WAIT 2 0")
    await site.sleep(1)
    await away.stop()
    await primary.run("CONFIG SET min-sync-replicas 1")
    await primary.repeat("SET k acknowledged", "OK")
    primary.kill()
    await away.boot()
    assert "set min-sync-replicas to 0" in str(await away.reply("REPLICAOF NO ONE"))


async def test_the_remedy_promotes_a_restarted_replica_that_alone_has_min_sync_replicas(site):
    primary = await site.start(**LOG)
    replica = await site.start_replica(primary, min_sync_replicas=1, **LOG)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    primary.stall(100)
    await restart(replica)
    await lists(sentinel, "sentinel_cannot_fail_over", "CONFIG SET min-sync-replicas 0")
    await replica.run("CONFIG SET min-sync-replicas 0")
    await replica.shows(60, role="master")
    await replica.repeat("GET k", "b'v'")


@pytest.mark.parametrize("needed", [0, 1], ids=["an asynchronous replica", "a member"])
async def test_other_files_without_a_state_file_do_not_found_a_group(site, needed):
    primary, replica = await start_pair(site, min_sync_replicas=needed, **LOG)
    await primary.repeat("SET k v")
    await site.sleep(1)
    for each in (primary, replica):
        each.kill()
    for file in replica.folder.glob("*.state"):
        file.unlink()
    await replica.boot(min_sync_replicas=1)
    assert "never had" in str(await replica.reply("REPLICAOF NO ONE"))


@pytest.mark.medium
@pytest.mark.parametrize("source", ["single", "pair"])
async def test_other_files_do_not_become_those_of_the_shard_by_a_snapshot(site, source):
    _, _, old, new = await site.start_cluster(0, 0, 1)
    stranger = await site.start() if source == "single" else (await start_pair(site))[0]
    await stranger.run("SET a other", "SAVE")
    for each in (old, new):
        each.kill()
    shutil.copy(stranger.folder / "dump.rdb", old.folder)
    await old.boot()
    await restart(old, "SAVE")
    assert old.figure("replica_has_data") == "0"
    await new.boot()
    await new.shows(30, master_link_status="up")
    await old.shows(30, replica_has_data="1", replica_data_origin=new.figure("replica_data_origin"))


@pytest.mark.medium
@pytest.mark.parametrize("files", ["none", "older snapshot", "older log", "log"])
async def test_a_replica_that_has_missed_a_restart_ranks_last_only_if_the_primary_has_kept_its_writes(site, files):
    settings = LOG if "log" in files else {}
    _, _, primary, stale, current = await site.start_cluster(0, 0, 2, **settings)
    if files == "older log":
        await primary.run("SET a old")
        await site.sleep(1)
        await primary.run("CONFIG SET appendonly no")
    await primary.run("SAVE" if files == "older snapshot" else "PING", f"SET a {'v' * 9999}", "WAIT 2 0")
    stale.stall(20)
    await restart(primary)
    await primary.shows(30, connected_slaves="1")
    await current.shows(30, master_link_status="up", master_replid=primary.figure("master_replid"))
    await primary.repeat("SET a new", "OK")
    await primary.run("WAIT 1 0")
    is_ahead = int(current.figure("slave_repl_offset")) > int(stale.figure("slave_repl_offset"))
    assert is_ahead == (files == "log")


@pytest.mark.medium
@pytest.mark.parametrize(("settings", "command"), [FILES["snapshot"], FILES["log"]], ids=["snapshot", "log"])
async def test_a_cluster_primary_without_its_files_has_the_data_only_once_a_replica_has(site, settings, command):
    _, _, old, new = await site.start_cluster(0, 0, 1, **settings)
    old.kill()
    shutil.rmtree(old.folder / "appendonlydir", ignore_errors=True)
    await old.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=100)
    await old.repeat("SET a other", "OK")
    await old.shows(30, connected_slaves="1")
    await restart(old, command)
    assert old.figure("replica_has_data") == "0"
    await old.run("CONFIG SET repl-diskless-sync-delay 0")
    await old.shows(30, replica_has_data="1")
    new.kill()
    await restart(old)
    assert old.figure("replica_has_data") != "0"


@pytest.mark.parametrize("has_files", [False, True])
async def test_data_that_only_the_former_primary_has_had_is_not_that_of_its_successor(site, has_files):
    stranger, _ = await start_pair(site)
    await stranger.run("SET other 1", "SAVE")
    old, new = await start_pair(site)
    await old.run("SET k v", "WAIT 1 0")
    await new.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000")
    sentinel = await site.start_sentinel(old)
    old.kill()
    if has_files:
        shutil.copy(stranger.folder / "dump.rdb", old.folder)
    await old.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=1000)
    await site.until(lambda: "+reboot master" in sentinel.log(), within_s=30)
    await old.shows(30, connected_slaves="1")
    await old.run("SET more 2", "SAVE")
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), within_s=60)
    await old.boot()
    await old.shows(30, master_host=new.host)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*other data now.*", within_s=15)
    new.kill()
    await site.sleep(30)
    assert not old.is_primary


@pytest.mark.medium
async def test_a_replica_outside_of_the_cluster_does_not_make_other_data_that_of_the_shard(site):
    _, _, old, new = await site.start_cluster(0, 0, 1)
    for each in (new, old):
        each.kill()
    await old.boot()
    await old.repeat("SET a other", "OK")
    await site.start_replica(old, cluster_enabled="no")
    await old.run("SET a more", "WAIT 1 0")
    assert old.figure("replica_has_data") == "0"
    await new.boot()
    await old.shows(30, replica_has_data="1")


async def test_a_sentinel_forgets_the_wrong_files_of_a_primary_that_has_its_own_again(site):
    stranger, _ = await start_pair(site)
    await stranger.run("SET other 1", "SAVE")
    primary, replica = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0", "SAVE")
    sentinel = await site.start_sentinel(primary)
    await sentinel.run("SENTINEL SET m down-after-milliseconds 10000")
    own = (primary.folder / "dump.rdb").read_bytes()
    replica.kill()
    for data in ((stranger.folder / "dump.rdb").read_bytes(), own):
        primary.kill()
        (primary.folder / "dump.rdb").write_bytes(data)
        await primary.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=1000)
        await site.sleep(11)
    shutil.copy(stranger.folder / "dump.rdb", replica.folder)
    await replica.boot()
    await site.sleep(11)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*other data now.*", within_s=15)


@pytest.mark.medium
@pytest.mark.parametrize("command", ["PING", "BGREWRITEAOF"])
async def test_the_log_of_a_cluster_primary_keeps_its_offset_above_that_of_an_absent_replica(site, command):
    _, _, primary, stale, current = await site.start_cluster(0, 0, 2, **LOG)
    await primary.run(f"SET a {'v' * 9999}", "DEL a", "WAIT 2 0")
    stale.stall(20)
    current.kill()
    await restart(primary, command)
    await current.boot()
    await current.shows(30, master_link_status="up")
    await primary.repeat(f"SET a {'w' * 99}", "OK")
    await primary.run("WAIT 1 0")
    assert int(current.figure("slave_repl_offset")) > int(stale.figure("slave_repl_offset")) > 9999


async def test_a_successor_without_an_origin_ends_the_trust_in_the_wrong_files_of_the_primary(site):
    stranger, _ = await start_pair(site)
    await stranger.run("SET other 1", "SAVE")
    old, new = await start_pair(site)
    await old.run("SET k v", "WAIT 1 0")
    await new.run("CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000")
    new.engine.role.replication.history.origin = b""  # as if its data had come through a Redis
    sentinel = await site.start_sentinel(old)
    old.kill()
    shutil.copy(stranger.folder / "dump.rdb", old.folder)
    await old.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=1000)
    await site.until(lambda: "+reboot master" in sentinel.log(), within_s=30)
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), within_s=60)
    await old.boot()
    await old.shows(30, master_host=new.host)
    await sentinel.repeat("SENTINEL CKQUORUM m", ".*NOGOODSLAVE.*other data now.*", within_s=15)


async def test_data_that_has_come_from_redis_gets_an_origin_with_the_next_full_sync(site):
    primary, _ = await start_pair(site)
    primary.engine.role.replication.history.origin = b""
    replica = await site.start_replica(primary)
    assert replica.figure("replica_data_origin") == primary.figure("replica_data_origin") != ""


async def test_other_files_do_not_count_on_a_known_replica_of_data_without_an_origin(site):
    stranger, _ = await start_pair(site)
    await stranger.run("SET other 1", "SAVE")
    primary, replica = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0", "CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000")
    for each in (primary, replica):
        each.engine.role.replication.history.origin = b""
    sentinel = await site.start_sentinel(primary)
    for each in (replica, primary):
        each.kill()
    shutil.copy(stranger.folder / "dump.rdb", replica.folder)
    await replica.boot()
    await site.sleep(10)
    assert "no-good-slave" in sentinel.log() and not replica.is_primary


@pytest.mark.medium
@pytest.mark.parametrize("ping_s", [1, 1000], ids=["growing", "equal"])
async def test_a_replica_that_is_known_only_by_its_offset_makes_data_that_of_the_shard(site, ping_s):
    _, _, old, new = await site.start_cluster(0, 0, 1, repl_ping_replica_period=ping_s, repl_timeout=2000)
    for each in (new, old):
        each.kill()
    await old.boot(repl_diskless_sync="yes", repl_diskless_sync_delay=2)
    await new.boot(replica_announce_port=7777)
    await old.shows(30, connected_slaves="1")
    old.engine.role.replication.primary.replicas[0].followed_id = b""  # Redis does not name the node that it follows
    await new.shows(30, master_link_status="up")
    assert old.figure("replica_has_data") == "0"
    await old.repeat("SET a v", "OK")
    await old.shows(30, replica_has_data="1")


@pytest.mark.medium
@pytest.mark.parametrize("files", ["rewritten log", "log of commands", "checkpoints"])
@pytest.mark.parametrize("restarts", [1, 2])
async def test_each_rewrite_of_a_cluster_primary_keeps_its_offset(site, files, restarts):
    settings, command = FILES[files]
    _, _, primary, replica = await site.start_cluster(0, 0, 1, **settings)
    await primary.run(f"SET a {'v' * 9999}", "DEL a", "WAIT 1 0")
    replica.kill()
    for _ in range(restarts):
        await restart(primary, command)
    await replica.boot()
    await replica.shows(30, master_link_status="up")
    assert 9999 < int(replica.figure("slave_repl_offset")) < 2 * 9999


async def start_shard(site, is_cluster, **settings):
    """A primary, and a replica that is in step."""
    if is_cluster:
        return (await site.start_cluster(0, 0, 1, **settings))[2:]
    primary = await site.start(**settings)
    return primary, await site.start_replica(primary, **settings)


@pytest.mark.medium
@pytest.mark.parametrize("is_cluster", [False, True])
@pytest.mark.parametrize("way", ["stop", "crash", "early write"])
async def test_a_primary_continues_its_offset_after_a_restart(site, is_cluster, way):
    primary, replica = await start_shard(site, is_cluster, **LOG)
    await primary.run(f"SET a {'v' * 9999}")
    await site.sleep(1)
    if way == "stop":  # the log has no messages
        await primary.run(f"SPUBLISH a {'v' * 9999}")
        await site.sleep(1)
    offset = int(primary.figure("master_repl_offset"))
    replica.kill()
    if way == "stop":
        await primary.stop()
        await primary.boot()
    else:
        await restart(primary)
    if way == "early write":
        await primary.repeat(f"SET a {'w' * 9999}", "OK")
        offset += 9999
    await replica.boot()
    await replica.shows(30, master_link_status="up")
    assert offset - (way != "stop") * 100 <= int(replica.figure("slave_repl_offset")) < offset + 500


@pytest.mark.medium
@pytest.mark.parametrize("files", ["log", "log of commands", "checkpoints"])
async def test_a_cluster_replica_ranks_by_the_offset_of_its_log(site, files):
    settings, command = FILES[files]
    primary, replica = await start_shard(site, is_cluster=True, **settings, cluster_replica_no_failover="yes")
    await primary.run(*[f"SET {{a}}{n} {'v' * 9999}" for n in range(9)], "WAIT 1 0")
    await site.sleep(11)  # for a ping, which the log lacks
    await primary.run("SET a small", "WAIT 1 0")
    await site.sleep(0.3)
    await primary.run("SET a last")
    await site.sleep(0.01)
    primary.kill()
    offset = replica.figure("slave_repl_offset")
    for each in (command, "PING"):
        await restart(replica, each)
        await site.sleep(0.5)
        assert replica.figure("slave_repl_offset") == offset
    await replica.stop()
    await replica.boot()
    assert replica.figure("slave_repl_offset") == offset


@pytest.mark.medium
@pytest.mark.parametrize("files", ["log", "snapshot"])
@pytest.mark.parametrize("restarts", [False, True])
async def test_a_cluster_replica_in_step_goes_before_one_with_the_higher_offset_of_an_old_history(
    site, files, restarts
):
    settings, command = FILES[files]
    _, _, old, *others = await site.start_cluster(0, 0, 2, **settings, cluster_replica_validity_factor=0)
    await old.run("SET a first", "WAIT 2 0")
    for each in others:
        await each.run(command)
        each.kill()
    await old.run(f"SET a {'v' * 9999}", command)
    old.stall(15)
    for each in others:
        await each.boot()
    await site.until(lambda: any(each.is_primary for each in others), within_s=30)
    current, new = sorted(others, key=lambda each: each.is_primary)
    await current.shows(30, master_host=new.host, master_link_status="up")
    await new.repeat("SET a confirmed")
    await new.run("WAIT 1 0", "CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 1000")
    await site.sleep(15)
    await old.shows(30, master_host=new.host)
    if restarts:
        await restart(old, command)
    await site.sleep(1)
    new.kill()
    await site.until(lambda: current.is_primary or old.is_primary, within_s=30)
    assert current.is_primary
    await current.repeat("GET a", "confirmed")


@pytest.mark.medium
@pytest.mark.parametrize("files", ["log", "snapshot"])
async def test_a_restarted_cluster_replica_goes_before_one_that_lags(site, files):
    settings, command = FILES[files]
    _, _, primary, ahead, lagging = await site.start_cluster(0, 0, 2, **settings, cluster_replica_validity_factor=0)
    await cut_off(lagging)
    await primary.run(f"SET a {'v' * 9999}", "WAIT 1 0")
    await site.sleep(0.3)
    await ahead.run(command)
    for each in (ahead, primary):
        each.kill()
    await ahead.boot()
    await site.until(lambda: ahead.is_primary or lagging.is_primary, within_s=30)
    assert ahead.is_primary


async def cut_off(replica):
    await replica.run("CONFIG SET masteruser nobody masterauth wrong", "CLIENT KILL TYPE master")


async def elected(site, *candidates):
    await site.until(lambda: any(each.is_primary for each in candidates), within_s=30)
    return next(each for each in candidates if each.is_primary)


async def swap_roles(replica):
    await replica.shows(30, master_link_status="up")
    await replica.site.sleep(1)
    await replica.run("CLUSTER FAILOVER")
    await elected(replica.site, replica)


@pytest.mark.medium
@pytest.mark.parametrize("is_in_step", [True, False], ids=["in step", "missed the last"])
async def test_a_cluster_replica_that_has_missed_a_failover_and_a_failback_goes_last(site, is_in_step):
    _, _, first, second, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    await first.run("SET a v", "WAIT 2 0")
    await site.sleep(0.3)
    second.kill()
    await first.run(f"SET a {'v' * 9999}", "WAIT 1 0")
    await site.sleep(0.3)
    for each in (stale, first):
        each.kill()
    await second.boot()
    await site.sleep(5)
    await second.run("CLUSTER FAILOVER FORCE")  # it lacks the long value
    await elected(site, second)
    await first.boot()
    await second.repeat("SET a confirmed")
    if not is_in_step:
        await cut_off(second)
    await swap_roles(first)
    if is_in_step:
        await second.shows(30, master_link_status="up")
    await stale.boot(masteruser="nobody", masterauth="wrong")
    await site.sleep(2)
    first.kill()
    assert await elected(site, second, stale) is second


@pytest.mark.medium
async def test_a_former_cluster_primary_ranks_by_its_log_among_those_that_missed_its_failover(site):
    _, _, old, new, lagging = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    await old.run(f"SET a {'v' * 999}", "WAIT 2 0")
    await cut_off(lagging)
    await old.run(f"SET a {'w' * 999}", "WAIT 1 0")
    await site.sleep(1)
    old.kill()
    assert await elected(site, new, lagging) is new
    await old.boot(masteruser="nobody", masterauth="wrong")
    await old.shows(30, master_host=new.host)
    await site.sleep(2)
    new.kill()
    assert await elected(site, old, lagging) is old


@pytest.mark.medium
async def test_a_restarted_node_forgets_an_old_failure_of_its_successor_at_the_first_answer(site):
    _, _, first, second = await site.start_cluster(0, 0, 1, **LOG, cluster_replica_validity_factor=0)
    await first.run("SET a v", "WAIT 1 0")
    first.kill()
    await elected(site, second)
    await site.sleep(1)
    second.kill()
    await first.boot()
    await elected(site, first)
    await site.sleep(1)
    first.stall(0.3)  # so the others tell the news
    await second.boot()
    await second.shows(30, master_link_status="up")
    await site.sleep(0.3)
    assert "fail" not in second.peek("CLUSTER NODES").decode()


async def raise_epoch(primary, other):
    """As at the end of an import of slots."""
    for each in (other, primary):
        await each.run("CLUSTER BUMPEPOCH")
        await primary.site.sleep(0.6)


@pytest.mark.medium
@pytest.mark.parametrize("is_down", [False, True])
async def test_a_higher_epoch_of_the_same_primary_is_no_missed_failover(site, is_down):
    other, _, primary, ahead, lagging = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    await primary.run("SET a v", "WAIT 2 0")
    await cut_off(lagging)
    await primary.run(f"SET a {'v' * 999}", "WAIT 1 0")
    await site.sleep(0.2)
    ahead.kill() if is_down else await cut_off(ahead)
    await raise_epoch(primary, other)
    lagging.engine.role.replication.data_epoch = primary.engine.role.replication.data_epoch  # as with a frozen link
    primary.kill()
    if is_down:
        await ahead.boot()
    assert await elected(site, ahead, lagging) is ahead


@pytest.mark.medium
async def test_a_stop_just_after_a_sync_records_the_new_history(site):
    _, _, _, new, replica = await site.start_cluster(0, 0, 2, **LOG)
    await cut_off(replica)
    await swap_roles(new)
    await replica.shows(30, master_host=new.host)
    await replica.run("CONFIG SET masteruser operator masterauth secret")
    replica.engine.role.replication.on_link_changed.append(lambda: site.spawn(replica.replies("SHUTDOWN")))
    await site.until(lambda: not replica.is_up)
    text = b"".join(each.read_bytes() for each in sorted(replica.folder.glob("*/*.incr.aof")))
    assert text.rpartition(b"#HASDATA:")[2].split()[0].endswith(new.figure("master_replid").encode())


async def test_a_restarted_primary_keeps_its_offset_while_it_follows_in_vain(site):
    primary, replica = await start_shard(site, is_cluster=False, **LOG)
    await primary.run(f"SET a {'v' * 9999}")
    replica.kill()
    await restart(primary)
    await primary.run("REPLICAOF 10.0.0.9 6379")
    await site.sleep(1)
    await primary.run("REPLICAOF NO ONE")
    await replica.boot()
    await replica.shows(30, master_link_status="up")
    assert int(replica.figure("slave_repl_offset")) > 9999


async def test_the_writes_after_the_first_offset_of_a_log_count(site):
    primary, replica = await start_shard(site, is_cluster=False, **LOG)
    replica.kill()
    await site.sleep(0.3)
    assert b"#OFFSET:0\r\n" in b"".join(each.read_bytes() for each in primary.folder.glob("*/*.incr.aof"))
    await primary.run(f"SET a {'v' * 99}")
    await restart(primary)
    await replica.boot()
    await replica.shows(30, master_link_status="up")
    assert int(replica.figure("slave_repl_offset")) > 99


async def test_the_logs_of_a_primary_and_a_replica_can_be_sent_to_a_server_as_commands(site):
    """As `redis-cli --pipe < FILE` does."""
    servers = await start_shard(site, is_cluster=False, **LOG)
    await servers[0].run(f"SET a {'v' * 999}", "WAIT 1 0")
    await site.sleep(1)
    for server in servers:
        text = b"".join(each.read_bytes() for each in server.folder.glob("*/*.incr.aof"))
        assert b"#OFFSET:" in text and b"#HASDATA:" in text
        commands = RequestDecoder()
        commands.feed(text)
        assert {argv[0] for argv in iter(commands.next, None)} == {b"SELECT", b"SET", b"PING"}


@pytest.mark.parametrize("has_replica", [True, False])
async def test_writes_need_no_annotations_of_their_own(site, has_replica):
    primary, replica = await start_shard(site, is_cluster=False, **LOG, repl_backlog_ttl=1, repl_ping_replica_period=50)
    if not has_replica:
        replica.kill()
    await site.sleep(3)
    for _ in range(20):
        await primary.run("SET a v")
        await site.sleep(0.2)
    assert b"".join(each.read_bytes() for each in primary.folder.glob("*/*.incr.aof")).count(b"#OFFSET") < 5


async def test_pings_and_messages_do_not_make_the_log_grow(site):
    servers = await start_shard(site, is_cluster=False, **LOG)
    await site.sleep(1)
    sizes = [each.figure("aof_current_size") for each in servers]
    await servers[0].run(f"PUBLISH c {'v' * 9999}")
    await site.sleep(11)
    assert [each.figure("aof_current_size") for each in servers] == sizes


@pytest.mark.medium
async def test_a_copy_for_a_backup_does_not_make_a_restarted_primary_forget_its_offset(site):
    _, _, primary, replica = await site.start_cluster(0, 0, 1, **LOG)
    await primary.run(f"SET a {'v' * 9999}", "WAIT 1 0")
    replica.kill()
    await restart(primary)
    backup = await primary.connect("PING")
    backup.stop_reading()
    backup.send("SYNC")
    await site.sleep(0.5)
    assert int(primary.figure("master_repl_offset")) > 9999


@pytest.mark.medium
async def test_a_primary_that_dies_just_after_a_rise_of_its_epoch_is_followed_by_the_higher_offset(site):
    _, _, primary, ahead, lagging = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    await primary.run("SET a v", "WAIT 2 0")
    await cut_off(lagging)
    await site.sleep(1)
    await primary.run(f"SET a {'v' * 999}", "WAIT 1 0")
    for each in (ahead, lagging):
        known = each.engine.parts.find(Cluster).view.myself.primary
        known.config_epoch, known.offset = 99, int(lagging.figure("slave_repl_offset"))  # its last message
    primary.kill()
    assert await elected(site, ahead, lagging) is ahead


@pytest.mark.medium
@pytest.mark.parametrize("has_missed", [True, False], ids=["missed a failover", "lags"])
async def test_a_stuck_replica_names_a_sibling_with_later_writes(site, has_missed):
    *others, old, new, stale = await site.start_cluster(0, 0, 2, **LOG)
    await old.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await old.run("SET a w", "WAIT 1 0")
    if has_missed:
        await swap_roles(new)
        old, new = new, old
        await new.shows(30, master_link_status="up")
        await stale.shows(30, master_host=old.host)
    for each in (*others, old):
        each.kill()
    await site.until(lambda: all(b"cluster_failover_stuck" in each.peek("INFO problems") for each in (new, stale)), 30)
    assert b"TAKEOVER to %s:6379" % new.host.encode() in stale.peek("INFO problems")
    assert b"TAKEOVER here" in new.peek("INFO problems") and b"TAKEOVER here" not in stale.peek("INFO problems")


@pytest.mark.medium
@pytest.mark.parametrize("story", ["way back", "unknown files", "higher epoch"])
async def test_among_replicas_that_have_all_missed_a_failover_the_one_with_more_data_wins(site, story):
    *others, first, second, good, stale = await site.start_cluster(0, 0, 3, **LOG, cluster_replica_validity_factor=0)
    await first.run("SET a v", "WAIT 3 0")
    await cut_off(stale)
    if story == "unknown files":
        stale.engine.role.replication.data_source = b""
    if story == "way back":
        await swap_roles(second)
        first, second = second, first
        await good.shows(30, master_host=first.host, master_link_status="up")
    await first.repeat(f"SET a {'v' * 999}")
    await site.sleep(1)
    good.kill()
    if story == "higher epoch":
        await raise_epoch(first, others[0])
    await swap_roles(second)
    await site.sleep(1)
    for each in others:
        each.stall(3)
    for each in (first, second):
        each.kill()
    await good.boot()
    assert await elected(site, good, stale) is good


@pytest.mark.medium
@pytest.mark.parametrize(
    "settings", [{"availability_zone": "a"}, {"cluster_secret": "s" * 20}], ids=["zones", "secret"]
)
async def test_siblings_learn_their_positions_in_each_form_of_the_bus(site, settings):
    _, _, primary, one, other = await site.start_cluster(0, 0, 2, **settings)
    await primary.run("SET a v", "WAIT 2 0")
    known = one.engine.parts.find(Cluster).view.find(other.node_id().encode())
    known.position, history = None, primary.figure("master_replid").encode()
    await site.until(lambda: known.position and known.position.source.history == history)
    other.kill()
    await site.until(lambda: known.position is None, within_s=1)


@pytest.mark.medium
async def test_a_planned_failover_waits_until_a_former_primary_has_the_new_history(site):
    _, _, old, new = await site.start_cluster(0, 0, 1, **LOG)
    await old.run("SET a v", "WAIT 1 0")
    await cut_off(new)
    await old.run(f"SET a {'v' * 9999}")
    old.kill()
    await elected(site, new)
    await new.repeat("SET a confirmed")
    await old.boot(masteruser="nobody", masterauth="wrong")
    await old.shows(30, master_host=new.host)
    await site.sleep(1)
    await old.run("CLUSTER FAILOVER")
    await site.sleep(4)
    assert new.is_primary


@pytest.mark.medium
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
@pytest.mark.parametrize(
    "story", ["same history", "restart", "expired backlog", "expired backlog and stop", "snapshot", "other replica"]
)
async def test_a_planned_failover_without_a_link_needs_the_same_data(site, story, has_written):
    settings = {"repl_ping_replica_period": 1000, "repl_timeout": 2000} | ({} if story == "snapshot" else LOG)
    _, _, primary, replica, *others = await site.start_cluster(0, 0, 2 if story == "other replica" else 1, **settings)
    await primary.run("SET a v", "WAIT 1 0")
    await site.sleep(1)
    await cut_off(replica)
    if "expired backlog" in story:
        await primary.run("CONFIG SET repl-backlog-ttl 1")
        await primary.shows(30, repl_backlog_active="0")
    if "stop" in story:
        await primary.stop()
        await primary.boot()
    if story in ("restart", "snapshot"):
        await restart(primary, "SAVE")
    if story == "other replica":  # the slot record of the new primary counts in its offset
        await swap_roles(primary := others[0])
    await site.sleep(3)
    if has_written:
        await primary.repeat("SET a confirmed")
    await replica.run("CLUSTER FAILOVER")
    await site.sleep(4)
    assert replica.is_primary != has_written


@pytest.mark.parametrize("story", ["no origin", "flush"])
async def test_replicas_in_step_have_one_origin_however_they_have_synced(site, story):
    primary, partial = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0")
    await cut_off(partial)
    await primary.shows(30, connected_slaves="0")
    if story == "flush":
        await primary.run("FLUSHALL")
    else:  # as after a rolling upgrade
        for each in (primary, partial):
            each.engine.role.replication.history.origin = b""
    full = await site.start_replica(primary)
    await partial.run("CONFIG SET masteruser default")
    await partial.shows(30, master_link_status="up")
    assert primary.figure("sync_partial_ok") == "1"
    (origin,) = {each.figure("replica_data_origin") for each in (primary, full, partial)}
    assert origin and origin.startswith("n") == (story == "no origin")


@pytest.mark.medium
@pytest.mark.parametrize("sibling", ["dead", "restarted"])
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
async def test_a_replica_that_has_missed_a_failover_stands_only_if_it_lacks_no_write(site, sibling, has_written):
    _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=10)
    await old.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await swap_roles(new)
    await old.shows(30, master_link_status="up")
    if has_written:
        await new.repeat("SET a confirmed")
    await site.sleep(0.3)
    for each in (new, old):
        each.kill()
    if sibling == "restarted":
        await old.boot()
    await site.sleep(12)
    assert stale.is_primary != has_written


@pytest.mark.medium
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
async def test_a_replica_that_hangs_through_a_failover_learns_of_the_writes_since(site, has_written):
    _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=20)
    await old.run("SET a v", "WAIT 2 0")
    await site.sleep(2)
    stale.stall(8)
    old.kill()
    await elected(site, new)
    await site.sleep(1)
    if has_written:
        await new.repeat("SET a confirmed")
    await site.sleep(0.3)
    new.kill()
    await site.sleep(20)
    assert stale.is_primary != has_written


@pytest.mark.medium
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
@pytest.mark.parametrize("voters", ["running", "restarted"])
async def test_a_replica_that_was_cut_off_from_the_bus_learns_of_the_writes_from_others(site, voters, has_written):
    *others, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
    await old.run("SET a v", "WAIT 2 0")
    await site.sleep(2)
    with site.cut(stale, *others, old, new):
        old.kill()
        await elected(site, new)
        await site.sleep(1)
        if has_written:
            await new.repeat("SET a confirmed")
        for each in others if voters == "restarted" else ():
            await restart(each)
        await site.sleep(3)
        new.kill()
        await site.sleep(3)
    await site.sleep(20)
    assert stale.is_primary != has_written
    if has_written:
        assert b"has missed a failover" in stale.peek("INFO problems")
        await new.boot()
        await stale.shows(30, master_link_status="up")
        assert await stale.run("READONLY", "GET a") == b"confirmed"


@pytest.mark.medium
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
async def test_a_replica_that_has_missed_two_failovers_lacks_the_writes_between_them(site, has_written):
    _, _, first, second, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
    await first.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await swap_roles(second)
    if has_written:
        await second.repeat("SET a confirmed")
    await site.sleep(5)
    await swap_roles(first)
    await site.sleep(1)
    for each in (first, second):
        each.kill()
    await site.sleep(20)
    assert stale.is_primary != has_written


@pytest.mark.medium
@pytest.mark.parametrize("missed", ["SET a confirmed", "PING"])
async def test_a_replica_that_has_missed_a_failover_must_have_the_writes_before_it(site, missed):
    settings = {"cluster_replica_validity_factor": 30, "repl_ping_replica_period": 1}
    _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, **settings)
    await old.run("SET a v", "WAIT 2 0")
    await site.sleep(0.3)
    await cut_off(stale)
    await site.sleep(3)
    await old.run(missed)
    await swap_roles(new)
    await site.sleep(1)
    for each in (old, new):
        each.kill()
    await site.sleep(20)
    assert stale.is_primary == (missed == "PING")


async def test_a_group_without_keys_fails_over_to_a_replica_that_has_restarted_after_the_primary_died(site):
    primary, restarted = await start_pair(site, **LOG)
    dead = await site.start_replica(primary, **LOG)
    await primary.run("RPUSH jobs 1", "LPOP jobs", "WAIT 2 0")
    await site.start_sentinel(primary)
    for each in (dead, primary):
        each.kill()
    await restart(restarted)
    await restarted.shows(20, role="master")


@pytest.mark.parametrize("has_empty_sibling", [False, True])
@pytest.mark.parametrize("priority", [0, 100])
async def test_the_remedies_promote_a_replica_that_lost_its_primary_long_ago(site, priority, has_empty_sibling):
    primary, emptied = await start_pair(site)
    await primary.run("SET k v")
    full = await site.start_replica(primary, replica_priority=priority)
    sentinel = await site.start_sentinel(primary)
    for each in (sentinel, primary, emptied):
        each.kill()
    if has_empty_sibling:
        await emptied.boot(replicaof=f"{primary.host} 6379", replica_priority=1)
    await site.sleep(30)
    await sentinel.boot()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    if priority == 0:
        await site.until(lambda: b"Set replica-priority above 0" in sentinel.peek("INFO problems"))
        await full.run("CONFIG SET replica-priority 100")
    await site.until(lambda: b"send SENTINEL FAILOVER m" in sentinel.peek("INFO problems"))
    problems = sentinel.peek("INFO problems")
    assert b"REPLICAOF NO ONE" not in problems and b"too long ago" in problems and not full.is_primary
    await sentinel.repeat("SENTINEL FAILOVER m")
    await full.shows(20, role="master")


@pytest.mark.medium
async def test_the_first_write_after_a_failover_is_known_as_soon_as_it_is_confirmed(site):
    _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
    await old.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await swap_roles(new)
    await old.shows(30, master_link_status="up")
    await site.sleep(2)
    await new.run("SET a confirmed", "WAIT 1 0")
    for each in (new, old):
        each.kill()
    await old.boot()
    await site.sleep(12)
    assert not stale.is_primary and await old.run("DBSIZE") == 1


@pytest.mark.medium
@pytest.mark.parametrize("has_written", [True, False], ids=["written", "idle"])
@pytest.mark.parametrize("story", ["restart", "expired backlog"])
async def test_a_planned_failover_to_a_redis_does_not_pass_uncounted_writes(site, story, has_written):
    with patch("miniredis.cluster.protocol.heartbeats.READS_POSITIONS", 0):  # as Redis
        _, _, primary, replica = await site.start_cluster(
            0, 0, 1, **LOG, repl_ping_replica_period=1000, repl_timeout=2000
        )
        await primary.run("SET a v", "WAIT 1 0")
        await site.sleep(1)
        await cut_off(replica)
        await (restart(primary) if story == "restart" else primary.run("CONFIG SET repl-backlog-ttl 1"))
        await site.sleep(3)
        if has_written:
            await primary.repeat("SET a confirmed")
        await replica.run("CLUSTER FAILOVER")
        await site.sleep(4)
        assert replica.is_primary != has_written


@pytest.mark.medium
@pytest.mark.parametrize("sibling", ["dead", "restarted"])
async def test_a_replica_that_has_missed_a_failover_to_a_redis_does_not_stand(site, sibling):
    with patch("miniredis.cluster.protocol.heartbeats.READS_POSITIONS", 0):  # as Redis
        _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
        await old.run("SET a v", "WAIT 2 0")
        await cut_off(stale)
        await swap_roles(new)
        await new.repeat("SET a confirmed")
        for each in (new, old):
            each.kill()
        if sibling == "restarted":
            await old.boot()
        await site.sleep(20)
        assert not stale.is_primary and b"may lack writes" in stale.peek("INFO problems")


@pytest.mark.parametrize(("obstacle", "mend"), [("NOAUTH", "requirepass"), ("loading", "key-load-delay")])
async def test_no_order_promotes_an_empty_replica_while_another_runs_and_hides_its_data(site, obstacle, mend):
    primary, emptied = await start_pair(site, replica_priority=1)
    await primary.run("MSET " + " ".join(f"k{number} v" for number in range(300)))
    full = await site.start_replica(primary)
    sentinel = await site.start_sentinel(primary)
    await full.run("SAVE")
    for each in (primary, emptied, full):
        each.kill()
    await emptied.boot(replicaof=f"{primary.host} 6379")
    full.settings |= {"replicaof": f"{primary.host} 6379", mend: "1000000"}
    full.start()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await site.sleep(2)
    problems = sentinel.peek("INFO problems").decode()
    assert re.search(f"sentinel_failover_failed.*{full.host}.*{obstacle}", problems)
    assert "SENTINEL FAILOVER" not in problems
    assert "NOGOODSLAVE" in str(await sentinel.reply("SENTINEL FAILOVER m"))
    full.kill()
    await full.boot(**{mend: None})
    await full.shows(30, role="master")


@pytest.mark.medium
async def test_a_replica_that_has_missed_a_failover_does_not_undo_a_flush(site):
    _, _, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
    await old.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await swap_roles(new)
    old.kill()
    await new.shows(connected_slaves="0")
    await new.repeat("FLUSHALL")
    await new.repeat("SET a confirmed")
    await site.sleep(0.3)
    new.kill()
    await site.sleep(20)
    assert not stale.is_primary


@pytest.mark.medium
@pytest.mark.parametrize("end", ["stop", "crash", "rewrite and crash"])
async def test_the_offset_after_a_restart_shows_the_writes_without_a_backlog(site, end):
    primary, replica = await start_pair(site, **LOG, repl_backlog_ttl=1)
    await primary.run("SET a v", "WAIT 1 0")
    await cut_off(replica)
    await primary.shows(30, repl_backlog_active="0")
    offset = int(primary.figure("master_repl_offset"))
    await primary.run("SET a confirmed")
    if end == "stop":
        await primary.stop()
        await primary.boot()
    else:
        await restart(primary, "BGREWRITEAOF" if "rewrite" in end else "PING")
    await site.start_replica(primary)
    assert primary.engine.role.replication.history.backlog.start > offset


@pytest.mark.medium
async def test_a_replica_does_not_stand_on_an_old_word_of_its_primary_that_no_voter_repeats(site):
    *others, old, new, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=30)
    await old.run("SET a v", "WAIT 2 0")
    await cut_off(stale)
    await swap_roles(new)
    await site.sleep(1)
    with site.cut(stale, *others, old, new):
        await site.sleep(3)
        await new.repeat("SET a confirmed")
        for each in (old, new):
            each.kill()
        for each in others:
            await restart(each)
    await site.sleep(20)
    assert not stale.is_primary
    (stuck,) = [each for each in stale.peek("INFO problems").splitlines() if b"cluster_failover_stuck" in each]
    assert b"without its data would empty" in stuck


async def test_a_former_primary_counts_once_its_files_say_that_it_has_synced_with_its_successor(site):
    old, new = await start_pair(site, **LOG)
    sentinel = await site.start_sentinel(old)
    old.kill()
    await new.shows(20, role="master")
    await site.sleep(2)
    await new.run("SET k v")
    await site.sleep(3)
    with site.cut(sentinel, old):
        await old.boot(replicaof=f"{new.host} 6379")
        await old.shows(master_link_status="up")
        await old.settle()
        await old.stop()
        new.kill()
        await old.boot()
    await old.shows(30, role="master")
    assert await old.run("GET k") == b"v"


async def test_an_order_promotes_the_fullest_of_the_replicas_that_lost_their_primary_long_ago(site):
    primary, behind = await start_pair(site, replica_priority=1)
    await primary.run("SET first 1", "WAIT 1 0")
    full = await site.start_replica(primary)
    sentinel = await site.start_sentinel(primary)
    await cut_off(behind)
    await primary.run("SET second 2", "WAIT 1 0")
    for each in (sentinel, primary):
        each.kill()
    await site.sleep(30)
    await sentinel.boot()
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await sentinel.repeat("SENTINEL FAILOVER m")
    await full.shows(20, role="master")


async def test_an_order_prefers_a_later_snapshot_to_a_replica_that_lost_its_primary_long_ago(site):
    primary = await site.start(**LOG)
    behind, crashed = [await site.start_replica(primary) for _ in range(2)]
    sentinel = await site.start_sentinel(primary)
    await cut_off(behind)
    await primary.run("SET later 1", "WAIT 1 0")
    await crashed.run("SAVE")
    await site.sleep(22)
    await primary.run("SET last 1", "WAIT 1 0")
    await site.sleep(13)
    primary.kill()
    await restart(crashed)
    await site.until(lambda: "no-good-slave" in sentinel.log())
    await sentinel.repeat("SENTINEL FAILOVER m")
    await crashed.shows(20, role="master")


async def test_an_order_prefers_a_replica_that_missed_a_failover_long_ago_to_an_empty_one(site):
    old, new = await start_pair(site)
    await old.run("SET k v", "WAIT 1 0")
    stale = await site.start_replica(old, replica_priority=200)
    sentinel = await site.start_sentinel(old)
    await new.run("CONFIG SET appendonly yes")
    await cut_off(stale)
    old.kill()
    await new.shows(20, role="master")
    await site.sleep(12)
    await new.run("SET later 1")
    await site.sleep(30)
    new.kill()
    await old.boot(replicaof=f"{new.host} 6379")
    await site.until(lambda: "no-good-slave" in sentinel.log(), 30)
    await sentinel.repeat("SENTINEL FAILOVER m")
    await stale.shows(20, role="master")


@pytest.mark.parametrize("fuller", ["restarted", "running"])
async def test_a_replica_ranks_by_the_offset_of_its_log_after_a_restart(site, fuller):
    primary, restarted = await start_pair(site, **LOG)
    running = await site.start_replica(primary)
    await site.start_sentinel(primary)
    await primary.run("SET a v", "WAIT 2 0")
    await cut_off(running if fuller == "restarted" else restarted)
    await primary.run(f"SET later {'v' * 999}", "WAIT 1 0")
    await restarted.settle()
    primary.kill()
    restarted.kill()
    await restarted.boot(replicaof=f"{primary.host} 6379")
    assert await (await elected(site, restarted, running)).run("EXISTS later") == 1


@pytest.mark.parametrize("has_missed_failover", [True, False])
async def test_the_log_of_a_former_primary_outranks_only_a_replica_of_its_own_history(site, has_missed_failover):
    old, new = await start_pair(site, **LOG, replica_priority=1)
    other = await site.start_replica(old)
    await old.run("SET a v", "WAIT 2 0", "CONFIG SET replica-priority 100")
    sentinel = await site.start_sentinel(old)
    for each in (new, other):
        await cut_off(each)
    await old.run(f"SET unsent {'v' * 99999}")
    if not has_missed_failover:
        await other.run("CONFIG SET masteruser default")
    old.kill()
    await elected(site, new)
    await site.until(lambda: "+switch-master" in sentinel.log(), 60)
    await site.sleep(1)
    sentinel.kill()
    new.kill()
    await old.boot(replica_priority=100)
    await sentinel.boot()
    await site.until(lambda: "+selected-slave" in sentinel.log().rpartition("+monitor")[2], 30)
    assert (old if has_missed_failover else other).host in sentinel.log().rpartition("+selected-slave")[2].split()


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_the_offset_of_files_holds_only_until_a_write_of_the_server_itself(site, files):
    settings, command = FILES[files]
    primary, replica = await start_pair(site, **settings)
    await primary.run("SET a v", "WAIT 1 0")
    await restart(replica, command, replicaof=None)
    assert replica.figure("replica_data_replid") == primary.figure("master_replid")
    assert 0 < int(replica.figure("replica_loaded_offset")) <= int(primary.figure("master_repl_offset"))
    await replica.run("SET stray v", command)
    assert replica.figure("replica_loaded_offset") == "0"
    replica.kill()
    await replica.boot()
    assert replica.figure("replica_data_replid") != primary.figure("master_replid")


async def test_a_sentinel_that_has_forgotten_the_replicas_of_a_dead_primary_names_a_way_out(site):
    primary, replica = await start_pair(site, replica_priority=0)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    primary.kill()
    await sentinel.run("SENTINEL RESET m")
    await site.until(lambda: b"REPLICAOF NO ONE" in sentinel.peek("INFO problems"), 30)
    await replica.run("REPLICAOF NO ONE")
    await sentinel.run("SENTINEL REMOVE m", f"SENTINEL MONITOR m {replica.host} 6379 1")
    await site.until(lambda: b"kind=" not in sentinel.peek("INFO problems"), 30)


@pytest.mark.medium
@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("story", ["stale returns", "stale stays down", "new keys return", "new keys stay down"])
async def test_a_restarted_replica_without_keys_counts_if_the_keys_of_the_other_are_older(site, files, story):
    settings, command = FILES[files]
    primary, emptied = await start_pair(site, **settings)
    await primary.run("SET job v", "WAIT 1 0")
    other = await site.start_replica(primary, **settings)
    await site.start_sentinel(primary)
    if "stale" in story:
        await other.run(command)
        await other.stop()
    await primary.run("DEL job", "WAIT 1 0")
    await site.sleep(0.3 if story == "stale returns" else 11)
    await emptied.run(command)
    await emptied.stop()
    if "new keys" in story:
        await site.sleep(0.3)
        await primary.run("SET later v", "WAIT 1 0")
        await other.run(command)
        await other.stop()
    primary.kill()
    for each in [emptied] if "down" in story else [other, emptied]:
        await each.boot(replicaof=f"{primary.host} 6379")
    await site.sleep(15)
    assert emptied.is_primary == ("stale" in story)


@pytest.mark.medium
@pytest.mark.parametrize("is_stale", [True, False], ids=["older keys", "later keys"])
async def test_a_cluster_replica_without_keys_yields_only_to_a_sibling_that_may_be_ahead(site, is_stale):
    _, _, primary, emptied, other = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    await primary.run("SET a v", "WAIT 2 0")
    if is_stale:
        await other.stop()
    await primary.run("DEL a", "WAIT 1 0")
    await emptied.stop()
    if not is_stale:
        await primary.run("SET a later", "WAIT 1 0")
        await other.stop()
    primary.kill()
    for each in (other, emptied):
        await each.boot()
    assert await elected(site, emptied, other) is (emptied if is_stale else other)


@pytest.mark.parametrize("has_data", [True, False])
async def test_a_sentinel_without_a_quorum_says_if_an_order_would_promote_an_empty_replica(site, has_data):
    primary, replica = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel, *others = [await site.start_sentinel(primary, 2) for _ in range(3)]
    await site.sleep(5)
    for each in (primary, *others):
        each.kill()
    if not has_data:
        await restart(replica, replicaof=f"{primary.host} 6379")
    await site.until(lambda: b"sentinel_cannot_fail_over" in sentinel.peek("INFO problems"), 40)
    (entry,) = [each for each in sentinel.peek("INFO problems").splitlines() if b"cannot_fail_over" in each]
    assert (b"never had the data" in entry, b"needs no votes" in entry) == (not has_data, has_data)


@pytest.mark.medium
async def test_an_empty_replica_whose_primary_has_no_address_is_not_told_to_take_over(site):
    _, _, primary, full, emptied = await site.start_cluster(0, 0, 2, cluster_replica_no_failover="yes")
    await primary.run("SET a v", "WAIT 2 0")
    primary.kill()
    emptied.kill()
    shutil.rmtree(primary.folder)
    primary.folder.mkdir()
    for each in (primary, emptied):
        await each.boot()
    await site.until(lambda: all(b"=primary_address" in each.peek("INFO problems") for each in (full, emptied)), 40)
    for each in (full, emptied):
        (entry,) = [line for line in each.peek("INFO problems").splitlines() if b"=primary_address" in line]
        assert (b"TAKEOVER here" in entry) == (each is full)


async def test_messages_to_a_restarted_primary_do_not_raise_the_offset_of_its_files(site):
    primary, replica = await start_pair(site)
    await primary.run("SET a v", "WAIT 1 0")
    await restart(replica, "SAVE", replicaof=None)
    await replica.run(f"PUBLISH hello {'v' * 999}")
    await restart(replica, "SAVE")
    assert replica.figure("replica_data_replid") != primary.figure("master_replid")


@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("returns", [True, False], ids=["primary runs", "primary dies"])
async def test_the_files_of_a_replica_that_has_evicted_keys_do_not_count_as_in_step(site, files, returns):
    settings, command = FILES[files]
    primary, replica = await start_pair(site, **settings)
    await primary.run("MSET " + " ".join(f"k{number} {'v' * 9999}" for number in range(50)), "WAIT 1 0")
    limit = int(replica.figure("used_memory")) - 200_000
    await replica.run(f"CONFIG SET replica-ignore-maxmemory no maxmemory-policy allkeys-random maxmemory {limit}")
    await lists(replica, "replica_differs")
    if not returns:
        primary.kill()
    await restart(replica, command, replicaof=f"{primary.host} 6379")
    if returns:
        await replica.repeat("DBSIZE", "50")
    else:
        assert [replica.figure(each) for each in ("replica_loaded_offset", "slave_repl_offset")] == ["0", "0"]


async def test_a_crash_during_the_first_base_after_a_full_sync_lists_nothing_once_the_replica_is_in_step(site):
    primary, replica = await start_pair(site, appendonly="yes", repl_backlog_size=16384)
    await cut_off(replica)
    await primary.run("MSET " + " ".join(f"k{number} {'v' * 999}" for number in range(50)))
    with patch.object(replica.service.persistence.persistence.rewriter, "poll"):  # the base is never complete
        await replica.run("CONFIG SET masteruser default")
        await replica.shows(30, master_link_status="up")
        await primary.run("SET later v", "WAIT 1 0")
        await site.sleep(1.5)
        replica.kill()
    await replica.boot(replicaof=f"{primary.host} 6379")
    assert "Not in the manifest, not loaded" in replica.log()
    await replica.repeat("DBSIZE", "51")
    assert b"kind=" not in replica.peek("INFO problems")


async def test_the_offset_of_files_does_not_hold_after_an_eviction(site):
    primary, replica = await start_pair(site, **LOG)
    await primary.run("MSET a 1 b 2", "WAIT 1 0")
    await restart(replica, replicaof=None)
    await replica.run("CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
    await replica.repeat("DBSIZE", "0")
    assert replica.figure("replica_loaded_offset") == "0"


async def test_the_log_of_a_replica_outranks_a_replica_that_has_missed_a_restart_of_the_primary(site):
    primary, restarted = await start_pair(site, **LOG)
    behind = await site.start_replica(primary)
    await primary.run("SET a v", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    await cut_off(behind)
    await restart(primary)
    await primary.shows(30, connected_slaves="1")
    await primary.run(f"SET later {'v' * 999}", "WAIT 1 0")
    await site.until(lambda: "+reboot master" in sentinel.log(), 15)
    await site.sleep(11)
    primary.kill()
    restarted.kill()
    await restarted.boot(replicaof=f"{primary.host} 6379")
    await sentinel.run("SENTINEL SET m down-after-milliseconds 2000")
    assert await elected(site, restarted, behind) is restarted


@pytest.mark.parametrize("story", ["write", "no write"])
async def test_a_primary_reports_the_writes_that_its_predecessor_lacks(site, story):
    old, new = await start_pair(site, **LOG, repl_diskless_sync_delay=0)
    await old.run("SET a v", "WAIT 1 0")
    sentinel = await site.start_sentinel(old)
    await new.run("CONFIG SET repl-diskless-sync-delay 100")
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), 20)
    sentinel.kill()
    if story != "no write":
        await new.run("SET a confirmed")
    await sentinel.boot()
    await old.boot(replicaof=f"{new.host} 6379")
    await site.sleep(3)
    new.kill()
    await site.sleep(15)
    assert old.is_primary == (story == "no write")


@pytest.mark.medium
@pytest.mark.parametrize("story", ["write", "write and restart", "write and new voters", "idle"])
async def test_a_restarted_cluster_replica_does_not_stand_if_voters_know_that_it_lacks_writes(site, story):
    has_written = "write" in story
    *voters, old, new = await site.start_cluster(0, 0, 1, **LOG, cluster_replica_validity_factor=0)
    await old.run("SET a v", "WAIT 1 0")
    await site.sleep(1)  # its log now names its history
    old.kill()
    await elected(site, new)
    if has_written:
        await new.repeat("SET a confirmed")
    if "restart" in story:
        await restart(new)
        await site.sleep(4)
    await site.sleep(1)
    new.kill()
    for voter in voters if "voters" in story else []:
        await restart(voter)
    await old.boot()
    await site.sleep(20)
    assert old.is_primary != has_written


@pytest.mark.medium
@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("write_after_s", [0, 5, None])
@pytest.mark.parametrize("restarts", [False, True])
async def test_a_restarted_cluster_replica_does_not_stand_if_it_has_missed_a_logged_write(
    site, files, write_after_s, restarts
):
    settings, command = FILES[files]
    _, _, primary, replica = await site.start_cluster(0, 0, 1, **settings, cluster_replica_validity_factor=0)
    for _ in range(2):
        await site.sleep(11)  # pings raise the offset, but are not logged
        await primary.run("INCR a", "WAIT 1 0")
    await replica.run(command)
    replica.kill()
    if write_after_s is not None:
        await site.sleep(write_after_s)
        await primary.run("INCR a")
    if restarts:
        await restart(primary, command)
    await site.sleep(4)
    primary.kill()
    await replica.boot()
    await site.sleep(20)
    assert replica.is_primary == (write_after_s is None or files == "snapshot")  # which may lack the write too


@pytest.mark.medium
@pytest.mark.parametrize("story", ["successor restarts", "sentinel restarts", "save points", "no files"])
async def test_a_former_primary_is_promoted_only_if_its_successor_is_known_to_keep_no_write(site, story):
    settings = {"save points": {"save": "3600 1"}, "no files": {}}.get(story, LOG)
    old, new = await start_pair(site, **settings, repl_backlog_size=16384)
    await old.run("SET a v", "WAIT 1 0")
    sentinel = await site.start_sentinel(old)
    await old.run("SAVE")
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), 20)
    await new.run("CONFIG SET repl-diskless-sync-delay 100", *[f"SET later {'v' * 99999}"] * 3)
    if story == "successor restarts":
        sentinel.kill()
        await restart(new, replicaof=None, repl_diskless_sync_delay=100)
        await sentinel.boot()
    await old.boot(replicaof=f"{new.host} 6379")
    await site.sleep(3)
    new.kill()
    if story == "sentinel restarts":
        sentinel.kill()
        await sentinel.boot()
    await site.sleep(15)
    assert old.is_primary == (story == "no files")
    if not old.is_primary:
        await sentinel.repeat("SENTINEL FAILOVER m")
        await old.shows(20, role="master")


@pytest.mark.medium
@pytest.mark.parametrize("story", ["primary restarts", "replica without a record"])
async def test_a_complete_replica_counts_although_the_sentinel_has_restarted_while_it_was_down(site, story):
    old, new = await start_pair(site, **LOG)
    sentinel = await site.start_sentinel(old)
    old.kill()
    await site.until(lambda: "+switch-master" in sentinel.log(), 20)
    await old.boot(replicaof=f"{new.host} 6379")
    await old.shows(30, master_link_status="up")
    await new.run("SET k v", "WAIT 1 0")
    await site.sleep(1)
    await old.stop()
    sentinel.kill()
    await sentinel.boot()
    await site.sleep(2)
    if story == "primary restarts":
        await restart(new, replicaof=None)
        await site.sleep(2)
    new.kill()

    def as_of_redis(text):
        return read_information(re.sub(rb"replica_(data|has|is|loaded)_.*\n", b"", text))

    reader = read_information if story == "primary restarts" else as_of_redis
    with patch("miniredis.sentinel.watch.read_information", reader):
        await old.boot()
        await old.shows(30, role="master")


@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize("missed", ["SET lock 1 PX 1500", "SET lock 1", "RPUSH queue job"])
async def test_a_replica_that_has_only_been_down_is_promoted_as_by_redis(site, files, missed):
    """The sentinel cannot know that such a write has left a trace: the primary may undo it in its last moment."""
    primary = await site.start(**LOG)
    replica = await site.start_replica(primary, **(LOG if files == "log" else {"save": "3600 1"}))
    await site.start_sentinel(primary)
    await primary.run("SET k v", "WAIT 1 0")
    await site.sleep(3)
    await replica.stop()
    await primary.run(missed)
    await site.sleep(12)
    await primary.run("DEL lock queue")
    primary.kill()
    await replica.boot()
    await replica.shows(10, role="master")


@pytest.mark.parametrize("files", ["snapshot", "log"])
@pytest.mark.parametrize(
    ("has_stale_sibling", "then"), [(False, "PING"), (False, "SET later v"), (True, "SET later v")]
)
async def test_a_restarted_replica_counts_with_data_just_imported_by_its_primary(site, files, has_stale_sibling, then):
    settings, command = FILES[files]
    primary = await site.start(**LOG, repl_diskless_sync_delay=0)
    replica = await site.start_replica(primary, **settings, replica_priority=10)
    stale = [await site.start_replica(primary, **LOG) for _ in range(has_stale_sibling)]
    source = await site.start(repl_diskless_sync_delay=0)
    await primary.run("MSET old 1 older 2", f"WAIT {1 + has_stale_sibling} 0")
    await source.run("SET imported v")
    sentinel = await site.start_sentinel(primary)
    await site.sleep(2)
    with site.cut(sentinel, primary, replica, *stale):
        await sentinel.run("SENTINEL SET m down-after-milliseconds 9000")
        for each in stale:
            each.kill()
        await primary.run(f"REPLICAOF {source.host} 6379")
        await primary.shows(master_link_status="up")
        await primary.run("REPLICAOF NO ONE", then)
        await replica.repeat("GET imported", "b'v'")
        await restart(replica, command, masteruser="nobody", masterauth="wrong")
        primary.kill()
    for each in stale:
        await each.boot()
    assert await elected(site, replica, *stale) is replica


@pytest.mark.parametrize("command", ["WAIT 1 1000", "WAITAOF 0 1 1000"])
@pytest.mark.parametrize("is_copied", [False, True])
async def test_wait_does_not_confirm_a_write_that_a_full_sync_has_discarded(site, command, is_copied):
    primary, replica = await start_pair(site, **LOG)
    other = await site.start()
    if not is_copied:
        replica.kill()
    client = await primary.connect("SET mine 1")
    await site.sleep(2)
    await primary.run(f"REPLICAOF {other.host} 6379")
    await primary.shows(master_link_status="up")
    await primary.run("REPLICAOF NO ONE")
    if not is_copied:
        await replica.boot()
    await site.sleep(5)
    [reply] = await client.replies(command)
    assert ("UNBLOCKED" in str(reply)) != is_copied
    assert await client.run("SET next 1", "WAIT 1 1000") == 1


async def test_a_failover_ends_if_the_promoted_replica_dies_before_the_others_follow_it(site):
    primary, first = await start_pair(site, **LOG, replica_priority=1)
    last = await site.start_replica(primary, **LOG)
    await primary.run("SET k v", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    with site.cut(last, first):
        primary.kill()
        await site.until(lambda: "+promoted-slave" in sentinel.log())
        first.kill()
    await last.shows(30, role="master")
    assert await last.run("GET k") == b"v"


async def test_a_replica_that_pauses_writes_stays_a_candidate(site):
    primary, replica = await start_pair(site)
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    await replica.run("CLIENT PAUSE 200000 WRITE")
    await site.sleep(8)
    downs = sentinel.log().count("+sdown")
    await site.sleep(20)
    assert sentinel.log().count("+sdown") == downs
    primary.kill()
    await replica.shows(5, role="master")


@pytest.mark.medium
@pytest.mark.parametrize("files", ["log", "save points"])
@pytest.mark.parametrize("has_written", [False, True], ids=["idle", "write"])
@pytest.mark.parametrize("story", ["successor stops", "successor crashes twice", "sentinel restarts", "both restart"])
async def test_a_former_primary_is_refused_only_for_a_write_of_its_successor(site, files, has_written, story):
    settings = LOG if files == "log" else {"save": "3600 1"}
    old, new = await start_pair(site, **settings)
    await old.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(old)
    await old.stop()
    await site.until(lambda: "+switch-master" in sentinel.log(), 20)
    await sentinel.run("SENTINEL SET m down-after-milliseconds 3000")
    await site.sleep(3)
    await new.run(*["SET k confirmed"] * has_written, "PING" if files == "log" else "SAVE")
    for _ in range(2 if "twice" in story else story != "sentinel restarts"):
        await new.stop() if "stops" in story else new.kill()
        await new.boot(replicaof=None)
    await site.sleep(3)
    new.kill()
    if "successor" not in story:
        await restart(sentinel)
    await old.boot(replicaof=None if "both" in story else f"{new.host} 6379")
    await site.sleep(15)
    assert (old.host in str(await sentinel.run("SENTINEL GET-MASTER-ADDR-BY-NAME m"))) != has_written


async def test_a_former_primary_replaces_a_successor_that_has_crashed_before_its_first_snapshot(site):
    """That successor would come back with less than the former primary has."""
    old, new = await start_pair(site, save="3600 1")
    await old.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(old)
    await old.stop()
    await site.until(lambda: "+switch-master" in sentinel.log(), 20)
    await new.run("SET unsaved v")
    await site.sleep(3)
    new.kill()
    await site.sleep(3)
    await old.boot()
    await sentinel.repeat("SENTINEL GET-MASTER-ADDR-BY-NAME m", old.host, within_s=20)


@pytest.mark.medium
@pytest.mark.parametrize("holder", ["replica", "replica beside an emptied one", "former primary"])
@pytest.mark.parametrize("forgets", [False, True], ids=["", "sentinel restarts"])
async def test_a_write_to_a_primary_that_has_lost_its_files_does_not_count_against_the_copy(site, holder, forgets):
    primary, full = await start_pair(site, **LOG)
    others = [await site.start_replica(primary) for _ in range("beside" in holder)]
    await primary.run("SET k v", "WAIT 1 0")
    sentinel = await site.start_sentinel(primary)
    if holder == "former primary":
        await primary.stop()
        await site.until(lambda: "+switch-master" in sentinel.log(), 20)
        primary, full = full, primary
    else:
        await full.stop()
    await sentinel.run("SENTINEL SET m down-after-milliseconds 4000")
    await primary.stop()
    shutil.rmtree(primary.folder / "appendonlydir")
    await primary.boot(replicaof=None)
    for each in others:
        await each.run("CONFIG SET replica-priority 200")
    if forgets:
        await restart(sentinel)
    for _ in range(2):
        await site.sleep(11)
        await primary.run("SET probe 1 EX 2")
    await site.sleep(3)
    primary.kill()
    await full.boot()
    await sentinel.repeat("SENTINEL GET-MASTER-ADDR-BY-NAME m", full.host, within_s=20)
    assert await full.run("GET k") == b"v"


@pytest.mark.medium
@pytest.mark.parametrize("files", ["save points", "log"])
@pytest.mark.parametrize("change", ["failover", "restart"])
@pytest.mark.parametrize("returns", [False, True], ids=["stays down", "returns"])
async def test_keys_that_were_deleted_after_a_change_of_the_history_do_not_count(site, files, change, returns):
    settings = LOG if files == "log" else {"save": "3600 1"}
    primary, stale = await start_pair(site, **settings)
    drained = await site.start_replica(primary, **settings, replica_priority=100 + (change == "failover"))
    await primary.run("MSET a 1 b 2", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    if change == "failover":
        await primary.stop()
        await site.until(lambda: "+switch-master" in sentinel.log(), 20)
        primary, stale = stale, primary
    else:
        await stale.stop()
        await primary.stop()
        await primary.boot()
    await sentinel.run("SENTINEL SET m down-after-milliseconds 3000")
    await drained.shows(20, master_link_status="up", master_host=primary.host)
    await primary.run("DEL a b", "WAIT 1 0")
    await site.sleep(12)
    await drained.stop()
    primary.kill()
    await drained.boot(replicaof=f"{primary.host} 6379")
    if returns:
        await stale.boot()
    await sentinel.repeat("SENTINEL GET-MASTER-ADDR-BY-NAME m", drained.host, within_s=20)


async def test_an_empty_snapshot_does_not_replace_the_functions_of_a_replica_that_is_in_step(site):
    primary, restarted = await start_pair(site, replica_priority=1)
    await restarted.run("SAVE")
    complete = await site.start_replica(primary)
    await site.start_sentinel(primary)
    await primary.run(["FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)"])
    await site.sleep(11)
    primary.kill()
    await restart(restarted)
    assert await elected(site, restarted, complete) is complete


@pytest.mark.medium
@pytest.mark.parametrize("is_cluster", [False, True])
async def test_a_log_of_data_that_the_primary_has_lost_does_not_outrank_the_new_data(site, is_cluster):
    if is_cluster:
        _, _, primary, current, stale = await site.start_cluster(0, 0, 2, **LOG, cluster_replica_validity_factor=0)
    else:
        primary, current = await start_pair(site, **LOG, repl_diskless_sync_delay=0)
        stale = await site.start_replica(primary, **LOG)
    await primary.run(f"SET a {'v' * 9999}", "WAIT 2 0")
    if not is_cluster:
        sentinel = await site.start_sentinel(primary)
        await sentinel.run("SENTINEL SET m down-after-milliseconds 5000")
    await stale.stop()
    with site.cut(primary, *[] if is_cluster else [sentinel]):
        primary.kill()
        shutil.rmtree(primary.folder / "appendonlydir")
        await primary.boot()
        await primary.repeat("SET a new")
        await current.repeat("GET a" if not is_cluster else "DBSIZE", "new|^1$")
        await site.sleep(4 if is_cluster else 0)
        primary.kill()
    await stale.boot()
    assert await elected(site, current, stale) is current


@pytest.mark.medium
@pytest.mark.parametrize("holder", ["former primary", "former primary that follows", "old snapshot"])
@pytest.mark.parametrize("has_files", [False, True], ids=["empty", "with its files"])
async def test_a_refused_replica_is_promoted_if_its_primary_returns_without_the_data(site, holder, has_files):
    if holder == "old snapshot":
        sentinel, primary, refused, _ = await start_with_an_old_snapshot(site)
    else:
        refused, primary = await start_pair(site, **LOG)
        await refused.run("SET first 1", "WAIT 1 0")
        sentinel = await site.start_sentinel(refused)
        await refused.stop()
        await site.until(lambda: "+switch-master" in sentinel.log(), 20)
        await primary.run("SET k v")
        await site.sleep(2)
    await sentinel.run("SENTINEL SET m failover-timeout 180000")
    for each in (primary, refused):
        if each.is_up:
            each.kill()
    await refused.boot(**{"replicaof": f"{primary.host} 6379"} if "follows" in holder else {})
    await site.until(lambda: "no-good-slave" in sentinel.log(), 20)
    await site.sleep(5)
    if not has_files:
        shutil.rmtree(primary.folder / "appendonlydir")
    await primary.boot(replicaof=None, repl_diskless_sync_delay=0, key_load_delay=2000000 * has_files)
    await site.sleep(30)
    for each in (primary, refused):
        assert await each.run("MGET first k") == [b"1", b"v" if has_files else None]


@pytest.mark.parametrize("files", ["snapshot", "log"])
async def test_the_copy_of_an_emptied_primary_does_not_replace_the_earlier_data(site, files):
    settings, command = FILES[files]
    primary, emptied = await start_pair(site, **LOG, repl_diskless_sync_delay=0, replica_priority=1)
    full = await site.start_replica(primary, **settings)
    await primary.run("SET k v", "WAIT 2 0")
    sentinel = await site.start_sentinel(primary)
    await sentinel.run("SENTINEL SET m down-after-milliseconds 4000")
    await full.run(command)
    await full.stop()
    primary.kill()
    shutil.rmtree(primary.folder / "appendonlydir")
    await primary.boot()
    await emptied.repeat("DBSIZE", "^0$")
    await site.sleep(11)
    primary.kill()
    await full.boot()
    assert await elected(site, emptied, full) is full


async def test_the_earlier_keys_of_a_dead_sibling_do_not_count_against_one_that_has_outlived_the_primary(site):
    primary, drained = await start_pair(site, **LOG)
    sibling = await site.start_replica(primary, **LOG)
    await primary.run("SET job v", "WAIT 2 0")
    await site.start_sentinel(primary)
    await site.sleep(13)
    await primary.run("DEL job", "WAIT 2 0")
    for each in (primary, sibling):
        each.kill()
    await restart(drained)
    await drained.shows(15, role="master")


@pytest.mark.medium
async def test_the_log_of_a_cluster_replica_names_the_new_history_before_its_first_write(site):
    _, _, old, new = await site.start_cluster(0, 0, 1, **LOG, cluster_replica_validity_factor=0)
    await old.run("SET a v", "WAIT 1 0")
    await site.sleep(1)
    await new.run("CLUSTER FAILOVER")
    while not new.is_primary or old.figure("master_link_status") != "up":
        await site.sleep(0.002)
    await new.run("SET a confirmed", "WAIT 1 0")
    old.kill()
    await site.sleep(1)
    new.kill()
    await old.boot()
    await old.shows(20, role="master")


async def test_an_empty_snapshot_does_not_replace_the_first_keys_of_a_primary_that_stops_soon_after(site):
    primary, replica = await start_pair(site, save="3600 1")
    await replica.run("SAVE")
    sentinel = await site.start_sentinel(primary)
    await site.sleep(3)
    await primary.run("SET first v", "WAIT 1 0")
    await site.sleep(1.5)
    await primary.stop()
    await restart(replica)
    await site.until(lambda: "no-good-slave" in sentinel.log() or replica.is_primary)
    assert not replica.is_primary


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("follows", [False, True])
async def test_three_sentinels_replace_a_primary_that_returns_without_the_data(site, seed, follows):
    """The promotion disconnects the other sentinels from the replica.  They must not send it back meanwhile."""
    refused, primary = await start_pair(site, **LOG, repl_diskless_sync_delay=0)
    await refused.run("SET first 1", "WAIT 1 0")
    sentinels = []
    for _ in range(3):
        await site.sleep(0.013 * seed)
        sentinels.append(await site.start_sentinel(refused, 2))
    await site.sleep(5)
    await refused.stop()
    await site.until(lambda: all("+switch-master" in each.log() for each in sentinels), 40)
    await primary.run("SET k v")
    await site.sleep(3)
    primary.kill()
    await site.sleep(2)
    await refused.boot(**{"replicaof": f"{primary.host} 6379"} if follows else {})
    await site.sleep(12)
    for each in sentinels:
        await each.run("SENTINEL SET m failover-timeout 180000")
    await site.sleep(3)
    shutil.rmtree(primary.folder / "appendonlydir")
    await primary.boot(replicaof=None)
    await site.sleep(30)
    assert [await each.run("GET first") for each in (primary, refused)] == [b"1", b"1"]
