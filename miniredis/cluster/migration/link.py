"""Connections to other servers for requests with replies: MIGRATE, slot migrations, search.

Unused connections are kept for some seconds.
"""

from collections import deque
from typing import Any, Final

from twisted.internet.defer import Deferred, fail
from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.cluster.migration.moving import Listener, NotConnected, NotSent, Replies, Target, TargetLinks
from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.server.outgoing import OutgoingProtocol, Wrap, without_tls

#: An unused connection is closed after this time.
KEPT_S: Final = 10.0
MAX_KEPT: Final = 64
#: The maximum number of unused connections to one server: for MIGRATE, and for a user, who may have several requests.
MAX_OF_MIGRATE: Final = 1
MAX_OF_USER: Final = 16
#: The most bytes that one turn of the reactor sends; Twisted's 128 kB are too few for a busy server with long turns.
SEND_BYTES: Final = 4 << 20

#: The key of a reusable connection: the server, and the user if the connection is logged in.
type Address = tuple[bytes | int, ...]


class TargetProtocol(ClientProtocol[Request], OutgoingProtocol, Target):
    """Sends requests of several commands; closes the connection if no reply comes within the timeout.

    After `listen` it sends without expecting replies, and the listener handles timeouts.
    """

    is_listening = False
    max_requests = 8

    def __init__(self, links: ReactorLinks, address: Address, connecting: Deferred[Target]) -> None:
        super().__init__(links.reactor)
        Target.__init__(self)
        self.links = links
        self.address = address
        self._connecting = connecting
        self._unanswered: deque[Deferred[Replies]] = deque()
        self._listener: Listener | None = None
        self._timeout_s = 0.0
        #: Why this side has closed the connection.
        self._cause = ""

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        return self.ask_encoded(b"".join(map(encode_command, commands)), len(commands), timeout_s)

    def ask_encoded(self, data: bytes, count: int, timeout_s: float) -> Deferred[Replies]:
        if self.has_ended:
            return fail(NotSent())
        deferred: Deferred[Replies] = Deferred()
        self._unanswered.append(deferred)
        self._timeout_s = timeout_s
        self.set_timeout(timeout_s)
        request = Request(data, count, self._answered)
        self.asked_bytes = len(request.data)
        self.request(request)
        request.data = b""  # the transport has a copy, and values may be large
        return deferred

    def _answered(self, replies: Replies) -> None:
        if len(self._unanswered) == 1:
            self.set_timeout(None)
        self._unanswered.popleft().callback(replies)

    def listen(self, listener: Listener) -> None:
        self.set_timeout(None)
        self._listener, self.is_listening = listener, True
        self.transport.registerProducer(self, streaming=True)
        self.clock.callLater(0, self.dataReceived, b"")  # for data that waits in the parser

    def send_encoded(self, data: bytes) -> None:
        if not self.has_ended:
            self.write(data)

    def set_reading(self, is_reading: bool) -> None:
        if self.has_ended:
            return
        if is_reading:
            self.transport.resumeProducing()
        else:
            self.transport.pauseProducing()

    def pauseProducing(self) -> None:
        self.is_full = True

    def resumeProducing(self) -> None:
        self.is_full = False

    def stopProducing(self) -> None:
        """Close the connection; connectionLost follows."""

    def timed_out(self) -> None:
        self.has_timed_out = True
        self._cause = "no reply came in time"
        self.close()

    def dataReceived(self, data: bytes) -> None:
        self.heard_bytes += len(data)
        if self.sent:
            self.set_timeout(self._timeout_s)
        super().dataReceived(data)

    def take_push(self, reply: object) -> bool:
        assert self._listener is not None
        self._listener.receive(reply)
        return True

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        self._cause = "the reply is not RESP; the port may need TLS"
        self.close()

    def close(self) -> None:
        self.abort()

    def connectionMade(self) -> None:
        super().connectionMade()
        self.transport.SEND_LIMIT = SEND_BYTES
        self._connecting.callback(self)

    def connection_failed(self, reason: Failure) -> None:
        self.links.shared.pop(self, None)
        self._connecting.errback(NotConnected(reason.getErrorMessage()))

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost()
        self.end()
        self.links.forget(self)
        self.links.shared.pop(self, None)
        cause = self._cause or reason.getErrorMessage()
        while self._unanswered:
            self._unanswered.popleft().errback(NotSent(cause))
        listener, self._listener = self._listener, None
        if listener is not None:
            listener.lost()


class ReactorLinks(TargetLinks):
    """The outgoing connections of one server."""

    def __init__(self, reactor: Any) -> None:
        self.reactor = reactor
        self.wrap: Wrap = without_tls
        self._kept: dict[Address, list[TargetProtocol]] = {}
        #: The connections of `connect_shared`.
        self.shared: dict[TargetProtocol, None] = {}

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        return self._connect(host, port, timeout_s, (host, port))

    def connect_as(self, host: bytes, port: int, timeout_s: float, credentials: list[bytes]) -> Deferred[Target]:
        return self._connect(host, port, timeout_s, (host, port, b"", *credentials))

    def connect_shared(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        deferred: Deferred[Target] = Deferred()
        target = TargetProtocol(self, (host, port), deferred)
        self.shared[target] = None
        target.connect(self.reactor, host.decode("utf-8", "replace"), port, timeout_s, self.wrap)
        return deferred

    def _connect(self, host: bytes, port: int, timeout_s: float, address: Address) -> Deferred[Target]:
        deferred: Deferred[Target] = Deferred()
        if address in self._kept:
            kept = self._kept[address][-1]
            self.forget(kept)
            kept.is_reused = True
            deferred.callback(kept)
            return deferred
        name = host.decode("utf-8", "replace")
        TargetProtocol(self, address, deferred).connect(self.reactor, name, port, timeout_s, self.wrap)
        return deferred

    def kept_count(self) -> int:
        return sum([len(kept) for kept in self._kept.values()])

    def give_back(self, target: Target) -> None:
        assert isinstance(target, TargetProtocol)
        if target.has_ended:
            return
        most = MAX_OF_MIGRATE if len(target.address) == 2 else MAX_OF_USER
        if self.kept_count() >= MAX_KEPT or len(self._kept.get(target.address, [])) >= most:
            target.close()
            return
        self._kept.setdefault(target.address, []).append(target)
        target.set_timeout(KEPT_S)

    def forget(self, target: TargetProtocol) -> None:
        kept = self._kept.get(target.address, [])
        if target in kept:
            kept.remove(target)
            if not kept:
                del self._kept[target.address]

    def stop(self) -> None:
        for target in [*self.shared, *[target for kept in self._kept.values() for target in kept]]:
            target.close()
