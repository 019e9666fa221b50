"""A client of the engine within the process: the console's commands are handled like those of any other client.

It is a connection without a socket, and a page has one for each purpose (its *lanes*).  It logs in with HELLO, so
users, their permissions, MULTI, limits and the append-only file apply to it.  CLIENT LIST shows it with the address of
the browser.
"""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, Final

from twisted.internet.defer import Deferred, succeed
from twisted.internet.interfaces import IAddress
from twisted.internet.task import deferLater

from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.resp.encoder import encode_command
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.server.protocol import SessionFactory, SessionProtocol
from miniredis.web.replies import error_of, parse_replies

#: Larger replies are not shown: converting them to JSON would block all clients.
MAX_REPLY_BYTES: Final = 2 * 1024 * 1024
TOO_LARGE: Final = {"error": "ERR the reply is larger than 2 MB, which the console does not show. Use redis-cli."}
#: A lane for single large elements takes 16 MB, and what surrounds the element in its reply.
MAX_ELEMENT_BYTES: Final = (16 << 20) + (64 << 10)
ELEMENT_TOO_LARGE: Final = {
    "error": "ERR the reply is larger than 16 MB, which the console does not show. Use redis-cli."
}
GONE: Final = {"error": "ERR the server closed this connection"}
LOGIN_REFUSED: Final = {"error": "NOAUTH Authentication required."}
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


class JsonReplies(deque[object]):
    """A parser that is fed whole replies, and returns them in their JSON form."""

    def feed(self, data: bytes) -> None:
        self.extend(parse_replies(data))

    def next(self) -> object:
        return self.popleft() if self else NEEDS_MORE


class LaneProtocol(ClientProtocol[Request]):
    """One connection of a lane.  `on_event` gets push messages and lines of MONITOR."""

    def __init__(self, on_event: Callable[[object], None], clock: Any = None, *, is_large: bool = False) -> None:
        super().__init__(clock, JsonReplies())
        self.max_bytes = MAX_ELEMENT_BYTES if is_large else MAX_REPLY_BYTES
        self.too_large = ELEMENT_TOO_LARGE if is_large else TOO_LARGE
        self._on_event = on_event
        #: Finds the ends of replies, because the JSON form is made from whole ones.
        self._ends = ReplyParser()
        self._received = bytearray()

    def whole_replies(self, data: bytes) -> bytes | None:
        """The replies that `data` completes; None if they are too large.  Raises ProtocolError."""
        self._received += data
        if len(self._received) > self.max_bytes:
            return None
        self._ends.feed(data)
        whole = 0
        while self._ends.next() is not NEEDS_MORE:
            whole = len(self._received) - self._ends.pending_bytes()
        replies = bytes(self._received[:whole])
        del self._received[:whole]
        return replies

    def take_push(self, reply: object) -> bool:
        is_event = not self.sent or (isinstance(reply, dict) and "push" in reply)
        if is_event:
            self._on_event(reply)
        return is_event

    def end_with(self, error: object) -> None:
        """`error` becomes the reply of all pending commands."""
        sent, unsent = self.end()
        for request in sent + unsent:
            request.replies += [error] * (request.count - len(request.replies))
            request.finish()


class ConsoleClient(ABC):
    """A lane to one server.  After a close, the next command opens a new connection.

    `is_large`: the lane is for single large elements.
    """

    def __init__(self, on_event: Callable[[object], None], is_large: bool) -> None:
        self._is_large = is_large
        self._on_event = on_event
        self._connection = LaneProtocol(on_event)
        self._connection.end()
        self.db: int = 0

    def call(self, argv: list[bytes], db: int | None = None) -> Deferred[object]:
        """Run a command, in database `db` if that is given, and return its reply.

        If the login or the database is refused, the command does not run, and the reply is an error.
        """
        name = argv[0].lower()
        if name == b"client" and len(argv) > 1 and argv[1].lower() == b"reply":
            return succeed(NEEDS_REPLIES)
        refusal = self._prepare(db)
        if refusal is not None:
            return succeed(refusal)
        if name in ANSWERED_BY_PUSHES:
            self._connection.request(Request(encode_command(argv), 0))
            return succeed({"ok": "OK"})
        return self._send(argv)

    def call_all(self, commands: list[list[bytes]], db: int) -> Deferred[list[object]]:
        """Run one or more commands as a pipeline; each of them must have a reply."""
        refusal = self._prepare(db)
        if refusal is not None:
            return succeed([refusal] * len(commands))
        deferred: Deferred[list[object]] = Deferred()
        self._connection.request(Request(b"".join(map(encode_command, commands)), len(commands), deferred.callback))
        return deferred

    def is_open(self) -> bool:
        return not self._connection.has_ended

    @abstractmethod
    def close(self) -> None:
        """Close the connection; pending commands get an error as their reply."""

    @abstractmethod
    def _prepare(self, db: int | None) -> object:
        """Log in and select the database, if necessary.  Returns an error if that is refused at once, else None."""

    def _send(self, argv: list[bytes]) -> Deferred[object]:
        deferred: Deferred[object] = Deferred()
        self._connection.request(Request(encode_command(argv), 1, lambda replies: deferred.callback(replies[0])))
        return deferred


class LocalClient(ConsoleClient):
    """A connection to the engine of this process.

    `on_closed` is called when the server closes the connection, and `on_refused` if the user may no longer log in.
    `is_of_page`: the page itself sends the commands, and no person typed them.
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
        *,
        is_large: bool = False,
    ) -> None:
        super().__init__(on_event, is_large)
        self._factory = factory
        self._peer, self._host = addresses
        self._user = user
        self._password = password
        self._on_refused = on_refused
        self._on_closed = on_closed
        self._is_of_page = is_of_page
        self._protocol: SessionProtocol | None = None
        self._received = bytearray()

    # -- called by the console

    def log_in(self) -> Deferred[object]:
        """Open a new connection; returns the reply of HELLO, which may be an error."""
        self.close()
        self.db = 0
        self._connection = LaneProtocol(self._on_event, is_large=self._is_large)
        self._connection.makeConnection(SimpleNamespace(write=self._feed))  # type: ignore[no-untyped-call]
        protocol: Any = self._factory.buildProtocol(None)
        self._protocol = protocol
        protocol.makeConnection(self)
        if protocol.session is not None:
            protocol.session.is_console = self._is_of_page
        return self._send(hello(self._user, self._password))

    def user_name(self) -> bytes:
        """The user of the open connection, which AUTH may have changed; else that of the next connection."""
        session = None if self._protocol is None else self._protocol.session
        return self._user.encode() if session is None else session.user_name

    def _prepare(self, db: int | None) -> object:
        refusals: list[object] = []
        if self._protocol is None:
            self.log_in().addCallback(self._logged_in, refusals)
        if db is not None and db != self.db and not refusals:
            previous, self.db = self.db, db
            self._send([b"SELECT", b"%d" % db]).addCallback(self._selected, previous, refusals)
        return refusals[0] if refusals else None

    def _logged_in(self, reply: object, refusals: list[object]) -> None:
        if error_of(reply):
            # The connection is that of the default user now, who may need no password.
            refusals.append(LOGIN_REFUSED)
            self.close()
            self._on_refused()

    def _selected(self, reply: object, previous: int, refusals: list[object]) -> None:
        if error_of(reply):
            self.db = previous
            refusals.append(reply)

    def close(self, error: object = GONE) -> None:
        protocol, self._protocol = self._protocol, None
        if protocol is not None:
            protocol.connectionLost()
        self._connection.transport = None  # it refers to this lane
        self._connection.end_with(error)

    def _feed(self, data: bytes) -> None:
        if self._protocol is not None:
            self._protocol.dataReceived(data)

    # -- called by the protocol, as its transport

    def write(self, data: bytes) -> None:
        """Long replies come in pieces; those of a search even in several turns."""
        if len(self._received) <= self._connection.max_bytes:
            self._received += data
        connection = None if self._protocol is None else self._protocol.connection
        if connection is not None and connection.unsent_bytes():
            return
        replies, self._received = self._connection.whole_replies(bytes(self._received)), bytearray()
        if replies is None:
            self.close(self._connection.too_large)
        elif replies:
            self._connection.dataReceived(replies)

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


def hello(user: str, password: str | None) -> list[bytes]:
    """The first command of a lane."""
    login = [] if password is None else [b"AUTH", user.encode(), password.encode("utf-8", "surrogatepass")]
    return [b"HELLO", b"3", *login, b"SETNAME", b"console"]


async def outside_of_engine[Reply](replied: Deferred[Reply], reactor: Any) -> Reply:
    """Wait for a reply, and until the next command may be sent."""
    is_late = not replied.called
    reply = await replied
    if is_late:
        # It arrives while the engine writes to the lane, and the engine must not be entered again.
        await deferLater(reactor, 0)
    return reply
