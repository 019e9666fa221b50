"""Expiry of fields of hashes and members of sets.

The rules are those for keys: a command that reads the value deletes what has expired and reports it.  A replica hides
it until its primary sends HDEL or SREM; commands from the primary or the log see it unchanged.
"""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.value import Value
from miniredis.keyspace.database import EXPIRE_DELETE, EXPIRE_IGNORE, Database
from miniredis.keyspace.effects import NOTIFY_EXPIRED, NOTIFY_GENERIC, NOTIFY_HASH, NOTIFY_SET

ALL_DUE: Final = 1 << 62


def settle_fields(database: Database, key: bytes, value: Value) -> bool:
    """Apply the expiry policy before a command uses the value; False if nothing of it is left."""
    policy = database.expire_policy
    if policy == EXPIRE_DELETE:
        delete_due_fields(database, key, value, ALL_DUE)
        return value.size() > 0
    if policy != EXPIRE_IGNORE:
        value.hide_due(database.clock.now_ms)
        return value.size() > 0
    value.show_hidden()
    return True


def delete_due_fields(database: Database, key: bytes, value: Value, limit: int) -> int:
    """Delete up to `limit` expired fields or members, and the key if none is left; return how many."""
    value.show_hidden()
    due = value.delete_due(database.clock.now_ms, limit)
    if not value.has_expiries():
        database.volatile_keys.pop(key)
    if not due:
        return 0
    is_set = isinstance(value, SetValue)
    effects = database.effects
    if not is_set:
        database.statistics.expired_fields += len(due)
    effects.replay_before(database.index, [b"SREM" if is_set else b"HDEL", key, *due])
    if effects.listening:
        # Redis has the class of the type for this event, and Valkey that of expiry: listeners of either get it.
        kind = NOTIFY_EXPIRED | (NOTIFY_SET if is_set else NOTIFY_HASH)
        effects.changed_event(database.index, kind, b"sexpired" if is_set else b"hexpired", key)
        if effects.names_fields and not is_set:
            effects.name_fields(due)
    if value.size() == 0:
        database.remove(key)
        if effects.listening:
            effects.changed_event(database.index, NOTIFY_GENERIC, b"del", key)
    return len(due)
