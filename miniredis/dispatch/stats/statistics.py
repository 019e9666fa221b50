"""The statistics of one server, as INFO, SLOWLOG and LATENCY show them."""

from array import array
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.stats.command_log import CommandLog
from miniredis.dispatch.stats.latency import LatencyMonitor
from miniredis.keyspace.keyspace import Keyspace


class ServerCounters:
    """Totals since the start or CONFIG RESETSTAT, as INFO stats shows them."""

    def __init__(self) -> None:
        self.commands: i64 = 0
        self.connections: int = 0
        self.rejected_connections: int = 0
        self.errors: int = 0
        self.output_limit_disconnections: int = 0
        self.query_limit_disconnections: int = 0
        self.bytes_in: int = 0
        self.bytes_out: int = 0
        self.unexpected_errors: int = 0
        self.peak_memory: int = 0
        #: Unix time of that peak.
        self.peak_memory_ms: int = 0
        self.evicted_clients: int = 0
        #: Queries that have reached their timeout, and when that was last logged.
        self.query_timeouts: int = 0
        self.timeout_logged_ns: int = 0
        #: Those of them that have replied with their results so far.
        self.partial_replies: int = 0
        #: Time spent on active expiry.
        self.expiry_ns: int = 0
        #: Allocations that defragmentation has moved, and the time that it took.
        self.defrag_hits: int = 0
        self.defrag_ns: int = 0
        #: Numbers of system calls that read from and wrote to clients.
        self.reads: int = 0
        self.writes: int = 0
        #: Number and total time of the event loop's turns, for clients and for periodic tasks.
        self.turns: int = 0
        self.turn_ns: int = 0
        #: The part of `turns` that ran periodic tasks.
        self.periodic_turns: int = 0
        #: The parts of `turn_ns` spent on requests and on periodic work.
        self.request_ns: int = 0
        self.periodic_ns: int = 0
        self.longest_turn_ns: int = 0
        #: Whether there were too many kinds of errors to count each.
        self.has_too_many_error_codes = False
        #: Bytes received from our primary, and bytes sent to replicas that are now disconnected.
        self.replication_bytes_in: int = 0
        self.replication_bytes_out: int = 0
        #: Full and partial synchronisations with replicas, and refused partial ones.
        self.full_syncs: int = 0
        self.partial_syncs: int = 0
        self.refused_partial_syncs: int = 0
        self.slot_import_bytes: int = 0
        self.slot_export_bytes: int = 0
        self.forks: int = 0
        self.last_fork_us: int = 0
        #: Total time above maxmemory, without the current period; that began at `exceeded_since_ms`, which is 0 if
        #: there is none.
        self.exceeded_ms: int = 0
        self.exceeded_since_ms: int = 0

    def note_fork(self, spent_us: int) -> None:
        self.forks += 1
        self.last_fork_us = spent_us


#: Returns fields of an INFO section: (name, value).
type InfoSource = Callable[[], list[tuple[str, object]]]

MAX_ERROR_CODES: Final = 128

#: Number of samples over which a rate is averaged.
RATE_SAMPLES: Final = 16
#: Minimum time between two samples.
RATE_PERIOD_MS: Final = 90
#: A sample reads the counters of every client, so the period has at least a millisecond for so many clients.
CLIENTS_A_MS: Final = 10


class Rate:
    """The growth of a total per second, averaged over the last RATE_SAMPLES samples."""

    def __init__(self) -> None:
        # Not a list: its floats, made at different times, would each keep an arena of deleted data in memory.
        self._samples = array("d", [0.0] * RATE_SAMPLES)
        self._count = 0
        self._last_total = 0
        self._last_ms = 0

    def sample(self, total: int, now_ms: int) -> None:
        """Add a sample; to be called up to ten times a second."""
        spent_ms = now_ms - self._last_ms
        if spent_ms > 0:
            if self._last_ms > 0:
                self._samples[self._count % RATE_SAMPLES] = max(total - self._last_total, 0) * 1000 / spent_ms
                self._count += 1
            self._last_total = total
            self._last_ms = now_ms

    def per_second(self) -> float:
        return sum(self._samples) / max(min(self._count, RATE_SAMPLES), 1)


class Rates:
    """The rates that INFO stats shows."""

    def __init__(self) -> None:
        self.commands = Rate()
        self.bytes_in = Rate()
        self.bytes_out = Rate()
        self.replication_bytes_in = Rate()
        self.replication_bytes_out = Rate()
        self.turns = Rate()
        self.turn_ns = Rate()


class ServerStatistics:
    """Counters, rates, the logs of commands and the latency monitor."""

    def __init__(
        self, keyspace: Keyspace, commands: CommandTable, clients: ClientTable, time: TimeSource, log: EngineLog
    ) -> None:
        self._keyspace = keyspace
        self._commands = commands
        self._clients = clients
        self._time = time
        self._log = log
        self.command_log = CommandLog()
        self.latency = LatencyMonitor()
        self.started_ms: int = time.wall_ms()
        self.started_steady_ms: int = time.monotonic_ns() // 1_000_000
        self.counters = ServerCounters()
        self.error_counts: dict[bytes, int] = {}
        self.rates = Rates()
        self._sampled_ms: int = 0
        #: Functions that add lines to INFO, by section.
        self.info_sources: dict[bytes, list[InfoSource]] = {}

    def count_error(self, message: bytes) -> None:
        """Count an error reply by its code, for INFO errorstats.  Scripts can invent any number of codes."""
        self.counters.errors += 1
        code = message.partition(b" ")[0]
        if self.counters.has_too_many_error_codes:
            return
        if code in self.error_counts or len(self.error_counts) < MAX_ERROR_CODES:
            self.error_counts[code] = self.error_counts.get(code, 0) + 1
            return
        self._log(
            "warning", f"INFO errorstats is off until CONFIG RESETSTAT: there are over {MAX_ERROR_CODES} error codes."
        )
        self.counters.has_too_many_error_codes = True
        self.error_counts = {b"ERRORSTATS_DISABLED": 1}

    def total_bytes_in(self) -> int:
        """Bytes received from clients and from our primary."""
        of_clients = self.counters.bytes_in + sum([session.bytes_in for session in self._clients.sessions.values()])
        return of_clients + self.counters.replication_bytes_in

    def total_reads(self) -> int:
        """Number of reads from clients."""
        return self.counters.reads + sum([session.reads for session in self._clients.sessions.values()])

    def total_bytes_out(self) -> int:
        """Bytes sent to clients, including replicas."""
        return self.counters.bytes_out + sum([session.bytes_out for session in self._clients.sessions.values()])

    def replication_bytes_out(self) -> int:
        to_present = sum([session.bytes_out for session in self._clients.sessions.values() if session.is_replica])
        return self.counters.replication_bytes_out + to_present

    def note_turn(self, began_ns: int) -> None:
        """Record a turn of the event loop that started at `began_ns`."""
        counters = self.counters
        spent_ns = self._time.monotonic_ns() - began_ns
        counters.turns += 1
        counters.turn_ns += spent_ns
        if spent_ns > counters.longest_turn_ns:
            counters.longest_turn_ns = spent_ns

    def note_latency(self, event: bytes, spent_ns: int) -> None:
        """Report the duration of an event to the latency monitor."""
        self.latency.note(event, self._keyspace.clock.now_ms // 1000, spent_ns // 1_000_000)

    def sample_rates(self) -> None:
        """Sample the rates for INFO up to ten times a second; more frequent calls have no effect."""
        now_ms = self._keyspace.clock.now_ms
        if 0 <= now_ms - self._sampled_ms < max(RATE_PERIOD_MS, len(self._clients.sessions) // CLIENTS_A_MS):
            return
        self._sampled_ms = now_ms
        self.rates.commands.sample(self.counters.commands, now_ms)
        self.rates.bytes_in.sample(self.total_bytes_in(), now_ms)
        self.rates.bytes_out.sample(self.total_bytes_out(), now_ms)
        self.rates.replication_bytes_in.sample(self.counters.replication_bytes_in, now_ms)
        self.rates.replication_bytes_out.sample(self.replication_bytes_out(), now_ms)
        self.rates.turns.sample(self.counters.turns, now_ms)
        self.rates.turn_ns.sample(self.counters.turn_ns, now_ms)

    def reset(self) -> None:
        """Reset the statistics, for CONFIG RESETSTAT."""
        self.counters = ServerCounters()
        self.error_counts = {}
        self._keyspace.statistics.reset()
        # Open connections keep their totals, so subtract what they have transferred so far.
        for session in self._clients.sessions.values():
            self.counters.reads -= session.reads
            self.counters.bytes_in -= session.bytes_in
            self.counters.bytes_out -= session.bytes_out
            if session.is_replica:
                self.counters.replication_bytes_out -= session.bytes_out
        for command in self._commands:
            command.reset_statistics()

    def renew(self, now_ms: int) -> None:
        """Reset the counters, for a server that restarts without data and connections."""
        self.counters = ServerCounters()
        self.error_counts = {}
        for command in self._commands.by_name.values():
            command.reset_statistics()
        self.started_ms = now_ms
        self.started_steady_ms = self._keyspace.clock.steady_ms
