"""Commands for single sets.  Those that combine several sets are in set_algebra.py."""

from typing import Final, cast

from miniredis.commands.arguments import INT64_MAX, INT64_MIN, ends_with_option, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import INDEPENDENT_ITEMS, Footprint, uncut
from miniredis.commands.item_expiry import set_expiries
from miniredis.commands.key_specs import DELETE_KEY, INSERT_KEY, READ_KEY, TAKE_KEY, TEST_KEY
from miniredis.commands.random_replies import drawn_items, is_endless
from miniredis.commands.scanning import ScanOptions, parse_cursor, scan_reply
from miniredis.commands.sets.set_lookup import read_set, shrink_set, store_set, write_set
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.sets import SetValue
from miniredis.keyspace.effects import NOTIFY_SET
from miniredis.keyspace.field_expiry import NO_ITEMS, without_due
from miniredis.resp.errors import must_be_positive, out_of_range_between, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import EMPTY_ARRAY, EncodedItems, SetReply

group = CommandGroup("set")

#: The number of members in each SREM that replays a SPOP with a count.
REPLAY_BATCH: Final = 1024
#: If a SPOP leaves less than a fifth of what it removes, a new set is built from the remaining members, as in Redis.
KEEP_FACTOR: Final = 5


@group.command(
    "SADD",
    flags="write denyoom fast",
    keys=INSERT_KEY,
    complexity="O(1) for each member.",
    summary="Adds members to a set; returns the number of new ones.",
    syntax="key member [member ...]",
    reply="int",
    footprint=INDEPENDENT_ITEMS,
)
def sadd(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    count = len(argv)
    value = write_set(ctx, key, argv)
    is_new = value is None
    if value is None:
        value = SetValue(ctx.keyspace.limits, argv[2], count - 2)
    else:
        value.expect(count - 2)
    added = 0
    index = 2
    while index < count:
        if value.add(argv[index]):
            added += 1
        index += 1
    store_set(ctx, key, value, is_new)
    if added > 0:
        ctx.changed(NOTIFY_SET, b"sadd", key)
        ctx.dirty(added - 1)
    return added


@group.command(
    "SREM",
    flags="write fast",
    keys=DELETE_KEY,
    complexity="O(N) where N is the number of members to remove.",
    summary="Removes members of a set; a set without members is deleted.",
    syntax="key member [member ...]",
    reply="int",
    footprint=INDEPENDENT_ITEMS,
)
def srem(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_set(ctx, key, argv)
    if value is None:
        return 0
    removed = 0
    for index in range(2, len(argv)):
        if value.remove(argv[index]):
            removed += 1
    if removed > 0:
        ctx.changed(NOTIFY_SET, b"srem", key)
        ctx.dirty(removed - 1)
        shrink_set(ctx, key, value)
    return removed


def _cut_move(argv: list[bytes], key: bytes, value: object) -> list[list[bytes]]:
    """The member may have brought an expiry, which only the other key knows."""
    if argv[1] == argv[2] or (isinstance(value, SetValue) and value.has_expiries()):
        return []
    return [[b"srem" if argv[1] == key else b"sadd", key, argv[3]]]


@group.command(
    "SMOVE",
    flags="write fast",
    keys="index:1>range:last0/step1/limit0[RW+access+delete]; index:2>range:last0/step1/limit0[RW+insert]",
    summary="Moves a member from one set to another.",
    syntax="source destination member",
    reply="int",
    footprint=Footprint(cut=_cut_move),
)
def smove(ctx: Context, argv: list[bytes]) -> object:
    source, destination, member = argv[1], argv[2], argv[3]
    if source == destination or not isinstance(ctx.db.peek(source), SetValue):
        ctx.db.lookup_write(destination)  # a use of both keys, whatever the reply
    giving = write_set(ctx, source, argv)
    if giving is None:
        return 0
    taking = giving if source == destination else write_set(ctx, destination, argv)
    if giving is taking:
        return 1 if giving.contains(member) else 0
    when_ms = giving.expiry_of(member)
    if not giving.remove(member):
        return 0
    ctx.changed(NOTIFY_SET, b"srem", source)
    shrink_set(ctx, source, giving)
    is_new = taking is None
    if taking is None:
        taking = SetValue(ctx.keyspace.limits, member)
    added = taking.add(member)
    store_set(ctx, destination, taking, is_new)
    if when_ms != NO_EXPIRY and added:
        set_expiries(ctx, destination, taking, [member], when_ms)
    if added:
        ctx.changed(NOTIFY_SET, b"sadd", destination)
    return 1


@group.command(
    "SISMEMBER",
    flags="readonly fast",
    keys=TEST_KEY,
    summary="Returns whether a set has a member; with XX, -1 if the key does not exist.",
    syntax="key member [XX]",
    reply="int",
)
def sismember(ctx: Context, argv: list[bytes]) -> object:
    tells_missing = len(argv) > 3 and ends_with_option(argv, 3, b"XX")
    value = read_set(ctx, argv[1], argv)
    if value is None:
        return -1 if tells_missing else 0
    return 1 if value.contains(argv[2]) else 0


@group.command(
    "SMISMEMBER",
    flags="readonly fast",
    keys=READ_KEY,
    since="6.2.0",
    complexity="O(N) where N is the number of members asked about.",
    summary="Returns for each given member whether a set has it.",
    syntax="key member [member ...]",
    reply="ints",
)
def smismember(ctx: Context, argv: list[bytes]) -> object:
    value = read_set(ctx, argv[1], argv)
    found: list[object] = []
    for index in range(2, len(argv)):
        found.append(1 if value is not None and value.contains(argv[index]) else 0)
    return found


@group.command(
    "SCARD",
    flags="readonly fast",
    keys=TEST_KEY,
    summary="Returns the number of members of a set.",
    syntax="key",
    reply="int",
)
def scard(ctx: Context, argv: list[bytes]) -> object:
    value = read_set(ctx, argv[1], NO_ITEMS)
    return 0 if value is None else value.size()


@group.command(
    "SMEMBERS",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the size of the set.",
    summary="Returns all members of a set.",
    syntax="key",
    reply="set",
    tips="nondeterministic_output_order",
)
def smembers(ctx: Context, argv: list[bytes]) -> object:
    value = read_set(ctx, argv[1])
    if value is not None and ctx.may_block:
        pieces = value.replies()
        if pieces is not None:
            return EncodedItems(value.size(), pieces, b"~")
    return SetReply([] if value is None else cast("list[object]", value.members()))


@group.command(
    "SPOP",
    flags="write fast",
    keys=TAKE_KEY,
    complexity="O(1) for one member, O(N) for N.",
    summary="Removes random members of a set and returns them.",
    syntax="key [count]",
    reply="text?; count: set",
    tips="nondeterministic_output",
    footprint=Footprint(cut=uncut),  # only the logs of old servers have it, and it chooses at random
)
def spop(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 2:
        return _pop_several(ctx, argv)
    key = argv[1]
    value = write_set(ctx, key)
    if value is None:
        return None
    member = value.random_member(ctx.keyspace.random)
    value.remove(member)
    ctx.changed(NOTIFY_SET, b"spop", key)
    if ctx.effects.replaying:
        ctx.replay_as([b"SREM", key, member])
    shrink_set(ctx, key, value)
    return member


def _pop_several(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise syntax_error()
    key = argv[1]
    count = parse_int64(argv[2])
    if count is None or count < 0:
        raise must_be_positive()
    value = write_set(ctx, key)
    if value is None or count == 0:
        return SetReply([])
    size = value.size()
    if count >= size:
        popped = value.members()
        ctx.changed(NOTIFY_SET, b"spop", key)
        ctx.dirty(size - 1)
        ctx.replay_as([b"DEL", key])
        ctx.remove_empty(key)
        return SetReply(cast("list[object]", popped))
    random = ctx.keyspace.random
    if (size - count) * KEEP_FACTOR > count or value.has_expiries():
        popped = value.random_members(random, count)
        for member in popped:
            value.remove(member)
        store_set(ctx, key, value, is_new=False)
    else:
        kept = value.random_members(random, size - count)
        for member in kept:
            value.remove(member)
        popped = value.members()
        ctx.db.put(key, new_set(ctx, kept))
    ctx.changed(NOTIFY_SET, b"spop", key)
    ctx.dirty(count - 1)
    for start in range(0, count, REPLAY_BATCH):
        ctx.replay_as([b"SREM", key, *popped[start : start + REPLAY_BATCH]])
    return SetReply(cast("list[object]", popped))


def new_set(ctx: Context, members: list[bytes], expected: int = 1) -> SetValue:
    """Create a set of at least one member, with the encoding that it would have if they were added one by one.

    `expected`: the number of members for which Redis reserves memory.
    """
    value = SetValue(ctx.keyspace.limits, members[0], expected)
    value.fill(members)
    return value


@group.command(
    "SRANDMEMBER",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(1) for one member, O(N) for N.",
    summary="Returns random members of a set.",
    syntax="key [count]",
    reply="text?; count: texts",
    tips="nondeterministic_output",
)
def srandmember(ctx: Context, argv: list[bytes]) -> object:
    random = ctx.keyspace.random
    if len(argv) == 2:
        value = read_set(ctx, argv[1])
        return None if value is None else value.random_member(random)
    if len(argv) > 3:
        raise syntax_error()
    count = parse_int(argv[2])
    if count == INT64_MIN:
        raise out_of_range_between(-INT64_MAX, INT64_MAX)
    value = read_set(ctx, argv[1])
    if value is None or count == 0:
        return EMPTY_ARRAY
    if count < 0 and is_endless(ctx, -count, value.size()):
        return drawn_items(ctx, value.members(), -count)
    return value.random_members(random, abs(count), count > 0)


@group.command(
    "SSCAN",
    flags="readonly",
    keys=READ_KEY,
    since="2.8.0",
    complexity="O(1) for every call; O(N) for a complete iteration.",
    summary="Iterates over the members of a set.",
    syntax="key cursor [MATCH pattern] [COUNT count]",
    reply="page",
    tips="nondeterministic_output",
)
def sscan(ctx: Context, argv: list[bytes]) -> object:
    cursor = parse_cursor(argv[2])
    value = read_set(ctx, argv[1], NO_ITEMS)
    if value is None:
        return scan_reply(0, [])
    options = ScanOptions(argv, 3)
    cursor, members = value.scan(cursor, options.count)
    return scan_reply(cursor, cast("list[object]", options.matching(without_due(ctx.db, value, members))))
