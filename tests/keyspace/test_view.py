"""A snapshot without a fork has the data of its first moment, whatever commands do between its steps."""

import re
from collections.abc import Iterator
from random import Random

import pytest

from dispatch.extreme_writes import SETUP, Calls
from keyspace.views import Stepped, Words, new_server, run_all
from miniredis.commands.declaration import READONLY, WRITE
from miniredis.dispatch.gates import GATE_SNAPSHOT
from miniredis.formats import large_values
from miniredis.formats.long_strings import STEP_BYTES
from miniredis.formats.rdb_versions import NEWEST_VALKEY_RDB_VERSION, VALKEY_RDB_VERSION
from miniredis.modules.bloom.bloom_filter import BloomFilter
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter
from miniredis.modules.search.ft.commands.suggestion_commands import SuggestionValue
from miniredis.modules.sketches.count_min import CountMinSketch
from miniredis.modules.sketches.digest import Digest
from miniredis.modules.sketches.top_k import TopK
from miniredis.testing.memory import MemoryServer

from oracle import mixed

SIZE = 700
FAR = b"9000000000000"


def numbered(*patterns: bytes, size: int = SIZE) -> Words:
    return [pattern.replace(b"#", b"%d" % number) for number in range(size) for pattern in patterns]


#: For each kind of large value: the commands that create it as the key `k`, and changes; `#` is a random number.
LARGE: dict[str, tuple[list[Words | str], list[str]]] = {
    "hash": (
        [[b"HSET", b"k", *numbered(b"f#", b"value #")], [b"HSET", b"k", b"long", b"ab" * STEP_BYTES]],
        ["HSET k f# new", "HSET k new# x", "HDEL k f# f# f# f#", "HINCRBY k n# 1", "HEXPIRE k 100 FIELDS 1 f#"],
    ),
    "hash with expiry": (
        [[b"HSET", b"k", *numbered(b"f#", b"#")],
         [b"HPEXPIRE", b"k", b"50", b"FIELDS", b"300", *numbered(b"f#")[:300]]],
        ["HGET k f#", "HPERSIST k FIELDS 1 f#", "HPEXPIRE k # FIELDS 1 f#", "HSET k f# new", "HGETDEL k FIELDS 1 f#"],
    ),
    "set": (
        [[b"SADD", b"k", *numbered(b"m#")]],
        ["SADD k new#", "SREM k m# m#", "SPOP k 9", "SMOVE k other m#", "SPEXPIRE k 500 MEMBERS 1 m#"],
    ),
    "set with expiry": (
        [[b"SADD", b"k", *numbered(b"m#")], [b"SPEXPIRE", b"k", b"50", b"MEMBERS", b"300", *numbered(b"m#")[:300]]],
        ["SCARD k", "SREM k m#", "SPEXPIRE k # MEMBERS 1 m#"],
    ),
    "sorted set": (
        [[b"ZADD", b"k", *numbered(b"#", b"m#", b"5", b"tie#")], [b"ZADD", b"k", b"9", b"ab" * STEP_BYTES]],
        ["ZADD k # m#", "ZADD k # new#", "ZINCRBY k -# tie#", "ZREM k m# tie#", "ZPOPMIN k 9", "ZPOPMAX k",
         "ZREMRANGEBYRANK k 100 130", "ZPEXPIRE k 500 MEMBERS 1 m#"],
    ),
    "sorted set with expiry": (
        [[b"ZADD", b"k", *numbered(b"#", b"m#")],
         [b"ZPEXPIRE", b"k", b"50", b"MEMBERS", b"400", *numbered(b"m#")[:400]]],
        ["ZCARD k", "ZADD k # m#", "ZPEXPIRE k # MEMBERS 1 m#"],
    ),
    "list": (
        ["CONFIG SET list-max-listpack-size 40 list-compress-depth 1", [b"RPUSH", b"k", *numbered(b"element-#")],
         [b"RPUSH", b"k", b"ab" * (STEP_BYTES + 5000)]],
        ["LPUSH k #", "RPUSH k #", "LPOP k 9", "RPOP k", "LSET k # new", "LINSERT k AFTER element-# new",
         "LREM k 0 element-#", "LTRIM k 3 -4", "LMOVE k k LEFT RIGHT", "LRANGE k # -1"],
    ),
    "stream": (
        ["CONFIG SET stream-node-max-entries 20", *[f"XADD k {number + 1} f {number}" for number in range(300)],
         "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann COUNT 50 STREAMS k >", "XADD k IDMP p 1 * f v"],
        ["XADD k * f #", "XDEL k #", "XADD k MAXLEN 280 * f v", "XREADGROUP GROUP g bob COUNT 3 STREAMS k >",
         "XACK k g #", "XINFO STREAM k", "XDELEX k DELREF IDS 1 #"],
    ),
    "stream with many pending entries": (
        [*[f"XADD k {number + 1} f v" for number in range(300)], *[f"XGROUP CREATE k g{n} 0" for n in range(7)],
         *[f"XREADGROUP GROUP g{n} ann STREAMS k >" for n in range(7)]],
        ["XACK k g1 #", "XADD k * f v"],
    ),
    "array": ([[b"ARMSET", b"k", *numbered(b"#00", b"element #")]], ["ARSET k #00 new", "ARDEL k #00", "ARINSERT k x"]),
    "string": ([[b"SET", b"k", Random(1).randbytes(5 * STEP_BYTES)]], ["SETRANGE k # x", "APPEND k x"]),
    "bitmap": ([f"SETBIT k {24 * STEP_BYTES + 9} 1"], ["SETBIT k # 1", "BITCOUNT k"]),
    "huge bitmap": ([f"SETBIT k {8 * large_values.MAX_COPIED_BYTES + 9} 1"], ["SETBIT k # 1", "GETBIT k #"]),
    "document": ([[b"JSON.SET", b"k", b"$", b"[%b]" % b",".join(numbered(b'"text #"'))]], ["JSON.SET k $[#] 1"]),
    "filter": (["BF.RESERVE k 0.001 30000"], ["BF.ADD k #", "BF.EXISTS k #"]),
    "vectors": (
        [f"VADD k VALUES 2 {number} 1 e{number} M 4 EF 4 SETATTR \"{'a' * 900}\"" for number in range(80)],
        ["VADD k VALUES 2 # 2 new# M 4", "VREM k e#", "VCARD k"],
    ),
}  # fmt: skip
#: Values that are read in steps, during which their writers wait.
LIVE: dict[str, tuple[list[Words | str], list[str]]] = {
    "long document": (
        [[b"JSON.SET", b"k", b"$", b'{"a":[%b],"b":"%b"}' % (b",".join(numbered(b'{"n":#}')), b"x" * 70_000)],
         *["JSON.GET k $..none"] * 8],  # these unpack it
        ["JSON.SET k $.a[#] 1", "JSON.GET k $.a[#]"],
    ),
    "long packed document": (
        [[b"JSON.SET", b"k", b"$", b'{"a":[%b],"b":"%b"}' % (b",".join(numbered(b'{"n":#}')), b"x" * 270_000)]],
        ["JSON.SET k $.a[#] 1", "JSON.GET k $..none"],
    ),
    "long filter": (["BF.RESERVE k 0.001 30000", "BF.ADD k x"], ["BF.ADD k #", "BF.EXISTS k #"]),
    "cuckoo filter": (["CF.RESERVE k 60000", "CF.ADD k x"], ["CF.ADD k #", "CF.DEL k #"]),
    "count-min sketch": (["CMS.INITBYDIM k 3000 4", "CMS.INCRBY k x 1"], ["CMS.INCRBY k # 1"]),
    "top-k": (["TOPK.RESERVE k 300 2000 3 0.9", "TOPK.ADD k a b"], ["TOPK.ADD k #", "TOPK.LIST k"]),
    "t-digest": (
        ["TDIGEST.CREATE k COMPRESSION 5000", [b"TDIGEST.ADD", b"k", *numbered(b"#", b"#.5")]],
        ["TDIGEST.ADD k #", "TDIGEST.QUANTILE k 0.5"],
    ),
    "suggestions": (
        [*[f"FT.SUGADD k text{number} 1" for number in range(300)], f"FT.SUGADD k a 1 PAYLOAD {'ab' * STEP_BYTES}"],
        ["FT.SUGADD k new# 2", "FT.SUGDEL k text#", "FT.SUGLEN k"],
    ),
    "path hash": (
        [*[f"PHSET k a/{number} FIELDS 1 f v" for number in range(300)],
         [b"PHSET", b"k", b"wide", b"FIELDS", b"701", *numbered(b"f#", b"#"), b"long", b"ab" * STEP_BYTES]],
        ["PHSET k a/# FIELDS 1 f new", "PHSET k wide FIELDS 1 new# v"],
    ),
}  # fmt: skip
LARGE |= LIVE
#: What can happen to any key.
ANY_KEY = ["RENAME k j", "RENAME j k", "MOVE k 1", "SELECT 1", "SELECT 0", "SWAPDB 0 1", "EXPIRE k #", "PERSIST k"]
ANY_KEY += ["BLESS SET k NO-EVICT", "COPY k j"]


def drawn(random: Random, template: str) -> Words:
    return re.sub("#", lambda _: str(random.randrange(SIZE)), template).encode().split()


def assert_no_trace(server: MemoryServer) -> None:
    assert not server.engine.admission.gates & GATE_SNAPSHOT
    assert server.engine.timer.on_call == []
    for database in server.engine.keyspace.databases:
        assert database.table.guards is database.kept.guards is None
    assert server.engine.stats.counters.unexpected_errors == 0


@pytest.fixture(autouse=True)
def _low_limits_for_copying(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if "kind" in request.fixturenames and request.getfixturevalue("kind") in LIVE:
        for value_class in (BloomFilter, CuckooFilter, CountMinSketch, TopK, Digest, SuggestionValue):
            monkeypatch.setattr(value_class, "MAX_COPIED_BYTES", 10_000)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("as_commands", [False, True])
@pytest.mark.parametrize("kind", LIVE)
def test_the_writer_of_a_live_value_waits_for_its_steps(kind: str, as_commands: bool) -> None:
    making, changes = LIVE[kind]
    server = new_server()
    client = server.connect()
    run_all(client, making)
    stepped = Stepped(server, as_commands)
    table = server.engine.keyspace.databases[0].table
    assert stepped.snapshot.view.needs_value(table, b"k")
    assert client.call(*drawn(Random(0), changes[0])) == b""
    while stepped.snapshot.view.needs_value(table, b"k"):
        stepped.step()
    server.advance(0.002)
    assert client.session.waiting is None
    stepped.check()


def test_a_large_path_hash_is_saved_in_the_format_of_valkey() -> None:
    server = new_server()
    run_all(server.connect(), LIVE["path hash"][0])
    Stepped(server, version=NEWEST_VALKEY_RDB_VERSION).check()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("kind", LARGE)
def test_a_large_value_is_saved_as_it_was_while_commands_change_it(kind: str) -> None:
    """Three snapshots at once, each begun after changes; the second client's scripts cannot wait for them."""
    making, changes = LARGE[kind]
    random, server = Random(kind), new_server()
    client, scripts = server.connect(), server.connect()
    run_all(client, [*making, f"PEXPIREAT k {FAR.decode()}"])
    running = [Stepped(server, compress=kind != "huge bitmap")]
    for turn in range(90):
        if turn in (8, 16):
            running.append(Stepped(server, as_commands=turn == 8))
        for each in running:
            each.step(random.randrange(2))
        client.call(*drawn(random, random.choice(changes if turn < 30 or random.random() < 0.7 else ANY_KEY)))
        if turn % 10 == 5:
            scripts.call(b"EVAL", mixed.SCRIPTS[1], b"0", *drawn(random, random.choice(changes)))
        server.advance(0.002)
    for each in running:
        each.check()
    assert_no_trace(server)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("kind", ["hash", "sorted set", "list", "stream", "array", "hash with expiry"])
def test_writers_of_a_large_collection_neither_wait_nor_copy_it(kind: str) -> None:
    making, changes = LARGE[kind]
    server = new_server()
    client = server.connect()
    run_all(client, making)
    stepped = Stepped(server)
    client.call(*drawn(Random(0), changes[0]))
    before = stepped.snapshot.view.held.count
    assert client.call(*drawn(Random(1), changes[1])) != b""
    assert stepped.snapshot.view.held.count - before < 5000
    stepped.check()


@pytest.mark.parametrize("change", ["LPUSH k new", "RPUSH k new", "LPOP k", "RPOP k"])
def test_the_ends_of_a_list_can_change_before_they_are_saved(change: str) -> None:
    server = new_server()
    client = server.connect()
    run_all(client, ["CONFIG SET list-max-listpack-size 40", [b"RPUSH", b"k", *numbered(b"element-#")]])
    run_all(client, ["LREM k 0 element-50"])
    stepped = Stepped(server)
    run_all(client, ["LPOP k 40", change])  # the first block is saved at the first change
    stepped.check()


def test_a_path_hash_is_saved_as_it_was() -> None:
    server = new_server()
    run_all(server.connect(), ["PHSET k a/b FIELDS 1 f old"])
    stepped = Stepped(server)
    run_all(server.connect(), ["PHSET k a/b FIELDS 1 f new"])
    stepped.check()


def test_fields_with_an_expiry_are_saved_in_the_format_of_valkey() -> None:
    server = new_server()
    run_all(server.connect(), LARGE["hash with expiry"][0])
    stepped = Stepped(server, version=VALKEY_RDB_VERSION)
    run_all(server.connect(), ["HPERSIST k FIELDS 1 f1", "HDEL k f2"])
    stepped.check()
    assert stepped.expected.startswith(b"VALKEY")


@pytest.mark.medium_after_first
@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize(
    "making",
    [
        ["ARSET k 0 a"],
        ["HSET k f v", "HEXPIRE k 100 FIELDS 1 f"],
        ["SADD k a", "SEXPIRE k 100 MEMBERS 1 a"],
        ["ZADD k 1 a", "ZEXPIRE k 100 MEMBERS 1 a"],
        ["XADD k IDMP p 1 * f v"],
    ],
)
def test_the_version_of_the_file_fits_a_value_that_is_deleted_before_it_is_seen(
    making: list[str], is_deleted: bool
) -> None:
    server = new_server()
    run_all(server.connect(), making)
    stepped = Stepped(server)
    run_all(server.connect(), ["DEL k"] if is_deleted else [])
    stepped.check()


def test_a_value_that_moves_to_a_flushed_database_is_still_guarded() -> None:
    server = new_server()
    client, mover = server.connect(), server.connect()
    run_all(client, LARGE["huge bitmap"][0])
    stepped = Stepped(server)
    server.engine.keyspace.flush(1)
    source, target = server.engine.keyspace.databases[:2]
    value = source.table.peek(b"k")
    source.remove(b"k")  # as eviction does, without a use of the value
    target.put(b"k", value)
    run_all(mover, ["SELECT 1", [b"EVAL", mixed.SCRIPTS[0], b"0", b"SETBIT", b"k", b"16000000", b"1"]])
    stepped.check()
    assert_no_trace(server)


@pytest.mark.medium
def test_a_large_value_is_saved_before_its_database_has_its_turn() -> None:
    server = new_server()
    client = server.connect()
    run_all(client, [[b"MSET", *numbered(b"key#", b"#")], "SELECT 9", *LARGE["hash"][0], "SET other 1"])
    running = [Stepped(server), Stepped(server, as_commands=True)]
    run_all(client, ["HDEL k f1"])
    for each in running:
        each.check()


def test_buckets_with_more_bytes_than_a_step_are_written_in_several() -> None:
    server = new_server()
    run_all(server.connect(), [[b"MSET", *numbered(b"key#", b"#" + b"x" * 4000, size=400)]])
    Stepped(server).check()


@pytest.mark.medium
def test_a_table_that_shrinks_and_grows_is_read_once() -> None:
    server = new_server()
    client = server.connect()
    run_all(client, [[b"MSET", *numbered(b"key#", b"#", size=3000)]])
    stepped = Stepped(server)
    stepped.step(9)
    run_all(client, [[b"DEL", *numbered(b"key#", size=2990)]])
    stepped.step(3)
    run_all(client, [[b"MSET", *numbered(b"new#", b"#", size=1000)]])
    stepped.check()


def random_commands(server: MemoryServer, random: Random) -> Iterator[Words]:
    """Sequences on the common types, in transactions and scripts too, and calls of every command on data."""
    calls = Calls(random, extreme=0.02)
    for line in (b"TS.ADD x 1 1", b"BF.ADD y a", b"JSON.GET z", b"VCARD z", b"CMS.INFO z", b"FT._LIST"):
        yield line.split()  # imports the built-in modules
    found = [
        each for command in server.engine.commands.every() for each in (command, *(command.subcommands or {}).values())
    ]
    usable = {each.full_name: each for each in found if each.flags & (WRITE | READONLY) and each.subcommands is None}
    names = sorted(
        name for name in usable if not name.startswith((b"flush", b"migrate", b"function", b"_", b"pfdebug"))
    )
    random.shuffle(names)
    for name in names:
        yield calls.draw(name.decode().upper().replace("|", " "), usable[name].syntax)
        yield from (words for words in mixed.sequence(random, 2) if words[0] != b"DEBUG")
        yield drawn(
            random, random.choice(("SET key# new", "DEL key#", "PEXPIRE key# 5", "APPEND key# x", "TALLY.ADD t# 1"))
        )
        if random.random() < 0.004:
            yield random.choice(([b"FLUSHDB"], [b"FLUSHALL"], [b"FUNCTION", b"FLUSH"], [b"DEBUG", b"RELOAD"]))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_snapshots_equal_blocking_saves_under_random_commands_of_all_families(seed: int) -> None:
    """Snapshots begin all the time, so that most commands meet keys that one of them has not read."""
    random, server = Random(seed), new_server()
    client = server.connect()
    making = [*SETUP, *mixed.PRELUDE, [b"MSET", *numbered(b"key#", b"#", size=200)], b"FT.DICTADD words a b".split()]
    running: list[Stepped] = []
    for turn, words in enumerate(random_commands(server, random)):
        if client.session.waiting is not None or words[0] == b"MULTI":
            client = server.connect()  # the blocked one may be served later
        if turn % 150 == 0 and not client.session.queued:
            for each in running:
                each.check()
            for line in making:
                server.connect().call(*line)
            policy = [b"maxmemory-policy", random.choice([b"allkeys-lru", b"allkeys-lfu"])]
            limit = server.engine.memory.used() if random.random() < 0.3 else 0
            server.connect().call(b"CONFIG", b"SET", b"maxmemory", b"%d" % limit, *policy)
            running = [Stepped(server)]
        client.call(*words)
        running[0].step(int(random.random() < 0.1))
        if turn % 10 == 0:
            server.advance(0.003)
            server.engine.active_expiry.run(lambda: True)
            server.engine.delivery.deliver_background(server.connect().session)
    for each in running:
        each.check()
    assert_no_trace(server)


@pytest.mark.parametrize("cause", ["a new policy", "a step of the clock"])
def test_a_stamp_from_the_future_gives_a_valid_frequency(cause: str) -> None:
    server = new_server()
    client = server.connect()
    run_all(client, ["CONFIG SET maxmemory-policy allkeys-lfu", "SADD k a", "SET plain v"])
    if cause == "a step of the clock":
        server.set_wall_ms(server.wall_ms() - 86_400_000)
        assert client.call(b"OBJECT", b"FREQ", b"k") == b":5\r\n"
    snapshot = Stepped(server)
    if cause == "a new policy":
        run_all(client, ["CONFIG SET maxmemory-policy allkeys-lru", "SCARD k"])
    run_all(client, ["SADD k b"])
    snapshot.check()
