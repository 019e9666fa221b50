"""Uses the servers in memory with the version of redis-py that is installed; prints that version."""

import asyncio
import time
from unittest.mock import patch

import redis

from miniredis.testing import FakeCluster, FakeConnection, FakeRedis, FakeSentinel, FakeServer, MiniRedis, aioredis


def use(client):
    assert client.set("{a}key", "value", ex=60)
    assert client.get("{a}key") == b"value"
    assert client.pipeline().incr("{a}n").incr("{a}n").execute() == [1, 2]
    assert client.eval("return redis.call('GET', KEYS[1])", 1, "{a}n") == b"2"
    assert client.blpop("{a}queue", timeout=0.01) is None
    client.delete("{a}n")


async def use_with_asyncio(client):
    assert sorted(await asyncio.gather(*[client.incr("n") for _ in range(5)])) == [1, 2, 3, 4, 5]
    assert await client.blpop("queue", timeout=0.01) is None
    waiting = asyncio.ensure_future(client.blpop("queue", timeout=60))
    await client.rpush("queue", "job")
    assert list(await waiting) == [b"queue", b"job"]
    await client.delete("n")


def subscribe(server):
    subscriber = FakeRedis(server=server).pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe("news")
    FakeRedis(server=server).publish("news", "hello")
    assert [subscriber.get_message(timeout=1) for _ in range(2)][1]["data"] == b"hello"
    server.connected = False
    try:
        subscriber.get_message(timeout=1)
    except redis.ConnectionError:
        return
    raise AssertionError("the subscriber has not noticed the failure")


use(FakeRedis(charset="utf-8", single_connection_client=True))
use(FakeRedis.from_url("rediss://user:secret@cache:6380/2"))
use(redis.Redis(connection_pool=redis.BlockingConnectionPool(connection_class=FakeConnection)))
use(FakeSentinel([("sentinel", 26379)]).master_for("main"))
with patch("redis.Redis.from_url", FakeRedis.from_url):
    use(redis.from_url("redis://patched"))
assert FakeRedis(version=6).info("server")["redis_version"] == "6.0.0"
assert FakeRedis().blpop("queue", timeout=3600) is None
assert abs(FakeRedis().time()[0] - time.time()) < 600
subscribe(FakeServer())

for shared in (aioredis.FakeRedis(), aioredis.FakeRedis.from_url("redis://asyncio")):
    asyncio.run(use_with_asyncio(shared))
    asyncio.run(use_with_asyncio(shared))

with MiniRedis("memory") as memory:
    use(memory.client())
    asyncio.run(use_with_asyncio(memory.async_client()))


async def use_cluster(cluster):
    async with cluster.async_client() as client:
        await use_with_asyncio(client)


with FakeCluster() as nodes:
    use(nodes.client())
    asyncio.run(use_cluster(nodes))

print(redis.__version__)
