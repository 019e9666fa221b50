"""DEBUG, for testing clients and this server.

As in Redis, the subcommands are not separate commands in the command table; other packages add theirs with
`add_subcommand`.
"""

from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.help import help_lines
from miniredis.commands.keys.objects import encoding_name
from miniredis.config.values import parse_memory
from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.value import Value
from miniredis.dispatch.acl.protected_commands import demand_permission
from miniredis.dispatch.clients.clients import memory_of
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.engine_commands.config_commands import write_configuration
from miniredis.formats.digest import digest_mix_number, digest_text
from miniredis.formats.large_values import large_value
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import rdb_version_of
from miniredis.resp.encoder import one_line
from miniredis.resp.errors import ReplyError, error, must_be_positive, no_such_key, printed
from miniredis.resp.glob import Glob
from miniredis.resp.numbers import parse_double, parse_int64
from miniredis.resp.replies import OK, Attribute, BigNumber, MapReply, Push, SetReply, Several, Status, Verbatim

group = CommandGroup("server")


@dataclass(eq=False)
class DebugSubcommand:
    """`words` and `meaning` appear in DEBUG HELP; `code` is called if argv has from `least` to `most` items."""

    words: str
    meaning: str
    least: int
    most: int
    code: Callable[[Context, list[bytes]], object]


SUBCOMMANDS: Final[dict[bytes, DebugSubcommand]] = {}
#: The arguments of DEBUG LEAK.
LEAKED: Final[list[bytes]] = []


def add_subcommand(
    words: str, meaning: str, least: int, most: int, code: Callable[[Context, list[bytes]], object]
) -> None:
    """Add `DEBUG words`; the first word is the subcommand's name."""
    SUBCOMMANDS[words.split()[0].lower().encode()] = DebugSubcommand(words, meaning, least, most, code)


@group.command(
    "DEBUG",
    flags="admin noscript loading stale protected",
    complexity="Depends on subcommand.",
    summary="Commands for testing clients and the server.",
    syntax="subcommand [argument ...]",
    reply="any",
)
def debug(ctx: Context, argv: list[bytes]) -> object:
    demand_permission(session_of(ctx), "debug")
    name = argv[1].lower()
    if name == b"help" and len(argv) == 2:
        return help_lines("DEBUG", [(each.words, each.meaning) for each in SUBCOMMANDS.values()])
    subcommand = SUBCOMMANDS.get(name)
    if subcommand is None or not subcommand.least <= len(argv) <= subcommand.most:
        raise unknown_debug(argv[1])
    return subcommand.code(ctx, argv)


def unknown_debug(word: bytes) -> ReplyError:
    return error(b"unknown subcommand or wrong number of arguments for '" + printed(word[:128]) + b"'. Try DEBUG HELP.")


def debug_sleep(ctx: Context, argv: list[bytes]) -> object:
    # As in Redis, an invalid number counts as 0.
    engine_of(ctx).time.sleep(max(parse_double(argv[2]) or 0.0, 0.0))
    return OK


def debug_error(ctx: Context, argv: list[bytes]) -> object:
    raise ReplyError(one_line(argv[2]))


def debug_log(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).log("warning", "DEBUG LOG: " + argv[2].decode("utf-8", "replace"))
    return OK


def debug_object(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    value = ctx.db.peek(key)
    if value is None:
        raise no_such_key()
    access = ctx.db.access
    idle_s = 0 if access is None else access.idle_ms(key) // 1000
    clock = ctx.now_ms // 1000 - idle_s & 0xFFFFFF
    length = b""
    if len(argv) < 4 or argv[3].lower() != b"fast":
        length = b" serializedlength:%d" % serialized_length(ctx, value)
    return Status(
        b"Value at:0x%012x refcount:1 encoding:%b" % (id(value) & 0xFFFFFFFFFFFF, encoding_name(value))
        + length
        + b" lru:%d lru_seconds_idle:%d" % (clock, idle_s)
        + quicklist_details(value)
    )


def serialized_length(ctx: Context, value: object) -> int:
    """The size of the value in an RDB file in bytes, without its type."""
    sink = RdbSink(ctx.server.config.flag("rdbcompression"))
    codec, large = ctx.keyspace.values.codec(value), None
    if isinstance(value, Value) and value.paged_bytes() > 0:  # it may not fit into memory
        large = large_value(ctx.keyspace.values, value, rdb_version_of(codec.code_for(value)), HeldBytes())
    if large is None:
        codec.save(value, sink)
        return len(sink.take())
    with closing(large):
        return sum(len(sink.take()) for _ in large.save(sink)) + len(sink.take())


def debug_sdslen(ctx: Context, argv: list[bytes]) -> object:
    value = ctx.db.peek(argv[2])
    if value is None:
        raise no_such_key()
    if not isinstance(value, (bytes, bytearray)):
        raise error(b"Not an sds encoded string.")
    size = len(value)
    return Status(
        b"key_sds_len:%d, key_sds_avail:0, key_zmalloc: %d, val_sds_len:%d, val_sds_avail:0, val_zmalloc: %d"
        % (len(argv[2]), len(argv[2]) + 34, size, size + 34)
    )


def debug_allow_expired(ctx: Context, argv: list[bytes]) -> object:
    ctx.keyspace.keep_expired(parse_int(argv[2]) != 0)
    return OK


def debug_set_active_expire(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).active_expiry.enabled = parse_int64(argv[2]) != 0
    return OK


def debug_skip_checksums(ctx: Context, argv: list[bytes]) -> object:
    ctx.keyspace.values.skips_checksums = parse_int64(argv[2]) not in (0, None)
    return OK


def debug_digest(ctx: Context, argv: list[bytes]) -> object:
    """The digest of all data, computed as redis-server does: it does not depend on the encodings."""
    total = 0
    for database in ctx.keyspace.databases:
        if database.size() > 0:
            total = digest_mix_number(total, database.index)
            for key, value in database.table.items():
                total ^= ctx.keyspace.values.digest_entry(key, value, database.expiry(key))
    return Status(digest_text(total))


def debug_digest_value(ctx: Context, argv: list[bytes]) -> object:
    digests: list[object] = []
    for key in argv[2:]:
        value = ctx.db.peek(key)
        digest = 0 if value is None else ctx.keyspace.values.digest(value, ctx.db.expiry(key))
        digests.append(Status(digest_text(digest)))
    return digests


def debug_populate(ctx: Context, argv: list[bytes]) -> object:
    """Create test keys.  Existing keys stay as they are, and nothing is sent to replicas or the log."""
    count = parse_int64(argv[2])
    size = parse_int64(argv[4]) if len(argv) > 4 else 0
    if count is None or count < 0 or size is None or size < 0:
        raise must_be_positive()
    prefix = argv[3] if len(argv) > 3 else b"key"
    for number in range(count):
        key = prefix + b":%d" % number
        if not ctx.db.exists(key):
            value = b"value:%d" % number
            ctx.db.put(key, value[:size].ljust(size, b"\0") if size else value)
    return OK


def debug_protocol(ctx: Context, argv: list[bytes]) -> object:
    """Return an example of each reply type, for tests of clients."""
    kind = argv[2].lower()
    replies: dict[bytes, object] = {
        b"string": b"Hello World",
        b"integer": 12345,
        b"double": 3.141,
        b"null": None,
        b"array": [0, 1, 2],
        b"set": SetReply([0, 1, 2]),
        b"map": MapReply([0, False, 1, True, 2, False]),
        b"bignum": BigNumber(b"1234567999999999999999999999999999999"),
        b"verbatim": Verbatim(b"txt", b"This is a verbatim\nstring"),
        b"true": True,
        b"false": False,
        b"attrib": Attribute([b"key-popularity", [b"key:123", 90]], b"Some real reply following the attribute"),
        b"push": Several([Push([b"server-cpu-usage", 42]), b"Some real reply following the push reply"]),
    }
    if kind not in replies:
        raise error(
            b"Wrong protocol type name. Please use one of the following: "
            b"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false"
        )
    if kind == b"push" and ctx.resp == 2:
        raise error(b"RESP2 is not supported by this command")
    return replies[kind]


def debug_htstats(ctx: Context, argv: list[bytes]) -> object:
    """Show the sizes of a database's hash tables."""
    index = parse_int(argv[2])
    if not 0 <= index < len(ctx.keyspace.databases):
        raise error(b"Out of range database")
    database = ctx.keyspace.databases[index]
    lines = ""
    for title, size in (("Dictionary", database.size()), ("Expires", database.table.expiring())):
        lines += f"[{title}]\n number of elements: {size}\n"
    return Verbatim(b"txt", lines.encode())


def debug_htstats_key(ctx: Context, argv: list[bytes]) -> object:
    """Show the size of the hash table of a hash, set or sorted set, if its encoding has one."""
    value = ctx.db.peek(argv[2])
    if value is None:
        raise no_such_key()
    if not isinstance(value, (HashValue, SetValue, SortedSet)) or value.encoding() not in (b"hashtable", b"skiplist"):
        raise error(b"The value stored at the specified key is not represented using an hash table")
    return Verbatim(b"txt", f"[Dictionary]\n number of elements: {value.size()}\n".encode())


def debug_replicate(ctx: Context, argv: list[bytes]) -> object:
    """Send a command to the replicas and the log without running it."""
    ctx.replay_as(argv[2:])
    return OK


def debug_reply_buffer(ctx: Context, argv: list[bytes]) -> object:
    """Check the options of DEBUG REPLYBUFFER; they have no effect here."""
    if len(argv) != 4 or argv[2].lower() not in (b"peak-reset-time", b"resizing"):
        raise unknown_debug(argv[1])
    if argv[2].lower() == b"peak-reset-time" and argv[3].lower() not in (b"never", b"reset"):
        parse_int(argv[3])
    return OK


def debug_nothing(ctx: Context, argv: list[bytes]) -> object:
    """Accept a subcommand that has no equivalent here, so that tests that call it can run."""
    return OK


def debug_write_configuration(ctx: Context, argv: list[bytes]) -> object:
    return write_configuration(engine_of(ctx), with_defaults=True)


def debug_leak(ctx: Context, argv: list[bytes]) -> object:
    """Keep the argument until the process ends."""
    LEAKED.append(argv[2])
    return OK


MAX_THRESHOLD: Final = (1 << 32) - (1 << 20)  # a little under 4 GB


def quicklist_details(value: object) -> bytes:
    """The fields that DEBUG OBJECT adds for a quicklist."""
    if not isinstance(value, ListValue) or value.encoding() != b"quicklist":
        return b""
    return b" ql_nodes:%d ql_avg_node:%.2f ql_listpack_max:%d ql_compressed:%d ql_uncompressed_size:%d" % (
        value.block_count(),
        value.size() / value.block_count(),
        value.limits.list_max_listpack_size,
        value.limits.list_compress_depth > 0,
        sum([part.listpack_bytes() for part in value.parts()]),
    )


def debug_listpack(ctx: Context, argv: list[bytes]) -> object:
    value = ctx.db.peek(argv[2])
    if value is None:
        raise no_such_key()
    if encoding_name(value) != b"listpack":
        raise error(b"Not a listpack encoded object.")
    assert isinstance(value, Value)
    engine_of(ctx).log("notice", f"listpack of {value.size()} entries in {value.memory()} bytes")
    return Status(b"Listpack structure printed on stdout")


def debug_quicklist(ctx: Context, argv: list[bytes]) -> object:
    value = ctx.db.peek(argv[2])
    if value is None:
        raise no_such_key()
    if not isinstance(value, ListValue) or value.encoding() != b"quicklist":
        raise error(b"Not a quicklist encoded object.")
    log = engine_of(ctx).log
    log("notice", f"quicklist of {value.size()} elements in {value.block_count()} nodes")
    for place in range(len(value.parts())):
        node = value.node(place)
        container = "plain" if node.plain else "compressed" if node.compressed else "packed"
        if node.extent() is not None:
            container = "on disk"
        log(
            "notice",
            f"node {place}: {container}, {node.count} elements, {node.size} bytes, {node.stored_bytes()} stored",
        )
    return Status(b"Quicklist structure printed on stdout")


def debug_packed_threshold(ctx: Context, argv: list[bytes]) -> object:
    """Set the size from which an element gets a node of its own; 0 means the normal size limit of a node."""
    size = parse_memory(argv[2])
    if size is None or not 0 <= size <= MAX_THRESHOLD:
        raise error(b"argument must be a memory value bigger than 1 and smaller than 4gb")
    ctx.keyspace.limits.quicklist_packed_threshold = size
    return OK


#: Rounds of DEBUG STRINGMATCH-TEST; they take some hundredths of a second.
MATCH_ROUNDS: Final = 2000
#: The characters of the random patterns and texts of DEBUG STRINGMATCH-TEST.
MATCH_LETTERS: Final = b"aab*?[]^-\\"
#: DEBUG CLIENT-EVICTION groups clients by their memory, in powers of two: below 2^15 bytes, ..., and from 2^32 on.
LOWEST_GROUP: Final = 15
HIGHEST_GROUP: Final = 32


def crash(why: str) -> Callable[[Context, list[bytes]], object]:
    """A subcommand that ends the process at once, with an error status and without saving."""

    def debug_crash(ctx: Context, argv: list[bytes]) -> object:
        engine_of(ctx).process.give_up(f"{why}, as asked by DEBUG {argv[1].upper().decode()}")
        return OK  # an embedded server has stopped, but the process goes on

    return debug_crash


def debug_restart(ctx: Context, argv: list[bytes]) -> object:
    """Restart the process after some milliseconds: RESTART saves first, CRASH-AND-RECOVER does not."""
    delay_ms = parse_int(argv[2]) if len(argv) > 2 else 0
    restart = engine_of(ctx).process.restart
    if restart is None:
        raise error(b"The process belongs to another program and cannot be restarted")
    restart(argv[1].lower() == b"restart", max(delay_ms, 0))
    raise error(b"failed to restart the server. Check server logs.")


def debug_pause_cron(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).process.periodic_work_is_paused = parse_int64(argv[2]) not in (0, None)
    return OK


def debug_scripts(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).scripting.scripts_call_any_command = parse_int64(argv[2]) not in (0, None)
    return OK


def debug_stringmatch(ctx: Context, argv: list[bytes]) -> object:
    """Match random patterns with random texts, and check that each text matches itself with all its bytes escaped."""
    random = ctx.server.random
    for _ in range(MATCH_ROUNDS):
        pattern, text = [bytes(random.choices(MATCH_LETTERS, k=random.randrange(12))) for _ in range(2)]
        Glob(pattern).matches(text)
        assert Glob(b"".join([b"\\%c" % byte for byte in text])).matches(text), text
    return Status(b"Apparently Redis did not crash: test passed")


def debug_client_eviction(ctx: Context, argv: list[bytes]) -> object:
    """Show the number of clients and their total memory for each group."""
    engine = engine_of(ctx)
    if engine.clients.memory.limit == 0:
        raise error(b"maxmemory-clients is disabled.")
    totals, counts = [0] * (HIGHEST_GROUP + 1), [0] * (HIGHEST_GROUP + 1)
    for session in engine.clients.sessions.values():
        if not (session.is_replica or session.is_primary or session.no_evict):
            cost = memory_of(session, engine.clients)
            group = min(max(cost.bit_length() - 1, LOWEST_GROUP - 1), HIGHEST_GROUP)
            totals[group] += cost
            counts[group] += 1
    lines = ""
    for group in range(LOWEST_GROUP - 1, HIGHEST_GROUP + 1):
        low = 0 if group < LOWEST_GROUP else 1 << group
        sizes = f"{low:10}+            " if group == HIGHEST_GROUP else f"{low:10} - {(2 << group) - 1:10}"
        lines += f"bucket {sizes}: tot-mem: {totals[group]:10}, clients: {counts[group]}\n"
    return Verbatim(b"txt", lines.encode())


add_subcommand("DIGEST", "Show the fingerprint of all data.", 2, 2, debug_digest)
add_subcommand("DIGEST-VALUE <key> [<key> ...]", "Show the fingerprints of values.", 2, 1 << 20, debug_digest_value)
add_subcommand("ERROR <message>", "Reply with this error.", 3, 3, debug_error)
add_subcommand("DICT-RESIZING <0|1>", "Accepted; tables grow bucket by bucket here.", 3, 3, debug_nothing)
add_subcommand("HTSTATS <db>", "Show how the hash tables of a database are filled.", 3, 3, debug_htstats)
add_subcommand("HTSTATS-KEY <key> [full]", "Show how the table of a value is filled.", 3, 4, debug_htstats_key)
add_subcommand(
    "KEYSIZES-HIST-ASSERT <0|1>", "Accepted; INFO counts the sizes of keys when it is asked.", 3, 3, debug_nothing
)
add_subcommand("LEAK <string>", "Never free the string.", 3, 3, debug_leak)
add_subcommand("LISTPACK <key>", "Log how a listpack is made up.", 3, 3, debug_listpack)
add_subcommand("LOG <message>", "Write a line into the log.", 3, 3, debug_log)
add_subcommand("OBJECT <key> [fast]", "Show how a value is stored; FAST does not serialize it.", 3, 4, debug_object)
add_subcommand("POPULATE <count> [<prefix>] [<size>]", "Make strings named <prefix>:<n>.", 3, 5, debug_populate)
add_subcommand("PROTOCOL <type>", "Reply with a value of a type of the protocol.", 3, 3, debug_protocol)
add_subcommand("QUICKLIST <key> [<0|1>]", "Log how the nodes of a list are made up.", 3, 4, debug_quicklist)
add_subcommand(
    "QUICKLIST-PACKED-THRESHOLD <size>", "From this size on elements stand alone.", 3, 3, debug_packed_threshold
)
add_subcommand("REPLICATE <command> ...", "Send a command to replicas and the log.", 3, 1 << 20, debug_replicate)
add_subcommand("REPLY-COPY-AVOIDANCE <0|1>", "Accepted; replies are copied once.", 3, 3, debug_nothing)
add_subcommand(
    "REPLYBUFFER <option> <value>", "Accepted; reply buffers have no fixed size here.", 3, 1 << 20, debug_reply_buffer
)
add_subcommand("SDSLEN <key>", "Show the length of a key and of its string.", 3, 3, debug_sdslen)
add_subcommand(
    "SET-ALLOW-ACCESS-EXPIRED <0|1>", "Show expired keys instead of deleting them.", 3, 3, debug_allow_expired
)
add_subcommand("SET-ACTIVE-EXPIRE <0|1>", "Turn active expiry off or on.", 3, 3, debug_set_active_expire)
add_subcommand(
    "SET-SKIP-CHECKSUM-VALIDATION <0|1>", "Take payloads and files whose checksum is wrong.", 3, 3, debug_skip_checksums
)
add_subcommand("SLEEP <seconds>", "Stop the server for a time.", 3, 3, debug_sleep)
add_subcommand("ASSERT", "End the process as if an assertion had failed.", 2, 2, crash("An assertion failed"))
add_subcommand("CLIENT-EVICTION", "Show how much memory clients use.", 2, 2, debug_client_eviction)
add_subcommand(
    "CONFIG-REWRITE-FORCE-ALL", "Write the configuration file with all defaults.", 2, 2, debug_write_configuration
)
add_subcommand("CRASH-AND-RECOVER [<milliseconds>]", "Restart without saving.", 2, 3, debug_restart)
add_subcommand("OOM", "End the process as if memory had run out.", 2, 2, crash("Out of memory"))
add_subcommand("PANIC", "End the process as after an unexpected error.", 2, 2, crash("Software failure"))
add_subcommand("PAUSE-CRON <0|1>", "Stop periodic work, such as active expiry.", 3, 3, debug_pause_cron)
add_subcommand("RESTART [<milliseconds>]", "Save the configuration and all data, and restart.", 2, 3, debug_restart)
add_subcommand("SEGFAULT", "End the process as if it had crashed.", 2, 2, crash("Crashed"))
add_subcommand(
    "SET-DISABLE-DENY-SCRIPTS <0|1>", "Let scripts call commands that are not for scripts.", 3, 3, debug_scripts
)
add_subcommand("STRINGMATCH-TEST", "Match random patterns.", 2, 2, debug_stringmatch)
