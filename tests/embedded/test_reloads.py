"""What reloaders and notebooks do: they open a database again with other keywords, and drop it without closing it."""

from __future__ import annotations

import gc
import os
import pickle
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import eventually, has_ended, kill_server, server_pid
from miniredis.app.shell.main import main as shell

from oracle.servers import free_port


def test_override_replaces_the_value_of_others_also_for_the_next_server(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, hz=20, timeout=500, override=True) as old:
        with pytest.raises(miniredis.OpenError, match=r"another value of hz: 20.*override=True"):
            miniredis.open(tmp_path, hz=30)
        miniredis.open(tmp_path, hz=30, override=True).close()
        miniredis.open(tmp_path, hz=30).close()
        welcome = old._membership.welcome
        kill_server(old)
        eventually(lambda: old._membership.welcome is not welcome)
        assert old.client().config_get("hz", "timeout") == {"hz": "30", "timeout": "500"}
        with miniredis.open(tmp_path, hz=20, timeout=500, override=True):
            assert old.client().config_get("hz") == {"hz": "20"}


@pytest.mark.parametrize("keywords", [{"databases": 32}, {"requirepass": "new"}, {"masterauth": "new"}])
def test_a_refused_override_changes_nothing(shared: miniredis.Database, keywords: dict[str, object]) -> None:
    with miniredis.open(shared.path, hz=20, masterauth="old"):
        with pytest.raises(miniredis.OpenError, match=next(iter(keywords))):
            miniredis.open(shared.path, hz=30, override=True, **keywords)
        assert shared.client().config_get("hz") == {"hz": "20"}
        miniredis.open(shared.path, hz=20).close()


def test_a_first_password_locks_out_others_but_not_the_application(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, port=(port := free_port())) as db:
        url = db.url
        assert db.client().config_set("requirepass", "secret")
        with miniredis.open(tmp_path, hz=20) as later, redis.from_url(url) as by_url:
            assert later.url == url and by_url.ping() and db.client().ping() and db.client(password="secret").ping()
        with redis.from_url(f"redis://127.0.0.1:{port}") as other, pytest.raises(redis.AuthenticationError):
            other.ping()
        db.client().execute_command("ACL SETUSER default resetpass >other")
        with pytest.raises(redis.AuthenticationError):
            db.client().ping()


def test_a_temporary_database_ends_with_its_last_client() -> None:
    db = miniredis.open(":memory:")
    pid, membership, client = server_pid(db), db._membership, db.client()
    del db
    gc.collect()
    assert not membership.is_abandoned and client.ping()
    del client
    gc.collect()
    eventually(lambda: has_ended(pid) and not os.path.exists(membership.folder.path))


@pytest.mark.medium
@pytest.mark.parametrize("hand_out", [lambda db: db.url, pickle.dumps], ids=["URL", "pickle"])
def test_a_temporary_database_stays_if_its_address_is_known(hand_out) -> None:
    db = miniredis.open(":memory:")
    membership = db._membership
    hand_out(db)
    del db
    gc.collect()
    assert not membership.is_abandoned
    membership.leave()


def test_completion_finds_the_public_names() -> None:
    assert {"open", "Database", "OpenError", "__version__"} <= set(dir(miniredis))


@pytest.mark.parametrize(
    ("size", "advice"),
    [("1.5gb", "Write 1536mb"), ("2 GiB", "Write 2gb"), (1.5e9, "Write 1500000000"), ("much", "such as 500mb")],
)
def test_the_error_for_a_size_says_what_to_write(shared: miniredis.Database, size: object, advice: str) -> None:
    with pytest.raises(miniredis.OpenError, match=advice):
        miniredis.open(shared.path, maxmemory=size)


@pytest.mark.parametrize("address", ["localhost:6379", "6379", "127.0.0.1", "[::1]:6379/2", "me:secret@localhost:1"])
def test_the_shell_makes_no_folder_of_an_address(address, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    assert shell([address, "ping"]) == 1
    told = capfd.readouterr().err
    assert "redis-cli" in told and "secret" not in told
    assert not os.listdir()


@pytest.mark.medium
@pytest.mark.parametrize("name", ["2026", "notes.local"])
def test_the_shell_makes_a_folder_whose_name_only_may_be_an_address(name, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    assert shell([name, "ping"]) == 0
    assert os.listdir() == [name]
