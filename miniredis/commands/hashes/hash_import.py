"""HIMPORT: creates many hashes with the same fields; a client sends the names once, then only values.

The names are stored with the connection, so each hash is replayed as an HSET with names and values.
"""

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.hashes.hash_lookup import fields_changed
from miniredis.commands.keys.bless import replay_mark
from miniredis.datatypes.hashes import HashValue
from miniredis.resp.errors import error, wrong_type
from miniredis.resp.replies import OK

group = CommandGroup("hash")

group.container(
    "HIMPORT", since="8.10.0", acl="hash", summary="A container for commands that import hashes with the same fields."
)


@group.command(
    "HIMPORT PREPARE",
    flags="denyoom",
    since="8.10.0",
    complexity="O(N) where N is the number of fields.",
    summary="Stores field names as a fieldset, for the hashes of HIMPORT SET.",
    syntax="fieldset-name field [field ...]",
    reply="status",
)
def himport_prepare(ctx: Context, argv: list[bytes]) -> object:
    fields = argv[3:]
    if len(set(fields)) < len(fields):
        raise error(b"duplicate field name in fieldset")
    if ctx.fieldsets is None:
        ctx.fieldsets = {}
    ctx.fieldsets[argv[2]] = fields
    return OK


@group.command(
    "HIMPORT SET",
    flags="write denyoom",
    keys="index:2>range:last0/step1/limit0[OW+update]",
    since="8.10.0",
    complexity="O(N) where N is the number of fields.",
    summary="Stores a hash with the field names of a fieldset and the given values.",
    syntax="key fieldset-name value [value ...]",
    reply="status",
)
def himport_set(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    old = ctx.db.lookup_write(key)
    if old is not None and not isinstance(old, HashValue):
        raise wrong_type()
    fields = None if ctx.fieldsets is None else ctx.fieldsets.get(argv[3])
    if fields is None:
        raise error(b"no such fieldset")
    if len(fields) != len(argv) - 4:
        raise error(b"value count does not match fieldset field count")
    value = HashValue(ctx.keyspace.limits)
    stored = [b"HSET", key]
    for index, field in enumerate(fields):
        value.set(field, argv[index + 4])
        stored.append(field)
        stored.append(argv[index + 4])
    ctx.db.set_key(key, value)
    fields_changed(ctx, key, b"hset", fields)
    if old is not None:
        ctx.replay_as([b"DEL", key])
    ctx.replay_as(stored)
    replay_mark(ctx, key)
    return OK


@group.command(
    "HIMPORT DISCARD",
    since="8.10.0",
    summary="Deletes a fieldset.",
    syntax="fieldset-name",
    reply="int",
)
def himport_discard(ctx: Context, argv: list[bytes]) -> object:
    return 1 if ctx.fieldsets is not None and ctx.fieldsets.pop(argv[2], None) is not None else 0


@group.command(
    "HIMPORT DISCARDALL",
    since="8.10.0",
    complexity="O(N) where N is the number of names.",
    summary="Deletes all fieldsets of the connection.",
    reply="int",
)
def himport_discardall(ctx: Context, argv: list[bytes]) -> object:
    count = 0 if ctx.fieldsets is None else len(ctx.fieldsets)
    ctx.fieldsets = None
    return count
