"""The client of one server, with a shared connection and further ones for blocking commands and WATCH.

    client = connect("redis://localhost")
    await client.set("key", "value", ex=10)
    one, two = await gatherResults([client.get("a"), client.get("b")])     # one write

Every call returns a Deferred, which can be awaited.  The client does not build on txredisapi, whose exceptions it
keeps: txredisapi has no RESP3, does not pipeline by default, does not renew subscriptions after a reconnection, and
reserves a connection for each command.
"""

from collections.abc import Container
from typing import Any, Self

from twisted.internet.defer import Deferred, fail, succeed
from twisted.internet.task import deferLater

from miniredis.client.batch import Pipeline, Transaction, Watching, WatchingTransaction, results_of_exec
from miniredis.client.cache import Cache
from miniredis.client.connection import Connection, Request, first_reply, request_of
from miniredis.client.errors import Loading, UsageError
from miniredis.client.facts import facts_of
from miniredis.client.link import Dialer, Link, Pool, pause_before
from miniredis.client.methods import OneNodeMethods
from miniredis.client.settings import Address, Settings
from miniredis.client.subscriber import Subscriber
from miniredis.client.values import Value, encode, to_python, words_of


class Client[T](Watching[T], OneNodeMethods[T]):
    """Executes commands on one server, whose address `dialer` determines."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self.settings: Settings = dialer.settings
        self.cache: Cache | None = None
        shared = dialer
        if self.settings.cache_size:
            self.cache = Cache(self.settings.cache_size)
            shared = dialer.with_prepared([[b"CLIENT", b"TRACKING", b"ON"]])
        self._link = Link(shared)
        if self.cache is not None:
            self._link.on_push = self.cache.receive
            self._link.on_disconnected = self.cache.clear
        self.pool = Pool(dialer)
        self._subscribers: list[Subscriber[T]] = []

    def execute(self, *words: Value, retry: bool = False) -> Deferred[Any]:
        """Execute any command.  `retry`: send it again if the connection is lost, because a repetition does no harm."""
        try:
            plain = words_of(words)
            facts = facts_of(plain)
            if facts.own_form:
                raise UsageError(f"{plain[0].decode(errors='replace')} would change the shared connection")
        except UsageError as problem:
            return fail(problem)
        return self.run(plain, retry=retry)

    def run(self, words: list[bytes], *, asking: bool = False, retry: bool = False) -> Deferred[Any]:
        """Execute a command without checks.  `asking`: the node is importing the slot, so send ASKING first."""
        facts = facts_of(words)
        if facts.blocks:
            return Deferred.fromCoroutine(self._run_blocking(words, asking))
        if asking:
            asked = self.send(Request(encode([b"ASKING"]) + encode(words), 2))
            return asked.addCallback(lambda answers: self._reply(answers[1:]))
        retry = retry or (facts.reads and self.settings.retry_reads)
        if self.cache is not None and facts.cacheable:
            keys = [words[at] for at in facts.key_positions(words)]
            return self.cache.get(words, keys, lambda words: self._execute_plain(words, retry))
        return self._execute_plain(words, retry)

    def _execute_plain(self, words: list[bytes], retry: bool = False) -> Deferred[Any]:
        answered: Deferred[Any] = self.send(Request(encode(words), retry=retry))
        answered.addCallback(self._reply)
        answered.addErrback(self._after_loading, words, retry, 1)
        return answered

    def send(self, request: Request) -> Deferred[list[object]]:
        """Send a request on the shared connection."""
        return self._link.request(request)

    def _reply(self, answers: list[object]) -> Any:
        return to_python(first_reply(answers), self.settings.decode_responses)

    def _after_loading(self, failure: Any, words: list[bytes], retry: bool, attempt: int) -> Any:
        """The server is loading its data and ran nothing: repeat the command after a pause."""
        if not failure.check(Loading) or attempt >= self.settings.attempts:
            return failure
        pause = pause_before(attempt, self.settings)
        again: Deferred[Any] = deferLater(self._dialer.reactor, pause, lambda: None)
        again.addCallback(lambda _: self.send(Request(encode(words), retry=retry)))
        again.addCallback(self._reply)
        again.addErrback(self._after_loading, words, retry, attempt + 1)
        return again

    async def _run_blocking(self, words: list[bytes], asking: bool) -> Any:
        connection = await self.pool.take()
        try:
            if asking:
                first_reply(await connection.send(request_of([b"ASKING"])))
            return self._reply(await connection.send(Request(encode(words), waits=True)))
        finally:
            # The reply to a cancelled call is still to come: `give_back` closes the connection.
            self.pool.give_back(connection)

    # Batches

    def pipeline(self) -> Pipeline[T]:
        """Collect commands and send them in one write, as calls within one turn of the reactor are anyway."""
        return Pipeline(self)

    def transaction(self) -> Transaction[T]:
        """Collect commands and run them between MULTI and EXEC."""
        return Transaction(self)

    def watch(self, *keys: Value) -> WatchingTransaction[T]:
        """Start a transaction that fails with WatchError if another client changes `keys` before EXEC."""
        return WatchingTransaction(lambda: succeed(self.pool), self.settings.decode_responses, keys)

    def send_batch(self, commands: list[list[bytes]], transaction: bool) -> Deferred[list[Any]]:
        """Used by Batch."""
        for words in commands:
            if facts_of(words).own_form or (not transaction and facts_of(words).blocks):
                name = words[0].decode(errors="replace")
                return fail(UsageError(f"{name} cannot run on the shared connection"))
        decode = self.settings.decode_responses
        if not transaction:
            sent: Deferred[Any] = self.send(request_of(*commands))
            return sent.addCallback(to_python, decode)
        answered: Deferred[Any] = self.send(request_of([b"MULTI"], *commands, [b"EXEC"]))
        answered.addCallback(results_of_exec, [words[0] for words in commands])
        return answered.addCallback(to_python, decode)

    # Further connections

    def subscriber(self, most_queued: int = 1000) -> Subscriber[T]:
        """A subscriber for channels and patterns, with its own connection; it subscribes again after a reconnection."""
        subscriber: Subscriber[T] = Subscriber(
            Link(self._dialer, retries_forever=True), self.settings.decode_responses, most_queued
        )
        self._subscribers.append(subscriber)
        return subscriber

    def exclusive(self) -> Deferred[Connection]:
        """Reserve a connection for exclusive use; return it with `release`."""
        return Deferred.fromCoroutine(self._take())

    async def _take(self) -> Connection:
        return await self.pool.take()

    def release(self, connection: Connection) -> None:
        self.pool.give_back(connection)

    def moved(self, why: str, keep: Container[Address | None] = ()) -> None:
        """The address of the server has changed: close all connections except those to an address in `keep`."""
        self._link.reconnect(why, keep)
        self.pool.drop_all(keep)
        for subscriber in self._subscribers:
            subscriber.link.reconnect(why, keep)

    def close(self) -> None:
        """Close all connections.  Waiting commands fail with ClientClosed, sent ones with ConnectionLost."""
        self._link.close()
        self.pool.close()
        for subscriber in self._subscribers:
            subscriber.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *problem: object) -> None:
        self.close()
