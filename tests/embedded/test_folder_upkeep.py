"""What a folder of `miniredis.open` does without being told: it remembers, shrinks, and keeps no password."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

import miniredis
from embedded.processes import kill_server
from miniredis.embedded.folder import Folder
from miniredis.embedded.launch import launch


def stored(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def test_keywords_that_shape_the_data_are_remembered_until_others_are_given(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, databases=32, appendfilename="my.aof", maxmemory="1gb", hz=20) as db:
        db.client(db=20).set("key", 1)
        miniredis.open(tmp_path, maxmemory_policy="allkeys-lru").close()
    with pytest.raises(miniredis.OpenError):
        miniredis.open(tmp_path, databases=2)
    with miniredis.open(tmp_path, maxmemory=0) as db:
        assert db.client(db=20).get("key") == b"1"
        found = db.client().config_get("appendfilename", "maxmemory", "maxmemory-policy", "hz")
    assert found == {"appendfilename": "my.aof", "maxmemory": "0", "maxmemory-policy": "allkeys-lru", "hz": "10"}


@pytest.mark.parametrize("text", ['{"databases": [["3', '{"databases": 3}', '{"databases": [["many"]]}', "[]", ""])
def test_damaged_settings_are_named(tmp_path: Path, text: str) -> None:
    from miniredis.app.folder_server.settings import Unusable, remembered

    folder = Folder(str(tmp_path))
    folder.create()
    folder.write("settings.json", text)
    with pytest.raises(Unusable, match=r"settings\.json is damaged"):
        remembered(folder)
    folder.write("settings.json", '{"databases": [["3"]], "loadmodule": [["other"]]}')
    assert remembered(folder) == {"databases": [["3"]]}


def test_deleted_data_leaves_the_disk_at_the_last_close(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        db.client().mset({"kept": "value", "large": os.urandom(2_000_000)})
    assert not list(tmp_path.glob("appendonlydir/*.2.base.*")), "there was nothing to gain"
    with miniredis.open(tmp_path) as db:
        db.client().delete("large")
    assert len(stored(tmp_path)) < 100_000
    assert b"kept" in (tmp_path / "dump.rdb").read_bytes()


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
    folder = Folder(str(tmp_path))
    folder.create()
    folder.keep_keywords({"withheld": [["requirepass"]]})
    assert launch(folder, {}, knows_secrets=False) is None
    assert not folder.has_server()
