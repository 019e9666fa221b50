"""The hub as a stream server endpoint: `redis:6379:interface=127.0.0.1`.

Any factory can listen on it, under any reactor that watches file descriptors.  Without select.epoll, or under other
reactors, Twisted's own TCP endpoint is used instead.
"""

from __future__ import annotations

from typing import Any

from twisted.internet.defer import Deferred, fail, succeed
from twisted.internet.error import CannotListenError, ConnectionDone
from twisted.internet.interfaces import IListeningPort, IProtocolFactory, IReactorFDSet, IStreamServerEndpoint
from twisted.internet.tcp import Port
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.server.hub import HubReader, as_reactor, hub_of
from miniredis.server.interfaces import IDirectSessions
from miniredis.server.listener import SessionPort

DEFAULT_BACKLOG = 511


def has_hub(reactor: Any) -> bool:
    """Whether the hub can run with this reactor on this system."""
    return operating_system.has_epoll() and bool(IReactorFDSet.providedBy(reactor))


def ordinary_endpoint(reactor: Any, port: int, interface: str, backlog: int) -> Any:
    """Twisted's own TCP endpoint for this address."""
    # Imported here: it needs 10 MB that the hub does not use.
    from twisted.internet.endpoints import TCP4ServerEndpoint, TCP6ServerEndpoint

    kind: Any = TCP6ServerEndpoint if ":" in interface else TCP4ServerEndpoint
    return kind(reactor, port, backlog, interface)


def close_port(port: Any) -> None:
    """Stop listening and free the address at once; Twisted's own ports would keep it until the next turn."""
    if isinstance(port, Port) and port.connected and not port.disconnecting:
        port.stopReading()
        port.connectionLost(Failure(ConnectionDone()))
    else:
        port.stopListening()


@implementer(IStreamServerEndpoint)
class HubEndpoint:
    """A TCP endpoint for one address; an empty `interface` means all IPv4 addresses."""

    def __init__(self, reactor: Any, port: int, interface: str = "", backlog: int = DEFAULT_BACKLOG) -> None:
        self._reactor = reactor
        self._port = port
        self._interface = interface
        self._backlog = backlog

    def listen(self, protocolFactory: IProtocolFactory) -> Deferred[IListeningPort]:
        if not has_hub(self._reactor):
            plain = ordinary_endpoint(self._reactor, self._port, self._interface, self._backlog)
            listening: Deferred[IListeningPort] = plain.listen(protocolFactory)
            return listening
        port: Any
        if IDirectSessions.providedBy(protocolFactory):
            sessions: Any = protocolFactory
            if sessions.hub is None:
                sessions.hub = HubReader(sessions.engine, self._reactor)
                sessions.hub.start()
            port = SessionPort(sessions.hub, sessions, self._port, self._interface, self._backlog)
        else:
            descriptors = as_reactor(hub_of(self._reactor).descriptors)
            port = Port(self._port, protocolFactory, self._backlog, self._interface, descriptors)
        try:
            port.startListening()
        except CannotListenError:
            return fail()
        return succeed(port)
