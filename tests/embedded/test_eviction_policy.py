"""A folder remembers its limits, but evicts only while a process that has named the policy has it open."""

import os
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import eventually, has_ended, kill_server, output_of, server_pid
from miniredis.app.folder_server.settings import Settings
from miniredis.data_folder.folder import Folder
from miniredis.embedded.channel import Launch
from miniredis.embedded.membership import Membership

pytestmark = pytest.mark.medium

CACHE = {"maxmemory": "3mb", "maxmemory_policy": "allkeys-lru"}
#: Opens the folder as a cache, and prints the ID of its server.
CACHE_PROGRAM = f"""
import sys, miniredis
with miniredis.open(sys.argv[1], linger=100, **{CACHE}) as db:
    print(db.client().info()["process_id"])
"""


def fill(db: miniredis.Database) -> None:
    with db.client() as client:
        for _ in range(100):
            client.set(os.urandom(8), os.urandom(50_000))


def policy_of(db: miniredis.Database) -> str:
    with db.client() as client:
        return client.config_get("maxmemory-policy")["maxmemory-policy"]


def assert_refuses(db: miniredis.Database) -> None:
    with pytest.raises(redis.OutOfMemoryError, match=r"give miniredis\.open a higher limit"):
        fill(db)
    assert db.client().info()["evicted_keys"] == 0


def test_a_plain_open_refuses_writes_at_the_remembered_limit(tmp_path: Path) -> None:
    with miniredis.open(tmp_path / "data", **CACHE) as db:
        fill(db)
        db.backup(tmp_path / "backup")
    for name in ("data", "backup"):
        with miniredis.open(tmp_path / name) as db:
            assert_refuses(db)
    with miniredis.open(tmp_path / "data", maxmemory_policy="allkeys-lru") as db:
        fill(db)


def test_the_policy_ends_when_the_last_handle_that_named_it_is_closed(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as plain:
        with miniredis.open(tmp_path, **CACHE):
            miniredis.open(tmp_path, hz=20, **CACHE).close()
            miniredis.open(tmp_path, hz=20).close()
            assert policy_of(plain) == "allkeys-lru"
        eventually(lambda: policy_of(plain) == "noeviction")
        kill_server(plain)
        assert_refuses(plain)


def test_the_policy_outlasts_a_killed_server_for_the_process_that_named_it(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, **CACHE) as db:
        kill_server(db)
        fill(db)


def test_a_policy_that_is_named_again_returns(tmp_path: Path) -> None:
    """After a kill, the keywords of a process can reach the next server later than the process itself."""
    (folder := Folder(str(tmp_path))).create()
    settings = Settings(folder, Launch(named := {"maxmemory-policy": [["allkeys-lru"]]}))
    for present, policy in (([], b"noeviction"), ([named], b"allkeys-lru")):
        settings.follow_policy(present)
        assert settings.config.text("maxmemory-policy") == policy


def test_a_lingering_server_evicts_only_for_the_programs_that_name_the_policy(tmp_path: Path) -> None:
    pid = int(output_of(CACHE_PROGRAM, tmp_path))
    with miniredis.open(tmp_path) as db:
        assert server_pid(db) == pid
        assert_refuses(db)
    with miniredis.open(tmp_path, linger=0, **CACHE) as db:
        assert server_pid(db) == pid
        fill(db)
    eventually(lambda: has_ended(pid))


def test_a_policy_of_config_set_stays(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as plain:
        with miniredis.open(tmp_path, **CACHE):
            plain.client().config_set("maxmemory-policy", "allkeys-random")
        miniredis.open(tmp_path, hz=20).close()
        assert policy_of(plain) == "allkeys-random"


def test_the_last_close_still_saves_which_keys_were_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    release = Membership._release

    def release_late(*arguments: object) -> None:
        """Give the server turns in which it could notice that the keywords end before the process leaves."""
        with redis.from_url(url) as client:
            for _ in range(200):
                client.ping()
        release(*arguments)

    with miniredis.open(tmp_path, hot_memory="1mb", maxmemory_policy="allkeys-lru") as db:
        fill(db)
        url = db.url
        monkeypatch.setattr(Membership, "_release", release_late)
    assert (tmp_path / "appendonlydir/appendonly.aof.uses").exists()


def test_a_reader_sees_all_keys_whatever_the_limit_and_the_policy_are(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        fill(db)
    with miniredis.open(tmp_path, readonly=True, **CACHE) as db:
        assert db.client().pipeline().dbsize().execute() == [100]
