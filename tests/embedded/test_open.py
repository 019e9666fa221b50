"""`miniredis.open` in one process: clients, keywords, paths, and the causes of failed starts."""

import asyncio
import errno
import gc
import os
import pickle
import shutil
import socket
import stat
import sys
import threading
from operator import le
from pathlib import Path
from urllib.request import urlopen

import pytest
import redis

import miniredis
from embedded.processes import eventually, has_ended, is_served, kill_server, output_of, server_pid, thread_count
from miniredis import operating_system
from miniredis.embedded.keywords import directives_of

from oracle.servers import free_port


def test_data_stays_and_the_last_close_ends_the_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with miniredis.open("data/app") as db:
        monkeypatch.chdir("/")
        client = db.client()
        client.set("greeting", "hello")
        folder = tmp_path / "data" / "app"
        (tmp_path / "link").symlink_to(folder)
        with miniredis.open(tmp_path / "link") as same:
            assert (same.path, same.url) == (db.path, db.url)
        assert client.get("greeting") == b"hello"
    assert not is_served(folder)
    assert sorted(os.listdir(folder)) == [".miniredis", "appendonlydir", "dump.rdb", "miniredis.log"]
    db.close()
    with pytest.raises(ValueError, match="is closed"):
        db.client()
    with pytest.raises(redis.ConnectionError, match="is closed"):
        client.ping()
    assert repr(db).endswith("closed>")
    snapshot = (folder / "dump.rdb").stat()
    with miniredis.open(folder) as db:
        assert db.client().get("greeting") == b"hello"
    assert os.path.samestat((folder / "dump.rdb").stat(), snapshot), "nothing has changed"


@pytest.mark.medium
def test_without_the_hub_close_saves_the_data(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, appendonly=False, fast_endpoint=False) as db:
        db.client().set("k", "v")
    assert (tmp_path / "dump.rdb").exists()


def test_all_clients_see_one_database(shared: miniredis.Database) -> None:
    async def use() -> object:
        async with shared.async_client(db=2, decode_responses=True) as client:
            return await client.get("key")

    shared.client(db=2).set("key", "value")
    assert asyncio.run(use()) == "value"
    with redis.Redis.from_url(shared.url, db=2) as client:
        assert client.get("key") == b"value"
        assert client.client_info()["flags"] == "U"


def test_a_refused_socket_option_is_not_taken_for_a_missing_server(shared: miniredis.Database) -> None:
    attempts = []

    class Refused(redis.UnixDomainSocketConnection):
        def _connect(self):
            attempts.append(self)
            assert len(attempts) < 5
            raise OSError(errno.ENOPROTOOPT, "Protocol not available")

    with pytest.raises(redis.ConnectionError, match="Protocol not available"):
        shared.client(connection_class=Refused).ping()


def test_it_is_private_and_safe_by_default(shared: miniredis.Database) -> None:
    client = shared.client()
    assert client.config_get("port", "appendonly") == {"port": "0", "appendonly": "yes"}
    with pytest.raises(redis.ResponseError, match="DEBUG command not allowed"):
        client.execute_command("DEBUG", "JMAP")
    for path in (Path(shared.path), *Path(shared.path).glob("*"), *Path(shared.path).glob("appendonlydir/*")):
        assert stat.S_IMODE(path.stat().st_mode) & 0o077 == 0, path


def test_a_private_folder_that_was_opened_up_is_closed_again(shared: miniredis.Database) -> None:
    private = Path(shared.path, ".miniredis")
    private.chmod(0o777)
    miniredis.open(shared.path).close()
    assert stat.S_IMODE(private.stat().st_mode) == 0o700


def test_another_user_is_refused(shared: miniredis.Database, monkeypatch: pytest.MonkeyPatch) -> None:
    other = os.geteuid() + 1
    monkeypatch.setattr(os, "geteuid", lambda: other)
    with pytest.raises(miniredis.OpenError, match="belongs to another user"):
        miniredis.open(shared.path)


def test_a_pickled_database_opens_the_same_path(shared: miniredis.Database) -> None:
    with pickle.loads(pickle.dumps(shared)) as copy:
        assert server_pid(copy) == server_pid(shared)
    error = pickle.loads(pickle.dumps(miniredis.OpenError("path", "cause")))
    assert str(error) == "cannot open path: cause"


def test_opening_a_path_again_takes_no_thread_and_no_descriptor(shared: miniredis.Database) -> None:
    def taken() -> tuple[int, int]:
        return thread_count(), len(os.listdir("/dev/fd"))

    gc.collect()  # the clients of other tests
    before = taken()
    copies = [pickle.loads(pickle.dumps(shared)) for _ in range(20)]
    eventually(lambda: all(map(le, taken(), before, strict=False)))  # the thread of the last step may still be ending
    for copy in copies:
        copy.close()
        copy.close()
    with pytest.raises(ValueError, match="closed"):
        copies[0].client()
    assert shared.client().ping()


@pytest.mark.medium
def test_the_last_of_several_opens_in_one_process_ends_the_server(tmp_path: Path) -> None:
    first, second = miniredis.open(tmp_path), miniredis.open(tmp_path)
    first.close()
    first.close()
    kill_server(second)
    assert second.client().ping()
    second.close()
    assert not is_served(tmp_path)


def test_killing_all_clients_does_not_close_the_database(shared: miniredis.Database) -> None:
    pid = server_pid(shared)
    shared.client().client_kill_filter(_type="normal")
    assert server_pid(shared) == pid


def test_a_client_with_a_wrong_password_fails_at_once(shared: miniredis.Database) -> None:
    with pytest.raises(redis.AuthenticationError):
        shared.client(username="nobody", password="wrong").ping()


def test_a_busy_script_can_be_killed_by_a_new_user(shared: miniredis.Database) -> None:
    def loop() -> None:
        with pytest.raises(redis.ResponseError, match="Script killed"):
            shared.client().eval("while true do end", 0)

    def is_busy() -> bool:
        try:
            return not watcher.ping()
        except redis.ResponseError:
            return True

    watcher = shared.client()
    watcher.config_set("busy-reply-threshold", 10)
    looping = threading.Thread(target=loop)
    looping.start()
    eventually(is_busy)
    with miniredis.open(shared.path) as db:
        db.client().script_kill()
    looping.join()


# -- keywords


def test_keywords_become_lines() -> None:
    keywords = {"appendonly": True, "save": [], "bind": ("a", b"\xff"), "user": [["a", "on"], ["b"]], "port": None}
    assert directives_of({**keywords, "tls_key_file": Path("key")}) == {
        "appendonly": [["yes"]],
        "save": [[""]],
        "bind": [["a", "\udcff"]],
        "user": [["a", "on"], ["b"]],
        "tls-key-file": [[os.path.abspath("key")]],
    }


@pytest.mark.parametrize("keywords", [{"dir": "other"}, {"daemonize": True}, {"maxmemory": {}}])
def test_a_keyword_that_cannot_be_a_directive_is_a_type_error(keywords: dict[str, object], tmp_path: Path) -> None:
    with pytest.raises(TypeError, match=next(iter(keywords))):
        miniredis.open(tmp_path, **keywords)


def test_a_later_keyword_takes_effect_unless_another_user_gave_another_value(shared: miniredis.Database) -> None:
    with miniredis.open(shared.path, maxmemory="1gb", databases=16, search_timeout=700):
        assert shared.client().config_get("maxmemory") == {"maxmemory": str(1 << 30)}
        miniredis.open(shared.path, maxmemory=1 << 30, search_timeout=700).close()
        with pytest.raises(miniredis.OpenError, match="already open with another value of maxmemory: 1gb"):
            miniredis.open(shared.path, hz=20, maxmemory="2gb")
    with miniredis.open(shared.path, maxmemory=0):
        assert shared.client().config_get("maxmemory", "hz") == {"maxmemory": "0", "hz": "10"}


def test_a_keyword_holds_after_open_whatever_config_set_did(shared: miniredis.Database) -> None:
    client = shared.client()
    miniredis.open(shared.path, appendfsync="everysec").close()
    client.config_set("appendfsync", "no")
    with miniredis.open(shared.path, appendfsync="everysec"):
        assert client.config_get("appendfsync") == {"appendfsync": "everysec"}


@pytest.mark.parametrize(
    ("keywords", "cause"),
    [
        ({"databases": 32}, "already open, and databases cannot be set now"),
        ({"requirepass": "new"}, "would make its URL invalid"),
        ({"maxmemroy": 1}, "Did you mean maxmemory"),
        ({"appendfsync": "often"}, "appendfsync often: argument"),
    ],
)
def test_a_later_keyword_can_be_refused(shared: miniredis.Database, keywords: dict[str, object], cause: str) -> None:
    with pytest.raises(miniredis.OpenError, match=cause):
        miniredis.open(shared.path, **keywords)


@pytest.mark.medium
def test_ports_and_password_are_kept_by_the_next_server_but_not_after_the_last_close(tmp_path: Path) -> None:
    port, web_port = free_port(), free_port()
    first = miniredis.open(tmp_path, port=port, web_port=web_port, requirepass="p@ss/ word")
    with miniredis.open(tmp_path) as db:
        with pytest.raises(miniredis.OpenError, match=r"another value of requirepass; a new value needs"):
            miniredis.open(tmp_path, requirepass="other")
        first.close()
        kill_server(db)
        with redis.Redis.from_url(db.url) as client:
            eventually(lambda: db.client().ping())
            assert client.ping()
        with redis.Redis("127.0.0.1", port, password="p@ss/ word") as client:
            assert client.config_get("bind") == {"bind": "127.0.0.1"}
        assert urlopen(f"http://127.0.0.1:{web_port}/", timeout=30).status == 200
    assert not (tmp_path / ".miniredis" / "keywords.json").exists()


# -- paths and failures


def test_a_long_path_with_any_characters_has_a_short_plain_url(tmp_path: Path) -> None:
    folder = tmp_path / ("long name, 100% ü?#" * 10) / os.fsdecode(b"\xff" if sys.platform == "linux" else b"x")
    with miniredis.open(folder) as db, redis.Redis.from_url(db.url) as client:
        assert client.set("key", 1)
        outside = Path(db.url.removeprefix("unix://")).parent
        assert outside.is_dir() and stat.S_IMODE(outside.stat().st_mode) == 0o700
    assert not outside.exists()


def test_a_path_that_cannot_be_a_folder_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    for path in (tmp_path / "file", tmp_path / "file" / "below" / "more"):
        with pytest.raises(miniredis.OpenError, match=r"Not a directory: .*/file"):
            miniredis.open(path)
    with pytest.raises(miniredis.OpenError, match="the path is empty"):
        miniredis.open("")


def test_a_wrong_keyword_fails_the_start(tmp_path: Path) -> None:
    with pytest.raises(miniredis.OpenError, match="Did you mean appendfsync"):
        miniredis.open(tmp_path, apendfsync="always")
    assert os.listdir(tmp_path) == []


@pytest.mark.slow
def test_a_port_in_use_fails_the_start(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(miniredis.OpenError, match="already in use"):
        miniredis.open(tmp_path / "new", port=taken.getsockname()[1])
    assert os.listdir(tmp_path) == []


def test_a_damaged_file_fails_the_start_and_stays(tmp_path: Path) -> None:
    (tmp_path / "dump.rdb").write_bytes(b"no snapshot")
    with pytest.raises(miniredis.OpenError, match=r"Fatal error loading the DB: .*dump\.rdb"):
        miniredis.open(tmp_path)
    assert (tmp_path / "dump.rdb").read_bytes() == b"no snapshot"


def test_a_program_without_an_interpreter_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "executable", "/usr/bin/uwsgi")
    monkeypatch.setattr(sys, "exec_prefix", str(tmp_path))
    with pytest.raises(miniredis.OpenError, match="needs a Python interpreter"):
        miniredis.open(tmp_path)


@pytest.mark.slow
def test_a_deleted_folder_ends_its_server_and_is_not_made_again(tmp_path: Path) -> None:
    with miniredis.open(tmp_path / "app") as db:
        pid = server_pid(db)
        shutil.rmtree(db.path)
        eventually(lambda: has_ended(pid))
        with pytest.raises(redis.ConnectionError, match="deleted or moved"):
            db.client().ping()
    assert os.listdir(tmp_path) == []


@pytest.mark.slow
def test_a_folder_that_is_being_deleted_gets_no_new_log_file(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        client = db.client()
        (tmp_path / "miniredis.log").unlink()
        client.save()  # it writes a line to the log
        assert not (tmp_path / "miniredis.log").exists()


@pytest.mark.medium
def test_without_unix_sockets_a_loopback_port_needs_the_secret(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operating_system, "has", lambda feature: False)
    with miniredis.open(tmp_path, requirepass="") as db:
        url, client = db.url, db.client()
        secret, port, control = (
            (tmp_path / ".miniredis" / name).read_text() for name in ("secret", "redis.port", "control.port")
        )
        assert url == f"redis://:{secret}@127.0.0.1:{port}/0"
        with pytest.raises(redis.AuthenticationError):
            redis.Redis.from_url(f"redis://127.0.0.1:{port}").ping()
        for line in (b'{"secret": "guess"}\n', b"[]\n", b"PING\r\n"):
            with socket.create_connection(("127.0.0.1", int(control))) as stranger:
                stranger.sendall(line)
                assert stranger.recv(100) == b""
        client.set("key", 1)
        kill_server(db)
        assert client.get("key") == b"1"
        assert db.url == url


# -- a good guest

GUEST = """
import gc, logging, os, signal, sys
def state():
    handlers = [signal.getsignal(number) for number in signal.valid_signals()]
    mask = os.umask(0o22)
    collector = gc.get_freeze_count(), gc.get_threshold()
    return handlers, mask, collector, os.getcwd(), dict(os.environ), logging.root.handlers[:]
os.umask(0o22)
before = state()
import miniredis
assert [name for name in sys.modules if name.startswith("miniredis.")] == []
with miniredis.open(sys.argv[1]) as db:
    db.client().ping()
    assert state() == before
    assert not {"twisted", "miniredis.app", "miniredis.dispatch"} & sys.modules.keys()
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        print("no children")
"""


@pytest.mark.slow
def test_the_process_of_the_application_stays_as_it_was(tmp_path: Path) -> None:
    assert output_of(GUEST, tmp_path) == "no children\n"


WITHOUT_STREAMS = """
import os, sys, miniredis
output = os.dup(1)
os.closerange(0, 3)
with miniredis.open(sys.argv[1]) as db:
    os.write(output, db.client().echo("answered"))
"""


@pytest.mark.slow
def test_a_daemon_without_standard_streams_can_open(tmp_path: Path) -> None:
    assert output_of(WITHOUT_STREAMS, tmp_path) == "answered"


@pytest.mark.slow
def test_the_server_loads_modules_of_the_application_but_none_instead_of_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "attr.py").write_text("raise SystemExit('this is not the library')")
    (tmp_path / "own.py").write_text("from miniredis.testing.fault_module import module")
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    with miniredis.open("data", loadmodule="own") as db, miniredis.open("data", loadmodule="own"):
        assert db.client().execute_command("FAULT", "LIST") == []


def test_the_package_has_no_other_lazy_names() -> None:
    assert not hasattr(miniredis, "Folder")
