"""Expiry in a server in memory, which has no periodic work: its users delete the expired keys before each request.

A real server samples keys ten times a second.  A test expects the exact result at once, so all keys are examined.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.keyspace.database import EXPIRE_DELETE
from miniredis.keyspace.field_expiry import ALL_DUE, delete_due_fields

#: After examining n keys, `keep_up` rests for n / KEYS_PER_MS milliseconds, which limits its share of the time.
KEYS_PER_MS: Final = 100


class Deadline(NamedTuple):
    """When a key expires, or its first field or member."""

    at_ms: int
    db: int
    key: bytes
    is_field: bool


class Expiry:
    """Deletes the expired keys and fields of one engine; use it in the engine's turns only."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._session = engine.own_session(ClientConnection())
        self._resting = range(0)

    def deadlines(self, until_ms: int) -> list[Deadline]:
        """The deadlines up to this time, the earliest first."""
        engine = self._engine
        if not engine.active_expiry.enabled or engine.process.periodic_work_is_paused:
            return []
        found: list[Deadline] = []
        examined = 0
        for database in engine.keyspace.databases:
            size = database.expires.size() + database.volatile_keys.size()
            if size == 0 or database.expire_policy != EXPIRE_DELETE:
                continue
            examined += size
            for key, at_ms in database.expires.items():
                if isinstance(at_ms, int) and at_ms <= until_ms:
                    found.append(Deadline(at_ms, database.index, key, is_field=False))
            for key, _ in database.volatile_keys.table.items():
                value = database.table.get(key)
                if isinstance(value, Value) and value.has_expiries() and value.next_expiry_ms() <= until_ms:
                    found.append(Deadline(value.next_expiry_ms(), database.index, key, is_field=True))
        now_ms = engine.keyspace.clock.now_ms
        self._resting = range(now_ms, now_ms + 1 + examined // KEYS_PER_MS)
        return sorted(found)

    def delete(self, deadline: Deadline, until_ms: int) -> None:
        """Delete the key, or those of its fields that expire by `until_ms`, and report that."""
        keyspace = self._engine.keyspace
        database = keyspace.databases[deadline.db]
        value = database.table.get(deadline.key)
        if value is None:
            return
        now_ms, keyspace.clock.now_ms = keyspace.clock.now_ms, until_ms
        if not deadline.is_field:
            database.expire_now(deadline.key)
        elif isinstance(value, Value):
            delete_due_fields(database, deadline.key, value, ALL_DUE)
        keyspace.clock.now_ms = now_ms
        self._engine.delivery.deliver_background(self._session)

    def delete_expired(self) -> None:
        """Delete everything that has expired."""
        now_ms = self._engine.keyspace.clock.now_ms
        for deadline in self.deadlines(now_ms):
            self.delete(deadline, now_ms)

    def keep_up(self) -> None:
        """As `delete_expired`, unless the keys were examined a moment ago."""
        if self._engine.keyspace.clock.now_ms not in self._resting:
            self.delete_expired()
