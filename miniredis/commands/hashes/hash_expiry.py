"""Commands for the expiry of hash fields.

Times are made absolute first.  A time that has passed deletes the field at once, with the event "hdel" and a replayed
HDEL.  Only the fields that changed are replayed, without conditions.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.field_arguments import (
    FIELDS,
    FIELDS_SYNTAX,
    MILLISECONDS,
    SECONDS,
    FieldsToExpire,
    absolute_ms,
    listed_items,
)
from miniredis.commands.hashes.hash_lookup import (
    delete_expired_fields,
    fields_changed,
    read_hash,
    store_hash,
    write_hash,
)
from miniredis.commands.key_specs import READ_KEY, UPDATE_KEY
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.sets import SetValue
from miniredis.keyspace.database import EXPIRE_DELETE

group = CommandGroup("hash")

#: Reply of HTTL and similar commands for a field that does not exist.
NO_FIELD: Final = -2
NOT_EXPIRING: Final = -1
# Replies of HEXPIRE for each field.
CONDITION_NOT_MET: Final = 0
EXPIRY_SET: Final = 1
DELETED: Final = 2


def _expire(ctx: Context, argv: list[bytes], unit_ms: int, relative: bool, command: bytes) -> object:
    key = argv[1]
    value = write_hash(ctx, key)
    when_ms = absolute_ms(ctx, argv[2], unit_ms, relative, command)
    given = FieldsToExpire(argv)
    condition, fields = given.condition, given.fields
    if value is None:
        return [NO_FIELD] * len(fields)
    value.make_room_for_expiries()
    is_past = when_ms <= ctx.now_ms and ctx.db.expire_policy == EXPIRE_DELETE
    changed: list[bytes] = []
    results: list[object] = []
    gone: set[bytes] = set()
    for field in fields:
        if not value.contains(field) or field in gone:
            results.append(NO_FIELD)
        elif not condition.allows(value.expiry_of(field), when_ms):
            results.append(CONDITION_NOT_MET)
        else:
            changed.append(field)
            if is_past:
                gone.add(field)
                results.append(DELETED)
            else:
                value.expire_field(field, when_ms)
                results.append(EXPIRY_SET)
    if not changed:
        return results
    if is_past:
        delete_expired_fields(ctx, key, value, changed)
        return results
    ctx.db.volatile_keys.set(key, value=True)
    store_hash(ctx, key, value, is_new=False)
    fields_changed(ctx, key, b"hexpire", changed)
    ctx.replay_as([b"HPEXPIREAT", key, b"%d" % when_ms, b"FIELDS", b"%d" % len(changed), *changed])
    return results


@group.command(
    "HEXPIRE",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Sets the expiry of hash fields in seconds from now.",
    syntax="key seconds [NX | XX | GT | LT] " + FIELDS_SYNTAX,
)
def hexpire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, SECONDS, relative=True, command=b"hexpire")


@group.command(
    "HPEXPIRE",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Sets the expiry of hash fields in milliseconds from now.",
    syntax="key milliseconds [NX | XX | GT | LT] " + FIELDS_SYNTAX,
)
def hpexpire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, MILLISECONDS, relative=True, command=b"hpexpire")


@group.command(
    "HEXPIREAT",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Sets the expiry of hash fields as a Unix time in seconds.",
    syntax="key unix-time-seconds [NX | XX | GT | LT] " + FIELDS_SYNTAX,
)
def hexpireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, SECONDS, relative=False, command=b"hexpireat")


@group.command(
    "HPEXPIREAT",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Sets the expiry of hash fields as a Unix time in milliseconds.",
    syntax="key unix-time-milliseconds [NX | XX | GT | LT] " + FIELDS_SYNTAX,
)
def hpexpireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, MILLISECONDS, relative=False, command=b"hpexpireat")


# HTTL, HPTTL, HEXPIRETIME, HPEXPIRETIME, HPERSIST.


def expiry_replies(value: HashValue | SetValue | None, items: list[bytes], unit_ms: int, base_ms: int) -> list[object]:
    """The expiry of fields or members, counted from `base_ms`; rounded up, unlike that of keys, which TTL rounds."""
    results: list[object] = []
    for item in items:
        if value is None or not value.contains(item):
            results.append(NO_FIELD)
            continue
        at_ms = value.expiry_of(item)
        if at_ms == NO_EXPIRY:
            results.append(NOT_EXPIRING)
        else:
            results.append((max(at_ms - base_ms, 0) + unit_ms - 1) // unit_ms)
    return results


def _read_expiry(ctx: Context, argv: list[bytes], unit_ms: int, relative: bool) -> object:
    value = read_hash(ctx, argv[1])
    return expiry_replies(value, listed_items(argv, 2, FIELDS), unit_ms, ctx.now_ms if relative else 0)


@group.command(
    "HTTL",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Returns the seconds until fields of a hash expire.",
    syntax="key " + FIELDS_SYNTAX,
    tips="nondeterministic_output",
)
def httl(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, SECONDS, relative=True)


@group.command(
    "HPTTL",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Returns the milliseconds until fields of a hash expire.",
    syntax="key " + FIELDS_SYNTAX,
    tips="nondeterministic_output",
)
def hpttl(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, MILLISECONDS, relative=True)


@group.command(
    "HEXPIRETIME",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Returns the Unix time in seconds at which hash fields expire.",
    syntax="key " + FIELDS_SYNTAX,
)
def hexpiretime(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, SECONDS, relative=False)


@group.command(
    "HPEXPIRETIME",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Returns the Unix time in milliseconds at which hash fields expire.",
    syntax="key " + FIELDS_SYNTAX,
)
def hpexpiretime(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, MILLISECONDS, relative=False)


@group.command(
    "HPERSIST",
    arity=-5,
    flags="write fast",
    keys=UPDATE_KEY,
    since="7.4.0",
    complexity="O(N) where N is the number of fields.",
    summary="Removes the expiry of hash fields.",
    syntax="key " + FIELDS_SYNTAX,
)
def hpersist(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_hash(ctx, key)
    fields = listed_items(argv, 2, FIELDS)
    results: list[object] = []
    persisted: list[bytes] = []
    for field in fields:
        if value is None or not value.contains(field):
            results.append(NO_FIELD)
        elif value.persist_field(field):
            results.append(EXPIRY_SET)
            persisted.append(field)
        else:
            results.append(NOT_EXPIRING)
    if value is not None and persisted:
        fields_changed(ctx, key, b"hpersist", persisted)
    return results
