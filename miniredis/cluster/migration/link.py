"""Connections to other servers for requests with replies: MIGRATE, slot migrations, search.

Unused connections are kept for some seconds.
"""

from __future__ import annotations

from typing import Any, Final

from twisted.internet.defer import Deferred
from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.cluster.migration.moving import Listener, NotConnected, NotSent, Replies, Target, TargetLinks
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.server.outgoing import OutgoingProtocol, Wrap, without_tls

#: An unused connection is closed after this time.
KEPT_S: Final = 10.0
MAX_KEPT: Final = 64
#: The maximum number of unused connections to one server: for MIGRATE, and for a user, who may have several requests.
MAX_OF_MIGRATE: Final = 1
MAX_OF_USER: Final = 16

#: The key of a reusable connection: the server, and the user if the connection is logged in.
Address = tuple[bytes | int, ...]


class TargetProtocol(OutgoingProtocol, Target):
    """Sends one request of several commands at a time; closes the connection if no reply comes within the timeout.

    After `listen` it sends without expecting replies, and the listener handles timeouts.
    """

    def __init__(self, links: ReactorLinks, address: Address, connecting: Deferred[Target]) -> None:
        Target.__init__(self)
        self.links = links
        self.address = address
        self._connecting = connecting
        self.is_open = True
        self._parser = ReplyParser()
        self._wanted = 0
        self._replies: list[object] = []
        self._deferred: Deferred[Replies] | None = None
        self._listener: Listener | None = None
        self._timeout_s = 0.0
        self._timer: Any = None

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        deferred: Deferred[Replies] = Deferred()
        if not self.is_open:
            deferred.errback(NotSent())
            return deferred
        self._deferred = deferred
        self._wanted = len(commands)
        self._replies = []
        self._timeout_s = timeout_s
        self._expect(timeout_s)
        encoded = [encode_command(argv) for argv in commands]
        self.asked_bytes = sum(len(each) for each in encoded)
        self.transport.writeSequence(encoded)
        return deferred

    def listen(self, listener: Listener) -> None:
        self._cancel()
        self._listener = listener
        self.transport.registerProducer(self, streaming=True)
        if self._parser.pending_bytes():
            self.links.reactor.callLater(0, self.dataReceived, b"")

    def send(self, commands: list[list[bytes]]) -> int:
        encoded = [encode_command(argv) for argv in commands]
        if self.is_open:
            self.transport.writeSequence(encoded)
        return sum(len(each) for each in encoded)

    def pauseProducing(self) -> None:
        self.is_full = True

    def resumeProducing(self) -> None:
        self.is_full = False

    def stopProducing(self) -> None:
        """Close the connection; connectionLost follows."""

    def keep(self) -> None:
        self._expect(KEPT_S)

    def _expect(self, seconds: float) -> None:
        self._cancel()
        self._timer = self.links.reactor.callLater(seconds, self._time_out)

    def _time_out(self) -> None:
        self.has_timed_out = True
        self.close()

    def _cancel(self) -> None:
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        self._timer = None

    def dataReceived(self, data: bytes) -> None:
        self.heard_bytes += len(data)
        self._parser.feed(data)
        if self._listener is not None:
            self._pass_to_listener(self._listener)
            return
        try:
            while self._wanted > len(self._replies):
                reply = self._parser.next()
                if reply is NEEDS_MORE:
                    self._expect(self._timeout_s)
                    return
                self._replies.append(reply)
        except ProtocolError:
            self.close()
            return
        self._cancel()
        deferred, self._deferred = self._deferred, None
        if deferred is not None:
            deferred.callback(self._replies)

    def _pass_to_listener(self, listener: Listener) -> None:
        try:
            while self.is_open:
                word = self._parser.next()
                if word is NEEDS_MORE:
                    return
                listener.receive(word)
        except ProtocolError:
            self.close()

    def close(self) -> None:
        self.abort()

    def connectionMade(self) -> None:
        super().connectionMade()
        self._connecting.callback(self)

    def connection_failed(self, reason: Failure) -> None:
        self._connecting.errback(NotConnected())

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost()
        self.is_open = False
        self._cancel()
        self.links.forget(self)
        deferred, self._deferred = self._deferred, None
        if deferred is not None:
            deferred.errback(NotSent())
        listener, self._listener = self._listener, None
        if listener is not None:
            listener.lost()


class ReactorLinks(TargetLinks):
    """The outgoing connections of one server."""

    def __init__(self, reactor: Any) -> None:
        self.reactor = reactor
        self.wrap: Wrap = without_tls
        self._kept: dict[Address, list[TargetProtocol]] = {}

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        return self._connect(host, port, timeout_s, (host, port))

    def connect_as(self, host: bytes, port: int, timeout_s: float, credentials: list[bytes]) -> Deferred[Target]:
        return self._connect(host, port, timeout_s, (host, port, b"", *credentials))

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
        if not target.is_open:
            return
        most = MAX_OF_MIGRATE if len(target.address) == 2 else MAX_OF_USER
        if self.kept_count() >= MAX_KEPT or len(self._kept.get(target.address, [])) >= most:
            target.close()
            return
        self._kept.setdefault(target.address, []).append(target)
        target.keep()

    def forget(self, target: TargetProtocol) -> None:
        kept = self._kept.get(target.address, [])
        if target in kept:
            kept.remove(target)
            if not kept:
                del self._kept[target.address]

    def stop(self) -> None:
        for target in [target for kept in self._kept.values() for target in kept]:
            target.close()
