"""A lane to another node of the cluster: a TCP connection, with TLS if the cluster bus has it.

It always logs in as the user of the console, and sends no command before the node has accepted that.  Otherwise
commands would run as the default user, or as the user that this node's certificate names.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.remote.protocol import Request
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.server.outgoing import OutgoingProtocol, Wrap
from miniredis.web.local_client import ConsoleClient, LaneProtocol, hello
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

    def error(self, what: str) -> object:
        return {"error": f"ERR the node {self} {what}"}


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
        is_large: bool = False,
    ) -> None:
        super().__init__(on_event, is_large)
        self.endpoint = endpoint
        self._reactor = reactor
        # Users without a password are accepted with any.
        self._hello = hello(user, password or "")
        self._may_block = may_block

    def close(self) -> None:
        self._connection.end_with(self.endpoint.error("closed the connection"))

    def _prepare(self, db: int | None) -> object:
        if not self.is_open():
            self.db = 0
            connection = self._connection = _Connection(
                self._on_event, self._reactor, self.endpoint, self._may_block, self._is_large
            )
            self._require(self._hello, "refused the login")
            connection.connect(self._reactor, self.endpoint.host, self.endpoint.port, CONNECT_S, self.endpoint.wrap)
        if db is not None and db != self.db:
            self.db = db
            self._require([b"SELECT", b"%d" % db], "refused the database")
        return None

    def _require(self, argv: list[bytes], otherwise: str) -> None:
        connection = self._connection

        def answered(replies: list[object]) -> None:
            if error_of(replies[0]):
                connection.end_with(self.endpoint.error(f"{otherwise}: {error_of(replies[0])}"))

        request = Request(encode_command(argv), 1, answered)
        request.is_condition = True
        connection.request(request)


class _Connection(LaneProtocol, OutgoingProtocol):
    """Limits the size of replies and the time until they come."""

    def __init__(
        self, on_event: Callable[[object], None], reactor: Any, endpoint: Endpoint, may_block: bool, is_large: bool
    ) -> None:
        super().__init__(on_event, reactor, is_large=is_large)
        self._endpoint = endpoint
        self._may_block = may_block

    def end_with(self, error: object) -> None:
        if not self.has_ended:
            super().end_with(error)
            self.abort()

    def _fail(self, what: str) -> None:
        self.end_with(self._endpoint.error(what))

    def flush(self) -> None:
        super().flush()
        if self.timer is None:
            self._watch_silence()

    def _watch_silence(self) -> None:
        """Start the timeout anew if a reply is due, else stop it."""
        is_due = (self.sent and self.sent[-1].is_condition) if self._may_block else (self.sent or self.unsent)
        self.set_timeout(ANSWER_S if is_due else None)

    def timed_out(self) -> None:
        self._fail("does not answer")

    def dataReceived(self, data: bytes) -> None:
        try:
            replies = self.whole_replies(data)
            if replies is None:
                self.end_with(self.too_large)
            elif replies:
                super().dataReceived(replies)
                self._watch_silence()
        except ProtocolError, ValueError:
            self._fail("sent an invalid reply")

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost(reason)
        self._fail("cannot be reached" if self.transport is None else "closed the connection")
