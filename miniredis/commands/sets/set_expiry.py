"""Commands for the expiry of set members: SEXPIRE, STTL, SPERSIST, SADDEX and related ones.

Times are made absolute first.  A time that has passed removes the members at once, which is replayed as SREM.  Only the
members that changed are replayed, without conditions.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.field_arguments import (
    MEMBERS,
    MEMBERS_SYNTAX,
    MILLISECONDS,
    SECONDS,
    ItemOptions,
    absolute_ms,
    listed_items,
    members_to_expire,
)
from miniredis.commands.hashes.hash_expiry import (
    CONDITION_NOT_MET,
    DELETED,
    EXPIRY_SET,
    NO_FIELD,
    NOT_EXPIRING,
    expiry_replies,
)
from miniredis.commands.key_specs import READ_KEY, UPDATE_KEY
from miniredis.commands.sets.set_lookup import expire_members, read_set, shrink_set, store_set, write_set
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.sets import SetValue
from miniredis.keyspace.database import EXPIRE_DELETE
from miniredis.keyspace.effects import NOTIFY_SET

group = CommandGroup("set")

_CONDITIONS: Final = "[NX | XX | GT | LT] "


def _remove_past(ctx: Context, key: bytes, value: SetValue, members: list[bytes]) -> None:
    """Remove existing members whose new expiry has passed; report and replay it."""
    for member in members:
        value.remove(member)
    ctx.replay_as([b"SREM", key, *members])
    ctx.changed(NOTIFY_SET, b"srem", key)
    ctx.dirty(len(members) - 1)
    shrink_set(ctx, key, value)


def _expire(ctx: Context, argv: list[bytes], unit_ms: int, relative: bool, command: bytes) -> object:
    key = argv[1]
    value = write_set(ctx, key)
    when_ms = absolute_ms(ctx, argv[2], unit_ms, relative, command)
    condition, members = members_to_expire(argv)
    if value is None:
        return [NO_FIELD] * len(members)
    is_past = when_ms <= ctx.now_ms and ctx.db.expire_policy == EXPIRE_DELETE
    results: list[object] = []
    changed: dict[bytes, None] = {}
    for member in members:
        if not value.contains(member) or (is_past and member in changed):
            results.append(NO_FIELD)
        elif not condition.allows(when_ms if member in changed else value.expiry_of(member), when_ms):
            results.append(CONDITION_NOT_MET)
        else:
            changed[member] = None
            results.append(DELETED if is_past else EXPIRY_SET)
    if not changed:
        return results
    names = list(changed)
    if is_past:
        _remove_past(ctx, key, value, names)
        return results
    store_set(ctx, key, expire_members(ctx, key, value, names, when_ms), is_new=False)
    ctx.changed(NOTIFY_SET, b"sexpire", key)
    ctx.dirty(len(names) - 1)
    ctx.replay_as([b"SPEXPIREAT", key, b"%d" % when_ms, MEMBERS, b"%d" % len(names), *names])
    return results


@group.command(
    "SEXPIRE",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Sets the expiry of set members in seconds from now.",
    syntax="key seconds " + _CONDITIONS + MEMBERS_SYNTAX,
)
def sexpire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, SECONDS, relative=True, command=b"sexpire")


@group.command(
    "SPEXPIRE",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Sets the expiry of set members in milliseconds from now.",
    syntax="key milliseconds " + _CONDITIONS + MEMBERS_SYNTAX,
)
def spexpire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, MILLISECONDS, relative=True, command=b"spexpire")


@group.command(
    "SEXPIREAT",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Sets the expiry of set members as a Unix time in seconds.",
    syntax="key unix-time-seconds " + _CONDITIONS + MEMBERS_SYNTAX,
)
def sexpireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, SECONDS, relative=False, command=b"sexpireat")


@group.command(
    "SPEXPIREAT",
    arity=-6,
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Sets the expiry of set members as a Unix time in milliseconds.",
    syntax="key unix-time-milliseconds " + _CONDITIONS + MEMBERS_SYNTAX,
)
def spexpireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, MILLISECONDS, relative=False, command=b"spexpireat")


def _read_expiry(ctx: Context, argv: list[bytes], unit_ms: int, relative: bool) -> object:
    value = read_set(ctx, argv[1])
    return expiry_replies(value, listed_items(argv, 2, MEMBERS), unit_ms, ctx.now_ms if relative else 0)


@group.command(
    "STTL",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Returns the seconds until members of a set expire.",
    syntax="key " + MEMBERS_SYNTAX,
    tips="nondeterministic_output",
)
def sttl(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, SECONDS, relative=True)


@group.command(
    "SPTTL",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Returns the milliseconds until members of a set expire.",
    syntax="key " + MEMBERS_SYNTAX,
    tips="nondeterministic_output",
)
def spttl(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, MILLISECONDS, relative=True)


@group.command(
    "SEXPIRETIME",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Returns the Unix time in seconds at which set members expire.",
    syntax="key " + MEMBERS_SYNTAX,
)
def sexpiretime(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, SECONDS, relative=False)


@group.command(
    "SPEXPIRETIME",
    arity=-5,
    flags="readonly fast",
    keys=READ_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Returns the Unix time in milliseconds at which set members expire.",
    syntax="key " + MEMBERS_SYNTAX,
)
def spexpiretime(ctx: Context, argv: list[bytes]) -> object:
    return _read_expiry(ctx, argv, MILLISECONDS, relative=False)


@group.command(
    "SPERSIST",
    arity=-5,
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Removes the expiry of set members.",
    syntax="key " + MEMBERS_SYNTAX,
)
def spersist(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_set(ctx, key)
    members = listed_items(argv, 2, MEMBERS)
    results: list[object] = []
    persisted = 0
    for member in members:
        if value is None or not value.contains(member):
            results.append(NO_FIELD)
        elif value.persist_member(member):
            results.append(EXPIRY_SET)
            persisted += 1
        else:
            results.append(NOT_EXPIRING)
    if persisted > 0:
        ctx.changed(NOTIFY_SET, b"spersist", key)
        ctx.dirty(persisted - 1)
    return results


def _may_add(options: ItemOptions, value: SetValue | None) -> bool:
    """Whether all members meet the condition of SADDEX."""
    if options.condition:
        wanted = options.condition == b"MXX"
        for member in options.items:
            if (value is not None and value.contains(member)) != wanted:
                return False
    return True


@group.command(
    "SADDEX",
    arity=-5,
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="8.12.0",
    complexity="O(N) where N is the number of members.",
    summary="Adds members to a set together with their expiry.",
    syntax="key [MNX | MXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds |"
    " PXAT unix-time-milliseconds | KEEPTTL] " + MEMBERS_SYNTAX,
)
def saddex(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    options = ItemOptions(ctx, argv, MEMBERS, 1, b"saddex")
    members = options.items
    value = write_set(ctx, key)
    if not _may_add(options, value):
        return 0
    when_ms = options.when_ms
    if when_ms != NO_EXPIRY and when_ms <= ctx.now_ms and ctx.db.expire_policy == EXPIRE_DELETE:
        known = [] if value is None else [member for member in dict.fromkeys(members) if value.contains(member)]
        if value is None or not known:
            return 0
        _remove_past(ctx, key, value, known)
        return 1
    is_new = value is None
    if value is None:
        value = SetValue(ctx.keyspace.limits, members[0], len(members))
    for member in members:
        if not value.add(member) and not options.leaves:
            value.persist_member(member)
    replayed = [b"SADDEX", key]
    ctx.changed(NOTIFY_SET, b"sadd", key)
    ctx.dirty(len(members) - 1)
    if when_ms != NO_EXPIRY:
        value = expire_members(ctx, key, value, members, when_ms)
        is_new = False
        ctx.notify(NOTIFY_SET, b"sexpire", key)
        replayed += [b"PXAT", b"%d" % when_ms]
    elif options.leaves:
        replayed.append(b"KEEPTTL")
    store_set(ctx, key, value, is_new)
    ctx.replay_as([*replayed, MEMBERS, b"%d" % len(members), *members])
    return 1
