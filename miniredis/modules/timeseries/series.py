"""The value type of time series: samples in order of time.

Times are in milliseconds, values are doubles.  A compaction rule writes the aggregate of each time bucket to another
series when a sample of a later bucket arrives, and again when an older bucket changes.  The aggregate of a bucket that
is not written yet is usually computed from the samples; running.py has the exceptions.
"""

from math import isfinite, isnan
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.key_index import KeyIndex
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.old_formats.series import OLD_ENCODING, load_old_series
from miniredis.modules.timeseries import saving
from miniredis.modules.timeseries.aggregates import (
    TWA,
    aggregate_bucket,
    aggregate_bucket_in_python,
    copied,
    with_neighbours,
)
from miniredis.modules.timeseries.label_index import LabelIndex
from miniredis.modules.timeseries.rules import OpenBucketCache, Rule
from miniredis.modules.timeseries.series_data import SeriesData
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.numbers import INT64_MAX

SERIES_BYTES: Final = 580
RULE_BYTES: Final = 200
#: Samples older than the retention are removed when they are more than this and more than a quarter of all.
MAX_HIDDEN: Final = 256
WRONG_TYPE: Final = b"ERR WRONGTYPE Operation against a key holding the wrong kind of value"
BLOCKED: Final = (
    b"Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new"
    b" value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"
)


def problem(text: bytes) -> ReplyError:
    return error(b"TSDB: " + text)


def no_series() -> ReplyError:
    return problem(b"the key does not exist")


@mypyc_attr(acyclic=True)
class Series(SeriesData):
    """A time series; the module docstring describes it."""

    TYPE: ClassVar[str] = "TSDB-TYPE"
    ENCODING: ClassVar[int] = saving.LATEST
    OLDEST_ENCODING: ClassVar[int] = saving.OLDEST
    OTHER_ENCODINGS: ClassVar[tuple[int, ...]] = (OLD_ENCODING,)

    def new_key_index(self) -> KeyIndex | None:
        return LabelIndex() if self.labels else None

    # -- samples

    def is_ignored(self, time_ms: int, value: float, policy: bytes) -> bool:
        """Whether the option IGNORE drops a sample, because it is close to the last one in time and value."""
        blocks = self.blocks
        # Without IGNORE both limits are 0, so only a repetition of the last sample is dropped.
        if blocks.count == 0 or not 0 <= time_ms - blocks.last_ms <= self.ignore_ms:
            return False
        return policy == b"last" and abs(value - blocks.last_value) <= self.ignore_difference

    def put(self, time_ms: int, value: float, policy: bytes) -> float | None:
        """Add a sample.  If there is one at that time, apply `policy` and return its value.  Raises an error reply."""
        blocks = self.blocks
        if blocks.count == 0 or time_ms > blocks.last_ms:
            blocks.append(time_ms, value, self.size_of_chunks())
            return None
        if self.retention_ms and time_ms < blocks.last_ms - self.retention_ms:
            raise problem(b"Timestamp is older than retention")
        self._drop_caches()
        place = blocks.count - 1 if time_ms == blocks.last_ms else blocks.find(time_ms)
        if blocks.time_at(place) == time_ms:
            known = blocks.value_at(place)
            blocks.replace(place, _merged(known, value, policy), self.size_of_chunks())
            return known
        blocks.insert(place, time_ms, value, self.size_of_chunks())
        return None

    def trim(self, at_once: bool = False) -> None:
        """Remove samples older than the retention if there are many or `at_once`, except those that a rule needs."""
        blocks = self.blocks
        allowed = 0 if at_once else max(MAX_HIDDEN, blocks.count // 4)
        if not self.retention_ms or blocks.count <= allowed:
            return
        # A late sample can come anywhere within the retention, and its whole bucket is then computed again.
        oldest_ms = retained_ms = blocks.last_ms - self.retention_ms
        for rule in self.rules:
            oldest_ms = min(oldest_ms, rule.bucket_of(retained_ms))
        if blocks.is_before(allowed, oldest_ms):
            if any(rule.aggregate == TWA for rule in self.rules):  # it needs the sample before its bucket
                oldest_ms = blocks.time_at(blocks.find(oldest_ms) - 1)
            self.remove(0, oldest_ms - 1)

    def remove(self, first_ms: int, last_ms: int) -> int:
        """Remove the samples from `first_ms` to `last_ms`, both included; return their number.

        The number includes samples older than the retention that were still stored.
        """
        begin, end = self.blocks.find(first_ms), self.blocks.find(last_ms + 1)
        if begin >= end:
            return 0
        self._drop_caches()
        self.blocks.delete(begin, end, self.size_of_chunks())
        return end - begin

    def places(self, first_ms: int, last_ms: int) -> tuple[int, int]:
        """The indexes where a time range begins and ends, without samples older than the retention.

        The range includes both `first_ms` and `last_ms`.
        """
        if self.retention_ms:
            first_ms = max(first_ms, self.blocks.last_ms - self.retention_ms)
        begin = self.blocks.find(first_ms)
        return begin, max(self.blocks.find(last_ms + 1), begin)

    # -- buckets

    def dependent_keys(self) -> list[bytes]:
        return [rule.target for rule in self.rules]

    def referring_keys(self) -> list[bytes]:
        return self.dependent_keys() + ([self.source] if self.source else [])

    def follow_rename(self, key: bytes, new_key: bytes) -> None:
        if self.source == key:
            self.source = new_key
        self.rules = [rule for rule in self.rules if rule.target != new_key]
        for rule in self.rules:
            if rule.target == key:
                rule.target = new_key

    def note_own_key(self, key: bytes) -> None:
        self.name = key

    def bucket_value(self, rule: Rule, begin_ms: int) -> float | None:
        """The aggregate of a bucket for a rule, which may be NaN; None if the bucket has no samples."""
        if rule.running is not None and begin_ms == rule.open_ms:
            return rule.running.result(self.blocks.last_ms, self.blocks.last_value)
        end_ms = rule.end_of(begin_ms)
        aggregate = aggregate_bucket if end_ms <= INT64_MAX else aggregate_bucket_in_python
        return aggregate(self.blocks, rule.aggregate, begin_ms, end_ms)

    def open_value(self, rule: Rule) -> float | None:
        """As `bucket_value` for the open bucket.  Repeated calls read only the samples that were appended since."""
        blocks, cache = self.blocks, rule.cache
        if rule.running is not None or rule.open_ms != rule.bucket_of(blocks.last_ms):
            return self.bucket_value(rule, rule.open_ms)
        if cache is None or cache.running.begin_ms != rule.open_ms:
            # Only a second call fills the cache: that is slower than one pass in C, and a late sample may drop it.
            rule.cache = OpenBucketCache(rule.new_running())
            return self.bucket_value(rule, rule.open_ms)
        running = cache.running
        if cache.end < blocks.count:
            rule.cache = None  # an error must not leave a part of the samples in it
            if cache.end == 0:
                samples = with_neighbours(blocks, blocks.find(rule.open_ms), blocks.count)[0]
            else:
                samples = copied(blocks, cache.end, blocks.count)
            running.add_all(samples.times.tolist(), samples.values.tolist())
            cache.end, rule.cache = blocks.count, cache
        if isfinite(running.total) or rule.aggregate.startswith(b"count"):
            return running.result(blocks.last_ms, blocks.last_value)
        return self.bucket_value(rule, rule.open_ms)  # it avoids the overflow

    def _drop_caches(self) -> None:
        for rule in self.rules:
            rule.cache = None

    # -- copying and saving

    def memory(self) -> int:
        return SERIES_BYTES + self.blocks.memory() + self.label_bytes() + RULE_BYTES * len(self.rules)

    def free_effort(self) -> int:
        return 1 + len(self.blocks.chunks) // 2

    def digest_parts(self) -> list[bytes]:
        """Where chunks end depends on the order in which the samples came, so the digest is that of new chunks."""
        items = ItemWriter()
        saving.save(self, items, repacks=True)
        return [item if isinstance(item, bytes) else repr(item).encode() for _, item in items.items]

    def copy(self) -> Series:
        """Copy the samples and settings, but not the rules."""
        twin = Series()
        twin.blocks = self.blocks.copy()
        twin.retention_ms, twin.chunk_bytes, twin.policy = self.retention_ms, self.chunk_bytes, self.policy
        twin.encoding_name, twin.labels = self.encoding_name, dict(self.labels)
        twin.ignore_ms, twin.ignore_difference = self.ignore_ms, self.ignore_difference
        return twin

    def save(self, items: ItemWriter) -> None:
        saving.save(self, items)

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> Series:
        found = Series()
        if encoding == OLD_ENCODING:
            load_old_series(found, items)
        else:
            saving.load(found, items, encoding)
        return found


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
