"""The MEMORY commands, which show the memory use of keys and of the server."""

from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WITHOUT_VALUE
from miniredis.datatypes.records import EXPIRY_OVERHEAD, KEY_OVERHEAD
from miniredis.datatypes.value import Value
from miniredis.dispatch.contexts import engine_of
from miniredis.engine_commands.memory_report import MemoryReport
from miniredis.keyspace.database import value_memory
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.keyspace.segments.store import backing_of
from miniredis.resp.errors import syntax_error
from miniredis.resp.replies import OK, MapReply, Verbatim

group = CommandGroup("server")
group.container("MEMORY", since="4.0.0", summary="Commands about memory.")

ALL_SHARDS: Final = "nondeterministic_output request_policy:all_shards response_policy:special"


@group.command(
    "MEMORY USAGE",
    flags="readonly",
    keys="index:2>range:last0/step1/limit0[RO]",
    since="4.0.0",
    complexity="O(N) where N is the number of samples.",
    summary="Returns approximately how many bytes a key and its value use.",
    syntax="key [SAMPLES count]",
    reply="int?",
    footprint=WITHOUT_VALUE,
)
def memory_usage(ctx: Context, argv: list[bytes]) -> object:
    at = 3
    while at < len(argv):
        if argv[at].lower() != b"samples" or at + 1 >= len(argv):
            raise syntax_error()
        if parse_int(argv[at + 1]) < 0:
            raise syntax_error()
        at += 2
    key = argv[2]
    if not ctx.db.exists(key):
        return None
    address, backing = ctx.db.table.address(key), backing_of(ctx.db)
    if address is not None and backing is not None:
        head = backing.paged.recorded(key)
        return weight_at(address, LOCATION) + (0 if head is None else head.paged_bytes)
    return _paged_bytes(ctx.db.table.peek(key)) + ctx.db.table.memory_of(key)


def _paged_bytes(value: object) -> int:
    value_memory(value)  # the table hides a module's defect
    return value.paged_bytes() if isinstance(value, Value) else 0


@group.command(
    "MEMORY STATS", since="4.0.0", summary="Returns details about memory usage.", reply="mapping-any", tips=ALL_SHARDS
)
def memory_stats(ctx: Context, argv: list[bytes]) -> object:
    report = MemoryReport(engine_of(ctx))
    flat: list[object] = [
        b"peak.allocated",
        report.peak,
        b"total.allocated",
        report.used,
        b"startup.allocated",
        report.startup,
        b"replication.backlog",
        report.buffer("mem_replication_backlog"),
        b"replica.fullsync.buffer",
        0,  # part of the backlog
        b"clients.slaves",
        report.unsent_to_replicas,
        b"clients.normal",
        report.clients,
        b"clients.normal.shared",
        0,  # clients share no buffers
        b"clients.normal.unshared",
        report.clients,
        b"cluster.links",
        report.buffer("mem_cluster_links"),
        b"aof.buffer",
        report.buffer("mem_aof_buffer"),
        b"lua.caches",
        report.buffer("used_memory_scripts_eval"),
        b"functions.caches",
        report.buffer("used_memory_functions"),
        b"script.VMs",
        report.buffer("used_memory_vm_total"),
    ]
    for database in ctx.keyspace.databases:
        if database.size() > 0:
            overhead = [
                b"overhead.hashtable.main",
                database.size() * KEY_OVERHEAD,
                b"overhead.hashtable.expires",
                database.table.expiring() * EXPIRY_OVERHEAD,
            ]
            flat += [b"db.%d" % database.index, MapReply(list[object](overhead))]
    wasted = report.rss - report.allocated
    flat += [
        b"overhead.db.hashtable.lut",
        report.tables,
        b"overhead.db.hashtable.rehashing",
        0,
        b"overhead.total",
        report.overhead,
        b"db.dict.rehashing.count",
        0,
        b"keys.count",
        report.keys,
        b"keys.bytes-per-key",
        (report.used - report.startup) // report.keys if report.keys else 0,
        b"dataset.bytes",
        report.dataset,
        b"dataset.percentage",
        report.dataset_percent(),
        b"peak.percentage",
        report.used * 100 / report.peak,
        b"allocator.allocated",
        report.allocated,
        b"allocator.active",
        report.rss,
        b"allocator.resident",
        report.rss,
        b"allocator.muzzy",
        0,
        b"allocator-fragmentation.ratio",
        report.fragmentation(),
        b"allocator-fragmentation.bytes",
        wasted,
        b"allocator-rss.ratio",
        1.0,
        b"allocator-rss.bytes",
        0,
        b"rss-overhead.ratio",
        1.0,
        b"rss-overhead.bytes",
        0,
        b"fragmentation",
        report.fragmentation(),
        b"fragmentation.bytes",
        wasted,
    ]
    return MapReply(flat)


@group.command(
    "MEMORY DOCTOR",
    since="4.0.0",
    summary="Returns a report about memory usage in words.",
    reply="text",
    tips=ALL_SHARDS,
)
def memory_doctor(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    used = engine.memory.used()
    limit = engine.memory_limit.limit
    lines = [
        f"{ctx.keyspace.total_keys()} keys; {used} bytes in use, at most {engine.stats.counters.peak_memory} so far."
    ]
    if limit > 0:
        lines.append(f"The limit is {limit} bytes: {used * 100 // limit}% of it are in use.")
    else:
        lines.append("No limit is set: data may take all memory there is (maxmemory).")
    return Verbatim(b"txt", ("\n".join(lines) + "\n").encode())


@group.command(
    "MEMORY MALLOC-STATS",
    since="4.0.0",
    summary="Returns the statistics of the memory allocator.",
    reply="text",
    tips=ALL_SHARDS,
)
def memory_malloc_stats(ctx: Context, argv: list[bytes]) -> object:
    return Verbatim(b"txt", b"Memory comes from Python's allocator, which keeps no statistics.\n")


@group.command(
    "MEMORY PURGE",
    since="4.0.0",
    summary="Returns unused memory to the operating system, if the allocator can.",
    reply="status",
    tips="request_policy:all_shards response_policy:all_succeeded",
)
def memory_purge(ctx: Context, argv: list[bytes]) -> object:
    ctx.keyspace.discarded.free(1 << 60)
    engine_of(ctx).platform.give_back_memory()
    return OK


group.help("MEMORY", since="4.0.0")
