"""The connections of a sentinel, with Twisted: commands with replies in order, and subscriptions.

Opening a connection has a timeout.  An exception in a callback is logged and closes that connection only.
"""

from __future__ import annotations

from collections.abc import Callable

from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError
from miniredis.sentinel.hello import CHANNEL
from miniredis.sentinel.instances import OnReply
from miniredis.server.outgoing import OutgoingProtocol

CONNECT_TIMEOUT_S = 2.0

#: Logs an exception: (what failed, exception).
LogDefect = Callable[[str, BaseException], None]


class TcpChannel(ClientProtocol[Request], OutgoingProtocol):
    """A connection, from the attempt to its end.  `lost` is called once, unless the sentinel closed it."""

    def __init__(
        self, opening: list[list[bytes]], opened: Callable[[str], None], lost: Callable[[], None], log: LogDefect
    ) -> None:
        super().__init__()
        self._log = log
        self._opened = opened
        self._lost = lost
        # The replies to AUTH and CLIENT SETNAME are ignored: errors show in the replies that follow.
        self.request(Request(b"".join(map(encode_command, opening)), len(opening)))

    # -- the channel

    def send(self, argv: list[bytes], on_reply: OnReply) -> None:
        self.request(Request(encode_command(argv), 1, lambda replies: self._call(on_reply, *replies)))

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
        self._log("a watched server made no sense", problem)
        self.abort()

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        super().connectionLost()
        if not self.has_ended:
            self.end()
            self._call(self._lost)

    def _call(self, function: Callable[..., None], *words: object) -> None:
        try:
            function(*words)
        except Exception as defect:
            self._log("a sentinel's link failed", defect)
            self.abort()


class SubscriptionChannel(TcpChannel):
    """A connection that subscribes to hellos; `on_message` gets each message, and None for any other reply."""

    def __init__(
        self,
        opening: list[list[bytes]],
        on_message: Callable[[bytes | None], None],
        lost: Callable[[], None],
        log: LogDefect,
    ) -> None:
        super().__init__([*opening, [b"SUBSCRIBE", CHANNEL]], lambda host: None, lost, log)
        self._on_message = on_message

    def take_push(self, reply: object) -> bool:
        message = reply[2] if isinstance(reply, list) and len(reply) == 3 and reply[0] == b"message" else None
        self._call(self._on_message, message if isinstance(message, bytes) else None)
        return True
