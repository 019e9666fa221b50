"""Periodic work of the server: active expiry, freeing discarded values, statistics.

Runs `hz` times a second.  Each task has a time limit.  If one fails, that is logged, and the other tasks and the next
round still run.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.app.shrinking import Shrinking
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine

#: The percentage of a round that active expiry may use at the lowest `active-expire-effort`.
EXPIRY_SHARE: Final = 25
#: Percentage points that each further step of effort adds.
EXPIRY_SHARE_A_STEP: Final = 2
#: A task that estimates memory pauses this many times as long as it took.
ESTIMATE_PAUSE: Final = 200
#: Without maxmemory, the peak of memory is updated at most this often.
PEAK_INTERVAL_NS: Final = 1_000_000_000
#: The search for large values runs this long at a time, and for at most so many buckets of keys.
WALK_NS: Final = 400_000
WALK_BUCKETS: Final = 200


class Upkeep:
    """The periodic work of one server."""

    def __init__(self, engine: Engine, own_session: Session) -> None:
        self.engine = engine
        self.own_session = own_session
        self.shrinking = Shrinking(engine, own_session)
        #: The tasks of each round; other subsystems append theirs.
        self.rounds: list[Callable[[], None]] = [
            self.expire,
            self.free,
            engine.stats.sample_rates,
            self.note_memory,
            self.find_large_values,
            self.note_use_of_keys,
            self.shrinking.begin,
            engine.client_limits.check_clients,
        ]
        #: Whether a forked child shares the memory: reading a value then copies its page.
        self.has_child: Callable[[], bool] = lambda: False
        self._deadline_ns: int = 0
        self._next_peak_ns: int = 0
        self._next_walk_ns: int = 0

    def run(self) -> None:
        """Run one round."""
        if self.engine.process.periodic_work_is_paused:
            return
        self.engine.begin_turn()
        began_ns = self.engine.timer.mark_ns
        for work in self.rounds:
            try:
                work()
            except Exception as defect:
                self.engine.stats.counters.unexpected_errors += 1
                self.engine.log.defect("periodic work failed", defect)
        self.engine.stats.counters.periodic_ns += self.engine.time.monotonic_ns() - began_ns
        self.engine.stats.note_turn(began_ns)
        self.engine.stats.counters.periodic_turns += 1

    def expire(self) -> None:
        """Delete expired keys."""
        config = self.engine.config
        share = EXPIRY_SHARE + EXPIRY_SHARE_A_STEP * (config.int("active-expire-effort") - 1)
        begun_ns = self.engine.time.monotonic_ns()
        self._deadline_ns = begun_ns + 1_000_000_000 // config.int("hz") * share // 100
        self.engine.active_expiry.run(self._time_is_left)
        spent_ns = self.engine.time.monotonic_ns() - begun_ns
        self.engine.stats.counters.expiry_ns += spent_ns
        self.engine.stats.note_latency(b"expire-cycle", spent_ns)
        self.engine.delivery.deliver_background(self.own_session)

    def _time_is_left(self) -> bool:
        return self.engine.time.monotonic_ns() < self._deadline_ns

    def note_memory(self) -> None:
        """Update the peak memory that INFO shows, even if no client asks for it while it lasts."""
        now_ns = self.engine.time.monotonic_ns
        began_ns = now_ns()
        if self.engine.keyspace.memory.active or began_ns >= self._next_peak_ns:
            self.engine.memory.used()
            self._next_peak_ns = began_ns + max((now_ns() - began_ns) * ESTIMATE_PAUSE, PEAK_INTERVAL_NS)

    def find_large_values(self) -> None:
        """Continue the search for values that the sample behind used_memory would miss."""
        now_ns = self.engine.time.monotonic_ns
        began_ns = now_ns()
        if self.engine.keyspace.memory.active or began_ns < self._next_walk_ns or self.has_child():
            return
        for _ in range(WALK_BUCKETS):
            if not self.engine.memory.estimate.walk() or now_ns() - began_ns >= WALK_NS:
                break
        self._next_walk_ns = began_ns + (now_ns() - began_ns) * ESTIMATE_PAUSE

    def note_use_of_keys(self) -> None:
        """Note whether any key was used since the last round, for the first OBJECT IDLETIME."""
        self.engine.keyspace.unused_since_ms()

    def free(self) -> None:
        """Start freeing discarded values; this continues in slices between the rounds."""
        self.engine.freeing.begin()
