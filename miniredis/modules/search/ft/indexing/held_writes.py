"""Makes writers wait who send long documents faster than an index takes them.

A write indexes only a slice of a long document.  Without this rule, the keys that wait for the index would become ever
more, and each query would wait for all of them.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import MAY_REPLICATE, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import keys_of
from miniredis.dispatch.gates import GATE_INDEXING
from miniredis.dispatch.rules import Rule


class HeldWrites(Rule):
    """The waiting writes.  `is_crowded`: whether an index of a key has too much to do; `catch_up` does some of that."""

    def __init__(self, engine: Engine, is_crowded: Callable[[bytes], bool], catch_up: Callable[[int], None]) -> None:
        self._engine = engine
        self._is_crowded = is_crowded
        self._catch_up = catch_up
        self._job = engine.scheduler.job("a write that waited for an index")
        self._waiting: deque[tuple[Session, list[bytes], list[bytes], Deferred[object]]] = deque()

    def begin(self) -> None:
        """Check writes from now on."""
        self._engine.admission.rules[GATE_INDEXING] = self
        self._engine.admission.gates |= GATE_INDEXING

    def end(self) -> None:
        self._engine.admission.gates &= ~GATE_INDEXING

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not session.context.may_block or session.context.db.index or self._engine.delivery.nesting > 0:
            return None
        commands = [each.command for each in session.queued] if command.name == b"exec" else [command]
        if session.id not in self._engine.clients.sessions or not any(_may_write(each) for each in commands):
            return None
        keys = keys_of(session, command, argv)
        if not self._must_wait(keys):
            return None
        session.last_command = command
        deferred: Deferred[object] = Deferred()
        self._waiting.append((session, argv, keys, deferred))
        self._job.start(self._release)
        return deferred

    def _must_wait(self, keys: list[bytes]) -> bool:
        return any(self._is_crowded(key) for key in keys)

    def _release(self, end_ns: int) -> float | None:
        """Help the indexes, and then run the writes for which there is room, in their order."""
        self._catch_up(end_ns)
        while self._waiting and not self._must_wait(self._waiting[0][2]):
            session, argv, _, deferred = self._waiting.popleft()
            if session.closed:
                continue
            reply = self._engine.execute_delayed(session, argv)
            if isinstance(reply, Deferred):
                reply.addCallbacks(deferred.callback, deferred.errback)
            else:
                deferred.callback(reply)
            if self._engine.time.monotonic_ns() >= end_ns:
                break
        return 0.0 if self._waiting else None


def _may_write(command: Command) -> bool:
    return command.flags & (WRITE | MAY_REPLICATE) != 0
