"""Latency histograms of all commands in Prometheus's text format.

They are by far the most lines of a scrape, so they are written directly as text.  Both of Prometheus's formats write
histograms and gauges in the same way; only the end of the text differs.
"""

from bisect import bisect_left
from collections.abc import Iterator
from itertools import accumulate
from typing import Final

from miniredis.config.config import Config
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.stats.latency import BUCKETS, upper_bound_us

#: Upper bounds of the buckets in microseconds, up to 17 seconds.  Prometheus requires that they never change.
BOUNDS_US: Final = tuple(1 << power for power in range(25))
HISTOGRAM: Final = "redis_commands_latencies_usec"
PERCENTILES: Final = "redis_latency_percentiles_usec"


def _last_buckets() -> list[int]:
    """For each bound, the last of a command's buckets that is completely below it; -1 if there is none."""
    return [
        next((bucket for bucket in range(BUCKETS) if upper_bound_us(bucket) > bound), BUCKETS) - 1
        for bound in BOUNDS_US
    ]


_LAST_BUCKETS: Final = _last_buckets()


def label_value(text: str) -> str:
    """Escape `text` for use as a label value."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


def latency_text(commands: CommandTable, config: Config) -> bytes:
    """A histogram and the percentiles of each command that has been called."""
    shown = config.percentiles()
    histograms = [
        f"# HELP {HISTOGRAM} Latency of a command's calls in microseconds.",
        f"# TYPE {HISTOGRAM} histogram",
    ]
    # Gauges, because the quantiles of a summary must be between 0 and 1, and dashboards expect 50, 99 and 99.9.
    percentiles = [f"# HELP {PERCENTILES} Latency percentiles in microseconds.", f"# TYPE {PERCENTILES} gauge"]
    for command in commands:
        latencies = command.latencies
        if latencies is None or not command.calls:
            continue
        name = label_value(command.full_name.decode())
        # seen[i] calls took no longer than the upper bound of bucket i.
        seen = list(accumulate(latencies))
        histograms += _histogram(name, seen, command.nanoseconds / 1000)
        for percent in shown:
            bucket = bisect_left(seen, max(seen[-1] * percent / 100, 1))
            bound = upper_bound_us(min(bucket, BUCKETS - 1))
            percentiles.append(f'{PERCENTILES}{{cmd="{name}",quantile="{percent:g}"}} {bound}')
    return "\n".join([*histograms, *percentiles, ""]).encode()


def _histogram(name: str, seen: list[int], sum_us: float) -> Iterator[str]:
    for bound, bucket in zip(BOUNDS_US, _LAST_BUCKETS, strict=True):
        yield f'{HISTOGRAM}_bucket{{cmd="{name}",le="{bound}.0"}} {seen[bucket] if bucket >= 0 else 0}'
    yield f'{HISTOGRAM}_bucket{{cmd="{name}",le="+Inf"}} {seen[-1]}'
    yield f'{HISTOGRAM}_count{{cmd="{name}"}} {seen[-1]}'
    yield f'{HISTOGRAM}_sum{{cmd="{name}"}} {sum_us}'
