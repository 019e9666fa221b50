"""used_memory: the memory of keys, clients and other parts, as the server counts it."""

from typing import Final

from miniredis.dispatch.clients.client_memory import ClientMemory
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.samples import Samples

#: What a server without data and clients counts as used_memory.  The program itself is left out, so that a limit of
#: some megabytes has room for data.
EMPTY_BYTES: Final = 1024


class MemoryUsage:
    """The counted memory of one server."""

    def __init__(self, keyspace: Keyspace, clients: ClientMemory, stats: ServerStatistics) -> None:
        self._keyspace = keyspace
        self._clients = clients
        self._stats = stats
        self.samples = Samples()
        #: Memory of the process after the start, in bytes.
        self.at_start: int = 0
        #: The most that `used` returned between the last two rounds of upkeep, and since then.
        self.last_round_peak: int = 0
        self._round_peak: int = 0

    def counted(self) -> int:
        """The bytes that maxmemory limits: keys, values, clients, and what scripts, indexes and modules report."""
        return EMPTY_BYTES + self._keyspace.keys_memory() + self._clients.total + self._keyspace.memory.reported()

    def used(self) -> int:
        """As `counted`, and note the peak."""
        used = self.counted()
        self._round_peak = max(self._round_peak, used)
        if used > self._stats.counters.peak_memory:
            self._stats.counters.peak_memory = used
            self._stats.counters.peak_memory_ms = self._keyspace.clock.now_ms
        return used

    def end_round(self) -> None:
        """Called in each round of upkeep."""
        self.used()
        self.last_round_peak, self._round_peak = self._round_peak, 0

    def renew(self) -> None:
        """Forget the peaks, for a server that restarts without data."""
        self.last_round_peak = self._round_peak = 0
