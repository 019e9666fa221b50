"""The hub's transport: a socket in the epoll set, with the methods of Twisted's TCP transports.  It is compiled.

It differs from Twisted's own in three ways.  It sends at once, and keeps only what the kernel does not accept.  It goes
on reading after `loseConnection` and after a failed write, so that a client which sends all before it reads loses
neither replies nor requests.  And it knows the `SessionConnection` above it, for the shortcuts in `receive`.
"""

from collections.abc import Iterable
from socket import IPPROTO_TCP, SO_KEEPALIVE, SOL_SOCKET, TCP_NODELAY
from typing import Any, Final, cast

from twisted.internet.error import ConnectionAborted, ConnectionLost
from twisted.internet.interfaces import IHalfCloseableProtocol
from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.operating_system import GatheringSocket
from miniredis.server import receiving, socket_calls
from miniredis.server.addresses import twisted_address
from miniredis.server.hub_loop import DORMANT, READABLE, WRITABLE, Hub, HubConnection
from miniredis.server.output_queue import OutputQueue
from miniredis.server.session_loop import SessionConnection

#: Bytes to receive at once of an argument that is known to be large.
RECEIVE_BIG_BYTES: Final = 256 * 1024
#: Bytes to send at once to one connection.
SEND_BYTES: Final = 128 * 1024
#: Compiled code would look a function of an interpreted module up for each call.
_receive: Final = receiving.receive
_send: Final = socket_calls.send
_close_descriptor: Final = socket_calls.close


class SecureSocket:
    """What the transport calls for each request of a `TlsSocket`, whose module is imported only if TLS is used."""

    def receive(self) -> bytes | None:
        raise NotImplementedError

    def send(self, data: bytes) -> int:
        raise NotImplementedError


class HubTransport(HubConnection):
    """One client socket: a descriptor, a socket object or a `TlsSocket`.  addresses.py describes `peer` and `host`."""

    def __init__(self, hub: Hub, sock: Any, peer: object, host: object) -> None:
        is_descriptor = isinstance(sock, int)
        super().__init__(hub, sock if is_descriptor else sock.fileno())
        #: Most connections never need an object for their descriptor.
        self._sock: Any = None if is_descriptor else sock
        self._tls: SecureSocket | None = sock if isinstance(sock, SecureSocket) else None
        self.is_tls = self._tls is not None
        self.protocol: Any = None
        self.client: SessionConnection | None = None
        #: Whether input may go straight to `client`: `dataReceived` would only pass it on.
        self.may_bypass = False
        self.disconnecting = False
        self.peer_name = peer
        self.host_name = host
        self._producer: Any = None
        self._is_paused = False
        self._unsent: OutputQueue | None = None
        #: Why the socket was closed; None while it is open.
        self._reason: object = None

    def attach(self, client: SessionConnection, may_bypass: bool) -> None:
        client.fd = self.fd
        self.client = client
        self.may_bypass = may_bypass

    # -- called by the protocol

    def write(self, data: bytes) -> None:
        self.send_pieces([data])

    def writeSequence(self, data: Iterable[bytes]) -> None:
        self.send_pieces(list(data))

    def loseConnection(self) -> None:
        self.disconnecting = True
        if self._unsent is None:
            self._close(connectionDone)

    def abortConnection(self) -> None:
        self._close(Failure(ConnectionAborted()))

    def getPeer(self) -> Any:
        return twisted_address(self.peer_name)

    def getHost(self) -> Any:
        return twisted_address(self.host_name)

    def getHandle(self) -> Any:
        if self._sock is None:
            self._sock = socket_calls.socket_of(self.fd if self._reason is None else -1)
        return self._sock

    def getTcpNoDelay(self) -> bool:
        return bool(self.getHandle().getsockopt(IPPROTO_TCP, TCP_NODELAY))

    def setTcpNoDelay(self, enabled: object) -> None:
        self.getHandle().setsockopt(IPPROTO_TCP, TCP_NODELAY, bool(enabled))

    def getTcpKeepAlive(self) -> bool:
        return bool(self.getHandle().getsockopt(SOL_SOCKET, SO_KEEPALIVE))

    def setTcpKeepAlive(self, enabled: object) -> None:
        self.getHandle().setsockopt(SOL_SOCKET, SO_KEEPALIVE, bool(enabled))

    def registerProducer(self, producer: object, streaming: object) -> None:
        if self._producer is not None or not streaming:
            raise RuntimeError("this transport takes one producer, which must be streaming")
        self._producer = producer

    def unregisterProducer(self) -> None:
        self._producer = None

    def pauseProducing(self) -> None:
        self._is_paused = True
        self._renew_interest()

    def resumeProducing(self) -> None:
        self._is_paused = False
        self._renew_interest()

    def stopProducing(self) -> None:
        self.loseConnection()

    def unsent_bytes(self) -> int:
        return 0 if self._unsent is None else self._unsent.size

    def _renew_interest(self) -> None:
        """Watch for the events that can be handled now; epoll would report any other in every turn."""
        if self._reason is not None:
            return  # the descriptor may belong to another connection by now
        interest = 0 if self._is_paused or self.has_input_ended else READABLE
        if self._unsent is not None:
            interest |= WRITABLE
        self.watch(DORMANT if interest == 0 else interest)

    # -- input

    def receive(self) -> None:
        if self._is_paused or self.has_input_ended:
            return
        client = self.client
        if client is not None:
            if client.is_running or (client.has_more and client.is_pending):
                return  # another turn follows anyway, and a pause would take two system calls
            if client.session.decoder.is_gathering() and self.may_bypass and not self.is_tls:
                self._receive_big(client)
                return
        try:
            data = _receive(self.fd) if self._tls is None else self._tls.receive()
        except OSError:
            self._end_input(is_broken=True)
            return
        if data is None:
            return
        if len(data) == 0:
            self._end_input(is_broken=False)
        else:
            self.deliver(data)

    def deliver(self, data: bytes) -> None:
        """Pass received data to the protocol."""
        if self.disconnecting:
            return
        client = self.client
        if self.may_bypass and client is not None:
            client.receive(data)
        else:
            self.protocol.dataReceived(data)

    def _receive_big(self, client: SessionConnection) -> None:
        """Receive more of a large argument directly into its buffer."""
        try:
            received = client.session.decoder.receive_from(self.fd, RECEIVE_BIG_BYTES, receiving.receive_into)
        except OSError:
            self._end_input(is_broken=True)
            return
        if received > 0:
            client.note_received(received)
        elif received == 0:
            self._end_input(is_broken=False)

    def _end_input(self, is_broken: bool) -> None:
        self.has_input_ended = True
        if is_broken:
            self._close(Failure(ConnectionLost()))
            self.proceed()
        elif self.may_bypass or IHalfCloseableProtocol.providedBy(self.protocol):  # only a session is bypassed
            self.protocol.readConnectionLost()
        elif self.client is not None:  # Twisted's wrappers do not pass a half-close on
            self.client.end_input()
        else:
            self.loseConnection()
        self._renew_interest()

    # -- output

    def send_small(self, data: bytes) -> None:
        if self.is_output_lost:
            return
        if self._unsent is not None:
            self._unsent.extend([data])
            return
        try:
            sent = _send(self.fd, data) if self._tls is None else self._tls.send(data)
        except OSError:
            self.hang_up(is_readable=True)
            return
        if sent < len(data):
            unsent = OutputQueue()
            unsent.extend([data])
            self._keep(unsent, sent)

    def send_pieces(self, pieces: list[bytes]) -> None:
        if len(pieces) == 1 and len(pieces[0]) <= SEND_BYTES:
            self.send_small(pieces[0])
        elif self._unsent is not None:
            self._unsent.extend(pieces)
        elif not self.is_output_lost:
            unsent = OutputQueue()
            unsent.extend(pieces)
            self._keep(unsent, self._send_from(unsent))

    def _keep(self, unsent: OutputQueue, sent: int) -> None:
        """Keep the output after the first `sent` bytes until the socket is writable."""
        unsent.drop(sent)
        if unsent.size > 0 and not self.is_output_lost:
            self._unsent = unsent
            self._renew_interest()
            if self._producer is not None:
                self._producer.pauseProducing()

    def _send_from(self, unsent: OutputQueue) -> int:
        """Offer the front of the queue to the kernel; returns how many bytes it has accepted."""
        try:
            return cast(GatheringSocket, self.getHandle()).sendmsg(unsent.peek(SEND_BYTES))
        except BlockingIOError:
            return 0
        except OSError:
            self.hang_up(is_readable=True)
            return 0

    def send_kept(self) -> None:
        unsent = self._unsent
        if unsent is None or (sent := self._send_from(unsent)) == 0:
            return
        unsent.drop(sent)
        if self.client is not None:
            self.client.note_progress()
        if unsent.size == 0:
            self._unsent = None
            self._renew_interest()
            if self._producer is not None:  # as in Twisted, it may write the rest before a close
                self._producer.resumeProducing()
            if self.disconnecting and self.unsent_bytes() == 0:
                self._close(connectionDone)

    def hang_up(self, is_readable: bool) -> None:
        if self.disconnecting:
            self._close(Failure(ConnectionLost()))
        elif not self.is_output_lost:
            self.is_output_lost = True
            self._unsent = None
            self._renew_interest()
            if self._producer is not None:
                self._producer.stopProducing()

    # -- the end

    def _close(self, reason: object) -> None:
        """Close the socket.  The protocol learns of it at the end of the turn, never within a call of its own."""
        if self._reason is None:
            self._reason = reason
            self.disconnecting = self.has_input_ended = self.is_output_lost = True
            self._unsent = None
            self.watch(0)
            if self._sock is None:
                _close_descriptor(self.fd)
            else:
                self._sock.close()
            self.hub.put_off(self)

    def proceed(self) -> None:
        """Tell the protocol that the socket is closed."""
        protocol = self.protocol
        self.protocol = self._producer = None
        if protocol is not None:
            protocol.connectionLost(self._reason)
        self.client = None

    def fail(self, defect: Exception) -> None:
        self._close(Failure(defect))
        if self.client is not None:
            self.client.fail(defect)
        elif self.hub.engine is not None:
            self.hub.engine.log.defect("a defect ended a connection", defect)

    def lose(self) -> None:
        if self.client is not None:
            self.client.flush()
        self._close(connectionDone)
        if self.client is not None:
            self.client.lose()
        try:
            self.proceed()
        except Exception as defect:
            self.fail(defect)
