"""What a folder of `miniredis.open` does without being told: it remembers, shrinks, recovers, and keeps no password."""

import json
import os
import shutil
import signal
import threading
import time
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

import miniredis
from embedded.processes import eventually, kill_server, server_pid
from miniredis.app.folder_server import succession
from miniredis.app.folder_server.succession import may_start
from miniredis.app.shell.main import main as shell
from miniredis.data_folder.folder import Folder
from miniredis.embedded.channel import Launch
from miniredis.embedded.membership import Membership
from miniredis.persistence.history.restore import main as restore


def stored(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


@pytest.mark.medium
def test_keywords_that_shape_the_data_are_remembered_until_others_are_given(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, databases=32, appendfilename="my.aof", maxmemory="1gb", hz=20) as db:
        db.client(db=20).set("key", 1)
        miniredis.open(tmp_path, maxmemory_policy="allkeys-lru").close()
    with pytest.raises(miniredis.OpenError):
        miniredis.open(tmp_path, databases=2)
    with miniredis.open(tmp_path, maxmemory=0) as db:
        assert db.client(db=20).get("key") == b"1"
        found = db.client().config_get("appendfilename", "maxmemory", "maxmemory-policy", "hz")
    assert found == {"appendfilename": "my.aof", "maxmemory": "0", "maxmemory-policy": "noeviction", "hz": "10"}


@pytest.mark.medium
def test_a_flush_by_a_program_without_keywords_can_be_undone(tmp_path: Path) -> None:
    folder = tmp_path / "data"
    with miniredis.open(folder, aof_history_seconds=1000, aof_history_dir=tmp_path / "far") as db:
        db.client().mset({"key": 1, "large": os.urandom(3_000_000)})  # the close after the flush then rewrites the log
    with miniredis.open(folder) as db:
        assert db.client().config_get("aof-history-dir") == {"aof-history-dir": ""}
        db.client().flushall()
    assert restore([str(folder), "--before-flush", str(tmp_path / "earlier")]) == 0
    with miniredis.open(tmp_path / "earlier") as db:
        assert db.client().get("key") == b"1"


@pytest.mark.parametrize("text", ['{"databases": [["3', '{"databases": 3}', '{"databases": [["many"]]}', "[]", ""])
def test_damaged_settings_are_named(tmp_path: Path, text: str) -> None:
    from miniredis.app.folder_server.settings import Unusable, remembered

    folder = Folder(str(tmp_path))
    folder.create()
    folder.write("settings.json", text)
    with pytest.raises(Unusable, match=r"settings\.json is damaged"):
        remembered(folder)
    folder.write("settings.json", '{"databases": [["3"]], "loadmodule": [["other"]]}')
    assert remembered(folder) == {"databases": [["3"]], "open-only": [["databases"]]}


def test_torn_settings_or_a_flipped_bit_never_give_other_values(tmp_path: Path) -> None:
    from miniredis.app.folder_server.settings import Settings, Unusable, remembered

    folder, wanted = Folder(str(tmp_path)), {"maxmemory": [["9000000"]], "appendfilename": [["my.aof"]]}
    folder.create()
    Settings(folder, Launch(wanted)).keep()
    assert remembered(folder) == wanted
    path = Path(folder.file("settings.json"))
    whole = path.read_bytes()
    for at in range(len(whole)):
        for damaged in (whole[:at], whole[:at] + bytes([whole[at] ^ 1 << at % 8]) + whole[at + 1 :]):
            path.write_bytes(damaged)
            with suppress(Unusable):
                assert remembered(folder) == wanted


def test_the_limit_of_an_earlier_release_is_read_without_its_policy(tmp_path: Path) -> None:
    from miniredis.app.folder_server.settings import remembered

    (folder := Folder(str(tmp_path))).create()
    limits = {"hot-memory": [["2mb"]], "maxmemory": [["needs miniredis 0.7"]], "maxmemory-with-hot-memory": [["20mb"]]}
    folder.write("settings.json", json.dumps({**limits, "maxmemory-policy": [["allkeys-lru"]]}))
    assert remembered(folder) == {"hot-memory": [["2mb"]], "maxmemory": [["20mb"]]}


@pytest.mark.medium
def test_deleted_data_leaves_the_disk_at_the_last_close(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        db.client().mset({"kept": "value", "large": os.urandom(2_000_000)})
    bases = list(tmp_path.glob("appendonlydir/*.base.*"))
    with miniredis.open(tmp_path) as db:
        db.client().set("kept", "changed")
    assert list(tmp_path.glob("appendonlydir/*.base.*")) == bases, "there was nothing to gain"
    with miniredis.open(tmp_path) as db:
        db.client().delete("large")
    assert len(stored(tmp_path)) < 100_000
    assert b"kept" in (tmp_path / "dump.rdb").read_bytes()


@pytest.mark.medium
def test_passwords_outlast_their_giver_and_the_server_but_are_in_no_file(tmp_path: Path) -> None:
    first = miniredis.open(tmp_path, requirepass="sesame-1", user=["ann", "on", ">sesame-2", "+ping"])
    with miniredis.open(tmp_path) as db:
        first.close()
        url = db.url
        kill_server(db)
        assert db.client().config_get("requirepass") == {"requirepass": "sesame-1"}
        assert db.client().acl_users() == ["ann", "default"]
        assert db.url == url
        assert b"sesame" not in stored(tmp_path)


def test_a_newcomer_leaves_the_restart_to_those_who_know_the_passwords(tmp_path: Path) -> None:
    given = [{"hz": [["1"]]}, {"requirepass": [["right"]]}, {"requirepass": [["wrong"]]}]
    with miniredis.open(tmp_path / "data", requirepass="right"):
        folder = Folder(str(tmp_path / "data"))
        assert [may_start(folder, knows_secrets) for knows_secrets in (False, True)] == [False, True]
        assert [may_start(folder, knows_secrets=False, given=each) for each in given] == [False, True, False]


def test_a_newcomer_without_the_passwords_is_told_that_they_are_missing(tmp_path, monkeypatch):
    folder = Folder(str(tmp_path))
    folder.create()
    folder.keep_keywords({"withheld": [["requirepass"], ["check"]]})
    monkeypatch.setattr(succession, "FIRST_CHOICE_ATTEMPTS", 1)
    monkeypatch.setattr(Folder, "has_users", lambda folder: True)
    with pytest.raises(OSError, match="give the same passwords"):
        succession.succeed(folder, Mock(outside=None, knows_secrets=False, directives={}))


@pytest.mark.parametrize(
    "tail",
    [bytes(5000), b"*3\r\n$3\r\nSET\r\n$4\r\nto" + bytes(5000), b"*3\r\n$3\r\nSE"],
    ids=["zeros", "both", "torn"],
)
@pytest.mark.medium
def test_a_copy_of_an_open_folder_opens_even_as_a_power_cut_leaves_it(
    shared: miniredis.Database, tmp_path: Path, tail: bytes
) -> None:
    shared.client().set("key", len(tail))
    copy = shutil.copytree(shared.path, tmp_path / "copy")
    with next(copy.glob("appendonlydir/*.incr.aof")).open("ab") as log:
        log.write(tail)
    for name in ("appendonlydir/appendonly.aof.manifest.tmp", "appendonlydir/appendonly.aof.lock", "temp-1.rdb"):
        (copy / name).write_bytes(b"file append" + bytes(50))
    for name in ("keywords.json", "settings.json.tmp", "users.lock", "server.lock", "purpose", "unsaved"):
        (copy / ".miniredis" / name).write_bytes(bytes(50))
    with miniredis.open(copy) as db:
        assert db.url != shared.url
        assert db.client().getset("key", "later") == b"%d" % len(tail)


@pytest.mark.medium
def test_a_failed_last_save_is_reported_to_the_one_who_closes(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    db = miniredis.open(tmp_path / "a")
    db.client().set("key", 1)
    (tmp_path / "a" / f"temp-{db.client().info()['process_id']}.rdb").mkdir()
    db.client().set("key", 2)
    with pytest.raises(OSError, match=r"last save of .* failed: .* the append-only file has all data"):
        db.close()
    db.close()
    assert shell([str(tmp_path / "a"), "get", "key"]) == 0
    assert capsys.readouterr().out == "2\n"


def test_a_kill_during_the_last_save_is_reported_and_loses_nothing(tmp_path: Path) -> None:
    db = miniredis.open(tmp_path)
    db.client().set("key", "in the log")
    # The save waits at this pipe, in place of its temporary file.
    pid = server_pid(db)
    os.mkfifo(tmp_path / f"temp-{pid}.rdb")

    def kill_at_the_save() -> None:
        eventually(lambda: "Saving the final RDB" in (tmp_path / "miniredis.log").read_text())
        os.kill(pid, signal.SIGKILL)

    killer = threading.Thread(target=kill_at_the_save)
    killer.start()
    with pytest.raises(OSError, match=r"last save of .* failed: its server was killed, so dump.rdb may be out of date"):
        db.close()
    killer.join()
    (tmp_path / f"temp-{pid}.rdb").unlink(missing_ok=True)
    miniredis.open(tmp_path).close()
    assert b"in the log" in (tmp_path / "dump.rdb").read_bytes()


@pytest.mark.medium
def test_a_close_right_after_a_kill_still_writes_the_snapshot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Membership, "_on_wake", lambda self: time.sleep(0.01))  # as if the thread had not run yet
    with miniredis.open(tmp_path) as db:
        db.client().set("key", "in the log")
        kill_server(db)
    assert b"in the log" in (tmp_path / "dump.rdb").read_bytes()


def test_a_restored_folder_of_another_user_is_left_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "dump.rdb").touch()
    if os.geteuid() == 0:
        os.chown(tmp_path, 1234, -1)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with pytest.raises(miniredis.OpenError, match="belongs to another user"):
        miniredis.open(tmp_path)
    assert os.listdir(tmp_path) == ["dump.rdb"]
