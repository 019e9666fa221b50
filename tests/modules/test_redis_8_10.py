"""Time series and filters answer as Redis 8.10 where the reference servers are older, and drop no part of a request."""

from pathlib import Path

import pytest

from miniredis.testing.memory import MemoryClient
from modules.servers import call
from persistence.harness import DiskServer


def run(client: MemoryClient, script: str) -> bytes:
    """The reply to the last command."""
    return [call(client, line) for line in script.split(";")][-1]


def test_a_bucket_that_is_open_again_has_no_outdated_aggregate(tmp_path: Path) -> None:
    server = DiskServer(tmp_path, appendonly="yes").load()
    client = server.connect()
    run(client, "TS.CREATE s; TS.CREATE t; TS.CREATERULE s t AGGREGATION sum 100; TS.MADD s 10 4 s 20 5 s 9000 1")
    assert run(client, "TS.DEL s 9000 9000; TS.ADD s 30 7; TS.RANGE t - +") == b"*0\r\n"
    assert call(client, "TS.GET t LATEST") == b"*2\r\n:0\r\n+16\r\n"
    assert DiskServer(tmp_path, appendonly="yes").load().digest() == server.digest()
    assert run(client, "TS.ADD s 130 2; TS.RANGE t - +") == b"*1\r\n*2\r\n:0\r\n+16\r\n"


def test_the_chunk_of_an_empty_series_has_no_times(client: MemoryClient) -> None:
    reply = run(client, "TS.CREATE s; TS.INFO s DEBUG")
    assert b"+startTimestamp\r\n:-1\r\n+endTimestamp\r\n:-1\r\n" in reply
    assert reply.endswith(b"+bytesPerSample\r\n$1\r\n0\r\n")


@pytest.mark.parametrize(
    ("words", "keys"),
    [("q=a=1", b"long"), ("q=a", b"short"), ("q==a", b"short"), ("q=(a=1,b)", b"long"), ("k=v q!=a=1", b"short")],
)
def test_the_value_of_a_label_filter_is_read_to_its_end(client: MemoryClient, words: str, keys: bytes) -> None:
    run(client, "TS.CREATE long LABELS k v q a=1; TS.CREATE short LABELS k v q a")
    assert call(client, f"TS.QUERYINDEX {words}").split()[2::2] == [keys]


@pytest.mark.parametrize("key", ["count", "aggregation", "align", "filter_by_ts"])
def test_the_key_of_a_range_may_be_spelt_like_an_option(client: MemoryClient, key: str) -> None:
    assert run(client, f"TS.ADD {key} 1 2; TS.RANGE {key} 0 9") == b"*1\r\n*2\r\n:1\r\n+2\r\n"


def test_the_key_of_a_cuckoo_filter_may_be_spelt_like_an_option(client: MemoryClient) -> None:
    assert b"+Expansion rate\r\n:1\r\n" in run(client, "CF.RESERVE expansion 64; CF.INFO expansion")


@pytest.mark.parametrize(
    ("script", "refusal"),
    [
        ("TS.CREATE s; TS.RANGE s - + FILTER_BY_TS 1 2o 3", "ERR TSDB: Couldn't parse FILTER_BY_TS"),
        ("TS.CREATE s; TS.RANGE s - + FILTER_BY_TS 1 2.5", "ERR TSDB: Couldn't parse FILTER_BY_TS"),
        (
            "TS.CREATE s; TS.NRANGE 1 s - + AGGREGATION sum min,max 10",
            "ERR TSDB: the number of AGGREGATION arguments must be equal to numkeys",
        ),
        ("BF.RESERVE k 0.01 1073741825", "ERR capacity must be in the range [1, 1073741824]"),
        ("BF.RESERVE k 0.01 10 NONSCALING EXPANSION x", "ERR bad expansion"),
        ("BF.INSERT k ERROR 1 ITEMS a", "Bad error rate"),
        ("BF.INSERT k CAPACITY 0 ITEMS a", "Bad capacity"),
        ("BF.INSERT k CAPACITY 1073741825 ITEMS a", "Bad capacity"),
        ("BF.RESERVE k 0.1 1; BF.LOADCHUNK k 11 0123456789", "ERR invalid chunk - Too big for current filter"),
        ("BF.RESERVE k 0.1 1; BF.LOADCHUNK k 99 0", "ERR invalid offset - no link found"),
        ("CF.RESERVE k 3", "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"),
        ("CF.RESERVE k 1073741825", "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"),
        ("CF.INSERT k CAPACITY 3 ITEMS a", "Capacity must be in the range [cf-bucket-size * 2, 1073741824]"),
        ("CF.RESERVE k 9 BUCKETSIZE 256", "BUCKETSIZE: value must be in the range [1, 255]"),
        ("CF.RESERVE k 9 MAXITERATIONS 0", "MAXITERATIONS: value must be in the range [1, 65535]"),
        ("CF.RESERVE k 9 EXPANSION -1", "EXPANSION: value must be in the range [0, 32768]"),
        ("CF.LOADCHUNK k 1 " + "\0" * 38, "Couldn't create filter!"),
        ("CF.LOADCHUNK k 1 x", "Invalid header"),
    ],
)
def test_errors_have_the_texts_of_redis_8_10(client: MemoryClient, script: str, refusal: str) -> None:
    assert run(client, script) == f"-{refusal}\r\n".encode()


@pytest.mark.parametrize(
    "command",
    [
        "BF.RESERVE k 0.9 10 EXPANSION 0",
        "BF.RESERVE k 0.26 10 NONSCALING EXPANSION 0",
        "BF.RESERVE k 0.5 10 NONSCALING",
        "BF.INSERT k ERROR 0.5 CAPACITY 10 EXPANSION 0 ITEMS a",
    ],
)
def test_a_high_error_rate_is_lowered_and_expansion_0_does_not_scale(tmp_path: Path, command: str) -> None:
    server = DiskServer(tmp_path, appendonly="yes").load()
    client = server.connect()
    assert run(client, f"{command}; BF.DEBUG k").endswith(b"ratio:0.25\r\n")
    assert call(client, "BF.INFO k EXPANSION") == b"*1\r\n$-1\r\n"
    assert DiskServer(tmp_path, appendonly="yes").load().digest() == server.digest()
