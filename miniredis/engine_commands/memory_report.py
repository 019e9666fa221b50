"""The parts of the memory in use, for INFO and MEMORY STATS.

`used` is what maxmemory limits, and the sum of `dataset` and `overhead`.  The overhead is that of an empty server, the
tables of keys, the clients, and what scripts, indexes and modules hold outside of keys.
"""

from miniredis.datatypes.records import EXPIRY_OVERHEAD, KEY_OVERHEAD
from miniredis.dispatch.clients.clients import memory_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.stats.memory_usage import EMPTY_BYTES


class MemoryReport:
    """Memory sizes in bytes at one moment."""

    def __init__(self, engine: Engine) -> None:
        memory = engine.keyspace.memory
        self.clients: int = 0
        self.unsent_to_replicas: int = 0
        for session in engine.clients.sessions.values():
            size = memory_of(session, engine.clients)
            if session.is_replica:
                self.unsent_to_replicas += session.connection.unsent_bytes()
            else:
                self.clients += size
        self.used: int = engine.memory.used()
        self.peak: int = engine.stats.counters.peak_memory
        self.rss: int = engine.platform.rss_bytes()
        #: The fields that subsystems add to INFO memory, among them the sizes of their buffers.
        self.added_fields: list[tuple[str, object]] = []
        for source in engine.stats.info_sources.get(b"memory", []):
            self.added_fields += source()
        self.keys: int = engine.keyspace.total_keys()
        self.tables: int = self.keys * KEY_OVERHEAD
        for database in engine.keyspace.databases:
            self.tables += database.table.expiring() * EXPIRY_OVERHEAD + database.side_memory()
        self.startup: int = EMPTY_BYTES
        self.overhead: int = self.startup + self.tables + engine.clients.memory.total + memory.reported()
        self.dataset: int = self.used - self.overhead
        unlimited = self.buffer("mem_replication_backlog") + self.buffer("mem_aof_buffer") + self.unsent_to_replicas
        unlimited += engine.memory.at_start + self.buffer("used_memory_vm_total")
        #: Memory in use, including what maxmemory does not limit: the program itself, Lua and the buffers of the logs.
        self.allocated: int = min(self.used + unlimited, max(self.rss, self.used))

    def buffer(self, name: str) -> int:
        """The size of a buffer that a subsystem reports; 0 if there is none."""
        for field, value in self.added_fields:
            if field == name and isinstance(value, int):
                return value
        return 0

    def dataset_percent(self) -> float:
        """The data's percentage of the memory allocated since the start."""
        return self.dataset * 100 / max(self.used - self.startup, 1)

    def fragmentation(self) -> float:
        return self.rss / max(self.allocated, 1)
