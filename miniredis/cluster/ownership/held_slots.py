"""Delays commands on slots whose owner is not decided yet; after a time limit they fail with TRYAGAIN."""

from __future__ import annotations

from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import READONLY, WRITE, Command
from miniredis.dispatch.clients.exec_conditions import condition_keys
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.routing import positions
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.slots import key_slot
from miniredis.resp.errors import ReplyError

UNDECIDED: Final = b"TRYAGAIN Slots are being handed over, and the other shard has not answered yet"


class HeldSlots(Rule):
    """A command on data that names no key, such as a search, may use any slot: it waits too."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.slots = 0
        self._waiting: list[tuple[int, Session, list[bytes], Deferred[object]]] = []
        self._overdue: Session | None = None

    def hold(self, slots: int) -> None:
        """Hold these slots from now on, and no others."""
        if self.slots & ~slots and self._waiting:
            self.engine.time.call_later(0, self.tick)
        self.slots = slots

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not self._uses_held(session, command, argv):
            return None
        if session is self._overdue or not session.context.may_block:
            raise ReplyError(UNDECIDED)
        session.last_command = command
        deferred: Deferred[object] = Deferred()
        self._waiting.append((self.engine.time.monotonic_ns(), session, argv, deferred))
        return deferred

    def _uses_held(self, session: Session, command: Command, argv: list[bytes]) -> bool:
        keys = [argv[at] for at in positions(command, argv)]
        if command.full_name == b"exec":
            if any(self._uses_held(session, each.command, each.argv) for each in session.queued):
                return True
            keys = condition_keys(argv) if len(argv) > 1 else []
        elif not keys:
            return bool(self.slots and command.flags & (READONLY | WRITE))
        return any(self.slots >> key_slot(key) & 1 for key in keys)

    def tick(self) -> None:
        """Run the commands whose slots are decided, and refuse those that have waited too long."""
        engine = self.engine
        if not self._waiting or engine.admission.gates & GATE_BUSY:
            return
        engine.begin_turn()
        limit_ms = engine.config.int("cluster-slot-migration-write-pause-timeout")
        oldest_ns = engine.time.monotonic_ns() - limit_ms * 1_000_000
        waiting, self._waiting = self._waiting, []
        for entry in waiting:
            since_ns, session, argv, deferred = entry
            command = session.last_command
            if session.closing:
                continue
            if since_ns > oldest_ns and command is not None and self._uses_held(session, command, argv):
                self._waiting.append(entry)
                continue
            self._overdue = session
            reply = engine.execute_delayed(session, argv)
            self._overdue = None
            if isinstance(reply, Deferred):
                reply.addCallbacks(deferred.callback, deferred.errback)
            else:
                deferred.callback(reply)
