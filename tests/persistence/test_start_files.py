"""Which files the start loads in every combination of them; no file is overwritten before it was loaded."""

import os
import shutil
from functools import partial
from pathlib import Path

import pytest

from miniredis.app.configuration.remembered import follow_folder
from miniredis.config.config import Config
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, Start, follow_remedy

LOG = {"appendonly": "yes"}
DEFAULTS = {"appendonly": None, "save": None}
OF_REDIS = b"REDIS0003\xfe\0\0\x01b\x011\xff"


def stop(server: DiskServer, save: bool = True) -> None:
    assert server.persistence.stop(save)


def keys(server: DiskServer) -> list[bytes]:
    return sorted(server.client().run("KEYS *").split(b"\r\n")[2::2])


def run(start: Start, key: str, saves: bool = True, **options: str) -> list[bytes]:
    """One session that writes `key`; returns the keys found at its start."""
    server = start(**options)
    found = keys(server)
    server.client().run(f"SET {key} 1")
    stop(server, saves)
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


@pytest.mark.parametrize("options", [DEFAULTS, LOG, {"save": "3600 1"}, {}], ids=str)
def test_a_log_that_is_newer_than_its_snapshot_is_loaded_with_any_setting(start: Start, tmp_path: Path, options):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)  # as after kill -9: only the log contains `b`
    assert run(start, "c", **options) == [b"a", b"b"]
    assert (keys(start(**DEFAULTS)), kept(tmp_path)) == ([b"a", b"b", b"c"], [])


def restore_older_backup(start: Start, folder: Path) -> None:
    run(start, "a", True, **LOG)
    backup = (folder / "dump.rdb").read_bytes()
    run(start, "b", True, **LOG)
    (folder / "dump.rdb").write_bytes(backup)


def restore_same_bytes(start: Start, folder: Path) -> None:
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)
    os.utime(folder / "dump.rdb", (1, 1))


def restore_same_bytes_and_time(start: Start, folder: Path) -> None:
    run(start, "a", True, **LOG)
    shutil.copy2(folder / "dump.rdb", folder / "monday")
    run(start, "b", False, **LOG)
    change_status(folder / "dump.rdb", lambda: shutil.copy2(folder / "monday", folder / "dump.rdb"))


def change_status(path: Path, change) -> None:
    """The clock of a file system is coarse."""
    before = path.stat().st_ctime_ns
    while path.stat().st_ctime_ns == before:
        change()


def restore_first_snapshot(start: Start, folder: Path) -> None:
    """The server has never saved."""
    run(start, "a")
    (folder / "dump.rdb").rename(folder / "monday.rdb")
    server = start(**LOG)
    server.client().run("MSET a 1 b 1")
    stop(server, False)
    (folder / "monday.rdb").rename(folder / "dump.rdb")


def restore_under_a_running_server(start: Start, folder: Path) -> None:
    run(start, "a", True, **LOG)
    backup = (folder / "dump.rdb").read_bytes()
    (server := start(**DEFAULTS)).client().run("SET b 1")
    server.client().run("SAVE")
    (folder / "dump.rdb").write_bytes(backup)
    assert server.persistence.stop(None)


@pytest.mark.parametrize("options", [DEFAULTS, LOG], ids=str)
@pytest.mark.parametrize(("effect", "found"), [("load dump.rdb", [b"a"]), ("load the append-only", [b"a", b"b"])])
@pytest.mark.parametrize(
    "restore",
    [
        *(restore_older_backup, restore_same_bytes, restore_same_bytes_and_time),
        *(restore_first_snapshot, restore_under_a_running_server),
    ],
)
def test_a_backup_beside_the_log_is_refused_until_one_is_chosen(start, tmp_path, restore, effect, found, options):
    (tmp_path / "appendonlydir.old").mkdir()  # of an earlier restore
    restore(start, tmp_path)
    for _ in range(2):
        with pytest.raises(LoadError, match="may be a restored backup") as refusal:
            start(**options)
    follow_remedy(refusal.value, effect)
    assert run(start, "c", False, **options) == found
    assert keys(start(**options)) == [*found, b"c"]


def test_a_copy_of_a_killed_servers_folder_is_no_restored_backup(start: Start, tmp_path: Path, tmp_path_factory):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)
    copy = shutil.copytree(tmp_path, tmp_path_factory.mktemp("copy") / "data")
    for path in copy.rglob("*"):
        os.utime(path, (1, 1))
    server = DiskServer(copy, None, **DEFAULTS).load()
    assert (keys(server), server.said("is not loaded")) == ([b"a", b"b"], False)


def test_other_rights_make_no_restored_backup(start: Start, tmp_path: Path):
    run(start, "a", True, **LOG)
    (server := start(**LOG)).client().run("SET b 1")
    change_status(tmp_path / "dump.rdb", lambda: (tmp_path / "dump.rdb").chmod(0o640))
    server.poll(1)
    assert run(start, "c", False, **LOG) == [b"a", b"b"]
    for path in tmp_path.rglob("*.rdb"):  # as chmod -R
        change_status(path, partial(path.chmod, 0o600))
    assert keys(start(**LOG)) == [b"a", b"b", b"c"]


@pytest.mark.parametrize("options", [LOG, {"save": "3600 1"}], ids=str)
def test_no_setting_serves_an_older_snapshot_that_has_only_a_new_mode(start: Start, tmp_path: Path, options):
    run(start, "a", True, **LOG)
    run(start, "b", False, **LOG)
    change_status(tmp_path / "dump.rdb", lambda: (tmp_path / "dump.rdb").chmod(0o640))
    with pytest.raises(LoadError, match="has been touched") as refusal:
        start(**options)
    follow_remedy(refusal.value)  # the first one loses nothing
    assert keys(start(**options)) == [b"a", b"b"]


def test_a_snapshot_under_another_name_does_not_make_the_first_one_a_backup(start: Start):
    server = start(**LOG, enable_protected_configs="yes")
    for command in ("SET a 1", "SAVE", "SET b 1", "CONFIG SET dbfilename monday.rdb", "SAVE", "SET c 1"):
        assert server.client().run(command) == b"+OK\r\n"
    stop(server, False)
    assert keys(start(**LOG)) == [b"a", b"b", b"c"]


def test_a_kill_just_after_a_snapshot_needs_no_operator(start: Start):
    run(start, "a", True, **LOG)
    (server := start(**LOG)).client().run("BGSAVE")
    server.client().run("SET b 1")
    assert server.persistence.snapshots.child.wait()  # the server has not heard of its end
    server.persistence.snapshots.child = None
    assert keys(start(**LOG)) == [b"a", b"b"]


@pytest.mark.parametrize(("effect", "found"), [("load dump.rdb", [b"a", b"b"]), ("accepts", [b"a"])])
def test_a_log_that_ends_before_its_snapshot_is_refused(start: Start, tmp_path: Path, effect, found):
    (server := start(**LOG)).client().run("SET a 1")
    size = server.persistence.log.size
    server.client().run("SET b 1")
    server.client().run("SAVE")
    os.truncate(server.persistence.log.path, size)  # after a kill, so the manifest has no size
    with pytest.raises(LoadError, match="dump.rdb has writes that are missing") as refusal:
        start(**LOG)
    follow_remedy(refusal.value, effect)
    assert run(start, "c", False, **LOG) == found
    assert keys(start(**LOG)) == [*found, b"c"]


@pytest.mark.parametrize("left", ["appendonly.aof.snapshot", "appendonly.aof.1-0123abcd.seg.aof.keys"])
def test_the_remains_of_a_log_are_refused(start: Start, tmp_path: Path, left: str):
    (tmp_path / "appendonlydir").mkdir()
    (tmp_path / "appendonlydir" / left).write_bytes(b"x")
    with pytest.raises(LoadError, match="but no manifest") as refusal:
        start(**DEFAULTS)
    follow_remedy(refusal.value)
    assert keys(start(**DEFAULTS)) == []


@pytest.mark.parametrize("is_single", [False, True])
@pytest.mark.parametrize(
    ("choice", "found"), [("yes", [b"a"]), ("no", [b"b"]), ("load dump.rdb", [b"b"]), ("load the append", [b"a"])]
)
def test_the_default_does_not_choose_between_the_files_of_redis(start, tmp_path, is_single, choice, found):
    (tmp_path / "dump.rdb").write_bytes(OF_REDIS)
    log = tmp_path / ("appendonly.aof" if is_single else "appendonlydir/appendonly.aof.1.incr.aof")
    log.parent.mkdir(exist_ok=True)
    log.write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")
    if not is_single:
        log.with_name("appendonly.aof.manifest").write_text(f"file {log.name} seq 1 type i\n")
    with pytest.raises(LoadError, match="Nothing tells whether") as refusal:
        start(**DEFAULTS)
    if choice in ("yes", "no"):
        assert run(start, "c", choice == "no", appendonly=choice) == found
    else:
        follow_remedy(refusal.value, choice)
        assert run(start, "c", False, **DEFAULTS) == found
    if not (is_single and choice == "no"):
        assert keys(start(**DEFAULTS)) == [*found, b"c"]


def test_a_stop_completes_a_first_base_that_the_user_has_not_asked_for(start: Start):
    (server := start(**DEFAULTS)).client().run("SET a 1")
    for replaced in server.engine.storage.on_data_replaced:  # as after a full synchronisation
        replaced([])
    assert server.persistence.live.is_writing_first_base() and server.persistence.stop(False)
    assert keys(start(**DEFAULTS)) == [b"a"]


@pytest.mark.parametrize("command", ["CONFIG SET appendonly yes", "BGREWRITEAOF"])
def test_a_running_server_that_sets_an_unread_log_aside_lists_that(start: Start, tmp_path: Path, command: str):
    restore_older_backup(start, tmp_path)
    (server := start(save="3600 1")).client().run(command)
    server.wait_for_child()
    assert "unread_log" in server.client().run("INFO problems").decode()


def test_a_log_that_continues_a_snapshot_of_a_server_without_a_log_is_loaded(start: Start):
    run(start, "a", True)
    run(start, "b", False, **LOG)
    assert keys(start(save="3600 1")) == [b"a", b"b"]


def test_a_snapshot_of_redis_is_kept_when_its_log_is_loaded(start: Start, tmp_path: Path):
    (tmp_path / "appendonly.aof").write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")
    (tmp_path / "dump.rdb").write_bytes(OF_REDIS)
    server = start(**LOG)
    assert keys(server) == [b"a"]
    assert server.said("dump.rdb is not loaded, since the append only file is")
    assert server.client().run("SAVE") == server.client().run("SAVE") == b"+OK\r\n"
    assert [(tmp_path / name).read_bytes() for name in kept(tmp_path)] == [OF_REDIS]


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
        ({"databases": "16", "hot-memory": "0", "aof-history-seconds": "0"}, b"16 0 0 yes"),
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
