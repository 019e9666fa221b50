"""Starts real servers for tests: redis-server and Valkey, each with its own directory and port.

Rules: a server started here ends with the test run, even when the run is killed (the kernel ends it); it listens on
loopback only; it writes only to its directory.
"""

import ctypes
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import reference_servers

from oracle.wire import SocketConnection

START_SECONDS = 20.0
STOP_SECONDS = 10.0
PR_SET_PDEATHSIG = 1


def free_port() -> int:
    """A port that the system gives to no other socket for a minute, but that a server with SO_REUSEADDR can take.

    A server needs a moment to start, in which a connection of another test could get a port that is merely free.  So
    this leaves a connection of the port in the state TIME_WAIT.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
        listener.accept()[0].close()
        port: int = listener.getsockname()[1]
        return port


def valkey_binary() -> str:
    """The program of Valkey 9.1."""
    return reference_servers.command("valkey")[0]


#: A limit well above what any test needs, so that a faulty server cannot exhaust the machine.
MEMORY_BYTES = 6 << 30


if sys.platform == "win32":
    die_with_parent = None  # it has no `preexec_fn`
else:
    import resource

    def die_with_parent() -> None:
        """For `preexec_fn`: let the kernel end this process when the test run ends in any way."""
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
        if sys.platform == "linux":
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


PRLIMIT, SETPRIV = shutil.which("prlimit"), shutil.which("setpriv")


def limited(words: Sequence[str]) -> dict[str, object]:
    """Arguments for Popen with the effect of `die_with_parent`, if possible without the slow fork of the test process."""
    if PRLIMIT and SETPRIV:
        return {"args": [PRLIMIT, f"--as={MEMORY_BYTES}", SETPRIV, "--pdeathsig", "KILL", *words]}
    return {"args": words, "preexec_fn": die_with_parent}


def until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 30
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.02)


class ServerProcess:
    """A server process in the foreground, with its directory, port and output.

    `command` may contain {port} and {dir}.
    """

    def __init__(self, command: Sequence[str], *, env: dict[str, str] | None = None) -> None:
        self.port = free_port()
        self.folder = Path(tempfile.mkdtemp(prefix="server-"))
        self.output_path = self.folder / "output.log"
        self._output = self.output_path.open("wb")
        self._env = env
        self.command = list(command)
        self.process = self._run()

    def _run(self) -> subprocess.Popen[bytes]:
        words = [word.format(port=self.port, dir=self.folder) for word in self.command]
        streams = {"stdin": subprocess.DEVNULL, "stdout": self._output, "stderr": subprocess.STDOUT}
        return subprocess.Popen(**limited(words), cwd=self.folder, env=self._env, **streams)

    def __enter__(self) -> ServerProcess:
        return self

    def __exit__(self, *problem: object) -> None:
        self.remove()

    def load(self, folder: Path) -> None:
        """Stop, and start again with a copy of the files in `folder`."""
        self.stop()
        shutil.rmtree(self.folder / "appendonlydir", ignore_errors=True)
        shutil.copytree(folder, self.folder, dirs_exist_ok=True)
        self.start_again()

    def start_again(self) -> None:
        """Start `command` again in the same directory, after the process has ended."""
        self.process = self._run()

    @property
    def output(self) -> str:
        return self.output_path.read_text(errors="replace")

    def forget_output(self) -> None:
        self._output.seek(0)
        self._output.truncate()

    def wait_ready(self, seconds: float = START_SECONDS) -> None:
        """Wait until PING is answered with PONG."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                connection = SocketConnection(("127.0.0.1", self.port))
                try:
                    if connection(b"PING") in (b"+PONG\r\n", b"-NOAUTH Authentication required.\r\n"):
                        return
                finally:
                    connection.close()
            except OSError, AssertionError:
                pass
            time.sleep(0.01)
        raise AssertionError(f"the server on port {self.port} did not start:\n{self.output[-3000:]}")

    def connect(self) -> SocketConnection:
        return SocketConnection(("127.0.0.1", self.port))

    def stop(self) -> int:
        """End the process, by force when it does not stop; return its exit status."""
        if self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                self.process.kill()
        return self.process.wait()

    def remove(self) -> None:
        """Stop the process and delete its directory."""
        self.stop()
        self._output.close()
        shutil.rmtree(self.folder, ignore_errors=True)


#: The old version; PATH may contain a newer one.
DEBIANS_SERVER = "/usr/bin/redis-server"
PLAIN_OPTIONS = ["--port", "{port}", "--dir", "{dir}", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]


def redis_server(*options: str) -> ServerProcess:
    """Start Debian's redis-server 7.0.15 without persistence and wait until it is ready."""
    return _start([DEBIANS_SERVER, *PLAIN_OPTIONS, "--enable-debug-command", "yes", *options])


def redis8_server(*options: str) -> ServerProcess:
    """Start Redis 8.8 without persistence and wait until it is ready."""
    return reference_server("redis8", *options)


def valkey_server(*options: str) -> ServerProcess:
    """Start Valkey 9.1 without persistence and wait until it is ready."""
    return _start([valkey_binary(), *PLAIN_OPTIONS, "--enable-debug-command", "yes", *options])


def reference_server(name: str, *options: str) -> ServerProcess:
    """Start a server of tests/reference_servers.py, "redis8", "search" or "series", and wait until it is ready."""
    command = [*reference_servers.command(name), *PLAIN_OPTIONS, "--enable-debug-command", "yes", *options]
    return _start(command, reference_servers.environment())


def _start(command: list[str], env: dict[str, str] | None = None) -> ServerProcess:
    for attempt in range(3):  # another process may have taken the free port
        server = ServerProcess(command, env=env)
        try:
            server.wait_ready()
        except AssertionError:
            server.remove()
            if attempt == 2:
                raise
        else:
            return server
    raise AssertionError("unreachable")
