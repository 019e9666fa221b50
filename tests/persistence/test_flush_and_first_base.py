"""What a restart finds after FLUSHALL, and while the log that CONFIG SET turned on has no base yet."""

import time
from pathlib import Path

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from persistence.harness import DiskServer, FaultyDisk, Start, fill

OK = b"+OK\r\n"


def hold_children(server: DiskServer) -> None:
    """Make each child wait for ever at its first key."""
    server.engine.config.assign("rdb-key-save-delay", b"600000000")
    server.engine.time.sleep = time.sleep


@pytest.mark.medium_after_first
@pytest.mark.parametrize("commands", [["FLUSHALL"], ["FLUSHALL ASYNC"], ["MULTI", "FLUSHALL", "EXEC"]])
def test_flushed_keys_do_not_come_back_from_the_snapshot(start: Start, commands: list[str]) -> None:
    server = start(save="3600 1")
    fill(server)
    client = server.client()
    client.run("FT.CREATE index SCHEMA f TEXT")
    client.run("SAVE")
    client.run("BGSAVE")
    for command in commands:
        client.run(command)
    assert not server.persistence.has_child()
    restarted = start(save="3600 1")
    assert restarted.engine.keyspace.total_keys() == 0
    assert restarted.client().run("FT._LIST") == b"*0\r\n"


def test_flushall_without_save_points_stops_the_snapshot_and_writes_none(server, tmp_path):
    fill(server)
    hold_children(server)
    server.client().run("BGSAVE")
    server.client().run("FLUSHALL")
    assert not server.persistence.has_child()
    assert list(tmp_path.iterdir()) == []


def test_a_snapshot_that_flushall_cannot_write_counts_as_failed(start, disk):
    client = start(disk, save="3600 1").client()
    disk.fails = lambda number, name: True
    assert client.run("FLUSHALL") == OK
    assert client.run("SET a 1").startswith(b"-MISCONF")


def test_a_flushall_in_the_log_does_not_replace_the_snapshot(start: Start, tmp_path: Path) -> None:
    client = start(appendonly="yes", save="3600 1").client()
    client.run_all("FLUSHALL", "SET a 1", "SAVE")
    saved = (tmp_path / "dump.rdb").read_bytes()
    assert start(appendonly="yes", save="3600 1").client().run("DEBUG LOADAOF") == OK
    assert (tmp_path / "dump.rdb").read_bytes() == saved


def test_the_server_does_not_stop_before_its_first_log_is_written(server):
    fill(server)
    hold_children(server)
    server.client().run("CONFIG SET appendonly yes")
    assert not server.persistence.stop(False)
    assert server.said("Writing initial AOF, can't exit") and server.persistence.rewriter.is_running()
    assert server.persistence.log.durable() < 0
    assert server.client().run("DEBUG LOADAOF").startswith(b"-ERR")
    server.persistence.abandon_first_base()
    assert server.persistence.stop(False)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("before", ["PING", "BGSAVE"])
def test_a_server_that_cannot_refuse_to_stop_finishes_its_first_log(start, server, before):
    fill(server)
    server.client().run_all(before, "CONFIG SET appendonly yes", "INCR number")
    server.persistence.finish_first_base()
    assert server.persistence.stop(False)
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.medium
def test_writes_before_a_delayed_first_base_are_not_applied_twice(start, client, server):
    client.run_all("BGSAVE", "CONFIG SET appendonly yes", "RPUSH list once")
    server.wait_for_child()
    client.run("RPUSH list later")
    assert start(appendonly="yes").digest() == server.digest()


def test_writes_of_the_transaction_that_turns_the_log_on_are_not_applied_twice(start, client, server):
    server.engine.delivery.log_sinks.append(LogBuffer())  # as the backlog of a primary
    server.engine.delivery.refresh_listening()
    client.run_all("MULTI", "RPUSH list once", "CONFIG SET appendonly yes", "EXEC")
    server.poll_and_wait()
    assert start(appendonly="yes").digest() == server.digest()


def test_debug_loadaof_loads_a_rewritten_file_while_the_log_is_off(client, server):
    client.run("SET note kept")
    assert client.run("DEBUG LOADAOF").startswith(b"-ERR")
    server.finish("BGREWRITEAOF")
    client.run("SET note later")
    assert client.run("DEBUG LOADAOF") == OK
    assert client.run("GET note") == b"$4\r\nkept\r\n"


def test_a_base_of_commands_starts_with_its_time(start: Start) -> None:
    server = start(appendonly="yes", aof_use_rdb_preamble="no", aof_timestamp_enabled="yes")
    fill(server)
    server.finish("BGREWRITEAOF")
    files = server.persistence.files
    assert (
        Path(files.path(files.manifest.base.name))
        .read_bytes()
        .startswith(b"#TS:%d\r\n" % (server.engine.keyspace.now_ms // 1000))
    )
    assert start(appendonly="yes").digest() == server.digest()


def stalled_first_base(start: Start, cause: str, disk: FaultyDisk | None = None) -> DiskServer:
    """A server with `appendfsync always` whose log has no base until its thread runs."""
    appendonly = "yes" if cause == "full sync" else "no"
    server = start(disk, appendonly=appendonly, appendfsync="always", forkless_policy="prefer-forkless")
    fill(server)
    server.keeps_threads = True
    if cause == "full sync":
        for listener in server.engine.storage.on_data_replaced:
            listener([])
    else:
        server.client().run("CONFIG SET appendonly yes")
    assert server.persistence.live.is_writing_first_base()
    return server


def finish_first_base(server: DiskServer) -> None:
    server.keeps_threads = False
    server.run_threads()
    server.wait_for_child()
    server.poll()


@pytest.mark.parametrize("cause", ["full sync", "CONFIG SET"])
def test_with_always_a_write_waits_for_the_first_base(start: Start, cause: str) -> None:
    server = stalled_first_base(start, cause)
    writer = server.client()
    writer.send(b"INCR number\r\n")
    server.poll()
    assert server.client().run("GET number") == b"$2\r\n12\r\n"
    assert server.client().run("PUBLISH channel hello") == b":0\r\n"
    assert writer.received() == b""
    finish_first_base(server)
    assert writer.received() == b":13\r\n"
    assert start(appendonly="yes").digest() == server.digest()


def after_failed_rewrites(start: Start, disk: FaultyDisk) -> DiskServer:
    server = start(disk, appendfsync="always", forkless_policy="prefer-forkless")
    fill(server)
    disk.fails = lambda number, name: name == "write"
    for _ in range(8):
        server.client().run("BGREWRITEAOF")
        finish_first_base(server)
    disk.fails, server.keeps_threads = (lambda number, name: False), True
    return server


def test_refused_writes_do_not_wait_for_the_long_pause_after_failed_rewrites(start: Start) -> None:
    server = after_failed_rewrites(start, disk := FaultyDisk())
    server.client().run("CONFIG SET appendonly yes")
    disk.fails = lambda number, name: name == "write"
    finish_first_base(server)
    assert server.client().run("SET a 1").startswith(b"-MISCONF")
    disk.fails = lambda number, name: False
    server.poll(7)
    finish_first_base(server)
    assert server.client().run("SET a 1") == b"+OK\r\n"


def test_an_old_failure_refuses_no_write_while_the_first_base_waits_for_its_turn(start: Start) -> None:
    server = after_failed_rewrites(start, FaultyDisk())
    writer = server.client()
    writer.run("BGSAVE")
    writer.run("CONFIG SET appendonly yes")
    writer.send(b"SET a 1\r\n")
    server.poll()
    for _ in range(2):
        finish_first_base(server)
    assert writer.received() == b"+OK\r\n"


@pytest.mark.parametrize("then", ["BGREWRITEAOF", "CONFIG SET appendonly no"])
def test_a_first_commit_that_fails_at_its_end_leaves_files_that_load(start, disk, tmp_path, then):
    server = start(disk)
    client = server.client()
    client.run("SET a 1")
    manifest = tmp_path / "appendonlydir" / "appendonly.aof.manifest"
    disk.fails = lambda number, name: name == "sync folder" and manifest.exists() and ".base" in manifest.read_text()
    client.run("CONFIG SET appendonly yes")
    client.run("SET b 2")
    server.wait_for_child()
    assert not server.persistence.rewriter.last_ok
    disk.fails = lambda number, name: name == "rename"
    client.run(then)
    server.wait_for_child()
    assert start(appendonly="yes").client().run("GET a") == b"$1\r\n1\r\n"


def test_with_always_writes_are_refused_while_the_first_base_fails(start, disk):
    server = stalled_first_base(start, "CONFIG SET", disk)
    writer = server.client()
    writer.send(b"INCR number\r\n")
    disk.fails = lambda number, name: name == "write"
    finish_first_base(server)
    assert writer.received().startswith(b"-MISCONF")
    disk.fails = lambda number, name: False
    for _ in range(3):
        server.poll_and_wait(10)
    assert writer.run("INCR number") == b":13\r\n"
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.parametrize("setting", ["appendonly no", "appendfsync everysec"])
def test_writes_stop_waiting_for_a_first_base_that_promises_nothing(start: Start, setting: str) -> None:
    server = stalled_first_base(start, "CONFIG SET")
    writer = server.client()
    writer.send(b"INCR number\r\n")
    server.client().run(f"CONFIG SET {setting}")
    server.poll()
    assert writer.received() == b":13\r\n"
