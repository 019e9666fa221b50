"""The asynchronous client: a Twisted protocol that sends requests and matches replies to them by their order.

Subclasses decide how to log in, how long to wait, and what becomes of requests when the connection ends.
"""

import typing
from collections import deque
from collections.abc import Callable
from typing import Any

from twisted.internet.interfaces import IDelayedCall, ITCPTransport
from twisted.internet.protocol import Protocol

from miniredis.resp.errors import ProtocolError
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser


class Parser(typing.Protocol):
    """`ReplyParser`, or a parser that gives replies another form."""

    def feed(self, data: bytes) -> None: ...

    def next(self) -> object: ...


class Request:
    """Encoded commands that have `count` replies in all; `on_replies` gets these together, including errors."""

    __slots__ = ("count", "data", "is_condition", "on_replies", "replies")

    def __init__(self, data: bytes, count: int, on_replies: Callable[[list[object]], object] | None = None) -> None:
        self.data = data
        self.count = count
        self.on_replies = on_replies
        #: Whether later requests are held back until this one is answered.
        self.is_condition = False
        self.replies: list[object] = []

    def finish(self) -> None:
        if self.on_replies is not None:
            self.on_replies(self.replies)


class ClientProtocol[R: Request](Protocol):
    """One connection to a server.  `clock` is needed only for `set_timeout`."""

    transport: Any
    #: Whether to parse data while no request waits for it; otherwise it stays in the parser.
    is_listening = True

    def __init__(self, clock: Any = None, parser: Parser | None = None) -> None:
        self.clock = clock
        self.unsent: deque[R] = deque()
        self.sent: deque[R] = deque()
        self.timer: IDelayedCall | None = None
        self.has_ended = False
        self._parser = ReplyParser() if parser is None else parser

    def request(self, request: R) -> None:
        """Send a request as soon as the connection is open."""
        self.unsent.append(request)
        self.flush()

    def flush(self) -> None:
        """Send the unsent requests in one write."""
        if not self.connected or self.has_ended:
            return
        leaving = []
        while self.unsent and not (self.sent and self.sent[-1].is_condition):
            request = self.unsent.popleft()
            leaving.append(request)
            if request.count:
                self.sent.append(request)
        if leaving:
            self.write(b"".join([request.data for request in leaving]))
        for request in leaving:
            if not request.count:
                request.finish()

    def write(self, data: bytes) -> None:
        self.transport.write(data)

    def set_timeout(self, seconds: float | None) -> None:
        """Replace the timer that calls `timed_out`; None stops it."""
        if self.timer is not None and self.timer.active():
            self.timer.cancel()
        self.timer = None if seconds is None else self.clock.callLater(seconds, self.timed_out)

    def end(self) -> tuple[list[R], list[R]]:
        """Stop sending and receiving.  Returns the unanswered requests: those that were sent, and the others."""
        self.has_ended = True
        self.set_timeout(None)
        left = list(self.sent), list(self.unsent)
        self.sent.clear()
        self.unsent.clear()
        return left

    def connectionMade(self) -> None:
        super().connectionMade()  # type: ignore[no-untyped-call]
        if ITCPTransport.providedBy(self.transport):
            self.transport.setTcpNoDelay(True)
        self.flush()

    def dataReceived(self, data: bytes) -> None:
        parser, sent = self._parser, self.sent
        try:
            parser.feed(data)
            while (sent or (self.is_listening and not self.has_ended)) and (reply := parser.next()) is not NEEDS_MORE:
                if (self.is_listening and self.take_push(reply)) or not sent:
                    continue
                request = sent[0]
                request.replies.append(reply)
                if len(request.replies) == request.count:
                    sent.popleft().finish()
                    if request.is_condition:
                        self.flush()
        except ProtocolError as problem:
            self.invalid_reply(problem, data)

    # -- for subclasses

    def take_push(self, reply: object) -> bool:
        """Handle a value if it is not the reply to a request, and return whether that is so."""
        return False

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        """Close the connection, since no further reply can be parsed.  `data` was received last."""
        raise NotImplementedError

    def timed_out(self) -> None:
        raise NotImplementedError
