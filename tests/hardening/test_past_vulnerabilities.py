"""Classes of past Redis vulnerabilities, each with a test that would show it here; test_tables.py lists them all."""

from collections.abc import Callable, Iterator
from random import Random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from budget import nightly_except
from miniredis.formats.crc64 import crc64
from miniredis.testing.memory import MemoryClient, MemoryServer
from work import assert_lines_at_most, tracing_memory

BIG, SMALL = b"9223372036854775807", b"-9223372036854775808"


@pytest.fixture
def client() -> Iterator[MemoryClient]:
    server = MemoryServer()
    client = server.connect()
    yield client
    assert client.call(b"PING") == b"+PONG\r\n"
    assert server.engine.stats.counters.unexpected_errors == 0


#: Building a server takes longer than an example.
ONE_SERVER = settings(suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])


def fill(client: MemoryClient) -> None:
    """Create a key of each type, with compact and with full encodings."""
    client.call(b"SET", b"string", b"value")
    client.call(b"RPUSH", b"list", b"a", b"b", b"c")
    client.call(b"HSET", b"hash", b"f", b"1", b"g", b"2")
    client.call(b"HSET", b"long", b"f", b"x" * 100, b"g", b"2")
    client.call(b"SADD", b"set", b"a", b"b", b"c")
    client.call(b"SADD", b"ints", b"1", b"2", b"70000", b"5000000000")
    client.call(b"ZADD", b"zset", b"1", b"a", b"2", b"b")
    client.call(b"XADD", b"stream", b"1-1", b"f", b"v")
    client.call(b"XGROUP", b"CREATE", b"stream", b"g", b"0")
    client.call(b"XREADGROUP", b"GROUP", b"g", b"me", b"STREAMS", b"stream", b">")
    client.call(b"PFADD", b"hll", b"a", b"b", b"c")


KEYS = [b"string", b"list", b"hash", b"long", b"set", b"ints", b"zset", b"stream", b"hll"]


@pytest.mark.parametrize(
    ("request_line", "reply"),
    [
        (b"SETRANGE string BIG v", b"-ERR string exceeds maximum allowed size"),
        (b"SETRANGE string 536870911 vv", b"-ERR string exceeds maximum allowed size"),
        (b"SETRANGE string SMALL v", b"-ERR offset is out of range"),
        (b"GETRANGE string SMALL BIG", b"$5\r\nvalue"),
        (b"GETRANGE string BIG SMALL", b"$0\r\n"),
        (b"INCRBY string BIG", b"-ERR value is not an integer"),
        (b"DECRBY n SMALL", b"-ERR decrement would overflow"),
        (b"SETBIT string BIG 1", b"-ERR bit offset is not an integer or out of range"),
        (b"SETBIT string 4294967296 1", b"-ERR bit offset is not an integer or out of range"),
        (b"BITFIELD string SET u8 #BIG 1", b"-ERR bit offset is not an integer or out of range"),
        (b"BITFIELD string GET i64 #67108864", b"-ERR bit offset is not an integer or out of range"),
        (b"BITFIELD string INCRBY i64 0 BIG", b"*1\r\n"),
        (b"BITFIELD string GET u64 0", b"-ERR Invalid bitfield type"),
        (b"BITCOUNT string SMALL BIG", b":"),
        (b"BITPOS string 1 SMALL BIG", b":"),
        (b"LRANGE list SMALL BIG", b"*3\r\n"),
        (b"LTRIM list SMALL BIG", b"+OK"),
        (b"LINDEX list SMALL", b"$-1"),
        (b"LSET list SMALL v", b"-ERR index out of range"),
        (b"LREM list SMALL a", b":1"),
        (b"LPOP list BIG", b"*3\r\n"),
        (b"LPOP list SMALL", b"-ERR value is out of range, must be positive"),
        (b"LPOS list a RANK SMALL", b"-ERR"),
        (b"LPOS list a COUNT BIG MAXLEN BIG", b"*1\r\n"),
        (b"SPOP set BIG", b"*3\r\n"),
        (b"SRANDMEMBER set SMALL", b"-ERR value is out of range"),
        (b"HRANDFIELD hash SMALL", b"-ERR value is out of range"),
        (b"HRANDFIELD hash SMALL WITHVALUES", b"-ERR value is out of range"),
        (b"HRANDFIELD hash -4611686018427387905 WITHVALUES", b"-ERR value is out of range"),
        (b"ZRANDMEMBER zset SMALL", b"-ERR value is out of range"),
        (b"ZRANDMEMBER zset -4611686018427387905 WITHSCORES", b"-ERR value is out of range"),
        (b"ZRANGE zset SMALL BIG", b"*2\r\n"),
        (b"ZRANGEBYSCORE zset -inf inf LIMIT BIG BIG", b"*0\r\n"),
        (b"ZRANGEBYSCORE zset -inf inf LIMIT SMALL SMALL", b"*"),
        (b"ZPOPMIN zset BIG", b"*4\r\n"),
        (b"HINCRBY hash f BIG", b"-ERR increment or decrement would overflow"),
        (b"SORT list ALPHA LIMIT BIG BIG", b"*0\r\n"),
        (b"SORT list ALPHA LIMIT 1 BIG", b"*2\r\n"),
        (b"SORT list ALPHA LIMIT SMALL SMALL", b"*"),
        (b"XADD stream 18446744073709551615-18446744073709551615 f v", b"$41\r\n"),
        (b"XADD stream 18446744073709551616-0 f v", b"-ERR Invalid stream ID"),
        (b"XRANGE stream - + COUNT BIG", b"*1\r\n"),
        (b"XTRIM stream MAXLEN BIG", b":0"),
        (b"XREAD COUNT BIG STREAMS stream 0", b"*1\r\n"),
        (b"XAUTOCLAIM stream g me 0 0 COUNT BIG", b"-ERR COUNT must be > 0"),
        (b"XCLAIM stream g me BIG 1-1", b"*0\r\n"),
        (b"EXPIRE string BIG", b"-ERR invalid expire time in 'expire' command"),
        (b"EXPIRE string SMALL", b"-ERR invalid expire time in 'expire' command"),
        (b"PEXPIRE string BIG", b"-ERR invalid expire time in 'pexpire' command"),
        (b"SET string v EX BIG", b"-ERR invalid expire time in 'set' command"),
        (b"RESTORE other BIG x", b"-ERR"),
        (b"SCAN 0 COUNT BIG", b"*2\r\n"),
        (b"SCAN 18446744073709551615", b"*2\r\n"),
        (b"SINTERCARD BIG set", b"-ERR Number of keys can't be greater than number of args"),
        (b"LMPOP BIG list LEFT", b"-ERR syntax error"),
        (b"ZUNION BIG zset", b"-ERR syntax error"),
        (b"EVAL return BIG", b"-ERR Number of keys can't be greater than number of args"),
        (b"OBJECT FREQ string BIG", b"-ERR"),
    ],
)
def test_extreme_numbers_get_a_reply_and_allocate_little_memory(
    client: MemoryClient, request_line: bytes, reply: bytes
) -> None:
    fill(client)
    argv = [word.replace(b"BIG", BIG).replace(b"SMALL", SMALL) for word in request_line.split()]
    with tracing_memory() as traced:
        assert client.call(*argv).startswith(reply)
        assert traced()[1] < 20_000_000


@settings(ONE_SERVER, max_examples=400)
@given(data=st.data())
@pytest.mark.slow
def test_a_payload_with_flipped_bits_is_an_error_or_a_value(client: MemoryClient, data: st.DataObject) -> None:
    """The checksum is correct, as in a payload that an attacker made."""
    client.call(b"FLUSHALL")
    fill(client)
    key = data.draw(st.sampled_from(KEYS))
    dumped = client.call(b"DUMP", key)
    payload = bytearray(dumped[dumped.index(b"\r\n") + 2 : -2][:-8])
    for _ in range(data.draw(st.integers(1, 3))):
        payload[data.draw(st.integers(0, len(payload) - 3))] ^= 1 << data.draw(st.integers(0, 7))
    whole = bytes(payload) + crc64(bytes(payload)).to_bytes(8, "little")
    reply = client.call(b"RESTORE", b"new", b"0", whole)
    assert reply == b"+OK\r\n" or reply.startswith(b"-ERR")
    for command in (b"DUMP", b"TYPE", b"LLEN", b"HGETALL", b"SMEMBERS", b"PFCOUNT", b"DEL"):
        client.call(command, b"new")
    for words in ([b"ZRANGE", b"new", b"0", b"-1"], [b"XRANGE", b"new", b"-", b"+"], [b"LRANGE", b"new", b"0", b"-1"]):
        client.call(*words)


@pytest.mark.parametrize("count", nightly_except([15, 70], 15))
@pytest.mark.parametrize("size", [0, 12288], ids=["short", "full"])
@pytest.mark.parametrize("encoding", [0, 1, 2])
@pytest.mark.slow
def test_a_forged_hyperloglog_is_an_error_or_counts(client: MemoryClient, encoding: int, size: int, count: int) -> None:
    random = Random(count)
    for registers in [b"", *(random.randbytes(random.randrange(61)) for _ in range(count))]:
        client.call(b"FLUSHALL")
        client.call(b"SET", b"h", b"HYLL" + bytes([encoding]) + bytes(11) + registers.ljust(size, b"\xff"))
        for line in b"PFCOUNT h|PFADD h a b|PFMERGE other h|PFCOUNT h other|PFDEBUG GETREG h|PFDEBUG DECODE h".split(
            b"|"
        ):
            assert client.call(*line.split())[:1] in b":+*$-"


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "pattern", [b"a*" * 30 + b"b", b"*" * 5000, b"[" * 3000, b"\\" * 3000, b"?*" * 1000, b"[^" * 1000]
)
@pytest.mark.interpreted
def test_the_work_of_pattern_matching_is_proportional_to_the_length(pattern: bytes) -> None:
    """The key names are twice as long; a search with unlimited backtracking would not end."""

    def asking(size: int) -> Callable[[], None]:
        client = MemoryServer().connect()
        client.call(b"SET", b"a" * size, b"v")
        client.call(b"SADD", b"s", b"a" * size)
        client.call(b"SET", b"k", b"v")

        def ask() -> None:
            for words in (
                [b"KEYS", pattern],
                [b"SCAN", b"0", b"MATCH", pattern],
                [b"SSCAN", b"s", b"0", b"MATCH", pattern],
                [b"CONFIG", b"GET", pattern],
                [b"PUBSUB", b"CHANNELS", pattern],
                [b"COMMAND", b"LIST", b"FILTERBY", b"PATTERN", pattern],
                [b"ACL", b"SETUSER", b"u", b"~" + pattern],
            ):
                assert client.call(*words)

        return ask

    assert_lines_at_most(8, asking(400), asking(200))


@pytest.mark.medium
def test_empty_requests_get_no_reply_and_use_no_memory(client: MemoryClient) -> None:
    client.send(b"\r\n" * 100_000 + b"*0\r\n" * 100_000 + b"*-1\r\n" * 100_000)
    assert client.received() == b""
    assert client.session.decoder.pending_bytes() == 0


@pytest.mark.parametrize(
    "script",
    [
        b"return redis.error_reply('x\\r\\n+OK\\r\\n')",
        b"return {err='x\\r\\n+OK\\r\\n'}",
        b"return {ok='x\\r\\n-ERR\\r\\n'}",
        b"return redis.status_reply('x\\r\\n$3\\r\\nabc\\r\\n')",
        b"error('x\\r\\n+OK\\r\\n')",
        b"error({err='x\\r\\n+OK\\r\\n'})",
        b"return redis.pcall('x\\r\\n+OK\\r\\n')",
    ],
)
def test_a_script_cannot_inject_a_second_reply(client: MemoryClient, script: bytes) -> None:
    reply = client.call(b"EVAL", script, b"0")
    assert reply.count(b"\r\n") == 1 and reply.endswith(b"\r\n")
    assert reply.count(b"\n") == 1


@pytest.mark.parametrize("word", [b"x\r\n+OK", b"\n", b"\x00\r\n"])
def test_a_request_cannot_inject_a_second_reply(client: MemoryClient, word: bytes) -> None:
    for words in ([word], [word, b"k"], [b"GET", word, word], [b"CONFIG", word], [b"ACL", b"SETUSER", b"u", word],
                  [b"OBJECT", word], [b"HELLO", word], [b"AUTH", word, word], [b"SORT", b"k", word]):  # fmt: skip
        reply = client.call(*words)
        assert reply.startswith(b"-")
        assert reply.count(b"\n") == 1, reply


@settings(ONE_SERVER, max_examples=300)
@given(words=st.lists(st.text("()+-@~%&#<>!ab|:* \\[]?RWon", min_size=1, max_size=12), min_size=1, max_size=5))
@pytest.mark.slow
def test_any_acl_rule_is_accepted_or_refused(client: MemoryClient, words: list[str]) -> None:
    client.call(b"ACL", b"DELUSER", b"u")
    reply = client.call(b"ACL", b"SETUSER", b"u", *(word.encode() for word in words))
    assert reply == b"+OK\r\n" or reply.startswith(b"-ERR")
    assert client.call(b"ACL", b"LIST")[:1] == b"*"
