"""One run: several clients send pipelines of requests, until enough have replies or the time is over.

A client sends a batch, waits for all of its replies, records the time for each request of the batch, and sends the
next.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from random import Random
from typing import Any

from twisted.internet.defer import Deferred, DeferredList, FirstError, succeed
from twisted.internet.endpoints import connectProtocol
from twisted.internet.interfaces import IStreamClientEndpoint
from twisted.internet.protocol import connectionDone
from twisted.python.failure import Failure

from miniredis.benchmark.histogram import Histogram
from miniredis.benchmark.workloads import Workload
from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.resp.errors import ProtocolError, ReplyError


class LoadFailed(Exception):
    """The run failed, so it has no result."""


@dataclass
class Shape:
    """The amount of load: `requests` in total or, if `duration_s` is not 0, as many as possible in that time."""

    clients: int = 50
    pipeline: int = 1
    requests: int = 100_000
    duration_s: float = 0.0
    #: Sent by each client first: AUTH, HELLO, SELECT.
    greeting: list[bytes] = field(default_factory=list)


@dataclass
class Result:
    """The result of a run."""

    name: str
    requests: int
    seconds: float
    errors: int
    first_error: str
    latencies: Histogram

    @property
    def rps(self) -> float:
        return self.requests / self.seconds if self.seconds > 0 else 0.0


def errors_in(replies: list[object]) -> list[str]:
    return [reply.message.decode("latin-1") for reply in replies if type(reply) is ReplyError]


class LoadClient(ClientProtocol[Request]):
    """One connection.  `fail` is called at most once; `lost` is its text for a lost connection, with the {reason}."""

    def __init__(self, fail: Callable[[LoadFailed], None], lost: str = "a connection was lost: {reason}") -> None:
        super().__init__()
        self._on_failure = fail
        self._lost = lost
        self._required = Request(b"", 0)

    def require(self, requests: list[bytes], then: Callable[[], None]) -> None:
        """Send requests that must all succeed."""

        def answered(replies: list[object]) -> None:
            if errors := errors_in(replies):
                self._fail(errors[0])
            else:
                then()

        self.is_listening = False  # saves a call for each reply
        self._required = Request(b"".join(requests), len(requests), answered)
        self.request(self._required)

    def close(self) -> None:
        self.end()
        self.transport.loseConnection()

    def _fail(self, text: str) -> None:
        if not self.has_ended:
            self.close()
            self._on_failure(LoadFailed(text))

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        self._fail(f"no reply: {data.splitlines()[0][:100]!r}")

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        # A server may say why it closes the connection, for instance in protected mode.
        errors = errors_in(self._required.replies)
        self._fail(errors[0] if errors else self._lost.format(reason=reason.getErrorMessage()))


class Run:
    """A run against one server; the Deferred of `start` gets its Result."""

    def __init__(
        self, reactor: Any, endpoint: IStreamClientEndpoint, workload: Workload, shape: Shape, seed: int
    ) -> None:
        self.reactor = reactor
        self.endpoint = endpoint
        self.workload = workload
        self.shape = shape
        self.random = Random(seed)
        self.latencies = Histogram()
        #: Requests since the last call of `lately`.
        self._recent = 0
        self.done = 0
        self.is_over = False
        self._left = shape.requests
        self._clients: list[LoadClient] = []
        self._idle = 0
        self._errors = 0
        self._first_error = ""
        self._started_at = 0.0
        self._recent_at = 0.0
        self._finished: Deferred[Result] = Deferred()
        self._timer: Any = None

    def start(self) -> Deferred[Result]:
        connecting = [
            connectProtocol(self.endpoint, LoadClient(self.fail)).addCallback(self._clients.append)
            for _ in range(self.shape.clients)
        ]
        DeferredList(connecting, fireOnOneErrback=True, consumeErrors=True).addCallbacks(self._begin, self._refused)
        return self._finished

    def _refused(self, failure: Failure) -> None:
        problem = failure.value
        if isinstance(problem, FirstError):
            problem = problem.subFailure.value
        self.fail(LoadFailed(f"cannot connect: {problem}"))

    def _begin(self, connected: object) -> None:
        self._started_at = self._recent_at = self.reactor.seconds()
        if self.shape.duration_s > 0:
            self._timer = self.reactor.callLater(self.shape.duration_s, self._time_is_over)
        for client in list(self._clients):
            if not self.is_over:
                client.require(self.shape.greeting, partial(self._send, client))

    def _time_is_over(self) -> None:
        self._timer = None
        self._left = 0

    def _send(self, client: LoadClient) -> None:
        """Send the next batch, if there is one."""
        count = min(self.shape.pipeline, self._left)
        if self.shape.duration_s <= 0 or self._left == 0:
            self._left -= count
        if count:
            data = self.workload.requests(count, self.random)
            client.request(Request(data, count, partial(self._answered, client, self.reactor.seconds())))
        else:
            self._note_idle()

    def _answered(self, client: LoadClient, sent_at: float, replies: list[object]) -> None:
        self.latencies.record(round((self.reactor.seconds() - sent_at) * 1e6), len(replies))
        self.done += len(replies)
        self._recent += len(replies)
        if errors := errors_in(replies):
            self._errors += len(errors)
            self._first_error = self._first_error or errors[0]
        self._send(client)

    def lately(self) -> float:
        """Requests per second since the last call of this method."""
        now = self.reactor.seconds()
        spent, count = now - self._recent_at, self._recent
        self._recent_at, self._recent = now, 0
        return count / spent if spent > 0 else 0.0

    def overall(self) -> float:
        spent = self.reactor.seconds() - self._started_at
        return self.done / spent if spent > 0 else 0.0

    def _note_idle(self) -> None:
        self._idle += 1
        if self._idle == self.shape.clients:
            seconds = self.reactor.seconds() - self._started_at
            result = Result(self.workload.name, self.done, seconds, self._errors, self._first_error, self.latencies)
            self._end()
            self._finished.callback(result)

    def fail(self, problem: LoadFailed) -> None:
        if not self.is_over:
            self._end()
            self._finished.errback(problem)

    def _end(self) -> None:
        self.is_over = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        for client in self._clients:
            client.close()


def prepare(endpoint: IStreamClientEndpoint, workload: Workload, greeting: list[bytes]) -> Deferred[None]:
    """Run the commands that a test needs first."""
    if not workload.before:
        return succeed(None)
    done: Deferred[None] = Deferred()
    client = LoadClient(done.errback, "the connection was lost before the test")
    client.require([*greeting, *workload.preparation()], lambda: done.callback(None))
    connectProtocol(endpoint, client).addErrback(
        lambda failure: done.errback(LoadFailed(f"cannot connect: {failure.getErrorMessage()}"))
    )
    return done.addCallback(lambda _: client.close())
