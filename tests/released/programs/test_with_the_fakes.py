"""Tests that were written for fakeredis and changed to release 82fc7e96."""

import asyncio
from unittest.mock import patch

import pytest
import redis

from miniredis.testing import FakeAsyncRedis, FakeCluster, FakeConnection, FakeRedis, FakeServer, FakeValkey, MiniRedis


def test_clients_share_a_server_only_when_asked():
    server = FakeServer()
    FakeRedis(server=server).set("key", "value")
    assert FakeRedis(server=server, decode_responses=True).get("key") == "value"
    assert FakeValkey(server=server).get("key") == b"value"
    assert FakeRedis().get("key") is None
    FakeRedis.from_url("redis://shared/2").set("key", "by host")
    assert FakeRedis(host="shared", db=2).get("key") == b"by host"


def test_a_server_can_be_disconnected():
    server = FakeServer()
    server.connected = False
    with pytest.raises(redis.ConnectionError):
        FakeRedis(server=server).ping()
    server.connected = True
    assert FakeRedis(server=server).ping()


def test_time_keys_and_calls_can_be_seen():
    server = FakeServer()
    FakeRedis(server=server).set("session", "ann", ex=1800)
    assert "session" in server.db[0]
    server.fast_forward(1801)
    assert "session" not in server.db[0]
    assert server.calls.of("SET")[-1].args[:2] == (b"session", b"ann")


def test_pools_and_patches():
    pool = redis.ConnectionPool(connection_class=FakeConnection, host="cache")
    redis.Redis(connection_pool=pool).set("key", "value")
    with patch("redis.Redis", FakeRedis):
        assert redis.Redis(host="cache").get("key") == b"value"


def test_transactions_scripts_channels_and_waiting():
    client = FakeRedis(version=7)
    assert client.pipeline().incr("count").incr("count").execute() == [1, 2]
    assert client.eval("return redis.call('GET', KEYS[1])", 1, "count") == b"2"
    assert client.blpop("empty", 100) is None
    listener = client.pubsub()
    listener.subscribe("news")
    client.publish("news", "hello")
    assert [listener.get_message(timeout=1)["data"] for _ in range(2)] == [1, b"hello"]


def test_asyncio():
    async def work():
        client = FakeAsyncRedis()
        waiting = asyncio.create_task(client.blpop("jobs"))
        await client.rpush("jobs", "first")
        return await waiting

    assert list(asyncio.run(work())) == [b"jobs", b"first"]


def test_search_in_a_server_in_memory():
    with MiniRedis("memory") as server:
        client = FakeRedis(server=server, protocol=2)
        client.execute_command("FT.CREATE", "notes", "SCHEMA", "text", "TEXT")
        client.hset("note", "text", "boiling noodles")
        assert [found.id for found in client.ft("notes").search("boil").docs] == ["note"]


def test_a_cluster():
    with FakeCluster(nodes=3) as cluster:
        client = cluster.client()
        client.set("key", "value")
        assert client.get("key") == b"value"
