"""Real processes: miniredis as it is installed from its wheel, beside real clients.

`make system` builds the wheel and installs it in an environment of its own, which has nothing but what a user gets.
No test imports the package from the checkout.
"""

import os
import subprocess
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import pytest

import reference_servers

from oracle.servers import ServerProcess, die_with_parent, redis8_server, redis_server, valkey_server
from system import forks

ROOT = Path(__file__).resolve().parent.parent.parent
#: Where the wheel is installed.
ENVIRONMENT = Path(os.environ.get("MINIREDIS_ENVIRONMENT", ROOT / "build" / "system-venv"))
WORDS = ["--port", "{port}", "--bind", "127.0.0.1", "--dir", "{dir}", "--save", "", "--enable-debug-command", "yes"]
AT_ONCE = ("--repl-diskless-sync-delay", "0")
REAL_SERVERS = {"redis": redis8_server, "redis 7.0": redis_server, "valkey": valkey_server}
#: These tests are about the start of the programs, or measure their memory.  The servers of all others are forked.
STARTED_ANEW = (
    *("/deployment/", "test_console_http.py", "test_figures.py", "test_load.py", "test_process.py"),
    *("test_replication_weight.py", "test_soak.py", "test_steady_work.py"),
)

type Start = Callable[..., ServerProcess]


def program(name: str) -> str:
    path = ENVIRONMENT / "bin" / name
    assert path.exists(), f"{path} is missing: `make system` installs it"
    return str(path)


@pytest.fixture(scope="session", autouse=True)
def tools_of_redis8() -> Iterator[None]:
    """redis-cli, redis-benchmark and redis-sentinel are those of Redis 8.8."""
    with pytest.MonkeyPatch.context() as patched:
        patched.setenv("PATH", str(reference_servers.FOLDER / "redis8" / "bin"), prepend=os.pathsep)
        yield


@cache
def parents() -> forks.Parents:
    return forks.Parents(program("python"), die_with_parent)


@pytest.fixture(scope="module", autouse=True)
def servers_are_forked(request: pytest.FixtureRequest) -> Iterator[None]:
    start_anew, forked = ServerProcess._run, [str(ENVIRONMENT / "bin" / name) for name in forks.PROGRAMS]

    def run(server: ServerProcess) -> subprocess.Popen[bytes]:
        words = [word.format(port=server.port, dir=server.folder) for word in server.command]
        network, words = (words[3], words[4:]) if words[:3] == ["ip", "netns", "exec"] else ("", words)
        if words[0] not in forked or server._env:
            return start_anew(server)
        return parents().fork(words, network, str(server.folder), server._output)

    with pytest.MonkeyPatch.context() as patched:
        if not any(place in request.node.nodeid for place in STARTED_ANEW):
            patched.setattr(ServerProcess, "_run", run)
        yield


@pytest.fixture(scope="session")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The certificates that miniredis-gencert makes."""
    folder = tmp_path_factory.mktemp("tls")
    subprocess.run([program("miniredis-gencert"), str(folder)], check=True, capture_output=True)
    return folder


@pytest.fixture
def start() -> Iterator[Start]:
    """`start("--maxmemory", "10mb")` starts a server of ours and waits until it answers."""
    running: list[ServerProcess] = []

    def start_one(*words: str, command: list[str] | None = None, wait: bool = True) -> ServerProcess:
        server = ServerProcess([*(command or [program("miniredis-server")]), *WORDS, *words])
        running.append(server)
        if wait:
            server.wait_ready()
        return server

    yield start_one
    for server in running:
        server.remove()


@pytest.fixture
def serve(start: Start) -> Iterator[Start]:
    """`serve("redis", "--option", "value")`: a server of that kind, or "ours", without the delay before a sync."""
    real: list[ServerProcess] = []

    def serve_one(kind: str, *words: str) -> ServerProcess:
        if kind == "ours":
            return start(*AT_ONCE, *words)
        real.append(REAL_SERVERS[kind](*AT_ONCE, "--hz", "100", *words))  # a blocked command ends only at a tick
        return real[-1]

    yield serve_one
    for server in real:
        server.remove()


@pytest.fixture(scope="module")
def server_words() -> list[str]:
    return []


@pytest.fixture(scope="module")
def server(server_words: list[str]) -> Iterator[ServerProcess]:
    """One server for the tests of a module."""
    running = ServerProcess([program("miniredis-server"), *WORDS, *server_words])
    try:
        running.wait_ready()
        yield running
        assert running.process.poll() is None, f"the server died:\n{running.output[-3000:]}"
        assert "Traceback" not in running.output, running.output[-3000:]
    finally:
        running.remove()


@pytest.fixture
def cli(server: ServerProcess) -> Callable[..., str]:
    """`cli("GET", "k")` runs redis-cli, not on a terminal; its output."""

    def run(*words: str, data: bytes | None = None, seconds: float = 60) -> str:
        done = subprocess.run(
            ["redis-cli", "-p", str(server.port), *words], input=data or b"", capture_output=True, timeout=seconds
        )
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout.decode(errors="replace")

    return run


@pytest.fixture
def empty(server: ServerProcess) -> ServerProcess:
    """The module's server without keys."""
    client = server.connect()
    assert client(b"FLUSHALL") == b"+OK\r\n"
    client.close()
    return server
