"""FT.HYBRID: one ranking from a text search and a vector search."""

from __future__ import annotations

import struct

import pytest

from miniredis.testing.memory import MemoryClient
from modules.servers import call, serving

QUERY = struct.pack("2f", 0, 0)


@pytest.fixture
def client() -> MemoryClient:
    _, client = serving()
    call(client, "FT.CREATE i SCHEMA t TEXT n NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
    for number, text in enumerate(["red shoes", "red hat", "blue shoes", "green coat"]):
        client.call(b"HSET", b"d:%d" % number, b"t", text.encode(), b"v", struct.pack("2f", number, 0))
        call(client, f"HSET d:{number} n {number}")
    return client


def ask(client: MemoryClient, *words: str) -> list[bytes]:
    start, *rest = " ".join(words).split("|")
    argv = [
        b"FT.HYBRID",
        b"i",
        b"SEARCH",
        start.strip().encode(),
        b"VSIM",
        b"@v",
        b"$q",
        *" ".join(rest).encode().split(),
    ]
    reply = client.call(*argv, b"PARAMS", b"2", b"q", QUERY)
    assert not reply.startswith(b"-"), reply
    lines = [line for line in reply.split(b"\r\n") if line and line[:1] not in b"*$"]
    return lines[: lines.index(b"+warnings")]


def test_rrf_combines_the_ranks_of_both_searches(client: MemoryClient) -> None:
    found = ask(client, "shoes | KNN 2 K 2")
    assert found[:3] == [b"+total_results", b":3", b"+results"]
    keys = [found[at + 1] for at, word in enumerate(found) if word == b"__key"]
    scores = [float(found[at + 1]) for at, word in enumerate(found) if word == b"__score"]
    assert keys == [b"d:0", b"d:1", b"d:2"]
    assert scores == pytest.approx([2 / 61, 1 / 62, 1 / 62])


def test_combine_linear_adds_scores_and_yields_them_by_name(client: MemoryClient) -> None:
    combined = "COMBINE LINEAR 4 ALPHA 0 BETA 1 YIELD_SCORE_AS both"
    found = ask(client, f"hat | KNN 2 K 1 YIELD_SCORE_AS near {combined} LOAD 2 @t @near LIMIT 0 1")
    assert found[3:] == [b"near", b"1", b"both", b"1", b"t", b"red shoes"]


def test_range_search_with_filter_sortby_and_apply(client: MemoryClient) -> None:
    found = ask(client, "nothing | RANGE 2 RADIUS 100 FILTER @n:[1,3] LOAD 1 @n SORTBY 2 @n DESC APPLY @n*2 AS m")
    assert [found[at + 1] for at, word in enumerate(found) if word == b"m"] == [b"6", b"4", b"2"]


def test_ft_hybrid_errors_name_the_mistake(client: MemoryClient) -> None:
    assert call(client, "FT.HYBRID i FOO x VSIM @v $q") == b"-SEARCH_PARSE_ARGS SEARCH keyword is required\r\n"
    assert call(client, "FT.HYBRID i SEARCH x VSIM @v $q") == b"-SEARCH_PARAM_NOT_FOUND No such parameter `q`\r\n"
    assert call(client, "FT.HYBRID i SEARCH x VSIM @t $q") == b"-SEARCH_SYNTAX Unknown vector field `t`\r\n"
    assert (
        call(client, "FT.HYBRID i SEARCH x VSIM @v $q KNN 2 K 9223372036854775808")
        == b"-SEARCH_PARSE_ARGS Invalid K value\r\n"
    )


def test_explainscore_describes_the_score(client: MemoryClient) -> None:
    found = ask(client, "hat | KNN 2 K 1 EXPLAINSCORE LIMIT 0 1")
    assert found[3] == b"score"
    assert float(found[4]) == pytest.approx(1 / 61)
    texts = [line[1:] for line in found if line.startswith(b"+")]
    assert texts[2:6] == [
        b"final score: 0 [text: no match] + 1 / (constant 60.00 + rank 1) = %.17g" % (1 / 61),
        b"Hybrid score (RRF: window=20, constant=60.00)",
        b"text rank = <no match>",
        b"vector branch (KNN)",
    ]
    linear = ask(client, "hat | RANGE 2 RADIUS 1 COMBINE LINEAR 4 ALPHA 1 BETA 0.5 EXPLAINSCORE")
    for text in (
        b"+vector contribution = 0.5000 * 1.0000 = 0.5000",
        b"+vector branch (RANGE: radius=1.0000)",
        b"+matched within radius = true",
        b"+Text scorer: BM25STD",
    ):
        assert text in linear
    grouped = call(client, "FT.HYBRID i SEARCH x VSIM @v $q EXPLAINSCORE GROUPBY 1 @n")
    assert grouped == b"-SEARCH_PARSE_ARGS EXPLAINSCORE is not supported with GROUPBY\r\n"


def test_withcursor_returns_a_cursor_for_each_search(client: MemoryClient) -> None:
    words = "FT.HYBRID i SEARCH shoes YIELD_SCORE_AS s VSIM @v $q KNN 2 K 3 LOAD 1 @t WITHCURSOR COUNT 1 PARAMS 2 q"
    reply = client.call(*words.encode().split(), QUERY).split(b"\r\n")
    assert reply[1::2][:1] == [b"+SEARCH"]
    search, vsim = reply[2][1:], reply[4][1:]
    first = call(client, f"FT.CURSOR READ i {search.decode()}")
    assert b"red shoes" in first
    assert b"\r\ns\r\n" in first
    assert not first.endswith(b":0\r\n")
    assert b"blue shoes" in call(client, f"FT.CURSOR READ i {search.decode()} COUNT 5")
    nearest = call(client, f"FT.CURSOR READ i {vsim.decode()} COUNT 5")
    assert [nearest.count(text) for text in (b"red shoes", b"red hat", b"blue shoes", b"green coat")] == [1, 1, 1, 0]


def test_ft_profile_shows_both_searches(client: MemoryClient) -> None:
    for resp in (2, 3):
        call(client, f"HELLO {resp}")
        words = "FT.PROFILE i HYBRID QUERY SEARCH shoes VSIM @v $q KNN 2 K 3 PARAMS 2 q"
        reply = client.call(*words.encode().split(), QUERY)
        assert (b"+Profile\r\n" in reply) is (resp == 3)
        order = [reply.index(name) for name in (b"+total_results", b"+Shards", b"+SEARCH", b"+VSIM", b"+Coordinator")]
        assert order == sorted(order)
        assert reply.count(b"+Iterators profile") == 2


def test_options_of_newer_clients_are_accepted_or_refused(client: MemoryClient) -> None:
    assert ask(client, "shoes | KNN 4 K 2 SHARD_K_RATIO 0.5 FILTER 3 @n:[0,5] POLICY ADHOC FORMAT STRING")[1] == b":3"
    assert b"is not supported" in call(client, "FT.HYBRID i SEARCH x VSIM @v $q FORMAT EXPAND")
    assert b"two subqueries" in call(client, "FT.HYBRID i 3 SEARCH x VSIM @v $q")
