"""Which files the start loads in every combination of them; no file is overwritten before it was loaded."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from miniredis.app.configuration.remembered import follow_folder
from miniredis.config.config import Config
from miniredis.data_folder.folder import PRIVATE_FOLDER
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, Start

LOG = {"appendonly": "yes"}


def stop(server: DiskServer, save: bool = True) -> None:
    assert server.persistence.stop(save)


def keys(server: DiskServer) -> list[bytes]:
    return sorted(server.client().run("KEYS *").split(b"\r\n")[2::2])


def run(start: Start, key: str, save: bool = True, **options: str) -> list[bytes]:
    """One session that writes `key`; returns the keys found at its start."""
    server = start(**options)
    found = keys(server)
    server.client().run(f"SET {key} 1")
    stop(server, save)
    return found


def kept(folder: Path) -> list[str]:
    return sorted(name for name in os.listdir(folder) if ".unread-" in name)


def test_a_snapshot_becomes_the_base_of_a_new_log(start: Start, tmp_path: Path):
    run(start, "a")
    assert run(start, "b", False, **LOG) == [b"a"]
    assert keys(start(**LOG)) == [b"a", b"b"]
    assert kept(tmp_path) == []


def test_writes_made_with_a_log_are_loaded_without_it(start: Start, tmp_path: Path):
    run(start, "a")
    run(start, "b", True, **LOG)
    assert run(start, "c") == [b"a", b"b"]
    assert run(start, "d", False, **LOG) == [b"a", b"b", b"c"]
    assert keys(start(**LOG)) == [b"a", b"b", b"c", b"d"]
    assert kept(tmp_path) == []


def test_the_log_is_loaded_when_there_is_no_snapshot_but_a_save_point(start: Start, tmp_path: Path):
    run(start, "a", False, **LOG)
    server = start()
    assert keys(server) == []  # without save points the server is a cache and loads no log
    assert server.said("It is not loaded, since appendonly is off, and stays as it is")
    server = start(save="3600 1")
    assert keys(server) == [b"a"]
    assert server.said("the append only file is loaded")
    assert b"rdb_changes_since_last_save:1" in server.client().run("INFO persistence")
    server.client().run("SET b 1")
    stop(server)
    assert keys(start()) == [b"a", b"b"]
    assert keys(start(**LOG)) == [b"a", b"b"]
    assert kept(tmp_path) == []


def test_a_log_newer_than_the_snapshot_is_kept_when_it_is_not_loaded(start: Start, tmp_path: Path):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)  # as after kill -9: only the log contains `b`
    server = start()
    assert keys(server) == [b"a"]
    assert server.said("may hold more than")
    server.client().run("SET c 1")
    stop(server)
    server = start(**LOG)
    assert keys(server) == [b"a", b"c"]
    assert server.said("appendonlydir.unread-1 now")
    assert [each.kind.name for each in server.engine.problems.listed()] == ["unread_log"]
    assert kept(tmp_path) == ["appendonlydir.unread-1"]
    stop(server, False)
    (tmp_path / "dump.rdb").unlink()
    (tmp_path / "appendonlydir").rename(tmp_path / "newer")
    (tmp_path / "appendonlydir.unread-1").rename(tmp_path / "appendonlydir")
    assert keys(start(**LOG)) == [b"a", b"b"]


def test_starts_that_forget_appendonly_and_write_nothing_do_not_hide_the_log(start: Start, tmp_path: Path):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)
    for _ in range(2):
        server = start(save="3600 1")
        assert keys(server) == [b"a"]
        assert server.persistence.stop(None)
    server = start(**LOG)
    assert (keys(server), kept(tmp_path), server.engine.problems.listed()) == ([b"a", b"b"], [], [])


@pytest.mark.parametrize("command", ["CONFIG SET appendonly yes", "BGREWRITEAOF"])
def test_a_running_server_that_sets_an_unread_log_aside_lists_that(start: Start, command: str):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)
    (server := start(save="3600 1")).client().run(command)
    server.wait_for_child()
    assert "unread_log" in server.client().run("INFO problems").decode()


def test_a_folder_of_open_loads_the_log_that_continues_a_snapshot_without_a_log(start: Start, tmp_path: Path):
    (tmp_path / PRIVATE_FOLDER).mkdir()
    run(start, "a", True)
    run(start, "b", False, **LOG)
    assert keys(start(save="3600 1")) == [b"a", b"b"]


def test_preloaded_data_is_saved_although_nothing_was_written(start: Start, tmp_path: Path):
    run(start, "a", True, **LOG)
    (tmp_path / "monday.rdb").write_bytes((tmp_path / "dump.rdb").read_bytes())
    run(start, "b", True, **LOG)
    assert start(save="3600 1", preload_file=f"rdb:{tmp_path}/monday.rdb").persistence.stop(None)
    assert keys(start(**LOG)) == [b"a"]


def test_a_backup_that_was_put_in_place_and_started_without_the_log_stays_the_newer_file(start: Start, tmp_path: Path):
    run(start, "a", True, **LOG)
    backup = (tmp_path / "dump.rdb").read_bytes()
    run(start, "b", True, **LOG)
    (tmp_path / "dump.rdb").write_bytes(backup)
    assert start(save="3600 1").persistence.stop(None)
    assert keys(start(**LOG)) == [b"a"]


@pytest.mark.parametrize("command", ["CONFIG SET appendonly yes", "BGREWRITEAOF"])
def test_a_log_that_was_not_loaded_is_kept_when_a_new_one_begins(start: Start, tmp_path: Path, command: str):
    run(start, "a", False, **LOG)
    (tmp_path / "appendonlydir").rename(tmp_path / "other")
    run(start, "b")
    (tmp_path / "other").rename(tmp_path / "appendonlydir")
    server = start()
    assert keys(server) == [b"b"]
    assert server.client().run(command).startswith(b"+")
    server.wait_for_child()
    assert kept(tmp_path) == ["appendonlydir.unread-1"]
    stop(server, False)
    assert keys(start(**LOG)) == [b"b"]


def test_log_files_without_a_manifest_are_kept_when_a_new_log_begins(start: Start, tmp_path: Path):
    run(start, "a", False, **LOG)
    (tmp_path / "appendonlydir" / "appendonly.aof.manifest").unlink()
    with pytest.raises(LoadError, match="no manifest to say what they are"):
        start(**LOG)
    with pytest.raises(LoadError, match="no manifest to say what they are"):
        start(save="3600 1")
    (tmp_path / "dump.rdb").write_bytes(b"REDIS0003\xfe\0\0\x01b\x011\xff")
    server = start()
    assert keys(server) == [b"b"]
    server.client().run("CONFIG SET appendonly yes")
    server.wait_for_child()
    assert kept(tmp_path) == ["appendonlydir.unread-1"]


def test_a_snapshot_of_another_server_is_kept_when_the_log_is_loaded(start: Start, tmp_path: Path):
    run(start, "a", False, **LOG)
    foreign = b"REDIS0003\xfe\0\0\x01b\x011\xff"
    (tmp_path / "dump.rdb").write_bytes(foreign)
    server = start(**LOG)
    assert keys(server) == [b"a"]
    assert server.said("dump.rdb is not loaded, since the append only file is")
    assert server.client().run("SAVE") == b"+OK\r\n"
    assert server.client().run("SAVE") == b"+OK\r\n"
    assert kept(tmp_path) == ["dump.rdb.unread-1"]
    assert (tmp_path / "dump.rdb.unread-1").read_bytes() == foreign


@pytest.mark.medium_after_first
@pytest.mark.parametrize("command", ["SAVE", "BGSAVE"])
def test_a_snapshot_copied_into_place_while_the_server_runs_is_kept(start: Start, tmp_path: Path, command: str):
    """The save at a stop used to overwrite a backup that was copied into place for the next start."""
    run(start, "a")
    server = start()
    backup = b"REDIS0003\xfe\0\0\x01b\x011\xff"
    (tmp_path / "dump.rdb").write_bytes(backup)
    server.client().run(command)
    server.wait_for_child()
    server.client().run(command)
    server.wait_for_child()
    assert [(tmp_path / name).read_bytes() for name in kept(tmp_path)] == [backup]
    assert keys(start()) == [b"a"]


def test_a_changed_dbfilename_overwrites_no_existing_file(start: Start, tmp_path: Path):
    run(start, "old", True, dbfilename="old.rdb")
    server = start(enable_protected_configs="yes")
    assert keys(server) == []
    server.client().run("SET a 1")
    server.client().run("CONFIG SET dbfilename old.rdb")
    stop(server)
    assert kept(tmp_path) == ["old.rdb.unread-1"]
    assert keys(start(dbfilename="old.rdb.unread-1")) == [b"old"]


def test_a_damaged_snapshot_stops_the_start_of_a_new_log(start: Start, tmp_path: Path):
    run(start, "a")
    path = tmp_path / "dump.rdb"
    whole = path.read_bytes()
    path.write_bytes(whole[:-12] + b"?" + whole[-11:])
    with pytest.raises(LoadError, match="dump.rdb"):
        start(**LOG)
    assert os.listdir(tmp_path / "appendonlydir") == []
    path.write_bytes(whole + b"bytes behind the end")
    assert run(start, "b", False, **LOG) == [b"a"]
    assert keys(start(**LOG)) == [b"a", b"b"]


def test_expired_keys_of_a_snapshot_do_not_return_in_a_new_log(start, server):
    """INCR of a key that the base still contains must not continue from its old value."""
    client = server.client()
    client.run("SET n 5 PX 1000")
    client.run("SET a 1")
    stop(server)
    server = DiskServer(server.folder, None, **LOG)
    server.advance(10)
    server.load()
    assert server.client().run("INCR n") == b":1\r\n"
    assert server.client().run("PERSIST n") == b":0\r\n"
    stop(server, False)
    assert start(**LOG).client().run("GET n") == b"$1\r\n1\r\n"


def test_a_crash_while_the_log_is_turned_on_falls_back_to_the_snapshot(start, server):
    server.client().run("SET a 1")
    stop(server)
    server = start()
    server.client().run("CONFIG SET appendonly yes")
    server.persistence.rewriter.cancel()
    assert keys(start(**LOG)) == [b"a"]


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, b"20 9000000 60 yes"),
        ({"databases": "16", "hot-memory": "0", "aof-history-seconds": "0"}, b"16 0 0 no"),
        ({"appendonly": "no"}, b"20 0 60 no"),
    ],
)
def test_a_server_takes_the_remembered_settings_that_it_was_not_given(tmp_path: Path, given, expected) -> None:
    (tmp_path / ".miniredis").mkdir()
    path, config = tmp_path / ".miniredis/settings.json", Config()
    path.write_text('{"databases": [["20"]], "hot-memory": [["9m"]], "aof-history-seconds": [["60"]], "port": [["1"]]}')
    for name, value in {"dir": str(tmp_path), **given}.items():
        config.assign(name, value.encode())
    follow_folder(config)
    assert b" ".join(map(config.render, ["databases", "hot-memory", "aof-history-seconds", "appendonly"])) == expected
    assert config.is_default("port")
    path.write_text("{")
    assert "is damaged" in dict(follow_folder(config))["warning"]
