"""Applies lowered limits to existing data, even while no client sends commands.

Keys over `maxmemory` are evicted, and keys over `tracking-table-max-keys` are removed from the tracking table, in
slices between other work, like the freeing of large values.  Commands that need memory evict keys themselves.
"""

from typing import Final

from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.memory_limit import DATA_LIMIT
from miniredis.resp.errors import out_of_memory

PAUSE_SECONDS: Final = 0.001
#: Keys removed from the tracking table before the clock is read again.
TRACKED_AT_ONCE: Final = 20


class Shrinking:
    """Runs the slices of one server.  Evictions count as work of `own_session`."""

    def __init__(self, engine: Engine, own_session: Session) -> None:
        self.engine = engine
        self.own_session = own_session
        self._job = engine.scheduler.job("making room")

    def begin(self) -> None:
        """Start if a limit is exceeded, and list the problem if writes are refused."""
        if self._is_too_much():
            self._job.start(self._slice)
        limit = self.engine.memory_limit
        is_reported = limit.refusals is not None and limit.refusals.report()
        if not is_reported and limit.was_full and self._is_over_memory():
            refusal = out_of_memory().message.decode()
            self.engine.problems.enter(DATA_LIMIT, "", f"Commands that add data are refused: {refusal}")

    def _slice(self, end_ns: int) -> float | None:
        engine = self.engine
        try:
            while self._is_too_much() and self._step():
                if engine.time.monotonic_ns() >= end_ns:
                    return PAUSE_SECONDS
            return None
        finally:
            engine.delivery.deliver_background(self.own_session)

    def _is_too_much(self) -> bool:
        return self._is_over_memory() or self.engine.tracking.is_too_large()

    def _is_over_memory(self) -> bool:
        engine = self.engine
        return engine.memory_limit.is_exceeded() and not engine.admission.gates & GATE_LOADING

    def _step(self) -> bool:
        """Remove a few keys; returns whether that had an effect."""
        if self.engine.tracking.is_too_large():
            self.engine.tracking.forget(TRACKED_AT_ONCE)
            return True
        before = self.engine.keyspace.statistics.evicted
        self.engine.memory_limit.make_room()
        return self.engine.keyspace.statistics.evicted > before
