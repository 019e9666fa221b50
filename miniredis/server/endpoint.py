"""The hub as a stream server endpoint: `redis:6379:interface=127.0.0.1`.

Any factory can listen on it, under any reactor that watches file descriptors.  Without select.epoll, or under other
reactors, Twisted's own TCP endpoint is used instead.
"""

from functools import partial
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
from miniredis.server.protocol import SessionFactory, session_factory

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


def close_ports(ports: list[Any]) -> None:
    """Close these ports, and empty the list."""
    while ports:
        close_port(ports.pop())


class _ForeignSessions(SessionFactory):
    """Builds the protocols for another provider of IDirectSessions, which need not have any."""

    def __init__(self, provider: Any) -> None:
        super().__init__(provider.engine, partial(provider.hub.reactor.callLater, 0), provider.admit)
        vars(self).update(keepalive_s=provider.keepalive_s, doStart=provider.doStart, doStop=provider.doStop)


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
        sessions = session_factory(protocolFactory)
        if IDirectSessions.providedBy(sessions):
            if sessions.hub is None:
                sessions.hub = HubReader(sessions.engine, self._reactor)
                sessions.hub.start()
            factory = protocolFactory if isinstance(sessions, SessionFactory) else _ForeignSessions(sessions)
            port = SessionPort(sessions.hub, factory, (self._interface, self._port), self._backlog)
        else:
            descriptors = as_reactor(hub_of(self._reactor).descriptors)
            port = Port(self._port, protocolFactory, self._backlog, self._interface, descriptors)
        try:
            port.startListening()
        except CannotListenError:
            return fail()
        return succeed(port)
