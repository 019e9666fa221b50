"""used_memory: the memory of keys, clients and other parts, as the server counts it."""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.clients.client_memory import ClientMemory
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.memory_estimate import MemoryEstimate

#: What a server without data and clients counts as used_memory.  The program itself is left out, so that a limit of
#: some megabytes has room for data.
EMPTY_BYTES: Final = 1024


class MemoryUsage:
    """The counted memory of one server."""

    def __init__(self, keyspace: Keyspace, clients: ClientMemory, stats: ServerStatistics) -> None:
        self._keyspace = keyspace
        self._clients = clients
        self._stats = stats
        self.estimate = MemoryEstimate(keyspace)
        #: Memory of the process after the start, in bytes.
        self.at_start: int = 0

    def counted(self) -> int:
        """`used_memory` in constant time, for use while maxmemory is set."""
        memory = self._keyspace.memory
        if memory.resized_key is not None:
            self._keyspace.settle_memory(self._keyspace.databases[0])
        return EMPTY_BYTES + memory.used + memory.tables + self._clients.total + memory.reported()

    def used(self) -> int:
        """The bytes that maxmemory limits: keys, values, clients, and what scripts, indexes and modules report.

        Without a limit, commands do not count keys and values, and their part is estimated from a sample.
        """
        memory = self._keyspace.memory
        for database in self._keyspace.databases:
            database.recount_tables()
        used = self.counted() + (0 if memory.active else self.estimate.total())
        if used > self._stats.counters.peak_memory:
            self._stats.counters.peak_memory = used
            self._stats.counters.peak_memory_ms = self._keyspace.clock.now_ms
        return used
