"""Commands for hashes.  Those about the expiry of fields are in hash_expiry.py."""

from typing import cast

from miniredis.commands.arguments import INT64_MAX, INT64_MIN, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import INDEPENDENT_ITEMS
from miniredis.commands.hashes.hash_lookup import read_hash, shrink_hash, store_hash, write_hash
from miniredis.commands.hashes.path_hashes import change_flat
from miniredis.commands.key_specs import CHANGE_KEY, DELETE_KEY, INSERT_KEY, READ_KEY, TEST_KEY, UPDATE_KEY
from miniredis.commands.random_replies import drawn_items, drawn_pairs, is_endless
from miniredis.commands.scanning import ScanOptions, parse_cursor, scan_reply
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.table import UnreadableValue
from miniredis.keyspace.effects import NOTIFY_HASH
from miniredis.keyspace.field_expiry import NO_ITEMS, without_due
from miniredis.resp.errors import (
    ReplyError,
    hash_value_not_a_float,
    hash_value_not_an_integer,
    increment_not_finite,
    increment_would_overflow,
    not_a_float,
    out_of_range,
    out_of_range_between,
    syntax_error,
    value_not_finite,
    wrong_number_of_arguments,
)
from miniredis.resp.numbers import add_long_double, add_plain_decimals, format_int, parse_int64, parse_long_double
from miniredis.resp.replies import EMPTY_ARRAY, OK, EncodedItems, MapReply

group = CommandGroup("hash")


def _set_fields(ctx: Context, argv: list[bytes], name: bytes) -> int:
    """Store the pairs from argv[2] on; return the number of new fields."""
    count = len(argv)
    if count % 2 == 1:
        raise wrong_number_of_arguments(name)
    key = argv[1]
    try:
        value = write_hash(ctx, key, argv)
    except UnreadableValue:
        raise
    except ReplyError:
        return change_flat(ctx, argv, sets=True)
    is_new = value is None
    if value is None:
        value = HashValue(ctx.keyspace.limits)
    if count > 4:
        value.expect(count // 2 - 1)
    added = 0
    index = 2
    while index < count:
        if value.set(argv[index], argv[index + 1]):
            added += 1
        index += 2
    store_hash(ctx, key, value, is_new)
    ctx.changed(NOTIFY_HASH, b"hset", key)
    ctx.dirty(count // 2 - 2)
    if ctx.effects.names_fields:
        ctx.effects.name_fields(argv[2::2])
    return added


@group.command(
    "HSET",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="2.0.0",
    complexity="O(1) for each field.",
    summary="Sets fields of a hash; returns the number of new ones.",
    syntax="key field value [field value ...]",
    reply="int",
    footprint=INDEPENDENT_ITEMS,
)
def hset(ctx: Context, argv: list[bytes]) -> object:
    return _set_fields(ctx, argv, b"hset")


@group.command(
    "HMSET",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="2.0.0",
    complexity="O(N) where N is the number of fields.",
    summary="Sets fields of a hash.",
    syntax="key field value [field value ...]",
    reply="status",
    deprecated="4.0.0, HSET with several pairs",
    footprint=INDEPENDENT_ITEMS,
)
def hmset(ctx: Context, argv: list[bytes]) -> object:
    _set_fields(ctx, argv, b"hmset")
    return OK


@group.command(
    "HSETNX",
    flags="write denyoom fast",
    keys=INSERT_KEY,
    since="2.0.0",
    summary="Sets a field of a hash, unless it exists.",
    syntax="key field value",
    reply="int",
)
def hsetnx(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_hash(ctx, key, argv)
    if value is not None and value.contains(argv[2]):
        return 0
    is_new = value is None
    if value is None:
        value = HashValue(ctx.keyspace.limits)
    value.set(argv[2], argv[3])
    store_hash(ctx, key, value, is_new)
    ctx.changed(NOTIFY_HASH, b"hset", key)
    if ctx.effects.names_fields:
        ctx.effects.name_fields([argv[2]])
    return 1


@group.command(
    "HGET",
    flags="readonly fast",
    keys=READ_KEY,
    since="2.0.0",
    summary="Returns the value of a field of a hash.",
    syntax="key field",
    reply="text?",
)
def hget(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1], argv)
    return None if value is None else value.get(argv[2])


@group.command(
    "HMGET",
    flags="readonly fast",
    keys=READ_KEY,
    since="2.0.0",
    complexity="O(N) where N is the number of fields.",
    summary="Returns the values of fields of a hash.",
    syntax="key field [field ...]",
    reply="texts?",
)
def hmget(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1], argv)
    found: list[object] = []
    for index in range(2, len(argv)):
        found.append(None if value is None else value.get(argv[index]))
    return found


@group.command(
    "HGETALL",
    flags="readonly",
    keys=READ_KEY,
    since="2.0.0",
    complexity="O(N) where N is the size of the hash.",
    summary="Returns all fields of a hash with their values.",
    syntax="key",
    reply="mapping",
    tips="nondeterministic_output_order",
)
def hgetall(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1])
    if value is not None and ctx.may_block:
        pieces = value.replies(with_fields=True, with_values=True)
        if pieces is not None:
            return EncodedItems(2 * value.size(), pieces, b"%")
    return MapReply([] if value is None else cast("list[object]", value.items()))


@group.command(
    "HKEYS",
    flags="readonly",
    keys=READ_KEY,
    since="2.0.0",
    complexity="O(N) where N is the size of the hash.",
    summary="Returns all fields of a hash.",
    syntax="key",
    reply="texts",
    tips="nondeterministic_output_order",
)
def hkeys(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1])
    if value is not None and ctx.may_block:
        pieces = value.replies(with_fields=True, with_values=False)
        if pieces is not None:
            return EncodedItems(value.size(), pieces)
    return EMPTY_ARRAY if value is None else value.fields()


@group.command(
    "HVALS",
    flags="readonly",
    keys=READ_KEY,
    since="2.0.0",
    complexity="O(N) where N is the size of the hash.",
    summary="Returns all values of a hash.",
    syntax="key",
    reply="texts",
    tips="nondeterministic_output_order",
)
def hvals(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1])
    if value is not None and ctx.may_block:
        pieces = value.replies(with_fields=False, with_values=True)
        if pieces is not None:
            return EncodedItems(value.size(), pieces)
    return EMPTY_ARRAY if value is None else value.values()


@group.command(
    "HLEN",
    flags="readonly fast",
    keys=TEST_KEY,
    since="2.0.0",
    summary="Returns the number of fields of a hash.",
    syntax="key",
    reply="int",
)
def hlen(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1], NO_ITEMS)
    return 0 if value is None else value.size()


@group.command(
    "HEXISTS",
    flags="readonly fast",
    keys=TEST_KEY,
    since="2.0.0",
    summary="Returns whether a hash has a field.",
    syntax="key field",
    reply="int",
)
def hexists(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1], argv)
    return 1 if value is not None and value.contains(argv[2]) else 0


@group.command(
    "HSTRLEN",
    flags="readonly fast",
    keys=TEST_KEY,
    since="3.2.0",
    summary="Returns the length of the value of a field.",
    syntax="key field",
    reply="int",
)
def hstrlen(ctx: Context, argv: list[bytes]) -> object:
    value = read_hash(ctx, argv[1], argv)
    text = None if value is None else value.get(argv[2])
    return 0 if text is None else len(text)


@group.command(
    "HDEL",
    flags="write fast",
    keys=DELETE_KEY,
    since="2.0.0",
    complexity="O(N) where N is the number of fields to remove.",
    summary="Removes fields of a hash; a hash without fields is deleted.",
    syntax="key field [field ...]",
    reply="int",
    footprint=INDEPENDENT_ITEMS,
)
def hdel(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    try:
        value = write_hash(ctx, key, argv)
    except UnreadableValue:
        raise
    except ReplyError:
        return change_flat(ctx, argv, sets=False)
    if value is None:
        return 0
    names_fields = ctx.effects.names_fields
    named = [field for field in argv[2:] if value.contains(field)] if names_fields else []
    deleted = 0
    for index in range(2, len(argv)):
        if value.delete(argv[index]):
            deleted += 1
    if deleted > 0:
        ctx.changed(NOTIFY_HASH, b"hdel", key)
        if names_fields:
            ctx.effects.name_fields(list(dict.fromkeys(named)))
        ctx.dirty(deleted - 1)
        shrink_hash(ctx, key, value)
    return deleted


def _replace_value(ctx: Context, key: bytes, value: HashValue | None, field: bytes, text: bytes, event: bytes) -> int:
    """Store a changed value; the field keeps its expiry, which is returned."""
    is_new = value is None
    if value is None:
        value = HashValue(ctx.keyspace.limits)
    value.replace(field, text)
    store_hash(ctx, key, value, is_new)
    ctx.changed(NOTIFY_HASH, event, key)
    if ctx.effects.names_fields:
        ctx.effects.name_fields([field])
    return value.expiry_of(field)


@group.command(
    "HINCRBY",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    since="2.0.0",
    summary="Adds to the integer in a field of a hash.",
    syntax="key field increment",
    reply="int",
)
def hincrby(ctx: Context, argv: list[bytes]) -> object:
    key, field = argv[1], argv[2]
    amount = parse_int(argv[3])
    value = write_hash(ctx, key, argv)
    old = None if value is None else value.get(field)
    number = 0
    if old is not None:
        parsed = parse_int64(old)
        if parsed is None:
            raise hash_value_not_an_integer()
        number = parsed
    number += amount
    if number > INT64_MAX or number < INT64_MIN:
        raise increment_would_overflow()
    text = format_int(number)
    at_ms = _replace_value(ctx, key, value, field, text, b"hincrby")
    if at_ms != NO_EXPIRY:
        # Replay the result: the field may have expired by then, and an HINCRBY would start from 0.
        ctx.replay_as([b"HSETEX", key, b"PXAT", b"%d" % at_ms, b"FIELDS", b"1", field, text])
    return number


@group.command(
    "HINCRBYFLOAT",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    since="2.6.0",
    summary="Adds to the number in a field of a hash.",
    syntax="key field increment:double",
    reply="float",
)
def hincrbyfloat(ctx: Context, argv: list[bytes]) -> object:
    key, field = argv[1], argv[2]
    if add_plain_decimals(b"0", argv[3]) is None:
        amount = parse_long_double(argv[3])
        if amount is None:
            raise not_a_float()
        if not amount.is_finite:
            raise value_not_finite()
    value = write_hash(ctx, key, argv)
    old = None if value is None else value.get(field)
    if old is None:
        old = b"0"
    text = add_plain_decimals(old, argv[3])
    if text is None:
        if parse_long_double(old) is None:
            raise hash_value_not_a_float()
        text = add_long_double(old, argv[3])
    if text is None:
        raise increment_not_finite()
    at_ms = _replace_value(ctx, key, value, field, text, b"hincrbyfloat")
    if at_ms == NO_EXPIRY:
        ctx.replay_as([b"HSET", key, field, text])
    else:
        ctx.replay_as([b"HSETEX", key, b"PXAT", b"%d" % at_ms, b"FIELDS", b"1", field, text])
    return text


@group.command(
    "HRANDFIELD",
    flags="readonly",
    keys=READ_KEY,
    since="6.2.0",
    complexity="O(N) where N is the number of fields returned.",
    summary="Returns random fields of a hash.",
    syntax="key [count [WITHVALUES]]",
    reply="text?; withvalues: pairs; count: texts",
    tips="nondeterministic_output",
)
def hrandfield(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) == 2:
        value = read_hash(ctx, argv[1])
        return None if value is None else value.random_field(ctx.keyspace.random)
    count = parse_int(argv[2])
    if count == INT64_MIN:
        raise out_of_range_between(-INT64_MAX, INT64_MAX)
    with_values = len(argv) > 3
    if len(argv) > 4 or (with_values and argv[3].upper() != b"WITHVALUES"):
        raise syntax_error()
    if with_values and not -(INT64_MAX // 2) <= count <= INT64_MAX // 2:
        raise out_of_range()
    value = read_hash(ctx, argv[1])
    if value is None or count == 0:
        return EMPTY_ARRAY
    random = ctx.keyspace.random
    if count < 0 and is_endless(ctx, -count, value.size()):
        if with_values:
            return drawn_pairs(ctx, cast("list[object]", value.items()), -count)
        return drawn_items(ctx, value.fields(), -count)
    found = value.random_fields(random, abs(count), count > 0, with_values)
    return [found[at : at + 2] for at in range(0, len(found), 2)] if with_values and ctx.resp == 3 else found


@group.command(
    "HSCAN",
    flags="readonly",
    keys=READ_KEY,
    since="2.8.0",
    complexity="O(1) for every call; O(N) for a complete iteration.",
    summary="Iterates over the fields of a hash.",
    syntax="key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
    reply="page-of-fields; novalues: page",
    tips="nondeterministic_output",
)
def hscan(ctx: Context, argv: list[bytes]) -> object:
    cursor = parse_cursor(argv[2])
    value = read_hash(ctx, argv[1], NO_ITEMS)
    if value is None:
        return scan_reply(0, [])
    options = ScanOptions(argv, 3, b"NOVALUES")
    cursor, fields = value.scan(cursor, options.count)
    fields = options.matching(without_due(ctx.db, value, fields))
    return scan_reply(cursor, cast("list[object]", fields if options.no_values else value.items_of(fields)))
