"""BLESS: protects keys from eviction under any policy."""

from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.scanning import parse_cursor, scan_reply
from miniredis.keyspace.effects import NOTIFY_GENERIC
from miniredis.resp.errors import no_such_key, syntax_error

group = CommandGroup("generic")

NO_EVICT: Final = b"NO-EVICT"
#: Keys that one call of BLESS SCAN examines by default.
USUAL_COUNT: Final = 1024

group.container("BLESS", since="8.12.0", summary="A container for commands that protect keys from eviction.")


def replay_mark(ctx: Context, key: bytes) -> None:
    """For a command that keeps the mark of a key, but is replayed by commands that delete it."""
    if ctx.db.kept.contains(key):
        ctx.replay_as([b"BLESS", b"SET", key, NO_EVICT])


def _mark(ctx: Context, argv: list[bytes], keep: bool) -> int:
    key = argv[2]
    if argv[3].upper() != NO_EVICT:
        raise syntax_error()
    if ctx.db.lookup_write(key) is None:
        raise no_such_key()
    if ctx.db.kept.contains(key) == keep:
        return 0
    if keep:
        ctx.db.kept.set(key, value=True)
    else:
        ctx.db.kept.pop(key)
    ctx.changed(NOTIFY_GENERIC, b"bless" if keep else b"unbless", key)
    return 1


@group.command(
    "BLESS SET",
    flags="write denyoom fast",
    keys="index:2>range:last0/step1/limit0[RW]",
    since="8.12.0",
    summary="Protects a key from eviction.",
    syntax="key NO-EVICT",
    reply="int",
    acl="dangerous -keyspace",
)
def bless_set(ctx: Context, argv: list[bytes]) -> object:
    return _mark(ctx, argv, keep=True)


@group.command(
    "BLESS CLEAR",
    flags="write fast",
    keys="index:2>range:last0/step1/limit0[RW]",
    since="8.12.0",
    summary="Ends the protection of a key from eviction.",
    syntax="key NO-EVICT",
    reply="int",
    acl="dangerous -keyspace",
)
def bless_clear(ctx: Context, argv: list[bytes]) -> object:
    return _mark(ctx, argv, keep=False)


@group.command(
    "BLESS GET",
    flags="fast shows_data",
    keys="index:2>range:last0/step1/limit0[RO]",
    since="8.12.0",
    summary="Returns what a key is protected from.",
    syntax="key",
    reply="texts",
)
def bless_get(ctx: Context, argv: list[bytes]) -> object:
    if not ctx.db.exists(argv[2]):
        raise no_such_key()
    return [NO_EVICT] if ctx.db.kept.contains(argv[2]) else []


@group.command(
    "BLESS SCAN",
    flags="shows_data",
    arity=-4,
    since="8.12.0",
    complexity="O(1) for every call; O(N) for a complete iteration, where N is the number of these keys.",
    summary="Iterates over the keys that are never evicted.",
    syntax="cursor NO-EVICT [COUNT count]",
    reply="page",
)
def bless_scan(ctx: Context, argv: list[bytes]) -> object:
    cursor = parse_cursor(argv[2])
    count = USUAL_COUNT
    if argv[3].upper() != NO_EVICT or len(argv) not in (4, 6):
        raise syntax_error()
    if len(argv) == 6:
        count = parse_int(argv[5])
        if argv[4].upper() != b"COUNT" or count < 1:
            raise syntax_error()
    cursor, keys = ctx.db.kept.scan(cursor, count)
    found: list[object] = []
    for key in keys:
        if ctx.db.exists(key):
            found.append(key)
    return scan_reply(cursor, found)
