"""Serving clients over real sockets while a script runs: the client of the script, and BUSY replies to others."""

import socket
import ssl
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from twisted.internet.epollreactor import EPollReactor

from miniredis.commands.context import Context
from miniredis.commands.declaration import Command
from miniredis.config.config import Config
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.rules import Rule
from miniredis.resp.errors import ReplyError
from miniredis.server.busy import BusyTurns
from miniredis.server.endpoint import HubEndpoint
from miniredis.server.protocol import SessionFactory
from miniredis.server.tls_context import build_contexts
from miniredis.server.tls_wrapping import TlsSessions, wrap_server
from miniredis.testing.memory import MemoryServer
from server.test_hub_loop import add_log
from server.tls_edge import make_files, trusting

BUSY = b"-BUSY a script runs\r\n"


class RefuseAll(Rule):
    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        raise ReplyError(b"BUSY a script runs")


class Edge:
    """A server on each kind of port; the test runs the reactor step by step.  TIME runs `steps` as a script would."""

    def __init__(self, folder: Path) -> None:
        self.reactor: Any = EPollReactor()
        self.memory = MemoryServer()
        self.engine = self.memory.engine
        self.engine.admission.rules[GATE_BUSY] = RefuseAll()
        self.factory = SessionFactory(self.engine, partial(self.reactor.callLater, 0))
        self.busy = BusyTurns(self.factory, self.reactor)
        self.engine.process.while_busy = self.busy.run
        self.ports: list[Any] = []
        self.listening: list[Any] = []
        HubEndpoint(self.reactor, 0, "127.0.0.1").listen(self.factory).addCallback(self.listening.append)
        self.path = str(folder / "socket")
        self.add_port(self.reactor.listenUNIX(self.path, self.factory))
        self.steps: list[Callable[[], object]] = []
        self.commands = self.engine.commands.by_name
        self.commands[b"TIME"].run = self._script
        self._sockets: list[socket.socket] = []

    def add_port(self, port: Any) -> Any:
        self.ports.append(port)
        return port

    def _script(self, ctx: Context, argv: list[bytes]) -> object:
        self.engine.admission.gates |= GATE_BUSY
        for step in self.steps:
            step()
        self.engine.admission.gates &= ~GATE_BUSY
        return b"done"

    def poll(self, count: int = 8) -> None:
        """Serve other clients, as the count hook of a script does."""
        assert self.engine.process.while_busy is not None
        for _ in range(count):
            self.engine.process.while_busy()

    def tcp(self) -> socket.socket:
        return self._keep(socket.create_connection(("127.0.0.1", self.listening[0].getHost().port)))

    def unix(self) -> socket.socket:
        client = socket.socket(socket.AF_UNIX)
        client.connect(self.path)
        return self._keep(client)

    def _keep(self, client: socket.socket) -> socket.socket:
        self._sockets.append(client)
        client.setblocking(False)
        return client

    def turn(self, count: int = 8) -> None:
        for _ in range(count):
            self.reactor.iterate(0)

    def run_script(self, client: socket.socket, *steps: Callable[[], object]) -> None:
        self.steps = list(steps)
        client.send(b"TIME\r\n")
        self.turn()

    def close(self) -> None:
        for each in self._sockets:
            each.close()
        self.turn()
        self.listening[0].stopListening()
        self.factory.hub.stop()
        for port in self.ports:
            port.stopListening()
        self.turn()


@pytest.fixture
def edge(tmp_path: Path) -> Iterator[Edge]:
    edge = Edge(tmp_path)
    yield edge
    edge.close()


def received(client: socket.socket) -> bytes:
    try:
        return client.recv(1 << 16)
    except BlockingIOError:
        return b""


@pytest.fixture(params=["tcp", "unix"])
def other(request: pytest.FixtureRequest, edge: Edge) -> socket.socket:
    client: socket.socket = getattr(edge, request.param)()
    edge.turn()
    return client


@pytest.fixture(params=["tcp", "unix"])
def scripter(request: pytest.FixtureRequest, edge: Edge) -> socket.socket:
    client: socket.socket = getattr(edge, request.param)()
    edge.turn()
    return client


def test_other_clients_get_busy_while_a_script_runs(edge: Edge, scripter: socket.socket, other: socket.socket) -> None:
    seen: list[bytes] = []
    edge.run_script(
        scripter,
        lambda: other.send(b"GET a\r\nCLIENT GETNAME\r\n"),
        edge.poll,
        lambda: seen.append(received(other)),
    )
    assert seen == [BUSY + b"$-1\r\n"]
    assert received(scripter) == b"$4\r\ndone\r\n"


def test_the_calling_client_is_not_served_before_the_script_ends(
    edge: Edge, scripter: socket.socket, other: socket.socket
) -> None:
    seen: list[bytes] = []
    edge.run_script(
        scripter, lambda: scripter.send(b"GET a\r\nPING\r\n"), edge.poll, lambda: seen.append(received(scripter))
    )
    assert seen == [b""]
    assert received(scripter) == b"$4\r\ndone\r\n$-1\r\n+PONG\r\n"


def test_pipelined_requests_after_a_script_run_after_it(edge: Edge, scripter: socket.socket) -> None:
    edge.steps = [edge.poll]
    scripter.send(b"PING\r\nTIME\r\nPING\r\n")
    edge.turn()
    assert received(scripter) == b"+PONG\r\n$4\r\ndone\r\n+PONG\r\n"


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_a_client_that_connects_while_a_script_runs_is_answered(edge: Edge, scripter: socket.socket, kind: str) -> None:
    late: list[socket.socket] = []
    seen: list[bytes] = []
    edge.run_script(
        scripter,
        lambda: late.append(getattr(edge, kind)()),
        edge.poll,
        lambda: late[0].send(b"GET a\r\n"),
        edge.poll,
        lambda: seen.append(received(late[0])),
    )
    assert seen == [BUSY]
    late[0].send(b"PING\r\n")
    edge.turn()
    assert received(late[0]) == b"+PONG\r\n"


def test_another_client_can_end_a_running_script(edge: Edge, scripter: socket.socket, other: socket.socket) -> None:
    killed: list[bool] = []

    def kill(ctx: Context, argv: list[bytes]) -> object:
        killed.append(True)
        return b"killed"

    edge.commands[b"RESET"].run = kill

    def poll_until_killed() -> None:
        for _ in range(100):
            if killed:
                break
            edge.poll(1)

    edge.run_script(scripter, lambda: other.send(b"RESET\r\n"), poll_until_killed)
    assert killed == [True]
    assert received(other) == b"$6\r\nkilled\r\n"
    assert received(scripter) == b"$4\r\ndone\r\n"


def test_clients_that_disconnect_while_a_script_runs_are_removed(
    edge: Edge, scripter: socket.socket, other: socket.socket
) -> None:
    edge.run_script(scripter, other.close, edge.poll, edge.poll)
    assert received(scripter) == b"$4\r\ndone\r\n"
    assert len(edge.engine.clients.sessions) == 1


def test_the_calling_client_may_disconnect_while_its_script_runs(
    edge: Edge, scripter: socket.socket, other: socket.socket
) -> None:
    edge.run_script(scripter, scripter.close, edge.poll)
    edge.turn()
    assert len(edge.engine.clients.sessions) == 1
    other.send(b"PING\r\n")
    edge.turn()
    assert received(other) == b"+PONG\r\n"


def test_messages_published_by_a_running_script_reach_subscribers(
    edge: Edge, scripter: socket.socket, other: socket.socket
) -> None:
    other.send(b"SUBSCRIBE c\r\n")
    edge.turn()
    assert received(other).startswith(b"*3\r\n")
    seen: list[bytes] = []
    edge.run_script(
        scripter,
        lambda: edge.engine.pubsub.publish(b"c", b"now"),
        edge.poll,
        lambda: seen.append(received(other)),
    )
    assert seen == [b"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$3\r\nnow\r\n"]


def test_the_clock_is_frozen_for_the_script_only(edge: Edge, scripter: socket.socket) -> None:
    times: list[int] = []
    clock = edge.engine.keyspace.clock

    def note() -> None:
        times.append(clock.now_ms)

    edge.run_script(scripter, note, lambda: edge.memory.clock.advance(5), edge.poll, note)
    assert times[0] == times[1]
    edge.turn()
    assert scripter.send(b"PING\r\n")
    edge.turn()
    assert clock.now_ms == times[0] + 5000


def test_a_long_pipeline_of_another_client_gets_busy_replies(
    edge: Edge, scripter: socket.socket, other: socket.socket
) -> None:
    seen = bytearray()
    edge.run_script(
        scripter, lambda: other.send(b"PING\r\n" * 1500), lambda: edge.poll(12), lambda: seen.extend(received(other))
    )
    edge.turn()
    seen.extend(received(other))
    assert bytes(seen).count(b"-BUSY") == 1500


def test_requests_scheduled_before_a_script_are_all_answered(edge: Edge) -> None:
    first, scripter, last = edge.tcp(), edge.tcp(), edge.tcp()
    edge.turn()
    seen: list[bytes] = []
    edge.steps = [edge.poll, lambda: seen.append(received(first) + received(last))]
    for client in (first, scripter, last):
        client.send(b"GET a\r\n" * 3 if client is not scripter else b"TIME\r\n")
    edge.turn()
    answers = seen[0] + received(first) + received(last)
    assert answers.count(BUSY) + answers.count(b"$-1\r\n") == 6
    assert received(scripter) == b"$4\r\ndone\r\n"


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_replies_that_wait_for_the_log_stay_held_while_a_script_runs(
    edge: Edge, scripter: socket.socket, kind: str
) -> None:
    log = add_log(edge.memory)
    writer, late = getattr(edge, kind)(), getattr(edge, kind)()
    edge.turn()
    writer.send(b"SET k v\r\n")
    edge.turn()
    assert received(writer) == b""
    seen: list[bytes] = []
    edge.run_script(
        scripter,
        lambda: writer.send(b"GET k\r\n"),
        lambda: late.send(b"GET k\r\n"),
        edge.poll,
        lambda: seen.extend([received(writer), received(late)]),
    )
    # A client whose replies wait for the log stays waiting; any other gets BUSY at once.
    assert seen == [b"", BUSY]
    log.release(log.appended)
    edge.turn()
    assert received(writer) == b"+OK\r\n$1\r\nv\r\n"
    assert received(scripter) == b"$4\r\ndone\r\n"


def test_polling_within_a_poll_does_nothing(edge: Edge, scripter: socket.socket, other: socket.socket) -> None:
    def poll(ctx: Context, argv: list[bytes]) -> object:
        edge.poll()
        return b"polled"

    edge.commands[b"RESET"].run = poll
    edge.run_script(scripter, lambda: other.send(b"RESET\r\n"), edge.poll)
    assert received(other) == b"$6\r\npolled\r\n"


@pytest.mark.interpreted
def test_an_exception_closes_only_the_connection_that_caused_it(
    edge: Edge, scripter: socket.socket, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = edge.unix()
    edge.turn()

    def plan_failure() -> None:
        failing = next(each.connection for each in edge.factory.protocols if not each.connection.is_running)
        monkeypatch.setattr(failing, "proceed", Mock(side_effect=ZeroDivisionError))
        failing.wake()

    edge.run_script(scripter, plan_failure, edge.poll)
    edge.turn()
    assert received(scripter) == b"$4\r\ndone\r\n"
    assert other.recv(10) == b""


def test_tls_clients_are_served_while_a_script_runs(edge: Edge, scripter: socket.socket, tmp_path: Path) -> None:
    files = make_files(tmp_path)
    config = Config()
    for name, value in (("cert-file", f"{files}/redis.crt"), ("key-file", f"{files}/redis.key"),
                        ("auth-clients", "no"), ("session-caching", "no")):  # fmt: skip
        config.assign("tls-" + name, value.encode())
    contexts = build_contexts(config)
    wrapped = wrap_server(TlsSessions(edge.factory, lambda session, tls: None), lambda: contexts.client, edge.reactor)
    port = edge.add_port(edge.reactor.listenTCP(0, wrapped, interface="127.0.0.1"))
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = trusting(files, "").wrap_bio(incoming, outgoing, server_hostname="localhost")
    client = edge._keep(socket.create_connection(("127.0.0.1", port.getHost().port)))

    def exchange(serve: Callable[[], object]) -> None:
        for _ in range(5):
            if outgoing.pending:
                client.send(outgoing.read())
            serve()
            data = received(client)
            if data:
                incoming.write(data)
            try:
                tls.do_handshake()
            except ssl.SSLWantReadError:
                continue

    exchange(edge.turn)
    seen: list[bytes] = []
    edge.run_script(
        scripter,
        lambda: tls.write(b"GET a\r\n"),
        lambda: exchange(edge.poll),
        lambda: seen.append(tls.read(100)),
    )
    assert seen == [BUSY]
