"""Before a pipeline runs, the server prefetches the memory that its look-ups will read."""

from unittest.mock import Mock

import pytest

from miniredis.datatypes.sorted_sets.score_tree import ScoreTree
from miniredis.datatypes.table import Table
from miniredis.keyspace.database import Database
from miniredis.testing.memory import MemoryServer

MEMBERS = [b"member:%d" % number for number in range(10_000)]


@pytest.fixture(scope="module")
def database() -> Database:
    server = MemoryServer()
    client = server.connect()
    client.call(b"SADD", b"set", *MEMBERS)
    client.call(b"HSET", b"hash", *[word for member in MEMBERS for word in (member, b"1")])
    client.call(b"ZADD", b"zset", *[word for member in MEMBERS for word in (b"1", member)])
    client.call(b"MSET", *[word for member in MEMBERS for word in (member, b"1")])
    client.call(b"SADD", b"small", b"member:1")
    client.call(b"HSET", b"few", b"field", b"1")
    client.call(b"ZADD", b"short", b"1", b"member:1")
    client.call(b"RPUSH", b"list", b"member:1")
    return server.engine.keyspace.databases[0]


@pytest.mark.parametrize(
    ("first", "second", "words"),
    [
        (b"GET member:1", b"GET member:2", [1]),
        (b"SET member:1 x", b"SET member:2 x", [1]),
        (b"SET member:1 x", b"PING", [1]),
        (b"SET member:1 x", b"SET member:1 x", []),
        (b"SISMEMBER set member:1", b"SADD set x", [2]),
        (b"HGET hash member:1", b"HSET hash x 1", [2]),
        (b"ZSCORE zset member:1", b"ZSCORE zset x", [2]),
        (b"ZADD zset 1 member:1", b"ZINCRBY zset 1 x", [3]),
        (b"SADD small x", b"SADD small y", []),
        (b"HGET few x", b"HGET few y", []),
        (b"ZSCORE short x", b"ZSCORE short y", []),
        (b"LINDEX list 0", b"LINDEX list 1", []),
        (b"LINDEX missing 0", b"LINDEX missing 1", []),
        (b"FCALL function 1 member:1", b"FCALL function 1 member:2", [3]),
    ],
)
@pytest.mark.interpreted
def test_the_words_that_requests_look_up_are_prefetched(
    database: Database, monkeypatch: pytest.MonkeyPatch, first: bytes, second: bytes, words: list[int]
) -> None:
    """The keys; or, if the requests have the same key, the members of its value, if that is a large table.

    Calls of the same script or function have their first key later.
    """
    fetched: list[int] = []
    for container in (Table, ScoreTree):
        monkeypatch.setattr(container, "fetch", lambda table, requests, word: fetched.append(word))
    database.fetch([first.split(), second.split()])
    assert fetched == words


def test_prefetching_changes_nothing(database: Database) -> None:
    for key in (b"set", b"hash", b"zset", b"small", b"list", b"missing"):
        before = database.table.get(key)
        database.fetch([[b"COMMAND", key, b"member:1"], [b"COMMAND", key, b"x", b"y"], [b"COMMAND", key]])
        database.fetch([[b"COMMAND", key, b"member:1"], [b"COMMAND", key, b"x", b"y"], [b"PING"]])
        assert database.table.get(key) is before


def test_a_tree_of_scores_lets_its_pairs_prefetch_the_members() -> None:
    tree, requests = ScoreTree(), [[b"ZADD", b"zset", b"1", b"member:1"]]
    tree.pairs = Mock(spec=tree.pairs)
    tree.fetch(requests, 3)
    tree.pairs.fetch.assert_called_once_with(requests, 3)
