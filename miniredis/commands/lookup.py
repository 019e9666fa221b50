"""Lookup for commands: of strings, which raises WRONGTYPE for other values, and of values of any type."""

from miniredis.commands.context import Context
from miniredis.datatypes.value import Collection, Value
from miniredis.keyspace.field_expiry import settle_fields
from miniredis.resp.errors import wrong_type


def read_string(ctx: Context, key: bytes) -> bytes | None:
    """The string at `key` for a command that only reads; counts a hit or a miss."""
    value = ctx.db.lookup(key)
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, bytearray):
        return bytes(value)
    raise wrong_type()


def view_string(ctx: Context, key: bytes) -> bytes | bytearray | None:
    """As `read_string`, without copying a string that was edited; it must not become part of a reply."""
    value = ctx.db.lookup(key)
    if value is None or isinstance(value, (bytes, bytearray)):
        return value
    raise wrong_type()


def write_string(ctx: Context, key: bytes) -> bytes | bytearray | None:
    """The string at `key` for a command that changes it."""
    value = ctx.db.lookup_write(key)
    if value is None or isinstance(value, (bytes, bytearray)):
        return value
    raise wrong_type()


def edit_string(ctx: Context, key: bytes, value: bytes | bytearray | None, length: int) -> bytearray:
    """Return the string of `key` as a bytearray to change in place, padded with zeros to at least `length` bytes."""
    if isinstance(value, bytearray):
        if len(value) < length:
            value.extend(bytes(length - len(value)))
        return value
    edited = bytearray(length) if not value else bytearray(value.ljust(length, b"\x00"))
    ctx.db.put(key, edited)
    return edited


def settled(ctx: Context, key: bytes, value: object) -> object:
    """Return `value`, found at `key`, after removing the expired items of a collection; None if none is left."""
    if isinstance(value, Collection) and value.has_expiries() and not settle_fields(ctx.db, key, value):
        return None
    return value


def type_name(value: object) -> bytes:
    """The type of a value, as TYPE replies it."""
    return value.type_name() if isinstance(value, Value) else b"string"
