"""Write locks on keys that MIGRATE is sending to another server.

A command that writes such a key waits, and is checked again after the lock ends, since the key may then belong to
another node.  So does a command that may write it without naming it: one whose footprint says so, such as a script; a
write without keys, such as FLUSHDB; or one that wakes a blocked client, such as that of BLMOVE.
"""

from collections.abc import Callable

from miniredis.commands.declaration import WRITE, Command
from miniredis.datatypes.value import Value
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.calls import Call, calls_of, has_key_flag
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import WaitingClients
from miniredis.dispatch.gates import GATE_HELD_KEYS
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.database import Database


class HeldKeys(Rule):
    """The locked keys of one server, and the clients that wait for them."""

    def __init__(self, admission: Admission, blocked: WaitingClients) -> None:
        self._admission = admission
        self._blocked = blocked
        self._keys: dict[tuple[int, bytes], int] = {}  # (database, key) -> number of locks
        self._arrived: set[tuple[int, bytes]] = set()
        self._queue = WaitQueue()
        self._calls: list[Callable[[], None]] = []
        admission.rules[GATE_HELD_KEYS] = self

    def hold(self, db_index: int, keys: list[bytes]) -> None:
        for key in keys:
            place = (db_index, key)
            self._keys[place] = self._keys.get(place, 0) + 1
        self._admission.gates |= GATE_HELD_KEYS

    def note_arrival(self, db_index: int, keys: list[bytes]) -> None:
        """The other server has stored these locked keys."""
        self._arrived.update([(db_index, key) for key in keys])

    def is_in_transit(self, db_index: int, key: bytes) -> bool:
        """Whether the other server may still receive the key, even if it has expired here."""
        return (db_index, key) in self._keys and (db_index, key) not in self._arrived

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
            self._arrived.discard(place)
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
        if command.footprint.migrates and (self._calls or self._queue.first() not in (None, session.retried)):
            return self._queue  # or overlapping migrations could delay a script for ever
        databases = session.context.keyspace.databases
        return self._queue if any(self._touches(call, databases) for call in calls_of(session, command, argv)) else None

    def _touches(self, call: Call, databases: list[Database]) -> bool:
        if not call.may_write() and not has_key_flag(call.command, "update"):  # CF.COMPACT is declared as a read
            return False
        if call.command.footprint.writes_other_keys or (call.command.flags & WRITE and not call.command.key_specs):
            return True
        for database, key in call.places(databases):
            value = database.table.resident(key)
            for each in [key, *value.referring_keys()] if isinstance(value, Value) else [key]:
                if (database.index, each) in self._keys or self._blocked.at(database.index, each) is not None:
                    return True
        return False
