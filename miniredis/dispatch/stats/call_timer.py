"""Measures the execution time of each command.

Reading the clock costs as much as some commands do.  So within a client's pipeline, the reading that ends one command
also starts the next, whose time then includes the little work between them.  Where that work can be long (a large
request or reply, eviction, listeners to effects), its code calls `interrupt`, and the next command reads the clock
anew.
"""

from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.commands.declaration import FAST, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.stats.command_log import SLOW
from miniredis.dispatch.stats.latency import BUCKETS, FINE_BUCKETS, FINE_SHIFT, coarse_bucket
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.errors import ReplyError

#: After a command of this duration, its reply or its arguments may take long to encode and to free.
LONG_NS: Final = 50_000
#: Longer than any command takes, so none is logged as slow.
NEVER_NS: Final = 1 << 62
#: The least time between two calls of the sampler.
SAMPLE_NS: Final = 10_000_000

#: Gets a command that has run, its time in nanoseconds and its reply.
type TimeListener = Callable[[Session, Command, list[bytes], int, object], None]


class CallTimer:
    """Counts and times the calls of commands, and reports them to the slow log and to listeners."""

    def __init__(self, stats: ServerStatistics, time: TimeSource) -> None:
        self._stats = stats
        self._monotonic_ns = time.monotonic_ns
        #: Called after every command, for MONITOR.
        self.on_call: list[Callable[[Session, Command, list[bytes]], None]] = []
        self.on_timed: list[TimeListener] = []
        #: Shorter calls concern neither the slow log nor the latency monitor nor `on_timed`.
        self.slow_ns: i64 = NEVER_NS
        self.tracks_latency = True
        #: The last reading of the clock.
        self.mark_ns: i64 = 0
        #: The client whose requests run one after the other.
        self._pipeline: Session | None = None
        self._is_interrupted = True
        #: Set by the running command if it blocks its client.
        self.blocked: Waiter | None = None
        self._sampler: Callable[[], object] | None = None
        self._next_sample_ns: i64 = NEVER_NS
        #: False within a module's command: measuring the memory would close values that it may still change.
        self.may_sample = True

    def refresh_threshold(self) -> None:
        """Call this when the threshold of the slow log or of the latency monitor has changed."""
        stats = self._stats
        slow_ns = NEVER_NS
        if stats.command_log.slower_ns >= 0:
            slow_ns = stats.command_log.slower_ns
        if stats.latency.threshold_ms > 0:
            slow_ns = min(slow_ns, stats.latency.threshold_ms * 1_000_000)
        self.slow_ns = 0 if self.on_timed else slow_ns

    def listen(self, listener: TimeListener) -> None:
        """Call `listener` after each command."""
        self.on_timed.append(listener)
        self.refresh_threshold()

    def stop_listening(self, listener: TimeListener) -> None:
        self.on_timed.remove(listener)
        self.refresh_threshold()

    def sample_with(self, sampler: Callable[[], object]) -> None:
        """Call `sampler` before a command now and then, also in scripts and transactions, where no timer fires."""
        self._sampler = sampler
        self._next_sample_ns = self._monotonic_ns()

    def _sample(self) -> None:
        assert self._sampler is not None
        self._sampler()
        self.mark_ns = self._monotonic_ns()
        self._next_sample_ns = self.mark_ns + SAMPLE_NS

    def begin(self, session: Session) -> None:
        """Begin the turn of a client, which `end` ends."""
        self.mark_ns = self._monotonic_ns()
        self._pipeline = session
        self._is_interrupted = False

    def end(self) -> None:
        self._pipeline = None

    def interrupt(self) -> None:
        """Work is being done that must not count as the time of the next command."""
        self._is_interrupted = True

    def start(self, session: Session) -> i64:
        """The time at which a command starts."""
        if self._is_interrupted or session is not self._pipeline:
            self._is_interrupted = False
            self.mark_ns = self._monotonic_ns()
        if self.mark_ns >= self._next_sample_ns and self.may_sample:
            self._sample()
        return self.mark_ns

    def stop(self, session: Session, command: Command, argv: list[bytes], started_ns: i64, reply: object) -> None:
        """Record a command that has returned."""
        now_ns: i64 = self._monotonic_ns()
        spent_ns = now_ns - started_ns
        self.mark_ns = now_ns
        if spent_ns >= LONG_NS:
            self._is_interrupted = True
        if self.blocked is not None and self._count_later(session, command, argv, spent_ns):
            self._report(session, command, argv, spent_ns, reply)
        else:
            self._count(command, spent_ns)
            if spent_ns >= self.slow_ns:
                self._log_slow(session, command, argv, spent_ns)
                self._report(session, command, argv, spent_ns, reply)
        if self.on_call:
            self._announce(session, command, argv)

    def _count_later(self, session: Session, command: Command, argv: list[bytes], spent_ns: int) -> bool:
        """Whether this command has blocked its client: then it is counted and logged when it ends, as in Redis."""
        waiter, self.blocked = self.blocked, None
        if waiter is None or waiter.done or waiter.session is not session:
            return False
        waiter.command, waiter.argv, waiter.spent_ns = command, argv, spent_ns
        return True

    def unblocked(self, waiter: Waiter, reply: object) -> None:
        """Record a blocked command that ends with this reply."""
        command = waiter.command
        if command is None:
            return
        if waiter.is_refused:
            command.rejected += 1
            return
        if isinstance(reply, ReplyError):
            command.failed += 1
        self._count(command, waiter.spent_ns)
        self._log_slow(waiter.session, command, waiter.argv, waiter.spent_ns)

    def _log_slow(self, session: Session, command: Command, argv: list[bytes], spent_ns: int) -> None:
        command_log = self._stats.command_log
        if 0 <= command_log.slower_ns <= spent_ns and not session.is_console:
            command_log.note(SLOW, session, command, argv, spent_ns // 1000)
        self._stats.note_latency(b"fast-command" if command.flags & FAST else b"command", spent_ns)

    def _report(self, session: Session, command: Command, argv: list[bytes], spent_ns: int, reply: object) -> None:
        for listener in self.on_timed:
            listener(session, command, argv, spent_ns, reply)

    def _announce(self, session: Session, command: Command, argv: list[bytes]) -> None:
        self._is_interrupted = True
        for listener in self.on_call:
            listener(session, command, argv)

    def _count(self, command: Command, spent_ns: i64) -> None:
        """Add a call and its time to the statistics of a command."""
        self._stats.counters.commands += 1
        command.calls += 1
        command.nanoseconds += spent_ns
        bucket = spent_ns >> FINE_SHIFT
        if command.count_quickly(bucket):
            return
        latencies = command.latencies
        if latencies is None:
            if not self.tracks_latency:
                return
            latencies = command.latencies = [0] * BUCKETS
        if bucket >= FINE_BUCKETS:
            bucket = coarse_bucket(spent_ns)
        latencies[bucket] = latencies[bucket] + 1  # mypyc compiles += on an item to a slower, generic call
