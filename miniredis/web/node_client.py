"""A lane to another node of the cluster: a TCP connection, with TLS if the cluster bus has it.

It always logs in as the user of the console, and sends no command before the node has accepted that.  Otherwise
commands would run as the default user, or as the user that this node's certificate names.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.server.outgoing import OutgoingProtocol, Wrap
from miniredis.web.local_client import MAX_REPLY_BYTES, TOO_LARGE, ConsoleClient, hello
from miniredis.web.replies import error_of

CONNECT_S: Final = 3.0
#: How long a node may be silent while it owes a reply.
ANSWER_S: Final = 10.0


@dataclass(frozen=True)
class Endpoint:
    """Where a node listens, and how to connect to it."""

    host: str
    port: int
    wrap: Wrap

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True)
class _Request:
    """`is_condition`: later requests are sent only after this one has succeeded."""

    data: bytes
    is_condition: bool


class NodeClient(ConsoleClient):
    """`may_block`: a person types the commands, so that a reply may take any time."""

    def __init__(
        self,
        reactor: Any,
        endpoint: Endpoint,
        user: str,
        password: str | None,
        on_event: Callable[[object], None],
        *,
        may_block: bool,
    ) -> None:
        super().__init__(on_event)
        self.endpoint = endpoint
        self._reactor = reactor
        # Users without a password are accepted with any.
        self._hello = hello(user, password or "")
        self._may_block = may_block
        self._connection: _Connection | None = None
        self._unsent: deque[_Request] = deque()
        self._awaits_condition = False
        self._timer: Any = None

    def is_open(self) -> bool:
        return self._connection is not None

    def close(self) -> None:
        self.fail("closed the connection")

    def fail(self, what: str) -> None:
        self.end({"error": f"ERR the node {self.endpoint} {what}"})

    def end(self, error: object) -> None:
        """Close the connection; `error` is the reply of all pending commands."""
        connection, self._connection = self._connection, None
        self._unsent.clear()
        self._awaits_condition = False
        self._watch_silence()
        if connection is not None:
            connection.abandon()
        self._fail_pending(error)

    def _prepare(self, db: int | None) -> object:
        if self._connection is None:
            self.db = 0
            self._connection = _Connection(self)
            self._require(self._hello, "refused the login")
            endpoint = self.endpoint
            self._connection.connect(self._reactor, endpoint.host, endpoint.port, CONNECT_S, endpoint.wrap)
        if db is not None and db != self.db:
            self.db = db
            self._require([b"SELECT", b"%d" % db], "refused the database")
        return None

    def _require(self, argv: list[bytes], otherwise: str) -> None:
        def answered(reply: object) -> None:
            if not self._awaits_condition:  # the connection has ended
                return
            if error_of(reply):
                self.fail(f"{otherwise}: {error_of(reply)}")
            else:
                self._awaits_condition = False
                self.flush()

        self._pending.append(answered)
        self._unsent.append(_Request(encode_command(argv), is_condition=True))

    def _feed(self, data: bytes) -> None:
        self._unsent.append(_Request(data, is_condition=False))
        self.flush()

    def flush(self) -> None:
        connection = self._connection
        while connection is not None and connection.connected and self._unsent and not self._awaits_condition:
            request = self._unsent.popleft()
            self._awaits_condition = request.is_condition
            connection.transport.write(request.data)
        if self._timer is None:
            self._watch_silence()

    def receive(self, reply: bytes) -> None:
        self._deliver(reply)
        self._watch_silence()

    def _watch_silence(self) -> None:
        """Start the timeout anew if a reply is due, else stop it."""
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        self._timer = None
        if self._connection is not None and self._pending and (self._awaits_condition or not self._may_block):
            self._timer = self._reactor.callLater(ANSWER_S, self.fail, "does not answer")


class _Connection(OutgoingProtocol):
    """Cuts the received bytes into whole replies for its lane."""

    def __init__(self, lane: NodeClient) -> None:
        self._lane: NodeClient | None = lane
        self._parser = ReplyParser()
        self._received = bytearray()

    def abandon(self) -> None:
        self._lane = None
        self.abort()

    def connectionMade(self) -> None:
        super().connectionMade()
        if self._lane is not None:
            self._lane.flush()

    def dataReceived(self, data: bytes) -> None:
        self._received += data
        self._parser.feed(data)
        whole = 0
        try:
            while self._parser.next() is not NEEDS_MORE:
                whole = len(self._received) - self._parser.pending_bytes()
            if self._lane is not None and max(whole, len(self._received) - whole) > MAX_REPLY_BYTES:
                self._lane.end(TOO_LARGE)
            if self._lane is not None and whole:
                replies = bytes(self._received[:whole])
                del self._received[:whole]
                self._lane.receive(replies)
        except (ProtocolError, ValueError):
            if self._lane is not None:
                self._lane.fail("sent an invalid reply")

    def connection_failed(self, reason: Failure) -> None:
        super().connectionLost(reason)
        if self._lane is not None:
            self._lane.fail("cannot be reached")

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost(reason)
        if self._lane is not None:
            self._lane.close()
