"""Every structure counts toward used_memory with about the bytes that it takes, and gives them back."""

import gc
import tracemalloc
from collections.abc import Iterator
from random import Random

import pytest

from config.building import config_with
from miniredis.datatypes.value import Value
from miniredis.modules.api import call_commands
from miniredis.resp.bytework import free_spare_requests
from miniredis.testing.memory import MemoryClient, MemoryServer

COUNT = 150
TEXT = "x" * 60
LONG = "y" * 2000
LIBRARY = "#!lua~name=l{n}\nredis.register_function('f{n}',function()~return~'{text}'~end)"
FILL = "for~n=1,300~do~redis.call('xadd','k','*','a','b')~end"

#: Name -> (commands that run once, commands that run for each {n}, commands that give the memory back).
STRUCTURES = {
    "strings": ("", "SET k{n} {text}", "FLUSHALL"),
    "expiries": ("", "SET k{n} v EX 100", "FLUSHDB"),
    "access records": ("CONFIG SET maxmemory-policy allkeys-lru", "SET k{n} v EX 100", "FLUSHDB"),
    "appended string": ("", "APPEND k {long}", "DEL k"),
    "bitmap": ("", "SETBIT k 1{n}0000 1", "DEL k"),
    "hyperloglogs": ("", "PFADD k{n} a b c", "FLUSHALL"),
    "small lists": ("", "RPUSH k{n} a b", "FLUSHALL"),
    "list": ("", "RPUSH k {n}{long}", "LTRIM k 1 0"),
    "small hashes": ("", "HSET k{n} a {n}", "FLUSHALL"),
    "hash": ("", "HSET k a{n} {text} b{n} {text} c{n} {long}", "UNLINK k"),
    "field expiries": ("", "HSETEX k EX 100 FIELDS 1 f{n} v", "DEL k"),
    "small field expiries": ("", "HSETEX k{n} EX 100 FIELDS 1 f v", "FLUSHALL"),
    "small sets": ("", "SADD k{n} {n} 7", "FLUSHALL"),
    "set": ("", "SADD k a{n}{text} b{n}", "DEL k"),
    "small sorted sets": ("", "ZADD k{n} 1 a", "FLUSHALL"),
    "sorted set": ("", "ZADD k {n} a{n}{text} 1 b{n}", "ZREMRANGEBYRANK k 0 -1"),
    "small streams": ("", "XADD k{n} * a b", "FLUSHALL"),
    "stream": ("", "XADD k * a {long}", "DEL k"),
    "groups": ("XADD k 1 a b", "XGROUP CREATE k g{n} 0", "DEL k"),
    "long names of groups": ("XADD k 1 a b", "XGROUP CREATE k g{n}{long}{long} 0", "DEL k"),
    "consumers": ("XGROUP CREATE k g 0 MKSTREAM", "XGROUP CREATECONSUMER k g c{n}", "DEL k"),
    "consumers that read": ("XGROUP CREATE k g 0 MKSTREAM", "XREADGROUP GROUP g c{n}{long} STREAMS k >", "DEL k"),
    "pending entries": (f"EVAL {FILL} 0|XGROUP CREATE k g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS k >", "DEL k"),
    "producers": ("", "XADD k IDMP p{n} m{n} * a b", "DEL k"),
    "long message IDs": ("", "XADD k IDMP p{n}{long} m{n}{long} * a b", "DEL k"),
    "small arrays": ("", "ARSET k{n} 0 a", "FLUSHALL"),
    "array": ("", "ARSET k 1{n}0 a{n} b{n} c{n} d{n} e{n} f{n} g{n} h{n}", "DEL k"),
    "scattered array": ("", "ARSET k {n}00000 a{n}", "DEL k"),
    "documents": ("", 'JSON.SET k{n} $ {{"a":[1,2.5],"b":"{n}"}}', "FLUSHALL"),
    "document": ("JSON.SET k $ []", 'JSON.ARRAPPEND k $ {{"a":"{n}{text}"}}', "JSON.DEL k"),
    "small series": ("", "TS.ADD k{n} 1 1 LABELS a b", "FLUSHALL"),
    "series": ("TS.CREATE k", "TS.MADD k 1{n}0 1 k 1{n}1 1 k 1{n}2 1 k 1{n}3 1 k 1{n}4 1 k 1{n}5 1", "DEL k"),
    "Bloom filters": ("", "BF.ADD k{n} a", "FLUSHALL"),
    "cuckoo filters": ("", "CF.ADD k{n} a", "FLUSHALL"),
    "count-min sketches": ("", "CMS.INITBYDIM k{n} 10 2", "FLUSHALL"),
    "top-k sketches": ("", "TOPK.RESERVE k{n} 5|TOPK.ADD k{n} a{n} b{n}", "FLUSHALL"),
    "t-digests": ("", "TDIGEST.CREATE k{n} COMPRESSION 10|TDIGEST.ADD k{n} 1 2 3 4 5 6 7 8 9", "FLUSHALL"),
    "vector set": ("", 'VADD k VALUES 2 1 {n} e{n} SETATTR {{"a":"{long}"}} M 4 EF 4', "DEL k"),
    "scripts": ("", "SCRIPT LOAD return~'{n}{text}'", "SCRIPT FLUSH"),
    "functions": ("", f"FUNCTION LOAD {LIBRARY}", "FUNCTION FLUSH"),
    "channels": ("", "SUBSCRIBE c{n}", "UNSUBSCRIBE"),
    "shard channels": ("", "SSUBSCRIBE c{n}{long}", "RESET"),
    "patterns": ("", "PSUBSCRIBE c{n}*", "PUNSUBSCRIBE"),
    "watched keys": ("", "WATCH k{n}", "UNWATCH"),
    "transaction": ("MULTI", "SET k{n} {text}", "DISCARD"),
    "tracked keys": ("CLIENT TRACKING ON", "GET k{n}{text}", "CLIENT TRACKING OFF"),
    "tracked prefixes": ("", "CLIENT TRACKING ON BCAST PREFIX p{n}:", "CLIENT TRACKING OFF"),
}


def limited(limit: bytes = b"1gb") -> tuple[MemoryServer, MemoryClient]:
    server = MemoryServer(config_with(maxmemory=limit, enable_debug_command=b"yes"))
    return server, server.connect()


def run(client: MemoryClient, commands: str, number: int = 0) -> None:
    """Run commands that | separates; ~ stands for a blank within a word."""
    for command in filter(None, commands.format(n=number, text=TEXT, long=LONG).split("|")):
        reply = client.call(*[word.replace("~", " ").encode() for word in command.split(" ")])
        assert not reply.startswith(b"-"), (command, reply)


@pytest.fixture
def tracing() -> Iterator[None]:
    gc.freeze()  # collections then examine only what the test creates
    yield
    tracemalloc.stop()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", STRUCTURES)
@pytest.mark.usefixtures("tracing")
def test_a_structure_counts_with_about_its_size_until_it_is_deleted(name: str) -> None:
    first, each, last = STRUCTURES[name]
    server, client = limited()
    engine = server.engine
    for commands in (first, each, last):  # loads the module and fills caches
        run(client, commands)
    empty = engine.memory.counted()
    assert engine.keyspace.keys_memory() == 0
    run(client, first)
    before = engine.memory.counted()
    tracemalloc.start()
    for number in range(1, COUNT):
        run(client, each, number)
    gc.collect()
    free_spare_requests()  # the decoder keeps some arguments for reuse
    taken, counted = tracemalloc.get_traced_memory()[0], engine.memory.counted() - before
    tracemalloc.stop()
    assert taken / 2 < counted < taken * 3
    assert engine.memory.used() == engine.memory.counted() == before + counted
    run(client, last)
    assert engine.memory.counted() == empty


ADDING = [
    "APPEND k{n} @", "HSET k{n} # @", "HSETEX k{n} EX 100 FIELDS 1 # @", "SADD k{n} #@", "ZADD k{n} 1 #@",
    "RPUSH k{n} @", "LPUSH k{n} @", "XADD k{n} * f @", "ARSET k{n} # @", 'JSON.MERGE k{n} $ {{"#":"@"}}',
]  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize(("items", "least", "most"), [(30, 300, 2000), (150, 100, 900), (5, 1000, 9000)])
@pytest.mark.parametrize("adding", ADDING)
@pytest.mark.usefixtures("tracing")
def test_values_of_varied_length_count_with_their_spare_room(adding: str, items: int, least: int, most: int) -> None:
    (server, client), random = limited(), Random(1)
    run(client, adding.replace("#", "0"))
    before = server.engine.memory.counted()
    tracemalloc.start()
    for item in range(3 * items):
        run(client, adding.replace("#", str(item // 3)).replace("@", "x" * random.randint(least, most)), item % 3 + 1)
    counted = server.engine.memory.counted() - before
    gc.collect()
    taken = tracemalloc.get_traced_memory()[0]
    for key in (b"k1", b"k2", b"k3"):
        server.engine.keyspace.databases[0].remove(key)
    gc.collect()
    assert counted == pytest.approx(taken - tracemalloc.get_traced_memory()[0], rel=0.15)


@pytest.mark.parametrize("name", ["strings", "expiries", "small hashes", "document", "scripts", "tracked keys"])
def test_used_memory_is_the_same_with_and_without_a_limit(name: str) -> None:
    server, client = limited(b"0")
    first, each, _ = STRUCTURES[name]
    run(client, first)
    for number in range(1500 if name == "strings" else 100):
        run(client, each, number)
    without = server.engine.memory.used()
    run(client, "CONFIG SET maxmemory 1gb")
    assert server.engine.memory.used() == pytest.approx(without, rel=0.02)
    run(client, "CONFIG SET maxmemory 0")
    assert server.engine.memory.used() == pytest.approx(without, rel=0.02)


def test_the_index_of_labels_counts_until_its_series_are_deleted() -> None:
    server, client = limited()
    run(client, "SET other value")
    empty = server.engine.memory.counted()
    for number in range(50):
        run(client, "TS.CREATE k{n} LABELS 1~own {n}~{text} common a", number)
    unindexed = empty + server.engine.keyspace.databases[0].table.contents_memory()
    assert server.engine.memory.counted() > unindexed + 50 * 2 * len(TEXT)
    for number in range(50):
        run(client, "TS.ALTER k{n} LABELS common b|DEL k{n}", number)
    assert server.engine.memory.counted() == empty


@pytest.mark.parametrize("command", ["SET k v", f"FUNCTION LOAD {LIBRARY}"])
def test_a_limit_of_one_byte_refuses_the_first_write(command: str) -> None:
    _, client = limited(b"1")
    with pytest.raises(AssertionError, match="-OOM "):
        run(client, command)


class Measured(Value):
    """A value that counts how often it is measured; every hundredth time it fails, as that of a module may."""

    times = 0

    def memory(self) -> int:
        Measured.times += 1
        return 100 // min(Measured.times % 100, 1)


def test_only_values_that_were_used_are_measured_again() -> None:
    server, _ = limited(b"0")
    for number in range(1000):
        server.engine.keyspace.databases[number % 2].put(b"%d" % number, Measured())
    assert server.engine.memory.used() > 1000 * 110
    before = Measured.times
    server.engine.keyspace.databases[1].lookup(b"1")
    server.engine.memory.used()
    assert Measured.times - before == 1


@pytest.mark.parametrize(("seconds", "is_seen"), [(0.001, False), (0.02, True)])
def test_a_peak_between_two_rounds_is_sampled_if_it_lasts(seconds: float, is_seen: bool) -> None:
    server, client = limited(b"0")
    memory = server.engine.memory
    server.engine.timer.sample_with(memory.used)
    client.call(b"SET", b"k", b"x" * 1_000_000)
    server.advance(seconds)
    client.call(b"DEL", b"k")
    memory.end_round()
    assert (memory.last_round_peak > 1_000_000) == is_seen
    memory.end_round()
    assert memory.last_round_peak == memory.counted()


def test_no_sample_is_taken_within_the_command_of_a_module() -> None:
    server, client = limited(b"0")
    samples: list[None] = []
    server.engine.timer.sample_with(lambda: samples.append(None))
    assert call_commands(client.session.context, [[b"INCR", b"k"]]) == [1] and not samples
    client.call(b"PING")
    assert len(samples) == 1


def test_large_values_among_many_keys_count_at_once() -> None:
    server, client = limited(b"0")
    run(client, "SELECT 3|DEBUG POPULATE 12000")
    small = server.engine.memory.used()
    for number in range(20):
        run(client, "SETRANGE large{n} 1000000 x", number)
    assert server.engine.memory.used() - small == pytest.approx(20_000_000, rel=0.02)
    run(client, "SWAPDB 3 4|SELECT 4|DEL large0 large1")
    assert server.engine.memory.used() - small == pytest.approx(18_000_000, rel=0.02)


def test_a_large_value_that_a_client_sends_counts_at_once() -> None:
    server, client = limited(b"0")
    run(client, "DEBUG POPULATE 12000")
    small = server.engine.memory.used()
    client.send(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5000000\r\n")
    client.send(bytes(5_000_000) + b"\r\n")
    assert server.engine.memory.used() - small == pytest.approx(5_000_000, rel=0.02)


@pytest.mark.parametrize(
    ("many", "add", "remove"),
    [
        ("HSET k {n} v", b"HSET k f %b", b"HSET k f %.1b"),
        ("SADD k m{n}", b"SADD k %b", b"SREM k %b"),
        ("ZADD k 1 {n}", b"ZADD k 2 %b", b"ZREM k %b"),
    ],
)
def test_one_large_element_among_many_counts_exactly(many: str, add: bytes, remove: bytes) -> None:
    server, client = limited()
    for number in range(600):
        run(client, many, number)
    before = server.engine.memory.counted()
    client.call(*(add % (b"x" * 1_000_000)).split())
    assert server.engine.memory.counted() - before == pytest.approx(1_000_000, abs=1000)
    client.call(*(remove % (b"x" * 1_000_000)).split())
    assert server.engine.memory.counted() == pytest.approx(before, abs=1000)


@pytest.mark.parametrize(
    ("add", "trim"),
    [(b"RPUSH k %b", "LTRIM k -70 -1"), (b"XADD k * f %b", "XTRIM k MAXLEN 70")],
    ids=["list", "stream"],
)
def test_one_large_element_between_many_blocks_counts_once(add: bytes, trim: str) -> None:
    server, client = limited()
    for size in [5000] * 71 + [10_000_000] + [5000] * 70:
        client.call(*(add % (b"x" * size)).split())
    assert server.engine.memory.counted() == pytest.approx(10_750_000, rel=0.01)
    run(client, trim)
    assert server.engine.memory.counted() < 400_000
