"""Set lookup for commands: checks the type, applies the expiry of members, and completes changes."""

from miniredis.commands.context import Context
from miniredis.datatypes.sets import SetValue
from miniredis.keyspace.field_expiry import settle_fields
from miniredis.resp.errors import wrong_type


def read_set(ctx: Context, key: bytes, named: list[bytes] | None = None) -> SetValue | None:
    """The set at `key` for a command that only reads; counts a hit or a miss.  `named`: see `settle_fields`."""
    value = ctx.db.lookup(key)
    if value is None:
        return None
    if not isinstance(value, SetValue):
        raise wrong_type()
    if value.has_expiries() and not settle_fields(ctx.db, key, value, named):
        return None
    return value


def write_set(ctx: Context, key: bytes, named: list[bytes] | None = None) -> SetValue | None:
    """The set at `key` for a command that changes it."""
    value = ctx.db.lookup_write(key)
    if value is None:
        return None
    if not isinstance(value, SetValue):
        raise wrong_type()
    if value.has_expiries() and not settle_fields(ctx.db, key, value, named):
        # A replica may still store the set with expired, hidden members: a new set must not inherit them.
        ctx.db.remove(key)
        return None
    return value


def store_set(ctx: Context, key: bytes, value: SetValue, is_new: bool) -> None:
    """Store a set after members were added, if it is new."""
    if is_new:
        ctx.db.put(key, value)


def shrink_set(ctx: Context, key: bytes, value: SetValue) -> None:
    """Delete the set if it is empty; call it after the event for the removed members."""
    if value.stored_size() == 0:
        ctx.remove_empty(key)
