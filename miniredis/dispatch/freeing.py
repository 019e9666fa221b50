"""Frees the memory of deleted values in short slices between other work.

Commands that delete much data (DEL of a large value, FLUSHALL) only detach it; `datatypes.discarded` keeps it until it
is freed here.
"""

from typing import Final

from twisted.internet.defer import Deferred

from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.scheduler import Scheduler

PAUSE_SECONDS: Final = 0.002
#: Places of table directories freed between two checks of the time: about 50 microseconds of work.
PLACES_AT_ONCE: Final = 16
#: Places freed at once when a client waits for the memory: some milliseconds of work.
PLACES_INLINE: Final = 500


class Freeing:
    """Frees the deleted values of one server, and notifies the clients that wait until all are freed."""

    def __init__(self, scheduler: Scheduler, time: TimeSource) -> None:
        self._time = time
        self._job = scheduler.job("freeing memory")
        self._waiting: list[Deferred[object]] = []

    def begin(self) -> None:
        """Start freeing deleted values if there are any and it has not started yet."""
        if DISCARDED.pending > 0:
            self._job.start(self._slice, PAUSE_SECONDS)

    def _slice(self, end_ns: int) -> float | None:
        while DISCARDED.free(PLACES_AT_ONCE):
            if self._time.monotonic_ns() >= end_ns:
                return PAUSE_SECONDS
        waiting, self._waiting = self._waiting, []
        for deferred in waiting:
            deferred.callback(None)
        return None

    def finish(self) -> Deferred[object] | None:
        """Free the deleted values; return None if that is done, else a Deferred that fires when it is."""
        if not DISCARDED.free(PLACES_INLINE):
            return None
        deferred: Deferred[object] = Deferred()
        self._waiting.append(deferred)
        self.begin()
        return deferred
