"""redis-py connections to a server in memory, without a network."""

from typing import Any

from redis import ConnectionError
from redis._parsers import _RESP2Parser as PlainParser
from redis.connection import Connection, ConnectionPool

from miniredis.redis_py.connections import QuickSocketConnection
from miniredis.redis_py.pools import QuickPool
from miniredis.redis_py.versions import IS_KNOWN
from miniredis.testing.in_memory.memory_socket import HOST, DirectConnection, MemorySocket
from miniredis.testing.in_memory.memory_stage import MemoryStage

__all__ = ["MemoryConnection", "PlainParser", "memory_pool"]


class MemoryConnection(DirectConnection, QuickSocketConnection, Connection):
    """A connection of redis-py to a server in memory."""

    failure = ConnectionError
    plain_parser = PlainParser
    sets_are_lists = IS_KNOWN

    def __init__(self, stage: MemoryStage, **options: Any) -> None:
        self._stage = stage
        # hiredis would poll a file descriptor.
        options["parser_class"] = PlainParser
        super().__init__(**{**options, "host": HOST})

    def repr_pieces(self) -> list[tuple[str, Any]]:
        return [("server", HOST), ("db", self.db)]

    def _connect(self) -> Any:
        connected = MemorySocket(self._stage)
        connected.settimeout(self.socket_timeout)
        return connected

    def _host_error(self) -> str:
        return HOST


def memory_pool(stage: MemoryStage, **options: Any) -> ConnectionPool:
    """A pool of `MemoryConnection`.  By default it has no timeout, so that blocking commands can take any time."""
    options.setdefault("socket_timeout", None)
    pool = QuickPool(connection_class=MemoryConnection, stage=stage, **options)
    pool.allow_shortcuts()
    return pool
