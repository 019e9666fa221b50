"""No extreme value causes an internal error, in a request or in restored data, and the count of memory stays right.

Requests are generated from the syntax that each command declares.  Search and vector sets have tests of their own.
"""

from collections.abc import Iterator
from math import inf, nan
from random import Random

import pytest

from keyspace.counting import counted_anew
from miniredis.commands.declaration import Command
from miniredis.commands.syntax import Argument, parse_syntax
from miniredis.formats.crc64 import crc64
from miniredis.formats.module_items import MODULE_DOUBLE, MODULE_UNSIGNED
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.modules.items import Item, ItemWriter
from miniredis.modules.sketches.digest import Digest
from miniredis.modules.sketches.top_k import Chance, TopK
from miniredis.modules.values import ModuleValue
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.command_examples import ON_KEYS, shipped_commands, words_of
from modules.servers import call, serving

#: Start of a command's name -> its key, and the commands that create it.  The first that fits is used.
DATA = {
    "json.": ("json", 'JSON.SET @ $ {"a":[1,2.5,"x",{"a":true}],"n":1e308,"i":9223372036854775807,"s":"x","b":true}'),
    "ts.": ("ts", "TS.ADD @ 1 1e308 CHUNK_SIZE 48 LABELS area X|DEL X:sums|TS.CREATE X:sums|"
            "TS.CREATERULE @ X:sums AGGREGATION twa 10|TS.ADD @ 12 2"),
    "bf.": ("bf", "BF.RESERVE @ 0.1 2|BF.MADD @ a c d e"),
    "cf.": ("cf", "CF.RESERVE @ 4|CF.INSERT @ ITEMS a a a a a a c d"),
    "cms.": ("cms", "CMS.INITBYDIM @ 8 2|CMS.INCRBY @ a 4294967295"),
    "topk.": ("topk", "TOPK.RESERVE @ 2 1 2 0.9|TOPK.ADD @ a b c"),
    "tdigest.": ("td", "TDIGEST.CREATE @ COMPRESSION 2|TDIGEST.ADD @ -1e308 1 2 2 3 4 5 6 7 8 1e308"),
    "x": ("stream", "XADD @ 1 a 1|XADD @ IDMP a a * a 2|XGROUP CREATE @ a 0|XREADGROUP GROUP a a COUNT 1 STREAMS @ >"),
    "h": ("hash", "HSET @ a 1 1 1e308 0 9223372036854775807|HEXPIRE @ 100 FIELDS 1 a"),
    "z": ("zset", "ZADD @ 1 a inf 1 -inf 0"),
    "bz": ("zset", ""),
    "geo": ("geo", "GEOADD @ 180 85 a -180 -85 1"),
    "ar": ("array", "ARSET @ 0 1 a 1e308|ARSET @ 18446744073709551614 a"),
    "pf": ("hll", "PFADD @ a"),
    "l": ("list", "RPUSH @ a 1 0"),
    "r": ("list", ""),
    "bl": ("list", ""),
    "s": ("set", "SADD @ a 1 0"),
    "": ("string", "SET @ 9223372036854775807"),
}  # fmt: skip
KEYS = [b"X:" + key.encode() for key, _ in DATA.values()] + [b"X:new", b"X:sums"]
#: Commands that change the server or the connection, or that reach files and other servers.
LEFT_OUT = (
    "shutdown debug replicaof slaveof psync sync migrate monitor failover bgsave save bgrewriteaof backup config module"
    " cluster replconf acl|setuser acl|deluser acl|load acl|save client|pause client|reply client|kill"
)
EDGES = (7, 8, 15, 16, 31, 32, 53, 62, 63, 64)
USUAL = [b"0", b"1", b"1", b"2", b"a", b"0.5", b"10"]
EXTREME = [b"%d" % (sign * (1 << bits) + step) for bits in EDGES for sign in (1, -1) for step in (-1, 0)]
EXTREME += [
    b"-1",
    b"",
    b"nan",
    b"inf",
    b"-inf",
    b"1e308",
    b"-1e308",
    b"5e-324",
    b"1e-300",
    b"-0",
    b"0.9999999999999999",
]
EXTREME += [b"9" * 5000, b"1e999", b"\xff\0\r\n", b"-", b"+", b"*", b"(1", b"[a", b"18446744073709551615-*", b"u63"]
NESTED = [
    b"[" * 5000, b"[" * 127 + b"]" * 127, b'{"a":' * 126 + b"1" + b"}" * 126, b"(" * 5000 + b"a" + b")" * 5000,
    b"*a" * 3000, b'"\\ud800"', b"$" + b"[?(@" * 200 + b")]" * 200, b"$" + b".a" * 5000, b"$.a" + b"+1" * 5000,
    b"$[?" + b"!" * 5000 + b"@]", b"$..[?@=~'" + b"(" * 3000 + b"']", b"$..[?@=~'a" + b"{9}" * 500 + b"']",
    b"return " + b"{" * 5000, b"local t={} t[1]=t return t", b"$.a[" + b"9" * 5000 + b"]",
]  # fmt: skip
#: Part of the name of an argument -> usual values for it.
BY_NAME = {
    "path": [b"$", b".", b"$..*", b"$.a", b".a", b"$.n", b"$.i", b"$.s", b"$.a[-1]", b"$.a[3].a", b"$.n*$.i"],
    "filter": [b"area=X"],
    "aggregat": [b"avg", b"twa", b"std.s", b"var.p", b"sum", b"range", b"count"],
    "reducer": [b"avg", b"std.s", b"sum"],
    "policy": [b"sum", b"last"],
    "group": [b"a"],
    "encoding": [b"i64", b"u8"],
}


def filled() -> tuple[MemoryServer, MemoryClient]:
    server, client = serving(b"miniredis.modules.ratelimit", maxmemory=b"10gb", proto_max_bulk_len=b"1mb")
    call(client, "CONFIG SET bf.max-filter-bytes 100000")
    fill(client)
    return server, client


def fill(client: MemoryClient) -> None:
    """Create the keys that are missing."""
    for key, commands in DATA.values():
        if not client.session.context.db.exists(b"X:" + key.encode()):
            for text in filter(None, commands.replace("@", "X:" + key).split("|")):
                assert not call(client, text).startswith(b"-"), text


def words_for(arguments: list[Argument], key: bytes, random: Random) -> Iterator[bytes]:
    """Arguments that fit the syntax, some of them extreme."""
    for argument in arguments:
        if argument.optional and random.random() < 0.6:
            continue
        for repetition in range(2 if argument.multiple and random.random() < 0.2 else 1):
            if argument.token and (not repetition or argument.repeats_token):
                yield argument.token.encode()
            if argument.parts:
                parts = [random.choice(argument.parts)] if argument.kind == "oneof" else argument.parts
                yield from words_for(parts, key, random)
            elif argument.kind == "key":
                yield key if random.random() < 0.7 else random.choice([b"X:new", random.choice(KEYS)])
            elif argument.kind != "pure-token":
                yield value_for(argument, random)


def value_for(argument: Argument, random: Random) -> bytes:
    chance = random.random()
    if chance < 0.3:
        return random.choice(EXTREME if chance < 0.25 else NESTED)
    if argument.name.startswith("num"):
        return b"1"
    return random.choice(next((values for part, values in BY_NAME.items() if part in argument.name), USUAL))


def walked_commands(server: MemoryServer) -> list[Command]:
    core = [command for command in server.engine.commands if command.code and not command.module]
    of_modules = [
        command for command in shipped_commands() if not command.full_name.startswith((b"ft.", b"_ft.", b"v"))
    ]
    left_out = set(LEFT_OUT.encode().split())
    return [each for each in core + of_modules if not {each.full_name, each.full_name.split(b"|")[0]} & left_out]


def takes_long(argv: list[bytes]) -> bool:
    """Whether the request asks for a huge reply or sketch, which is no fault."""
    is_sized = b"rand" in argv[0] or argv[0] in (b"cms.initbydim", b"topk.reserve", b"topk.incrby")
    return is_sized and any(word.lstrip(b"-").isdigit() and len(word) > 3 for word in argv)


def run_alone(server: MemoryServer, argv: list[bytes], resp: int) -> None:
    client = server.connect()
    client.session.context.resp = resp
    client.call(*argv)
    client.disconnect()
    assert not server.engine.stats.counters.unexpected_errors, ([word[:40] for word in argv], server.logged[-1][1])


def walk_commands(seed: int, rounds: int) -> None:
    random = Random(seed)
    server, client = filled()
    keyspace = server.engine.keyspace
    for command in walked_commands(server):
        name = command.full_name.decode()
        key = b"X:" + next(key for start, (key, _) in DATA.items() if name.startswith(start)).encode()
        arguments = parse_syntax(command.syntax)
        dirty = keyspace.effects.dirty
        for _ in range(rounds):
            own = key if name[0] not in "srl" or random.random() < 0.7 else b"X:string"
            argv = [*command.full_name.split(b"|"), *words_for(arguments, own, random)]
            if not takes_long(argv):
                run_alone(server, argv, random.choice((2, 3)))
            if keyspace.databases[0].exists(b"X:new"):
                assert_restorable(client, b"X:new", argv)
                call(client, "DEL X:new")
        if keyspace.effects.dirty != dirty:
            server.engine.memory.counted()
            assert keyspace.keys_memory() == sum(counted_anew(database) for database in keyspace.databases), name
            for each in (key, b"X:string"):
                assert_restorable(client, each, name)
            client.call(b"DEL", key, b"X:string")
            fill(client)
    assert server.engine.clients.memory.total == client.session.counted_bytes


def dumped(client: MemoryClient, key: bytes) -> bytes:
    reply = client.call(b"DUMP", key)
    assert reply.startswith(b"$"), (key, client._server.logged[-1:])
    return reply.split(b"\r\n", 1)[1][:-2]


def assert_restorable(client: MemoryClient, key: bytes, why: object) -> None:
    if payload := dumped(client, key):
        assert client.call(b"RESTORE", key, b"0", payload, b"REPLACE") == b"+OK\r\n", (key, why)


@pytest.mark.medium
def test_no_command_fails_on_extreme_arguments_or_leaves_its_memory_uncounted() -> None:
    walk_commands(seed=1, rounds=6)


def payload_with(payload: bytes, items: list[tuple[int, Item]]) -> bytes:
    """The payload of a module's value with other items."""
    writer, sink = ItemWriter(), RdbSink()
    writer.items = items
    writer.write(sink)
    body = payload[:10] + sink.take() + payload[-10:-8]  # the type and its ID; the version
    return body + crc64(body).to_bytes(8, "little")


def saved_items(client: MemoryClient, key: bytes) -> list[tuple[int, Item]]:
    value, writer = client.session.context.db.peek(key), ItemWriter()
    assert isinstance(value, ModuleValue)
    value.save(writer)
    return writer.items


@pytest.mark.medium
@pytest.mark.parametrize("start", ["ts.", "bf.", "cf.", "cms.", "topk.", "tdigest."])
def test_a_restored_value_with_an_extreme_number_is_refused_or_works(start: str) -> None:
    server, client = filled()
    key = b"X:" + DATA[start][0].encode()
    payload, items = dumped(client, key), saved_items(client, key)
    assert payload_with(payload, items) == payload
    uses = [words_of(text.replace("pub:", "X:"), "X") for text in ON_KEYS if text.lower().startswith(start)]
    uses = [argv for argv in uses if key in argv and b"RESET" not in argv[0]] + [[b"COPY", key, b"twin", b"REPLACE"]]
    extremes: dict[int, list[Item]] = {
        MODULE_UNSIGNED: [0, (1 << 31) - 1, (1 << 64) - 1],
        MODULE_DOUBLE: [0.0, -1.0, 5e-324, 1e308, inf, nan],
    }
    for place, (kind, _) in enumerate(items):
        for number in extremes.get(kind, []):
            changed = payload_with(payload, [*items[:place], (kind, number), *items[place + 1 :]])
            if client.call(b"RESTORE", key, b"0", changed, b"REPLACE") == b"+OK\r\n":
                for argv in uses:
                    client.call(*argv)
                    assert not server.engine.stats.counters.unexpected_errors, (
                        place,
                        number,
                        argv,
                        server.logged[-1][1],
                    )
                    if start != "ts." or argv is uses[-1]:  # a series has no counter that a later command could undo
                        assert client.call(b"DUMP", key).startswith(b"$"), (place, number, argv)
    assert not server.engine.stats.counters.unexpected_errors


@pytest.mark.parametrize(("place", "number"), [(5, 0), (5, 65536), (6, 32769)])
def test_restore_refuses_a_cuckoo_filter_with_settings_that_cf_reserve_refuses(place: int, number: int) -> None:
    _, client = filled()
    items = saved_items(client, b"X:cf")
    items[place] = (MODULE_UNSIGNED, number)
    changed = payload_with(dumped(client, b"X:cf"), items)
    assert client.call(b"RESTORE", b"new", b"0", changed) == b"-ERR Bad data format\r\n"


def test_a_t_digest_that_doubles_with_each_merge_stays_restorable_until_it_is_refused() -> None:
    _, client = filled()
    replies = [call(client, "TDIGEST.MERGE X:td 1 X:td") + call(client, "TDIGEST.ADD X:td 3") for _ in range(64)]
    assert replies[-1].startswith(b"-ERR T-Digest: overflow detected")
    assert_restorable(client, b"X:td", "weights above 2 ** 53")


@pytest.mark.interpreted
def test_a_t_digest_sorts_many_equal_values_without_quadratic_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.modules.sketches.digest._quicksort", None)
    digest = Digest(1 << 20)
    for weight in range(1, 2000):
        digest.add(1.0, weight)
    assert digest.quantiles([0.5]) == [1.0] and digest.memory() < digest.shown_memory()


def test_a_bloom_filter_with_any_expansion_is_refused_or_can_be_saved() -> None:
    _, client = filled()
    assert call(client, "BF.INSERT new EXPANSION -1 ITEMS a") == b"-Bad expansion\r\n"
    call(client, f"BF.INSERT new EXPANSION {1 << 40} ITEMS a")
    assert call(client, "COPY new twin") == b":1\r\n"


def test_top_k_draws_no_numbers_for_a_counter_that_cannot_decay() -> None:
    sketch, chance, drawing = TopK(1, 1, 1, 0.9), Chance(7), Chance(7)
    sketch.add(b"a", 1000, chance)
    sketch.add(b"b", 10**12, chance)
    assert sketch.entries() == [(b"a", 1000)]
    skipping = Chance(7)
    skipping.skip(2)
    assert skipping.draw() == [drawing.draw() for _ in range(3)][-1]
