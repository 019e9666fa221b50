"""HyperLogLog commands: count distinct elements with a string of at most 12 kB."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import INSERT_KEY
from miniredis.datatypes.strings.hyperloglog import (
    DENSE,
    CorruptHyperLogLog,
    add,
    cache_cardinality,
    cached_cardinality,
    describe_runs,
    encoding_of,
    estimate,
    is_hyperloglog,
    make_dense,
    mark_stale,
    merge_into,
    merged,
    new_sparse,
    raise_registers,
    registers,
    self_test,
)
from miniredis.keyspace.effects import NOTIFY_STRING
from miniredis.resp.errors import ReplyError, error, printed, wrong_type
from miniredis.resp.replies import OK, Status

group = CommandGroup("hyperloglog")

#: The number of elements that PFSELFTEST adds.
_TEST_ELEMENTS: Final = 1500


def _corrupt() -> ReplyError:
    return ReplyError(b"INVALIDOBJ Corrupted HLL object detected")


def _checked(value: object) -> bytes | bytearray | None:
    """Return the value if it is a HyperLogLog, None if there is no value; other values raise WRONGTYPE."""
    if value is None:
        return None
    if not isinstance(value, (bytes, bytearray)):
        raise wrong_type()
    if not is_hyperloglog(value):
        raise ReplyError(b"WRONGTYPE Key is not a valid HyperLogLog string value.")
    return value


def _editable(ctx: Context, key: bytes, value: bytes | bytearray) -> bytearray:
    """The stored value as a bytearray, which can be changed in place."""
    if isinstance(value, bytearray):
        return value
    edited = bytearray(value)
    ctx.db.put(key, edited)
    return edited


def _registers(value: bytes | bytearray) -> bytes:
    try:
        return registers(value)
    except CorruptHyperLogLog:
        raise _corrupt() from None


@group.command(
    "PFADD",
    flags="write denyoom fast",
    keys=INSERT_KEY,
    since="2.8.9",
    complexity="O(1) for each element.",
    summary="Adds elements to a HyperLogLog, or creates it.",
    syntax="key [element [element ...]]",
    reply="int",
)
def pfadd(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = _checked(ctx.db.lookup_write(key))
    changes = 0
    if value is None:
        blob = new_sparse()
        ctx.db.put(key, blob)
        changes = 1
    else:
        blob = _editable(ctx, key, value)
    sparse_max_bytes = ctx.keyspace.limits.hll_sparse_max_bytes
    try:
        for index in range(2, len(argv)):
            if add(blob, argv[index], sparse_max_bytes):
                changes += 1
    except CorruptHyperLogLog:
        raise _corrupt() from None
    if not changes:
        return 0
    ctx.changed(NOTIFY_STRING, b"pfadd", key)
    ctx.dirty(changes - 1)
    return 1


@group.command(
    "PFCOUNT",
    flags="readonly may_replicate",
    keys="index:1>range:last-1/step1/limit0[RW+access]",
    since="2.8.9",
    complexity="O(1) for one key, O(N) for several, where N is their number; with a large constant.",
    summary="Estimates the number of distinct elements in one or more HyperLogLogs.",
    syntax="key [key ...]",
    reply="int",
)
def pfcount(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 2:
        all_registers: list[bytes] = []
        for index in range(1, len(argv)):
            source = _checked(ctx.db.lookup(argv[index]))
            if source is not None:
                all_registers.append(_registers(source))
        return estimate(merged(all_registers)) if all_registers else 0
    key = argv[1]
    value = _checked(ctx.db.lookup(key))
    if value is None:
        return 0
    cached = cached_cardinality(value)
    if cached >= 0:
        return cached
    cardinality = estimate(_registers(value))
    # The cached cardinality was out of date: store the new one in the value's header.
    cache_cardinality(_editable(ctx, key, value), cardinality)
    ctx.touch(key)
    ctx.dirty(1)
    return cardinality


@group.command(
    "PFMERGE",
    flags="write denyoom",
    keys="index:1>range:last0/step1/limit0[RW+access+insert]; index:2>range:last-1/step1/limit0[RO+access]",
    since="2.8.9",
    complexity="O(N) where N is the number of keys; with a large constant.",
    summary="Merges HyperLogLogs into one.",
    syntax="destkey [sourcekey [sourcekey ...]]",
    reply="status",
)
def pfmerge(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    sources: list[bytes | bytearray] = []
    dense = 0
    for index in range(1, len(argv)):
        source = _checked(ctx.db.lookup(argv[index]))
        if source is not None:
            dense += encoding_of(source) == DENSE
            sources.append(source)
    # Decode all values before changing anything: sparse ones may be corrupt.
    all_registers = [_registers(source) for source in sources] if dense < len(sources) else []
    value = _checked(ctx.db.lookup_write(key))
    if value is None:
        blob = new_sparse()
        ctx.db.put(key, blob)
    else:
        blob = _editable(ctx, key, value)
    if all_registers:
        merge_into(blob, all_registers, dense > 0, ctx.keyspace.limits.hll_sparse_max_bytes)
    else:
        mark_stale(blob)
        if sources:
            make_dense(blob)
        for source in sources:
            if source is not value:
                raise_registers(blob, source)
    ctx.changed(NOTIFY_STRING, b"pfadd", key)
    return OK


@group.command(
    "PFDEBUG",
    flags="write denyoom admin",
    keys="index:2>range:last0/step1/limit0[RW+access]",
    since="2.8.9",
    complexity="O(1)",
    summary="Shows the encoding or the registers of a HyperLogLog.",
    syntax="<GETREG | DECODE | ENCODING | TODENSE> key",
    reply="any",
)
def pfdebug(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    value = _checked(ctx.db.lookup_write(key))
    if value is None:
        raise error(b"The specified key does not exist")
    word = argv[1].upper()
    if word == b"ENCODING":
        return Status(b"dense" if encoding_of(value) == DENSE else b"sparse")
    if word == b"DECODE":
        if encoding_of(value) == DENSE:
            raise error(b"HLL encoding is not sparse")
        return describe_runs(value)
    if word == b"GETREG":
        blob = _editable(ctx, key, value)
        _make_dense(ctx, key, blob)
        return list(registers(blob))
    if word == b"TODENSE":
        return 1 if _make_dense(ctx, key, _editable(ctx, key, value)) else 0
    raise error(b"Unknown PFDEBUG subcommand '" + printed(argv[1]) + b"'")


def _make_dense(ctx: Context, key: bytes, blob: bytearray) -> bool:
    """Convert to the dense encoding; False if the value was dense already."""
    try:
        changed = make_dense(blob)
    except CorruptHyperLogLog:
        raise _corrupt() from None
    if changed:
        ctx.touch(key)
        ctx.dirty(1)
    return changed


@group.command(
    "PFSELFTEST",
    flags="admin",
    since="2.8.9",
    complexity="O(1)",
    summary="Tests the estimates of HyperLogLogs.",
    reply="status",
)
def pfselftest(ctx: Context, argv: list[bytes]) -> object:
    if not self_test(_TEST_ELEMENTS, ctx.keyspace.limits.hll_sparse_max_bytes):
        raise error(b"the HyperLogLog estimate is off")
    return OK
