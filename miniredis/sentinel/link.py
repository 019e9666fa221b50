"""The connections of a sentinel, with Twisted: commands with replies in order, and subscriptions.

Opening a connection has a timeout.  An exception in a callback is logged and closes that connection only.
"""

from collections.abc import Callable
from functools import partial

from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError, ReplyError
from miniredis.sentinel.hello import CHANNEL
from miniredis.sentinel.instances import OnReply, error_text
from miniredis.server.outgoing import OutgoingProtocol, describe_failure

CONNECT_TIMEOUT_S = 2.0

#: Logs an exception: (what failed, exception).
type LogDefect = Callable[[str, BaseException], None]


class TcpChannel(ClientProtocol[Request], OutgoingProtocol):
    """A connection, from the attempt to its end.  `lost` is called once, unless the sentinel closed it."""

    def __init__(
        self, opening: list[list[bytes]], opened: Callable[[str], None], lost: Callable[[str], None], log: LogDefect
    ) -> None:
        super().__init__()
        self._log = log
        self._opened = opened
        self._lost = lost
        #: An error for the first command.  It matters only if the server then demands a login, or closes.
        self._first_error: ReplyError | None = None
        #: What the server has said last, if that explains the end of the connection.
        self._last_words = ""
        self.request(Request(encode_command(opening[0]), 1, self._take_first))
        self.request(Request(b"".join(map(encode_command, opening[1:])), len(opening) - 1))

    def _take_first(self, replies: list[object]) -> None:
        if isinstance(replies[0], ReplyError):
            self._first_error = replies[0]
            self._last_words = f"It answers {error_text(replies[0])}"

    def _answered(self, on_reply: OnReply, replies: list[object]) -> None:
        reply, self._last_words = replies[0], ""
        if isinstance(reply, ReplyError) and reply.code() == b"NOAUTH":
            reply = self._first_error or reply
        self._call(on_reply, reply)

    # -- the channel

    def send(self, argv: list[bytes], on_reply: OnReply) -> None:
        self.request(Request(encode_command(argv), 1, partial(self._answered, on_reply)))

    def local_host(self) -> str:
        return str(self.transport.getHost().host) if self.connected else ""

    def close(self) -> None:
        self.end()
        self.abort()

    # -- events of the connection

    def connectionMade(self) -> None:
        super().connectionMade()
        if self.has_ended:
            self.abort()
        else:
            self._call(self._opened, self.transport.getPeer().host)

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        self._last_words = "Its replies are not those of a Redis server"
        self.abort()

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost()
        if not self.has_ended:
            self.end()
            self._call(self._lost, self._last_words or describe_failure(reason))

    def _call(self, function: Callable[..., None], *words: object) -> None:
        try:
            function(*words)
        except Exception as defect:
            self._log("a sentinel's link failed", defect)
            self.abort()


class SubscriptionChannel(TcpChannel):
    """A connection that subscribes to hellos; `on_message` gets each message, the error for SUBSCRIBE, else None."""

    def __init__(
        self,
        opening: list[list[bytes]],
        on_message: OnReply,
        lost: Callable[[str], None],
        log: LogDefect,
    ) -> None:
        super().__init__([*opening, [b"SUBSCRIBE", CHANNEL]], lambda host: None, lost, log)
        self._on_message = on_message
        #: The replies that come before the one to SUBSCRIBE.
        self._before = len(opening)

    def take_push(self, reply: object) -> bool:
        self._before -= 1
        if self._before >= 0:
            return True
        message = reply[2] if isinstance(reply, list) and len(reply) == 3 and reply[0] == b"message" else None
        self._call(self._on_message, reply if isinstance(reply, ReplyError) else message)
        return True
