"""Sources of the figures for metrics and charts: INFO's fields, and measurements outside the engine.

Nothing here runs per command.  Periodic work measures stalls of the reactor, a thread measures how long the disk takes
to sync, and the hub counts its turns.  Everything else is in INFO anyway.
"""

from __future__ import annotations

from collections.abc import Callable

from miniredis import real_time
from miniredis.dispatch.executor import Engine
from miniredis.engine_commands.info import SECTIONS
from miniredis.persistence.disk import Disk
from miniredis.web.histogram import PowerHistogram

#: Sections of INFO whose figures can be read directly from the engine.
OTHER_SECTIONS = (b"commandstats", b"latencystats", b"errorstats", b"keyspace")


def info_fields(engine: Engine) -> dict[str, str]:
    """The fields of all sections of INFO except those about single commands, errors and databases."""
    found: dict[str, str] = {}
    for name, _, section in SECTIONS:
        if name in OTHER_SECTIONS:
            continue
        fields = section(engine)
        for source in engine.stats.info_sources.get(name, []):
            fields = fields + source()
        for field, value in fields:
            found[field] = value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)
    return found


def subfields(text: str) -> dict[str, str]:
    """`ip=10.0.0.1,port=6379` as a dict."""
    return dict(part.split("=", 1) for part in text.split(",") if "=" in part)


def _no_batches() -> tuple[list[int], int]:
    return [], 0


class ProcessFigures:
    """Measurements outside the engine of one server; times are in microseconds."""

    def __init__(self) -> None:
        self.stalls = PowerHistogram()
        self.syncs = PowerHistogram()
        #: Histogram of events per turn of the hub, in powers of two, and the total of events.
        self.batches: Callable[[], tuple[list[int], int]] = _no_batches


def _never() -> int:
    return 0


class StallWatch:
    """Measures stalls of the reactor: how much later than planned periodic work runs.

    `queued_ns` returns how long this thread has waited for a processor so far.  Such a wait delays clients, but is not
    caused by this server, so `own_record` does not include it.
    """

    def __init__(
        self,
        stalls: PowerHistogram,
        monotonic_ns: Callable[[], int],
        period_ns: Callable[[], int],
        queued_ns: Callable[[], int] = _never,
    ) -> None:
        self._stalls = stalls
        self._monotonic_ns = monotonic_ns
        self._period_ns = period_ns
        self._queued_ns = queued_ns
        self._last_ns = -1
        self._last_queued_ns = 0
        #: The longest stall that this server caused itself, in microseconds.
        self.own_record = 0

    def measure(self) -> None:
        now_ns, queued_ns = self._monotonic_ns(), self._queued_ns()
        if self._last_ns >= 0:
            stall_ns = now_ns - self._last_ns - self._period_ns()
            self._stalls.note(stall_ns // 1000)
            self.own_record = max(self.own_record, (stall_ns - queued_ns + self._last_queued_ns) // 1000)
        self._last_ns, self._last_queued_ns = now_ns, queued_ns

    def fields(self) -> list[tuple[str, object]]:
        """For INFO: the longest stall since the start, with and without the time spent waiting for a processor."""
        return [
            ("reactor_longest_stall_usec", self._stalls.record),
            ("reactor_longest_own_stall_usec", self.own_record),
        ]


class TimedDisk(Disk):
    """The file system; records how long each sync takes."""

    def __init__(self, syncs: PowerHistogram) -> None:
        super().__init__()
        self._syncs = syncs

    def sync(self, descriptor: int) -> None:
        began_ns = real_time.clock.monotonic_ns()
        super().sync(descriptor)
        self._syncs.note((real_time.clock.monotonic_ns() - began_ns) // 1000)
