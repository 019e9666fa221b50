"""The append-only file: writing, syncing, loading, damage and rewriting."""

import os
import subprocess
from functools import partial
from itertools import count
from pathlib import Path

import pytest

from miniredis.data_folder.old_formats.older_log import checksum_line
from miniredis.formats.aof import encode_command, release_line
from miniredis.formats.crc64 import crc64
from miniredis.formats.manifest import HISTORY, ManifestEntry, parse_manifest
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, Start, fill, only_the


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path / "appendonlydir"


def increment(folder: Path, number: int = 1) -> Path:
    return folder / f"appendonly.aof.{number}.incr.aof"


def check(folder: Path) -> bytes:
    manifest = str(folder / "appendonly.aof.manifest")
    return subprocess.run(["redis-check-aof", manifest], capture_output=True, check=False).stdout


@pytest.fixture
def server(start, disk):
    return start(disk, appendonly="yes")


@pytest.mark.parametrize("policy", ["always", "everysec", "no"])
@pytest.mark.parametrize("checksums", ["yes", "no"])
@pytest.mark.external
def test_the_log_restores_all_data(start: Start, folder: Path, policy: str, checksums: str) -> None:
    options = {"appendonly": "yes", "appendfsync": policy, "aof_checksum": checksums, "aof_timestamp_enabled": "yes"}
    server = start(**options)
    fill(server)
    client = server.client()
    client.run_all("MULTI", "SET a 1", "INCR a", "EXEC", "EXPIRE a 1000", "DEL list")
    assert server.persistence.log.flush()
    text = increment(folder).read_bytes()
    assert text.count(b"MULTI") == text.count(b"EXEC") == 1
    assert (b"#CRC64:" in text) == (checksums == "yes")
    assert text.startswith(b"#TS:")
    assert b"is valid" in check(folder)
    again = start(**options)
    assert again.digest() == server.digest()
    again.client().run("SET more 1")
    assert start(**options).digest() == again.digest()


def test_a_new_log_has_a_base_an_increment_and_a_manifest(start: Start, folder: Path) -> None:
    start(appendonly="yes")
    names = sorted(os.listdir(folder))
    assert names == ["appendonly.aof.1.base.rdb", "appendonly.aof.1.incr.aof", "appendonly.aof.manifest"]


def test_appendfsync_always_replies_after_the_sync(start, disk):
    server = start(disk, appendonly="yes", appendfsync="always")
    server.keeps_threads = True
    first, second, reader = server.client(), server.client(), server.client()
    assert first.run("SET a 1") == b""
    assert second.run("SET b 1") == b""
    assert reader.run("GET a") == b""
    assert second.run("SET b 2") == b""
    assert len(server.threads) == 1
    syncs = disk.log.count("sync")
    work, done = server.threads.pop(0)
    work()
    done(None)
    server.run_woken()
    assert first.received() == b"+OK\r\n"
    assert (second.received(), reader.received()) == (b"", b"")
    assert len(server.threads) == 1
    server.run_threads()
    assert second.received() == b"+OK\r\n"
    server.run_threads()
    assert second.received() == b"+OK\r\n"
    assert reader.received() == b"$1\r\n1\r\n"
    assert disk.log.count("sync") <= syncs + 3
    assert first.run("GET a") == b"$1\r\n1\r\n"


def test_appendfsync_always_holds_a_late_reply_behind_a_held_one(start: Start) -> None:
    server = start(appendonly="yes", appendfsync="always")
    server.keeps_threads = True
    worker = server.client()
    worker.send(b"SET a 1\r\nBLPOP jobs 0\r\n")
    server.client().run("RPUSH jobs first")
    assert worker.session.connection.ticket == server.persistence.log.appended
    server.run_threads()
    server.run_woken()
    assert b"first" in worker.received()


def test_appendfsync_everysec_replies_after_the_write_and_syncs_every_second(client, server):
    server.keeps_threads = True
    server.poll(2)
    assert client.run("SET a 1") == b"+OK\r\n"
    assert not server.threads
    server.poll(1)
    assert len(server.threads) == 1
    client.run("SET a 2")
    server.poll(1)
    server.poll(1.5)
    assert len(server.threads) == 1
    assert b"aof_delayed_fsync:1" in client.run("INFO persistence")
    assert b"aof_pending_bio_fsync:1" in client.run("INFO persistence")
    server.run_threads()
    server.poll(1)
    server.run_threads()
    server.poll(5)
    assert not server.threads


def test_a_write_after_a_rewrite_stays_in_its_database(start, client, server):
    client.run_all("SELECT 1", "SET a 1", "BGREWRITEAOF")
    server.wait_for_child()
    client.run("SET b 2")
    assert server.persistence.log.flush()
    assert start(appendonly="yes").digest() == server.digest()


def test_no_appendfsync_on_rewrite_delays_syncs(start: Start) -> None:
    server = start(appendonly="yes", no_appendfsync_on_rewrite="yes")
    server.keeps_threads = True
    client = server.client()
    client.run("BGREWRITEAOF")
    client.run("SET a 1")
    server.run_threads()
    assert server.persistence.log is not None
    server.advance(5)
    server.persistence.log.tick()
    assert not server.threads
    server.keeps_threads = False
    server.wait_for_child()
    server.run_threads()


@pytest.mark.external
def test_a_full_disk_refuses_writes_until_there_is_space(start, client, server, disk, folder):
    client.run("SET a 1")
    disk.fails = lambda number, name: name == "write"
    assert client.run("SET b 1") == b"+OK\r\n"
    assert client.run("SET c 1") == b"-MISCONF Errors writing to the AOF file: No space left on device\r\n"
    assert client.run("PING").startswith(b"-MISCONF")
    assert b"aof_last_write_status:err" in client.run("INFO persistence")
    for _ in range(4):
        server.poll()
    disk.fails = lambda number, name: False
    server.poll()
    assert client.run("SET c 1") == b"+OK\r\n"
    assert start(appendonly="yes").digest() == server.digest()
    assert b"is valid" in check(folder)


@pytest.mark.parametrize("checksums", ["yes", "no"])
def test_a_partly_written_batch_is_completed_first(start, disk, folder, checksums):
    server = start(disk, appendonly="yes", aof_checksum=checksums)
    client = server.client()
    disk.fails = lambda number, name: name in ("write", "truncate")
    if disk.log.count("write") % 2:
        disk.log.append("write")
    client.run("SET b 1")
    size = increment(folder).stat().st_size
    assert size > 0
    server.poll()
    assert client.run("SET c 1").startswith(b"-MISCONF")
    assert increment(folder).stat().st_size >= size
    disk.fails = lambda number, name: False
    server.poll()
    assert client.run("SET c 1") == b"+OK\r\n"
    assert start(appendonly="yes", aof_checksum=checksums).digest() == server.digest()
    assert server.persistence.rewriter.rewrites == 0


@pytest.mark.external
def test_commands_logged_after_a_partly_written_batch_follow_it(start, server, disk, folder):
    disk.fails = lambda number, name: name in ("write", "truncate")
    if disk.log.count("write") % 2:
        disk.log.append("write")
    server.client().run("SET b 1")
    log = server.persistence.log
    log.append(0, [b"SET", b"expired", b"1"], None)
    server.poll()
    disk.fails = lambda number, name: False
    log.append(0, [b"DEL", b"expired"], None)
    server.poll()
    assert start(appendonly="yes").digest() == server.digest()
    assert b"is valid" in check(folder)


def test_after_a_failed_sync_writes_are_refused_until_new_files_are_synced(start, client, server, disk):
    client.run("SET a 1")
    disk.fails = lambda number, name: name == "sync"
    server.poll(2)
    assert client.run("SET b 1").startswith(b"-MISCONF Errors writing to the AOF file")
    server.wait_for_child()
    disk.fails = lambda number, name: False
    server.poll(0.1)
    assert client.run("SET b 1").startswith(b"-MISCONF")
    for _ in range(100):
        server.poll_and_wait(10)
    assert client.run("SET b 1") == b"+OK\r\n"
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.parametrize("kind", ["write", "sync"])
def test_appendfsync_always_stops_the_server_when_the_log_cannot_be_written(start, disk, kind):
    server = start(disk, appendonly="yes", appendfsync="always")
    client = server.client()
    assert client.run("SET a 1") == b"+OK\r\n"
    disk.fails = lambda number, name: name == kind
    assert client.run("SET a 2") == b""
    assert "when the AOF fsync policy is 'always'" in server.fatal
    server.persistence.stop(False)
    log = server.persistence.log
    log.close()
    assert client.received() == b""


def test_appendfsync_always_stops_the_server_when_the_previous_file_cannot_be_synced(start, disk):
    server = start(disk, appendonly="yes", appendfsync="always")
    server.keeps_threads = True
    client = server.client()
    assert client.run("SET a 1") == b""
    client.run("BGREWRITEAOF")
    disk.fails = lambda number, name: name == "sync"
    server.run_threads()
    assert "when the AOF fsync policy is 'always'" in server.fatal
    assert client.received() == b""


@pytest.mark.medium
def test_a_rewrite_started_before_a_failed_sync_does_not_allow_writes_again(start, client, server, disk):
    client.run("BGREWRITEAOF")
    assert client.run("SET a 1") == b"+OK\r\n"
    disk.fails = lambda number, name: name == "sync"
    server.advance(2)
    server.persistence.log.tick()
    disk.fails = lambda number, name: False
    while server.persistence.rewriter.rewrites == 0:
        server.persistence.poll()
    assert client.run("SET b 1").startswith(b"-MISCONF")
    server.wait_for_child()
    assert server.persistence.rewriter.rewrites == 2
    assert client.run("SET b 1") == b"+OK\r\n"
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.medium
def test_a_rewrite_is_retried_at_once_while_a_failed_sync_refuses_writes(client, server, disk):
    client.run("SET a 1")
    disk.fails = lambda number, name: name in ("sync", "write")
    server.poll(2)
    for _ in range(5):
        server.wait_for_child()
        server.poll(1)
    server.wait_for_child()
    disk.fails = lambda number, name: False
    server.poll_and_wait(0.1)
    assert client.run("SET b 1") == b"+OK\r\n"


def test_a_failed_stop_leaves_the_log_open(start, client, server, disk, tmp_path):
    (tmp_path / "dump.rdb").mkdir()
    assert not server.persistence.stop(True)
    assert client.run("SET a 1") == b"+OK\r\n"
    disk.fails = lambda number, name: name == "write"
    client.run("SET b 1")
    assert not server.persistence.stop(False)
    disk.fails = lambda number, name: False
    assert server.persistence.stop(False)
    assert start(appendonly="yes").digest() == server.digest()


def test_a_failed_sync_prevents_the_stop_until_the_log_is_rewritten(start, server, disk):
    server.client().run("SET a 1")
    disk.fails = lambda number, name: name == "sync"
    assert not server.persistence.stop(False)
    disk.fails = lambda number, name: False
    assert not server.persistence.stop(False)
    server.poll_and_wait()
    assert server.persistence.stop(False)
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.medium
def test_the_name_of_a_base_is_never_reused(start, client, server, disk, folder):
    """The manifest may be on the disk although syncing its directory failed."""
    client.run("INCR n")
    client.run("BGREWRITEAOF")
    client.run("INCR n")
    syncs = disk.log.count("sync folder")
    disk.fails = lambda number, name: name == "sync folder" and disk.log.count(name) == syncs + 2
    server.wait_for_child()
    assert not server.persistence.rewriter.last_ok
    disk.fails = lambda number, name: False
    client.run("INCR n")
    client.run("BGREWRITEAOF")
    client.run("INCR n")
    renames = disk.log.count("rename")
    # The base is in place, but the manifest that names it is not.
    disk.fails = lambda number, name: name == "rename" and disk.log.count(name) == renames + 2
    server.wait_for_child()
    disk.fails = lambda number, name: False
    assert start(appendonly="yes").client().run("GET n") == b"$1\r\n4\r\n"


@pytest.mark.slow
def test_a_log_cut_at_any_byte_loads_its_whole_records(start, client, server, folder):
    prefixes = [(increment(folder).stat().st_size, server.digest())]
    for line in ("SET a 1", "SET b 2", "DEL a"):
        client.run(line)
        prefixes.append((increment(folder).stat().st_size, server.digest()))
    client.run_all("MULTI", "SET a 5", "INCR a", "EXEC")
    prefixes.append((increment(folder).stat().st_size, server.digest()))
    text = increment(folder).read_bytes()
    for place in range(len(text) + 1):
        increment(folder).write_bytes(text[:place])
        again = start(appendonly="yes")
        # A batch is complete even when its checksum line is missing or incomplete.
        allowed = {digest for size, digest in prefixes if size - 60 <= place}
        best = [digest for size, digest in prefixes if size <= place][-1]
        assert again.digest() in allowed
        assert again.digest() == best or place + 60 >= min(size for size, _ in prefixes if size > place)
        if place % 7 == 0:
            again.client().run("SET after 1")
            assert start(appendonly="yes").digest() == again.digest()


def test_aof_load_corrupt_tail_max_size_allows_cutting_a_damaged_tail(start: Start, folder: Path) -> None:
    """Only up to the configured size, and never where a checksum proves damage to executed commands."""
    start(appendonly="yes").client().run("SET a 1")
    text = increment(folder).read_bytes()
    increment(folder).write_bytes(text + b"*x\r\n$3\r\nSET\r\n")
    for size in ("0", "12"):
        with pytest.raises(LoadError, match="Bad file format"):
            start(appendonly="yes", aof_load_corrupt_tail_max_size=size)
    server = start(appendonly="yes", aof_load_corrupt_tail_max_size="13")
    assert server.said("loaded anyway because aof-load-corrupt-tail-max-size allows it")
    assert increment(folder).read_bytes() == text
    assert server.client().run("GET a") == b"$1\r\n1\r\n"
    server.persistence.stop(False)
    damaged = increment(folder).read_bytes().replace(b"$1\r\na\r\n", b"$1\r\nb\r\n")
    increment(folder).write_bytes(damaged)
    with pytest.raises(LoadError, match="Checksum mismatch"):
        start(appendonly="yes", aof_load_corrupt_tail_max_size="1000")


@pytest.mark.slow
def test_flipped_bits_in_the_log_are_detected(start, server, folder):
    fill(server)
    server.persistence.stop(False)  # the last commands get their checksum only now
    digest = server.digest()
    text = increment(folder).read_bytes()
    found = 0
    for place in range(0, len(text), 5):
        increment(folder).write_bytes(text[:place] + bytes([text[place] ^ 1 << place % 8]) + text[place + 1 :])
        try:
            again = start(appendonly="yes")
        except LoadError as problem:
            assert "offset" in str(problem) and "incr.aof" in str(problem)
            found += 1
            continue
        assert again.digest() == digest
        for name in os.listdir(folder):
            if ".incr." in name and name != increment(folder).name:
                (folder / name).unlink()
    assert found > len(text) // 6


def test_a_log_with_an_unknown_command_or_a_damaged_base_is_refused(start: Start, folder: Path) -> None:
    start(appendonly="yes").client().run("SET a 1")
    good = increment(folder).read_bytes()
    increment(folder).write_bytes(good + encode_command([b"FOO", b"b"]))
    with pytest.raises(LoadError, match="Unknown command 'FOO'"):
        start(appendonly="yes")
    for words, reason in (
        ([b"XGROUP", b"FOO", b"b"], "Unknown command 'XGROUP'"),
        ([b"SET", b"b"], "Wrong number of arguments of 'SET'"),
    ):
        increment(folder).write_bytes(good + encode_command(words))
        with pytest.raises(LoadError, match=reason):
            start(appendonly="yes")
    increment(folder).write_bytes(good + encode_command([b"LPUSH", b"a", b"x"]))
    start(appendonly="yes")
    increment(folder).write_bytes(good)
    base = folder / "appendonly.aof.1.base.rdb"
    whole = base.read_bytes()
    base.write_bytes(whole[:-4])
    with pytest.raises(LoadError, match="base.rdb"):
        start(appendonly="yes")
    base.unlink()
    with pytest.raises(LoadError, match="not on the disk"):
        start(appendonly="yes")
    base.write_bytes(whole)
    manifest = folder / "appendonly.aof.manifest"
    text = manifest.read_bytes()
    manifest.write_bytes(b"nonsense\n")
    with pytest.raises(LoadError, match="Invalid AOF manifest"):
        start(appendonly="yes")
    manifest.unlink()
    with pytest.raises(LoadError, match="no manifest"):
        start(appendonly="yes")
    manifest.mkdir()
    with pytest.raises(LoadError, match="Is a directory"):
        start(appendonly="yes")
    manifest.rmdir()
    manifest.write_bytes(text)
    start(appendonly="yes")


@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.external
def test_a_rewritten_log_is_short_and_complete(start: Start, folder: Path, preamble: str) -> None:
    options = {"appendonly": "yes", "aof_use_rdb_preamble": preamble}
    server = start(**options)
    fill(server)
    client = server.client()
    for number in range(1000):
        client.run(f"SET counter {number}")
    client.run("RPUSH long " + "x" * 70000)
    assert client.run("BGREWRITEAOF") == b"+Background append only file rewriting started\r\n"
    assert client.run("BGREWRITEAOF").startswith(b"-ERR Background append only file rewriting already in progress")
    assert b"aof_rewrite_in_progress:1" in client.run("INFO persistence")
    client.run("SET meanwhile 1")
    server.wait_for_child()
    client.run("SET later 1")
    form = "rdb" if preamble == "yes" else "aof"
    names = sorted(os.listdir(folder))
    assert names == [f"appendonly.aof.2.base.{form}", "appendonly.aof.2.incr.aof", "appendonly.aof.manifest"]
    assert server.persistence.live.current_size() == sum(os.path.getsize(folder / name) for name in names[:2])
    assert b"is valid" in check(folder)
    again = start(**options)
    assert again.digest() == server.digest()
    assert again.client().run("SET more 1") == b"+OK\r\n"
    assert b"aof_rewrites:1" in client.run("INFO persistence")


def test_a_base_of_commands_contains_functions(start: Start, folder: Path) -> None:
    server = start(appendonly="yes", aof_use_rdb_preamble="no", aof_checksum="no")
    server.engine.scripting.functions = None
    server.persistence.snapshots.functions.load([b"#!lua name=l"])
    server.finish("BGREWRITEAOF")
    expected = release_line() + encode_command([b"FUNCTION", b"LOAD", b"#!lua name=l"])
    assert (folder / "appendonly.aof.2.base.aof").read_bytes() == expected


@pytest.mark.medium
def test_the_files_of_a_rewrite_are_synced_in_the_thread(start, client, server, disk, folder):
    server.keeps_threads = True
    client.run("SET a 1")
    disk.log.clear()
    assert client.run("BGREWRITEAOF") == b"+Background append only file rewriting started\r\n"
    assert client.run("BGREWRITEAOF").startswith(b"-ERR Background append only file rewriting already in progress")
    assert client.run("SET b 1") == b"+OK\r\n"
    assert "sync" not in disk.log and not (folder / "appendonly.aof.2.incr.aof").exists()
    server.run_threads()
    client.run("SET c 1")
    while not server.persistence.live.is_changing:
        server.persistence.poll()
    disk.log.clear()
    client.run("SET d 1")
    assert set(disk.log) == {"write"}
    server.run_threads()
    assert server.persistence.rewriter.rewrites == 1
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("when", [0, 1])
def test_stopping_and_turning_the_log_off_wait_for_the_files_of_a_rewrite(start, client, server, folder, when):
    server.keeps_threads = True
    client.run("SET a 1")
    client.run("BGREWRITEAOF")
    if when == 1:
        server.run_threads()
        while not server.persistence.live.is_changing:
            server.persistence.poll()
    client.run("SET b 1")
    if when == 0:
        client.run("CONFIG SET appendonly no")
    else:
        assert server.persistence.stop(False)
    assert not server.persistence.rewriter.is_running()
    server.run_threads()
    again = start(appendonly="yes")
    assert again.digest() == server.digest()
    known = (folder / "appendonly.aof.manifest").read_text()
    assert all(name in known or name.endswith("manifest") for name in os.listdir(folder))


@pytest.mark.medium
def test_a_base_started_without_a_log_is_not_used_for_a_new_log(start: Start) -> None:
    server = start()
    client = server.client()
    client.run("SET a 1")
    client.run("BGREWRITEAOF")
    client.run("SET b 1")
    assert client.run("CONFIG SET appendonly yes") == b"+OK\r\n"
    client.run("SET c 1")
    server.wait_for_child()
    assert start(appendonly="yes").digest() == server.digest()


def test_functions_and_writes_of_scripts_are_restored_from_the_log(start, client, server, folder):
    client.call(b"FUNCTION", b"LOAD", b"#!lua name=l\nredis.register_function('f', function() return 7 end)")
    client.call(b"FUNCTION", b"LOAD", b"#!lua name=m\nredis.register_function('g', function() return 8 end)")
    client.call(b"EVAL", b"redis.call('set', 'a', 1) redis.call('incr', 'a')", b"0")
    client.call(b"FUNCTION", b"DELETE", b"m")
    assert b"EVAL" not in increment(folder).read_bytes()
    again = start(appendonly="yes")
    assert again.digest() == server.digest()
    assert again.client().run("FCALL f 0") == b":7\r\n"
    assert again.client().run("FCALL g 0") == b"-ERR Function not found\r\n"
    again.finish("BGREWRITEAOF")
    assert start(appendonly="yes").client().run("FCALL f 0") == b":7\r\n"


@pytest.mark.slow
def test_a_failure_at_any_step_of_a_rewrite_loses_nothing(start, client, server, disk, folder):
    failing = 0
    while True:
        failing += 1
        client.run(f"SET round {failing}")
        disk.operations = 0
        disk.fails = only_the(failing)
        client.run("BGREWRITEAOF")
        client.run("SET between 1")
        server.wait_for_child()
        done = disk.operations < failing
        disk.fails = lambda number, name: False
        for _ in range(3):
            server.poll_and_wait(4000)
        client.run("SET after 1")
        server.poll(2)
        again = start(appendonly="yes")
        assert again.digest() == server.digest(), failing
        known = (folder / "appendonly.aof.manifest").read_text()
        assert all(name in known or name.endswith("manifest") for name in os.listdir(folder)), failing
        if done:
            break
    assert failing > 10


def test_no_rewrite_starts_between_the_stop_and_the_exit(start: Start) -> None:
    server = start(appendonly="yes", auto_aof_rewrite_min_size="1000")
    server.client().run("SET key " + "x" * 2000)
    assert server.persistence.stop(None)
    server.poll()
    assert not server.persistence.rewriter.is_running()


def with_history(manifest: Path, name: bytes) -> None:
    """Add a file to be deleted to the manifest."""
    found = parse_manifest(manifest.read_bytes())
    found.history.append(ManifestEntry(name, 1, HISTORY))
    manifest.write_bytes(found.format(True))


def test_an_unfinished_base_is_removed_when_the_log_is_turned_on(start: Start, folder: Path) -> None:
    folder.mkdir()
    left = folder / "temp-rewriteaof-bg-123.aof"
    left.write_bytes(b"x")
    assert start(appendonly="no").client().run("CONFIG SET appendonly yes") == b"+OK\r\n"
    assert not left.exists()


def test_files_of_an_interrupted_rewrite_are_removed(start: Start, folder: Path) -> None:
    start(appendonly="yes")
    strays = (
        "temp-rewriteaof-bg-123.aof",
        "appendonly.aof.9.base.rdb",
        "appendonly.aof.manifest.tmp",
    )
    for name in strays:
        (folder / name).write_bytes(b"x")
    (folder / "appendonly.aof.9.incr.aof").touch()
    (folder / "notes.txt").write_bytes(b"x")
    manifest = folder / "appendonly.aof.manifest"
    (folder / "old").write_bytes(b"x")
    with_history(manifest, b"old")
    server = start(appendonly="yes")
    assert server.said("Removed temp-rewriteaof-bg-123.aof")
    assert sorted(os.listdir(folder)) == [
        "appendonly.aof.1.base.rdb",
        "appendonly.aof.1.incr.aof",
        "appendonly.aof.manifest",
        "notes.txt",
    ]
    with_history(manifest, b"gone")
    start(appendonly="yes", aof_disable_auto_gc="yes").client().run("BGREWRITEAOF")
    assert b"gone" in manifest.read_bytes()


def test_files_unknown_to_a_manifest_without_a_checksum_are_kept(start, server, folder):
    """An incomplete manifest may have lost their names."""
    server.client().run("SET a 1")
    manifest = folder / "appendonly.aof.manifest"
    whole = manifest.read_bytes()
    manifest.write_bytes(b"file appendonly.aof.1.base.rdb seq 1 type b\n")
    start(appendonly="yes").client().run("SET b 1")
    manifest.write_bytes(whole)
    (folder / "appendonly.aof.2.incr.aof").unlink()
    assert start(appendonly="yes").client().run("GET a") == b"$1\r\n1\r\n"


@pytest.mark.parametrize("left", ["temp-rewriteaof-bg-1.aof", "appendonly.aof.manifest.tmp"])
def test_an_interrupted_first_start_is_repeated(start: Start, folder: Path, left: str) -> None:
    folder.mkdir()
    (folder / left).write_bytes(b"x")
    start(appendonly="yes").client().run("SET a 1")
    assert start(appendonly="yes").client().run("GET a") == b"$1\r\n1\r\n"
    assert left not in os.listdir(folder)


def test_a_single_log_file_of_an_older_version_is_loaded_and_replaced(
    start: Start, tmp_path: Path, folder: Path
) -> None:
    old = start()
    fill(old)
    old.client().run("SAVE")
    preamble = (tmp_path / "dump.rdb").read_bytes()
    (tmp_path / "appendonly.aof").write_bytes(preamble + encode_command([b"SET", b"tail", b"1"]))
    server = start(appendonly="yes")
    old.client().run("SET tail 1")
    assert server.digest() == old.digest()
    assert not (tmp_path / "appendonly.aof").exists()
    server.client().run("SET more 1")
    assert start(appendonly="yes").digest() == server.digest()
    (folder / "appendonly.aof.manifest").unlink()
    increment(folder).unlink()
    assert start(appendonly="yes").client().run("GET tail") == b"$1\r\n1\r\n"


@pytest.mark.medium
def test_config_set_appendonly_turns_the_log_on_and_off(start: Start, folder: Path) -> None:
    server = start()
    fill(server)
    client = server.client()
    assert client.run("CONFIG SET appendonly yes") == b"+OK\r\n"
    client.run("SET during 1")
    server.wait_for_child()
    client.run("SET after 1")
    assert start(appendonly="yes").digest() == server.digest()
    assert client.run("CONFIG SET appendonly no") == b"+OK\r\n"
    client.run("SET unlogged 1")
    assert start(appendonly="yes").client().run("EXISTS unlogged after") == b":1\r\n"
    client.run("BGSAVE")
    assert client.run("CONFIG SET appendonly yes") == b"+OK\r\n"
    assert server.persistence.rewriter.is_scheduled
    assert client.run("CONFIG SET appendonly no") == b"+OK\r\n"
    assert client.run("CONFIG SET appendonly yes") == b"+OK\r\n"
    server.wait_for_child()
    server.poll_and_wait()
    assert start(appendonly="yes").digest() == server.digest()
    assert server.persistence.stop(None)


def test_appendonly_stays_off_when_the_log_cannot_be_opened(start, disk):
    server = start(disk)
    disk.fails = lambda number, name: name == "open"
    assert server.client().run("CONFIG SET appendonly yes").startswith(b"-ERR CONFIG SET failed")
    assert server.client().run("CONFIG GET appendonly") == b"*2\r\n$10\r\nappendonly\r\n$2\r\nno\r\n"
    with pytest.raises(LoadError, match="No space left"):
        start(disk, appendonly="yes")


def test_bgrewriteaof_without_a_log_writes_a_base(start: Start, folder: Path) -> None:
    server = start()
    fill(server)
    server.finish("BGREWRITEAOF")
    assert start(appendonly="yes").digest() == server.digest()


def test_bgrewriteaof_in_a_transaction_is_scheduled(client, server):
    client.run_all("MULTI", "BGREWRITEAOF")
    assert client.run("EXEC") == b"*1\r\n+Background append only file rewriting scheduled\r\n"
    server.poll_and_wait()
    assert server.persistence.rewriter.rewrites == 1


def test_bgrewriteaof_is_refused_without_memory_for_a_child(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    server = start(appendonly="yes", forkless_policy="require-fork")
    monkeypatch.setattr("miniredis.persistence.writers.may_fork", lambda resident: False)
    assert server.client().run("BGREWRITEAOF").startswith(b"-ERR Can't execute an AOF background rewriting")


def test_stopping_writes_the_rest_of_the_log(start, client, server, disk):
    disk.fails = lambda number, name: name == "write"
    client.run("SET a 1")
    disk.fails = lambda number, name: False
    client.run("BGREWRITEAOF")
    assert server.persistence.stop(None)
    server.persistence.log.close()
    server.persistence.log.tick()
    assert start(appendonly="yes").digest() == server.digest()


def test_clients_get_loading_while_debug_loadaof_runs_a_slow_script(server, folder):
    client, other, engine = server.client(), server.client(), server.engine
    engine.time.monotonic_ns = partial(next, count(engine.time.monotonic_ns(), 10**9))
    with increment(folder).open("ab") as log:
        log.write(b"*3\r\n$4\r\nEVAL\r\n$22\r\nfor i=1,3000000 do end\r\n$1\r\n0\r\n")
    replies: list[bytes] = []
    engine.process.while_busy = lambda: engine.run_interlude(lambda: replies.append(other.run("PING")))
    assert client.run("DEBUG LOADAOF") == b"+OK\r\n"
    assert {reply.split()[0] for reply in replies} == {b"-LOADING"}
    assert other.run("PING") == b"+PONG\r\n"


def test_debug_loadaof_loads_the_log_again(start, client, server, folder):
    fill(server)
    before = server.digest()
    size = increment(folder).stat().st_size
    assert client.run("DEBUG LOADAOF") == b"+OK\r\n"
    assert server.digest() == before
    assert increment(folder).stat().st_size == size
    assert client.run("SET more 1") == b"+OK\r\n"
    assert start(appendonly="yes").digest() == server.digest()
    increment(folder).write_bytes(b"nonsense")
    assert client.run("DEBUG LOADAOF").startswith(b"-ERR Error trying to load the AOF files")
    client.run("CONFIG SET appendonly no")
    assert client.run("DEBUG LOADAOF").startswith(b"-ERR Error trying to load the AOF files")


def test_a_replica_hides_expired_keys_after_debug_loadaof(client, server):
    client.run("SET a 1 PX 1000")
    server.engine.role.is_replica = True
    assert client.run("DEBUG LOADAOF") == b"+OK\r\n"
    server.clock.advance(2)
    assert client.run("GET a") == b"$-1\r\n"


def test_an_expired_key_is_logged_as_one_deletion(client, server, folder):
    client.run("SET a 1 PX 100")
    server.advance(1)
    assert client.run("GET a") == b"$-1\r\n"
    assert increment(folder).read_bytes().count(b"DEL") == 1


@pytest.mark.medium
def test_a_changed_dir_applies_when_the_log_is_turned_on_again(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes", enable_protected_configs="yes")
    client = server.client()
    other = tmp_path / "other"
    other.mkdir()
    assert client.run(f"CONFIG SET dir {other}") == b"+OK\r\n"
    client.run("SET a 1")
    server.finish("BGREWRITEAOF")
    assert start(appendonly="yes").digest() == server.digest()
    client.run("CONFIG SET appendonly no")
    client.run("CONFIG SET appendonly yes")
    server.wait_for_child()
    assert DiskServer(other, appendonly="yes").load().digest() == server.digest()


def test_checksums_of_small_commands_add_at_most_5_percent(client, server, folder):
    plain = b"".join(encode_command([b"SET", b"k%d" % number, b"v"]) for number in range(2000))
    for number in range(2000):
        client.run(f"SET k{number} v")
        if number % 10 == 0:
            server.poll(1)  # a pause
    server.persistence.stop(False)
    text = increment(folder).read_bytes()
    assert len(text) <= len(plain) * 1.05
    assert text.count(b"#CRC64:") > 20


def test_a_log_file_can_be_sent_to_a_server_as_commands(server, folder):
    """As `redis-cli --pipe < FILE` does."""
    for number in range(200):
        server.client().run(f"SET k{number} v")
    server.persistence.stop(False)
    text = increment(folder).read_bytes()
    other = DiskServer(folder).client()
    other.send(text)
    replies = other.received()
    assert b"#CRC64:" in text and b"-ERR" not in replies
    assert other.run("DBSIZE") == b":200\r\n"


def test_a_pause_adds_a_checksum_to_the_end_of_the_log(client, server, folder):
    client.run("SET long " + "x" * 5000)
    client.run("SET short 1")
    assert not increment(folder).read_bytes().endswith(b"\r\n#CRC64:")
    server.poll(1)
    server.poll(1)
    assert b"#CRC64:" in increment(folder).read_bytes()[-60:]


def test_a_log_of_the_first_release_is_loaded_and_continued(start: Start, folder: Path) -> None:
    commands = [b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n", b"*2\r\n$4\r\nINCR\r\n$1\r\na\r\n"]
    start(appendonly="yes")
    increment(folder).write_bytes(b"".join(text + checksum_line(crc64(text), len(text)) for text in commands))
    server = start(appendonly="yes")
    assert server.client().run("INCR a") == b":3\r\n"
    server.persistence.stop(False)
    assert start(appendonly="yes").client().run("GET a") == b"$1\r\n3\r\n"
    damaged = increment(folder).read_bytes().replace(b"\r\na\r\n$1\r\n1", b"\r\na\r\n$1\r\n7")
    increment(folder).write_bytes(damaged)
    with pytest.raises(LoadError, match="Checksum mismatch"):
        start(appendonly="yes")
