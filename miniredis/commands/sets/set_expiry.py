"""Commands for the expiry of set members: SADDEX, and those whose code is in item_expiry.py."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.field_arguments import MEMBERS, MEMBERS_SYNTAX, ItemOptions
from miniredis.commands.item_expiry import ExpiryCommands, is_past, set_expiries
from miniredis.commands.key_specs import UPDATE_KEY
from miniredis.commands.sets.set_lookup import read_set, store_set, write_set
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.value import Collection
from miniredis.keyspace.effects import NOTIFY_SET
from miniredis.keyspace.field_expiry import SET_MEMBERS

group = CommandGroup("set")


class SetExpiry(ExpiryCommands):
    def read(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        return read_set(ctx, key, named)

    def write(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        return write_set(ctx, key, named)


SET_EXPIRY: Final = SetExpiry(SET_MEMBERS)
SET_EXPIRY.declare(
    group,
    ["SEXPIRE", "SPEXPIRE", "SEXPIREAT", "SPEXPIREAT", "STTL", "SPTTL", "SEXPIRETIME", "SPEXPIRETIME", "SPERSIST"],
    what="set members",
    since="8.12.0",
)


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
    reply="int",
)
def saddex(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    options = ItemOptions(ctx, argv, MEMBERS, 1, b"saddex")
    members = options.items
    value = write_set(ctx, key, argv)
    if not options.allows(value, members):
        return 0
    when_ms = options.when_ms
    if is_past(ctx, when_ms):
        known = [] if value is None else [member for member in dict.fromkeys(members) if value.contains(member)]
        if value is None or not known:
            return 0
        SET_EXPIRY.remove_past(ctx, key, value, known)
        return 1
    is_new = value is None
    if value is None:
        value = SetValue(ctx.keyspace.limits, members[0], len(members))
    for member in members:
        if not value.add(member) and not options.leaves:
            value.persist(member)
    replayed = [b"SADDEX", key]
    ctx.changed(NOTIFY_SET, b"sadd", key)
    ctx.dirty(len(members) - 1)
    store_set(ctx, key, value, is_new)
    if when_ms != NO_EXPIRY:
        set_expiries(ctx, key, value, members, when_ms)
        ctx.notify(NOTIFY_SET, b"sexpire", key)
        replayed += [b"PXAT", b"%d" % when_ms]
    elif options.leaves:
        replayed.append(b"KEEPTTL")
    ctx.replay_as([*replayed, MEMBERS, b"%d" % len(members), *members])
    return 1
