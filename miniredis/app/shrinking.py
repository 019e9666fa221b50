"""Applies lowered limits to existing data, even while no client sends commands.

Keys over `maxmemory` are evicted, and keys over `tracking-table-max-keys` are removed from the tracking table, in
slices between other work, like the freeing of large values.  Commands that need memory evict keys themselves.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING

SLICE_NS: Final = 1_500_000
PAUSE_SECONDS: Final = 0.002
#: Keys removed from the tracking table before the clock is read again.
TRACKED_AT_ONCE: Final = 20


class Shrinking:
    """Runs the slices of one server.  Evictions count as work of `own_session`."""

    def __init__(self, engine: Engine, own_session: Session) -> None:
        self.engine = engine
        self.own_session = own_session
        self._next: DelayedCall | None = None

    def begin(self) -> None:
        """Start if a limit is exceeded and no slice is scheduled."""
        if self._next is None and self._is_too_much():
            self._next = self.engine.time.call_later(0, self._run)

    def stop(self) -> None:
        if self._next is not None and self._next.active():
            self._next.cancel()
        self._next = None

    def _run(self) -> None:
        self._next = None
        self.engine.begin_turn()
        try:
            has_more = self._slice()
        except Exception as defect:
            # The next round of upkeep tries again.
            self.engine.log.defect("making room failed", defect)
            return
        if has_more:
            self._next = self.engine.time.call_later(PAUSE_SECONDS, self._run)

    def _slice(self) -> bool:
        """Run one slice; returns whether another one is needed."""
        engine = self.engine
        deadline_ns = engine.time.monotonic_ns() + SLICE_NS
        try:
            while self._is_too_much():
                if not self._step():
                    return False
                if engine.time.monotonic_ns() >= deadline_ns:
                    return True
            return False
        finally:
            engine.delivery.deliver_background(self.own_session)

    def _is_too_much(self) -> bool:
        return self._is_over_memory() or self.engine.tracking.is_too_large()

    def _is_over_memory(self) -> bool:
        engine = self.engine
        limit = engine.memory_limit.limit
        return 0 < limit < engine.memory.counted() and not engine.admission.gates & GATE_LOADING

    def _step(self) -> bool:
        """Remove a few keys; returns whether that had an effect."""
        if self.engine.tracking.is_too_large():
            self.engine.tracking.forget(TRACKED_AT_ONCE)
            return True
        before = self.engine.keyspace.statistics.evicted
        self.engine.memory_limit.make_room()
        return self.engine.keyspace.statistics.evicted > before
