"""Measures the execution time of each command.

Reading the clock costs as much as some commands do.  So within a client's pipeline, the reading that ends one command
also starts the next, whose time then includes the little work between them.  Where that work can be long (a large
request or reply, eviction, listeners to effects), its code calls `interrupt`, and the next command reads the clock
anew.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from mypy_extensions import i64

from miniredis.commands.declaration import Command
from miniredis.dispatch.stats.latency import BUCKETS, FINE_BUCKETS, FINE_SHIFT, coarse_bucket

if TYPE_CHECKING:
    from miniredis.dispatch.clients.session import Session

#: After a command of this duration, its reply or its arguments may take long to encode and to free.
LONG_NS: Final = 50_000


class CallCount:
    """The calls of all commands together."""

    def __init__(self) -> None:
        self.total: i64 = 0


class CallTimer:
    """Calls `note_slow` for each command that took at least `slow_ns`.

    A command that has blocked its client is not counted here, but passed to `note_blocked`.
    """

    def __init__(
        self,
        calls: CallCount,
        monotonic_ns: Callable[[], int],
        note_slow: Callable[[Session, Command, list[bytes], int, object], None],
        note_blocked: Callable[[Session, Command, list[bytes], int, object], None],
    ) -> None:
        self._calls = calls
        self._monotonic_ns = monotonic_ns
        self._note_slow = note_slow
        self._note_blocked = note_blocked
        self.slow_ns: i64 = 1 << 62
        self.tracks_latency = True
        #: The last reading of the clock.
        self.mark_ns: i64 = 0
        #: The client whose requests run one after the other.
        self._pipeline: Session | None = None
        self._is_interrupted = False
        #: Whether the running command has blocked its client.
        self.has_blocked = False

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
        return self.mark_ns

    def stop(self, session: Session, command: Command, argv: list[bytes], started_ns: i64, reply: object) -> None:
        """Record a command that has returned."""
        now_ns: i64 = self._monotonic_ns()
        spent_ns = now_ns - started_ns
        self.mark_ns = now_ns
        if spent_ns >= LONG_NS:
            self._is_interrupted = True
        if self.has_blocked:
            self.has_blocked = False
            self._note_blocked(session, command, argv, spent_ns, reply)
            return
        self.account(command, spent_ns)
        if spent_ns >= self.slow_ns:
            self._note_slow(session, command, argv, spent_ns, reply)

    def account(self, command: Command, spent_ns: i64) -> None:
        """Add a call and its time to the statistics of a command."""
        self._calls.total += 1
        command.calls += 1
        command.nanoseconds += spent_ns
        latencies = command.latencies
        if latencies is None:
            if not self.tracks_latency:
                return
            latencies = command.latencies = [0] * BUCKETS
        bucket = spent_ns >> FINE_SHIFT
        if bucket >= FINE_BUCKETS:
            bucket = coarse_bucket(spent_ns)
        latencies[bucket] = latencies[bucket] + 1  # mypyc compiles += on an item to a slower, generic call
