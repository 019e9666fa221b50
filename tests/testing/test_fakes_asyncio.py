"""FakeAsyncRedis, and servers in memory for asyncio."""

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest
import redis
import valkey

from miniredis.testing import FakeAsyncRedis, FakeAsyncValkey, FakeCluster, FakeRedis, FakeServer, MiniRedis


def run(work: Coroutine[Any, Any, Any]) -> Any:
    return asyncio.run(asyncio.wait_for(work, 60))


def test_commands_and_pipelines_can_be_awaited():
    async def work() -> None:
        async with FakeAsyncRedis(decode_responses=True) as client:
            await client.set("key", "v")
            assert await client.get("key") == "v"
            async with client.pipeline(transaction=True) as pipe:
                assert await pipe.set("n", 1).incr("n").execute() == [True, 2]

    run(work())


def test_blocking_and_asyncio_clients_share_a_server():
    async def work() -> None:
        server = FakeServer()
        async with FakeAsyncRedis(server=server) as client:
            await client.set("key", "v")
            assert FakeRedis(server=server).get("key") == b"v"
            server.connected = False
            with pytest.raises(redis.ConnectionError, match="emulating"):
                await client.get("key")
            server.connected = True
            assert await client.get("key") == b"v"
        async with FakeAsyncRedis.from_url("redis://asyncio-host") as client:
            await client.set("key", "v")
        assert FakeRedis(host="asyncio-host").get("key") == b"v"

    run(work())


def test_a_blocking_command_waits_for_another_task():
    async def work() -> None:
        async with FakeAsyncRedis() as client:
            waiting = asyncio.create_task(client.blpop("queue", timeout=60))
            await asyncio.sleep(0.01)
            await client.rpush("queue", "job")
            assert list(await waiting) == [b"queue", b"job"]

    run(work())


@pytest.mark.usefixtures("no_other_threads")
def test_a_blocking_command_returns_at_once_without_other_tasks():
    async def work() -> None:
        client = FakeAsyncRedis()
        assert await client.blpop("queue", timeout=3600) is None
        await client.aclose()

    asyncio.run(work())


def test_a_blocking_command_times_out_while_other_tasks_run():
    async def work() -> None:
        async with FakeAsyncRedis() as client:
            other = asyncio.create_task(asyncio.sleep(30))
            assert await client.blpop("queue", timeout=0.05) is None
            other.cancel()

    run(work())


def test_asyncio_pubsub_receives_messages():
    async def work() -> None:
        async with FakeAsyncRedis() as client, client.pubsub(ignore_subscribe_messages=True) as subscriber:
            await subscriber.subscribe("news")
            await client.publish("news", "hello")
            messages = [await subscriber.get_message(timeout=5) for _ in range(2)]
            assert [message["data"] for message in messages if message] == [b"hello"]

    run(work())


@pytest.mark.parametrize("mode", ["memory", "thread"])
def test_async_client_connects_to_a_test_server(mode: str):
    async def work(server: MiniRedis) -> None:
        async with server.async_client() as client:
            assert await client.incr("n") == 1

    with MiniRedis(mode, requirepass="secret") as server:
        run(work(server))
        assert server.db[0]["n"] == b"1"


def test_the_asyncio_valkey_client_raises_errors_of_valkey_py():
    async def work() -> None:
        client = FakeAsyncValkey()
        await client.set("key", "v")
        with pytest.raises(valkey.ResponseError):
            await client.lpush("key", 1)
        await client.aclose()

    run(work())


def test_a_fake_cluster_redirects_clients_to_the_right_node():
    with FakeCluster(nodes=3) as cluster:
        client = cluster.client()
        for number in range(60):
            client.set(f"key:{number}", number)
        assert [client.get(f"key:{number}") for number in range(60)] == [b"%d" % number for number in range(60)]
        assert all(len(server.db[0]) for server in cluster.servers)
        with pytest.raises(redis.exceptions.MovedError):
            [FakeRedis(server=server).get("key:1") for server in cluster.servers]
        client.set("short", "v", ex=60)
        cluster.fast_forward(61)
        assert client.get("short") is None

        async def work() -> None:
            async with cluster.async_client() as other:
                assert await other.get("key:7") == b"7"

        run(work())


def test_cluster_nodes_forward_published_messages():
    with FakeCluster(nodes=2) as cluster:
        subscriber = FakeRedis(server=cluster.servers[0]).pubsub(ignore_subscribe_messages=True)
        subscriber.subscribe("news")
        FakeRedis(server=cluster.servers[1]).publish("news", "hello")
        messages = [subscriber.get_message(timeout=5) for _ in range(2)]
        assert [message["data"] for message in messages if message] == [b"hello"]
