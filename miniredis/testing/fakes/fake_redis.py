"""`FakeRedis`: replaces `redis.Redis`, and uses a server in memory."""

import sys

import redis
import redis.connection

# From their modules: a test may have patched `redis.Redis` when it first uses a name of this one.
from redis.client import Redis
from redis.connection import Connection, ConnectionPool

from miniredis.redis_py.client import QuickRedis
from miniredis.redis_py.connections import QuickSocketConnection
from miniredis.redis_py.pools import add_shortcuts
from miniredis.redis_py.versions import IS_KNOWN
from miniredis.testing.fakes.fake_clients import BlockingClient, BlockingConnection, quiet_options_of
from miniredis.testing.in_memory.sockets import PlainParser


class FakeConnection(BlockingConnection, QuickSocketConnection, Connection):
    """A connection class for any pool of redis-py, for instance that of Django, django-redis or rq."""

    failure = redis.ConnectionError
    library = ("redis-py", redis.__version__)
    tcp_class = Connection
    plain_parser = PlainParser
    sets_are_lists = IS_KNOWN
    default_timeout_s = getattr(redis.connection, "DEFAULT_SOCKET_TIMEOUT", None)


class FakeRedis(BlockingClient, QuickRedis):
    """`redis.Redis` without a network."""

    connection_class = FakeConnection
    pool_class = ConnectionPool
    adapt_pool = staticmethod(add_shortcuts)
    quiet_options = quiet_options_of(Redis.__init__, sys.modules.get("redis.maint_notifications"))


FakeStrictRedis = FakeRedis
FakeRedisConnection = FakeConnection
