"""Sources of the figures for metrics and charts: INFO's fields, and measurements outside the engine.

Nothing here runs per command.  Periodic work measures stalls of the reactor, a thread measures how long the disk takes
to sync, and the hub counts its turns.  Everything else is in INFO anyway.
"""

from collections.abc import Callable
from operator import sub

from miniredis import real_time
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.executor import Engine
from miniredis.engine_commands.info import SECTIONS
from miniredis.web.histogram import PowerHistogram

#: Sections of INFO whose figures can be read directly from the engine.
OTHER_SECTIONS = (b"commandstats", b"latencystats", b"errorstats", b"keyspace")
#: Reading the stolen time costs too much for each round; a stall is excused by all of it since the last reading.
STOLEN_EVERY_NS = 500_000_000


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

    `queued_ns` returns how long this thread has waited for a processor so far, and `stolen_ns` how long each processor
    has waited for the host of a virtual machine.  Such waits delay clients, but are not caused by this server, so
    `own_record` does not include them.
    """

    def __init__(
        self,
        stalls: PowerHistogram,
        monotonic_ns: Callable[[], int],
        period_ns: Callable[[], int],
        queued_ns: Callable[[], int] = _never,
        stolen_ns: Callable[[], list[int]] = list,
    ) -> None:
        self._stalls = stalls
        self._monotonic_ns = monotonic_ns
        self._period_ns = period_ns
        self._queued_ns = queued_ns
        self._stolen_ns = stolen_ns
        self._last_stolen_ns: list[int] = []
        self._stolen_due_ns = 0
        self._last_ns = -1
        self._last_queued_ns = 0
        #: The longest stall that this server caused itself, in microseconds.
        self.own_record = 0

    def measure(self) -> None:
        # The thread often loses its processor between two readings.  So the waits are read before the clock at the
        # start of a stall, and after the clock at its end.
        queued_ns, now_ns = self._queued_ns(), self._monotonic_ns()
        if self._last_ns >= 0:
            stall_ns = now_ns - self._last_ns - self._period_ns()
            self._stalls.note(stall_ns // 1000)
            if (stall_ns - queued_ns + self._last_queued_ns) // 1000 > self.own_record:
                self.own_record = max(self.own_record, (stall_ns - self._waited_ns()) // 1000)
        if now_ns >= self._stolen_due_ns:
            self._last_stolen_ns, self._stolen_due_ns = self._stolen_ns(), now_ns + STOLEN_EVERY_NS
        self._last_ns, self._last_queued_ns = now_ns, queued_ns

    def _waited_ns(self) -> int:
        stolen_ns = max(map(sub, self._stolen_ns(), self._last_stolen_ns, strict=False), default=0)
        return self._queued_ns() - self._last_queued_ns + stolen_ns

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
