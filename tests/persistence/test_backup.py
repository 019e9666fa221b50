"""BACKUP: a server started from the backup has the data of the seal, whatever happened to the server's own files."""

import os
import shutil
from pathlib import Path

import pytest

from miniredis.persistence.loading import LoadError
from persistence.harness import DiskClient, DiskServer, FaultyDisk, Start, fill

from oracle.grammar import parse

OK = b"+OK\r\n"


def status(client: DiskClient) -> dict[bytes, bytes]:
    flat = parse(client.run("BACKUP STATUS"))
    assert isinstance(flat, list)
    return dict(zip(flat[::2], flat[1::2], strict=True))


def files(client: DiskClient) -> list[str]:
    paths = parse(client.run("BACKUP LIST"))
    assert isinstance(paths, list)
    return [os.path.basename(path.decode()) for path in paths]


def restored(folder: Path, tmp_path: Path) -> DiskServer:
    """A server started from a copy of the backup."""
    home = tmp_path / "restored"
    shutil.copytree(folder, home / "appendonlydir")
    return DiskServer(home, appendonly="yes").load()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("appendonly", ["yes", "no"])
@pytest.mark.parametrize("policy", ["always", "everysec"])
def test_a_backup_contains_everything_written_before_its_seal(
    start: Start, tmp_path: Path, appendonly: str, policy: str
) -> None:
    server = start(appendonly=appendonly, appendfsync=policy)
    fill(server)
    client = server.client()
    assert client.run("BACKUP START") == OK
    assert status(client)[b"state"] == b"snapshotting" and files(client) == []
    client.run("SET during 1")
    server.wait_for_child()
    assert status(client)[b"state"] == b"incrementing"
    assert files(client) == ["appendonly.aof.1.base.rdb"]
    client.run_all("MULTI", "INCR during", "SADD more a", "EXEC", "DEL list")
    if appendonly == "yes":
        server.finish("BGREWRITEAOF")
    digest = server.digest()
    assert client.run("BACKUP SEAL") == OK
    client.run("SET after 1")
    shown = status(client)
    assert shown[b"state"] == b"sealed" and int(shown[b"end_time"]) >= int(shown[b"start_time"]) > 0
    assert files(client) == ["appendonly.aof.1.base.rdb", "appendonly.aof.1.incr.aof", "appendonly.aof.manifest"]
    assert restored(tmp_path / "backupdir", tmp_path).digest() == digest
    assert client.run("BACKUP CLEANUP") == OK
    assert os.listdir(tmp_path / "backupdir") == []
    assert status(client) == {b"state": b"idle", b"error": b"", b"start_time": b"0", b"end_time": b"0"}


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_preload_file_loads_the_named_files_at_the_start(start: Start, tmp_path: Path, appendonly: str) -> None:
    server = start(appendonly="yes")
    fill(server)
    client = server.client()
    server.finish("BACKUP START")
    client.run("SET late 1")
    digest = server.digest()
    client.run("BACKUP SEAL")
    client.run("SAVE")
    client.run("SET newer 1")
    assert server.persistence.log.flush()
    paths = {"aof": tmp_path / "backupdir" / "appendonly.aof.manifest", "rdb": tmp_path / "dump.rdb"}
    for kind, path in paths.items():
        before = sorted((each.name, each.read_bytes()) for each in path.parent.iterdir() if each.is_file())
        again = start(appendonly=appendonly, preload_file=f"{kind}:{path}")
        assert again.digest() == digest
        again.client().run("SET written 1")
        assert sorted((each.name, each.read_bytes()) for each in path.parent.iterdir() if each.is_file()) == before
    if appendonly == "yes":
        assert again.persistence.log.flush()
        assert start(appendonly="yes").digest() == again.digest()
        kept = tmp_path / "appendonlydir.unread-1"
        assert b"newer" in (kept / "appendonly.aof.1.incr.aof").read_bytes()


@pytest.mark.parametrize("value", ["rdb:", "x:y", "dump.rdb", "rdb:/nosuch", "aof:{folder}", "aof:{folder}/bad"])
def test_an_invalid_preload_file_stops_the_start(start: Start, tmp_path: Path, value: str) -> None:
    (tmp_path / "bad").write_bytes(b"file\n")
    with pytest.raises(LoadError):
        start(preload_file=value.format(folder=tmp_path))


@pytest.mark.medium
def test_a_backup_waits_for_another_child_process(client, server):
    client.run("SET a 1")
    client.run("BGSAVE")
    assert client.run("BACKUP START") == OK
    assert status(client)[b"state"] == b"pending"
    assert b"backup_in_progress:1" in client.run("INFO persistence")
    server.wait_for_child()
    server.poll_and_wait()
    assert status(client)[b"state"] == b"incrementing"


def test_a_backup_contains_a_transaction_once(client, server, tmp_path):
    client.run_all("MULTI", "INCR a", "BACKUP START", "INCR a", "EXEC")
    server.poll_and_wait()
    client.run("BACKUP SEAL")
    assert restored(tmp_path / "backupdir", tmp_path).connect().call(b"GET", b"a") == b"$1\r\n2\r\n"


def test_backup_abort_removes_the_files(client, server, tmp_path):
    assert client.run("BACKUP ABORT") == b"-ERR No backup to abort: its state is idle\r\n"
    assert client.run("BACKUP SEAL") == b"-ERR No backup to seal: its state is idle\r\n"
    assert client.run("BACKUP CLEANUP") == b"-ERR No backup to clean up: its state is idle\r\n"
    client.run("BACKUP START")
    assert client.run("BACKUP START") == b"-ERR A backup is already in progress\r\n"
    assert client.run("BACKUP ABORT") == OK
    shown = status(client)
    assert (shown[b"state"], shown[b"error"]) == (b"failed", b"Aborted by the user")
    assert os.listdir(tmp_path / "backupdir") == [] and not server.engine.delivery.log_sinks
    assert client.run("BACKUP START") == OK
    server.wait_for_child()
    assert status(client)[b"error"] == b""


def test_a_backup_can_be_cleaned_up_right_after_its_failure(start: Start, tmp_path: Path) -> None:
    client = (server := start()).client()
    server.finish("BACKUP START")
    next(tmp_path.glob("backupdir/*.incr.aof")).unlink()
    server.keeps_threads = True
    assert client.run("BACKUP SEAL").startswith(b"-ERR Can't seal")
    reply = client.run("BACKUP CLEANUP")
    server.run_threads()
    assert reply + client.received() == OK and status(client)[b"state"] == b"idle"


def test_a_backup_is_refused_in_a_directory_with_other_files(start: Start, tmp_path: Path) -> None:
    (tmp_path / "backupdir").mkdir()
    (tmp_path / "backupdir" / "other").write_text("mine")
    client = start().client()
    assert client.run("BACKUP START").startswith(b"-ERR The backup directory is not empty")
    assert status(client)[b"state"] == b"idle"


def test_a_full_disk_fails_the_backup_and_not_the_server(start, disk, tmp_path):
    server = start(disk, appendfsync="always")
    client = server.client()
    server.finish("BACKUP START")
    disk.fails = lambda number, name: name == "write"
    assert client.run("SET a 1") == OK
    server.poll()
    assert status(client)[b"state"] == b"failed" and b"space" in status(client)[b"error"]
    assert client.run("SET a 2") == OK and not server.fatal


def test_backup_sealed_ttl_deletes_a_sealed_backup(start: Start, tmp_path: Path) -> None:
    server = start(backup_sealed_ttl="10")
    client = server.client()
    server.finish("BACKUP START")
    client.run("BACKUP SEAL")
    assert client.run("BACKUP START") == b"-ERR A sealed backup exists, use BACKUP CLEANUP first\r\n"
    server.poll(5)
    assert status(client)[b"state"] == b"sealed"
    server.poll(6)
    assert status(client)[b"state"] == b"idle" and os.listdir(tmp_path / "backupdir") == []


def test_stopping_the_server_removes_an_unfinished_backup(server, tmp_path):
    server.client().run("BACKUP START")
    assert server.persistence.stop(False)
    assert os.listdir(tmp_path / "backupdir") == []


@pytest.mark.parametrize("failing", ["write", "sync", "rename"])
def test_a_backup_whose_seal_meets_a_disk_error_has_failed(start, tmp_path, failing):
    client = (server := start(disk := FaultyDisk(), forkless_policy="prefer-forkless")).client()
    server.finish("BACKUP START")
    assert client.run("BACKUP CLEANUP").startswith(b"-ERR")
    disk.fails = lambda number, name: name == failing
    client.run("SET a 1")
    assert client.run("BACKUP SEAL").startswith(b"-ERR")
    disk.fails = lambda number, name: False
    assert b"failed" in client.run("BACKUP STATUS") and client.run("BACKUP CLEANUP") == OK
    assert failing == "rename" or os.listdir(tmp_path / "backupdir") == []


@pytest.mark.parametrize("failing", ["open", "sync", "fork"])
def test_a_backup_without_a_base_fails_and_leaves_no_file(start, tmp_path, monkeypatch, failing):
    monkeypatch.setattr("miniredis.persistence.writers.may_fork", lambda resident: False)
    server = start(disk := FaultyDisk(), forkless_policy="require-fork" if failing == "fork" else "prefer-forkless")
    disk.fails = lambda number, name: name == failing
    reply = (client := server.client()).run("BACKUP START")
    server.wait_for_child()
    assert reply.startswith(b"-ERR") or b"failed" in client.run("BACKUP STATUS")
    assert not [*tmp_path.glob("backupdir/*")]


def test_a_backup_is_sealed_within_a_transaction(start):
    client = (server := start(forkless_policy="prefer-forkless")).client()
    server.finish("BACKUP START")
    client.run_all("INCR n", "MULTI", "BACKUP SEAL", "BACKUP STATUS")
    assert b"sealed" in client.run("EXEC")
    assert client.run("BACKUP ABORT").startswith(b"-ERR")
    assert start(appendonly="yes", appenddirname="backupdir").client().run("GET n") == b"$1\r\n1\r\n"
