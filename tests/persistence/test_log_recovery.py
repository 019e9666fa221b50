"""What a start does with the end of a log and with files that it does not load; what follows a failed rewrite."""

import re

import pytest

from miniredis.formats.aof import encode_command
from miniredis.persistence.loading import LoadError
from persistence.harness import FaultyDisk, fill, follow_remedy, only_the

LOG = {"appendonly": "yes", "forkless_policy": "prefer-forkless", "rdbcompression": "no"}
LATE = encode_command([b"SET", b"a", b"late"])
OK = b"+OK\r\n"


def run(server, *lines):
    client = server.client()
    return [client.run(line) for line in lines][-1]


def fail_bases(server):
    server.disk.fails = lambda number, name: name == "sync" and any(server.folder.glob("*/temp-*"))


def heal(server):
    server.disk.fails = lambda number, name: False


def work(server, seconds=0.1):
    server.poll_and_wait(seconds)
    return server.persistence.rewriter


@pytest.mark.parametrize(
    "ending", [LATE[:-3], encode_command([b"MULTI"]) + LATE, bytes(99)], ids=["torn", "open transaction", "zeros"]
)
def test_an_incomplete_end_is_cut_off_and_kept(start, tmp_path, ending):
    run(server := start(**LOG), "SET a 1")
    assert server.persistence.stop(False)
    [path] = tmp_path.glob("*/*.incr.aof")
    whole = path.read_bytes()
    path.write_bytes(damaged := whole + ending)
    with pytest.raises(LoadError, match="(?s)last whole record ends at offset.*aof-load-truncated"):
        start(**LOG, aof_load_truncated="no")
    assert path.read_bytes() == damaged
    server = start(**LOG)
    assert server.said(f"Truncating the AOF {path.name} at offset") and path.read_bytes() == whole
    assert run(server, "APPEND a 2") == b":2\r\n"
    assert not any(ending) or [each.read_bytes() for each in path.parent.glob("*.unread-*")] == [ending]
    assert run(start(**LOG), "GET a") == b"$2\r\n12\r\n"


def test_an_increment_is_set_aside_if_a_power_cut_has_shortened_the_one_before(start, tmp_path):
    server = start(FaultyDisk(), **LOG)
    fail_bases(server)
    run(server, "SET a 1")
    server.keeps_threads = True  # the second write reaches the old increment after its sync has begun
    run(server, "BGREWRITEAOF", "SET a lost")
    server.keeps_threads = False
    server.run_threads()
    work(server)
    run(server, "SET b after")
    first, second = sorted(tmp_path.glob("*/*.incr.aof"))
    first.write_bytes(first.read_bytes().split(b"lost")[-2])
    with pytest.raises(LoadError, match="aof-load-truncated"):
        start(**LOG, aof_load_truncated="no")
    assert run(start(**LOG), "SET c 1", "MGET a b") == b"*2\r\n$1\r\n1\r\n$-1\r\n"
    assert b"after" in second.with_name(f"{second.name}.unread-1").read_bytes()
    assert run(start(**LOG), "DBSIZE") == b":2\r\n"


def test_an_increment_that_the_manifest_does_not_list_is_kept(start, tmp_path):
    run(server := start(**LOG), "SET a 1")
    assert server.persistence.stop(False)
    (tmp_path / "appendonlydir/appendonly.aof.900.incr.aof").write_bytes(LATE)
    with pytest.raises(LoadError, match="900.incr.aof has later writes") as refusal:
        start(**LOG)
    follow_remedy(refusal.value, "accepts the loss")
    assert run(server := start(**LOG), "BGREWRITEAOF", "GET a") == b"$1\r\n1\r\n"
    work(server)
    assert [each.read_bytes() for each in tmp_path.glob("appendonlydir/*.unread-*")] == [LATE]


def test_a_rewrite_does_not_overwrite_a_file_with_the_name_of_its_base(start, tmp_path):
    server = start(**LOG)
    (foreign := tmp_path / "appendonlydir/appendonly.aof.2.base.rdb").write_bytes(b"mine")
    run(server, "SET a 1", "BGREWRITEAOF")
    assert work(server).rewrites == 1 and foreign.read_bytes() == b"mine"


def test_aof_disable_auto_gc_keeps_the_replaced_base_until_a_start_without_it(start, tmp_path):
    run(server := start(**LOG, aof_disable_auto_gc="yes"), "BGREWRITEAOF")
    work(server)
    assert len([*tmp_path.glob("*/*.base.*")]) == 2 and server.persistence.stop(False)
    start(**LOG)
    assert len([*tmp_path.glob("*/*.base.*")]) == 1


@pytest.mark.parametrize("chunk", [9, 100])
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_files_are_loaded_in_pieces_of_any_size(start, tmp_path, monkeypatch, appendonly, chunk):
    monkeypatch.setattr("miniredis.persistence.loading.CHUNK", chunk)
    fill(server := start(aof_checksum="no", appendonly=appendonly))
    run(server, "SAVE", "CONFIG SET aof-checksum yes", "SET long " + "x" * 300)
    assert server.persistence.stop(appendonly == "no")
    assert start(appendonly=appendonly).digest() == server.digest()
    assert start(**LOG).digest() == start(**LOG).digest() == server.digest()


def test_a_log_is_rewritten_when_it_has_doubled_since_the_start(start):
    options = {**LOG, "auto_aof_rewrite_min_size": "9000"}
    for _ in range(2):
        run(server := start(**options), "SET a " + "x" * 8000)
        assert work(server).rewrites == 0
        run(server, "SET b " + "x" * 3500)
        assert work(server).rewrites == 1 and server.said("Starting automatic rewriting of AOF on")
        assert work(server).rewrites == 1 and server.persistence.stop(False)


def test_the_pause_after_a_failed_rewrite_doubles(start):
    fail_bases(server := start(FaultyDisk(), **LOG, auto_aof_rewrite_min_size="1000"))
    run(server, "SET a " + "x" * 2000)
    assert [work(server, seconds).failures for seconds in (0.1, 3, 3, 7)] == [1, 1, 2, 2]
    assert b"log_rewrite" in run(server, "INFO problems")
    heal(server)
    assert work(server, 4).failures == 0 and b"log_rewrite" not in run(server, "INFO problems")


def test_the_rewrite_for_a_change_that_the_log_lacks_is_tried_again(start):
    fail_bases(server := start(FaultyDisk(), **LOG))
    server.engine.keyspace.databases[0].put(b"k", b"v")
    server.engine.failed_writes.resynchronise("a defect")
    assert work(server).failures == 1
    heal(server)
    assert work(server, 6).failures == 0
    assert run(start(**LOG), "GET k") == b"$1\r\nv\r\n"


def test_appendfsync_no_syncs_only_at_the_stop_and_always_applies_at_once(start):
    server = start(disk := FaultyDisk(), **LOG, appendfsync="no")
    for lines, syncs in [(["SET a 1"], False), (["CONFIG SET appendfsync always", "SET a 2"], True)]:
        disk.log.clear()
        run(server, *lines)
        server.poll(3)
        assert ("sync" in disk.log) == syncs
    run(server, "CONFIG SET appendfsync no", "SET a 3")
    disk.log.clear()
    assert server.persistence.stop(False) and "sync" in disk.log


@pytest.mark.medium
@pytest.mark.parametrize("command", ["SAVE", "DEBUG LOADAOF", "CONFIG SET appendonly no\r\nCONFIG SET appendonly yes"])
def test_a_failure_at_any_call_of_a_command_within_a_rewrite_loses_nothing(start, tmp_path, command):
    server = start(disk := FaultyDisk(), **LOG)
    disk.sync = disk.sync_folder = lambda target: disk._count("sync")
    for failing in range(1, 99):
        disk.operations, disk.fails = 0, only_the(failing)
        server.client().send(f"INCR n\r\nBGREWRITEAOF\r\n{command}\r\nINCR n\r\n".encode())
        work(server)
        is_last = disk.operations < failing
        heal(server)
        assert run(server, "CONFIG SET appendonly yes") == OK
        for _ in range(2):
            work(server, 6)
        assert int(run(server, "INCR n")[1:]) > failing and not [*tmp_path.rglob("temp-*")]
        assert start(**LOG).digest() == server.digest()
        if is_last:
            break
    assert 10 < failing < 98


@pytest.mark.parametrize("command", ["DEBUG RELOAD", "DEBUG LOADAOF"])
def test_a_reload_aborts_the_transactions_that_watch_a_key(start, command):
    run(server := start(**LOG), "SET k v PX 20", "PERSIST k")
    (watching := server.client()).run("WATCH k")
    server.advance(1)
    assert run(server, command, "GET k") == b"$1\r\nv\r\n"
    assert watching.run("MULTI") + watching.run("EXEC") == OK + b"*-1\r\n"


def test_debug_loadaof_is_refused_within_a_transaction(start):
    assert run(start(**LOG), "MULTI", "DEBUG LOADAOF", "EXEC").startswith(b"*1\r\n-ERR")


def test_info_has_the_sizes_of_the_base_and_of_the_whole_log(start, tmp_path):
    run(server := start(**LOG), "SET a " + "x" * 900, "BGREWRITEAOF")
    work(server)
    info = run(server, "SET b 1", "INFO persistence")
    base, increment = (path.stat().st_size for path in sorted(tmp_path.glob("*/appendonly.aof.2.*")))
    assert int(re.search(rb"aof_base_size:(\d+)", info)[1]) in range(base, base + increment)
    assert b"aof_current_size:%d\r\n" % (base + increment) in info


def test_no_appendfsync_on_rewrite_syncs_when_the_snapshot_has_ended(start):
    server = start(disk := FaultyDisk(), appendonly="yes", no_appendfsync_on_rewrite="yes").stepwise()
    run(server, "CONFIG SET forkless-policy prefer-forkless rdb-key-save-delay 9000000", "MSET a 1 b 1 c 1", "BGSAVE")
    for line, syncs in [("INCR a", False), ("BGSAVE CANCEL", True)]:
        disk.log.clear()
        run(server, line)
        for _ in range(3):
            server.poll(1)
            server.run_threads()
        assert ("sync" in disk.log) == syncs


@pytest.mark.parametrize("path", [b"", b"missing", b"a\0b", b"file"])
def test_config_set_dir_needs_a_folder_and_starts_at_the_present_one(start, tmp_path, path):
    (tmp_path / "file").touch()
    (tmp_path / "inner").mkdir()
    client = start(enable_protected_configs="yes").client()
    assert client.call(b"CONFIG", b"SET", b"dir", path).startswith(b"-ERR")
    for relative, folder in [("inner", tmp_path / "inner"), ("..", tmp_path)]:
        assert client.run(f"CONFIG SET dir {relative}") == OK
        assert client.run("CONFIG GET dir").endswith(b"\n%b\r\n" % bytes(folder))
