"""The process itself: how it starts, what it says, how it ends."""

import os
import re
import signal
import socket
import subprocess
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from oracle.servers import ServerProcess, free_port
from oracle.wire import Connection
from system.conftest import Start, program
from system.crowds import resident_bytes
from system.nodes import first_connection, until
from system.replication_load import ask, info

SERVER = "miniredis-server"


def run(*words: str, name: str = SERVER) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program(name), *words], capture_output=True, text=True, timeout=60)


def wait_closed(client: Connection) -> None:
    until(lambda: client.closed_by_server, "the connection is still open", 20)


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("command", [[SERVER], ["twistd", "-n", "--pidfile=", "miniredis"]])
def test_a_signal_ends_it_in_order(start: Start, command: list[str], ending: signal.Signals) -> None:
    server = start(command=[program(command[0]), *command[1:]])
    client = server.connect()
    assert client(b"SET", b"k", b"v") == b"+OK\r\n"
    server.process.send_signal(ending)
    assert server.process.wait(20) == 0, server.output
    assert "ready to exit, bye bye" in server.output
    assert client.closed_by_server


def test_what_was_received_is_answered_before_the_end(start: Start, count: Callable[[str, int], None]) -> None:
    server = start()
    client = server.connect()
    client(b"PING")
    client.send(b"INCR n\r\n" * 1000)
    server.process.send_signal(signal.SIGTERM)
    assert client.frames(1000)[-1] == b":1000\r\n"
    assert server.process.wait(20) == 0
    count("kills", 1)


def test_the_banner_and_the_familiar_lines(start: Start) -> None:
    server = start()
    lines = server.output
    assert re.search(rf"Port: {server.port}\b", lines), lines
    assert f"PID: {server.process.pid}" in lines
    assert re.search(r"miniredis \d+\.\d+", lines)
    order = [
        lines.index(text)
        for text in (f"PID: {server.process.pid}", "Server initialized", "Ready to accept connections tcp")
    ]
    assert order == sorted(order)
    assert re.search(rf"^{server.process.pid}:M \d\d \w\w\w \d{{4}} \d\d:\d\d:\d\d\.\d\d\d \* ", lines, re.MULTILINE)


def test_twistd_knows_the_word_from_anywhere(tmp_path: Path) -> None:
    done = subprocess.run([program("twistd"), "--help"], capture_output=True, text=True, cwd=tmp_path, timeout=60)
    assert re.search(r"^\s+miniredis\s", done.stdout, re.MULTILINE), done.stdout


def test_a_daemon_of_twistd_reports_its_own_process_id(tmp_path: Path) -> None:
    port, pidfile = free_port(), tmp_path / "twistd.pid"
    words = [program("twistd"), "miniredis", "--port", str(port), "--bind", "127.0.0.1", "--save", ""]
    subprocess.run(words, check=True, capture_output=True, cwd=tmp_path, timeout=60)
    pid = int(pidfile.read_text())
    try:
        with socket.create_connection(("127.0.0.1", port), 20) as client:
            client.sendall(b"INFO server\r\nQUIT\r\n")
            assert b"process_id:%d\r\n" % pid in client.makefile("rb").read()
    finally:
        os.kill(pid, signal.SIGKILL)


def test_twistd_takes_the_words_of_redis_server(start: Start) -> None:
    words = [
        "twistd",
        "-n",
        "--pidfile=",
        "miniredis",
        "--save",
        "3600",
        "1",
        "--save",
        "60 100",
        "--bind",
        "127.0.0.1",
        "-::1",
    ]
    server = start("--maxmemory", "100mb", command=[program(words[0]), *words[1:]])
    client = server.connect()
    assert client(b"CONFIG", b"GET", b"maxmemory") == b"*2\r\n$9\r\nmaxmemory\r\n$9\r\n104857600\r\n"


def test_version_and_help() -> None:
    version = run("--version")
    assert re.search(r"v=\d+\.\d+", version.stdout), version.stdout
    assert version.returncode == 0
    text = run("--help", "all").stdout
    for directive in ("--port", "--maxmemory-policy", "--client-output-buffer-limit"):
        assert directive in text


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("port 0\nnosuchdirective yes\n", 2),
        ("port 0\n# fine\nmaxmemory many\n", 3),
        ('port 0\ndir "unbalanced\n', 2),
        ("port 0\nappendonly perhaps\n", 2),
    ],
)
@pytest.mark.parametrize("command", [[SERVER], ["twistd", "-n", "--pidfile=", "miniredis"]])
def test_a_wrong_configuration_stops_the_start(tmp_path: Path, command: list[str], text: str, line: int) -> None:
    config = tmp_path / "redis.conf"
    config.write_text(text)
    done = run(*command[1:], str(config), name=command[0])
    assert done.returncode == 1, done.stdout + done.stderr
    assert "FATAL CONFIG FILE ERROR" in done.stderr
    assert f"at line {line}" in done.stderr
    assert text.splitlines()[line - 1] in done.stderr


def test_a_stray_word_is_an_error() -> None:
    done = run("--port", str(free_port()), "--nosuch", "1")
    assert done.returncode == 1
    assert "nosuch" in done.stderr


def test_a_port_in_use(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = run("--port", str(port), "--bind", "127.0.0.1", "--dir", str(tmp_path))
    assert done.returncode == 1
    assert f"Failed listening on port {port}" in done.stdout + done.stderr


def test_a_configuration_file_with_an_include(start: Start, tmp_path: Path) -> None:
    (tmp_path / "extra.conf").write_text("maxmemory 5mb\n")
    config = tmp_path / "redis.conf"
    config.write_text(f"include {tmp_path}/ex*.conf\ntimeout 300\n")
    server = start(command=[program(SERVER), str(config)])
    client = server.connect()
    assert client(b"CONFIG", b"GET", b"maxmemory") == b"*2\r\n$9\r\nmaxmemory\r\n$7\r\n5242880\r\n"
    assert client(b"CONFIG", b"GET", b"timeout") == b"*2\r\n$7\r\ntimeout\r\n$3\r\n300\r\n"


def test_the_configuration_may_come_from_standard_input(tmp_path: Path) -> None:
    port = free_port()
    process = subprocess.Popen(
        [program(SERVER), "-", "--dir", str(tmp_path)], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL
    )
    process.stdin.write(f"port {port}\nbind 127.0.0.1\nmaxclients 77\n".encode())
    process.stdin.close()
    try:
        with closing(first_connection(port)) as client:
            assert b"77" in client(b"CONFIG", b"GET", b"maxclients")
    finally:
        process.terminate()
        assert process.wait(20) == 0


def test_a_unix_socket(start: Start, tmp_path: Path) -> None:
    path = tmp_path / "redis.sock"
    start("--unixsocket", str(path), "--unixsocketperm", "700")
    assert path.stat().st_mode & 0o777 == 0o700
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(path))
        client.sendall(b"PING\r\n")
        assert client.recv(100) == b"+PONG\r\n"


def test_shutdown_ends_the_process(start: Start) -> None:
    server = start()
    client = server.connect()
    client.send(b"SHUTDOWN NOSAVE\r\n")
    assert server.process.wait(20) == 0
    assert client.drain() == []


def test_debug_restart_keeps_the_data_and_the_process(start: Start) -> None:
    server = start("--save", "3600 1", "--appendonly", "no", "--enable-debug-command", "yes")
    client = server.connect()
    client(b"SET", b"k", b"v")
    client.send(b"DEBUG RESTART 10\r\n")
    wait_closed(client)
    server.wait_ready()
    client = server.connect()
    assert client(b"GET", b"k") == b"$1\r\nv\r\n"
    client(b"SET", b"k", b"w")
    client.send(b"DEBUG CRASH-AND-RECOVER\r\n")
    wait_closed(client)
    server.wait_ready()
    client = server.connect()
    assert client(b"GET", b"k") == b"$1\r\nv\r\n"
    client.send(b"DEBUG SEGFAULT\r\n")
    assert server.process.wait(20) == 1
    assert "Crashed, as asked by DEBUG SEGFAULT" in server.output


def test_a_new_server_needs_less_than_45_megabytes(start: Start) -> None:
    assert resident_bytes(start()) < 45_000 * 1024


def test_the_process_shrinks_after_a_part_of_little_data_was_deleted(start: Start) -> None:
    server = start()
    client = server.connect()
    keys = [b"key:%d" % number for number in range(30_000)]
    for key in keys:
        client(b"SET", key, b"x" * 1000)
    full = resident_bytes(server)
    assert client(b"DEL", *keys[::2]) == b":15000\r\n"
    until(lambda: resident_bytes(server) < full - 10_000_000, "the memory of the deleted keys is returned")


def test_small_objects_are_moved_together_after_deletions(start: Start) -> None:
    server = start("--enable-debug-command", "yes", "--active-defrag-cycle-max", "90")
    client = server.connect()
    client(b"EVAL", b"for n = 0, 59999 do redis.call('TS.ADD', n, 1, n, 'LABELS', 'site', n) end", b"0")
    full = resident_bytes(server)
    client(b"EVAL", b"for n = 0, 59999 do if n % 8 > 0 then redis.call('DEL', n) end end", b"0")
    digest = client(b"DEBUG", b"DIGEST")
    until(lambda: resident_bytes(server) < full - 25_000_000, "the arenas of the deleted series are returned")
    assert client(b"DEBUG", b"DIGEST") == digest and digest.startswith(b"+")
    assert client(b"TS.GET", b"8").endswith(b"8\r\n") and client(b"TS.QUERYINDEX", b"site=8") == b"*1\r\n$1\r\n8\r\n"


def test_the_process_shrinks_after_a_peak_within_one_script(start: Start) -> None:
    server = start("--defrag-after-deletions", "no")
    client = server.connect()
    empty = resident_bytes(server)
    fill = b"for n = 1, 40000 do redis.call('SET', n, ARGV[1]) end "
    delete = b"for n = 1, 39000 do redis.call('DEL', n) end"
    assert client(b"EVAL", fill + delete, b"0", b"x" * 1000) == b"$-1\r\n"
    until(lambda: resident_bytes(server) < empty + 20_000_000, "the memory of the deleted keys is returned")
    peak = re.search(rb"used_memory_peak:(\d+)", client(b"INFO", b"memory"))
    assert peak is not None and int(peak[1]) > 20_000_000


def test_it_daemonizes(tmp_path: Path) -> None:
    port, pidfile = free_port(), tmp_path / "server.pid"
    words = [
        "--port",
        str(port),
        "--bind",
        "127.0.0.1",
        "--dir",
        str(tmp_path),
        "--daemonize",
        "yes",
        "--pidfile",
        str(pidfile),
    ]
    assert run(*words, "--logfile", str(tmp_path / "log")).returncode == 0
    until(lambda: pidfile.exists() and pidfile.read_text().strip(), "no pid file", 20)
    pid = int(pidfile.read_text())
    try:
        until(lambda: "Ready to accept" in (tmp_path / "log").read_text(), "it is not ready", 20)
    finally:
        subprocess.run(["kill", "-TERM", str(pid)], check=True)
    state = ["ps", "-o", "state=", str(pid)]
    until(lambda: subprocess.run(state, capture_output=True).stdout in (b"", b"Z\n"), "it still runs", 20)
    assert "bye bye" in (tmp_path / "log").read_text()
    assert not pidfile.exists()


@pytest.mark.parametrize(
    "words",
    [
        [SERVER, "{file}", "--sentinel"],
        ["miniredis-sentinel", "{file}"],
        ["twistd", "-n", "miniredis", "{file}", "--sentinel"],
    ],
    ids=lambda words: words[0],
)
def test_each_way_to_start_a_sentinel(words: list[str], tmp_path: Path, request: pytest.FixtureRequest) -> None:
    port, file = free_port(), tmp_path / "sentinel.conf"
    file.write_text(f"port {port}\nsentinel monitor mymaster 127.0.0.1 1 1\n")
    server = ServerProcess([program(words[0]), *(word.format(file=file) for word in words[1:])])
    request.addfinalizer(server.remove)
    server.port = port
    server.wait_ready()
    assert info(server, "redis_mode", "server") == "sentinel"
    assert b"mymaster" in ask(server, "SENTINEL", "MASTERS")
    assert "sentinel myid" in file.read_text()
    assert server.stop() == 0


def test_a_sentinel_without_a_file_does_not_start() -> None:
    done = run(name="miniredis-sentinel")
    assert done.returncode == 1
    assert "Sentinel needs config file on disk" in done.stderr
