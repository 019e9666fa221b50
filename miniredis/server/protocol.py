"""Sessions over any Twisted transport: TLS, unix sockets, and reactors without epoll.

The protocol passes received bytes to the engine and writes the replies.  While the peer does not read its replies, the
protocol reads no more requests from it, which limits the transport's buffer.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, cast
from typing import Protocol as Shape

from twisted.internet.address import IPv4Address, IPv6Address, UNIXAddress
from twisted.internet.interfaces import IAddress, IPushProducer, ITCPTransport, IWriteDescriptor
from twisted.internet.protocol import Factory, Protocol
from twisted.protocols.policies import ProtocolWrapper
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.private_names import unsent_bytes
from miniredis.server.hub import HubReader
from miniredis.server.interfaces import IDirectSessions

COMMANDS_A_TURN: Final = 512
#: The most turns to reply to received requests before the server stops.
REST_TURNS: Final = 1000


class Transport(Shape):
    """The methods of a transport that are used here; Twisted's interfaces have no types."""

    def write(self, data: bytes) -> None: ...
    def loseConnection(self) -> None: ...
    def abortConnection(self) -> None: ...
    def registerProducer(self, producer: object, streaming: bool) -> None: ...
    def unregisterProducer(self) -> None: ...
    def getPeer(self) -> IAddress: ...
    def getHost(self) -> IAddress: ...


def address_text(address: IAddress | None) -> bytes:
    """The address as CLIENT LIST shows it: 127.0.0.1:50000, [::1]:50000, or the path of a unix socket with port 0."""
    if isinstance(address, IPv6Address):
        return f"[{address.host}]:{address.port}".encode()
    if isinstance(address, IPv4Address):
        return f"{address.host}:{address.port}".encode()
    if isinstance(address, UNIXAddress):
        return (address.name or b"") + b":0"
    return b"?:0"


@implementer(IPushProducer)
class ProtocolPort(ClientConnection):
    """The port of a session that uses a Twisted transport."""

    def __init__(self, protocol: SessionProtocol) -> None:
        super().__init__()
        self.protocol = protocol
        self.is_paused = False
        self.is_scheduled = False

    def wake(self) -> None:
        self.protocol.schedule()

    def close(self, abort: bool) -> None:
        if abort:
            self.protocol.abort()
        else:
            self.protocol.schedule()

    def release(self) -> None:
        self.protocol.send()
        self.protocol.schedule()

    def gather_packets(self) -> None:
        transport: Any = self.protocol.transport
        if ITCPTransport.providedBy(transport):
            transport.setTcpNoDelay(False)

    def unsent_bytes(self) -> int:
        return self.protocol.unsent_bytes()

    # -- called by the transport

    def pauseProducing(self) -> None:
        self.is_paused = True

    def resumeProducing(self) -> None:
        self.is_paused = False
        self.protocol.schedule()

    def stopProducing(self) -> None:
        self.is_paused = True


class SessionProtocol(Protocol):
    """One client that is connected through a Twisted transport."""

    factory: Any  # a SessionFactory; Twisted's declaration is more general
    out: Transport
    session: Session | None = None

    def __init__(self) -> None:
        self.port = ProtocolPort(self)

    def connectionMade(self) -> None:
        transport = self.out = cast(Transport, self.transport)
        self.port.peer = address_text(transport.getPeer())
        self.port.local = address_text(transport.getHost())
        self.port.is_unix = isinstance(transport.getHost(), UNIXAddress)
        if self.port.is_unix:
            self.port.peer = self.port.local  # the client's end has no name
        host = transport.getPeer()
        refusal = self.factory.admit(getattr(host, "host", ""))
        if refusal:
            transport.write(refusal)
            transport.loseConnection()
            return
        self._tune_socket()
        transport.registerProducer(self.port, streaming=True)
        engine = self.factory.engine
        engine.begin_turn()
        self.session = engine.connect(self.port)
        self.factory.protocols.add(self)

    def _tune_socket(self) -> None:
        """Give a TCP socket the options that the hub gives its clients."""
        client = getattr(self._lowest_transport(), "socket", None)
        if client is not None and not self.port.is_unix:
            with suppress(OSError):  # the peer has already disconnected
                operating_system.tune_client_socket(client, self.factory.keepalive_s())

    def _lowest_transport(self) -> Any:
        below: Any = self.transport
        while isinstance(below, ProtocolWrapper):  # TLS
            below = below.transport
        return below

    def dataReceived(self, data: bytes) -> None:
        session = self.session
        if session is None:  # the connection was refused
            return
        session.bytes_in += len(data)
        session.reads += 1
        session.decoder.feed(data)
        self._run_turn()

    def connectionLost(self, reason: Failure | None = None) -> None:
        if self.session is not None:
            self.factory.engine.begin_turn()
            self.factory.engine.disconnect(self.session)
            self.session = None
            self.factory.protocols.discard(self)

    def _run_turn(self) -> None:
        engine = self.factory.engine
        engine.begin_turn()
        if self.factory.is_busy:  # within the turn of another client
            self.run()
            return
        began_ns = engine.timer.mark_ns
        self.run()
        engine.stats.note_turn(began_ns)

    def run(self) -> None:
        """Run received requests and send the replies."""
        session = self.session
        if session is None or self.port.is_held:
            return
        self.port.is_running = True
        has_more = not self.port.is_paused and self.factory.engine.proceed(session, COMMANDS_A_TURN)
        self.port.is_running = False
        if has_more:
            self.schedule()
        elif not session.decoder.is_idle() and self.factory.engine.client_limits.query_exceeded(session):
            self.out.abortConnection()
            return
        barrier = self.factory.engine.replying.reply_barrier
        if barrier is not None and barrier.take(session, is_in_turn=False):
            return
        log = self.factory.engine.replying.log_buffer
        if log is not None and log.is_behind() and (session.out or session.closing) and not self.factory.is_busy:
            log.hold(self.port)
            log.settle()
            return
        self.send()

    def send(self) -> None:
        """Send the output that is ready."""
        session = self.session
        if session is None:
            return
        if session.out:
            self.factory.engine.stats.counters.writes += 1
            self.out.write(session.take_output())
            unsent = self.unsent_bytes()
            if unsent > 0 and self.factory.engine.client_limits.output_exceeded(session, unsent):
                self.out.abortConnection()
                return
        elif session.buffer_bytes > 0:
            self.factory.engine.client_limits.recount(session)
        if session.closing:
            # With a registered producer, TLS would wait for more data and not close.
            self.out.unregisterProducer()
            self.out.loseConnection()

    def schedule(self) -> None:
        """Continue in the reactor's next turn."""
        if not self.port.is_scheduled:
            self.port.is_scheduled = True
            self.factory.run_soon(self)

    def run_scheduled(self) -> None:
        self.port.is_scheduled = False
        self._run_turn()

    def abort(self) -> None:
        if self.session is not None:
            self.out.abortConnection()

    def close_at_stop(self) -> None:
        """Send what the kernel accepts now, since the reactor may not run again, and close the connection."""
        if not self.port.is_held:
            self.send()
        below = self._lowest_transport()
        while IWriteDescriptor.providedBy(below) and (unsent := self.unsent_bytes()) > 0:
            if below.doWrite() is not None or self.unsent_bytes() >= unsent:
                break
        if self.unsent_bytes() > 0:
            self.abort()
        else:
            self.out.unregisterProducer()
            self.out.loseConnection()
        self.connectionLost()

    def unsent_bytes(self) -> int:
        return unsent_bytes(self.transport)


def _admit_all(host: str) -> bytes:
    return b""


@implementer(IDirectSessions)
class SessionFactory(Factory):
    """The clients of an engine: sessions in the hub, or a SessionProtocol for each connection of other transports.

    `call_soon` runs a callable in the next turn.  `admission` returns the error for a new connection, or an empty
    string to accept it; it gets the peer's address, which is empty for a unix socket.
    """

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
        self.protocols: set[SessionProtocol] = set()
        #: Whether a busy turn is running within a slow command.
        self.is_busy = False
        self._scheduled: deque[SessionProtocol] = deque()
        self._is_called = False

    def keepalive_s(self) -> int:
        return self.engine.config.int("tcp-keepalive")

    def admit(self, host: str) -> bytes:
        return self.admission(host)

    def buildProtocol(self, addr: IAddress | None) -> Any:
        protocol = SessionProtocol()
        protocol.factory = self
        return protocol

    def run_soon(self, protocol: SessionProtocol) -> None:
        """Continue with this client in the next turn."""
        self._scheduled.append(protocol)
        if not self._is_called:
            self._is_called = True
            self.call_soon(self._called)

    def _called(self) -> None:
        self._is_called = False
        self.run_scheduled()

    def answer_rest(self) -> None:
        """Reply to all received requests: the server is about to stop."""
        if self.hub is not None:
            self.hub.hub.answer_rest()
        turns = 0
        while self._scheduled and turns < REST_TURNS:
            turns += 1
            self.run_scheduled()

    def close_connections(self) -> None:
        """Close the connections that are not in the hub: the server has stopped."""
        for protocol in list(self.protocols):
            protocol.close_at_stop()

    def run_scheduled(self) -> None:
        """Run each scheduled client once, except clients whose command is still running."""
        for _ in range(len(self._scheduled)):
            if not self._scheduled:  # a busy turn within this one has run them
                return
            protocol = self._scheduled.popleft()
            if protocol.port.is_running:
                self.run_soon(protocol)
                continue
            try:
                protocol.run_scheduled()
            except Exception as defect:
                self.engine.log.failure("a defect ended a connection", defect)
                protocol.abort()
