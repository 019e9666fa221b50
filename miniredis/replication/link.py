"""TCP connections to a primary over Twisted, with the configured keepalive and source address."""

from typing import Final

from twisted.internet import tcp
from twisted.internet.protocol import connectionDone
from twisted.protocols.policies import ProtocolWrapper
from twisted.python.failure import Failure

from miniredis.config.config import Config
from miniredis.dispatch.environment import EngineLog
from miniredis.replication.interfaces import ConnectionUser, Network, OutgoingConnection
from miniredis.server.addresses import address_text
from miniredis.server.outgoing import OutgoingProtocol, Wrap, describe_failure, remedy_for, without_tls

#: The most reads of `read_pending`, of 64 kB each: more than a socket's buffer holds, since the primary may still send.
PENDING_READS: Final = 512


class TcpLink(OutgoingConnection, OutgoingProtocol):
    """Passes data to the link's user; an exception there closes the link and does not stop the server."""

    def __init__(self, log: EngineLog, user: ConnectionUser) -> None:
        self._log = log
        self.user: ConnectionUser | None = user
        #: Whether `send` may bypass the buffer of the transport: there is no TLS, and nothing was ever left in it.
        self._is_direct = False
        self._received_bytes = 0

    # -- events

    def connectionMade(self) -> None:
        super().connectionMade()
        self.transport.setTcpKeepAlive(True)
        self._is_direct = isinstance(self.transport, tcp.Connection)
        self.peer = address_text(self.transport.getPeer())
        self.local = address_text(self.transport.getHost())
        if self.user is not None:
            self.user.link_made()

    def dataReceived(self, data: bytes) -> None:
        user = self.user
        if user is None:
            return
        self._received_bytes += len(data)
        try:
            user.link_received(data)
        except Exception as defect:
            self._log.defect("replication failed", defect)
            self.close()
            user.link_lost("a defect of this server")

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost()
        user, self.user = self.user, None
        if user is not None:
            user.link_lost(describe_failure(reason))

    # -- requests

    def send(self, data: bytes) -> None:
        """Twisted would send in its next turn, and clients wait for our acknowledgements (min-sync-replicas, WAIT)."""
        if not self.connected:
            return
        if self._is_direct:
            sent = self.transport.writeSomeData(data)
            if sent == len(data):
                return
            self._is_direct = False
            if isinstance(sent, int):  # otherwise an error, which the transport will meet too
                data = data[sent:]
        self.transport.write(data)

    def close(self) -> None:
        self.user = None
        self._is_direct = False
        self.abort()

    def pause(self) -> None:
        if self.connected:
            self.transport.pauseProducing()

    def resume(self) -> None:
        if self.connected:
            self.transport.resumeProducing()

    def read_pending(self) -> None:
        is_tls = isinstance(self.transport, ProtocolWrapper)
        socket = self.transport.transport if is_tls else self.transport
        if not isinstance(socket, tcp.Connection):
            return
        for _ in range(PENDING_READS):
            before = self._received_bytes
            # The reactor meets the end of the connection again, and reports it.
            if not self.connected or socket.doRead() is not None or self._received_bytes == before:
                return


class TcpNetwork(Network):
    def __init__(self, config: Config, log: EngineLog, reactor: object) -> None:
        self._config = config
        self._log = log
        self.reactor = reactor
        self.wrap: Wrap = without_tls

    def connect(self, host: str, port: int, user: ConnectionUser, timeout_s: float) -> OutgoingConnection:
        link = TcpLink(self._log, user)
        link.connect(self.reactor, host, port, timeout_s, self.wrap, self._config.string("bind-source-addr"))
        return link

    def remedy_for(self, cause: str) -> str:
        return remedy_for(cause)
