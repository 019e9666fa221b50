"""Runs the commands of users' modules, which may return any Python value and may be `async def`.

A coroutine runs in steps, from one `await` to the next.  Each step is like a command: no other client runs during it,
and its effects are delivered when it ends.  `Deferred.fromCoroutine` cannot do that: it would continue inside whatever
fires the awaited Deferred, perhaps another client's transaction, and that client would get the effects.

The command itself is never replayed, because replicas and the append-only file cannot wait.  A step that does not say
what to replay is replayed as the values of the command's keys, and of others that it has changed.
"""

from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from types import CoroutineType
from typing import Any, Final, NoReturn

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.commands.context import Context
from miniredis.commands.declaration import MAY_REPLICATE, WRITE
from miniredis.dispatch.calls import positions
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.environment import is_failed_allocation
from miniredis.dispatch.gates import (
    GATE_ACL,
    GATE_BUSY,
    GATE_CLUSTER,
    GATE_HELD_KEYS,
    GATE_LOADING,
    GATE_PAUSED,
    GATE_TRACKING,
)
from miniredis.dispatch.routing import Routing, ask_once
from miniredis.keyspace.slots import COMING, key_slot
from miniredis.modules.user_replies import NotAReply, to_reply
from miniredis.resp.errors import ReplyError, cannot_wait, client_error, error

#: How often a command that could continue checks whether a pause, a slow script or loading has ended.
RETRY_S: Final = 0.01


def _raise_for_engine(problem: BaseException) -> NoReturn:
    """Raise an exception of a module in the form that the engine handles."""
    if isinstance(problem, ValueError):
        raise client_error(problem) from problem
    if isinstance(problem, Exception | KeyboardInterrupt):
        raise problem
    raise RuntimeError("a module must not end the server") from problem


def _fail_for_engine(failure: Failure) -> NoReturn:
    assert failure.value is not None
    _raise_for_engine(failure.value)


class UserCode:
    """The code of a user's command.  That of a built-in module needs no conversion, so the engine calls it itself."""

    def __init__(self, code: Callable[[Context, list[bytes]], object], name: str) -> None:
        self._code = code
        self._name = name

    def __call__(self, ctx: Context, argv: list[bytes]) -> object:
        engine = engine_of(ctx)
        session_of(ctx).dirty_before_module = -1 if engine.delivery.nesting else engine.effects.dirty
        ctx.effects.list_keys_for_repair()
        try:
            value = self._code(ctx, argv)
        except BaseException as problem:
            _raise_for_engine(problem)
        if isinstance(value, CoroutineType):
            return AsyncCall(ctx, argv, self._awaited_reply(value, ctx)).start()
        if not isinstance(value, Deferred):
            return self._reply(value, ctx)
        if not ctx.may_block:
            value.addErrback(lambda failure: None)  # the reply is dropped, so its errors have no receiver
            raise cannot_wait()
        return value.addErrback(_fail_for_engine).addCallback(self._reply, ctx)

    async def _awaited_reply(self, coroutine: Coroutine[Any, Any, object], ctx: Context) -> object:
        value = await coroutine
        return self._reply(await value if isinstance(value, Deferred) else value, ctx)

    def _reply(self, value: object, ctx: Context) -> object:
        try:
            return to_reply(value)
        except NotAReply as problem:
            text = f"command '{self._name}' returned {problem}, which cannot be a reply"
            engine_of(ctx).log("warning", text)
            raise error(text.encode()) from None


class AsyncCall:
    """One call of an `async def` command."""

    def __init__(self, ctx: Context, argv: list[bytes], coroutine: Coroutine[Any, Any, object]) -> None:
        self._ctx = ctx
        self._argv = argv
        self._coroutine = coroutine
        self._engine = engine_of(ctx)
        self._session = session_of(ctx)
        assert self._session.last_command is not None
        self._command = self._session.last_command
        self._reply: Deferred[object] = Deferred()
        #: The Deferred that the coroutine waits for; None once it has fired.
        self._awaited: Deferred[object] | None = None
        #: The result or Failure of that Deferred.
        self._outcome: object = None
        self._is_scheduled = False
        self._waiter: Waiter | None = None
        rule = self._engine.admission.slot_rule
        #: Only ASKING admits a command to a slot that is being imported, and it holds for all steps.
        self._has_asked = (
            ctx.may_block
            and isinstance(rule, Routing)
            and any(rule.states[key_slot(argv[at])] == COMING for at in positions(self._command, argv))
        )

    def start(self) -> object:
        """Run the first step, whose effects the engine delivers; return the reply or a Deferred of it."""
        reply = self._step(None)
        if reply is self._reply:
            self._session.is_blocked = True
            self._session.on_closed.append(self._schedule)
        return reply

    def _step(self, refusal: ReplyError | None) -> object:
        """Run to the next wait and return the Deferred of the reply, or to the end and return the reply.

        With a `refusal`, only `finally` blocks run.
        """
        with self._replaying_values():
            try:
                if refusal is None:
                    refusal = self._advance()
                if refusal is None:
                    return self._reply
                self._abandon()
            except StopIteration as end:
                return end.value
            except BaseException as problem:
                _raise_for_engine(problem)
            raise refusal

    def _advance(self) -> ReplyError | None:
        """Run the coroutine until it waits; return an error if it must not wait."""
        outcome, self._outcome = self._outcome, None
        if isinstance(outcome, Failure):
            assert outcome.value is not None
            awaited = self._coroutine.throw(outcome.value)
        else:
            awaited = self._coroutine.send(outcome)
        if not isinstance(awaited, Deferred):
            return error(b"command '%s' can await Twisted's Deferreds, but not asyncio" % self._command.full_name)
        self._awaited = awaited
        if not self._ctx.may_block:
            return cannot_wait()
        self._adopt_waiter()
        awaited.addBoth(self._fired)
        return None

    def _abandon(self) -> None:
        """Cancel what the coroutine waits for, and run its `finally` blocks."""
        self._is_scheduled = True  # the cancelled Deferred must not schedule another step
        try:
            if self._awaited is not None:
                self._awaited.addErrback(lambda failure: None).cancel()
        finally:
            self._coroutine.close()

    @contextmanager
    def _replaying_values(self) -> Iterator[None]:
        dirty = self._engine.effects.dirty
        self._engine.effects.list_keys_for_repair()
        try:
            yield
        finally:
            if self._engine.effects.dirty != dirty:
                self._engine.failed_writes.after_unrepeatable(self._ctx, self._command, self._argv)

    def _adopt_waiter(self) -> None:
        """If the step has called `wait_for_keys`, replay the changes of its `serve` like those of a step."""
        waiter = self._engine.clients.waiting.waiters.get(self._session.id)
        if waiter is None or waiter is self._waiter:
            return
        serve = waiter.serve

        def serve_and_replay(ctx: Context, key: bytes) -> object:
            with self._replaying_values():
                return serve(ctx, key)

        self._waiter = waiter
        waiter.argv = self._argv
        waiter.serve = serve_and_replay

    def _fired(self, outcome: object) -> object:
        self._awaited = None
        self._outcome = outcome
        self._schedule(self._session)
        # `await` reads a result from the Deferred; a failure is thrown into the coroutine, and so is handled.
        return None if isinstance(outcome, Failure) else outcome

    def _schedule(self, session: Session) -> None:
        """Continue in a turn of its own, because the caller may be in the middle of another command."""
        if not self._is_scheduled:
            self._is_scheduled = True
            self._engine.time.call_later(0, self._resume)

    def _resume(self) -> None:
        engine, session = self._engine, self._session
        if self._must_delay():
            engine.time.call_later(RETRY_S, self._resume)
            return
        self._is_scheduled = False
        engine.begin_turn()
        if session.closed:
            self._ctx.may_block = False
        try:
            reply = self._later_step()
        except Exception as unrepaired:
            engine.panic.begin(unrepaired)
            raise
        engine.delivery.deliver_background(session)
        if session.gates & GATE_TRACKING and not session.closed:
            engine.tracking.remember(session, self._command, self._argv)
        if reply is self._reply:
            return
        if self._schedule in session.on_closed:
            session.on_closed.remove(self._schedule)
        if isinstance(reply, Failure):
            self._reply.errback(reply)
        else:
            self._reply.callback(reply)

    def _later_step(self) -> object:
        """Run a step after a wait, and treat its exceptions as the engine treats those of a command."""
        engine = self._engine
        dirty = engine.effects.dirty
        try:
            return self._step(self._refusal())
        except ReplyError as problem:
            engine.failed_writes.after_refusal(
                self._ctx, self._command, self._argv, problem, engine.effects.dirty != dirty
            )
            return None if self._session.closed else Failure(problem)
        except Exception as defect:
            if is_failed_allocation(defect) and engine.effects.replaying:
                raise
            engine.failed_writes.after_defect(self._ctx, self._command, self._argv, engine.effects.dirty != dirty)
            return Failure(defect)

    def _must_delay(self) -> bool:
        engine = self._engine
        if engine.delivery.is_in_block() or engine.admission.gates & (GATE_BUSY | GATE_LOADING):
            return True
        if self._command.flags & (WRITE | MAY_REPLICATE):
            return bool(engine.admission.gates & (GATE_PAUSED | GATE_HELD_KEYS))
        return bool(engine.admission.gates & GATE_PAUSED) and not engine.pause.writes_only

    def _refusal(self) -> ReplyError | None:
        """Why the command must not continue: its client, its permissions, its slot or the server's role is gone."""
        engine, session = self._engine, self._session
        if self._awaited is not None:  # only a disconnect schedules a step before the Deferred has fired
            return cannot_wait()
        try:
            for gate, rule in ((GATE_ACL, engine.admission.acl_rule), (GATE_CLUSTER, engine.admission.slot_rule)):
                if (engine.admission.gates | session.gates) & gate:
                    if gate == GATE_CLUSTER and self._has_asked:
                        ask_once(session)
                    rule.apply(session, self._command, self._argv)
            engine.admission.refuse_by_state(session, self._command, self._argv)
        except ReplyError as refusal:
            return refusal
        return None
