"""A clock for tests, which can be frozen and moved, and a reactor that uses it.

When time is moved forward, due calls run in order, each at its own time.  Periodic work of a server runs ten times a
second, which would be very many calls for a long period.  So after `calls_on_the_way` calls the rest of the period is
skipped, as if the machine had been suspended.  The reactor gets a turn after each step, so that connected servers
(sentinels, cluster nodes, replicas) receive each other's messages in time.

One clock may control several servers.  Use it in the reactor's thread only; other threads may call only `shift`.
"""

from collections.abc import Callable
from typing import Any, Final

from twisted.internet.base import DelayedCall
from twisted.internet.defer import Deferred
from twisted.internet.interfaces import IReactorTime
from twisted.logger import Logger
from zope.interface import directlyProvides, implementer, providedBy

from miniredis import real_time
from miniredis.dispatch.environment import TimeSource

MAX_CALLS_PER_ADVANCE: Final = 1000
#: The limit for servers that monitor others: a skipped period looks like a failure to them, and a sentinel enters TILT
#: mode.
MAX_CALLS_OF_NODES: Final = 50_000
#: Calls run this long after their due time, never before it: a LoopingCall that runs early would run twice.
LATE_NS: Final = 1000


@implementer(IReactorTime)
class MovableClock:
    """Provides `callLater` and `seconds` like a reactor.  If `frozen`, time moves only when the test moves it."""

    def __init__(self, reactor: Any, frozen: bool = False) -> None:
        self._reactor = reactor
        self._log = Logger(namespace="miniredis")
        self.calls_on_the_way: int = MAX_CALLS_PER_ADVANCE
        self._calls: list[Any] = []
        #: The real reactor's call that runs the due calls.
        self._wakeup: Any = None
        self._wall_offset_ns = real_time.steady_wall_ns() - real_time.clock.monotonic_ns()
        self._frozen_at_ns = real_time.clock.monotonic_ns() if frozen else -1
        self._moved_by_ns = 0  # by which tests have moved the time
        #: Called before each due call, so that servers read the time again.
        self.on_moment: list[Callable[[], None]] = []

    # -- reading the time

    def monotonic_ns(self) -> int:
        running_ns: int = self._frozen_at_ns if self._frozen_at_ns >= 0 else real_time.clock.monotonic_ns()
        return running_ns + self._moved_by_ns

    def wall_us(self) -> int:
        """Unix time in microseconds."""
        return (self.monotonic_ns() + self._wall_offset_ns) // 1000

    def seconds(self) -> float:
        return self.monotonic_ns() / 1e9

    def source(self) -> TimeSource:
        """The time source for a server.  DEBUG SLEEP blocks the thread, or moves the time if it is frozen."""
        return TimeSource(self.wall_us, self.monotonic_ns, self.callLater, self._sleep)

    def _sleep(self, seconds: float) -> None:
        if self._frozen_at_ns >= 0:
            self.shift(seconds)
        else:
            real_time.clock.sleep(seconds)

    # -- scheduled calls

    def callLater(self, delay: float, callable: Callable[..., Any], *args: object, **kwargs: object) -> Any:
        due = DelayedCall(
            self.seconds() + delay, callable, args, kwargs, self._calls.remove, self._rescheduled, self.seconds
        )
        self._calls.append(due)
        self._arm()
        return due

    def getDelayedCalls(self) -> list[Any]:
        return list(self._calls)

    def _rescheduled(self, call: Any) -> None:
        """Called when a call was rescheduled."""
        self._arm()

    def _earliest(self) -> Any:
        return min(self._calls, key=_due_s, default=None)

    def _arm(self) -> None:
        """Schedule a call of the real reactor for the time at which the first call is due."""
        first = self._earliest()
        if first is None or (self._frozen_at_ns >= 0 and _due_s(first) > self.seconds()):
            return
        wait = max(_due_s(first) - self.seconds(), 0)
        if self._wakeup is not None and self._wakeup.active():
            if self._wakeup.getTime() <= self._reactor.seconds() + wait:
                return
            self._wakeup.cancel()
        self._wakeup = self._reactor.callLater(wait, self.run_due)

    def run_due(self) -> int:
        """Run the calls that are due; return their number."""
        count = self._run_until(self.seconds())
        self._arm()
        return count

    def _run_until(self, end_s: float) -> int:
        """Run the calls that are due by `end_s`, but none that they schedule; return their number."""
        due = sorted((call for call in self._calls if _due_s(call) <= end_s), key=_due_s)
        for call in due:
            if not call.active():
                continue
            self._calls.remove(call)
            call.called = 1
            try:
                for callback in self.on_moment:
                    callback()
                call.func(*call.args, **call.kw)
            except Exception:
                self._log.failure("a delayed call failed")
        return len(due)

    def stop(self) -> None:
        """Cancel all calls."""
        for call in list(self._calls):
            call.cancel()
        if self._wakeup is not None and self._wakeup.active():
            self._wakeup.cancel()
        self._wakeup = None

    # -- moving the time

    def shift(self, seconds: float) -> None:
        """Move the clocks without running calls; the reactor runs due calls soon after.  Any thread may call this."""
        self._moved_by_ns += round(seconds * 1e9)
        self._reactor.callFromThread(self._arm)

    def freeze(self) -> None:
        """Stop the time where it stands."""
        if self._frozen_at_ns < 0:
            self._frozen_at_ns = real_time.clock.monotonic_ns()

    def resume(self) -> None:
        """Let a frozen time run again from where it stands."""
        if self._frozen_at_ns >= 0:
            self._moved_by_ns -= real_time.clock.monotonic_ns() - self._frozen_at_ns
            self._frozen_at_ns = -1
            self._arm()

    def set_wall(self, unix_seconds: float) -> None:
        """Set the wall clock; timers are not affected."""
        self._wall_offset_ns = round(unix_seconds * 1e9) - self.monotonic_ns()
        for callback in self.on_moment:
            callback()

    def advance(self, seconds: float) -> Deferred[None]:
        """Move the time forward; the Deferred fires when all calls that were due have run."""
        if seconds < 0:
            raise ValueError("time goes forward only; set_time steps the wall clock")
        done: Deferred[None] = Deferred()
        end_ns = self._moved_by_ns + round(seconds * 1e9)
        self._step(end_ns, 0, done)
        return done

    def _step(self, end_ns: int, made: int, done: Deferred[None]) -> None:
        left_s = (end_ns - self._moved_by_ns) / 1e9
        first = self._earliest()
        if first is not None and made < self.calls_on_the_way and _due_s(first) - self.seconds() < left_s:
            self._moved_by_ns += max(round((_due_s(first) - self.seconds()) * 1e9), 0) + LATE_NS
            made += self._run_until(self.seconds())
            self._reactor.callLater(0, self._step, end_ns, made, done)
            return
        self._moved_by_ns = max(end_ns, self._moved_by_ns)
        for callback in self.on_moment:
            callback()
        self._run_until(self.seconds())
        self._arm()
        # Let the servers send the output of the last calls first.
        self._reactor.callLater(0, done.callback, None)


def _due_s(call: Any) -> float:
    return float(call.getTime())


class ClockReactor:
    """A reactor with the time of a MovableClock; all other attributes are those of the real reactor."""

    def __init__(self, reactor: Any, clock: MovableClock) -> None:
        self._reactor = reactor
        self.callLater = clock.callLater
        self.seconds = clock.seconds
        self.getDelayedCalls = clock.getDelayedCalls
        directlyProvides(self, providedBy(reactor))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._reactor, name)
