"""Frees the deleted values of users' modules that have reference cycles.

Only a full garbage collection finds them.  It blocks all clients, so the server runs one only if a type is known to
have cycles (modules/measuring.py), the data has changed, and much of the process is not counted as used.

The server looks for cycles in samples of each type.  If it has found one, it frees deleted values by a full garbage
collection whenever the process exceeds `used_memory` by a quarter and 8 MB, and logs a warning once.  Each collection
blocks all clients, for 0.2 to 0.4 seconds per million objects.
"""

import gc
from collections.abc import Callable
from typing import Final

from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.executor import Engine

#: The minimum expected gain of a garbage collection: in bytes, and as a fraction (1/4) of the data.
WORTH_BYTES: Final = 8 << 20
WORTH_SHARE: Final = 4
#: The pause after a collection, as a multiple of its duration.  It ends early if the waste grows by as much again.
REST: Final = 50


def collect_all() -> None:
    gc.unfreeze()  # the values that were loaded at the start are frozen
    gc.collect()


class CycleCollection:
    """Decides when to collect; `release` then returns the memory."""

    def __init__(self, engine: Engine, release: Callable[[], None], has_snapshot: Callable[[], bool]) -> None:
        self._engine = engine
        self._release = release
        self._has_snapshot = has_snapshot
        #: Counters that show a change of the data since the last collection, and the least waste since then.
        self._state: tuple[int, ...] = ()
        self._left_bytes = 0
        self._rested_ns = 0

    def check(self) -> None:
        """Called in each round of upkeep."""
        engine = self._engine
        measures = engine.keyspace.values.forms.measures
        names = [kind.__name__ for kind, measure in measures.items() if getattr(measure, "has_cycles", False)]
        if not names or self._has_snapshot():  # a collection would copy the pages that a forked child shares
            return
        used_bytes, begun_ns = engine.memory.used(), engine.time.monotonic_ns()
        wasted_bytes = engine.platform.rss_bytes() - engine.memory.at_start - used_bytes
        self._left_bytes = min(self._left_bytes, wasted_bytes) if begun_ns < self._rested_ns else 0
        state = (engine.effects.dirty, engine.keyspace.total_keys(), DISCARDED.freed)
        if state == self._state or wasted_bytes - self._left_bytes < max(WORTH_BYTES, used_bytes // WORTH_SHARE):
            return
        if not self._state:
            engine.log("warning", f"Values of {', '.join(names)} have reference cycles: freeing them pauses the server")
        collect_all()
        self._state, self._left_bytes = state, wasted_bytes
        self._rested_ns = begun_ns + REST * (engine.time.monotonic_ns() - begun_ns)
        self._release()
