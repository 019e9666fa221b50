"""Common code of the benchmarks: server processes and tables."""

import ctypes
import os
import re
import runpy
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
#: The servers for commands that need no module: Redis 8 and Valkey.  The better figure of the two is the reference.
CORE_REFERENCES = ("redis8", "valkey")
REDIS_PROGRAMS = ROOT / "build" / "reference" / "redis8" / "bin"
REDIS_SERVER, REDIS_BENCHMARK = str(REDIS_PROGRAMS / "redis-server"), str(REDIS_PROGRAMS / "redis-benchmark")
#: Follows each batch of requests; its reply shows that the batch is done.
END = b"end of the batch"
ERROR_REPLY = re.compile(rb"(?:^|\r\n)-([A-Z][^\r]*)")


class Refused(Exception):
    """A server has answered with an error."""


def reference(name: str) -> str:
    """The command of a server that tests/reference_servers.py has installed and describes."""
    installed = runpy.run_path(str(ROOT / "tests" / "reference_servers.py"))
    words = installed["command"](name)
    if name not in CORE_REFERENCES:
        words = ["env", f"LD_LIBRARY_PATH={installed['environment']()['LD_LIBRARY_PATH']}", *words]
    return shlex.join(words) + ' --port {port} --dir {dir} --save "" --enable-debug-command yes'


def core_references() -> dict[str, str]:
    return {name: reference(name) for name in CORE_REFERENCES}


def version_of(name: str) -> str:
    """`8.8.0`"""
    text = subprocess.check_output([shlex.split(reference(name))[0], "--version"], text=True)
    return re.findall(r"v=([\d.]+)", text)[0]


def frame(*words: object) -> bytes:
    """A request; words that are not bytes are sent as their text."""
    encoded = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(encoded) + b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in encoded])


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        port: int = listener.getsockname()[1]
        return port


def tls_arguments(folder: str) -> str:
    """Make a certificate in a folder, and return the arguments of a server that uses it."""
    certificate, key = f"{folder}/server.crt", f"{folder}/server.key"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        + ["-subj", "/CN=localhost", "-out", certificate, "-keyout", key],
        check=True,
        capture_output=True,
    )
    return f"--tls-cert-file {certificate} --tls-key-file {key} --tls-auth-clients no"


@cache
def tls_context() -> ssl.SSLContext:
    """For the clients of such a server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ecdh_curve("prime256v1")  # the servers have different builds of OpenSSL, which may prefer other groups
    return context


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

    def is_running(self) -> bool:
        """Whether its main thread has a processor, or waits for one."""
        return Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(") ")[2].startswith("R")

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


class Connection:
    """Sends batches of requests, and reads their replies without parsing them."""

    def __init__(self, server: Server) -> None:
        self.socket = socket.create_connection(("127.0.0.1", server.port), 600)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, requests: bytes) -> bytes:
        """Return the replies.  Raises `Refused` if one of them is an error."""
        self.socket.sendall(requests + frame("ECHO", END))
        replies = bytearray()
        while True:
            received = self.socket.recv(1 << 20)
            if not received:
                raise ConnectionError("the server has closed the connection")
            replies += received
            if END in replies[-len(received) - len(END) :]:  # pushes may follow it
                break
        if refusal := ERROR_REPLY.search(replies):
            raise Refused(refusal[1].decode(errors="replace"))
        return bytes(replies)


@contextmanager
def started(name: str, command: str) -> Iterator[Server]:
    """A server that answers."""
    server = Server(name, command)
    try:
        server.wait_ready(120)
        yield server
    finally:
        server.stop()


def wait_for(server: Server, line: str, wanted: bytes) -> None:
    """Repeat a command until its reply contains `wanted`."""
    deadline = time.monotonic() + 120
    while wanted not in server.command(line):
        if time.monotonic() > deadline:
            raise SystemExit(f"{server.name}: no {wanted.decode()} in the reply of {line}")
        time.sleep(0.05)


@contextmanager
def with_replica(primary: Server, command: str) -> Iterator[Server]:
    """Start a replica, and wait until it follows."""
    primary.command("CONFIG SET repl-diskless-sync-delay 0")
    with started(f"{primary.name}-replica", f"{command} --replicaof 127.0.0.1 {primary.port}") as replica:
        wait_for(replica, "INFO replication", b"master_link_status:up")
        wait_for(primary, "INFO replication", b"state=online")
        yield replica


@contextmanager
def running_all(commands: dict[str, str]) -> Iterator[list[Server]]:
    """Start servers one after the other, so that none slows the start of another."""
    with ExitStack() as stack:
        yield [stack.enter_context(started(name, command)) for name, command in commands.items()]


def grid(header: list[str], lines: list[list[str]]) -> str:
    """A table in reStructuredText's simple format."""
    widths = [max(len(line[column]) for line in [header, *lines]) for column in range(len(header))]
    rule = "  ".join("=" * width for width in widths)

    def text(line: list[str]) -> str:
        return "  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()

    return "\n".join([rule, text(header), rule, *map(text, lines), rule])
