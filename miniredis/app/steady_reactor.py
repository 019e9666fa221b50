"""Monotonic timers in a reactor that belongs to an application.

Twisted's timers follow the wall clock: a step forward fires them early, and a step back stops them for as long.  The
server's own reactor gets a monotonic clock (reactor.py).  That of an application must keep its `seconds`.
"""

import threading
from collections.abc import Callable
from typing import Any, Final

from twisted.internet.base import DelayedCall, ReactorBase
from twisted.internet.task import LoopingCall
from zope.interface import directlyProvides, providedBy

from miniredis import real_time

#: How often a thread has the clocks compared.  No timer can do that, since a step back stops them all.
CHECK_S: Final = 0.25
#: A smaller step back only delays the timers by as much.
SMALLEST_STEP_S: Final = 0.05


def follows_wall_clock(reactor: Any) -> bool:
    return isinstance(reactor, ReactorBase) and "seconds" not in vars(reactor)


class SteadyReactor:
    """Has its own `seconds` and `callLater`; all other attributes are those of the real reactor."""

    def __init__(self, reactor: Any) -> None:
        self._reactor = reactor
        self.seconds: Callable[[], float] = real_time.clock.monotonic
        #: For each pending call, the timer of the real reactor.
        self._alarms: dict[DelayedCall, Any] = {}
        self._rounds: dict[LoopingCall, DelayedCall] = {}
        self._is_check_due = False
        #: The furthest that the wall clock was ahead when a timer was set, since the last check.
        self._highest_offset_s = self._offset_s()
        self._stopping = threading.Event()
        self._watcher: threading.Thread | None = None
        directlyProvides(self, providedBy(reactor))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._reactor, name)

    def callLater(self, delay: float, function: Callable[..., Any], *args: object, **kwargs: object) -> DelayedCall:
        if isinstance(function, LoopingCall):
            # An early round does no harm, so the real reactor has the call itself, where tools look for it.
            self._note_offset()
            self._rounds[function] = self._reactor.callLater(delay, function)
            return self._rounds[function]
        call = DelayedCall(self.seconds() + delay, function, args, kwargs, self._disarm, self._rearm, self.seconds)
        self._arm(call)
        return call

    def _offset_s(self) -> float:
        return float(self._reactor.seconds() - self.seconds())

    def _note_offset(self) -> None:
        self._highest_offset_s = max(self._highest_offset_s, self._offset_s())

    def _arm(self, call: DelayedCall) -> None:
        self._note_offset()
        self._alarms[call] = self._reactor.callLater(max(call.getTime() - self.seconds(), 0), self._ring, call)

    def _disarm(self, call: DelayedCall) -> None:
        self._alarms.pop(call).cancel()

    def _rearm(self, call: DelayedCall) -> None:
        self._alarms[call].cancel()
        self._arm(call)

    def _catch_up(self) -> None:
        """Set the timers again that the wall clock has delayed."""
        self._is_check_due = False
        offset_s = self._offset_s()
        highest_s, self._highest_offset_s = self._highest_offset_s, offset_s
        self._rounds = {loop: call for loop, call in self._rounds.items() if call.active()}
        if offset_s < highest_s - SMALLEST_STEP_S:
            for call in self._rounds.values():
                call.reset(0)
            for call in list(self._alarms):
                self._rearm(call)

    def _ring(self, call: DelayedCall) -> None:
        if call.getTime() > self.seconds():
            self._arm(call)
            return
        del self._alarms[call]
        call.called = 1
        call.func(*call.args, **call.kw)

    def start_watching(self) -> None:
        """Notice steps back from now on."""
        if self._watcher is None:
            self._stopping.clear()
            self._watcher = threading.Thread(target=self._watch, name=real_time.CLOCK_THREAD, daemon=True)
            self._watcher.start()

    def stop_watching(self) -> None:
        if self._watcher is not None:
            self._stopping.set()
            self._watcher.join()
            self._watcher = None

    def _watch(self) -> None:
        while not self._stopping.wait(CHECK_S):
            if not self._is_check_due:
                self._is_check_due = True
                self._reactor.callFromThread(self._catch_up)
