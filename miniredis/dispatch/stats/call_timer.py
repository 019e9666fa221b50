"""Measures the execution time of commands: for series of the same fast command once, for others one by one.

Pipelines often repeat one command, and reading the clock for each call would cost as much as some commands do.  A
series ends with a different command, at the end of the client's turn, or before a command that may be slow.  The
measured time is divided among the calls of the series; the numbers of calls are exact.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from mypy_extensions import i64

from miniredis.commands.declaration import Command
from miniredis.dispatch.stats.latency import BUCKETS, FINE_BUCKETS, FINE_SHIFT, coarse_bucket

if TYPE_CHECKING:
    from miniredis.dispatch.clients.session import Session

#: Commands with more arguments are always measured one by one.
RUN_ARGUMENTS: Final = 8
#: If the slow log has a lower threshold than by default, all commands are measured one by one: a series that takes so
#: long could consist of fast commands.
RUNS_FROM_NS: Final = 10_000_000
NOTHING: Final[list[bytes]] = []


class CallCount:
    """The calls of all commands together."""

    def __init__(self) -> None:
        self.total: i64 = 0


class CallTimer:
    """Calls `note_slow` for each command or series that took at least `slow_ns`; for a series, the reply is None.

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
        #: When the previous measurement ended.
        self.mark_ns: i64 = 0
        #: Whether series are allowed: the caller will call `end` after the client's turn.
        self.may_group = False
        #: The command that the current series repeats; None while a command is measured alone.
        self.run_of: Command | None = None
        self.run_length: i64 = 0
        self.session: Session | None = None
        self.argv: list[bytes] = NOTHING
        #: Whether the running command, which is measured alone, has blocked its client.
        self.has_blocked = False

    def begin(self) -> None:
        """Start measuring at the beginning of a client's turn."""
        self.mark_ns = self._monotonic_ns()
        self.may_group = self.slow_ns >= RUNS_FROM_NS

    def end(self) -> None:
        if self.run_length > 0:
            self.settle()
        self.may_group = False

    def before_other(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """End the current series, as a different command follows, and start a new one if that command is fast."""
        if self.run_length > 0:
            self.settle()
        brief = command.is_brief and self.may_group and len(argv) <= RUN_ARGUMENTS
        self.run_of = command if brief else None
        self.session = session if brief else None

    def after_other(
        self, session: Session, command: Command, argv: list[bytes], started_ns: i64, reply: object
    ) -> None:
        """Record a command that was measured alone, after any series of commands that ran within it (EXEC, scripts)."""
        now_ns: i64 = 0
        if self.run_length > 0:
            self.settle()
            now_ns = self.mark_ns
        else:
            now_ns = self._monotonic_ns()
        spent_ns = now_ns - started_ns
        self.mark_ns = now_ns
        if self.has_blocked:
            self.has_blocked = False
            self._note_blocked(session, command, argv, spent_ns, reply)
            return
        self.account(command, 1, spent_ns)
        if spent_ns >= self.slow_ns:
            self._note_slow(session, command, argv, spent_ns, reply)

    def settle(self) -> None:
        """End and record the current series."""
        command = self.run_of
        session = self.session
        assert command is not None and session is not None
        now_ns: i64 = self._monotonic_ns()
        spent_ns = now_ns - self.mark_ns
        self.mark_ns = now_ns
        self.account(command, self.run_length, spent_ns)
        if spent_ns >= self.slow_ns:
            self._note_slow(session, command, self.argv, spent_ns, None)
        self.run_of = None
        self.run_length = 0
        self.session = None
        self.argv = NOTHING

    def account(self, command: Command, calls: i64, spent_ns: i64) -> None:
        """Add calls and their time to the statistics of a command."""
        self._calls.total += calls
        command.calls += calls
        command.nanoseconds += spent_ns
        latencies = command.latencies
        if latencies is None:
            if not self.tracks_latency:
                return
            latencies = command.latencies = [0] * BUCKETS
        each_ns = spent_ns if calls == 1 else spent_ns // calls
        bucket = each_ns >> FINE_SHIFT
        if bucket >= FINE_BUCKETS:
            bucket = coarse_bucket(each_ns)
        latencies[bucket] = latencies[bucket] + calls  # mypyc compiles += on an item to a slower, generic call
