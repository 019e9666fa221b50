"""The data and counters of one server."""

from __future__ import annotations

import traceback
from array import array
from collections.abc import Callable
from random import Random
from typing import Final

from miniredis.commands.context import Server
from miniredis.commands.declaration import Command
from miniredis.config.config import Config
from miniredis.dispatch.clients.blocking import WaitingClients
from miniredis.dispatch.clients.client_memory import ClientMemory
from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.watching import WatchedKeys
from miniredis.dispatch.function_libraries import FunctionLibraries
from miniredis.dispatch.gates import GATE_CLUSTER
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.parts import Parts
from miniredis.dispatch.port import Log, Platform, ShutdownRequest, TimeSource
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.roles import Replication
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.sinks import EventSink, LogSink
from miniredis.dispatch.stats.call_timer import CallCount
from miniredis.keyspace.effects import NOTIFY_KEY_MISS, NOTIFY_NEW
from miniredis.keyspace.expiry import ActiveExpiry
from miniredis.keyspace.key_prefixes import KeyPrefixes
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.memory_estimate import MemoryEstimate
from miniredis.keyspace.slots import OURS, SLOTS
from miniredis.resp.bytework import mark_of_key
from miniredis.resp.replies import MapReply


class ServerCounters:
    """Totals since the start or CONFIG RESETSTAT, as INFO stats shows them."""

    def __init__(self) -> None:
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
        #: Time spent on active expiry.
        self.expiry_ns: int = 0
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
InfoSource = Callable[[], list[tuple[str, object]]]

#: What a server without data and clients counts as used_memory.  The program itself is left out, so that a limit of
#: some megabytes has room for data.
EMPTY_BYTES: Final = 1024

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
        self._samples = array("d")
        self._mean = 0.0
        self._last_total = 0
        self._last_ms = 0

    def sample(self, total: int, now_ms: int) -> None:
        """Add a sample; to be called up to ten times a second."""
        spent_ms = now_ms - self._last_ms
        if spent_ms > 0:
            if self._last_ms > 0:
                self._samples.append(max(total - self._last_total, 0) * 1000 / spent_ms)
                del self._samples[:-RATE_SAMPLES]
                self._mean = sum(self._samples) / len(self._samples)
            self._last_total = total
            self._last_ms = now_ms

    def per_second(self) -> float:
        return self._mean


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


class ServerState(Server):
    """The data of a server; delivery.Delivery, replying.Replying and executor.Engine add its behaviour."""

    def __init__(
        self, keyspace: Keyspace, config: Config, commands: CommandTable, random: Random, time: TimeSource, log: Log
    ) -> None:
        super().__init__(keyspace, config, random)
        self.commands = commands
        self.time = time
        self.log = log
        #: Logs a line with details: (level, text, client id or 0, exception or None).
        self.log_event: Callable[[str, str, int, BaseException | None], None] | None = None
        self.effects = keyspace.effects
        self.gates: int = 0
        #: The checks of features, by the bit of their gate; those that are often set need no look-up.
        self.rules: dict[int, Rule] = {}
        self.acl_rule = Rule()
        self.memory_rule = Rule()
        self.counters = ServerCounters()
        self.calls = CallCount()
        self.error_counts: dict[bytes, int] = {}
        self.sessions: dict[int, Session] = {}
        self.client_memory = ClientMemory()
        self.memory_estimate = MemoryEstimate(keyspace)
        #: The client whose requests are running, or ran last.
        self.running: Session | None = None
        self.waiting = WaitingClients()
        self.watching = WatchedKeys(keyspace)
        self.event_sinks: list[EventSink] = []
        #: Receives only the effects that concern `effects.followed`: the search indexes.
        self.follower: EventSink | None = None
        self.log_sinks: list[LogSink] = []
        #: The one of them, if no other sink or client needs the effects of commands.
        self.only_sink: LogSink | None = None
        #: Whether a client's turn is running: log sinks may collect commands until `send_collected` is called.
        self.gathers = False
        #: The append-only file's buffer, which replies wait for; None without such a file.
        self.log_buffer: LogBuffer | None = None
        #: Holds output until replicas have confirmed it; None without min-sync-replicas.
        self.reply_barrier: ReplyBarrier | None = None
        #: What other packages add to a server: persistence, cluster, scripts, modules and others.
        self.parts = Parts()
        #: Saves the data to a separate file before a command deletes what may be its last copy; False if that fails.
        self.keep_copy: Callable[[], bool] = _nothing_to_keep
        #: Returns the secret with which cluster nodes authenticate; empty if they cannot.
        self.node_secret: Callable[[], bytes] = _no_secret
        #: The rule of GATE_CLUSTER again, for access without a dict look-up.
        self.slot_rule = Rule()
        #: For each slot OURS if this node owns and serves all of it: commands with one such key skip the slot rule.
        self.served_slots = bytearray(SLOTS)
        #: The replication of this server; None if it does not support it.
        self.replication: Replication | None = None
        self.started_ms: int = time.wall_ms()
        self.run_id = b"%040x" % random.getrandbits(160)
        self.platform = Platform()
        self.active_expiry = ActiveExpiry(keyspace)
        #: Functions that add lines to INFO, by section.
        self.info_sources: dict[bytes, list[InfoSource]] = {}
        self.rates = Rates()
        self._sampled_ms: int = 0
        #: Memory of the process after the start, in bytes.
        self.start_memory: int = 0
        #: The count of changes when the data was last saved.
        self.dirty_at_save: int = 0
        #: standalone, cluster or sentinel.
        self.mode = b"standalone"
        self.is_replica = False
        #: Absolute path of the configuration file; empty without one.
        self.config_file = ""
        #: Writes the current configuration to that file, with True also all defaults; None without a file.  Raises
        #: `OSError` or `ConfigError`.
        self.rewrite_config: Callable[..., None] | None = None
        #: Starts an orderly shutdown; returns a Deferred if that waits for replicas.
        self.shutdown: Callable[[ShutdownRequest], object] | None = None
        #: Ends the process at once with an error status, or only the server if another program runs it.
        self.on_fatal: Callable[[str], object] | None = None
        #: Aborts a shutdown that waits for replicas; returns False if there is none.
        self.abort_shutdown: Callable[[], bool] | None = None
        #: Replaces the process by a new one; the arguments are whether to save everything before, and the delay in
        #: milliseconds.  Returns False if saving failed.  The attribute is None if another program runs the server.
        self.restart: Callable[[bool, int], bool] | None = None
        #: Whether DEBUG PAUSE-CRON stopped the periodic work.
        self.periodic_work_is_paused = False
        #: Whether DEBUG SET-DISABLE-DENY-SCRIPTS lets scripts call commands that are not for scripts.
        self.scripts_call_any_command = False
        #: Serves other clients during a long command; a script calls it about every millisecond while GATE_BUSY is set.
        #: None if that is not possible.
        self.while_busy: Callable[[], None] | None = None
        #: Ends the running script even if it has written data: the server stops without saving.
        self.end_script: Callable[[], None] | None = None
        #: Whether a command runs a script that is declared as read-only; None in a server without Lua.
        self.only_reads: Callable[[Command, list[bytes]], bool] | None = None
        #: The function libraries; None in a server without Lua.
        self.functions: FunctionLibraries | None = None
        #: The entries of MODULE LIST and HELLO.
        self.module_list: list[MapReply] = []
        self._next_client_id: int = 1
        #: Maximum size of an argument in bytes (proto-max-bulk-len).
        self.max_bulk: int = 512 * 1024 * 1024
        self.log_slower_ns: int = -1  # threshold of the slow log; -1: off
        self.log_larger_bytes: int = -1  # threshold of the log of large requests; -1: off
        #: Called after a primary's data has replaced ours, with the source code of its function libraries.
        self.on_data_replaced: list[Callable[[list[bytes]], None]] = []
        #: Called when data may have changed in a way that the log and the replicas were not told.
        self.on_unlogged_change: list[Callable[[], None]] = []
        #: Called after FLUSHALL, before its reply.
        self.on_flush_all: list[Callable[[], None]] = []
        self.large_reply_bytes: int = 1 << 62  # threshold of the log of large replies
        #: Called when a client connection is reset, so that features can remove its state.
        self.on_reset: list[Callable[[Session], None]] = []
        #: Called after every command, for MONITOR.
        self.on_call: list[Callable[[Session, Command, list[bytes]], None]] = []
        #: Called after every command with its time in nanoseconds and its reply; see `Delivery.listen_to_times`.
        self.on_timed: list[Callable[[Session, Command, list[bytes], int, object], None]] = []

    def give_up(self, reason: str) -> None:
        """Log a fatal error and end the process, since the server can no longer guarantee what it promises."""
        self.log("warning", reason)
        if self.on_fatal is not None:
            self.on_fatal(reason)

    def next_client_id(self) -> int:
        client_id = self._next_client_id
        self._next_client_id += 1
        return client_id

    def count_error(self, message: bytes) -> None:
        """Count an error reply by its code, for INFO errorstats.  Scripts can invent any number of codes."""
        self.counters.errors += 1
        code = message.partition(b" ")[0]
        if self.counters.has_too_many_error_codes:
            return
        if code in self.error_counts or len(self.error_counts) < MAX_ERROR_CODES:
            self.error_counts[code] = self.error_counts.get(code, 0) + 1
            return
        self.log(
            "warning", f"INFO errorstats is off until CONFIG RESETSTAT: there are over {MAX_ERROR_CODES} error codes."
        )
        self.counters.has_too_many_error_codes = True
        self.error_counts = {b"ERRORSTATS_DISABLED": 1}

    def total_commands(self) -> int:
        """Commands run since the start or CONFIG RESETSTAT."""
        return self.calls.total

    def total_bytes_in(self) -> int:
        """Bytes received from clients and from our primary."""
        of_clients = self.counters.bytes_in + sum([session.bytes_in for session in self.sessions.values()])
        return of_clients + self.counters.replication_bytes_in

    def total_reads(self) -> int:
        """Number of reads from clients."""
        return self.counters.reads + sum([session.reads for session in self.sessions.values()])

    def total_bytes_out(self) -> int:
        """Bytes sent to clients, including replicas."""
        return self.counters.bytes_out + sum([session.bytes_out for session in self.sessions.values()])

    def replication_bytes_out(self) -> int:
        to_present = sum([session.bytes_out for session in self.sessions.values() if session.is_replica])
        return self.counters.replication_bytes_out + to_present

    def note_turn(self, began_ns: int) -> None:
        """Record a turn of the event loop that started at `began_ns`."""
        counters = self.counters
        spent_ns = self.time.monotonic_ns() - began_ns
        counters.turns += 1
        counters.turn_ns += spent_ns
        if spent_ns > counters.longest_turn_ns:
            counters.longest_turn_ns = spent_ns

    def sample_rates(self) -> None:
        """Sample the rates for INFO up to ten times a second; more frequent calls have no effect."""
        now_ms = self.keyspace.clock.now_ms
        if 0 <= now_ms - self._sampled_ms < max(RATE_PERIOD_MS, len(self.sessions) // CLIENTS_A_MS):
            return
        self._sampled_ms = now_ms
        self.rates.commands.sample(self.total_commands(), now_ms)
        self.rates.bytes_in.sample(self.total_bytes_in(), now_ms)
        self.rates.bytes_out.sample(self.total_bytes_out(), now_ms)
        self.rates.replication_bytes_in.sample(self.counters.replication_bytes_in, now_ms)
        self.rates.replication_bytes_out.sample(self.replication_bytes_out(), now_ms)
        self.rates.turns.sample(self.counters.turns, now_ms)
        self.rates.turn_ns.sample(self.counters.turn_ns, now_ms)

    def counted_memory(self) -> int:
        """`used_memory` in constant time, for use while maxmemory is set."""
        memory = self.keyspace.memory
        if memory.resized_key is not None:
            self.keyspace.settle_memory(self.keyspace.databases[0])
        return EMPTY_BYTES + memory.used + memory.tables + self.client_memory.total + memory.reported()

    def used_memory(self) -> int:
        """The bytes that maxmemory limits: keys, values, clients, and what scripts, indexes and modules report.

        Without a limit, commands do not count keys and values, and their part is estimated from a sample.
        """
        memory = self.keyspace.memory
        for database in self.keyspace.databases:
            database.recount_tables()
        used = self.counted_memory() + (0 if memory.active else self.memory_estimate.total())
        if used > self.counters.peak_memory:
            self.counters.peak_memory = used
            self.counters.peak_memory_ms = self.keyspace.clock.now_ms
        return used

    def wall_us(self) -> int:
        return self.time.wall_us()

    def reset_statistics(self) -> None:
        """Reset the statistics, for CONFIG RESETSTAT."""
        self.counters = ServerCounters()
        self.calls.total = 0
        self.error_counts = {}
        self.keyspace.statistics.reset()
        # Open connections keep their totals, so subtract what they have transferred so far.
        for session in self.sessions.values():
            self.counters.reads -= session.reads
            self.counters.bytes_in -= session.bytes_in
            self.counters.bytes_out -= session.bytes_out
            if session.is_replica:
                self.counters.replication_bytes_out -= session.bytes_out
        for command in self.commands:
            command.reset_statistics()

    def renew(self, now_ms: int) -> None:
        """Reset counters and client ids, for a server that restarts without data and connections."""
        self.counters = ServerCounters()
        self.calls.total = 0
        self.error_counts = {}
        for command in self.commands.by_name.values():
            command.reset_statistics()
        self.started_ms = now_ms
        self.running = None
        self._next_client_id = 1

    def sleep(self, seconds: float) -> None:
        """Block the whole server for some time, for DEBUG SLEEP."""
        self.time.sleep(seconds)

    def role(self) -> bytes:
        """b"replica" while the server follows a primary, else b"master"."""
        return b"replica" if self.is_replica else b"master"

    def log_failure(self, what: str, defect: BaseException | None, client_id: int = 0) -> None:
        """Log an exception with its traceback."""
        if self.log_event is not None:
            self.log_event("warning", what, client_id, defect)
            return
        lines = traceback.format_exception(defect)
        self.log("warning", f"{what}: {''.join(lines)}")

    def log_client(self, level: str, text: str, client_id: int) -> None:
        """Log a line about one client."""
        if self.log_event is not None:
            self.log_event(level, text, client_id, None)
        else:
            self.log(level, text)

    def refresh_listening(self) -> None:
        """Collect effects only while they are needed; call this when sinks, blocked clients or watched keys change."""
        records_all = len(self.event_sinks) > 0 or self.effects.keeps_removed
        records_all = records_all or not self.waiting.is_empty() or not self.watching.is_empty()
        self.effects.muted = NOTIFY_KEY_MISS | NOTIFY_NEW
        for sink in self.event_sinks:
            self.effects.muted &= sink.unwanted_classes()
        self.effects.choose_records(records_all, len(self.log_sinks) > 0)
        self.only_sink = self.log_sinks[0] if len(self.log_sinks) == 1 and not records_all else None

    def owns_slot_of(self, key: bytes) -> bool:
        """Whether this server may write the key: always, except on a node of a cluster that does not serve its slot."""
        return not self.gates & GATE_CLUSTER or mark_of_key(self.served_slots, key) == OURS

    def set_follower(self, follower: EventSink | None, keys: KeyPrefixes | None) -> None:
        """Report flushes, swaps and changes of documents at these keys of database 0; None for both ends that.

        `keys` may change later.  The follower may also see other events of the same command.
        """
        self.follower = follower
        self.effects.followed = keys
        self.refresh_listening()


def _no_secret() -> bytes:
    return b""


def _nothing_to_keep() -> bool:
    """The default of `keep_copy`, for a server without files."""
    return True
