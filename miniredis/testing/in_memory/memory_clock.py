"""The clock and the timers of a server in memory.

The time moves only on request.  If the clock `runs`, it also follows real time, and the users of the server run
the calls that have become due.
"""

from bisect import insort
from collections.abc import Callable
from operator import attrgetter
from typing import Any

from miniredis import real_time

_due_s = attrgetter("due_s")


class DueCall:
    """A scheduled call, with the methods of Twisted's IDelayedCall."""

    def __init__(self, owner: MemoryClock, due_s: float, call: Callable[[], object]) -> None:
        self._owner = owner
        self.due_s = due_s
        self.call = call

    def active(self) -> bool:
        return self in self._owner.calls

    def cancel(self) -> None:
        if self in self._owner.calls:
            self._owner.calls.remove(self)

    def getTime(self) -> float:
        return self.due_s

    def reset(self, seconds: float) -> None:
        """Schedule the call anew, this many seconds from now."""
        self._move(self._owner.seconds() + seconds)

    def delay(self, seconds: float) -> None:
        """Postpone the call by this many more seconds."""
        self._move(self.due_s + seconds)

    def _move(self, due_s: float) -> None:
        self.cancel()
        self.due_s = due_s
        insort(self._owner.calls, self, key=_due_s)


class MemoryClock:
    """Provides `callLater` and `seconds` like a reactor."""

    def __init__(self, runs: bool = False) -> None:
        self.runs = runs
        self._from_s: float = real_time.clock.monotonic() if runs else 0.0
        #: Seconds by which tests have moved the time.
        self.moved_s = 0.0
        #: Seconds that have passed for the timers, but not for the wall clock.
        self._skipped_s = 0.0
        #: Scheduled calls, the next one first.
        self.calls: list[DueCall] = []

    def start_anew(self) -> None:
        self._from_s = real_time.clock.monotonic()
        self._skipped_s = 0.0

    def seconds(self) -> float:
        if not self.runs:
            return self.moved_s
        return self.moved_s + self._skipped_s + real_time.clock.monotonic() - self._from_s

    def callLater(self, delay: float, call: Callable[..., object], *args: Any, **kwargs: Any) -> DueCall:
        made = DueCall(self, self.seconds() + delay, (lambda: call(*args, **kwargs)) if args or kwargs else call)
        insort(self.calls, made, key=_due_s)
        return made

    def getDelayedCalls(self) -> list[DueCall]:
        return list(self.calls)

    def advance(self, seconds: float) -> None:
        """Move the time forward and run the calls that are due."""
        self.moved_s += seconds
        self.make_due_calls()

    def skip(self, seconds: float) -> None:
        """As `advance`, for the timers of a running clock only."""
        self._skipped_s += seconds
        self.make_due_calls()

    def make_due_calls(self) -> None:
        while self.calls and self.calls[0].due_s <= self.seconds():
            self.calls.pop(0).call()

    def wait_s(self) -> float | None:
        """Seconds until the next call is due; None if there is none."""
        return max(self.calls[0].due_s - self.seconds(), 0.0) if self.calls else None
