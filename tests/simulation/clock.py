"""The clock of all profiles: a queue of events, and a time that jumps from one to the next."""

import heapq
from functools import partial
from itertools import count

from twisted.internet.error import AlreadyCalled


class Timer:
    """As Twisted's `DelayedCall`, but it cannot be moved to another time."""

    def __init__(self, when: float, call) -> None:
        self.when, self.call = when, call

    def active(self) -> bool:
        return self.call is not None

    def getTime(self) -> float:
        return self.when

    def cancel(self) -> None:
        if self.call is None:
            raise AlreadyCalled
        self.call = None

    def fire(self) -> None:
        call, self.call = self.call, None
        if call is not None:
            call()


class EventClock:
    """Events of the same time run in the order in which they were added."""

    def __init__(self, now: float = 0.0) -> None:
        self.now = now
        self._events: list[tuple] = []
        self._order = count()

    def seconds(self) -> float:
        return self.now

    def at(self, when: float, call, *arguments) -> None:
        heapq.heappush(self._events, (when, next(self._order), call, arguments))

    def later(self, delay: float, call) -> None:
        self.at(self.now + delay, call)

    def callLater(self, delay: float, call, *arguments, **options) -> Timer:
        timer = Timer(self.now + delay, partial(call, *arguments, **options))
        self.at(timer.when, timer.fire)
        return timer

    def run_next(self) -> None:
        self.now, _, call, arguments = heapq.heappop(self._events)
        call(*arguments)

    def advance_to(self, end: float) -> None:
        while self._events and self._events[0][0] <= end:
            self.run_next()
        self.now = end

    def advance(self, amount: float) -> None:
        self.advance_to(self.now + amount)

    def advance_to_next(self, end: float) -> bool:
        """Run the events of the next time, unless that is after `end`; returns whether there were any."""
        if not self._events or self._events[0][0] > end:
            return False
        self.advance_to(self._events[0][0])
        return True
