"""The classes of redis-py from which ours derive.

Each has two names, such as `redis.Connection` and `redis.connection.Connection`.  A test may have patched one of them
when this module is imported, and our classes would keep that stand-in for good.
"""

from __future__ import annotations

from types import ModuleType
from typing import TYPE_CHECKING

import redis
import redis.asyncio

__all__ = [
    "AsyncConnection",
    "AsyncConnectionPool",
    "AsyncUnixDomainSocketConnection",
    "Connection",
    "ConnectionPool",
    "Redis",
    "UnixDomainSocketConnection",
]


def _genuine(name: str, module: ModuleType, package: ModuleType) -> object:
    found = getattr(module, name)
    return found if isinstance(found, type) and found.__module__.startswith("redis.") else getattr(package, name)


if TYPE_CHECKING:
    from redis import Connection, ConnectionPool, Redis, UnixDomainSocketConnection
    from redis.asyncio import Connection as AsyncConnection
    from redis.asyncio import ConnectionPool as AsyncConnectionPool
    from redis.asyncio import UnixDomainSocketConnection as AsyncUnixDomainSocketConnection
else:
    _NAMES = ("Connection", "ConnectionPool", "UnixDomainSocketConnection")
    Redis = _genuine("Redis", redis.client, redis)
    Connection, ConnectionPool, UnixDomainSocketConnection = (
        _genuine(name, redis.connection, redis) for name in _NAMES
    )
    AsyncConnection, AsyncConnectionPool, AsyncUnixDomainSocketConnection = (
        _genuine(name, redis.asyncio.connection, redis.asyncio) for name in _NAMES
    )
