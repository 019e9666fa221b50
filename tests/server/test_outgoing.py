"""Connections to other servers use the configured TLS, source address and timeout."""

from typing import Any

import pytest
from twisted.internet.error import ConnectionRefusedError
from twisted.internet.protocol import connectionDone
from twisted.internet.testing import MemoryReactorClock, StringTransport
from twisted.python.failure import Failure

from miniredis.cluster.bus.bus import Bus
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.replication.interfaces import ConnectionUser
from miniredis.replication.link import TcpNetwork
from miniredis.server.outgoing import OutgoingProtocol
from miniredis.testing.memory import MemoryServer


class Reactor(MemoryReactorClock):
    """Records connection attempts; `wrap` records the hosts for which a connection would use TLS."""

    def __init__(self) -> None:
        super().__init__()
        self.wrapped: list[str] = []

    def wrap(self, factory: Any, host: str) -> Any:
        self.wrapped.append(host)
        return factory


@pytest.fixture
def reactor() -> Reactor:
    return Reactor()


def connect_replication(reactor: Reactor) -> None:
    engine = MemoryServer().engine
    engine.config.assign("bind-source-addr", b"10.0.0.7")
    network = TcpNetwork(engine.config, engine.log, reactor)
    network.wrap = reactor.wrap
    network.connect("10.0.0.1", 6379, ConnectionUser(), 3)


def connect_bus(reactor: Reactor) -> None:
    bus = Bus(reactor, b"", lambda: 0, MemoryServer().engine.problems)
    bus.wrap = reactor.wrap
    bus.source_address = "10.0.0.7"
    node = ClusterNode(b"a" * 40, 0, 0)
    node.ip, node.bus_port = b"10.0.0.1", 6379
    bus.connect(node, 3)


def connect_migrate(reactor: Reactor) -> None:
    links = ReactorLinks(reactor)
    links.wrap = reactor.wrap
    links.connect(b"10.0.0.1", 6379, 3)


@pytest.mark.parametrize(
    ("connect", "source"),
    [(connect_replication, ("10.0.0.7", 0)), (connect_bus, ("10.0.0.7", 0)), (connect_migrate, None)],
)
def test_connections_use_tls_the_timeout_and_the_source_address(reactor: Reactor, connect: Any, source: Any) -> None:
    connect(reactor)
    host, port, _, timeout_s, bind = reactor.tcpClients[0]
    assert (host, port, timeout_s, bind) == ("10.0.0.1", 6379, 3, source)
    assert reactor.wrapped == ["10.0.0.1"]


class Noting(OutgoingProtocol):
    def __init__(self) -> None:
        self.lost: list[str] = []

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost(reason)
        self.lost.append(reason.getErrorMessage())


def test_a_failed_attempt_is_reported_as_a_lost_connection(reactor: Reactor) -> None:
    protocol = Noting()
    protocol.connect(reactor, "10.0.0.1", 6379, 3)
    factory, connector = reactor.tcpClients[0][2], reactor.connectors[0]
    factory.clientConnectionFailed(connector, Failure(ConnectionRefusedError()))
    assert len(protocol.lost) == 1
    protocol.abort()  # nothing is left to end


def test_abort_ends_an_attempt_or_a_connection(reactor: Reactor) -> None:
    attempted, connected = Noting(), Noting()
    for protocol in (attempted, connected):
        protocol.connect(reactor, "10.0.0.1", 6379, 3)
    attempted.abort()
    assert reactor.connectors[0].stoppedConnecting
    transport = StringTransport()
    transport.setTcpNoDelay = lambda enabled: None
    reactor.tcpClients[1][2].buildProtocol(None).makeConnection(transport)
    connected.abort()
    assert transport.disconnected
