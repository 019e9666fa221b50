"""`db.tcp_url`: one URL for all processes, a port that stays bound, and a secret that nothing turns off."""

import os
import shutil
import signal
import socket
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock
from urllib.parse import urlsplit

import pytest
import redis

import miniredis
from embedded.processes import (
    HOLDER,
    eventually,
    has_ended,
    is_served,
    kill_server,
    output_of,
    server_pid,
    start_program,
)
from miniredis import operating_system
from miniredis.operating_system import unpatched
from miniredis.remote.blocking import BlockingClient
from miniredis.resp.errors import ReplyError

PRINTS_URL = "import sys, miniredis; print(miniredis.open(sys.argv[1]).tcp_url)"


class Visitor(BlockingClient):
    """A client that has not given the secret yet."""

    def __init__(self, url: str) -> None:
        super().__init__(socket.create_connection(("127.0.0.1", urlsplit(url).port), timeout=60), bytes)
        self.secret = urlsplit(url).password

    def __call__(self, line: str) -> object:
        """The reply, or the code of the error."""
        reply = self.call(line.replace("SECRET", self.secret).encode().split())
        return reply.message.split()[0].decode() if isinstance(reply, ReplyError) else reply

    def __enter__(self) -> Visitor:
        return self

    def __exit__(self, *ignored: object) -> None:
        self.socket.close()


def is_free(url: str) -> bool:
    try:
        socket.create_server(("127.0.0.1", urlsplit(url).port)).close()
    except OSError:
        return False
    return True


@pytest.fixture
def owner(shared: miniredis.Database) -> Iterator[redis.Redis]:
    """A client on the Unix socket, whose changes of the users are undone."""
    with shared.client(single_connection_client=True) as client:
        yield client
        client.execute_command("ACL SETUSER default on nopass +@all")
        client.config_set("requirepass", "")
        client.execute_command("ACL DELUSER guest")


def test_the_port_opens_at_the_first_use_and_changes_nothing_else(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, hz=20) as db, miniredis.open(tmp_path, timeout=500) as other:
        client, unix_url, welcome = db.client(), db.url, other._membership.welcome
        client.config_set("hz", 30, "timeout", 600)
        connection_id = client.client_id()
        assert not list(tmp_path.glob(".miniredis/tcp.*"))
        url = db.tcp_url
        eventually(lambda: other._membership.welcome is not welcome)
        assert (other.tcp_url, db.url, client.client_id()) == (url, unix_url, connection_id)
        assert client.config_get("hz", "timeout", "port") == {"hz": "30", "timeout": "600", "port": "0"}
        for protocol in (2, 3):
            with redis.from_url(url, protocol=protocol) as by_url:
                assert by_url.acl_whoami() in ("default", b"default")
        with pytest.raises(miniredis.OpenError, match="another value of timeout"):
            miniredis.open(tmp_path, timeout=700)
    assert is_free(url)


@pytest.mark.parametrize(
    "change",
    [
        "PING",
        "CONFIG SET requirepass other",
        "ACL SETUSER default >other nopass",
        "ACL SETUSER guest on nopass +@all ~*",
    ],
)
def test_only_the_secret_lets_a_client_in(shared: miniredis.Database, owner: redis.Redis, change: str) -> None:
    with Visitor(shared.tcp_url) as early:
        assert early("PING") == "NOAUTH"
        owner.execute_command(*change.split())
        with Visitor(shared.tcp_url) as late:
            for visitor in (early, late, late):
                for attempt in ("AUTH other", "AUTH default other", "AUTH guest SECRET", "HELLO 3 AUTH guest any"):
                    assert visitor(attempt) == "WRONGPASS"
                assert [visitor(line) for line in ("HELLO 2", "MULTI", "GET key", "SYNC")] == ["NOAUTH"] * 4
                assert (visitor("AUTH SECRET"), visitor("PING"), visitor("RESET")) == (b"OK", b"PONG", b"RESET")
                assert visitor("PING") == "NOAUTH"


def test_the_secret_is_worth_as_much_as_the_unix_socket(shared: miniredis.Database, owner: redis.Redis) -> None:
    owner.execute_command("ACL SETUSER guest on >word +@all ~*")
    with Visitor(shared.tcp_url) as visitor:
        assert [visitor(line) for line in ("AUTH SECRET", "AUTH guest word", "ACL WHOAMI")] == [b"OK", b"OK", b"guest"]
    owner.execute_command("ACL SETUSER default off")
    with Visitor(shared.tcp_url) as visitor:
        assert visitor("AUTH SECRET") == "WRONGPASS"


@pytest.mark.medium
def test_the_empty_user_name_of_the_url_is_the_default_user(shared: miniredis.Database) -> None:
    with Visitor(shared.tcp_url) as visitor:
        assert isinstance(visitor.call([b"AUTH", b"", b"other"]), ReplyError)
        assert (visitor.call([b"AUTH", b"", visitor.secret.encode()]), visitor("ACL WHOAMI")) == (b"OK", b"default")


def test_only_the_owner_can_read_the_secret(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, loglevel="debug", slowlog_log_slower_than=0) as db:
        url = db.tcp_url
        secret = urlsplit(url).password
        kill_server(db)
        with redis.from_url(url) as client:
            told = [client.slowlog_get(), client.config_get("*"), client.acl_list(), client.info("everything")]
        assert secret not in repr([told, vars(db._membership), vars(db._handle), db])
        assert secret not in subprocess.check_output(["ps", "-A", "-ww", "-o", "args"], text=True)
    (path,) = [path for path in tmp_path.rglob("*") if path.is_file() and secret.encode() in path.read_bytes()]
    assert path.parent.name == ".miniredis" and stat.S_IMODE(path.stat().st_mode) == 0o600


@pytest.mark.slow
@pytest.mark.parametrize("fast_endpoint", ["yes", "no"])
def test_a_process_that_never_read_the_url_keeps_the_port(tmp_path: Path, fast_endpoint: str) -> None:
    with start_program(HOLDER, tmp_path, f"fast_endpoint={fast_endpoint}") as holder:
        holder.stdout.readline()
        try:
            for number in (signal.SIGKILL, signal.SIGTERM):
                holder.send_signal(signal.SIGSTOP)  # so it cannot even take its copy of the port
                with miniredis.open(tmp_path) as db:
                    url, pid = db.tcp_url, server_pid(db)
                os.kill(pid, number)
                eventually(lambda: has_ended(pid))  # noqa: B023
                assert not is_free(url)
                with Visitor(url) as waiting:
                    holder.send_signal(signal.SIGCONT)
                    assert [waiting(line) for line in ("PING", "AUTH SECRET", "PING")] == ["NOAUTH", b"OK", b"PONG"]
        finally:
            holder.send_signal(signal.SIGCONT)
            holder.communicate("\n")


@pytest.mark.slow
def test_processes_that_ask_at_once_get_one_url(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        programs = [start_program(PRINTS_URL, tmp_path) for _ in range(3)]
        assert {program.communicate()[0].strip() for program in programs} == {db.tcp_url}


@pytest.mark.slow
def test_the_url_stays_after_the_last_close_unless_it_may_have_leaked(tmp_path: Path) -> None:
    def url_of(name: str) -> str:
        with miniredis.open(tmp_path / name) as db:
            return db.tcp_url

    url = url_of("app")
    assert url_of("app") == url
    shutil.copytree(tmp_path / "app", tmp_path / "copy")
    assert urlsplit(url_of("copy")).password != urlsplit(url).password
    with socket.create_server(("127.0.0.1", urlsplit(url).port)):
        other = urlsplit(url_of("app"))
    assert other.port != urlsplit(url).port and other.password != urlsplit(url).password


@pytest.mark.slow
def test_clients_get_an_error_while_no_server_can_start(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    with miniredis.open(tmp_path) as db, redis.from_url(db.tcp_url, socket_timeout=60) as client:
        manifest = tmp_path / "appendonlydir" / "appendonly.aof.manifest"
        text = manifest.read_text()
        manifest.write_text("damaged")
        kill_server(db)
        with pytest.raises(redis.ConnectionError):
            client.ping()
        assert "manifest" in capfd.readouterr().err and not caplog.text
        assert not is_free(db.tcp_url) and "manifest" in caplog.text
        manifest.write_text(text)
        eventually(lambda: db._membership.failure is None)
        assert client.ping()


@pytest.mark.medium
def test_the_port_of_a_lost_database_closes() -> None:
    with miniredis.open(":memory:") as db:
        url = db.tcp_url
        with redis.from_url(url) as client:
            assert client.set("key", 1)
        kill_server(db)
        eventually(lambda: is_free(url))


@pytest.mark.medium
def test_without_unix_sockets_both_urls_are_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operating_system, "has", lambda feature: False)
    with miniredis.open(tmp_path) as db:
        assert db.tcp_url == db.url


# -- processes without the thread


@pytest.mark.medium
def test_without_threads_a_client_starts_the_next_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unpatched.thread, "start_new_thread", Mock(side_effect=RuntimeError("can't start new thread")))
    with miniredis.open(tmp_path) as db:
        client = db.client()
        client.set("key", 1)
        kill_server(db)
        assert client.get("key") == b"1"


FORKED_IN_C = """
import ctypes, os, signal, sys, miniredis
db = miniredis.open(sys.argv[1])
client = db.client()
parent = os.getpid()
if ctypes.PyDLL(None).fork():
    os._exit(0)
while os.getppid() == parent:
    pass
first = client.info()["process_id"]
os.kill(first, signal.SIGKILL)
while db._membership.folder.has_server():
    pass
print(db.client().info()["process_id"] != first)
db.close()
"""


@pytest.mark.slow
def test_a_process_that_was_forked_in_c_starts_the_next_server(tmp_path: Path) -> None:
    assert output_of(FORKED_IN_C, tmp_path) == "True\n"


FORKED_WITH_A_URL = """
import os, sys, time, miniredis, redis
db = miniredis.open(sys.argv[1])
url, (reading, writing) = db.tcp_url, os.pipe()
if not os.fork():
    os.close(writing)
    os.read(reading, 1)
    db.client().set("key", 1)
    print(redis.from_url(url).get("key"), flush=True)
    sys.exit()
pid = db.client().info()["process_id"]
db.close()
assert redis.from_url(url).info()["process_id"] == pid
os.kill(pid, 9)
while db._membership.folder.has_server() or os.path.exists(f"/proc/{pid}/fd/0"):
    time.sleep(0.001)
if sys.argv[2] == "parent":
    with miniredis.open(sys.argv[1]) as again:
        assert again.tcp_url == url
os.close(writing)
sys.exit(os.wait()[1])
"""


@pytest.mark.slow
@pytest.mark.parametrize("first", ["parent", "child"])
def test_an_idle_child_counts_as_a_user_and_does_not_block_the_port(tmp_path: Path, first: str) -> None:
    assert output_of(FORKED_WITH_A_URL, tmp_path, first) == "b'1'\n"
    assert not is_served(tmp_path)


FORKED_AT_EACH_STEP = """
import os, sys, threading, time, warnings
sys.path.append(sys.argv[2])
import miniredis, miniredis.embedded.database
from embedded.processes import eventually, pass_on_thread_hooks
from miniredis.embedded import handles
warnings.simplefilter("ignore", DeprecationWarning)
(reading, writing), seen, handles.PORT_WAIT_S = os.pipe(), set(), 1

def fork_idle_child(frame, event, called):
    place = frame.f_code, frame.f_lasti, frame.f_back and frame.f_back.f_lasti
    is_near = os.path.basename(frame.f_code.co_filename) in ("tcp_port.py", "channel.py", "control.py")
    if (is_near or "port" in frame.f_code.co_name) and event == "c_return" and place not in seen:
        seen.add(place)
        if not os.fork():
            os.close(writing)
            os.read(reading, 1)
            os._exit(0)

pass_on_thread_hooks()
threading.setprofile(fork_idle_child)
urls = set()
for _ in ("binds the port", "receives the port"):
    with miniredis.open(sys.argv[1]) as db:
        urls.add(db.tcp_url)
        pid = db.client().info()["process_id"]
threading.setprofile(None)
os.kill(pid, 9)
eventually(lambda: not db._membership.folder.has_server() and not os.path.exists(f"/proc/{pid}/fd/0"))
with miniredis.open(sys.argv[1]) as db:
    print(urls == {db.tcp_url}, len(seen) > 20)
    os.close(writing)
    for _ in seen:
        os.wait()
"""


@pytest.mark.slow
def test_a_child_that_is_forked_while_the_port_is_passed_does_not_block_it(tmp_path: Path) -> None:
    assert output_of(FORKED_AT_EACH_STEP, tmp_path, Path(__file__).parents[1]) == "True True\n"


FORKED_WITHOUT_RIGHTS = """
import os, sys, miniredis, redis
db = miniredis.open(sys.argv[1])
redis.from_url(db.tcp_url).set("key", 1)
if not os.fork():
    os.setuid(65534) if os.getuid() == 0 else os.chmod(sys.argv[1], 0)
    print(redis.from_url(db.tcp_url).incr("key"), redis.from_url(db.tcp_url).incr("key"), flush=True)
    if os.getuid() != 65534:
        os.chmod(sys.argv[1], 0o700)
    os._exit(0)
sys.exit(os.wait()[1])
"""


@pytest.mark.slow
def test_a_child_that_has_dropped_its_rights_keeps_the_url(tmp_path: Path) -> None:
    assert output_of(FORKED_WITHOUT_RIGHTS, tmp_path / "data") == "2 3\n"
