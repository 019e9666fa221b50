"""Common code of the benchmarks: server processes and tables."""

from __future__ import annotations

import ctypes
import os
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        port: int = listener.getsockname()[1]
        return port


def environment() -> dict[str, str]:
    """The environment for a server process: without PYTHONPATH it runs the installed package, not the checkout."""
    return {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}


class Server:
    """A server process in the foreground, with its own folder and port."""

    def __init__(self, name: str, command: str) -> None:
        self.name = name
        self.port = free_port()
        self.folder = tempfile.mkdtemp(prefix=f"bench-{name}-")
        self.started = time.monotonic()
        #: Seconds from the start to the first PONG.
        self.ready_s = 0.0
        with open(os.path.join(self.folder, "output.log"), "wb") as log:
            self.process = subprocess.Popen(
                [word.format(port=self.port, dir=self.folder) for word in shlex.split(command)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                env=environment(),
            )

    def wait_ready(self, seconds: float = 30.0) -> None:
        """Wait for the first PONG."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                if self.command("PING").startswith(b"+PONG"):
                    self.ready_s = time.monotonic() - self.started
                    return
            except OSError:
                pass
            time.sleep(0.005)
        output = Path(self.folder, "output.log").read_text(errors="replace")
        raise SystemExit(f"{self.name} did not answer:\n{output[-2000:]}")

    def command(self, line: str) -> bytes:
        """Send a command line; returns the first bytes of the reply."""
        words = [word.encode() for word in shlex.split(line)]
        frame = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
        with socket.create_connection(("127.0.0.1", self.port), 120) as connection:
            connection.sendall(frame)
            return connection.recv(4096)

    def build(self) -> str:
        """`compiled` or `interpreted`; empty for other servers than miniredis."""
        for line in self.command("INFO server").decode(errors="replace").splitlines():
            if line.startswith("miniredis_build:"):
                return line.partition(":")[2]
        return ""

    def cpu_seconds(self) -> float:
        """CPU time of all threads, from the clock of the process: /proc counts in hundredths of a second."""
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(clock)):
            raise SystemExit(f"{self.name} has ended")
        return time.clock_gettime(clock.value)

    def resident_bytes(self) -> int:
        pages = int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE")

    def stop(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGTERM)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                os.killpg(self.process.pid, signal.SIGKILL)
                self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


@contextmanager
def running_pair(ours: str, peer: str) -> Iterator[tuple[Server, Server]]:
    """Start two servers one after the other, so that neither slows the start of the other."""
    with ExitStack() as stack:
        servers = []
        for name, command in (("ours", ours), ("redis", peer)):
            servers.append(Server(name, command))
            stack.callback(servers[-1].stop)
            servers[-1].wait_ready()
        yield servers[0], servers[1]


def grid(header: list[str], lines: list[list[str]]) -> str:
    """A table in reStructuredText's simple format."""
    widths = [max(len(line[column]) for line in [header, *lines]) for column in range(len(header))]
    rule = "  ".join("=" * width for width in widths)

    def text(line: list[str]) -> str:
        return "  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()

    return "\n".join([rule, text(header), rule, *map(text, lines), rule])
