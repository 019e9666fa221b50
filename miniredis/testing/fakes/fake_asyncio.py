"""`FakeAsyncRedis`: replaces `redis.asyncio.Redis`, and uses a server in memory."""

import sys

import redis
from redis.asyncio import connection

# From its module: a test may have patched `redis.asyncio.Redis` when it first uses a name of this one.
from redis.asyncio.client import Redis

from miniredis.redis_py.pools import add_shortcuts
from miniredis.testing.fakes.fake_clients import AsyncConnection, FakeClient, quiet_options_of
from miniredis.testing.in_memory.async_sockets import QuickStreamConnection


class FakeAsyncConnection(AsyncConnection, QuickStreamConnection, connection.Connection):
    """A connection class for any pool of `redis.asyncio`."""

    failure = redis.ConnectionError
    library = ("redis-py", redis.__version__)
    tcp_class = connection.Connection
    default_timeout_s = getattr(connection, "DEFAULT_SOCKET_TIMEOUT", None)


class FakeAsyncRedis(FakeClient, Redis):  # type: ignore[misc]  # redis-py's own base classes conflict
    """`redis.asyncio.Redis` without a network."""

    connection_class = FakeAsyncConnection
    pool_class = connection.ConnectionPool
    adapt_pool = staticmethod(add_shortcuts)
    quiet_options = quiet_options_of(Redis.__init__, sys.modules.get("redis.maint_notifications"))


FakeAsyncRedisConnection = FakeAsyncConnection
