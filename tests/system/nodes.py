"""A cluster of real processes for a test, made by redis-cli, ended with the test."""

import os
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import closing

import reference_servers

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection
from system.conftest import program

TIMEOUT_MS = 2000
READY_S = 60.0

#: Ports whose bus port is free as well: both are below the range the system hands out (32768 and up), from which a
#: connection may have taken any.  Test runs that go on beside each other begin in different places.
FIRST_PORT, LAST_PORT = 20_000, 22_700
_next_port = [FIRST_PORT + os.getpid() * 97 % 2_000]


def _reserve(port: int) -> None:
    """Raises `OSError` if the port is in use or reserved.  As in `free_port`, a connection in TIME_WAIT holds it."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", port))
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # only now, or `bind` would ignore a reservation
        listener.listen()
        with socket.create_connection(("127.0.0.1", port)):
            listener.accept()[0].close()


def free_node_ports(count: int) -> int:
    """The first of so many ports in a row that are free, and so are the ports of their buses."""
    while True:
        first = _next_port[0] + 1
        _next_port[0] += count
        if _next_port[0] > LAST_PORT:
            _next_port[0] = FIRST_PORT
            continue
        try:
            for port in range(first, first + count):
                for each in (port, port + 10_000):
                    _reserve(each)
        except OSError:
            continue
        return first


def free_node_port() -> int:
    return free_node_ports(1)


def until(condition: Callable[[], object], what: str = "not reached", seconds: float = READY_S) -> None:
    """Wait for other processes; never for a fixed time.  A costly condition is asked less often."""
    deadline = time.monotonic() + seconds
    while (asked := time.monotonic()) and not condition():
        assert time.monotonic() < deadline, what
        time.sleep(min(0.02 + 3 * (time.monotonic() - asked), 0.1))


def first_connection(port: int) -> SocketConnection:
    """To a program that has just been started."""
    deadline = time.monotonic() + 20
    while True:
        try:
            return SocketConnection(("127.0.0.1", port))
        except OSError:
            assert time.monotonic() < deadline
            time.sleep(0.01)


def kill(*servers: ServerProcess) -> None:
    for server in servers:
        server.process.kill()
    for server in servers:
        server.process.wait()


def printed(server: ServerProcess, *words: str, check: bool = True) -> str:
    """What redis-cli prints for one command; without `check`, nothing if the server does not answer.

    Tests ask again and again until the nodes agree; a process for each question would take most of the time.
    """
    try:
        with closing(server.connect()) as connection:
            if password := os.environ.get("REDISCLI_AUTH"):
                connection(b"AUTH", password.encode())
            return shown(connection(*[word.encode() for word in words]))
    except OSError, AssertionError:
        if check:
            raise
        return ""


def wait_in_step(*replicas: ServerProcess) -> None:
    """Each has a method `cli`."""
    until(lambda: all("link_status:up" in each.cli("INFO", "replication") for each in replicas), "no sync")


class NodeProcess(ServerProcess):
    """A node; `prefix` are words before its command, such as those that enter a network.

    `reference` names the server of tests/reference_servers.py that it is instead of miniredis.
    """

    def __init__(self, *words: str, host: str = "127.0.0.1", prefix: tuple[str, ...] = (), reference: str = "") -> None:
        self.node_port = free_node_port()
        self.host = host
        server = reference_servers.command(reference) if reference else [program("miniredis-server")]
        command = [
            *prefix, *server, "--port", str(self.node_port), "--bind", host, "--dir", "{dir}",
            "--save", "", "--cluster-enabled", "yes", "--cluster-node-timeout", str(TIMEOUT_MS),
            "--protected-mode", "no", "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0", *words,
        ]  # fmt: skip
        super().__init__(command)
        self.port = self.node_port

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"

    cli = printed

    def connect(self) -> SocketConnection:
        return SocketConnection((self.host, self.port))

    def wait_ready(self, seconds: float = READY_S) -> None:
        """The nodes of a cluster start at the same time, so each takes longer than alone."""
        super().wait_ready(seconds)

    def state(self) -> str:
        return self.cli("CLUSTER", "INFO").split("\r\n")[0].split("\n")[0].strip().removeprefix("cluster_state:")

    def id(self) -> str:
        return self.cli("CLUSTER", "MYID").strip()

    def serves(self, key: str) -> bool:
        return self.cli("EXISTS", key, check=False).strip() in ("0", "1")

    def reshard(self, source: str, target: NodeProcess, slots: int) -> None:
        """Let redis-cli move so many slots from the node with this id."""
        words = ["--cluster-from", source, "--cluster-to", target.id(), "--cluster-slots", str(slots), "--cluster-yes"]
        run_cli("--cluster", "reshard", self.address, *words)


def own_slots(node: ServerProcess) -> list[str]:
    """The slots and ranges of a node with a method `cli`."""
    return node.cli("CLUSTER", "NODES").split("myself")[1].split("\n")[0].split(" connected ")[1].split()


def shown(reply: bytes) -> str:
    """A RESP2 reply as redis-cli prints it into a pipe: each element on a line of its own."""
    lines: list[str] = []
    at = 0
    while at < len(reply):
        end = reply.index(b"\r\n", at)
        kind, rest = reply[at : at + 1], reply[at + 1 : end]
        at = end + 2
        if kind == b"$":
            length = max(int(rest), 0)
            lines.append(reply[at : at + length].decode())
            at += length + 2 if rest != b"-1" else 0
        elif kind != b"*" or rest in (b"0", b"-1"):
            lines.append("" if kind == b"*" else rest.decode())
    text = "\n".join(lines)
    return text if text.endswith("\n") else text + "\n"


def shared_view(lines: str) -> str:
    """The parts of CLUSTER NODES on which all nodes agree: names, addresses, roles, primaries, epochs and slots."""
    found: list[str] = []
    for line in lines.splitlines():
        node, address, flags, primary, _, _, epoch, _, *slots = line.split()
        found.append(" ".join([node, address, flags.removeprefix("myself,"), primary, epoch, *slots]))
    return "\n".join(sorted(found))


def run_cli(*words: str, check: bool = True, stdin: str = "") -> str:
    done = subprocess.run(["redis-cli", *words], capture_output=True, text=True, input=stdin, timeout=300, check=False)
    assert not check or done.returncode == 0, (words, done.stdout[-3000:], done.stderr[-1000:])
    return done.stdout


def wait_agreed(address: str) -> None:
    """What one node did, the others hear of by and by; redis-cli moves no slots before they have."""
    until(lambda: "All nodes agree" in run_cli("--cluster", "check", address, check=False), "the nodes do not agree")


class Nodes:
    """`processes` in the order in which redis-cli was told of them: primaries first."""

    def __init__(self, processes: list[NodeProcess], replicas: int) -> None:
        self.processes = processes
        for process in processes:
            process.wait_ready()
        run_cli("--cluster", "create", *[process.address for process in processes], "--cluster-replicas",
                str(replicas), "--cluster-yes")  # fmt: skip
        self.wait_ok()
        wait_in_step(*processes[len(processes) // (1 + replicas) :])

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()

    def wait_ok(self) -> None:
        for process in self.alive():
            until(lambda process=process: process.state() == "ok", f"{process.address} is not ok")  # type: ignore[misc]

    def alive(self) -> list[NodeProcess]:
        return [process for process in self.processes if process.process.poll() is None]

    def owner_of(self, key: str) -> NodeProcess:
        """The process that serves a key."""
        return next(process for process in self.alive() if process.serves(key))

    def check(self) -> str:
        wait_agreed(self.alive()[0].address)
        return run_cli("--cluster", "check", self.alive()[0].address)

    def remove(self) -> None:
        for process in self.alive():
            process.process.terminate()
        for process in self.processes:
            assert "Traceback" not in process.output, process.output[-3000:]
            process.remove()
