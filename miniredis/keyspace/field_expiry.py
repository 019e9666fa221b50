"""Expiry of the items of a collection: fields of hashes, and members of sets and sorted sets.

The rules are those for keys: a command that reads the value deletes what has expired and reports it.  A replica hides
it until its primary sends HDEL, SREM or ZREM; commands from the primary or the log see it unchanged.
"""

from dataclasses import dataclass
from typing import Final, cast

from miniredis.datatypes.value import Collection, Value
from miniredis.keyspace.database import EXPIRE_DELETE, EXPIRE_IGNORE, Database
from miniredis.keyspace.effects import NOTIFY_EXPIRED, NOTIFY_HASH, NOTIFY_SET, NOTIFY_ZSET

ALL_DUE: Final = 1 << 62
#: A command about named items deletes at most this many other expired ones; active expiry deletes the rest.
DELETED_IN_PASSING: Final = 256
#: The same for a command that counts or scans the items.  A count includes the expired items that remain, as in Redis.
DELETED_FOR_COUNT: Final = 1024
#: The list of named items for a command that counts or scans, and so names none.
NO_ITEMS: Final[list[bytes]] = []


@dataclass(frozen=True)
class ItemKind:
    """How a type of collection reports the expiry of its items."""

    #: The first letter of the type's commands and events.
    letter: bytes
    event_class: int
    #: The command that removes items; also its event, in small letters.
    removal: bytes
    #: Only fields of hashes count for `expired_subkeys`, and are named in keyspace events.
    is_field: bool


HASH_FIELDS: Final = ItemKind(b"h", NOTIFY_HASH, b"HDEL", is_field=True)
SET_MEMBERS: Final = ItemKind(b"s", NOTIFY_SET, b"SREM", is_field=False)
SORTED_SET_MEMBERS: Final = ItemKind(b"z", NOTIFY_ZSET, b"ZREM", is_field=False)
_KINDS: Final = {b"hash": HASH_FIELDS, b"set": SET_MEMBERS, b"zset": SORTED_SET_MEMBERS}


def settle_fields(database: Database, key: bytes, value: Value, named: list[bytes] | None = None) -> bool:
    """Apply the expiry policy before a command uses the value; False if nothing of it is left.

    A command that uses only items among the words `named` passes these; other expired items may then remain.
    """
    policy = database.expire_policy
    if policy == EXPIRE_DELETE:
        if named is None:
            delete_due_fields(database, key, value, ALL_DUE)
        elif named is NO_ITEMS:
            delete_due_fields(database, key, value, DELETED_FOR_COUNT)
        elif delete_due_fields(database, key, value, DELETED_IN_PASSING) == DELETED_IN_PASSING:
            _delete_named(database, key, cast(Collection, value), named)
        return value.size() > 0
    if policy != EXPIRE_IGNORE:
        value.hide_due(database.clock.now_ms)
        return value.size() > 0
    value.show_hidden()
    return True


def without_due(database: Database, value: Collection, items: list[bytes]) -> list[bytes]:
    """The stored items among `items` that have not expired."""
    now_ms = database.clock.now_ms
    if not 0 <= value.next_expiry_ms() <= now_ms or database.expire_policy == EXPIRE_IGNORE:
        return items
    return [item for item in items if not 0 <= value.expiry_of(item) <= now_ms]


def delete_due_fields(database: Database, key: bytes, value: Value, limit: int) -> int:
    """Delete up to `limit` expired fields or members, and the key if none is left; return how many."""
    value.show_hidden()
    if value.next_expiry_ms() > database.clock.now_ms:
        return 0
    try:
        return _report(database, key, value, value.delete_due(database.clock.now_ms, limit))
    except Exception as defect:
        database.effects.panic(defect)
        raise


def _delete_named(database: Database, key: bytes, value: Collection, named: list[bytes]) -> None:
    now_ms = database.clock.now_ms
    try:
        due = [item for item in named if 0 <= value.expiry_of(item) <= now_ms and value.remove(item)]
        _report(database, key, value, due)
    except Exception as defect:
        database.effects.panic(defect)
        raise


def _report(database: Database, key: bytes, value: Value, due: list[bytes]) -> int:
    """Report that these items were deleted, and delete the key if none is left; return their number."""
    if not value.has_expiries():
        database.volatile_keys.remove(key)
    if not due:
        return 0
    kind = _KINDS[value.type_name()]
    effects = database.effects
    if kind.is_field:
        database.statistics.expired_fields += len(due)
    effects.replay_before(database.index, [kind.removal, key, *due])
    if effects.listening:
        # Redis has the class of the type for this event, and Valkey that of expiry: listeners of either get it.
        effects.changed_event(database.index, NOTIFY_EXPIRED | kind.event_class, kind.letter + b"expired", key)
        if effects.names_fields and kind.is_field:
            effects.name_fields(due)
        if effects.keeps_removed:
            effects.keep_removed(due)
    if value.size() == 0:
        database.remove(key)
        effects.deleted_key(database.index, key)
    return len(due)
