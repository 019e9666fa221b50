"""Pipelines, transactions, and transactions that watch keys.

The commands of a pipeline or transaction are sent in one write.  WATCH applies to a connection, so a watching
transaction has a connection of its own and fails if that breaks.
"""

from collections.abc import Awaitable, Callable
from types import TracebackType
from typing import Any, Protocol, Self

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.client.base import Commands, Script, raise_first
from miniredis.client.connection import Connection, Request, first_reply, request_of
from miniredis.client.errors import CommandError, ExecAborted, RedisError, UsageError, WatchError, exception_of
from miniredis.client.link import Pool
from miniredis.client.methods import OneNodeMethods
from miniredis.client.shapes import Shape, shaped
from miniredis.client.values import Value, encode, to_python, words_of
from miniredis.resp.errors import ReplyError


class Sender(Protocol):
    """Sends the commands of a batch; returns their results, including errors."""

    def send_batch(self, commands: list[list[bytes]], transaction: bool) -> Deferred[list[Any]]: ...


class Later(Deferred[Any]):
    """The reply of one command in a batch.  If nobody handles its error, `execute_all` still reports it."""

    is_wanted = False

    def addCallbacks(self, *arguments: Any, **named: Any) -> Any:
        self.is_wanted = True
        return super().addCallbacks(*arguments, **named)

    def addCallback(self, *arguments: Any, **named: Any) -> Any:
        self.is_wanted = True
        return super().addCallback(*arguments, **named)

    def addErrback(self, *arguments: Any, **named: Any) -> Any:
        self.is_wanted = True
        return super().addErrback(*arguments, **named)

    def addBoth(self, *arguments: Any, **named: Any) -> Any:
        self.is_wanted = True
        return super().addBoth(*arguments, **named)

    def fail(self, failure: Failure) -> None:
        if not self.is_wanted:
            self.addErrback(lambda failure: None)
        self.errback(failure)


class Batch[T](Commands[T]):
    """Collects commands.  Each call returns a Deferred of its reply; `execute_all` returns all replies."""

    def __init__(self, sender: Sender) -> None:
        self._sender = sender
        self._commands: list[list[bytes]] = []
        self._deferreds: list[Later] = []
        #: Converters for the replies of typed methods.
        self._shapes: list[Shape | None] = []
        self._over = False
        #: All results in order, available after `async with`.
        self.results: list[Any] = []

    def __len__(self) -> int:
        return len(self._commands)

    def execute(self, *words: Value) -> Deferred[Any]:
        return self._gather(None, words)

    def execute_as(self, shape: Shape, *words: Value) -> Deferred[Any]:
        return self._gather(shape, words)

    def _gather(self, shape: Shape | None, words: tuple[Value, ...]) -> Deferred[Any]:
        if self._over:
            raise UsageError("these commands have been sent already")
        self._commands.append(words_of(words))
        self._shapes.append(shape)
        deferred = Later()
        self._deferreds.append(deferred)
        return deferred

    def script(self, source: Value, *, reads_only: bool = False) -> Script:
        """Scripts in a batch are sent with EVAL, because a batch cannot react to NOSCRIPT."""
        return Script(self, source, reads_only=reads_only, by_text=True)

    async def _send(self) -> list[Any]:
        return await self._sender.send_batch(self._commands, transaction=False)

    async def execute_all(self, *, raise_errors: bool = True) -> list[Any]:
        """Send the collected commands.  With `raise_errors` false, errors are returned among the results."""
        self._over = True
        if not self._commands:
            return []
        try:
            self.results = [
                reply if isinstance(reply, RedisError) else shaped(reply, shape)
                for reply, shape in zip(await self._send(), self._shapes, strict=True)
            ]
        except BaseException as problem:
            self._fail(problem)
            raise
        for deferred, result in zip(self._deferreds, self.results, strict=True):
            if isinstance(result, RedisError):
                deferred.fail(Failure(result))
            else:
                deferred.callback(result)
        return raise_first(self.results) if raise_errors else self.results

    def _fail(self, problem: BaseException) -> None:
        self._over = True
        for deferred in self._deferreds:
            if not deferred.called:
                deferred.fail(Failure(problem))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        if problem is None:
            if not self._over:
                await self.execute_all()
        else:
            self._fail(problem)


class Pipeline[T](Batch[T], OneNodeMethods[T]):
    """`async with client.pipeline() as pipe: pipe.set(...); pipe.get(...)`, then `pipe.results`."""


def results_of_exec(answers: list[object], names: list[bytes]) -> list[object]:
    """Extract the replies of the commands from those of MULTI, the queued commands and EXEC."""
    outcome = answers[-1]
    if isinstance(outcome, ReplyError):
        for answer, name in zip(answers[1:-1], names, strict=True):
            if isinstance(answer, ReplyError):
                refused = exception_of(answer)
                if isinstance(exception_of(outcome), ExecAborted):
                    raise ExecAborted(f"EXECABORT {name.decode(errors='replace')} was refused: {refused}") from refused
                raise refused
        raise exception_of(outcome)
    if outcome is None:
        raise WatchError("a watched key was changed")
    if not isinstance(outcome, list):
        raise CommandError("ERR unexpected reply to EXEC")
    return outcome


class Transaction[T](Batch[T], OneNodeMethods[T]):
    """`async with client.transaction() as tx: tx.incr(...)`: sends MULTI, the commands and EXEC in one write."""

    async def _send(self) -> list[Any]:
        return await self._sender.send_batch(self._commands, transaction=True)


class WatchingTransaction[T](Batch[T], OneNodeMethods[T]):
    """`async with client.watch("k") as tx`: commands run at once until `tx.multi()`, then at the end with EXEC."""

    def __init__(self, find_pool: Callable[[], Deferred[Pool]], decode: bool, keys: tuple[Value, ...]) -> None:
        super().__init__(self)
        self._find_pool = find_pool
        self._pool: Pool | None = None
        self._decode = decode
        self._keys = keys
        self._connection: Connection | None = None
        self._gathers = False

    def send_batch(self, commands: list[list[bytes]], transaction: bool) -> Deferred[list[Any]]:
        answered: Deferred[Any] = self._connected().send(request_of(["MULTI"], *commands, ["EXEC"]))
        answered.addCallback(results_of_exec, [words[0] for words in commands])
        return answered.addCallback(to_python, self._decode)

    def _connected(self) -> Connection:
        if self._connection is None:
            raise UsageError("use a transaction that watches keys in `async with`")
        return self._connection

    def multi(self) -> None:
        """Collect the following commands for EXEC."""
        self._gathers = True

    def execute(self, *words: Value) -> Deferred[Any]:
        connection = self._connected()
        if self._gathers:
            return self._gather(None, words)
        sent: Deferred[Any] = connection.send(Request(encode(words_of(words))))
        return sent.addCallback(lambda answers: to_python(first_reply(answers), self._decode))

    def execute_as(self, shape: Shape, *words: Value) -> Deferred[Any]:
        if self._gathers:
            return self._gather(shape, words)
        return self.execute(*words).addCallback(shaped, shape)

    async def __aenter__(self) -> WatchingTransaction[T]:
        self._pool = await self._find_pool()
        self._connection = await self._pool.take()
        try:
            first_reply(await self._connection.send(request_of(["WATCH", *self._keys])))
        except BaseException:
            self._leave()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        connection = self._connected()
        try:
            if problem is None and not self._over and self._commands:
                await self.execute_all()
            else:
                if problem is not None:
                    self._fail(problem)
                if connection.alive:
                    await connection.send(request_of(["UNWATCH"]))
        except RedisError:
            if problem is None:
                raise
        finally:
            self._leave()

    def _leave(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None and self._pool is not None:
            self._pool.give_back(connection)


class Watching[T](Commands[T]):
    """Clients that can watch keys can repeat a transaction until it succeeds."""

    def watch(self, *keys: Value) -> WatchingTransaction[T]:
        raise NotImplementedError

    async def transact(
        self, work: Callable[[WatchingTransaction[T]], Awaitable[Any]], *keys: Value, attempts: int = 20
    ) -> list[Any]:
        """Run `work(tx)` in a transaction that watches `keys`; repeat it while other clients change them."""
        for attempt in range(1, attempts + 1):
            transaction = self.watch(*keys)
            try:
                async with transaction:
                    await work(transaction)
            except WatchError:
                if attempt == attempts:
                    raise
            else:
                return transaction.results
        raise UsageError("at least one attempt is needed")
