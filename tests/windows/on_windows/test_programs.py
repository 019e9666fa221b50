"""The programs on Windows, as real processes."""

import _socket
import socket
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.stories import STORIES
from miniredis import operating_system
from miniredis.app.programs import gencert
from windows.on_windows.conftest import Program, until

from oracle.servers import free_port
from oracle.wire import SocketConnection

type Run = Callable[..., Program]
#: More than twice what Python's select takes on Windows.
CLIENTS = 1100


def test_a_server_with_windows_paths_serves_everything_and_saves_at_ctrl_c(run: Run, tmp_path: Path) -> None:
    folder = tmp_path / "new data" / "temp Größe 数"
    folder.mkdir(parents=True)
    port, web = free_port(), free_port()
    (folder / "more.conf").write_text("maxmemory 100mb\n")
    lines = [
        f"bind 127.0.0.1\nport {port}\nweb-port {web}\nsave 3600 1\nappendonly yes\nbusy-reply-threshold 1",
        f'dir "{folder}\\"',
        f"logfile {folder}\\redis server.log",
        f'include "{folder}\\more.conf"',
        "daemonize yes\nunixsocket redis.sock\nsyslog-enabled yes\n",
    ]
    file = tmp_path / "redis windows.conf"
    file.write_text("\n".join(lines), "utf-8-sig")
    server = run("server", file)
    client = server.client(port)
    assert client.config_get("dir", "maxmemory") == {"dir": str(folder), "maxmemory": str(100 << 20)}
    info = client.info()
    assert info["os"].startswith("Windows") and 0 < info["used_memory_rss"] < info["total_system_memory"]

    client.execute_command("FT.CREATE", "books", "SCHEMA", "title", "TEXT", "place", "GEOSHAPE")
    client.hset("book", mapping={"title": "running dogs", "place": "POINT(1 2)"})
    assert client.ft("books").search("run").total == 1
    assert client.eval("return redis.call('INCRBY', KEYS[1], 2^40)", 1, "large") == 1 << 40
    with urllib.request.urlopen(f"http://127.0.0.1:{web}/static/main.js", timeout=60) as page:
        assert "javascript" in page.headers["content-type"]

    client.bgsave()
    until(lambda: client.info()["rdb_saves"] == 1 and not client.info()["rdb_bgsave_in_progress"])
    client.bgrewriteaof()
    until(lambda: (folder / "appendonlydir" / "appendonly.aof.2.base.rdb").exists())
    client.config_rewrite()
    (folder / "redis server.log").rename(folder / "rotated.log")
    log = (folder / "rotated.log").read_text("utf-8")
    assert all(f"{name} has no effect" in log for name in ("daemonize", "unixsocket", "syslog-enabled"))

    second = run("server", "--port", free_port(), "--bind", "127.0.0.1", "--dir", folder, "--appendonly", "yes")
    assert second.process.wait(60) == 1 and "are in use by the server with PID" in second.output

    with ExitStack() as stack:
        others = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for _ in range(CLIENTS)]
        for other in others:
            other.sendall(b"INCR visits\r\n")
        assert sorted(int(other.recv(100)[1:]) for other in others) == list(range(1, CLIENTS + 1))
        others[0].sendall(b'EVAL "while true do end" 0\r\n')
        last = SocketConnection(("127.0.0.1", port))
        until(lambda: last(b"PING").startswith(b"-BUSY"))
        assert last(b"SCRIPT", b"KILL") == b"+OK\r\n" and b"killed" in others[0].recv(1000)
        assert server.press_ctrl_c() == 0
    log = (folder / "redis server.log").read_text("utf-8")
    assert "Received SIGINT" in log and "DB saved on disk" in log and "Traceback" not in log

    again = run("server", file, "--appendonly", "no")
    client = again.client(port)
    assert client.get("visits") == b"%d" % CLIENTS and client.config_get("dir") == {"dir": str(folder)}
    client.shutdown()
    assert again.process.wait(60) == 0


def test_a_sentinel_promotes_the_replica_and_runs_its_script(run: Run, tmp_path: Path) -> None:
    ports = [free_port() for _ in range(2)]
    words = ["--bind", "127.0.0.1", "--save", "", "--repl-diskless-sync-delay", 0]
    primary = run("server", "--port", ports[0], *words, "--repl-diskless-sync", "no")
    replica = run("server", "--port", ports[1], *words, "--dbfilename", "replica.rdb")
    first, second = primary.client(ports[0]), replica.client(ports[1])
    first.set("before", b"\r\n\x1a" * 100_000)
    second.replicaof("127.0.0.1", ports[0])
    until(lambda: second.info()["master_link_status"] == "up")
    first.set("after", 1)
    until(lambda: second.mget("before", "after") == [b"\r\n\x1a" * 100_000, b"1"])

    ports.append(free_port())  # only now, so that no other program takes it first
    script = tmp_path / "tell them.bat"
    script.write_text('@echo %7> "%~dp0promoted"\n')
    (tmp_path / "sentinel.conf").write_text(
        f"bind 127.0.0.1\nport {ports[2]}\nsentinel monitor main 127.0.0.1 {ports[0]} 1\n"
        f'sentinel failover-timeout main 5000\nsentinel client-reconfig-script main "{script}"\n'
    )
    watcher = run("sentinel", "sentinel.conf").client(ports[2])
    until(lambda: [each.get("master-link-status") for each in watcher.sentinel_slaves("main")] == ["ok"])
    primary.process.kill()
    watcher.sentinel_set("main", "down-after-milliseconds", 2000)
    until(lambda: (tmp_path / "promoted").exists() and str(ports[1]) in (tmp_path / "promoted").read_text())
    assert replica.client(ports[1]).info()["role"] == "master"  # a promotion disconnects all clients


def free_cluster_ports() -> int:
    """The first of three ports that are free with their bus ports, below those that Windows gives out."""
    for first in range(21_000, 22_000, 3):
        with ExitStack() as stack:
            try:
                for port in (*range(first, first + 3), *range(first + 10_000, first + 10_003)):
                    stack.enter_context(socket.create_server(("127.0.0.1", port)))
            except OSError:
                continue
            return first
    raise AssertionError("no free ports")


def test_the_nodes_of_a_local_cluster_save_and_stop_when_their_parent_is_killed(run: Run, tmp_path: Path) -> None:
    port, folder = free_cluster_ports(), tmp_path / "my cluster"
    folder.mkdir()
    parent = run("cluster", 3, "--port", port, "--bind", "127.0.0.1", "--dir", folder)
    until(lambda: "The cluster is ready" in parent.output or parent.process.poll() is not None)
    assert parent.process.poll() is None, parent.output
    client = redis.RedisCluster("127.0.0.1", port)
    assert client.mset_nonatomic({"a": 1, "b": 2, "c": 3}) == [True] * 3
    nodes = [each["process_id"] for each in client.info(target_nodes=client.ALL_NODES).values()]
    parent.process.kill()
    until(lambda: not any(map(operating_system.is_running, nodes)))
    assert len(list(folder.glob("*/dump.rdb"))) == 3


def test_clients_connect_with_tls(run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    gencert.main([])
    port, secure = free_port(), free_port()
    files = ["--tls-cert-file", "tls\\redis.crt", "--tls-key-file", "tls\\redis.key", "--tls-auth-clients", "no"]
    run("server", "--bind", "127.0.0.1", "--port", port, "--tls-port", secure, *files).client(port)
    context = ssl.create_default_context(cafile="tls\\ca.crt")
    with context.wrap_socket(
        socket.create_connection(("127.0.0.1", secure), 60), server_hostname="localhost"
    ) as client:
        client.sendall(b"PING\r\n")
        assert client.recv(100) == b"+PONG\r\n"
    monkeypatch.undo()


SHARING = "import sys, miniredis\nwith miniredis.open(sys.argv[1]) as db: print(db.client().incr('visits'))"


def test_processes_share_an_opened_database_whose_server_is_killed(tmp_path: Path) -> None:
    folder = tmp_path / "my data"
    with miniredis.open(folder) as opened:
        db = opened.client()
        assert db.incr("visits") == 1
        other = subprocess.run([sys.executable, "-P", "-c", SHARING, folder], input="", capture_output=True, text=True)
        assert (other.stdout, other.stderr) == ("2\n", "")
        server = db.info()["process_id"]
        operating_system.kill(server)
        until(lambda: not operating_system.is_running(server))
        assert db.get("visits") == b"2"
        server = db.info()["process_id"]
    until(lambda: not operating_system.is_running(server))


def test_a_killed_server_starts_from_its_rewritten_log(run: Run, tmp_path: Path) -> None:
    port = free_port()
    words = ["--bind", "127.0.0.1", "--port", port, "--appendonly", "yes"]
    server = run("server", *words)
    client = server.client(port)
    client.set("before", 1)
    client.bgsave()
    until((tmp_path / "dump.rdb").exists)
    client.bgrewriteaof()
    until(lambda: client.info().items() >= {"aof_rewrites": 1, "aof_rewrite_in_progress": 0}.items())
    client.set("after", 2)
    server.process.kill()
    server.process.wait()
    assert run("server", *words).client(port).mget("before", "after") == [b"1", b"2"]


def test_a_closed_database_opens_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With the options of keepalive that Python has and Wine refuses; sitecustomize.py hides them from other tests."""
    for name in ("TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_KEEPCNT"):
        monkeypatch.setattr(socket, name, getattr(_socket, name), raising=False)
    with miniredis.open(tmp_path / "data") as opened:
        assert opened.client().set("greeting", "hello")
    with miniredis.open(tmp_path / "data") as opened:
        assert opened.client().get("greeting") == b"hello"


@pytest.mark.timeout(600)
@pytest.mark.parametrize("story", STORIES)
def test_a_folder_of_open(story: Callable[[Path], None], tmp_path: Path) -> None:
    story(tmp_path)
