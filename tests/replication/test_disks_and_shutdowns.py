"""Replication between whole servers: disks that fail, crashes with real logs, and SHUTDOWN."""

import os

import pytest

from simulation.machine import PORT
from simulation.process import End
from simulation.wire import LOST

GROUP = {"min_sync_replicas": 1, "appendonly": "yes", "sync_replication_timeout": 1000}


async def start(site, primary=None, **settings):
    return await (site.start_replica(primary, **settings) if primary else site.start(**settings))


async def start_group(site, size, **settings):
    servers = [await start(site, **GROUP | settings)]
    servers += [await start(site, servers[0], **GROUP | settings) for _ in range(size - 1)]
    await is_whole(servers)
    return servers


async def is_whole(servers):
    for server in servers:
        await server.shows(9, sync_voters=",".join(each.address for each in servers), sync_problem="", sync_witness=1)


def leftovers(server):
    """Temporary files, and deleted files that are still open."""
    deleted = [each for each in server.process.open_files() if os.fstat(each).st_nlink == 0]
    return [*server.folder.glob("temp-*"), *deleted]


# -- snapshots


@pytest.mark.parametrize("has_fork", [True, False])
async def test_whichever_call_of_a_snapshot_fails_the_replica_syncs_and_nothing_is_left(site, has_fork):
    settings = {"repl_diskless_sync": "no", "rdbcompression": "no", "repl_backlog_size": 16384}
    primary = await start(
        site, client_output_buffer_limit="replica 99000 0 0", forkless_policy="prefer-fork", **settings
    )
    replica, disk = await start(site), primary.disk
    await primary.run("SETRANGE long 200000 x")
    primary.refuses_forks = not has_fork
    for calls in (0, 1, 2, 3, 4):
        await replica.run("REPLICAOF NO ONE", "FLUSHALL")
        disk.failing, disk.spared_calls, disk.failures = dict.fromkeys(["open", "write", "read"], 1), calls, 0
        disk.fails_while = lambda: not disk.failures
        await replica.run(f"REPLICAOF {primary.host} {PORT}")
        await replica.shows(master_link_status="up")
        await site.until(lambda: not leftovers(primary) and not leftovers(replica))
        assert disk.failures == 1 and replica.data() == primary.data()
    assert primary.figure("client_output_buffer_limit_disconnections") == "0"


@pytest.mark.parametrize(
    ("diskless", "policy", "call"),
    [("no", "require-fork", "write"), ("no", "prefer-forkless", "read"), ("yes", "require-fork", "open")],
)
async def test_snapshot_that_keeps_failing_is_listed_and_repeated_once_a_second(site, diskless, policy, call):
    primary, replica = await start(site, repl_diskless_sync=diskless, forkless_policy=policy), await start(site)
    await primary.run("SET k v")
    primary.disk.failing = {call: 1}
    await replica.run("SET own key", f"REPLICAOF {primary.host} {PORT}")
    await site.sleep(2.5)
    assert primary.problems() == {"snapshot_for_replicas"} and 2 <= primary.disk.failures <= 4
    assert await replica.run("KEYS *") == [b"own"]
    primary.disk.heal()
    await replica.shows(master_link_status="up")
    await site.until(lambda: not primary.problems())


async def test_shutdown_during_a_snapshot_leaves_no_file(site):
    primary = await start(site, repl_diskless_sync="no")
    primary.disk.delay_s = 100
    await site.start(replicaof=f"{primary.host} {PORT}")
    await primary.shows(slave0=".*state=wait_bgsave.*")
    await primary.stop()
    assert not any(primary.folder.glob("temp-*"))


# -- SHUTDOWN


@pytest.mark.parametrize(
    ("end", "least_s", "most_s"), [("acknowledgement", 0.5, 1.2), ("timeout", 2, 2.5), ("now", 0, 0.2)]
)
async def test_shutdown_waits_for_a_late_replica(site, end, least_s, most_s):
    primary = await start(site, shutdown_timeout=2)
    replica = await start(site, primary)
    replica.stall(0.6 if end == "acknowledgement" else 9)
    began_s = site.world.now
    await primary.run("SET k v")
    await primary.stop("SHUTDOWN NOW" if end == "now" else "SHUTDOWN")
    assert least_s <= site.world.now - began_s < most_s


async def test_shutdown_pauses_writes_until_it_is_aborted(site):
    primary = await start(site)
    (await start(site, primary)).stall(9)
    stopping, writing = await primary.connect("SET k v"), await primary.connect()
    stopping.send("SHUTDOWN")
    await primary.shows(shutdown_in_milliseconds=r"\d+")
    writing.send("SET k w")
    await site.sleep(0.5)
    assert stopping.received == writing.received == []
    await primary.run("SHUTDOWN ABORT")
    assert await stopping.receive() + await writing.receive() == [b"ERR Errors trying to SHUTDOWN. Check logs.", b"OK"]
    assert primary.figure("shutdown_in_milliseconds") is None


# -- logs and state files


async def test_replica_whose_log_fails_exits_unless_it_ignores_that(site):
    primary = await start(site)
    replica = await start(site, primary, appendonly="yes", replica_ignore_disk_write_errors="yes")
    await site.sleep(0.5)
    await replica.settle()
    replica.disk.failing = {"write": 1}
    for _ in range(3):
        await primary.run("INCR n")
        await site.sleep(0.5)
    assert await replica.run("CONFIG SET replica-ignore-disk-write-errors no", "GET n") == b"3"
    await primary.run("INCR n")
    await site.sleep(0.2)
    assert await replica.reply("PING") == LOST and replica.process.ending is End.EXIT


@pytest.mark.parametrize("how", ["KILL", "POWER"])
@pytest.mark.parametrize("policy", ["always", "everysec"])
async def test_synced_log_is_trusted_and_a_written_one_only_without_a_power_cut(site, policy, how):
    servers = primary, second, third = await start_group(site, 3, appendfsync=policy)
    await primary.run("SET k old")
    await site.sleep(2.2)  # the logs of the replicas get their bases, and all logs are synced
    await primary.run("SET k new")
    for server in servers:
        server.kill(End[how])
    for server in (second, primary):
        await server.boot()
        assert server.figure("sync_witness") == str(int(policy == "always"))
    await primary.repeat("GET k", "new" if policy == "always" else "MASTERDOWN .*only on missing members")
    await third.boot()
    is_unproven = (policy, how) == ("everysec", "POWER")
    if is_unproven:
        await primary.shows(sync_member2=".*status=unproven.*")
        assert (await primary.reply("PING")).startswith(b"NOQUORUM")
        await primary.run("SYNCGROUP FORCE")
    await is_whole(servers)
    assert await primary.run("GET k") in ([b"old", b"new"] if is_unproven else [b"new"])


async def test_member_finds_its_state_file_of_another_port_and_refuses_a_damaged_one(site):
    servers = primary, replica = await start_group(site, 2)
    member_id, path = replica.figure("sync_id"), replica.folder / f"sync-{PORT}.state"
    await primary.run("SET k v")
    await replica.stop()
    text = path.read_text()
    path.write_text(text.replace("promised", "p"))
    await replica.try_boot()
    await site.until(lambda: replica.process.ending is End.EXIT)
    path.unlink()
    path.with_name("sync-1.state").write_text(text)
    await replica.boot()
    await is_whole(servers)
    assert (replica.figure("sync_id"), primary.figure("sync_full")) == (member_id, "1")


@pytest.mark.parametrize("call", ["write", "sync"])
async def test_promise_that_is_not_on_disk_does_not_count(site, call):
    primary, candidate, witness = await start_group(site, 3, appendonly="no")
    primary.kill()
    witness.disk.failing = {call: 1}
    assert b"unable to save its state" in await candidate.reply("REPLICAOF NO ONE")
    assert "sync_state_file" in witness.problems()
    witness.disk.heal()
    await candidate.run("REPLICAOF NO ONE")


async def test_a_primary_that_returns_selects_its_database_again(site):
    one = await site.start()
    two, three = await site.start_replica(one), await site.start_replica(one)
    for primary, other, db in (one, two, 1), (two, one, 2), (one, two, 1):
        await primary.run("REPLICAOF NO ONE")
        for replica in other, three:
            await replica.run(f"REPLICAOF {primary.host} {PORT}")
            await replica.shows(master_link_status="up")
        await primary.run(f"SELECT {db}", "INCR n")
        await site.sleep(0.3)
        assert three.data() == primary.data()


async def test_a_replica_that_cannot_unlink_its_temporary_file_closes_it(site):
    primary, replica = await site.start(), await site.start()
    before, replica.disk.failing = len(replica.process.open_files()), {"rename": 1}
    await replica.run(f"REPLICAOF {primary.host} {PORT}")
    await site.sleep(8)
    assert replica.figure("master_link_status") == "down" and len(replica.process.open_files()) == before


@pytest.mark.parametrize("old_keys", [0, 1])
@pytest.mark.parametrize("by_command", [True, False])
@pytest.mark.parametrize("log", ["no", None], ids=["snapshots", "default"])
async def test_a_replica_that_stops_keeps_a_snapshot_that_has_arrived_whole(site, old_keys, by_command, log):
    primary, replica = await start(site), await start(site, save="3600 1", appendonly=log, key_load_delay=100_000)
    await primary.run("DEBUG POPULATE 600")
    await replica.run(f"DEBUG POPULATE {old_keys} old", f"REPLICAOF {primary.host} {PORT}")
    link = replica.engine.role.replication.primary_link
    await site.until(lambda: link.incoming is not None and link.incoming.keys(), 20)
    primary.kill()
    if by_command:
        await replica.stop()
    else:
        replica.process.stop()
        await site.until(lambda: not replica.is_up)
    await replica.boot(key_load_delay=0)
    assert await replica.run("DBSIZE") == 600


async def test_a_member_stops_cleanly_while_it_loads_a_snapshot_beside_its_data(site):
    primary, replica = await start_group(site, 2)
    await primary.run("SET a 1")
    await site.sleep(1)
    replica.service.replication.replication.primary_link.is_loading = lambda: True
    await replica.stop()
    assert "failed" not in replica.log()
