"""Compaction rules, which write aggregates of one time series to another."""

from miniredis.modules.timeseries.running import Running


class OpenBucketCache:
    """The aggregate of the samples before the place `end`.  It is valid while samples are only appended."""

    def __init__(self, running: Running, end: int = 0) -> None:
        self.running = running
        self.end = end


class Rule:
    """A rule from a source series to the series `target`.

    `open_ms` is the start of the bucket that the rule has not written yet, -1 before the first sample.
    """

    def __init__(self, target: bytes, aggregate: bytes, bucket_ms: int, align_ms: int, open_ms: int = -1) -> None:
        self.target = target
        self.aggregate = aggregate
        self.bucket_ms = bucket_ms
        self.align_ms = align_ms
        self.open_ms = open_ms
        #: Whether the first bucket includes the samples from before the rule: as in Redis, after a late sample.
        self.counts_earlier = False
        #: None while the open bucket follows from the samples of the source.
        self.running: Running | None = None
        #: For LATEST; it is never saved.
        self.cache: OpenBucketCache | None = None

    def bucket_of(self, time_ms: int) -> int:
        """The start of the bucket that contains a time, 0 at least."""
        return max(time_ms - (time_ms - self.align_ms) % self.bucket_ms, 0)

    def end_of(self, begin_ms: int) -> int:
        """The end of a bucket.  A bucket that would begin before 0 is shortened, so its end does not change."""
        return begin_ms - (begin_ms - self.align_ms) % self.bucket_ms + self.bucket_ms

    def new_running(self) -> Running:
        """An empty aggregate of the open bucket."""
        return Running(self.aggregate, max(self.open_ms, 0), self.end_of(self.open_ms) if self.open_ms >= 0 else 0)
