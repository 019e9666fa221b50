"""Write locks on keys that MIGRATE is sending to another server.

A command that writes such a key waits, and is checked again after the lock ends, since the key may then belong to
another node.  So does a command that may write it without naming it: a script, a write of a module (TS.ADD also writes
the targets of its rules), a write to another database, or a write that wakes a blocked client such as that of BLMOVE.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import MAY_REPLICATE, MODULE, SCRIPT_RUNNER, WRITE, Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import WaitingClients
from miniredis.dispatch.gates import GATE_HELD_KEYS
from miniredis.dispatch.routing import positions
from miniredis.dispatch.rules import Rule

Execute = Callable[[Session, list[bytes]], object]

ACROSS_DATABASES: Final = (b"copy", b"move", b"swapdb")


class HeldKeys(Rule):
    """The locked keys of one server, and the clients that wait for them."""

    def __init__(self, admission: Admission, blocked: WaitingClients, execute: Execute) -> None:
        self._admission = admission
        self._blocked = blocked
        self.execute = execute
        self._keys: dict[tuple[int, bytes], int] = {}  # (database, key) -> number of locks
        self._waiting: list[tuple[Session, list[bytes], Deferred[object]]] = []
        self._calls: list[Callable[[], None]] = []
        admission.rules[GATE_HELD_KEYS] = self

    def hold(self, db_index: int, keys: list[bytes]) -> None:
        for key in keys:
            place = (db_index, key)
            self._keys[place] = self._keys.get(place, 0) + 1
        self._admission.gates |= GATE_HELD_KEYS

    def when_free(self, call: Callable[[], None]) -> None:
        """Run `call` as soon as no key is locked.  No further MIGRATE begins before that."""
        if self._keys:
            self._calls.append(call)
        else:
            call()

    def release(self, db_index: int, keys: list[bytes]) -> None:
        """Unlock keys and run the commands that waited; those with other locked keys continue to wait."""
        for key in keys:
            place = (db_index, key)
            left = self._keys[place] - 1
            if left:
                self._keys[place] = left
            else:
                del self._keys[place]
        if not self._keys:
            self._admission.gates &= ~GATE_HELD_KEYS
            calls, self._calls = self._calls, []
            for call in calls:
                self.when_free(call)
        waiting, self._waiting = self._waiting, []
        for session, argv, deferred in waiting:
            if session.closed:
                continue
            reply = self.execute(session, argv)
            if isinstance(reply, Deferred):
                reply.addCallbacks(deferred.callback, deferred.errback)
            else:
                deferred.callback(reply)

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not session.context.may_block or session.is_primary or not self._touches(session, command, argv):
            return None
        session.last_command = command
        deferred: Deferred[object] = Deferred()
        self._waiting.append((session, argv, deferred))
        return deferred

    def _touches(self, session: Session, command: Command, argv: list[bytes]) -> bool:
        if command.name == b"exec":
            return any(
                queued.command.name == b"select" or self._writes(session, queued.command, queued.argv)
                for queued in session.queued
            )
        if command.name == b"migrate" and (self._waiting or self._calls):
            return True  # or overlapping migrations could delay a script for ever
        return self._writes(session, command, argv)

    def _writes(self, session: Session, command: Command, argv: list[bytes]) -> bool:
        if not command.flags & (WRITE | MAY_REPLICATE):
            return False
        if command.flags & (SCRIPT_RUNNER | MODULE) or command.name in ACROSS_DATABASES:
            return True
        index = session.context.db.index
        return any(
            (index, argv[at]) in self._keys or self._blocked.at(index, argv[at]) is not None
            for at in positions(command, argv)
        )
