"""One connection of the client: its greeting, its timeout, and a Deferred for each request.

Requests of one turn of the reactor are sent in one write.  When the connection breaks, it reports which requests were
sent and which were not, because only the caller knows which can be repeated.
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any, Final

from twisted.internet.defer import Deferred
from twisted.internet.interfaces import IReactorTime
from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.client.errors import (
    AuthenticationError,
    ConnectionLost,
    RedisError,
    ReplyTimeout,
    exception_of,
)
from miniredis.client.settings import Address, Settings
from miniredis.client.values import encode, words_of
from miniredis.remote import protocol
from miniredis.resp.errors import ProtocolError, ReplyError
from miniredis.resp.replies import Push

#: In RESP2, messages to subscribers are arrays that begin with one of these.
MESSAGE_KINDS: Final = frozenset(
    b"message pmessage smessage subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe".split()
)


class Request(protocol.Request):
    """Bytes to send in one piece, and the Deferred of their `count` replies, including errors."""

    __slots__ = ("deferred", "retry", "sent_at", "times", "waits")

    def __init__(self, data: bytes, count: int = 1, *, retry: bool = False, waits: bool = False) -> None:
        super().__init__(data, count)
        #: Whether to send it again if the connection is lost.
        self.retry = retry
        #: Whether the reply may take any time.
        self.waits = waits
        self.times = 0
        self.sent_at = 0.0
        self.deferred: Deferred[list[object]] = Deferred()

    def finish(self) -> None:
        if not self.deferred.called:  # it may be cancelled
            self.deferred.callback(self.replies)

    def fail(self, problem: BaseException | None) -> None:
        if not self.deferred.called:
            self.deferred.errback(problem)


def request_of(*commands: Sequence[Any], retry: bool = False) -> Request:
    return Request(b"".join([encode(words_of(command)) for command in commands]), len(commands), retry=retry)


class Connection(protocol.ClientProtocol[Request]):
    """`on_push` gets the items of pushes; `on_lost` gets the sent and the unsent requests when the connection ends."""

    def __init__(self, clock: IReactorTime, settings: Settings, subscribes: bool = False) -> None:
        super().__init__(clock)
        self._settings = settings
        self._subscribes = subscribes
        self._flushing = False
        self._problem: RedisError | None = None
        self.alive = False
        #: The address that was dialled.
        self.address: Address | None = None
        #: Number of replies and pushes; a connection without any counts as failed.
        self.received = 0
        #: The negotiated protocol version.
        self.protocol = 2
        self.on_push: Callable[[list[object]], None] = lambda items: None
        self.on_lost: Callable[[RedisError, list[Request], list[Request]], None] = fail_all

    # Requests

    def send(self, request: Request) -> Deferred[list[object]]:
        """Send a request at the end of this turn of the reactor, together with all others."""
        if not self.alive:
            request.deferred.errback(ConnectionLost("the connection is gone"))
            return request.deferred
        self.unsent.append(request)
        if not self._flushing:
            self._flushing = True
            self.clock.callLater(0, self.flush)
        return request.deferred

    def flush(self) -> None:
        """Write the collected requests."""
        self._flushing = False
        if not self.unsent or not self.alive:
            return
        # Skip requests that were cancelled before they were sent.
        self.unsent = deque([request for request in self.unsent if not request.deferred.called])
        now = self.clock.seconds()
        for request in self.unsent:
            request.sent_at = now
            request.times += 1
        if self._settings.reply_timeout and self.timer is None:
            self.set_timeout(self._settings.reply_timeout)
        super().flush()

    def unanswered(self) -> int:
        return len(self.sent) + len(self.unsent)

    def timed_out(self) -> None:
        self.set_timeout(None)
        if not self.sent:
            return
        limit = self._settings.reply_timeout
        oldest = self.sent[0]
        left = limit if oldest.waits else oldest.sent_at + limit - self.clock.seconds()
        if left <= 0:
            self.abort(ReplyTimeout(f"no reply within {limit} s"))
        else:
            self.set_timeout(left)

    async def greet(self, prepare: Sequence[Sequence[bytes]] = ()) -> None:
        """Negotiate the protocol, authenticate and select the database; then send `prepare`."""
        settings = self._settings
        then: list[list[Any]] = []
        if settings.client_name:
            then.append(["CLIENT", "SETNAME", settings.client_name])
        if settings.db:
            then.append(["SELECT", settings.db])
        then.extend([list(words) for words in prepare])
        user = settings.username or "default"
        if settings.protocol == 3:
            hello: list[Any] = ["HELLO", 3]
            if settings.password:
                hello += ["AUTH", user, settings.password]
            answers = await self._at_once(hello, *then)
            if not isinstance(answers[0], ReplyError):
                self.protocol = 3
                self._refuse_errors(answers)
                return
            refusal = exception_of(answers[0])
            if isinstance(refusal, AuthenticationError) or refusal.code not in ("ERR", "NOPROTO"):
                raise refusal
        first: list[list[Any]] = []
        if settings.password:
            first.append(["AUTH", *([settings.username] if settings.username else []), settings.password])
        if first or then:
            self._refuse_errors(await self._at_once(*first, *then))

    def _at_once(self, *commands: Sequence[Any]) -> Deferred[list[object]]:
        sent = self.send(request_of(*commands))
        self.flush()
        return sent

    def _refuse_errors(self, answers: list[object]) -> None:
        for answer in answers:
            if isinstance(answer, ReplyError):
                raise exception_of(answer)

    # Events

    def connectionMade(self) -> None:
        self.alive = True
        super().connectionMade()

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        self.abort(ConnectionLost(f"invalid reply: {problem.message.decode(errors='replace')}"))

    def take_push(self, reply: object) -> bool:
        items = reply.items if isinstance(reply, Push) else None
        if self._subscribes and isinstance(reply, list) and reply and reply[0] in MESSAGE_KINDS:
            items = reply
        if items is None and not self.sent:
            # The server says why it closes the connection, for instance too many clients or protected mode.
            text = exception_of(reply) if isinstance(reply, ReplyError) else "a reply without a request"
            self.abort(ConnectionLost(str(text)))
            return True
        self.received += 1
        if items is not None:
            self.on_push(items)
        return items is not None

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        self.alive = False
        problem = self._problem or ConnectionLost(f"the connection was lost: {reason.getErrorMessage()}")
        self.on_lost(problem, *self.end())

    # Closing

    def abort(self, problem: RedisError) -> None:
        """Close the connection at once; all requests fail with `problem`."""
        if self._problem is None:
            self._problem = problem
        self.alive = False
        if self.transport is not None:
            self.transport.abortConnection()

    def close(self) -> None:
        """Close the connection after writing what is buffered."""
        self.flush()
        self.alive = False
        if self.transport is not None:
            self.transport.loseConnection()

    def pause(self) -> None:
        """Stop reading, because messages arrive faster than they are consumed."""
        if self.alive:
            self.transport.pauseProducing()

    def resume(self) -> None:
        if self.alive:
            self.transport.resumeProducing()


def fail_all(problem: RedisError, sent: list[Request], unsent: list[Request]) -> None:
    """`on_lost` of exclusive connections: all requests fail."""
    for request in [*sent, *unsent]:
        request.fail(problem)


def first_reply(answers: list[object]) -> object:
    """Return the only reply of a request; raise it if it is an error."""
    reply = answers[0]
    if isinstance(reply, ReplyError):
        raise exception_of(reply)
    return reply
