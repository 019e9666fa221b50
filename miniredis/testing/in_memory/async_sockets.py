"""redis-py's asyncio client without a network: a connection class whose streams are the server itself."""

from typing import Any

from redis import ConnectionError
from redis.asyncio.client import Redis
from redis.asyncio.connection import Connection

from miniredis.redis_py.connections import QuickAsyncConnection
from miniredis.redis_py.parsers import is_drained
from miniredis.redis_py.pools import add_shortcuts
from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.in_memory.memory_streams import StreamConnection


class QuickStreamConnection(QuickAsyncConnection):
    """The shortcuts for a connection whose streams are in memory."""

    def is_idle(self) -> bool:
        return self._reader is not None and self._reader.is_idle() and is_drained(self._parser)


class MemoryAsyncConnection(StreamConnection, QuickStreamConnection, Connection):
    """A connection of redis-py's asyncio client to a server in memory."""

    def __init__(self, stage: MemoryStage, **options: Any) -> None:
        self._stage = stage
        super().__init__(**options)

    async def _connect(self) -> None:
        self._open(self._stage, ConnectionError("The server in memory refuses connections."))


def memory_client(stage: MemoryStage, **options: Any) -> Redis:
    """A client of a server in memory.  By default it has no timeout, so that blocking commands can take any time."""
    client = Redis(**{"socket_timeout": None, "retry": None, **options})
    pool = client.connection_pool
    pool.connection_class = MemoryAsyncConnection
    pool.connection_kwargs = {**pool.connection_kwargs, "stage": stage}
    add_shortcuts(pool)
    return client
