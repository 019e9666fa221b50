"""The server in a Python that has only what macOS has; site/sitecustomize.py says what is simulated.

The code has not run on a Mac.  These checks are made on Linux instead:

- mypy checks the source for macOS, and clang compiles the files in `native` with the headers of macOS, for arm64 and
  x86-64.
- `tests/macos` simulates it: Python loses epoll, `/proc` and the other names that macOS lacks, and gets its limit of
  open files and an imitation of kqueue.  There `miniredis-server`, `twistd` and `MiniRedis("thread")` serve 2,000
  clients, save, rewrite the append-only file, feed a replica and stop.  Folders of `miniredis.open` are killed, read,
  backed up and restored.
"""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from embedded.processes import ROOT, RUN_SERVER, RUN_TWISTD
from miniredis.app.open_files import FileLimit

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection

SERVER = [sys.executable, "-c", RUN_SERVER]
TWISTD = [sys.executable, "-c", RUN_TWISTD, "-n", "--pidfile=", "miniredis"]
WORDS = ["--port", "{port}", "--bind", "127.0.0.1", "--dir", "{dir}", "--repl-diskless-sync-delay", "0"]
CLIENTS = 2000
#: Each turn of the reactor polls all clients, so they come in groups.
AT_ONCE = 50

pytestmark = pytest.mark.slow

type Start = Callable[..., ServerProcess]


def simulated(polling: str, syncs: Path) -> dict[str, str]:
    path = os.pathsep.join([str(Path(__file__).parent / "site"), str(ROOT)])
    return os.environ | {"PYTHONPATH": path, "SIMULATED_POLLING": polling, "SIMULATED_SYNCS": str(syncs)}


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    servers: list[ServerProcess] = []

    def run(command: list[str], polling: str, *words: str) -> ServerProcess:
        servers.append(ServerProcess([*command, *WORDS, *words], env=simulated(polling, tmp_path / "syncs")))
        servers[-1].wait_ready()
        return servers[-1]

    yield run
    for server in servers:
        server.remove()


def wait_for_info(client: SocketConnection, *fields: bytes) -> None:
    deadline = time.monotonic() + 60
    while not all(b"\n%s\r" % field in (shown := client(b"INFO")) for field in fields):
        assert time.monotonic() < deadline, shown
        time.sleep(0.02)


@pytest.mark.parametrize(
    ("command", "polling", "reactor"),
    [(SERVER, "poll", b"PollReactor"), (TWISTD, "kqueue", b"KQueueReactor")],
    ids=["server", "twistd"],
)
def test_the_server_serves_many_clients_saves_rewrites_feeds_a_replica_and_stops(
    start: Start, tmp_path: Path, command: list[str], polling: str, reactor: bytes
) -> None:
    server = start(command, polling, "--appendonly", "yes", "--unixsocket", "s", "--busy-reply-threshold", "1")
    replica = start(SERVER, polling)
    client, reader, scripted = server.connect(), replica.connect(), server.connect()
    wait_for_info(client, b"multiplexing_api:" + reactor, b"aof_rewrite_in_progress:0")
    assert client(b"SET", b"large", b"x" * 300_000) == b"+OK\r\n"
    assert FileLimit().raise_to(CLIENTS + 500) == ""
    with ExitStack() as stack:
        for first in range(1, CLIENTS, AT_ONCE):
            others = [
                stack.enter_context(socket.create_connection(("127.0.0.1", server.port), 60)) for _ in range(AT_ONCE)
            ]
            for other in others:
                other.sendall(b"INCR visits\r\n")
            assert {other.recv(100) for other in others} == {b":%d\r\n" % (first + each) for each in range(AT_ONCE)}

        scripted.send(b'EVAL "while true do end" 0\r\n')
        while not client(b"PING").startswith(b"-BUSY"):
            pass
        assert client(b"SCRIPT", b"KILL") == b"+OK\r\n"
        assert b"killed" in scripted.frames(1)[0]

        assert client(b"BGSAVE").startswith(b"+")
        wait_for_info(client, b"rdb_bgsave_in_progress:0", b"rdb_last_bgsave_status:ok", b"rdb_saves:1")
        assert client(b"BGREWRITEAOF").startswith(b"+")
        wait_for_info(client, b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0", b"aof_last_bgrewrite_status:ok")

        assert reader(b"REPLICAOF", b"127.0.0.1", b"%d" % server.port) == b"+OK\r\n"
        wait_for_info(reader, b"master_link_status:up")
        assert client(b"INCR", b"visits") == b":%d\r\n" % (CLIENTS + 1)
        assert client(b"WAIT", b"1", b"0") == b":1\r\n"
        assert reader(b"GET", b"visits") == b"$4\r\n%d\r\n" % (CLIENTS + 1)
        assert reader(b"STRLEN", b"large") == b":300000\r\n"
        assert (server.stop(), replica.stop()) == (0, 0)
    assert "Traceback" not in server.output + replica.output
    assert set((tmp_path / "syncs").read_text().split()) == {"F_FULLFSYNC"}


IN_A_THREAD = f"""
import socket, time
from miniredis.app.open_files import FileLimit
from miniredis.testing import MiniRedis

FileLimit().raise_to({CLIENTS} * 2 + 100)
with MiniRedis("thread", appendonly="yes") as primary, MiniRedis("thread") as replica:
    clients = [socket.create_connection(("127.0.0.1", primary.port)) for _ in range({CLIENTS})]
    for client in clients:
        client.sendall(b"INCR visits\\r\\n")
    for client in clients:
        client.recv(100)
    call, read = primary.client().execute_command, replica.client().execute_command
    call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    call("SAVE")
    call("BGREWRITEAOF")
    read("REPLICAOF", "127.0.0.1", primary.port)
    while read("INFO")["master_link_status"] != "up" or call("INFO")["aof_rewrite_in_progress"]:
        time.sleep(0.02)
    print(int(read("GET", "visits")), call("INFO")["aof_last_bgrewrite_status"])
"""


def test_a_server_in_a_thread_serves_many_clients_saves_rewrites_and_feeds_a_replica(tmp_path: Path) -> None:
    environment = simulated("kqueue", tmp_path / "syncs")
    done = subprocess.run(
        [sys.executable, "-c", IN_A_THREAD], env=environment, capture_output=True, text=True, timeout=100, check=False
    )
    assert (done.stdout, done.stderr) == (f"{CLIENTS} ok\n", "")


@pytest.mark.nightly
@pytest.mark.timeout(600)
def test_folders_of_open(tmp_path: Path) -> None:
    environment = simulated("kqueue", tmp_path / "syncs")
    environment["PYTHONPATH"] += os.pathsep + str(ROOT / "tests")
    command = [sys.executable, "-P", "-m", "embedded.stories", tmp_path]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert set((tmp_path / "syncs").read_text().split()) == {"F_FULLFSYNC"}
