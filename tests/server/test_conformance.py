"""Twisted's own tests of TCP ports and transports, run with the hub's endpoint instead of the reactor's listenTCP."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
from twisted.internet.endpoints import TCP4ClientEndpoint
from twisted.internet.test import test_tcp
from twisted.internet.test.reactormixins import ReactorBuilder

import process_state
from miniredis.server.endpoint import HubEndpoint

REACTORS = [
    "twisted.internet.epollreactor.EPollReactor",
    "twisted.internet.selectreactor.SelectReactor",
    "twisted.internet.pollreactor.PollReactor",
    "twisted.internet.test.reactormixins.AsyncioSelectorReactor",
]


@pytest.fixture(scope="module", autouse=True)
def _event_loop_exists() -> None:
    """`asyncio.run` in an earlier test leaves none, and Twisted then skips the tests of its asyncio reactor."""
    asyncio.set_event_loop(asyncio.new_event_loop())


@pytest.fixture(autouse=True)
def _remove_handlers_of_reactors() -> Iterator[None]:
    """Reactors leave their handlers of SIGINT and SIGTERM."""
    before = process_state.read()
    yield
    process_state.restore(before)


def listen(reactor: Any, factory: Any, port: int = 0, interface: str = "") -> Any:
    """Like reactor.listenTCP, which returns the port at once."""
    listening: list[Any] = []
    HubEndpoint(reactor, port, interface).listen(factory).addCallback(listening.append)
    return listening[0]


class ReactorOnHub:
    """A reactor whose listenTCP is the hub's, for tests that call it themselves."""

    def buildReactor(self) -> Any:
        reactor: Any = super().buildReactor()  # type: ignore[misc]
        reactor.listenTCP = lambda port, factory, backlog=50, interface="": listen(reactor, factory, port, interface)
        return reactor


class HubCreator(test_tcp.TCPCreator):
    """The server uses the hub, the client the reactor."""

    interface = "127.0.0.1"

    def server(self, reactor: Any) -> HubEndpoint:
        return HubEndpoint(reactor, 0, "127.0.0.1")

    def client(self, reactor: Any, serverAddress: Any) -> TCP4ClientEndpoint:
        return TCP4ClientEndpoint(reactor, "127.0.0.1", serverAddress.port)


class PortBuilder(
    ReactorBuilder, test_tcp.ConnectToTCPListenerMixin, test_tcp.TCPPortTestsMixin, test_tcp.StreamTransportTestsMixin
):
    _reactors = REACTORS

    def getListeningPort(self, reactor: Any, factory: Any, port: int = 0, interface: str = "") -> Any:
        return listen(reactor, factory, port, interface)


class TransportBuilder(ReactorOnHub, test_tcp.TCPTransportTestsBuilder):
    _reactors = REACTORS


class AbortBuilder(ReactorBuilder, test_tcp.AbortConnectionMixin):
    _reactors = REACTORS
    endpoints = HubCreator()


class ClientBuilder(test_tcp.TCP4ClientTestsBuilder):
    """Clients on the reactor, servers on the hub: half-closed connections, disconnections, producers on both sides."""

    _reactors = REACTORS
    endpoints = HubCreator()


class ConnectionBuilder(ReactorOnHub, test_tcp.TCPConnectionTestsBuilder):
    _reactors = REACTORS
    #: This test searches the readers of the reactor, but our transport is in the hub's set.  See test_endpoint.py.
    test_resumeProducing = None


for builder in (PortBuilder, TransportBuilder, AbortBuilder, ClientBuilder, ConnectionBuilder):
    globals().update(builder.makeTestCaseClasses())
    # The builder itself is not a test: it has no reactor.
del builder, PortBuilder, TransportBuilder, AbortBuilder, ClientBuilder, ConnectionBuilder
