"""The clock of simulations."""

from bisect import insort

from twisted.internet.base import DelayedCall
from twisted.internet.task import Clock


class EventClock(Clock):
    """A Clock that keeps its calls in order; Twisted's sorts them again for each call that it adds or runs.

    Calls can be cancelled but not moved to another time.
    """

    def callLater(self, delay, callable, *args, **kw):
        call = DelayedCall(self.rightNow + delay, callable, args, kw, self.calls.remove, None, self.seconds)
        insort(self.calls, call, key=DelayedCall.getTime)
        return call

    def advance(self, amount):
        self.rightNow += amount
        while self.calls and self.calls[0].getTime() <= self.rightNow:
            call = self.calls.pop(0)
            assert not call.delayed_time, "a call was moved"
            call.called = 1
            call.func(*call.args, **call.kw)

    def advance_to_next(self, end):
        """Run the next calls, unless they are due after `end`; returns whether there were any."""
        if not self.calls or self.calls[0].getTime() > end:
            return False
        self.advance(max(0.0, self.calls[0].getTime() - self.rightNow))
        return True
