"""A client of the engine within the process: the console's commands are handled like those of any other client.

A lane is a connection without a socket.  It logs in with HELLO, so users, their permissions, MULTI, limits and the
append-only file apply to it.  CLIENT LIST shows it with the address of the browser.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any, Final

from twisted.internet.defer import Deferred, succeed
from twisted.internet.interfaces import IAddress

from miniredis.resp.encoder import encode_command
from miniredis.server.protocol import SessionFactory, SessionProtocol
from miniredis.web.replies import error_of, parse_replies

#: Larger replies are not shown: converting them to JSON would block all clients.
MAX_REPLY_BYTES: Final = 2 * 1024 * 1024
TOO_LARGE: Final = {"error": "ERR the reply is larger than 2 MB, which the console does not show. Use redis-cli."}
GONE: Final = {"error": "ERR the server closed this connection"}
NEEDS_REPLIES: Final = {"error": "ERR the console needs an answer to every command"}
#: In RESP3 these commands are answered by push messages only.
ANSWERED_BY_PUSHES: Final = (
    b"subscribe",
    b"psubscribe",
    b"ssubscribe",
    b"unsubscribe",
    b"punsubscribe",
    b"sunsubscribe",
)


class Lane:
    """One connection to the engine; replies arrive in the order of the commands.

    `on_event` gets push messages and lines of MONITOR.  `on_closed` is called when the server closes the connection;
    the next command opens a new one.  `on_refused` is called if the user may no longer log in.  `is_of_page`: the page
    itself sends the commands, and no person typed them.
    """

    def __init__(
        self,
        factory: SessionFactory,
        addresses: tuple[IAddress, IAddress],
        user: str,
        password: str | None,
        on_event: Callable[[object], None],
        on_refused: Callable[[], None],
        on_closed: Callable[[], None],
        is_of_page: bool = False,
    ) -> None:
        self._factory = factory
        self._peer, self._host = addresses
        self._user = user
        self._password = password
        self._on_event = on_event
        self._on_refused = on_refused
        self._on_closed = on_closed
        self._is_of_page = is_of_page
        self._protocol: SessionProtocol | None = None
        self._pending: deque[Deferred[object]] = deque()
        self.db: int = 0

    # -- called by the console

    def log_in(self) -> Deferred[object]:
        """Open a new connection; returns the reply of HELLO, which may be an error."""
        self.close()
        self.db = 0
        self._protocol = self._factory.buildProtocol(None)
        self._protocol.makeConnection(self)
        if self._protocol.session is not None:
            self._protocol.session.is_console = self._is_of_page
        hello = [b"HELLO", b"3"]
        if self._password is not None:
            hello += [b"AUTH", self._user.encode(), self._password.encode("utf-8", "surrogatepass")]
        return self._send([*hello, b"SETNAME", b"console"])

    def call(self, argv: list[bytes], db: int | None = None) -> Deferred[object]:
        """Run a command, in database `db` if that is given, and return its reply.

        If the login is refused, the reply is that error.
        """
        name = argv[0].lower()
        if name == b"client" and len(argv) > 1 and argv[1].lower() == b"reply":
            return succeed(NEEDS_REPLIES)
        if self._protocol is None:
            self.log_in().addCallback(self._logged_in)
        if db is not None and db != self.db:
            previous, self.db = self.db, db
            refusals: list[object] = []
            self._send([b"SELECT", b"%d" % db]).addCallback(self._selected, previous, refusals)
            if refusals:  # the command would run in another database
                return succeed(refusals[0])
        if name in ANSWERED_BY_PUSHES:
            self._feed(argv)
            return succeed({"ok": "OK"})
        return self._send(argv)

    def _logged_in(self, reply: object) -> None:
        # If the login was refused, the command after it fails with NOAUTH.
        if error_of(reply):
            self._on_refused()

    def _selected(self, reply: object, previous: int, refusals: list[object]) -> None:
        if error_of(reply):
            self.db = previous
            refusals.append(reply)

    def is_open(self) -> bool:
        return self._protocol is not None

    def close(self) -> None:
        """Close the connection; pending commands get an error as their reply."""
        protocol, self._protocol = self._protocol, None
        if protocol is not None:
            protocol.connectionLost()
        pending, self._pending = self._pending, deque()
        for deferred in pending:
            deferred.callback(GONE)

    def _send(self, argv: list[bytes]) -> Deferred[object]:
        deferred: Deferred[object] = Deferred()
        self._pending.append(deferred)
        self._feed(argv)
        return deferred

    def _feed(self, argv: list[bytes]) -> None:
        if self._protocol is not None:
            self._protocol.dataReceived(encode_command(argv))

    # -- called by the protocol, as its transport

    def write(self, data: bytes) -> None:
        if len(data) > MAX_REPLY_BYTES:
            pending, self._pending = self._pending, deque()
            for deferred in pending:
                deferred.callback(TOO_LARGE)
            self.close()
            return
        for reply in parse_replies(data):
            if self._pending and not (isinstance(reply, dict) and "push" in reply):
                self._pending.popleft().callback(reply)
            else:
                self._on_event(reply)

    def loseConnection(self) -> None:
        self.close()
        self._on_closed()

    def abortConnection(self) -> None:
        self.loseConnection()

    def registerProducer(self, producer: object, streaming: bool) -> None:
        """Ignored: `write` never has to wait."""

    def getPeer(self) -> Any:
        return self._peer

    def getHost(self) -> Any:
        return self._host

    def unregisterProducer(self) -> None:
        """Ignored, like `registerProducer`."""
