"""What reloaders and notebooks do: they open a database again with other keywords, and drop it without closing it."""

import gc
import os
import pickle
import socket
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import HOLDER, eventually, has_ended, is_served, kill_server, server_pid, start_program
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


@pytest.mark.medium
def test_beside_another_process_a_refused_override_changes_nothing(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, hz=20, masterauth="old") as db, start_program(HOLDER, tmp_path) as other:
        other.stdout.readline()
        pid = server_pid(db)
        for keywords in {"databases": 32}, {"requirepass": "new"}:
            with pytest.raises(miniredis.OpenError, match=f"{next(iter(keywords))}.*in all other processes"):
                miniredis.open(tmp_path, hz=30, override=True, **keywords)
            assert db.client().config_get("hz") == {"hz": "20"}
            miniredis.open(tmp_path, hz=20).close()
        other.communicate("\n")
        assert server_pid(db) == pid


@pytest.mark.medium
def test_all_processes_give_a_changed_password_to_the_next_server(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, masterauth="old") as first, miniredis.open(tmp_path) as db:
        first.close()
        miniredis.open(tmp_path, masterauth="new").close()
        eventually(lambda: db._membership.welcome.secrets == {"masterauth": [["new"]]})
        kill_server(db)
        assert db.client().config_get("masterauth") == {"masterauth": "new"}


@pytest.mark.slow
@pytest.mark.parametrize("others", [{}, {"linger": 100}, {"appendonly": False, "save": ""}], ids=str)
def test_alone_a_process_overrides_any_keyword_and_keeps_its_handles(tmp_path: Path, others: dict[str, object]) -> None:
    with miniredis.open(tmp_path, databases=4, hz=20, masterauth="old", **others) as old:
        client, tcp_url = old.client(), old.tcp_url
        client.set("key", "kept")
        with pytest.raises(miniredis.OpenError, match=r"databases.*override=True"):
            miniredis.open(tmp_path, databases=8)
        with miniredis.open(tmp_path, databases=8, masterauth="new", override=True, linger=0) as new:
            assert new.tcp_url == tcp_url
        expected = {"databases": "8", "hz": "20", "masterauth": "new"}
        assert client.get("key") == b"kept" and client.config_get(*expected) == expected
        kill_server(old)
        with redis.from_url(tcp_url) as by_url:
            assert by_url.config_get(*expected) == expected
    assert not is_served(tmp_path)


@pytest.mark.slow
def test_after_an_override_that_cannot_start_the_old_keywords_hold(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db, socket.create_server(("127.0.0.1", 0)) as taken:
        miniredis.open(tmp_path, hz=20).close()
        db.client().set("key", 1)
        with pytest.raises(miniredis.OpenError, match="already in use"):
            miniredis.open(tmp_path, web_port=taken.getsockname()[1], override=True)
        assert (db.client().get("key"), db.client().config_get("hz")) == (b"1", {"hz": "20"})
        with miniredis.open(tmp_path, requirepass="new", override=True):
            assert ":new@" in db.url and db.client().ping()


@pytest.mark.slow
@pytest.mark.parametrize("others", [{"snapshot": False}, {"appendonly": False}], ids=str)
def test_the_data_follows_an_override_of_its_file_names(tmp_path: Path, others: dict[str, object]) -> None:
    defaults = {"dbfilename": "dump.rdb", "appenddirname": "appendonlydir", "appendfilename": "appendonly.aof"}
    own = {name: f"own-{name}" for name in defaults}
    values = {f"large{number}": os.urandom(200_000) for number in range(20)}
    with miniredis.open(tmp_path, **others) as db, socket.create_server(("127.0.0.1", 0)) as taken:
        client = db.client()
        for count, keywords in enumerate([own, defaults], 1):
            client.mset(values)
            if "snapshot" in others:
                rewrite(client)
            client.incr("count")
            with pytest.raises(miniredis.OpenError, match="already in use"):
                miniredis.open(tmp_path, web_port=taken.getsockname()[1], override=True, **keywords)
            assert client.get("count") == b"%d" % count
            miniredis.open(tmp_path, override=True, **keywords).close()
            assert client.mget("count", *values) == [b"%d" % count, *values.values()]
    with miniredis.open(tmp_path, **others) as db:
        assert db.client().mget("count", *values) == [b"2", *values.values()]


def rewrite(client: redis.Redis) -> None:
    client.bgrewriteaof()
    eventually(lambda: not any(map(client.info().get, ("aof_rewrite_in_progress", "aof_rewrite_scheduled"))))


@pytest.mark.medium
def test_an_override_of_a_file_name_replaces_no_file(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        db.client().set("key", 1)
        (tmp_path / "other.rdb").write_text("mine")
        with pytest.raises(miniredis.OpenError, match="which exists"):
            miniredis.open(tmp_path, dbfilename="other.rdb", override=True)
        assert (db.client().get("key"), (tmp_path / "other.rdb").read_text()) == (b"1", "mine")


@pytest.mark.slow
def test_the_advice_for_fewer_databases_keeps_the_data(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        client = db.client()
        client.set("key", 1)
        db.client(db=9).set("key", 1)
        with pytest.raises(miniredis.OpenError, match=r"FLUSHDB.*BGREWRITEAOF") as refused:
            miniredis.open(tmp_path, databases=4, override=True)
        assert "away" not in str(refused.value)
        db.client(db=9).flushdb()
        client.save()
        rewrite(client)
        with miniredis.open(tmp_path, databases=4, override=True):
            assert client.get("key") == b"1"


@pytest.mark.medium
def test_override_turns_the_last_snapshot_on_again(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, snapshot=False) as db, miniredis.open(path=tmp_path, snapshot=True, override=True):
        db.client().set("key", 1)
    assert (tmp_path / "dump.rdb").exists()


@pytest.mark.parametrize(
    ("keyword", "advice"),
    [
        ("read_only", "Did you mean readonly?"),
        ("ro", "Did you mean readonly?"),
        ("overide", "Did you mean override?"),
        ("maxmemory_polcy", "Did you mean maxmemory_policy?"),
        ("web_password", "requirepass sets the password of clients and of the console."),
        ("decode_responses", "db.client(decode_responses=...)."),
        ("socket_timeout", "db.client(socket_timeout=...)."),
        ("no_save", "There is no keyword no_save."),
    ],
)
def test_advice_for_an_unknown_keyword_is_not_less_safe(shared: miniredis.Database, keyword: str, advice: str) -> None:
    with pytest.raises(miniredis.OpenError) as refused:
        miniredis.open(shared.path, **{keyword: True})
    assert refused.value.cause.endswith(advice)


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
    pid, handle, client = server_pid(db), db._handle, db.client()
    del db
    gc.collect()
    assert handle.is_open and client.ping()
    del client
    gc.collect()
    eventually(lambda: has_ended(pid) and not os.path.exists(handle.membership.folder.path))


@pytest.mark.medium
@pytest.mark.parametrize("hand_out", [lambda db: db.url, pickle.dumps], ids=["URL", "pickle"])
def test_a_temporary_database_stays_if_its_address_is_known(hand_out) -> None:
    db = miniredis.open(":memory:")
    handle = db._handle
    hand_out(db)
    del db
    gc.collect()
    assert handle.is_open
    handle.close()


def test_completion_finds_the_public_names() -> None:
    assert {"open", "Database", "OpenError", "__version__"} <= set(dir(miniredis))


@pytest.mark.parametrize(
    ("size", "advice"),
    [("1.5gb", "Write 1536mb"), ("2 GiB", "Write 2gb"), (1.5e9, "Write 1500000000"), ("much", "such as 500mb")],
)
def test_the_error_for_a_size_says_what_to_write(shared: miniredis.Database, size: object, advice: str) -> None:
    with pytest.raises(miniredis.OpenError, match=advice):
        miniredis.open(shared.path, maxmemory=size)


@pytest.mark.parametrize(
    ("address", "cause"),
    [
        ("localhost:{port}", "cannot connect to localhost:"),
        ("me:secret@127.0.0.1:{port}/2", "cannot connect to 127.0.0.1:"),
        ("redis://:secret/x@127.0.0.1:{port}", "the URL cannot be used"),
        ("http://127.0.0.1:{port}", "the URL cannot be used"),
        ("cache.example.internal", "write cache.example.internal:6379 for a server"),
    ],
)
def test_the_shell_makes_no_folder_of_an_address(address, cause, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert shell([address.format(port=closed.getsockname()[1]), "ping"]) == 1
    told = capfd.readouterr().err
    assert cause in told and "secret" not in told
    assert not os.listdir()


@pytest.mark.parametrize("address", ["6379", "127.0.0.1", "[::1]:6379/2"])
def test_the_shell_cannot_make_a_server_read_only(address, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    assert shell(["--readonly", address, "ping"]) == 1
    assert "are for folders" in capfd.readouterr().err
    assert not os.listdir()


@pytest.mark.medium
@pytest.mark.parametrize("name", ["2026.1", "notes.local"])
def test_the_shell_makes_a_folder_whose_name_only_may_be_an_address(name, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    assert shell([name, "set", "a", "1"]) == 0
    assert os.listdir() == [name]
