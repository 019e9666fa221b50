"""redis-py's asyncio client without a network: a connection class whose streams are the server itself."""

from __future__ import annotations

from typing import Any

from redis import ConnectionError
from redis.asyncio import Connection, Redis

from miniredis.testing.in_memory.memory_stage import MemoryStage
from miniredis.testing.in_memory.memory_streams import StreamConnection


class MemoryAsyncConnection(StreamConnection, Connection):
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
    return client
