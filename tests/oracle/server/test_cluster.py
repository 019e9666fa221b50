"""A cluster node compared with a real one: the same requests give the same replies and errors.

Each node is alone and serves all slots.  Node ids, ports and times differ and are masked.
"""

import re

import pytest

from cluster.harness import alone, quick_config
from oracle.servers import free_port, redis_server, until, valkey_server

MASKS = (
    (re.compile(rb"\$\d+\r\n([0-9a-f]{40} )"), rb"$<length>\r\n\1"),
    (re.compile(rb"[0-9a-f]{40}"), b"<id>"),
    (re.compile(rb":\d+@\d+"), b":<ports>"),
    (re.compile(rb":\d{4,5}\r\n"), b":<port>\r\n"),
)

#: Both servers run these in order; each request sees the changes of those before it.
REQUESTS = """
CLUSTER
CLUSTER FOO
CLUSTER KEYSLOT
CLUSTER KEYSLOT foo
CLUSTER KEYSLOT {user}.name
CLUSTER COUNTKEYSINSLOT x
CLUSTER COUNTKEYSINSLOT 16384
CLUSTER GETKEYSINSLOT 1 -1
CLUSTER GETKEYSINSLOT 1 x
CLUSTER ADDSLOTS 1
CLUSTER ADDSLOTS x
CLUSTER ADDSLOTS 16384
CLUSTER ADDSLOTS -1
CLUSTER ADDSLOTSRANGE 3
CLUSTER ADDSLOTSRANGE 5 3
CLUSTER ADDSLOTSRANGE 5 6 7
CLUSTER DELSLOTS 1 1
CLUSTER DELSLOTS 1
CLUSTER DELSLOTS 1
CLUSTER ADDSLOTS 1 1
CLUSTER ADDSLOTS 1
CLUSTER DELSLOTSRANGE 4 8
CLUSTER DELSLOTSRANGE 4 8
CLUSTER ADDSLOTSRANGE 4 8
CLUSTER SETSLOT 1 FOO
CLUSTER SETSLOT x STABLE
CLUSTER SETSLOT 1 STABLE
CLUSTER SETSLOT 1 STABLE x
CLUSTER SETSLOT 1 IMPORTING nobody
CLUSTER SETSLOT 1 MIGRATING nobody
CLUSTER SETSLOT 1 NODE nobody
CLUSTER SET-CONFIG-EPOCH -1
CLUSTER SET-CONFIG-EPOCH x
CLUSTER SET-CONFIG-EPOCH 7
CLUSTER SET-CONFIG-EPOCH 8
CLUSTER BUMPEPOCH
CLUSTER REPLICATE nobody
CLUSTER REPLICAS nobody
CLUSTER SLAVES nobody
CLUSTER FAILOVER
CLUSTER FAILOVER x
CLUSTER FAILOVER FORCE x
CLUSTER RESET x
CLUSTER RESET HARD SOFT
CLUSTER FORGET nobody
CLUSTER MEET x 1
CLUSTER MEET 127.0.0.1 x
CLUSTER MEET 127.0.0.1 99999
CLUSTER MEET 127.0.0.1 1 x
CLUSTER MEET 127.0.0.1
CLUSTER COUNT-FAILURE-REPORTS nobody
CLUSTER SAVECONFIG
CLUSTER NODES x
CLUSTER INFO x
CLUSTER LINKS
CLUSTER SLOTS
CLUSTER NODES
SET foo bar
GET foo
SELECT 0
SELECT 1
MOVE foo 1
SWAPDB 0 1
COPY foo {foo}2 DB 1
COPY foo {foo}2
MGET foo a
MSET foo 1 {foo}2 2
CLUSTER COUNTKEYSINSLOT 12182
DEL foo {foo}2
ASKING
READONLY
READWRITE
GET foo
MULTI
SET a 1
SET b 1
EXEC
EXEC
SUNSUBSCRIBE
SPUBLISH foo m
CLUSTER FLUSHSLOTS
GET foo
PING
CLUSTER SLOTS
CLUSTER SHARDS x
""".strip().splitlines()

#: Scripts and transactions, as lists of words.
SCRIPTS: tuple[tuple[str, ...], ...] = (
    ("EVAL", "return redis.call('SET', KEYS[1], 'v')", "1", "foo"),
    ("EVAL", "return redis.call('GET', KEYS[1])", "1", "foo"),
    ("EVAL", "return 1", "2", "foo", "a"),
    ("EVAL", "return redis.call('MGET', 'foo', 'a')", "0"),
    ("EVAL", "return redis.call('GET', 'foo')", "0"),
    ("EVAL", "return redis.call('GET', 'a')", "1", "foo"),
    ("EVAL", "redis.call('GET', 'a') return redis.call('GET', 'foo')", "0"),
    ("EVAL", "#!lua\nredis.call('GET', 'a') return redis.call('GET', 'foo')", "0"),
    ("EVAL", "#!lua\nredis.call('GET', 'a') return redis.call('GET', 'foo')", "1", "a"),
    ("EVAL", "#!lua flags=allow-cross-slot-keys\nredis.call('GET', 'a') return redis.call('GET', 'foo')", "0"),
    ("EVAL", "#!lua flags=no-cluster\nreturn 1", "0"),
    ("DEL", "foo"),
    ("WATCH", "foo"),
    ("WATCH", "foo", "a"),
    ("MULTI",),
    ("SET", "foo", "1"),
    ("GET", "{foo}2"),
    ("EXEC",),
    ("MULTI",),
    ("MGET", "foo", "a"),
    ("EXEC",),
    ("DEL", "foo"),
    ("CLUSTER", "DELSLOTS", "15495"),
    ("EVAL", "return redis.call('GET', 'a')", "0"),
    ("EVAL", "return redis.call('SET', 'a', 1)", "0"),
    ("EVAL", "return 1", "1", "a"),
)

#: Requests that only Valkey knows.
VALKEY_REQUESTS = """
CLUSTER SLOT-STATS SLOTSRANGE 0 2
CLUSTER SLOT-STATS SLOTSRANGE 2 1
CLUSTER SLOT-STATS SLOTSRANGE x 1
CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT 2
CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT 2 ASC
CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT 2 LIMIT 2
CLUSTER SLOT-STATS ORDERBY KEY-COUNT ASC DESC
CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT x
CLUSTER FLUSHSLOT 1 FOO
CLUSTER FLUSHSLOT 1 SYNC x
CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT 0
CLUSTER SLOT-STATS ORDERBY cpu-usec
CLUSTER SLOT-STATS FOO
CLUSTER FLUSHSLOT
CLUSTER FLUSHSLOT 1
CLUSTER FLUSHSLOT 1 ASYNC
CLUSTER FLUSHSLOT 1 ASYNC x
CLUSTER FLUSHSLOT x
CLUSTER GETSLOTMIGRATIONS
CLUSTER CANCELSLOTMIGRATIONS
CLUSTER SYNCSLOTS
CLUSTERSCAN 0
CLUSTERSCAN x
CLUSTERSCAN 0 SLOT 5
CLUSTERSCAN 0-{06S}-0 SLOT 5
CLUSTERSCAN 0-{06S}-0-1
CLUSTERSCAN 0 SLOT 99999
CLUSTERSCAN 0 FOO
CLUSTERSCAN 0-{06S}-0
""".strip().splitlines()


def masked(reply: bytes) -> bytes:
    for pattern, name in MASKS:
        reply = pattern.sub(name, reply)
    return reply


@pytest.mark.parametrize(
    ("make", "requests", "comparable"),
    [
        pytest.param(redis_server, [*map(str.split, REQUESTS)], masked, id="redis"),
        pytest.param(redis_server, SCRIPTS, bytes, id="scripts and transactions"),
        pytest.param(
            valkey_server, [*map(str.split, VALKEY_REQUESTS)], lambda reply: masked(reply).lower(), id="valkey"
        ),
    ],
)
def test_a_cluster_node_agrees_with_a_real_one(start, make, requests, comparable) -> None:
    real = start(make, "--cluster-enabled", "yes", "--cluster-port", str(free_port())).connect()
    assert real(b"CLUSTER", b"ADDSLOTSRANGE", b"0", b"16383") == b"+OK\r\n"
    node, differences = alone(quick_config()), []
    until(lambda: b"cluster_state:ok" in real(b"CLUSTER", b"INFO"))
    for request in requests:
        argv = [word.encode() for word in request]
        theirs, ours = comparable(real(*argv)), comparable(node.client.call(*argv))
        if theirs != ours:
            differences.append((request, theirs, ours))
    assert differences == []
