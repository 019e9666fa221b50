"""The Protocol and the Factory of clients, on every transport.

The protocol passes the events of its transport to the `SessionConnection` that it owns (session_loop.py), which parses
RESP, runs the requests and writes the replies.  Here is only what has to do with Twisted's transports.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from twisted.internet.abstract import FileDescriptor
from twisted.internet.interfaces import IAddress, IConsumer, IHalfCloseableProtocol, IPushProducer, ITransport
from twisted.internet.protocol import Protocol, ServerFactory, connectionDone
from twisted.protocols.policies import ProtocolWrapper, WrappingFactory
from twisted.python.failure import Failure
from zope.interface import classImplements, implementer

from miniredis import operating_system
from miniredis.dispatch.acl.protected_commands import is_local, is_loopback
from miniredis.dispatch.acl.protected_mode import refusal_by_address
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.private_names import unsent_bytes
from miniredis.server.accept_loop import open_hub_session
from miniredis.server.addresses import set_addresses
from miniredis.server.hub import HubReader
from miniredis.server.interfaces import IDirectSessions
from miniredis.server.session_loop import SessionConnection, open_session
from miniredis.server.transport_loop import HubTransport
from miniredis.server.turn_loop import Turns

#: The batch of a client outside of the hub: a turn of the reactor costs more than one of the hub.
COMMANDS_A_TURN: Final = 512
#: The most reads of what the kernel still holds of a broken connection; its buffer is smaller.
LAST_READS: Final = 1024
LAST_READ_BYTES: Final = 64 * 1024

# Declared here, because mypyc does not compile a class with a decorator to a native one.
classImplements(HubTransport, ITransport, IConsumer, IPushProducer)


@implementer(IHalfCloseableProtocol, IPushProducer)
class SessionProtocol(Protocol):
    """One client.  A subclass that overrides a method calls that of this class too."""

    factory: Any  # a SessionFactory; Twisted's declaration is more general
    transport: Any
    #: None if the client was refused, and after the end of its session.
    connection: SessionConnection | None = None
    #: The peer of a wrapped transport until the first data: with the PROXY protocol, that is only the proxy.
    _first_peer: IAddress | None = None

    @property
    def session(self) -> Session | None:
        return None if self.connection is None else self.connection.session

    def _lowest_transport(self) -> Any:
        below = self.transport
        while type(below) is not HubTransport and isinstance(below, ProtocolWrapper):  # the first test is quicker
            below = below.transport
        return below

    # -- called by the transport

    def connectionMade(self) -> None:
        transport = self.transport
        if type(transport) is HubTransport:
            open_hub_session(self, transport, getattr(self.dataReceived, "__func__", None) is _PASS_ON)
            return
        factory, below = self.factory, self._lowest_transport()
        peer, turns = transport.getPeer(), below.hub if isinstance(below, HubTransport) else factory.turns
        connection = open_session(self, turns, peer, transport.getHost())
        if connection is None:
            return
        connection.is_tls = getattr(transport, "is_tls", False)
        self._first_peer = None if below is transport else peer
        if isinstance(below, HubTransport):
            below.attach(connection, may_bypass=False)
        elif not connection.is_unix and getattr(below, "socket", None):
            with suppress(OSError):  # the peer has already disconnected
                operating_system.tune_client_socket(below.socket, factory.keepalive_s())
        transport.registerProducer(self, streaming=True)

    def dataReceived(self, data: bytes) -> None:
        if self.connection is not None:
            if self._first_peer is not None:
                self._follow_proxy(self.connection)
            self.connection.receive(data)

    def _follow_proxy(self, connection: SessionConnection) -> None:
        """Take the client's addresses, if the transport has read them from a proxy's header."""
        first_peer, self._first_peer = self._first_peer, None
        peer = self.transport.getPeer()
        if peer == first_peer:
            return
        host = getattr(peer, "host", "")
        connection.is_remote = not is_local(connection) or (host != "" and not is_loopback(host))
        set_addresses(connection, peer, self.transport.getHost())
        if refusal := refusal_by_address(self.factory.engine, host):
            connection.session.push(refusal)
            connection.session.close_after_output()

    def readConnectionLost(self) -> None:
        below = self._lowest_transport()
        if self.connection is None or getattr(below, "disconnecting", False):
            below.loseConnection()
        else:
            self.connection.end_input()

    def writeConnectionLost(self) -> None:
        """Part of the interface; the server never closes only this half."""

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        self.connected = False
        if (connection := self.connection) is not None:
            connection.lose_output()
            connection.end_input()

    def pauseProducing(self) -> None:
        if self.connection is not None:
            self.connection.is_full = True

    def resumeProducing(self) -> None:
        if (connection := self.connection) is not None:
            connection.resume_output()
            if getattr(self.transport, "disconnecting", False) and not connection.is_full:
                self.transport.unregisterProducer()  # a subclass has closed the transport, which waits for this

    def stopProducing(self) -> None:
        """Read what the kernel still holds: after a write has failed, Twisted closes the socket without that."""
        if self.connection is not None:
            self.connection.lose_output()
        below = self._lowest_transport()
        with suppress(OSError):
            for _ in range(LAST_READS if getattr(below, "socket", None) else 0):
                if self.connection is None or not (data := below.socket.recv(LAST_READ_BYTES)):
                    break
                below.protocol.dataReceived(data)

    # -- called by the connection

    def buffered_bytes(self) -> int:
        """The output that the transport has taken, but not sent."""
        below = self._lowest_transport()
        return below.unsent_bytes() if isinstance(below, HubTransport) else unsent_bytes(below)

    def set_reading(self, on: bool) -> None:
        below = self._lowest_transport()
        if self.connected and IPushProducer.providedBy(below):
            if on:
                below.resumeProducing()
            else:
                below.pauseProducing()

    def close_transport(self, abort: bool) -> None:
        """Close the transport: after it has sent its buffer, or at once if `abort`."""
        if not self.connected:
            return
        if abort:
            self.transport.abortConnection()
            return
        self.transport.unregisterProducer()  # otherwise TLS would wait for more data and not close
        self.transport.loseConnection()
        if type(self.transport) is HubTransport:
            return
        below = self._lowest_transport()
        if below is not self.transport:
            below.loseConnection()  # TLS would wait for the client's notice
        is_open = self.connection is not None and not self.connection.has_input_ended
        if is_open and isinstance(below, FileDescriptor) and below.connected:
            below.startReading()  # the client may send all before it reads the last replies

    def session_ended(self) -> None:
        self.connection = None
        self.factory.protocols.pop(self, None)

    def close_at_stop(self) -> None:
        """Send what the kernel accepts now, since the reactor may not run again, and close the connection."""
        connection, below = self.connection, self._lowest_transport()
        if connection is None:
            return
        connection.flush()
        while isinstance(below, FileDescriptor) and (unsent := connection.unsent_bytes()) > 0:
            if below.doWrite() is not None or connection.unsent_bytes() >= unsent:
                break
        connection.finish()


#: The hub saves the call of this method, unless a subclass or a wrapper wants to see the input.
_PASS_ON: Final = SessionProtocol.dataReceived


def _admit_all(host: str) -> bytes:
    return b""


@implementer(IDirectSessions)
class SessionFactory(ServerFactory):
    """Builds a `protocol` for each client of an engine.

    `call_soon` runs a callable in the next turn.  `admission` returns the error for a new connection, or an empty
    string to accept it; it gets the peer's address, which is empty for a unix socket.
    """

    protocol = SessionProtocol
    noisy = False

    def __init__(
        self,
        engine: Engine,
        call_soon: Callable[[Callable[[], None]], object],
        admission: Callable[[str], bytes] = _admit_all,
    ) -> None:
        self.engine = engine
        self.call_soon = call_soon
        self.admission = admission
        self.hub: HubReader | None = None
        #: The turns of the clients that are not in the hub.
        self.turns = Turns(engine, self._schedule, COMMANDS_A_TURN)
        #: The protocols that have a session, oldest first.
        self.protocols: dict[SessionProtocol, None] = {}
        self._is_scheduled = False

    def keepalive_s(self) -> int:
        return self.engine.config.int("tcp-keepalive")

    def admit(self, host: str) -> bytes:
        return self.admission(host)

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            try:
                self.call_soon(self._run_turn)
            except Exception as defect:
                self.turns.panic(defect)

    def _run_turn(self) -> None:
        self._is_scheduled = False
        self.turns.run_turn()

    def answer_rest(self) -> None:
        """Reply to all received requests: the server is about to stop."""
        if self.hub is not None:
            self.hub.hub.answer_rest()
        self.turns.answer_rest()

    def close_connections(self) -> None:
        """Close all connections: the server has stopped."""
        self.engine.delivery.send_collected()
        for protocol in list(self.protocols):
            protocol.close_at_stop()


def session_factory(factory: Any) -> Any:
    """The factory within any `WrappingFactory`."""
    while isinstance(factory, WrappingFactory):
        factory = factory.wrappedFactory
    return factory


def session_protocol(protocol: object) -> SessionProtocol | None:
    """The client's protocol within any `ProtocolWrapper`; None if it is another protocol."""
    while isinstance(protocol, ProtocolWrapper):
        protocol = protocol.wrappedProtocol
    return protocol if isinstance(protocol, SessionProtocol) else None
