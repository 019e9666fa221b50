"""The value type of time series: samples in order of time.

Times are in milliseconds; they are stored in one array and the values, which are doubles, in another.  A compaction
rule writes the aggregate of each time bucket to another series when a sample of a later bucket arrives, and again when
an older bucket changes.  The aggregate of a bucket that is not written yet is computed from the samples, so rules need
no state of their own.

Inserting a late sample would move all later ones.  So late samples wait in a second, small pair of arrays, which is
merged in one pass when it is full or when the series is read.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from math import isnan, isqrt
from typing import Final

from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.timeseries import saving
from miniredis.modules.timeseries.aggregates import TWA, Samples
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.sample_arrays import SampleArrays
from miniredis.resp.errors import ReplyError, error

SAMPLE_BYTES: Final = 16
SERIES_BYTES: Final = 900
LABEL_BYTES: Final = 100
#: Samples older than the retention are removed when they are more than this and more than a quarter of all.
MAX_HIDDEN: Final = 256
#: A late sample is inserted at once if it moves at most this many others.
MAX_MOVED: Final = 2048
#: Late samples are merged at this multiple of the square root of all: inserting and merging then cost about the same.
LATE_FACTOR: Final = 8
BLOCKED: Final = (
    b"Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new"
    b" value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"
)


def problem(text: bytes) -> ReplyError:
    return error(b"TSDB: " + text)


class Series(saving.SavedSeries):
    """A time series; the module docstring describes it."""

    TYPE = "TSDB-TYPE"
    ENCODING = saving.LATEST
    OLDEST_ENCODING = saving.OLDEST
    OTHER_ENCODINGS = (saving.RELEASED,)

    # -- samples

    def is_ignored(self, time_ms: int, value: float, policy: bytes) -> bool:
        """Whether the option IGNORE drops a sample, because it is close to the last one in time and value."""
        main = self.main
        if not main.times or policy != b"last":
            return False
        # Without IGNORE both limits are 0, so only a repetition of the last sample is dropped.
        return (
            0 <= time_ms - main.times[-1] <= self.ignore_ms and abs(value - main.values[-1]) <= self.ignore_difference
        )

    def put(self, time_ms: int, value: float, policy: bytes) -> None:
        """Add a sample; `policy` applies if there is one at that time.  Raises an error reply if it is refused."""
        main = self.main
        if not main.times or time_ms > main.times[-1]:
            main.times.append(time_ms)
            main.values.append(value)
            return
        if self.retention_ms and time_ms < main.times[-1] - self.retention_ms:
            raise problem(b"Timestamp is older than retention")
        place = bisect_left(main.times, time_ms)
        if main.times[place] == time_ms:
            main.values[place] = _merged(main.values[place], value, policy)
        elif self.late is None and len(main.times) - place <= MAX_MOVED:
            main.insert(place, time_ms, value)
        else:
            self._put_late(time_ms, value, policy)
            return
        self.packed.changed(place)

    def _put_late(self, time_ms: int, value: float, policy: bytes) -> None:
        late = self.late = self.late or SampleArrays()
        place = bisect_left(late.times, time_ms)
        if place < len(late.times) and late.times[place] == time_ms:
            late.values[place] = _merged(late.values[place], value, policy)
            return
        late.insert(place, time_ms, value)
        if len(late.times) > LATE_FACTOR * isqrt(len(self.main.times)):
            self.merge_late()

    def trim(self, at_once: bool = False) -> None:
        """Remove samples older than the retention if there are many or `at_once`, except those that a rule needs."""
        times = self.main.times
        if not self.retention_ms or not times:
            return
        oldest_ms = times[-1] - self.retention_ms
        if times[0] >= oldest_ms and self.late is None:
            return
        for rule in self.rules:
            oldest_ms = min(oldest_ms, rule.bucket_of(times[-1]))
        gone = bisect_left(times, oldest_ms) + (bisect_left(self.late.times, oldest_ms) if self.late else 0)
        if gone > (0 if at_once else max(MAX_HIDDEN, self.count() // 4)):
            del self.times[:gone]
            del self.values[:gone]
            self.packed.changed(0)

    def remove(self, first_ms: int, last_ms: int) -> int:
        """Remove the samples from `first_ms` to `last_ms`, both included; return their number.

        The number includes samples older than the retention that were still stored.
        """
        begin, end = bisect_left(self.times, first_ms), bisect_left(self.times, last_ms + 1)
        if begin >= end:
            return 0
        del self.times[begin:end]
        del self.values[begin:end]
        self.packed.changed(begin)
        return end - begin

    def places(self, first_ms: int, last_ms: int) -> tuple[int, int]:
        """The indexes where a time range begins and ends, without samples older than the retention.

        The range includes both `first_ms` and `last_ms`.
        """
        if self.retention_ms and self.times:
            first_ms = max(first_ms, self.times[-1] - self.retention_ms)
        begin = bisect_left(self.times, first_ms)
        return begin, max(bisect_left(self.times, last_ms + 1), begin)

    # -- buckets

    def dependent_keys(self) -> list[bytes]:
        return [rule.target for rule in self.rules]

    def bucket_value(self, rule: Rule, begin_ms: int) -> float | None:
        """The aggregate of a bucket for a rule, which may be NaN; None if the bucket has no samples."""
        end_ms = rule.end_of(begin_ms)
        first_ms = max(begin_ms, rule.since_ms) if begin_ms == rule.open_ms else begin_ms
        if self.late is not None and rule.aggregate != TWA:
            # Only a time-weighted average needs samples outside of the bucket, so the others need not be merged.
            bucket = self.main.between(first_ms, end_ms)
            bucket.merge(self.late.between(first_ms, end_ms))
            if not has_samples(bucket.values, rule.aggregate):
                return None
            samples = Samples(bucket.times, bucket.values)
            return samples.aggregate(rule.aggregate, 0, len(bucket.times), begin_ms, end_ms)
        first, end = bisect_left(self.times, first_ms), bisect_left(self.times, end_ms)
        if not has_samples(self.values[first:end], rule.aggregate):
            return None
        if begin_ms == rule.open_ms and rule.since_ms:
            # Samples before the start of the rule do not count as neighbours either.
            return Samples(self.times[first:], self.values[first:]).aggregate(
                rule.aggregate, 0, end - first, begin_ms, end_ms
            )
        return self.samples().aggregate(rule.aggregate, first, end, begin_ms, end_ms)

    def open_bucket(self, rule: Rule) -> tuple[int, float] | None:
        """The bucket that the rule has not written yet, and its aggregate; None if there is none."""
        if rule.open_ms < 0:
            return None
        value = self.bucket_value(rule, rule.open_ms)
        return None if value is None else (rule.open_ms, value)

    # -- copying and saving

    def memory(self) -> int:
        labels = sum(len(name) + len(value) + LABEL_BYTES for name, value in self.labels.items())
        return SERIES_BYTES + labels + self.count() * SAMPLE_BYTES + LABEL_BYTES * len(self.rules)

    def free_effort(self) -> int:
        return 1 + self.count() // 256

    def copy(self) -> Series:
        """Copy the samples and settings, but not the rules."""
        twin = Series()
        twin.main.times, twin.main.values, twin.labels = self.times[:], self.values[:], dict(self.labels)
        twin.retention_ms, twin.chunk_bytes, twin.policy = self.retention_ms, self.chunk_bytes, self.policy
        twin.encoding_name = self.encoding_name
        twin.ignore_ms, twin.ignore_difference = self.ignore_ms, self.ignore_difference
        return twin

    def save(self, items: ItemWriter) -> None:
        saving.save(self, items)

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> Series:
        found = cls()
        if encoding == saving.RELEASED:
            saving.load_released(found, items)
        else:
            saving.load(found, items, encoding)
        return found


def has_samples(values: array[float], aggregate: bytes) -> bool:
    """Whether the values include one that the aggregate counts."""
    if aggregate == b"countall":
        return len(values) > 0
    if aggregate == b"countnan":
        return any(map(isnan, values))
    return not all(map(isnan, values))


def _merged(known: float, value: float, policy: bytes) -> float:
    """The value to store for two samples at the same time."""
    if policy == b"block" or (policy in (b"min", b"max", b"sum") and (isnan(known) or isnan(value))):
        raise problem(BLOCKED)
    if policy == b"sum":
        return known + value
    if policy == b"min":
        return min(known, value)
    if policy == b"max":
        return max(known, value)
    return known if policy == b"first" else value
