"""Expiry in a server in memory, which has no periodic work: its users delete the expired keys before each request.

A real server does that ten times a second, for a limited time.  A test expects the exact result at once.
"""

from typing import NamedTuple

from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.keyspace.database import EXPIRE_DELETE
from miniredis.keyspace.field_expiry import ALL_DUE, delete_due_fields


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

    def deadlines(self, until_ms: int) -> list[Deadline]:
        """The deadlines up to this time, the earliest first."""
        engine = self._engine
        if not engine.active_expiry.enabled or engine.process.periodic_work_is_paused:
            return []
        found: list[Deadline] = []
        for database in engine.keyspace.databases_with_expiries():
            table = database.table
            if database.expire_policy != EXPIRE_DELETE:
                continue
            for key in table.due(until_ms, table.size()):
                found.append(Deadline(table.expiry(key), database.index, key, is_field=False))
            for key in database.volatile_keys.table.due(until_ms, table.size()):
                value = database.table.get(key)
                if isinstance(value, Value) and value.has_expiries() and value.next_expiry_ms() <= until_ms:
                    found.append(Deadline(value.next_expiry_ms(), database.index, key, is_field=True))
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
        keyspace = self._engine.keyspace
        if keyspace.databases_with_expiries():
            now_ms = keyspace.clock.now_ms
            for deadline in self.deadlines(now_ms):
                self.delete(deadline, now_ms)
