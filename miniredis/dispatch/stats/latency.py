"""Execution times: a histogram for each command, and the events of the latency monitor.

Below 65.5 us, where nearly all commands end, the histogram's buckets are 1.024 us wide, so that counting costs one
shift and one addition.  Above, each power of two has 16 buckets.
"""

from dataclasses import dataclass, field
from typing import Final

FINE_BUCKETS: Final = 64
FINE_SHIFT: Final = 10
#: Above the fine buckets: PARTS buckets for each power of two from 2**16 ns to 2**46 ns (20 hours).
PARTS: Final = 16
POWERS: Final = 31
BUCKETS: Final = FINE_BUCKETS + PARTS * POWERS
FIRST_POWER: Final = 16
#: The last limit in LATENCY HISTOGRAM.
LONGEST_NS: Final = 1 << 30

#: Samples kept for each event of the monitor.
HISTORY: Final = 160


def coarse_bucket(spent_ns: int) -> int:
    """The bucket of a time of at least 65,536 ns."""
    power = min(spent_ns.bit_length() - 1, FIRST_POWER + POWERS - 1)
    part = min((spent_ns >> (power - 4)) - PARTS, PARTS - 1)
    return FINE_BUCKETS + (power - FIRST_POWER) * PARTS + part


def _upper_bound_ns(bucket: int) -> int:
    if bucket < FINE_BUCKETS:
        return (bucket + 1) << FINE_SHIFT
    power, part = divmod(bucket - FINE_BUCKETS, PARTS)
    return (PARTS + part + 1) << (power + FIRST_POWER - 4)


def upper_bound_us(bucket: int) -> float:
    """The upper limit of a bucket in microseconds."""
    return _upper_bound_ns(bucket) / 1000


def percentile_us(buckets: list[int], percent: float) -> float:
    """The time in microseconds that `percent` of all calls did not exceed."""
    total = sum(buckets)
    wanted = max(total * percent / 100, 1)
    seen = 0
    for bucket, count in enumerate(buckets):
        seen += count
        if seen >= wanted:
            return upper_bound_us(bucket)
    return 0.0


def cumulative_by_power(buckets: list[int]) -> list[tuple[int, int]]:
    """(microseconds, number of calls that took no longer) for each limit at which the number changes.

    The limits are those of Redis, whose histogram has 128 buckets for each power of two: the end of the bucket that
    begins with the power.  Calls over a second have the last limit.
    """
    found: list[tuple[int, int]] = []
    limit_ns = 1 << FINE_SHIFT
    seen = 0
    before = 0
    for bucket, count in enumerate(buckets):
        if count == 0:
            continue
        while _upper_bound_ns(bucket) > limit_ns and limit_ns < LONGEST_NS:
            if seen > before:
                found.append((_shown_us(limit_ns), seen))
                before = seen
            limit_ns *= 2
        seen += count
    if seen > before:
        found.append((_shown_us(limit_ns), seen))
    return found


def _shown_us(limit_ns: int) -> int:
    return min(limit_ns + limit_ns // 128 - 1, LONGEST_NS) // 1000


@dataclass(eq=False)
class LatencyEvent:
    """Slow events of one kind: (Unix second, the longest time in that second in ms), and the longest time of all."""

    samples: list[tuple[int, int]] = field(default_factory=list)
    worst_ms: int = 0


class LatencyMonitor:
    """Records events that took at least `threshold_ms`; 0 turns it off."""

    def __init__(self) -> None:
        self.threshold_ms: int = 0
        self.events: dict[bytes, LatencyEvent] = {}

    def note(self, name: bytes, now_s: int, spent_ms: int) -> None:
        if self.threshold_ms == 0 or spent_ms < self.threshold_ms:
            return
        event = self.events.setdefault(name, LatencyEvent())
        event.worst_ms = max(event.worst_ms, spent_ms)
        if event.samples and event.samples[-1][0] == now_s:
            event.samples[-1] = (now_s, max(event.samples[-1][1], spent_ms))
            return
        event.samples.append((now_s, spent_ms))
        del event.samples[:-HISTORY]

    def reset(self, names: list[bytes]) -> int:
        """Delete the named events, or all if no names are given; return how many were deleted."""
        chosen = [name for name in (names or list(self.events)) if name in self.events]
        for name in chosen:
            del self.events[name]
        return len(chosen)
