"""Periodic work of the server: active expiry, freeing discarded values, statistics.

Runs `hz` times a second.  Each task has a time limit.  If one fails, that is logged, and the other tasks and the next
round still run.
"""

from collections.abc import Callable
from typing import Final

from miniredis.app.shrinking import Shrinking
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine

#: The percentage of a round that active expiry may use at the lowest `active-expire-effort`.
EXPIRY_SHARE: Final = 25
#: Percentage points that each further step of effort adds.
EXPIRY_SHARE_A_STEP: Final = 2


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
            self.note_use_of_keys,
            self.shrinking.begin,
            engine.client_limits.check_clients,
            engine.problems.tick,
        ]
        self._deadline_ns: int = 0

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
        """Delete expired keys, now or after a long read of some of them."""
        if not self.engine.reads.defers_expiry(self._expire):
            self._expire()

    def _expire(self) -> None:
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
        """Update the peaks of the used memory, even if no client asks for it while they last."""
        self.engine.memory.end_round()

    def note_use_of_keys(self) -> None:
        """Note whether any key was used since the last round, for the first OBJECT IDLETIME."""
        self.engine.keyspace.unused_since_ms()

    def free(self) -> None:
        """Start freeing discarded values; this continues in slices between the rounds."""
        self.engine.freeing.begin()
