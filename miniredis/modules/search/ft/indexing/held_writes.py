"""Makes writers wait who send long documents faster than an index takes them.

A write indexes only a slice of a long document.  Without this rule, the keys that wait for the index would become ever
more, and each query would wait for all of them.

Whether a write leaves a long document is known only afterwards.  So a write waits if it has a long argument, or if the
client's last write left one.  Others wait only behind a write to the same key, whose sender may have given it up.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import MAY_REPLICATE, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import keys_of
from miniredis.dispatch.gates import GATE_INDEXING
from miniredis.dispatch.rules import Rule
from miniredis.modules.search.index.long_documents import LONG


class HeldWrites(Rule):
    """The waiting writes.

    `lacks_room`: whether an index has too much to do for long documents at these keys; without keys, at any key.
    `catch_up` does some of that work.
    """

    def __init__(
        self, engine: Engine, lacks_room: Callable[[list[bytes]], bool], catch_up: Callable[[int], None]
    ) -> None:
        self._engine = engine
        self._lacks_room = lacks_room
        self._catch_up = catch_up
        self._job = engine.scheduler.job("a write that waited for an index")
        self._waiting: deque[tuple[Session, list[bytes], list[bytes], Deferred[object]]] = deque()
        self._waiting_keys: Counter[bytes] = Counter()
        self._released: Session | None = None
        #: The client whose write was let through last, and those whose last write left a long document.
        self._writer = 0
        self._long_writers: set[int] = set()
        self._is_needed = False

    def note_long_document(self) -> None:
        """The last write has added a long document to the queue of an index: check writes from now on."""
        sessions = self._engine.clients.sessions
        self._long_writers = {each for each in (*self._long_writers, self._writer) if each in sessions}
        self._is_needed = True
        self._engine.admission.rules[GATE_INDEXING] = self
        self._engine.admission.gates |= GATE_INDEXING

    def end(self) -> None:
        """All indexes are up to date: check no more writes, once none waits."""
        self._is_needed = False
        if not self._waiting:
            self._writer = 0
            self._long_writers.clear()
            self._engine.admission.gates &= ~GATE_INDEXING

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not session.context.may_block or session.context.db.index or self._engine.delivery.nesting > 0:
            return None
        commands = [each.command for each in session.queued] if command.name == b"exec" else [command]
        if session.id not in self._engine.clients.sessions or not any(_may_write(each) for each in commands):
            return None
        keys = keys_of(session, command, argv)
        if session is self._released or not self._must_wait(session, command, argv, keys):
            self._writer = session.id
            self._long_writers.discard(session.id)
            return None
        session.last_command = command
        deferred: Deferred[object] = Deferred()
        self._waiting.append((session, argv, keys, deferred))
        self._waiting_keys.update(keys)
        self._job.start(self._release)
        return deferred

    def _must_wait(self, session: Session, command: Command, argv: list[bytes], keys: list[bytes]) -> bool:
        if any(key in self._waiting_keys for key in keys):
            return True
        requests = [each.argv for each in session.queued] if command.name == b"exec" else [argv]
        is_long = len(keys) > 0 and any(len(word) > LONG for request in requests for word in request)
        return (is_long or session.id in self._long_writers) and self._lacks_room(keys)

    def _release(self, end_ns: int) -> float | None:
        """Help the indexes, and then run the writes for which there is room, in their order."""
        self._catch_up(end_ns)
        while self._waiting and not self._lacks_room(self._waiting[0][2]):
            self._run_first()
            if self._engine.time.monotonic_ns() >= end_ns:
                break
        if not self._is_needed:
            self.end()
        return 0.0 if self._waiting else None

    def _run_first(self) -> None:
        session, argv, keys, deferred = self._waiting.popleft()
        for key in keys:
            self._waiting_keys[key] -= 1
            if not self._waiting_keys[key]:
                del self._waiting_keys[key]
        if session.closed:
            return
        self._released = session
        reply = self._engine.execute_delayed(session, argv)
        self._released = None
        if isinstance(reply, Deferred):
            reply.addCallbacks(deferred.callback, deferred.errback)
        else:
            deferred.callback(reply)


def _may_write(command: Command) -> bool:
    return command.flags & (WRITE | MAY_REPLICATE) != 0
