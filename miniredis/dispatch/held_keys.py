"""Write locks on keys that MIGRATE is sending to another server.

A command that writes such a key waits, and is checked again after the lock ends, since the key may then belong to
another node.  So does a command that may write it without naming it: a script, a write of a module (TS.ADD also writes
the targets of its rules), a write to another database, or a write that wakes a blocked client such as that of BLMOVE.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import MODULE, Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import WaitingClients
from miniredis.dispatch.gates import GATE_HELD_KEYS
from miniredis.dispatch.postponing.footprint import Call, calls_of
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule

ACROSS_DATABASES: Final = (b"copy", b"move", b"swapdb")


class HeldKeys(Rule):
    """The locked keys of one server, and the clients that wait for them."""

    def __init__(self, admission: Admission, blocked: WaitingClients) -> None:
        self._admission = admission
        self._blocked = blocked
        self._keys: dict[tuple[int, bytes], int] = {}  # (database, key) -> number of locks
        self._queue = WaitQueue()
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
        """Unlock keys."""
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
        self._queue.wake_all()

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if not session.may_wait():
            return None
        if command.name == b"migrate" and (self._calls or self._queue.first() not in (None, session.retried)):
            return self._queue  # or overlapping migrations could delay a script for ever
        return self._queue if any(self._touches(call) for call in calls_of(session, command, argv)) else None

    def _touches(self, call: Call) -> bool:
        if not call.may_write():
            return False
        if call.is_script() or call.command.flags & MODULE or call.command.name in ACROSS_DATABASES:
            return True
        index = call.db.index
        return any((index, key) in self._keys or self._blocked.at(index, key) is not None for key in call.named_keys())
