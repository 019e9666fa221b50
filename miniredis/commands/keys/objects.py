"""OBJECT: how a value is encoded, and when or how often its key was used."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WITHOUT_VALUE
from miniredis.commands.key_specs import OBJECT_KEY
from miniredis.datatypes.strings.strings import string_encoding
from miniredis.datatypes.value import Value
from miniredis.resp.errors import error

group = CommandGroup("generic")

_TAKES_TIME: Final = (
    b" Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
)


def encoding_name(value: object) -> bytes:
    """The encoding that Redis would use for the value, as OBJECT ENCODING replies it."""
    if isinstance(value, Value):
        return value.encoding()
    assert isinstance(value, (bytes, bytearray))
    return string_encoding(value)


def _examine(ctx: Context, key: bytes) -> object:
    """As `Database.examine`, but without a key-miss event."""
    value = ctx.db.glance(key)
    if value is None:
        ctx.keyspace.statistics.misses += 1
    else:
        ctx.keyspace.statistics.hits += 1
    return value


group.container("OBJECT", since="2.2.3", summary="A container for commands that describe how values are stored.")


@group.command(
    "OBJECT ENCODING",
    flags="readonly",
    keys=OBJECT_KEY,
    since="2.2.3",
    summary="Returns how the value at a key is encoded.",
    syntax="key",
    reply="text?",
    tips="nondeterministic_output",
)
def object_encoding(ctx: Context, argv: list[bytes]) -> object:
    value = _examine(ctx, argv[2])
    return None if value is None else encoding_name(ctx.db.peek(argv[2]))


@group.command(
    "OBJECT REFCOUNT",
    flags="readonly",
    keys=OBJECT_KEY,
    since="2.2.3",
    summary="Returns the number of references to the value at a key.",
    syntax="key",
    reply="int?",
    tips="nondeterministic_output",
    footprint=WITHOUT_VALUE,
)
def object_refcount(ctx: Context, argv: list[bytes]) -> object:
    value = _examine(ctx, argv[2])
    if value is None:
        return None
    return 1


def _is_counting(ctx: Context) -> bool:
    """Whether an LFU policy is selected."""
    access = ctx.db.access
    return access is not None and access.counts


@group.command(
    "OBJECT IDLETIME",
    flags="readonly",
    keys=OBJECT_KEY,
    since="2.2.3",
    summary="Returns the seconds since the key was last used.",
    syntax="key",
    reply="int?",
    tips="nondeterministic_output",
    footprint=WITHOUT_VALUE,
)
def object_idletime(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    if ctx.db.access is None and ctx.db.exists(key):
        # Recording starts with the first OBJECT IDLETIME, before its own look-up counts as a use of some key.
        ctx.keyspace.track_access(counts=False)
    if _examine(ctx, key) is None:
        return None
    if _is_counting(ctx):
        raise error(b"An LFU maxmemory policy is selected, idle time not tracked." + _TAKES_TIME)
    access = ctx.db.access
    assert access is not None
    return access.idle_ms(key) // 1000


@group.command(
    "OBJECT FREQ",
    flags="readonly",
    keys=OBJECT_KEY,
    since="4.0.0",
    summary="Returns how often the key was used, as a logarithmic count.",
    syntax="key",
    reply="int?",
    tips="nondeterministic_output",
    footprint=WITHOUT_VALUE,
)
def object_freq(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    if _examine(ctx, key) is None:
        return None
    access = ctx.db.access
    if access is None or not access.counts:
        raise error(b"An LFU maxmemory policy is not selected, access frequency not tracked." + _TAKES_TIME)
    return access.frequency(key)


group.help("OBJECT", since="6.2.0")
