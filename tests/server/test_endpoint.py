"""The hub's endpoint under a reactor: its string form, ordinary protocols, the fallback, and Redis sessions."""

import errno
import os
import select
import socket
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest
from twisted.internet.address import IPv4Address, IPv6Address
from twisted.internet.endpoints import serverFromString
from twisted.internet.epollreactor import EPollReactor
from twisted.internet.error import CannotListenError, ConnectionDone, ConnectionLost
from twisted.internet.interfaces import (
    IConsumer,
    IHalfCloseableProtocol,
    IListeningPort,
    IPullProducer,
    IPushProducer,
    IReactorFDSet,
    IReactorTCP,
    IStreamServerEndpoint,
    ITCPTransport,
    ITransport,
)
from twisted.internet.protocol import Factory, Protocol
from twisted.internet.selectreactor import SelectReactor
from twisted.internet.testing import MemoryReactor
from twisted.protocols.basic import LineReceiver
from twisted.protocols.wire import Echo
from twisted.python.failure import Failure
from twisted.web.resource import Resource
from twisted.web.server import Request, Site
from zope.interface import implementer, implementer_only
from zope.interface.verify import verifyObject

from miniredis.server.addresses import address_text
from miniredis.server.endpoint import HubEndpoint, ordinary_endpoint
from miniredis.server.hub import HubReader, hub_of
from miniredis.server.interfaces import IDirectSessions
from miniredis.server.listener import SessionPort
from miniredis.server.protocol import SessionFactory, SessionProtocol
from miniredis.server.transport_loop import HubTransport
from miniredis.testing.memory import MemoryServer


class Edge:
    """A reactor that the test runs step by step, and clients of its ports."""

    def __init__(self, reactor: Any) -> None:
        self.reactor = reactor
        self._sockets: list[socket.socket] = []
        self.ports: list[Any] = []

    def listen(self, factory: Any, interface: str = "127.0.0.1") -> Any:
        return self.listen_on(HubEndpoint(self.reactor, 0, interface), factory)

    def listen_on(self, endpoint: Any, factory: Any) -> Any:
        done: list[Any] = []
        endpoint.listen(factory).addBoth(done.append)
        if not isinstance(done[0], Failure):
            self.ports.append(done[0])
        return done[0]

    def connect(self, port: Any) -> socket.socket:
        host = port.getHost()
        client = socket.create_connection((host.host, host.port))
        client.setblocking(False)
        self._sockets.append(client)
        self.turn()
        return client

    def turn(self, count: int = 8) -> None:
        for _ in range(count):
            self.reactor.iterate(0)

    def read(self, client: socket.socket, wanted: int = 1) -> bytes:
        """Read at least `wanted` bytes, or everything until the end."""
        found = bytearray()
        for _ in range(20_000):
            self.turn(1)
            try:
                data = client.recv(1 << 20)
            except BlockingIOError:
                if len(found) >= wanted:
                    return bytes(found)
                continue
            if not data:
                return bytes(found)
            found += data
        raise AssertionError(f"only {bytes(found)!r}")

    def ask(self, port: Any, request: bytes, wanted: int) -> bytes:
        (client := self.connect(port)).send(request)
        return self.read(client, wanted)

    def close(self) -> None:
        for client in self._sockets:
            client.close()
        self.turn()
        for port in self.ports:
            port.stopListening()
        self.turn()
        self.reactor.disconnectAll()


@pytest.fixture(params=[EPollReactor, SelectReactor])
def edge(request: pytest.FixtureRequest) -> Iterator[Edge]:
    edge = Edge(request.param())
    yield edge
    edge.close()


class Recorder(Protocol):
    """A protocol that records what happens to it."""

    def __init__(self) -> None:
        self.received = bytearray()
        self.lost: list[type[BaseException]] = []
        self.out: Any = None

    def connectionMade(self) -> None:
        self.out = self.transport

    def dataReceived(self, data: bytes) -> None:
        self.received += data

    def connectionLost(self, reason: Failure | None = None) -> None:
        self.lost.append(type(reason.value))  # type: ignore[arg-type]  # never a Failure without a value


@implementer(IHalfCloseableProtocol)
class HalfCloser(Recorder):
    def __init__(self) -> None:
        super().__init__()
        self.halves: list[str] = []

    def readConnectionLost(self) -> None:
        self.halves.append("read")

    def writeConnectionLost(self) -> None:
        self.halves.append("write")


class Made(Factory):
    """A factory that records the protocols it creates."""

    noisy = False

    def __init__(self, kind: Any) -> None:
        self.kind = kind
        self.made: list[Any] = []

    def buildProtocol(self, addr: Any) -> Any:
        protocol = self.kind()
        protocol.factory = self
        self.made.append(protocol)
        return protocol


@pytest.fixture
def factory():
    return Made(Recorder)


@pytest.fixture
def client(edge, factory):
    return edge.connect(edge.listen(factory))


def test_the_endpoint_provides_twisted_interfaces(edge: Edge) -> None:
    endpoint = HubEndpoint(edge.reactor, 0, "127.0.0.1")
    assert verifyObject(IStreamServerEndpoint, endpoint)
    assert verifyObject(IListeningPort, edge.listen_on(endpoint, Made(Recorder)))


def test_an_endpoint_string_sets_port_and_interface(edge: Edge) -> None:
    endpoint = serverFromString(edge.reactor, "redis:0:interface=127.0.0.1:backlog=16")
    port = edge.listen_on(endpoint, Made(Echo))
    assert isinstance(endpoint, HubEndpoint)
    assert edge.ask(port, b"over a string", 13) == b"over a string"


def test_the_endpoint_listens_on_ipv6(edge: Edge) -> None:
    port = edge.listen(Made(Echo), "::1")
    assert edge.ask(port, b"six", 3) == b"six"


def test_an_address_in_use_is_an_error(edge: Edge) -> None:
    taken = edge.listen(Made(Echo)).getHost().port
    for factory in (Made(Echo), SessionFactory(MemoryServer().engine, lambda call: call())):
        failed = edge.listen_on(HubEndpoint(edge.reactor, taken, "127.0.0.1"), factory)
        assert isinstance(failed.value, CannotListenError)


def test_a_line_receiver_runs_on_the_endpoint(edge: Edge) -> None:
    class Shout(LineReceiver):
        def lineReceived(self, line: bytes) -> None:
            self.sendLine(line.upper())

    client = edge.connect(edge.listen(Made(Shout)))
    client.send(b"one\r\ntwo\r\n")
    assert edge.read(client, 10) == b"ONE\r\nTWO\r\n"


def test_a_twisted_web_site_runs_on_the_endpoint(edge: Edge) -> None:
    class Hello(Resource):
        isLeaf = True

        def render_GET(self, request: Request) -> bytes:
            return b"hello " + bytes(request.args[b"name"][0])

    site: Any = Site(Hello())
    client = edge.connect(edge.listen(site))
    client.send(b"GET /?name=hub HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    answer = edge.read(client, 1 << 30)
    assert answer.startswith(b"HTTP/1.1 200 OK\r\n")
    assert answer.endswith(b"hello hub")


def test_the_transport_provides_twisted_interfaces(edge, factory):
    port = edge.listen(factory)
    client = edge.connect(port)
    out = factory.made[0].out
    for interface in (ITCPTransport, IConsumer, IPushProducer):
        assert interface.providedBy(out)
    assert (out.getPeer().host, out.getPeer().port) == client.getsockname()
    assert out.getHost() == port.getHost()
    out.setTcpNoDelay(True)
    out.setTcpKeepAlive(True)
    assert out.getTcpNoDelay() and out.getTcpKeepAlive()


def test_pause_producing_stops_reading_until_resumed(edge, factory, client):
    recorder = factory.made[0]
    recorder.out.pauseProducing()
    client.send(b"later")
    edge.turn()
    assert not recorder.received
    assert hub_of(edge.reactor).descriptors.getReaders() == edge.ports
    recorder.out.resumeProducing()
    edge.turn()
    assert recorder.received == b"later"


def test_a_slow_reader_pauses_a_push_producer(edge, factory, client):
    calls: list[str] = []

    @implementer(IPushProducer)
    class Producer:
        def pauseProducing(self) -> None:
            calls.append("pause")

        def resumeProducing(self) -> None:
            calls.append("resume")

        def stopProducing(self) -> None:
            calls.append("stop")

    out = factory.made[0].out
    out.registerProducer(Producer(), True)
    out.write(b"x" * 8_000_000)
    edge.turn()
    assert calls == ["pause"]
    assert len(edge.read(client, 8_000_000)) == 8_000_000
    edge.turn()
    assert calls == ["pause", "resume"]
    client.close()
    edge.turn()
    assert calls[-1] == "stop"


def test_a_pull_producer_is_resumed_until_it_has_finished(edge, factory, client):
    out = factory.made[0].out
    left = [b"c", b"b", b"a"]

    @implementer(IPullProducer)
    class Producer:
        def resumeProducing(self) -> None:
            if left:
                out.write(left.pop())
            else:
                out.unregisterProducer()
                out.loseConnection()

        def stopProducing(self) -> None:
            """Close the connection."""

    out.registerProducer(Producer(), False)
    assert edge.read(client, 1 << 30) == b"abc"


def test_either_half_of_a_connection_can_be_closed(edge: Edge) -> None:
    factory = Made(HalfCloser)
    client = edge.connect(edge.listen(factory))
    closer = factory.made[0]
    client.shutdown(socket.SHUT_WR)
    edge.turn()
    assert closer.halves == ["read"]
    closer.out.write(b"still")
    closer.out.loseWriteConnection()
    assert edge.read(client, 1 << 30) == b"still"
    edge.turn()
    assert closer.halves == ["read", "write"]
    client.close()
    closer.out.loseConnection()
    edge.turn()
    assert closer.lost == [ConnectionDone]


def test_lose_connection_sends_buffered_data_first(edge, factory, client):
    factory.made[0].out.write(b"x" * 3_000_000)
    factory.made[0].out.loseConnection()
    assert len(edge.read(client, 1 << 30)) == 3_000_000
    assert factory.made[0].lost == [ConnectionDone]


def test_a_connection_reset_is_reported_as_connection_lost(edge, factory, client):
    factory.made[0].out.pauseProducing()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    client.close()
    factory.made[0].out.write(b"x" * 100)
    edge.turn()
    assert factory.made[0].lost == [ConnectionLost]


def test_a_connection_reset_is_noticed_while_reading_is_paused(edge, factory, client):
    out = factory.made[0].out
    out.pauseProducing()
    out.write(b"x" * 8_000_000)
    edge.turn()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    client.close()
    edge.turn()
    assert factory.made[0].lost == [ConnectionLost]


def test_a_hang_up_event_closes_the_connection(edge, factory, client):
    watched = hub_of(edge.reactor).descriptors._watch(factory.made[0].out)
    watched.hang_up(is_readable=False)
    assert factory.made[0].lost == [ConnectionDone]
    assert edge.read(client, 1 << 30) == b""


def test_an_exception_in_a_protocol_closes_only_its_connection(edge: Edge, monkeypatch: pytest.MonkeyPatch) -> None:
    class Fails(Recorder):
        def dataReceived(self, data: bytes) -> None:
            raise ZeroDivisionError

    failing, sound = Made(Fails), Made(Echo)
    broken, whole = edge.connect(edge.listen(failing)), edge.connect(edge.listen(sound))
    broken.send(b"x")
    whole.send(b"y")
    assert edge.read(whole) == b"y"
    assert failing.made[0].lost == [ZeroDivisionError]


def test_the_reactor_watches_one_epoll_descriptor_until_all_ports_close(edge: Edge) -> None:
    before = set(edge.reactor.getReaders())
    factory = Made(Recorder)
    port = edge.listen(factory)
    clients = [edge.connect(port) for _ in range(5)]
    [reader] = set(edge.reactor.getReaders()) - before
    assert isinstance(reader, HubReader)
    assert len(reader.descriptors.getReaders()) == 6
    for client in clients:
        client.close()
    edge.turn()
    port.stopListening()
    edge.turn()
    assert set(edge.reactor.getReaders()) == before
    assert len(edge.reactor.getDelayedCalls()) == 0


def test_a_reactor_shutdown_closes_all_connections(edge, factory):
    edge.connect(edge.listen(factory))
    edge.ports.clear()
    for descriptor in edge.reactor.removeAll():
        descriptor.connectionLost(Failure(ConnectionLost()))
    assert factory.made[0].lost == [ConnectionLost]
    assert hub_of(edge.reactor).descriptors.getReaders() == []


def test_without_epoll_twisted_listens_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    @implementer_only(IReactorTCP)
    class WithoutDescriptors(MemoryReactor):
        pass

    memory = WithoutDescriptors()
    HubEndpoint(memory, 6379, "127.0.0.1").listen(Made(Echo))
    HubEndpoint(memory, 6380, "::1").listen(Made(Echo))
    assert [(port, interface) for port, _, _, interface in memory.tcpServers] == [(6379, "127.0.0.1"), (6380, "::1")]
    monkeypatch.delattr(select, "epoll")
    edge = Edge(SelectReactor())
    port = edge.listen(Made(Echo))
    assert port in edge.reactor.getReaders()
    assert edge.ask(port, b"plain", 5) == b"plain"
    edge.close()


def test_descriptors_provide_the_reactor_interface(edge: Edge) -> None:
    descriptors = hub_of(edge.reactor).descriptors
    assert verifyObject(IReactorFDSet, descriptors)
    assert descriptors.seconds() == pytest.approx(edge.reactor.seconds(), abs=1)
    stranger: Any = object()
    descriptors.removeReader(stranger)
    descriptors.removeWriter(stranger)
    assert descriptors.getWriters() == []


# -- sessions


class Server:
    def __init__(self, edge: Edge) -> None:
        self.memory = MemoryServer()
        self.refusal = b""
        self.hosts: list[str] = []
        self.factory = SessionFactory(self.memory.engine, lambda call: edge.reactor.callLater(0, call), self._admit)
        self.edge = edge

    def _admit(self, host: str) -> bytes:
        self.hosts.append(host)
        return self.refusal


@pytest.fixture
def server(edge: Edge) -> Iterator[Server]:
    server = Server(edge)
    yield server
    if server.factory.hub is not None:
        server.factory.hub.stop()


def test_redis_clients_have_a_protocol_on_the_transport_of_the_hub(edge: Edge, server: Server) -> None:
    assert verifyObject(IDirectSessions, server.factory)
    port = edge.listen(server.factory)
    assert verifyObject(IListeningPort, port)
    client = edge.connect(port)
    client.send(b"PING\r\n")
    assert edge.read(client, 7) == b"+PONG\r\n"
    [protocol] = server.factory.protocols
    assert isinstance(protocol.transport, HubTransport) and ITransport.providedBy(protocol.transport)
    assert (protocol.transport.getHost(), protocol.transport.getPeer().port) == (
        port.getHost(),
        client.getsockname()[1],
    )
    assert len(server.memory.engine.clients.sessions) == 1
    assert server.hosts == ["127.0.0.1"]
    assert port.logPrefix() == "sessions" and server.factory.hub is not None
    assert server.factory.hub.logPrefix() == "hub"


@pytest.mark.parametrize(("host", "kind"), [("127.0.0.1", IPv4Address), ("::1", IPv6Address), ("", IPv4Address)])
def test_the_factory_and_the_transport_have_the_addresses_of_twisted(edge: Edge, server: Server, host, kind) -> None:
    port, peers, build = edge.listen(server.factory, host), [], server.factory.buildProtocol
    server.factory.buildProtocol = lambda peer: peers.append(peer) or build(peer)
    with socket.create_connection((host or "127.0.0.1", port.getHost().port)) as client:
        edge.turn()
        [protocol] = server.factory.protocols
        peer, local = kind("TCP", *client.getsockname()), kind("TCP", *client.getpeername())
        assert [*peers, protocol.transport.getPeer(), protocol.transport.getHost()] == [peer, peer, local]
        assert vars(peers[0]) == vars(peer) and protocol.connection.peer == address_text(peer)
    edge.turn()
    edge.turn()
    assert not protocol.connected and protocol.session is None and protocol.transport.getHandle().fileno() == -1


def test_each_client_passes_the_unchanged_methods_of_twisted(edge: Edge, server: Server) -> None:
    """A profiler sees what a tracer sees that has wrapped them before the server was imported."""
    port, calls, earlier = edge.listen(server.factory), [], sys.getprofile()
    sys.setprofile(lambda frame, event, _: event == "call" and calls.append(frame.f_code))
    try:
        assert edge.ask(port, b"PING\r\n", 7) == b"+PONG\r\n"
    finally:
        sys.setprofile(earlier)
    methods = SessionFactory.buildProtocol, SessionProtocol.makeConnection, SessionProtocol.connectionMade
    assert [calls.count(method.__code__) for method in methods] == [1, 1, 1]


@pytest.mark.parametrize(
    "name",
    [
        *("buildProtocol", "makeConnection", "connectionMade", "dataReceived", "readConnectionLost"),
        *("close_transport", "connectionLost", "session_ended"),
    ],
)
def test_a_method_that_was_replaced_in_its_class_is_called(edge: Edge, server: Server, monkeypatch, name: str) -> None:
    owner, calls = SessionFactory if name == "buildProtocol" else SessionProtocol, []
    method = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *words, **named: calls.append(name) or method(*words, **named))
    client = edge.connect(edge.listen(server.factory))
    client.send(b"PING\r\n")
    client.shutdown(socket.SHUT_WR)
    assert edge.read(client, 1 << 30) == b"+PONG\r\n"
    edge.turn()
    assert calls == [name]


def test_redis_sessions_work_over_ipv6(edge: Edge, server: Server) -> None:
    port = edge.listen(server.factory, "::1")
    client = edge.connect(port)
    client.send(b"CLIENT INFO\r\n")
    assert f"addr=[::1]:{client.getsockname()[1]} ".encode() in edge.read(client, 50)
    assert port.getHost().host == "::1"


def test_two_ports_of_one_engine_share_the_hub(edge: Edge, server: Server) -> None:
    ports = [edge.listen(server.factory), edge.listen(server.factory)]
    clients = [edge.connect(port) for port in ports]
    clients[0].send(b"SET k v\r\n")
    assert edge.read(clients[0], 5) == b"+OK\r\n"
    clients[1].send(b"GET k\r\n")
    assert edge.read(clients[1], 7) == b"$1\r\nv\r\n"


def test_a_refused_connection_receives_the_reason(edge: Edge, server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    server.refusal = b"-ERR full\r\n"
    client = edge.connect(edge.listen(server.factory))
    assert edge.read(client, 1 << 30) == b"-ERR full\r\n"
    monkeypatch.delattr(select, "epoll")
    client = edge.connect(edge.listen(server.factory))
    client.send(b"PING\r\n")
    assert edge.read(client, 1 << 30) == b"-ERR full\r\n"
    assert not server.memory.engine.clients.sessions


def test_accepting_pauses_when_no_descriptor_is_free(edge: Edge, server: Server, monkeypatch) -> None:
    port: SessionPort = edge.listen(server.factory)
    readers = server.factory.hub.descriptors

    def refuse(problem: int, listening: socket.socket) -> None:
        raise OSError(problem, "no more")

    for problem, expected in ((errno.ECONNABORTED, [port]), (errno.EMFILE, [])):
        with monkeypatch.context() as patched:
            patched.setattr("miniredis.server.listener.accept", partial(refuse, problem))
            port.doRead()
        assert readers.getReaders() == expected
    [call] = [each for each in edge.reactor.getDelayedCalls() if each.func == port._resume_accepting]
    call.reset(0)
    edge.turn()
    assert readers.getReaders() == [port]
    assert edge.ask(port, b"PING\r\n", 7) == b"+PONG\r\n"


def test_a_client_that_disconnects_before_accept_gets_no_session(edge: Edge, server: Server) -> None:
    port: SessionPort = edge.listen(server.factory)
    gone, other_end = os.pipe()  # calls for sockets fail on it
    port._take(gone, ("127.0.0.1", 1))
    with pytest.raises(BrokenPipeError):
        os.write(other_end, b"x")
    os.close(other_end)
    assert not server.memory.engine.clients.sessions


def test_a_reactor_shutdown_closes_ports_and_sessions(edge: Edge, server: Server) -> None:
    port = edge.listen(server.factory)
    client = edge.connect(port)
    edge.ports.clear()
    for descriptor in edge.reactor.removeAll():
        descriptor.connectionLost(Failure(ConnectionLost()))
    assert port.fileno() == -1
    port.stopListening()
    assert not server.memory.engine.clients.sessions
    client.setblocking(True)
    assert client.recv(1) == b""


@pytest.mark.parametrize("by_hub", [True, False])
def test_gather_packets_disables_tcp_nodelay(edge: Edge, by_hub: bool) -> None:
    memory = MemoryServer()
    factory = SessionFactory(memory.engine, lambda call: edge.reactor.callLater(0, call))
    kind = HubEndpoint if by_hub else ordinary_endpoint
    client = edge.connect(edge.listen_on(kind(edge.reactor, 0, "127.0.0.1", 5), factory))
    edge.turn()
    (session,) = memory.engine.clients.sessions.values()
    with socket.socket(
        fileno=os.dup(session.connection.fd if session.connection.fd >= 0 else fd_of(session.connection))
    ) as ours:
        assert ours.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY) != 0
        assert ours.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE) != 0
        session.connection.gather_packets()
        assert ours.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY) == 0
    assert client.fileno() >= 0


def fd_of(port: Any) -> int:
    number: int = port.protocol.transport.fileno()
    return number
