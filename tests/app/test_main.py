"""The console scripts as real processes."""

import os
import re
import signal
import socket
import ssl
import subprocess
import sys
from pathlib import Path

import pytest

from embedded.processes import ENVIRONMENT, RUN_SERVER, RUN_TWISTD, eventually, run_python
from miniredis.app.programs.gencert import CertificateOptions, make_all

from oracle.servers import ServerProcess, die_with_parent, free_port

SCRIPT = [sys.executable, "-c", RUN_SERVER]
WORDS = ["--port", "{port}", "--bind", "127.0.0.1", "--save", "", "--dir", "{dir}"]


@pytest.fixture
def serve():
    """`serve(command)` starts a server, and waits until it is ready."""
    started: list[ServerProcess] = []

    def start(command: list[str]) -> ServerProcess:
        started.append(server := ServerProcess(command, env=ENVIRONMENT))
        server.wait_ready()
        return server

    yield start
    for server in started:
        server.remove()


def wait_for(path: Path, text: str) -> str:
    """Wait until the file contains `text` and return its content; another process writes it."""
    eventually(lambda: path.exists() and text in path.read_text())
    return path.read_text()


def test_the_server_runs_in_the_foreground_until_sigterm(serve) -> None:
    server = serve([*SCRIPT, *WORDS, "--pidfile", "server.pid"])
    assert (server.folder / "server.pid").read_text() == f"{server.process.pid}\n"
    client = server.connect()
    assert client(b"CONFIG", b"GET", b"port") == b"*2\r\n$4\r\nport\r\n$5\r\n%d\r\n" % server.port
    assert server.stop() == 0
    assert not (server.folder / "server.pid").exists()
    lines = server.output.splitlines()
    assert lines[0].startswith(f"{server.process.pid}:M ")
    assert "ready to exit, bye bye" in lines[-1]
    assert any("Received SIGTERM scheduling shutdown" in line for line in lines)


@pytest.mark.medium
def test_python_runs_the_package_as_a_server(serve) -> None:
    server = serve([sys.executable, "-m", "miniredis", *WORDS, "--maxmemory", "1mb"])
    assert server.connect()(b"CONFIG", b"GET", b"maxmemory").endswith(b"\r\n1048576\r\n")
    assert server.stop() == 0


@pytest.mark.medium
def test_the_server_imports_no_module_before_it_is_ready(serve) -> None:
    server = serve([*SCRIPT, *WORDS])
    assert server.stop() == 0
    start = server.output.partition("Ready to accept")[0]
    assert re.findall(r"Module '(\w+)' loaded", start) == []


def test_the_help_of_the_package_names_the_short_command() -> None:
    shown = run_python("-m", "miniredis", "--help")
    assert shown.startswith("Usage: miniredis [/path/to/redis.conf] [--directive word ...]")


@pytest.mark.medium
def test_sigusr1_reopens_a_rotated_log(serve) -> None:
    server = serve([*SCRIPT, *WORDS, "--logfile", "log", "--pidfile", "no/such/folder"])
    (server.folder / "log").rename(server.folder / "log.1")
    server.process.send_signal(signal.SIGUSR1)
    wait_for(server.folder / "log", "Reopened the log file")
    assert server.stop() == 0
    assert "Failed to write PID file" in (server.folder / "log.1").read_text()
    assert "bye bye" in (server.folder / "log").read_text()
    assert server.output == ""


@pytest.mark.medium
def test_twistd_exits_with_status_0_after_sigterm(serve) -> None:
    server = serve([sys.executable, "-c", RUN_TWISTD, "-n", "--pidfile=", "miniredis", *WORDS])
    assert server.stop() == 0
    assert server.output.splitlines()[0].startswith(f"{server.process.pid}:M ")
    assert "bye bye" in server.output


@pytest.mark.medium
def test_daemonize_runs_the_server_in_the_background(tmp_path: Path) -> None:
    words = ["--port", "0", "--unixsocket", "s", "--dir", str(tmp_path), "--logfile", "log", "--daemonize", "yes"]
    command = [*SCRIPT, *words, "--pidfile", "pid"]
    done = subprocess.run(command, env=ENVIRONMENT, timeout=30, capture_output=True, preexec_fn=die_with_parent)
    assert (done.returncode, done.stdout, done.stderr) == (0, b"", b"")
    try:
        wait_for(tmp_path / "log", "Ready to accept connections")
    finally:
        pid = int(wait_for(tmp_path / "pid", "\n"))
        os.kill(pid, signal.SIGTERM)
    assert "bye bye" in wait_for(tmp_path / "log", "bye bye")


def test_a_sentinel_needs_a_configuration_file() -> None:
    command = [sys.executable, "-c", "from miniredis.app.main import sentinel; sentinel()"]
    done = subprocess.run(command, env=ENVIRONMENT, timeout=30, capture_output=True, text=True)
    assert done.returncode == 1
    assert "Sentinel needs config file" in done.stderr


def ended(*words: str, folder: Path, script: list[str] = SCRIPT) -> subprocess.CompletedProcess[str]:
    command = [*script, "--bind", "127.0.0.1", *words]
    return subprocess.run(command, env=ENVIRONMENT, timeout=30, capture_output=True, text=True, cwd=folder)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("path", "reason"), [("no/such/s", "No such file or directory"), ("s" * 200, "AF_UNIX path too long")]
)
def test_a_unix_socket_that_cannot_be_opened_is_reported_in_one_line(tmp_path: Path, path: str, reason: str) -> None:
    done = ended("--port", "0", "--unixsocket", path, folder=tmp_path)
    assert done.returncode == 1
    assert done.stdout.splitlines()[-1].endswith(f"# Failed opening Unix socket {tmp_path}/{path}: {reason}")
    assert "Traceback" not in done.stdout + done.stderr


@pytest.mark.medium
def test_a_failed_start_keeps_the_pid_file_of_a_running_server(serve, tmp_path: Path) -> None:
    server = serve([*SCRIPT, *WORDS, "--pidfile", str(tmp_path / "pid")])
    done = ended("--port", str(server.port), "--pidfile", str(tmp_path / "pid"), folder=tmp_path)
    assert done.returncode == 1 and "Address already in use" in done.stdout
    assert (tmp_path / "pid").read_text() == f"{server.process.pid}\n"


def test_an_interrupt_during_the_start_is_reported_in_one_line() -> None:
    code = (
        "import os, signal, miniredis.app.main as main\n"
        "main.run = lambda start: os.kill(os.getpid(), signal.SIGINT)\n"
        "main.server([])\n"
    )
    done = subprocess.run([sys.executable, "-c", code], env=ENVIRONMENT, capture_output=True, text=True, timeout=30)
    assert (done.returncode, done.stdout, done.stderr) == (130, "", "Interrupted while starting.\n")


@pytest.mark.medium
def test_a_listen_endpoint_with_twisted_tls_is_served(serve, tmp_path: Path) -> None:
    make_all(CertificateOptions(tmp_path, ["localhost"], "client", 1))
    port = free_port()
    files = f"privateKey={tmp_path}/server.key:certKey={tmp_path}/server.crt"
    endpoint = f"ssl:{port}:interface=127.0.0.1:{files}"
    serve([*SCRIPT, *WORDS, "--listen-endpoint", endpoint])
    context = ssl.create_default_context(cafile=str(tmp_path / "ca.crt"))
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 10), server_hostname="localhost") as client:
        client.sendall(b"PING\r\n")
        assert client.recv(100) == b"+PONG\r\n"


@pytest.mark.medium
def test_the_soft_limit_of_open_files_is_raised_for_maxclients(serve) -> None:
    limited = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (64, resource.getrlimit(7)[1])); "
    script = [sys.executable, "-c", limited + RUN_SERVER]
    server = serve([*script, *WORDS, "--maxclients", "100"])
    clients = [server.connect() for _ in range(100)]
    assert {client(b"PING") for client in clients} == {b"+PONG\r\n"}
    late = server.connect()
    assert late.frames(1) == [b"-ERR max number of clients reached\r\n"]
    for client in (*clients, late):
        client.close()


@pytest.mark.medium
def test_closed_standard_descriptors_are_opened_as_dev_null(serve) -> None:
    closing = "import os; os.closerange(0, 3); "
    script = [sys.executable, "-c", closing + RUN_SERVER]
    server = serve([*script, *WORDS])
    links = [os.readlink(f"/proc/{server.process.pid}/fd/{number}") for number in range(3)]
    assert links == [os.devnull] * 3


def test_a_deleted_working_folder_is_reported_in_one_line(tmp_path: Path) -> None:
    leave = f"import os; os.mkdir('gone'); os.chdir('gone'); os.rmdir('{tmp_path}/gone'); "
    script = [sys.executable, "-c", leave + RUN_SERVER]
    done = ended("--port", "0", folder=tmp_path, script=script)
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1].startswith("The current folder cannot be used: No such file")


@pytest.mark.medium
def test_signals_blocked_at_startup_are_unblocked(serve) -> None:
    blocking = "import signal; signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals()); "
    script = [sys.executable, "-c", blocking + RUN_SERVER]
    server = serve([*script, *WORDS])
    assert server.stop() == 0


def test_other_users_can_read_the_pid_file_and_the_port_file(serve, tmp_path: Path) -> None:
    (tmp_path / "usual").touch(0o644)
    server = serve([*SCRIPT, *WORDS, "--pidfile", "pid", "--port-file", "port"])
    modes = {(server.folder / name).stat().st_mode for name in ("pid", "port")}
    assert modes == {(tmp_path / "usual").stat().st_mode}
