"""A server under callgrind or strace that runs only when it is told to; lockstep.c is the server's side of that.

The clients send their requests while the server waits.  `run` then lets a given time pass, and returns when the server
waits again.  So each run has the same turns.
"""

import re
import shlex
import shutil
import socket
import ssl
import struct
import subprocess
import sysconfig
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

from servers import END, ERROR_REPLY, Refused, Server, frame, tls_context

COMPILER = shlex.split(sysconfig.get_config_var("CC") or "cc")
#: The orders of lockstep.c, and its system calls.
INSTRUMENT, BEGIN_COUNT, END_COUNT = -1, -2, -3
OWN_CALLS = ("ppoll", "sendmmsg", "recvmmsg")
MILLISECOND_NS, SECOND_NS = 1_000_000, 1_000_000_000
#: The real time after which a server that does not answer counts as broken.
PATIENCE_S = 300


def build_library(folder: Path) -> Path:
    library = folder / "lockstep.so"
    source = Path(__file__).with_suffix(".c")
    subprocess.run([*COMPILER, "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
    return library


class Callgrind:
    """Counts instructions, also those of threads and of children that have ended."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        # Until the first count, the server runs much faster without instrumentation.  The misses of Python's
        # cache of methods are left out: they follow the addresses of names, and vary a count by 2%.
        self.command = (
            "valgrind -q --tool=callgrind --trace-children=yes --instr-atstart=no --dump-line=no --vgdb=no"
            f" --toggle-collect=find_name_in_mro --collect-atstart=yes --callgrind-out-file={folder}/counts.%p"
        )

    def begin(self) -> None:
        for dump in self._folder.glob("counts.*"):
            dump.unlink()

    def end(self, copy: Path | None) -> int:
        dumps = sorted(self._folder.glob("counts.*"), key=lambda dump: -dump.stat().st_size)
        for number, dump in enumerate(dumps if copy else ()):
            shutil.copy(dump, f"{copy}.callgrind{number or ''}")
        return sum(int(total) for dump in dumps for total in re.findall(rb"\ntotals: (\d+)", dump.read_bytes()[-200:]))


class Strace:
    """Counts system calls, also those of threads and children."""

    def __init__(self, folder: Path) -> None:
        self._log = folder / "calls"
        self._begun_at = 0
        self.command = f"strace -f -qq -e raw=all -e signal=none -e trace=!{','.join(OWN_CALLS)} -o {self._log}"

    def begin(self) -> None:
        self._begun_at = self._log.stat().st_size

    def end(self, copy: Path | None) -> int:
        with self._log.open() as log:
            log.seek(self._begun_at)
            calls = Counter(re.findall(r"^\d+ +(\w+)\(", log.read(), re.MULTILINE))
        if copy:
            Path(f"{copy}.calls").write_text("".join(f"{count:9} {name}\n" for name, count in calls.most_common()))
        return calls.total()


type Tool = type[Callgrind] | type[Strace]


class SteppedServer:
    """A server that has bound its first port, and has not loaded its data yet."""

    def __init__(self, name: str, command: str, tool: Tool, library: Path) -> None:
        self.name = name
        self.now_ns = 0
        #: The start of the names of files that get the details of each count.
        self.details: Path | None = None
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="counts-")))
            self._tool = tool(folder)
            listener = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET))
            listener.bind(str(folder / "orders"))
            listener.listen()
            variables = f"LD_PRELOAD={library} LOCKSTEP_SOCKET={folder}/orders PYTHONHASHSEED=0"
            self._server = Server(name, f"{self._tool.command} env {variables} {command}")
            stack.callback(self._server.stop)
            self._control = stack.enter_context(self._accept(listener))
            self._control.settimeout(PATIENCE_S)
            self.pid = struct.unpack("3i", self._control.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
            self._await_report()
            self._resources = stack.pop_all()
        self.port = self._server.port

    def close(self) -> None:
        self._resources.close()

    def _accept(self, listener: socket.socket) -> socket.socket:
        listener.settimeout(1)
        while self._server.process.poll() is None and time.monotonic() < self._server.started + PATIENCE_S:
            with suppress(TimeoutError):
                return listener.accept()[0]
        raise self._failure("does not listen")

    def _failure(self, what: str) -> SystemExit:
        output = Path(self._server.folder, "output.log").read_text(errors="replace")
        return SystemExit(f"{self.name} {what}:\n{output[-2000:]}")

    def _await_report(self) -> None:
        if not (report := self._control.recv(8)):
            raise self._failure("has ended")
        self.now_ns = struct.unpack("q", report)[0]

    def _order(self, word: int) -> None:
        self._control.send(struct.pack("q", word))
        self._await_report()

    def run(self, passed_ns: int) -> None:
        """Let this time pass, and the server work until it waits again."""
        self._order(passed_ns)

    def pause(self, passed_ns: int = MILLISECOND_NS) -> None:
        """As `run`, after the server's threads and children have done what they can."""
        while is_working(self.pid) or is_working(self.pid):  # a thread may wake one that was looked at before
            time.sleep(0.002)
        self.run(passed_ns)

    def pause_until(self, is_done: Callable[[], object], passed_ns: int = MILLISECOND_NS) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not is_done():
            if time.monotonic() > deadline:
                raise self._failure("does not get on")
            self.pause(passed_ns)

    def count(self, work: Callable[[], object]) -> int:
        """The tool's count for what the server does during `work`."""
        self._order(INSTRUMENT)
        self._tool.begin()
        self._order(BEGIN_COUNT)
        work()
        self._order(END_COUNT)
        return self._tool.end(self.details)

    def pass_periodic_work(self) -> None:
        """Go to the middle between two rounds of a server with `hz 1`, so that a short count has none of them."""
        self.pause(SECOND_NS)
        self.pause(SECOND_NS + SECOND_NS // 2 - self.now_ns % SECOND_NS)

    @contextmanager
    def client(self, tls_port: int = 0) -> Iterator[SteppedClient]:
        with closing(SteppedClient(self, tls_port)) as client:
            yield client


def is_working(pid: int) -> bool:
    """Whether a thread of the process or of its children runs, or waits for a processor or a disk."""
    with suppress(FileNotFoundError, ProcessLookupError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            if (task / "stat").read_text().rpartition(") ")[2][0] not in "SZ":
                return True
            if any(map(is_working, map(int, (task / "children").read_text().split()))):
                return True
    return False


class SteppedClient:
    """A connection to a `SteppedServer`, with TLS if it has a port for that."""

    #: The time of a round trip, and that which each request of a pipeline adds.
    TRIP_NS, REQUEST_NS = 20_000, 1_000

    def __init__(self, server: SteppedServer, tls_port: int = 0) -> None:
        self.server = server
        self.socket = socket.create_connection(("127.0.0.1", tls_port or server.port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)  # noqa: FBT003
        server.run(self.TRIP_NS)
        if tls_port:
            self.socket = tls_context().wrap_socket(self.socket, do_handshake_on_connect=False)
            server.pause_until(self._shake_hands, self.TRIP_NS)
            server.run(self.TRIP_NS)

    def _shake_hands(self) -> bool:
        try:
            self.socket.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    def close(self) -> None:
        self.socket.close()

    def receive(self) -> bytes:
        """What the server has sent; time passes while that is nothing.  Raises `Refused` for an error reply."""
        received = bytearray()

        def has_come() -> bool:
            with suppress(BlockingIOError, ssl.SSLWantReadError):
                received.extend(self.socket.recv(1 << 22))
                if not received:
                    raise ConnectionError(f"{self.server.name} has closed the connection")
            return bool(received)

        self.server.pause_until(has_come)
        if refusal := ERROR_REPLY.search(received):
            raise Refused(refusal[1].decode(errors="replace"))
        return bytes(received)

    def ask(self, *words: object) -> bytes:
        """The reply to a request, if that is short."""
        self.socket.sendall(frame(*words))
        self.server.run(self.TRIP_NS)
        return self.receive()

    def send(self, requests: list[bytes]) -> None:
        """Send a pipeline that fits into the kernel's buffers, and wait for all replies."""
        self.socket.sendall(b"".join([*requests, frame("ECHO", END)]))
        self.server.run(self.TRIP_NS + self.REQUEST_NS * len(requests))
        replies = b""
        while END not in replies:
            replies = replies[-len(END) :] + self.receive()
