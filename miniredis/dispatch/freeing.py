"""Frees the memory of deleted values in short slices between other work.

Commands that delete much data (DEL of a large value, FLUSHALL) only detach it; `datatypes.discarded` keeps it until it
is freed here.  Each slice is limited in time, and clients are served in the pauses between slices.
"""

from __future__ import annotations

from typing import Final

from twisted.internet.defer import Deferred

from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.environment import DelayedCall, TimeSource

SLICE_NS: Final = 1_500_000
PAUSE_SECONDS: Final = 0.004
#: Places of table directories freed between two checks of the time: about 50 microseconds of work.
PLACES_AT_ONCE: Final = 16
#: Places freed at once when a client waits for the memory: some milliseconds of work.
PLACES_INLINE: Final = 500


class Freeing:
    """Frees the deleted values of one server, and notifies the clients that wait until all are freed."""

    def __init__(self, time: TimeSource) -> None:
        self._time = time
        self._next: DelayedCall | None = None
        self._waiting: list[Deferred[object]] = []

    def begin(self) -> None:
        """Start freeing deleted values if there are any and it has not started yet."""
        if DISCARDED.pending > 0 and self._next is None:
            self._next = self._time.call_later(PAUSE_SECONDS, self._run)

    def _run(self) -> None:
        self._next = None
        deadline_ns = self._time.monotonic_ns() + SLICE_NS
        while DISCARDED.free(PLACES_AT_ONCE):
            if self._time.monotonic_ns() >= deadline_ns:
                self._next = self._time.call_later(PAUSE_SECONDS, self._run)
                return
        waiting, self._waiting = self._waiting, []
        for deferred in waiting:
            deferred.callback(None)

    def finish(self) -> Deferred[object] | None:
        """Free the deleted values; return None if that is done, else a Deferred that fires when it is."""
        if not DISCARDED.free(PLACES_INLINE):
            return None
        deferred: Deferred[object] = Deferred()
        self._waiting.append(deferred)
        self.begin()
        return deferred

    def stop(self) -> None:
        """Stop freeing, because the process ends; clients that wait get no reply."""
        if self._next is not None and self._next.active():
            self._next.cancel()
        self._next = None
