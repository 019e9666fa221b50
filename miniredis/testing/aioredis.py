"""The asyncio classes by their names in `fakeredis.aioredis`."""

from miniredis.testing.fakes.fake_asyncio import FakeAsyncConnection, FakeAsyncRedis, FakeAsyncRedisConnection
from miniredis.testing.fakes.fake_server import FakeServer

__all__ = ["FakeAsyncConnection", "FakeAsyncRedisConnection", "FakeConnection", "FakeRedis", "FakeServer"]

FakeRedis = FakeAsyncRedis
FakeConnection = FakeAsyncConnection
