"""Sessions over any Twisted transport, for servers without the hub.

The protocol passes received bytes to the engine and writes the replies.  As in the hub, it goes on while replies are
unsent, and stops reading only while the server itself is behind.  A session can outlast its transport, until the
received requests have run.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, cast
from typing import Protocol as Shape

from twisted.internet.abstract import FileDescriptor
from twisted.internet.address import IPv4Address, IPv6Address, UNIXAddress
from twisted.internet.interfaces import IAddress, IHalfCloseableProtocol, IPushProducer, ITCPTransport, IWriteDescriptor
from twisted.internet.protocol import Factory, Protocol
from twisted.protocols.policies import ProtocolWrapper
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.departure import close_if_done
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.private_names import unsent_bytes
from miniredis.server.hub import HubReader
from miniredis.server.interfaces import IDirectSessions

COMMANDS_A_TURN: Final = 512
#: The most turns to reply to received requests before the server stops.
REST_TURNS: Final = 1000
#: Bytes to give the transport at once: it copies, and TLS encrypts, all that it has in one step.
WRITE_BYTES: Final = 256 * 1024
#: The most reads of what the kernel still holds of a broken connection; its buffer is smaller.
LAST_READS: Final = 1024
LAST_READ_BYTES: Final = 64 * 1024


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
        self.protocol.write_more()

    def stopProducing(self) -> None:
        self.is_paused = True
        self.protocol.receive_rest()


@implementer(IHalfCloseableProtocol)
class SessionProtocol(Protocol):
    """One client that is connected through a Twisted transport."""

    factory: Any  # a SessionFactory; Twisted's declaration is more general
    out: Transport
    session: Session | None = None

    def __init__(self) -> None:
        self.port = ProtocolPort(self)
        #: Whether received requests are left for the next turn.
        self._has_more = False
        self._is_reading = True
        #: Whether the transport was told to close.
        self._is_closing = False
        #: Output that waits for room in the transport.
        self._queue: deque[bytes | memoryview] = deque()
        self._queue_bytes = 0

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
        if session.closing:
            return
        session.decoder.feed(data)
        if self.port.is_output_lost:
            return  # `connectionLost` follows
        if self._has_more or self.port.is_held:
            self._set_reading(on=False)
        else:
            self._run_turn()

    def _set_reading(self, on: bool) -> None:
        self._is_reading = on
        below = self._lowest_transport()
        if IPushProducer.providedBy(below) and not (self.port.has_input_ended or self._is_closing):
            if on:
                below.resumeProducing()
            else:
                below.pauseProducing()

    def receive_rest(self) -> None:
        """Read what the kernel still holds: after a write has failed, Twisted closes the socket without that."""
        self._lose_output()
        below = self._lowest_transport()
        client = getattr(below, "socket", None)
        if client is None or self.session is None or self.session.closing:
            return
        with suppress(OSError):
            for _ in range(LAST_READS):
                data = client.recv(LAST_READ_BYTES)
                if not data:
                    break
                below.protocol.dataReceived(data)

    def _lose_output(self) -> None:
        self.port.is_output_lost = True
        self._queue.clear()
        self._queue_bytes = 0

    def readConnectionLost(self) -> None:
        self.port.has_input_ended = True
        if self.session is None or self._is_closing:
            self._lowest_transport().loseConnection()
        elif self.session.is_replica:
            self.abort()
        else:
            self._run_turn()

    def writeConnectionLost(self) -> None:
        """Part of the interface; the server never closes only this half."""

    def connectionLost(self, reason: Failure | None = None) -> None:
        self.connected = False
        self.port.has_input_ended = True
        self._lose_output()
        session = self.session
        if session is None:
            return
        if session.closing or session.is_replica or session.is_done():
            self._end_session()
        elif self.port.is_running:
            self.schedule()
        else:
            self._run_turn()

    def _end_session(self) -> None:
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
        engine = self.factory.engine
        if self.port.is_paused and session.waits_for_reader(self.unsent_bytes()):
            self._has_more = False
        else:
            self.port.is_running = True
            self._has_more = engine.proceed(session, COMMANDS_A_TURN)
            self.port.is_running = False
        if self._has_more:
            self.schedule()
        elif not (session.decoder.is_idle() or session.closing) and engine.client_limits.query_exceeded(session):
            self.abort()
            return
        elif self.port.has_input_ended:
            close_if_done(engine, session)
        elif not self._is_reading:
            self._set_reading(on=True)
        barrier = engine.replying.reply_barrier
        if barrier is not None and barrier.take(session, is_in_turn=False):
            return
        log = engine.replying.log_buffer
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
        limits = self.factory.engine.client_limits
        if self.port.is_output_lost or self._is_closing:
            session.drop_output()
        elif session.out:
            if limits.checks_replies and limits.reply_exceeded(session):
                self.abort()
                return
            pieces = session.take_pieces()
            self._queue += pieces
            self._queue_bytes += sum(map(len, pieces))
            self._write_queue()
            unsent = self.unsent_bytes()
            if unsent > 0 and limits.output_exceeded(session, unsent):
                self.abort()
                return
        elif session.buffer_bytes > 0:
            limits.recount(session)
        if session.closing and not self._queue:
            self._close()

    def _write_queue(self) -> None:
        queue = self._queue
        while queue and not self.port.is_paused:
            piece = queue.popleft()
            if len(piece) > WRITE_BYTES:
                queue.appendleft(memoryview(piece)[WRITE_BYTES:])
                piece = piece[:WRITE_BYTES]
            self._queue_bytes -= len(piece)
            self.factory.engine.stats.counters.writes += 1
            self.out.write(bytes(piece))

    def write_more(self) -> None:
        """The transport has sent all that it had."""
        if self.session is not None:
            self.session.active_ms = self.factory.engine.keyspace.clock.now_ms  # a slow reader is not idle
        self._write_queue()
        if not self._queue:
            self.schedule()

    def _close(self) -> None:
        """Close the connection once the transport has sent its buffer."""
        if not self.connected:
            self._end_session()
        elif not self._is_closing:
            self._is_closing = True
            # With a registered producer, TLS would wait for more data and not close.
            self.out.unregisterProducer()
            self.out.loseConnection()
            below = self._lowest_transport()
            if below is not self.out:
                below.loseConnection()  # TLS would wait for the client's notice
            if isinstance(below, FileDescriptor) and below.connected and not self.port.has_input_ended:
                below.startReading()  # the client may send all before it reads the last replies

    def schedule(self) -> None:
        """Continue in the reactor's next turn."""
        if not self.port.is_scheduled:
            self.port.is_scheduled = True
            self.factory.run_soon(self)

    def run_scheduled(self) -> None:
        self.port.is_scheduled = False
        self._run_turn()

    def abort(self) -> None:
        """Close the connection at once, and run nothing more."""
        if self.session is None:
            return
        self.session.closing = True
        self._queue.clear()
        self._queue_bytes = 0
        if self.connected:
            self._is_closing = True
            self.out.abortConnection()
        else:
            self.schedule()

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
            self._close()
        self._end_session()

    def unsent_bytes(self) -> int:
        return 0 if self.port.is_output_lost else self._queue_bytes + unsent_bytes(self.transport)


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
                self.engine.log.defect("a defect ended a connection", defect)
                protocol.abort()
