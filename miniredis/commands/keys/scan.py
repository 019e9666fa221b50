"""Commands that go through the names of keys: SCAN, RM, KEYS, RANDOMKEY."""

from typing import Final, cast

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WRITES_OTHER_KEYS
from miniredis.commands.lookup import type_name
from miniredis.commands.scanning import ScanOptions, parse_cursor, scan_reply
from miniredis.datatypes.table import STEP_KEYS
from miniredis.resp.errors import syntax_error
from miniredis.resp.glob import Glob
from miniredis.resp.replies import Status

group = CommandGroup("generic")

#: RM looks at no more than about this many keys for each one that it is to delete.
MAX_VISITS_PER_DELETION: Final = 100
CORE_TYPES: Final = (b"string", b"list", b"set", b"zset", b"hash", b"stream", b"array", b"pathhash")
#: The name of each type of a module has this length; the module need not be loaded yet.
MODULE_TYPE_LENGTH: Final = 9
RM_HELP: Final = (
    b"RM <cursor> [MATCH <pattern>] [TYPE <type>] [COUNT <count>]",
    b"    Delete the next keys that match; reply the next cursor, 0 at the end, and the number of deleted keys.",
    b"    MATCH chooses keys by their names, and TYPE by what the command TYPE replies.",
    b"    COUNT is about the number of keys that one call deletes; the default is 10.",
)


@group.command(
    "SCAN",
    flags="readonly",
    since="2.8.0",
    complexity="O(1) for each call, O(N) for a whole round, where N is the number of keys.",
    summary="Iterates over the keys of the database.",
    syntax="cursor [MATCH pattern] [COUNT count] [TYPE type]",
    reply="page",
    tips="nondeterministic_output request_policy:special response_policy:special",
)
def scan(ctx: Context, argv: list[bytes]) -> object:
    cursor = parse_cursor(argv[1])
    options = ScanOptions(argv, 2, b"TYPE")
    db = ctx.db
    cursor, keys = db.table.scan(cursor, options.count)
    keys = db.without_foreign(keys)
    if options.type_name is None:
        return scan_reply(cursor, cast("list[object]", db.without_expired(options.matching(keys))))
    found: list[object] = []
    for key in options.matching(keys):
        value = db.glance(key)
        if value is not None and type_name(value).lower() == options.type_name:
            found.append(key)
    return scan_reply(cursor, found)


@group.command(
    "RM",
    flags="write",
    since="8.10.0",
    complexity="O(1) for each call, O(N) for a whole round, where N is the number of keys.",
    summary="Iterates over the keys of the database and deletes those that match.",
    syntax="cursor [MATCH pattern] [TYPE type] [COUNT count]",
    reply="list",
    acl="dangerous",
    tips="nondeterministic_output request_policy:special response_policy:special",
    footprint=WRITES_OTHER_KEYS,
)
def rm(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) == 2 and argv[1].upper() == b"HELP":
        return [Status(line) for line in RM_HELP]
    cursor = parse_cursor(argv[1])
    options = ScanOptions(argv, 2, b"TYPE")
    wanted = options.type_name
    if wanted is not None and wanted not in CORE_TYPES and len(wanted) != MODULE_TYPE_LENGTH:
        raise syntax_error()
    db = ctx.db
    deleted = 0
    for _ in range(MAX_VISITS_PER_DELETION):
        cursor, keys = db.table.scan(cursor, options.count)
        for key in options.matching(keys):
            value = db.glance(key)
            if value is None or (wanted is not None and type_name(value).lower() != wanted):
                continue
            if ctx.server.may_write_key(ctx, argv, key):
                db.remove(key)
                ctx.deleted(key)
                ctx.replay_as([b"DEL", key])  # one for each key: in a cluster they are in different slots
                deleted += 1
        if cursor == 0 or deleted >= options.count:
            break
    return [b"%d" % cursor, deleted]


@group.command(
    "KEYS",
    flags="readonly",
    complexity="O(N) where N is the number of keys.",
    summary="Returns all keys whose names match a pattern.",
    syntax="pattern",
    reply="texts",
    acl="dangerous",
    tips="request_policy:all_shards nondeterministic_output_order",
)
def keys_(ctx: Context, argv: list[bytes]) -> object:
    db = ctx.db
    pattern = Glob(argv[1])
    prefix = pattern.prefix()
    if pattern.matches_everything:
        names = db.table.keys()
    elif prefix:
        names = [key for key in db.table.keys_with_prefix(prefix) if pattern.matches(key)]
    else:
        names = []
        cursor = -1
        while cursor != 0:  # in steps, so that the names that do not match are never all in memory
            cursor, keys = db.table.scan(max(cursor, 0), STEP_KEYS)
            names += [key for key in keys if pattern.matches(key)]
    return db.without_expired(db.without_foreign(names))


@group.command(
    "RANDOMKEY",
    flags="readonly",
    summary="Returns a key chosen at random.",
    reply="text?",
    tips="request_policy:all_shards response_policy:special nondeterministic_output",
)
def randomkey(ctx: Context, argv: list[bytes]) -> object:
    db, random = ctx.db, ctx.keyspace.random
    key = db.random_key(random)
    index = db.slots
    if key is None or index is None or not db.is_foreign(key):
        return key
    slots = [slot for slot in index.used() if slot not in db.foreign_slots]
    while slots:
        slot = slots.pop(random.randrange(len(slots)))
        keys = db.without_expired(index.some(slot, STEP_KEYS))
        if keys:
            return keys[random.randrange(len(keys))]
    return None
