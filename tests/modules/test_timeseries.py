"""Time series: samples, aggregation, compaction rules, labels, and the replies of RedisTimeSeries."""

from array import array
from itertools import pairwise
from random import Random
from statistics import fmean
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from miniredis.formats.errors import FormatError
from miniredis.formats.module_items import MODULE_STRING
from miniredis.modules.api import call_commands
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.timeseries import ranges
from miniredis.modules.timeseries.aggregates import bucket_of
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.series import Series
from miniredis.testing.memory import MemoryClient
from modules import released_values
from modules.servers import call, serving

from commands.recording import Recorded, attach_log

TIMESERIES = b"miniredis.modules.timeseries"


@pytest.fixture
def client() -> MemoryClient:
    _, client = serving(TIMESERIES)
    return client


def samples(reply: bytes) -> list[Any]:
    lines = reply.split(b"\r\n")[1:-1]
    return [(int(lines[at + 1][1:]), float(lines[at + 2][1:])) for at in range(0, len(lines), 3)]


def ranged(client: MemoryClient, words: str) -> list[Any]:
    return samples(call(client, f"TS.RANGE {words}"))


@pytest.mark.medium
@settings(max_examples=40, deadline=None)
@given(st.lists(st.tuples(st.integers(0, 200), st.integers(-9, 9)), max_size=60), st.integers(1, 40), st.integers(0, 9))
def test_a_compaction_rule_writes_the_same_as_an_aggregated_range(
    added: list[tuple[int, int]], bucket_ms: int, align_ms: int
):
    _, client = serving(TIMESERIES)
    call(client, "TS.CREATE from DUPLICATE_POLICY last")
    call(client, "TS.CREATE to")
    call(client, f"TS.CREATERULE from to AGGREGATION avg {bucket_ms} {align_ms}")
    held: dict[int, int] = {}
    for time_ms, value in added:
        call(client, f"TS.ADD from {time_ms} {value}")
        held[time_ms] = value
    buckets: dict[int, list[int]] = {}
    for time_ms in sorted(held):
        buckets.setdefault(max(bucket_of(time_ms, bucket_ms, align_ms), 0), []).append(held[time_ms])
    expected = [(begin, pytest.approx(fmean(values))) for begin, values in sorted(buckets.items())]
    align = align_ms % bucket_ms
    assert ranged(client, f"from - + ALIGN {align} AGGREGATION avg {bucket_ms}") == expected
    assert ranged(client, "to - +") == expected[:-1]
    assert ranged(client, "to - + LATEST") == expected


def test_ts_add_adds_samples_and_refuses_duplicates(client: MemoryClient):
    assert call(client, "TS.CREATE t LABELS a 1") == b"+OK\r\n"
    assert call(client, "TS.CREATE t") == b"-ERR TSDB: key already exists\r\n"
    assert call(client, "TS.ADD t 10 1.5") == b":10\r\n"
    assert call(client, "TS.ADD t 5 1") == b":5\r\n"
    assert call(client, "TS.ADD t 5 2").startswith(b"-ERR TSDB: Error at upsert, update is not supported")
    assert ranged(client, "t - +") == [(5, 1.0), (10, 1.5)]
    assert call(client, "TS.GET t") == b"*2\r\n:10\r\n+1.5\r\n"
    assert call(client, "TS.ADD t * 3") == b":1767225600000\r\n"
    assert call(client, "TS.ADD t x 3") == b"-ERR TSDB: invalid timestamp\r\n"
    assert call(client, "TS.ADD t 1 x") == b"-ERR TSDB: invalid value\r\n"
    assert call(client, "TS.MADD t 20 1 none 1 1 t -1 1") == (
        b"*3\r\n:20\r\n-ERR TSDB: the key is not a TSDB key\r\n"
        b"-ERR TSDB: invalid timestamp, must be a nonnegative integer\r\n"
    )
    assert call(client, "TS.MADD t 20 1 none").startswith(b"-ERR wrong number")
    call(client, "SET s v")
    assert call(client, "TS.ADD s 1 1") == b"-ERR TSDB: the key is not a TSDB key\r\n"
    assert call(client, "TS.GET s").startswith(b"-ERR WRONGTYPE")
    assert call(client, "TS.GET none") == b"-ERR TSDB: the key does not exist\r\n"
    assert call(client, "TS.GET t WHAT") == b"-ERR TSDB: wrong 3rd argument\r\n"


@pytest.mark.parametrize(("policy", "value"), [("first", 5), ("last", 3), ("min", 3), ("max", 5), ("sum", 8)])
def test_duplicate_policies_decide_on_a_second_sample(policy: str, value: int, client: MemoryClient):
    call(client, "TS.ADD t 1 5")
    assert call(client, f"TS.ADD t 1 3 ON_DUPLICATE {policy}") == b":1\r\n"
    assert ranged(client, "t - +") == [(1, value)]
    call(client, "TS.ALTER t DUPLICATE_POLICY sum")
    call(client, "TS.ADD t 1 1")
    assert ranged(client, "t - +") == [(1, value + 1)]


def test_the_server_has_a_default_duplicate_policy(client: MemoryClient):
    call(client, "CONFIG SET timeseries.duplicate-policy max")
    call(client, "TS.ADD t 1 5")
    call(client, "TS.ADD t 1 9")
    assert ranged(client, "t - +") == [(1, 9.0)]


def test_ts_incrby_and_decrby_change_the_last_value(client: MemoryClient):
    assert call(client, "TS.INCRBY t 5 TIMESTAMP 10 LABELS a b") == b":10\r\n"
    assert call(client, "TS.INCRBY t 2 TIMESTAMP 10") == b":10\r\n"
    assert call(client, "TS.DECRBY t 3 TIMESTAMP 11") == b":11\r\n"
    assert ranged(client, "t - +") == [(10, 7.0), (11, 4.0)]
    assert b"equal to or higher" in call(client, "TS.DECRBY t 3 TIMESTAMP 9")
    call(client, "TS.ALTER t IGNORE 1000 100 DUPLICATE_POLICY last")
    assert call(client, "TS.INCRBY t 1 TIMESTAMP 12") == b":11\r\n"


def test_ignore_drops_samples_with_small_changes(client: MemoryClient):
    call(client, "TS.CREATE t DUPLICATE_POLICY last IGNORE 10 1")
    assert [call(client, f"TS.ADD t {time} {value}") for time, value in ((1, 5), (5, 5.5), (6, 8), (20, 8))] == [
        b":1\r\n", b":1\r\n", b":6\r\n", b":20\r\n",
    ]  # fmt: skip
    assert call(client, "TS.MADD t 21 8") == b"*1\r\n:20\r\n"


def test_samples_older_than_the_retention_are_deleted(client: MemoryClient):
    call(client, "TS.CREATE t RETENTION 10")
    for time in (1, 5, 12, 20):
        call(client, f"TS.ADD t {time} {time}")
    assert ranged(client, "t - +") == [(12, 12.0), (20, 20.0)]
    assert call(client, "TS.ADD t 3 1") == b"-ERR TSDB: Timestamp is older than retention\r\n"
    call(client, "TS.ALTER t RETENTION 2")
    assert ranged(client, "t - +") == [(20, 20.0)]


def test_a_compaction_rule_uses_the_whole_bucket_despite_the_retention(client: MemoryClient):
    call(client, "TS.CREATE t RETENTION 5")
    call(client, "TS.CREATE sums RETENTION 1000")
    call(client, "TS.CREATERULE t sums AGGREGATION sum 100")
    for time in range(0, 120, 10):
        call(client, f"TS.ADD t {time} 1")
    assert ranged(client, "sums - +") == [(0, 10.0)]
    assert ranged(client, "t - +") == [(110, 1.0)]


def fill_long_bucket(client: MemoryClient, aggregate: str) -> None:
    """`t` has a retention that is shorter than the bucket of its rule; `all` keeps the same samples."""
    for key, retention in (("t", 100), ("all", 0)):
        call(client, f"TS.CREATE {key} RETENTION {retention} DUPLICATE_POLICY last")
        call(client, f"TS.CREATE {key}:out")
        call(client, f"TS.CREATERULE {key} {key}:out AGGREGATION {aggregate} 800")
        call(client, "TS.MADD " + " ".join(f"{key} {at} {(at - 200) ** 2 % 300_000}" for at in range(1, 820, 2)))


def check_late_samples(client: MemoryClient) -> None:
    for sample in ("790 70", "791 50", "792 -4", "794 999999"):
        call(client, f"TS.MADD t {sample} all {sample}")
        assert ranged(client, "t:out - +") == ranged(client, "all:out - +")


@pytest.mark.parametrize("aggregate", ["sum", "avg", "first", "range", "twa"])
def test_a_late_sample_updates_a_finished_bucket_that_is_longer_than_the_retention(client: MemoryClient, aggregate):
    fill_long_bucket(client, aggregate)
    check_late_samples(client)
    call(client, "TS.ADD t 900 1")
    assert client.session.context.db.peek(b"t").blocks.count < 20


@pytest.mark.parametrize("aggregate", ["sum", "count", "min", "max"])
def test_a_late_sample_is_added_to_a_finished_bucket_whose_samples_are_gone(client: MemoryClient, aggregate):
    fill_long_bucket(client, aggregate)
    client.session.context.db.peek(b"t").remove(0, 718)  # as in a file of Redis
    check_late_samples(client)


def test_ts_range_obeys_count_filters_and_aggregation(client: MemoryClient):
    for time in range(10):
        call(client, f"TS.ADD t {time} {time * time}")
    assert ranged(client, "t 3 5") == [(3, 9.0), (4, 16.0), (5, 25.0)]
    assert ranged(client, "t - + COUNT 2") == [(0, 0.0), (1, 1.0)]
    assert samples(call(client, "TS.REVRANGE t - + COUNT 2")) == [(9, 81.0), (8, 64.0)]
    assert ranged(client, "t - + FILTER_BY_TS 2 4 99 FILTER_BY_VALUE 5 100") == [(4, 16.0)]
    assert ranged(client, "t 7 2") == []
    assert ranged(client, "t - + AGGREGATION count 4 BUCKETTIMESTAMP mid") == [(2, 4.0), (6, 4.0), (10, 2.0)]
    assert ranged(client, "t - + COUNT 1 AGGREGATION max 4 BUCKETTIMESTAMP +") == [(4, 9.0)]
    assert samples(call(client, "TS.REVRANGE t - + COUNT 1 AGGREGATION max 4")) == [(8, 81.0)]
    assert ranged(client, "t 1 9 ALIGN start AGGREGATION first 4") == [(1, 1.0), (5, 25.0), (9, 81.0)]
    assert ranged(client, "t 0 9 ALIGN + AGGREGATION last 4")[0] == (0, 0.0)
    assert ranged(client, "t - + FILTER_BY_VALUE 9 16 AGGREGATION sum 100") == [(0, 25.0)]
    assert call(client, "TS.RANGE t - + AGGREGATION min,max 100") == b"*1\r\n*3\r\n:0\r\n+0\r\n+81\r\n"
    assert call(client, "TS.RANGE none - +") == b"-ERR TSDB: the key does not exist\r\n"


AGGREGATED = {
    "avg": 3.0, "sum": 9.0, "min": 1.0, "max": 6.0, "range": 5.0, "count": 3.0, "first": 2.0, "last": 6.0,
    "var.p": 14 / 3, "var.s": 7.0, "std.p": (14 / 3) ** 0.5, "std.s": 7.0**0.5, "twa": 2.5,
}  # fmt: skip


@pytest.mark.parametrize("name", AGGREGATED)
def test_each_aggregator_returns_its_value(name: str, client: MemoryClient):
    for time, value in ((0, 2), (2, 1), (4, 6)):
        call(client, f"TS.ADD t {time} {value}")
    assert ranged(client, f"t - + AGGREGATION {name} 100") == [(0, pytest.approx(AGGREGATED[name]))]


def test_the_time_weighted_average_includes_neighbouring_samples(client: MemoryClient):
    for time, value in ((0, 0), (10, 10), (20, 0)):
        call(client, f"TS.ADD t {time} {value}")
    assert ranged(client, "t - + AGGREGATION twa 10") == [(0, 5.0), (10, 5.0), (20, 0.0)]
    assert ranged(client, "t - + ALIGN 5 AGGREGATION twa 10")[1] == (5, 7.5)
    assert ranged(client, "t 0 0 AGGREGATION var.s 10") == [(0, 0.0)]


@pytest.mark.interpreted
def test_empty_returns_buckets_without_samples(client: MemoryClient, monkeypatch: pytest.MonkeyPatch):
    call(client, "TS.ADD t 5 1")
    call(client, "TS.ADD t 35 2")
    assert ranged(client, "t - + AGGREGATION sum 10 EMPTY") == [(0, 1.0), (10, 0.0), (20, 0.0), (30, 2.0)]
    assert ranged(client, "t - + AGGREGATION last 10 EMPTY") == [(0, 1.0), (10, 1.0), (20, 1.0), (30, 2.0)]
    assert b"+NaN" in call(client, "TS.RANGE t - + AGGREGATION max 10 EMPTY")
    monkeypatch.setattr(ranges, "MAX_BUCKETS", 2)
    assert b"EMPTY would fill more" in call(client, "TS.RANGE t - + AGGREGATION max 10 EMPTY")


def test_ts_del_updates_the_compacted_series(client: MemoryClient):
    call(client, "TS.CREATE t")
    call(client, "TS.CREATE sums")
    call(client, "TS.CREATERULE t sums AGGREGATION sum 10")
    for time in (1, 2, 11, 21, 31):
        call(client, f"TS.ADD t {time} {time}")
    assert ranged(client, "sums - +") == [(0, 3.0), (10, 11.0), (20, 21.0)]
    assert call(client, "TS.DEL t 2 19") == b":2\r\n"
    assert ranged(client, "sums - +") == [(0, 1.0), (20, 21.0)]
    assert call(client, "TS.DEL t 2 19") == b":0\r\n"


def test_ts_createrule_refuses_invalid_rules(client: MemoryClient):
    for key in "abc":
        call(client, f"TS.CREATE {key}")
    assert call(client, "TS.CREATERULE a b AGGREGATION avg 10") == b"+OK\r\n"
    for words, refusal in (
        ("a b AGGREGATION avg 10", b"the destination key already has a src rule"),
        ("b c AGGREGATION avg 10", b"the source key already has a source rule"),
        ("c a AGGREGATION avg 10", b"the destination key already has a dst rule"),
        ("a a AGGREGATION avg 10", b"should be different"),
        ("a c AGGREGATION what 10", b"Unknown aggregation type"),
        ("a c AGGREGATION avg 0", b"must be greater than zero"),
        ("a none AGGREGATION avg 10", b"the key does not exist"),
        ("a c AGGREGATION avg 10 0 0", b"wrong number"),
    ):
        assert refusal in call(client, f"TS.CREATERULE {words}")
    assert b"+rules\r\n*1\r\n*4\r\n$1\r\nb\r\n:10\r\n+AVG\r\n:0\r\n" in call(client, "TS.INFO a")
    assert b"+sourceKey\r\n$1\r\na\r\n" in call(client, "TS.INFO b")
    assert call(client, "TS.DELETERULE a b") == b"+OK\r\n"
    assert call(client, "TS.DELETERULE a b") == b"-ERR TSDB: compaction rule does not exist\r\n"
    call(client, "TS.CREATERULE a b AGGREGATION avg 10")
    call(client, "DEL b")
    assert [call(client, f"TS.ADD a {time} 1") for time in (1, 20)] == [b":1\r\n", b":20\r\n"]
    assert b"+rules\r\n*0\r\n" in call(client, "TS.INFO a")


def test_label_filters_select_series(client: MemoryClient):
    call(client, "TS.ADD a 1 1 LABELS kind x place p")
    call(client, "TS.ADD b 1 5 LABELS kind x place q")
    call(client, "TS.ADD c 2 3 LABELS kind y")
    for words, keys in (
        ("kind=x", ["a", "b"]),
        ("kind=(x,y) place!=p", ["b", "c"]),
        ("kind=(x,y) place=", ["c"]),
        ("kind=(x,y) place!=", ["a", "b"]),
        ("kind=z", []),
    ):
        reply = b"*%d\r\n" % len(keys) + b"".join(b"$1\r\n%s\r\n" % key.encode() for key in keys)
        assert call(client, f"TS.QUERYINDEX {words}") == reply
    assert b"at least one matcher" in call(client, "TS.QUERYINDEX kind!=x")
    assert b"failed parsing labels" in call(client, "TS.QUERYINDEX kind")
    assert call(client, "TS.MGET FILTER kind=y") == b"*1\r\n*3\r\n$1\r\nc\r\n*0\r\n*2\r\n:2\r\n+3\r\n"
    assert call(client, "TS.MGET SELECTED_LABELS place FILTER kind=y") == (
        b"*1\r\n*3\r\n$1\r\nc\r\n*1\r\n*2\r\n$5\r\nplace\r\n$-1\r\n*2\r\n:2\r\n+3\r\n"
    )
    assert call(client, "TS.MRANGE - + WITHLABELS FILTER kind=y") == (
        b"*1\r\n*3\r\n$1\r\nc\r\n*1\r\n*2\r\n$4\r\nkind\r\n$1\r\ny\r\n*1\r\n*2\r\n:2\r\n+3\r\n"
    )
    assert call(client, "TS.MREVRANGE - + COUNT 1 FILTER kind=x GROUPBY kind REDUCE sum") == (
        b"*1\r\n*3\r\n$6\r\nkind=x\r\n*0\r\n*1\r\n*2\r\n:1\r\n+6\r\n"
    )
    assert b"__source__\r\n$3\r\na,b\r\n" in call(
        client, "TS.MRANGE - + WITHLABELS FILTER kind=x GROUPBY kind REDUCE max"
    )
    for words in (
        "- + WITHLABELS SELECTED_LABELS a FILTER kind=x",
        "- + SELECTED_LABELS FILTER kind=x",
        "- + FILTER kind=x GROUPBY kind REDUCE twa",
        "- + COUNT 1 COUNT 2",
        "- + FILTER kind=x GROUPBY kind",
    ):
        assert call(client, f"TS.MRANGE {words}").startswith((b"-ERR TSDB:", b"-ERR wrong number"))


def test_ts_mget_refuses_series_that_a_user_may_not_read():
    server, client = serving(TIMESERIES)
    call(client, "TS.ADD open 1 1 LABELS kind x")
    call(client, "TS.ADD secret 1 1 LABELS kind x")
    call(client, "ACL SETUSER tom on nopass ~open +@timeseries")
    tom = server.connect()
    call(tom, "AUTH tom x")
    assert call(tom, "TS.MGET FILTER kind=x").startswith(b"-NOPERM")
    call(client, "DEL secret")
    assert call(tom, "TS.MGET FILTER kind=x").startswith(b"*1\r\n")


@pytest.mark.parametrize(
    "words",
    [
        "RETENTION", "RETENTION x", "CHUNK_SIZE 50", "CHUNK_SIZE 1", "ENCODING what", "DUPLICATE_POLICY what",
        "IGNORE 1", "IGNORE 1 -1",
    ],
)  # fmt: skip
def test_ts_create_refuses_invalid_options(words: str, client: MemoryClient):
    assert call(client, f"TS.CREATE t {words}").startswith(b"-ERR TSDB:")
    assert client.call(b"TS.CREATE", b"t", b"LABELS", b"", b"x").startswith(b"-ERR TSDB:")
    assert call(client, "EXISTS t") == b":0\r\n"


@pytest.mark.parametrize(
    "words",
    [
        "x +", "- x", "- + COUNT x", "- + ALIGN -", "- + AGGREGATION what 1", "- + AGGREGATION avg 0",
        "- + EMPTY AGGREGATION avg 1",
        "- + FILTER_BY_TS", "- + FILTER_BY_VALUE 1", "- + AGGREGATION avg 1 BUCKETTIMESTAMP x",
        "- + ALIGN x AGGREGATION avg 1", "- + AGGREGATION avg, 1", "- + AGGREGATION avg 1 BUCKETTIMESTAMP x",
    ],
)  # fmt: skip
def test_ts_range_refuses_invalid_arguments(words: str, client: MemoryClient):
    call(client, "TS.ADD t 1 1")
    assert call(client, f"TS.RANGE t {words}").startswith(b"-ERR TSDB:")


def test_ts_info_describes_a_series(client: MemoryClient):
    call(client, "TS.CREATE t RETENTION 99 ENCODING UNCOMPRESSED CHUNK_SIZE 64 DUPLICATE_POLICY min LABELS a b")
    for time in range(10):
        call(client, f"TS.ADD t {time} 1")
    info = call(client, "TS.INFO t DEBUG")
    for part in (
        b"totalSamples\r\n:10\r\n", b"retentionTime\r\n:99\r\n", b"chunkCount\r\n:3\r\n", b"chunkType\r\n+uncompressed",
        b"duplicatePolicy\r\n+min", b"labels\r\n*1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n", b"keySelfName\r\n$1\r\nt\r\n",
    ):  # fmt: skip
        assert part in info
    assert call(client, "TS.INFO none").startswith(b"-ERR TSDB: the key does not exist")


def test_replies_have_resp3_types(client: MemoryClient):
    call(client, "HELLO 3")
    call(client, "TS.ADD t 1 1.5 LABELS a b")
    call(client, "TS.CREATE u")
    call(client, "TS.CREATERULE t u AGGREGATION avg 10")
    assert call(client, "TS.GET u LATEST") == b"*0\r\n"
    call(client, "TS.ADD t 1 1.5 ON_DUPLICATE last")
    call(client, "TS.ADD t 2 1.5")
    call(client, "TS.DEL t 1 1")
    call(client, "TS.ADD t 1 1.5")
    call(client, "TS.DEL t 2 2")
    assert call(client, "TS.GET t") == b"*2\r\n:1\r\n,1.5\r\n"
    assert call(client, "TS.GET u") == b"*0\r\n"
    assert call(client, "TS.GET u LATEST") == b"*2\r\n:0\r\n,1.5\r\n"
    assert call(client, "TS.QUERYINDEX a=b") == b"~1\r\n$1\r\nt\r\n"
    assert call(client, "TS.MGET WITHLABELS FILTER a=b") == (
        b"%1\r\n$1\r\nt\r\n*2\r\n%1\r\n$1\r\na\r\n$1\r\nb\r\n*2\r\n:1\r\n,1.5\r\n"
    )
    assert call(client, "TS.MRANGE - + AGGREGATION max 10 FILTER a=b") == (
        b"%1\r\n$1\r\nt\r\n*3\r\n%0\r\n%1\r\n$11\r\naggregators\r\n*1\r\n$3\r\nmax\r\n*1\r\n*2\r\n:0\r\n,1.5\r\n"
    )
    assert b"$8\r\nreducers\r\n*1\r\n$3\r\nmax\r\n" in call(client, "TS.MRANGE - + FILTER a=b GROUPBY a REDUCE max")
    assert b"+rules\r\n%1\r\n$1\r\nu\r\n*3\r\n:10\r\n+AVG\r\n:0\r\n" in call(client, "TS.INFO t")


def test_replicated_commands_create_the_same_series():
    server, client = serving(TIMESERIES)
    log = attach_log(server, Recorded())
    for words in (
        "TS.CREATE t LABELS a b", "TS.CREATE u", "TS.CREATERULE t u AGGREGATION twa 1000", "TS.ADD t * 1.1",
        "TS.MADD t 5 1 none 1 1 t 5 2", "TS.ADD t 5 9", "TS.INCRBY t 0.1", "TS.ADD new * 5 RETENTION 77",
        "TS.DEL t 5 5",
        "TS.ALTER t RETENTION 123456",
    ):  # fmt: skip
        call(client, words)
        server.advance(3)
    other, reader = serving(TIMESERIES)
    other.advance(1000)
    for argv in log.commands:
        assert not reader.call(*argv).startswith(b"-")
    for key in ("t", "u", "new"):
        assert call(reader, f"DEBUG DIGEST-VALUE {key}") == call(client, f"DEBUG DIGEST-VALUE {key}")


@pytest.mark.parametrize("command", ["TS.DEL t 0 9", "TS.ALTER t RETENTION 5", "TS.CREATERULE t v AGGREGATION sum 5"])
def test_a_dead_rule_ends_in_one_transaction_with_the_command_that_finds_it(command):
    server, client = serving(TIMESERIES)
    for words in ("TS.ADD t 1 1", "TS.CREATE u", "TS.CREATE v", "TS.CREATERULE t u AGGREGATION sum 5", "DEL u"):
        call(client, words)
    log = attach_log(server, Recorded())
    call(client, command)
    assert log.blocks == [[[b"TS.ALTER", b"t"], command.encode().split()]]


def test_a_time_weighted_rule_that_begins_with_its_bucket_is_restored_as_it_was(client: MemoryClient):
    for words in ("TS.ADD from 5 1", "TS.CREATE to", "TS.CREATERULE from to AGGREGATION twa 10", "TS.ADD from 10 2"):
        assert not call(client, words).startswith(b"-")
    dumped = call(client, "DUMP from")
    assert client.call(b"RESTORE", b"from", b"0", dumped.split(b"\r\n", 1)[1][:-2], b"REPLACE") == b"+OK\r\n"
    assert call(client, "DUMP from") == dumped


def test_series_are_saved_and_damaged_ones_are_refused():
    value = Series()
    value.labels = {b"a": b"b"}
    value.rules = [Rule(b"u", b"avg", 10, 0, 0)]
    for time in range(5):
        value.put(time, time, b"block")
    saved = ItemWriter()
    value.save(saved)
    again = ItemWriter()
    Series.load(ItemReader(saved.items), Series.ENCODING).save(again)
    assert again.items == saved.items
    assert value.free_effort() == 1 and value.memory() > 400
    kinds = [kind for kind, _ in saved.items]
    for end in range(len(kinds) - 1):
        with pytest.raises(FormatError):
            Series.load(ItemReader(saved.items[:end]), Series.ENCODING)
    for place, (_, item) in enumerate(saved.items):
        if not isinstance(item, bytes):
            damaged = [*saved.items[:place], (MODULE_STRING, b"text"), *saved.items[place + 1 :]]
            with pytest.raises(FormatError):
                Series.load(ItemReader(damaged), Series.ENCODING)


@pytest.mark.medium
@settings(max_examples=100, deadline=None)
@given(
    st.dictionaries(st.integers(0, 1 << 62) | st.integers(0, 99), st.floats() | st.integers(-3, 3), min_size=1),
    st.sampled_from([48, 64, 4096]),
)
def test_packing_keeps_all_samples(samples: dict[int, float], size: int):
    series = Series()
    series.chunk_bytes = size
    for time in sorted(samples):
        series.put(time, samples[time], b"block")
    saved = ItemWriter()
    series.save(saved)
    blocks = Series.load(ItemReader(saved.items), Series.ENCODING).blocks
    times, values = blocks.between(0, blocks.count)
    assert list(times) == sorted(samples) and values.tobytes() == array("d", map(samples.get, times)).tobytes()
    assert {len(item) for _, item in saved.items if isinstance(item, bytes)} == {0, size}


def test_series_of_miniredis_0_1_can_be_restored(client: MemoryClient):
    assert client.call(b"RESTORE", b"old", b"0", released_values.SERIES) == b"+OK\r\n"
    assert client.call(b"RESTORE", b"last", b"0", released_values.COMPACTED) == b"+OK\r\n"
    assert len(ranged(client, "old - +")) > 2 and len(ranged(client, "last - +")) > 2
    assert b"+labels\r\n*2" in call(client, "TS.INFO old")


def test_ts_nrange_returns_several_series_by_timestamp(client: MemoryClient):
    call(client, "TS.CREATE a")
    call(client, "TS.CREATE b")
    call(client, "TS.MADD a 1 10 a 2 12 b 1 20 b 3 25")
    assert call(client, "TS.NRANGE 2 a b - +") == (
        b"*3\r\n*2\r\n:1\r\n*2\r\n+10\r\n+20\r\n*2\r\n:2\r\n*2\r\n+12\r\n+NaN\r\n*2\r\n:3\r\n*2\r\n+NaN\r\n+25\r\n"
    )
    assert call(client, "TS.NREVRANGE 1 a - + COUNT 1") == b"*1\r\n*2\r\n:2\r\n*1\r\n+12\r\n"
    assert call(client, "TS.NRANGE 2 a b - + AGGREGATION avg,max sum 10") == (
        b"*1\r\n*2\r\n:0\r\n*3\r\n+11\r\n+12\r\n+45\r\n"
    )
    assert b"must be equal to numkeys" in call(client, "TS.NRANGE 2 a b - + AGGREGATION avg 10")
    assert b"must be equal to numkeys" in call(client, "TS.NRANGE 2 a b - + AGGREGATION avg sum max 10")
    assert b"numkeys must be a positive" in call(client, "TS.NRANGE 0 a b - +")
    assert b"wrong number" in call(client, "TS.NRANGE 3 a b - +")
    assert b"does not exist" in call(client, "TS.NRANGE 2 a none - +")


def test_ts_read_blocks_until_samples_arrive():
    server, client = serving()
    other = server.connect()
    call(client, "TS.ADD t 1 1")
    call(client, "TS.ADD t 5 2")
    assert call(client, "TS.READ t -") == b"*2\r\n*2\r\n:1\r\n+1\r\n*2\r\n:5\r\n+2\r\n"
    assert call(client, "TS.READ t 0 MAX_COUNT 1") == b"*1\r\n*2\r\n:1\r\n+1\r\n"
    assert call(client, "TS.READ t +") == b"*1\r\n*2\r\n:5\r\n+2\r\n"
    assert call(client, "TS.READ t $") == b"*0\r\n"
    assert call(client, "TS.READ none - BLOCK 0 1") == b""
    call(other, "TS.ADD none 1 1")
    assert client.received() == b"*1\r\n*2\r\n:1\r\n+1\r\n"
    assert call(client, "TS.READ t $ BLOCK 0 2") == b""
    call(other, "TS.ADD t 6 3")
    assert client.received() == b""
    call(other, "TS.ADD t 7 4")
    assert client.received() == b"*2\r\n*2\r\n:6\r\n+3\r\n*2\r\n:7\r\n+4\r\n"
    assert call(client, "TS.READ t 7 BLOCK 1000 5") == b""
    server.advance(2)
    assert client.received() == b"*1\r\n*2\r\n:7\r\n+4\r\n"
    assert call(client, "TS.READ t $ BLOCK 0 1") == b""
    call(other, "DEL t")
    assert client.received() == b"*0\r\n"
    for words in ("t x", "t -1", "t 0 BLOCK -1 1", "t 0 BLOCK 1 0", "t 0 MAX_COUNT 0", "t 0 BLOCK 0 3 MAX_COUNT 2"):
        assert call(client, f"TS.READ {words}").startswith(b"-TSDB:")
    assert call(client, "TS.READ t 0 BLOCK 1").startswith(b"-ERR wrong number")
    call(client, "MULTI")
    call(client, "TS.READ t 0 BLOCK 0 1")
    assert b"not allowed inside MULTI" in call(client, "EXEC")


def test_ts_querylabels_lists_labels_and_values(client: MemoryClient):
    call(client, "TS.CREATE a LABELS room study kind heat")
    call(client, "TS.CREATE b LABELS room hall")
    assert call(client, "TS.QUERYLABELS LABELS") == b"*2\r\n$4\r\nkind\r\n$4\r\nroom\r\n"
    assert call(client, "TS.QUERYLABELS VALUES room") == b"*2\r\n$4\r\nhall\r\n$5\r\nstudy\r\n"
    assert call(client, "TS.QUERYLABELS VALUES kind FILTER room=hall") == b"*0\r\n"
    for words in ("WHAT", "VALUES", "LABELS FILTER", "LABELS x"):
        assert call(client, f"TS.QUERYLABELS {words}").startswith(b"-ERR")


def test_nan_samples_are_stored_and_left_out_of_averages(client: MemoryClient):
    call(client, "TS.ADD t 1 nan LABELS a b")
    call(client, "TS.MADD t 2 5 t 3 NaN t 15 NaN")
    assert b"+NaN" in call(client, "TS.RANGE t - +")
    assert call(client, "TS.RANGE t - + AGGREGATION avg,countnan,countall 10") == (
        b"*2\r\n*4\r\n:0\r\n+5\r\n+2\r\n+3\r\n*4\r\n:10\r\n+NaN\r\n+1\r\n+1\r\n"
    )
    assert ranged(client, "t - + AGGREGATION avg 10") == [(0, 5.0)]
    assert b"Error at upsert" in call(client, "TS.ADD t 2 nan ON_DUPLICATE max")
    assert b"cannot increment" in call(client, "TS.INCRBY t 1 TIMESTAMP 20")
    assert call(client, "TS.MRANGE 50 60 EXCLUDEEMPTY FILTER a=b") == b"*0\r\n"
    assert b"not allowed with GROUPBY" in call(client, "TS.MRANGE - + EXCLUDEEMPTY FILTER a=b GROUPBY a REDUCE sum")


def test_ts_compaction_policy_creates_rules_for_every_series(client: MemoryClient):
    call(client, "CONFIG SET ts-compaction-policy max:1M:1h;avg:2s:10d:1s;what:1:1;sum:x:1")
    call(client, "TS.ADD t 1 5 LABELS a b")
    call(client, "TS.ADD t 70000 6")
    assert ranged(client, "t_MAX_60000 - +") == [(0, 5.0)]
    assert ranged(client, "t_AVG_2000_1000 - +") == [(0, 5.0)]
    assert b"time_bucket\r\n$5\r\n60000" in call(client, "TS.INFO t_MAX_60000")


def test_ts_info_shows_the_default_duplicate_policy(client: MemoryClient):
    call(client, "TS.CREATE t")
    assert b"duplicatePolicy\r\n+block\r\n" in call(client, "TS.INFO t")


@pytest.mark.medium
@pytest.mark.parametrize("aggregate", ["avg", "first", "twa"])
def test_the_size_of_chunks_changes_no_reply(aggregate: str):
    replies = []
    for size in (256, 48):
        server, client = serving()
        for text in (f"t RETENTION 900 CHUNK_SIZE {size} DUPLICATE_POLICY sum", f"sums CHUNK_SIZE {size}"):
            call(client, "TS.CREATE " + text)
        call(client, f"TS.CREATERULE t sums AGGREGATION {aggregate} 20")
        random = Random(1)
        for step in range(1000):
            time = max(2 * step - random.randrange(1000), 0)
            call(client, f"TS.ADD t {time} {step}")
            if step % 20 == 0:
                call(client, f"TS.DEL t {time} {time + random.randrange(40)}")
            if step % 300 == 0:
                replies.append(call(client, "TS.RANGE t - +"))
        replies += [call(client, text) for text in ("TS.GET t", "TS.RANGE sums - +", "TS.RANGE t - +")]
        call(client, "TS.ALTER t CHUNK_SIZE 64")
        series = server.engine.keyspace.databases[0].lookup(b"t")
        replies.append(series.digest(0))
    assert replies[:8] == replies[8:]
    # No change moves more samples than a chunk has, and late samples do not leave many small chunks.
    sizes = [end - start for start, end in pairwise([*series.blocks.starts, series.blocks.count])]
    assert min(sizes) > 0 and max(sizes) < 40 and 10 < len(sizes) < series.blocks.count / 7


def test_filters_follow_series_that_are_renamed_moved_changed_and_replaced():
    server, client = serving()

    def found(text: str = "kind=cpu") -> list[bytes]:
        return call(client, "TS.QUERYINDEX " + text).split()[2::2]

    for key in "abcdef":
        call(client, f"TS.CREATE {key} LABELS kind cpu host {key}")
    assert len(found()) == 6 and found("host=(a,c,x) kind!=mem") == [b"a", b"c"]
    for text in ("RENAME a z", "MOVE b 1", "TS.ALTER c LABELS kind mem", "SET d x", "MSET e x", "COPY f g", "DEL f"):
        call(client, text)
    assert found() == [b"g", b"z"] and found("kind=mem host=") == [b"c"] and found("host=c") == []
    call(client, "SWAPDB 0 1")
    assert found() == [b"b"]
    call(client, "PEXPIRE b 1")
    server.advance(1)
    assert found() == []
    call(client, "SWAPDB 0 1")
    assert found() == [b"g", b"z"]
    call(client, "FLUSHDB")
    assert found() == [] and call(client, "TS.QUERYLABELS LABELS") == b"*0\r\n"


@pytest.mark.interpreted
def test_only_the_first_filter_examines_all_keys(client: MemoryClient, monkeypatch: pytest.MonkeyPatch):
    call(client, "TS.QUERYINDEX kind=cpu")
    monkeypatch.setattr("miniredis.datatypes.table.Table.items", None)
    call(client, "TS.ADD t 1 1 LABELS kind cpu")
    assert call(client, "TS.QUERYINDEX kind=cpu") == b"*1\r\n$1\r\nt\r\n"


def test_a_module_that_calls_a_range_gets_objects():
    _, client = serving()
    call(client, "TS.ADD t 5 1.5")
    replies = call_commands(client.session.context, [[b"TS.RANGE", b"t", b"-", b"+"], [b"TS.GET", b"t"]])
    assert [[time, value.text] for time, value in (*replies[0], replies[1])] == [[5, b"1.5"], [5, b"1.5"]]


@pytest.mark.parametrize(("resp", "field"), [(2, b"ok"), (3, b"double")])
def test_a_script_reads_the_samples_of_a_range(client: MemoryClient, resp: int, field: bytes):
    call(client, "TS.ADD t 5 1.5 LABELS a b")
    for reading in (b"redis.call('TS.RANGE', 't', '-', '+')[1]", b"redis.call('TS.GET', 't')"):
        script = b"redis.setresp(%d); local s = %s; return s[1] .. ' ' .. s[2].%s" % (resp, reading, field)
        assert client.call(b"EVAL", script, b"0") == b"$5\r\n5 1.5\r\n"


@pytest.mark.parametrize("aggregate", ["sum", "avg", "count", "countall", "max", "range", "first", "last", "var.s"])
def test_a_loaded_rule_takes_late_samples_although_earlier_ones_are_gone(aggregate):
    server, client = serving()
    for key in ("whole", "cut"):
        call(client, f"TS.CREATE {key} RETENTION 10 DUPLICATE_POLICY sum")
        call(client, f"TS.CREATE {key}:day")
        call(client, f"TS.CREATERULE {key} {key}:day AGGREGATION {aggregate} 100")
        call(client, f"TS.MADD {key} 1 -50 {key} 2 90 {key} 50 3")
    series = server.engine.keyspace.databases[0].peek(b"cut")
    [rule] = series.rules
    rule.running = rule.new_running()  # as Redis has it
    rule.running.add_all([1, 2, 50], [-50.0, 90.0, 3.0])
    series.remove(0, 2)
    assert (
        client.call(b"RESTORE", b"cut", b"0", call(client, "DUMP cut").partition(b"\r\n")[2][:-2], b"REPLACE")
        == b"+OK\r\n"
    )
    for key in ("whole", "cut"):
        call(client, f"TS.MADD {key} 55 4 {key} 52 7 {key} 55 100 {key} 101 0")
    assert ranged(client, "cut:day - +") == ranged(client, "whole:day - +") != []


def test_an_old_log_can_replace_the_rule_that_its_rename_had_ended(client):
    client.session.is_replaying = True
    for text in ("TS.CREATE a", "TS.CREATE t", "TS.CREATERULE a t AGGREGATION sum 10", "RENAME a b"):
        call(client, text)
    assert call(client, "TS.CREATERULE b t AGGREGATION max 10") == b"+OK\r\n"
    call(client, "TS.MADD b 1 5 b 2 6 b 11 0")
    assert ranged(client, "t - +") == [(0, 6.0)]
