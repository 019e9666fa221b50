"""Hash lookup for commands: checks the type, applies the expiry of fields, and completes changes."""

from miniredis.commands.context import Context
from miniredis.datatypes.hashes import HashValue
from miniredis.keyspace.effects import NOTIFY_HASH
from miniredis.keyspace.field_expiry import settle_fields
from miniredis.resp.errors import wrong_type


def read_hash(ctx: Context, key: bytes, named: list[bytes] | None = None) -> HashValue | None:
    """The hash at `key` for a command that only reads; counts a hit or a miss.  `named`: see `settle_fields`."""
    value = ctx.db.lookup(key)
    if value is None:
        return None
    if not isinstance(value, HashValue):
        raise wrong_type()
    if value.has_expiries() and not settle_fields(ctx.db, key, value, named):
        return None
    return value


def write_hash(ctx: Context, key: bytes, named: list[bytes] | None = None) -> HashValue | None:
    """The hash at `key` for a command that changes it."""
    value = ctx.db.lookup_write(key)
    if value is None:
        return None
    if not isinstance(value, HashValue):
        raise wrong_type()
    if value.has_expiries() and not settle_fields(ctx.db, key, value, named):
        # A replica may still store the hash with expired, hidden fields: a new hash must not inherit them.
        ctx.db.remove(key)
        return None
    return value


def store_hash(ctx: Context, key: bytes, value: HashValue, is_new: bool) -> None:
    """Store a hash after fields were set, if it is new."""
    if is_new:
        ctx.db.put(key, value)


def shrink_hash(ctx: Context, key: bytes, value: HashValue) -> None:
    """Delete the hash if it is empty; call it after the event for the removed fields."""
    if value.stored_size() == 0:
        ctx.remove_empty(key)


def fields_changed(ctx: Context, key: bytes, event: bytes, fields: list[bytes]) -> None:
    """Report one event for a change of these fields."""
    ctx.changed(NOTIFY_HASH, event, key)
    if ctx.effects.names_fields:
        ctx.effects.name_fields(fields)
    ctx.dirty(len(fields) - 1)
