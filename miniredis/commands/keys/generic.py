"""Commands for keys of any type: delete, test, rename, move and copy.  Expiry is in expiry.py, SCAN in scan.py."""

from miniredis.commands.arguments import ends_with_option, parse_int32
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WITHOUT_VALUE, Footprint
from miniredis.commands.key_specs import CHANGE_KEY, REMOVE_KEYS, TEST_KEY, TEST_KEYS
from miniredis.commands.keys.serialization import replay_as_restore
from miniredis.commands.lookup import type_name
from miniredis.datatypes.value import Value
from miniredis.keyspace.database import Database
from miniredis.keyspace.effects import NOTIFY_GENERIC
from miniredis.resp.errors import database_out_of_range, error, no_such_key, syntax_error
from miniredis.resp.replies import OK, Status

group = CommandGroup("generic")


def _delete_keys(ctx: Context, argv: list[bytes]) -> int:
    db = ctx.db
    removed = 0
    for index in range(1, len(argv)):
        key = argv[index]
        if db.glance(key) is not None or db.is_hidden(key):
            db.remove(key)
            ctx.deleted(key)
            removed += 1
    return removed


@group.command(
    "DEL",
    flags="write",
    keys=REMOVE_KEYS,
    complexity="O(N) where N is the number of keys; for a collection, of its elements.",
    summary="Deletes keys.",
    syntax="key [key ...]",
    reply="int",
    tips="request_policy:multi_shard response_policy:agg_sum",
    footprint=WITHOUT_VALUE,
)
def del_(ctx: Context, argv: list[bytes]) -> object:
    return _delete_keys(ctx, argv)


@group.command(
    "UNLINK",
    flags="write fast",
    keys=REMOVE_KEYS,
    since="4.0.0",
    complexity="O(1) for each key.",
    summary="Deletes keys; the memory of large values is freed later.",
    syntax="key [key ...]",
    reply="int",
    tips="request_policy:multi_shard response_policy:agg_sum",
    footprint=WITHOUT_VALUE,
)
def unlink(ctx: Context, argv: list[bytes]) -> object:
    return _delete_keys(ctx, argv)


@group.command(
    "EXISTS",
    flags="readonly fast",
    keys=TEST_KEYS,
    complexity="O(N) where N is the number of keys.",
    summary="Returns how many of the keys exist.",
    syntax="key [key ...]",
    reply="int",
    tips="request_policy:multi_shard response_policy:agg_sum",
    footprint=WITHOUT_VALUE,
)
def exists(ctx: Context, argv: list[bytes]) -> object:
    count = 0
    for index in range(1, len(argv)):
        if ctx.db.examine(argv[index]) is not None:
            count += 1
    return count


@group.command(
    "TOUCH",
    flags="readonly fast",
    keys=TEST_KEYS,
    since="3.2.1",
    complexity="O(N) where N is the number of keys.",
    summary="Returns how many of the keys exist, and records a use of each.",
    syntax="key [key ...]",
    reply="int",
    tips="request_policy:multi_shard response_policy:agg_sum",
)
def touch(ctx: Context, argv: list[bytes]) -> object:
    clock = ctx.keyspace.clock
    is_no_touch = clock.is_no_touch
    clock.is_no_touch = False  # TOUCH counts even with CLIENT NO-TOUCH
    count = 0
    for index in range(1, len(argv)):
        if ctx.db.lookup(argv[index]) is not None:
            count += 1
    clock.is_no_touch = is_no_touch
    return count


@group.command(
    "TYPE",
    flags="readonly fast",
    keys=TEST_KEY,
    summary="Returns the type of the value at a key.",
    syntax="key",
    reply="status",
    footprint=WITHOUT_VALUE,
)
def type_(ctx: Context, argv: list[bytes]) -> object:
    value = ctx.db.examine(argv[1])
    return Status(b"none" if value is None else type_name(value))


def _transfer(source: Database, key: bytes, target: Database, new_key: bytes, value: object) -> None:
    """Move a value, its expiry and its other side records to a key that does not exist."""
    when_ms = source.expiry(key)
    is_kept = source.kept.contains(key)
    source.remove(key)
    target.put(new_key, value)
    if when_ms != -1:
        target.expire_at(new_key, when_ms)
    if is_kept:
        target.kept.set(new_key, value=True)


def _rename(ctx: Context, argv: list[bytes], only_new: bool) -> bool:
    key = argv[1]
    new_key = argv[2]
    db = ctx.db
    value = db.lookup_write(key)
    if value is None:
        raise no_such_key()
    if key == new_key:
        return not only_new
    old = db.glance_for_write(new_key)
    if old is not None and only_new:
        return False
    # Reading a value from the disk can fail, so all are read before the first change.
    for other_key in value.referring_keys() if isinstance(value, Value) else []:
        db.peek(other_key)
    if old is not None:
        db.remove(new_key)
    if isinstance(value, Value):
        value.note_own_key(new_key)
        for other_key in value.referring_keys():
            other = db.lookup_write(other_key)
            if isinstance(other, Value):
                other.follow_rename(key, new_key)
                ctx.changed_quietly(other_key, 0)
    _transfer(db, key, db, new_key, value)
    ctx.changed(NOTIFY_GENERIC, b"rename_from", key)
    ctx.touch(new_key)
    ctx.effects.note_rename(db.index, key, new_key)
    ctx.notify(NOTIFY_GENERIC, b"rename_to", new_key)
    db.notify_overwritten(new_key, old, value)
    return True


_RENAME_SOURCE = "index:1>range:last0/step1/limit0[RW+access+delete]"


@group.command(
    "RENAME",
    flags="write",
    keys=_RENAME_SOURCE + "; index:2>range:last0/step1/limit0[OW+update]",
    summary="Renames a key; an existing key with the new name is replaced.",
    syntax="key newkey",
    reply="status",
    footprint=Footprint(stores_any_type=True),
)
def rename(ctx: Context, argv: list[bytes]) -> object:
    _rename(ctx, argv, only_new=False)
    return OK


@group.command(
    "RENAMENX",
    flags="write fast",
    keys=_RENAME_SOURCE + "; index:2>range:last0/step1/limit0[OW+insert]",
    summary="Renames a key, unless a key with the new name exists.",
    syntax="key newkey",
    reply="int",
    footprint=Footprint(stores_any_type=True),
)
def renamenx(ctx: Context, argv: list[bytes]) -> object:
    return 1 if _rename(ctx, argv, only_new=True) else 0


def _database(ctx: Context, argument: bytes) -> Database:
    index = parse_int32(argument)
    if index < 0 or index >= len(ctx.keyspace.databases):
        raise database_out_of_range()
    return ctx.keyspace.databases[index]


def _same_objects() -> Exception:
    return error(b"source and destination objects are the same")


@group.command(
    "MOVE",
    flags="write fast",
    keys=CHANGE_KEY,
    summary="Moves a key to another database, unless it exists there and REPLACE is not given.",
    syntax="key db [REPLACE]",
    reply="int",
    footprint=Footprint(databases=lambda argv: [2], stores_any_type=True),
)
def move(ctx: Context, argv: list[bytes]) -> object:
    if ctx.keyspace.is_single_database():
        raise error(b"MOVE is not allowed in cluster mode")
    key = argv[1]
    db = ctx.db
    replaces = ends_with_option(argv, 3, b"REPLACE")
    target = _database(ctx, argv[2])
    if target is db:
        raise _same_objects()
    value = db.lookup_write(key)
    if value is None:
        return 0
    if target.exists_for_write(key):
        if not replaces:
            return 0
        if target.notifies_overwriting:
            target.notify_overwriting(key, value)
        target.remove(key)
        ctx.effects.replay_first(target.index, [b"DEL", key])
    if replaces:  # only Valkey 9.2 knows the option
        ctx.replay_as(argv[:3])
    _transfer(db, key, target, key, value)
    ctx.changed(NOTIFY_GENERIC, b"move_from", key)
    if ctx.effects.listening:
        ctx.effects.changed_event(target.index, NOTIFY_GENERIC, b"move_to", key)
    return 1


def copy_targets(argv: list[bytes]) -> list[int]:
    """The positions of the database numbers in a COPY command; none if its syntax is wrong."""
    found: list[int] = []
    at = 3
    while at < len(argv):
        word = argv[at].upper()
        if word == b"DB" and at + 1 < len(argv):
            at += 1
            found.append(at)
        elif word != b"REPLACE":
            return []
        at += 1
    return found


@group.command(
    "COPY",
    flags="write denyoom",
    keys="index:1>range:last0/step1/limit0[RO+access]; index:2>range:last0/step1/limit0[OW+update]",
    since="6.2.0",
    complexity="O(N) where N is the number of elements.",
    summary="Copies the value at a key to another key.",
    syntax="source destination [DB destination-db] [REPLACE]",
    reply="int",
    footprint=Footprint(databases=copy_targets, stores_any_type=True),
)
def copy(ctx: Context, argv: list[bytes]) -> object:
    if ctx.keyspace.is_single_database():
        words = [word.upper() for word in argv[3:]]
        if b"DB" in words[:-1] and words[words.index(b"DB") + 1] != b"0":
            raise error(b"Copying to another database is not allowed in cluster mode")
    key = argv[1]
    new_key = argv[2]
    target = ctx.db
    replace = False
    at = 3
    while at < len(argv):
        word = argv[at].upper()
        at += 1
        if word == b"REPLACE":
            replace = True
        elif word == b"DB" and at < len(argv):
            target = _database(ctx, argv[at])
            at += 1
        else:
            raise syntax_error()
    if target is ctx.db and key == new_key:
        raise _same_objects()
    value = ctx.db.lookup(key)
    if value is None:
        return 0
    old = target.glance_for_write(new_key)
    if old is not None:
        if not replace:
            return 0
        target.remove(new_key)
    if isinstance(value, Value):
        copied = value.copy()
        copied.note_own_key(new_key)
        twin: object = copied
    else:
        twin = bytearray(value) if isinstance(value, bytearray) else value
    target.put(new_key, twin)
    when_ms = ctx.db.expiry(key)
    if when_ms != -1:
        target.expire_at(new_key, when_ms)
    ctx.dirty(1)
    if ctx.effects.replaying and isinstance(value, Value) and not value.is_copied_by_redis():
        replay_as_restore(ctx, target, new_key, value)
    if ctx.effects.listening:
        ctx.effects.changed_event(target.index, NOTIFY_GENERIC, b"copy_to", new_key)
    target.notify_overwritten(new_key, old, value)
    return 1
