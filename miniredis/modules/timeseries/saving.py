"""Read and write time series in the RDB encodings of RedisTimeSeries; read that of miniredis 0.1."""

from __future__ import annotations

import sys
from array import array
from itertools import islice
from operator import lt
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.timeseries.aggregates import NAMES, TWA, Samples
from miniredis.modules.timeseries.gorilla import HALF, Chunk, pack, unpack
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.sample_arrays import SampleArrays
from miniredis.modules.timeseries_directives import MAX_CHUNK
from miniredis.modules.values import ModuleValue

OLDEST: Final = 0
LATEST: Final = 8
#: The encoding version of miniredis 0.1.
RELEASED: Final = 600
#: The encoding versions that added or removed fields.
KNOWS_OPTIONS: Final = 1
KNOWS_CHUNKS: Final = 2
KNOWS_POLICY: Final = 3
KNOWS_OVERFLOW: Final = 4
KNOWS_ALIGNMENT: Final = 6
FORGETS_RESETS: Final = 7
KNOWS_IGNORE: Final = 8

UNCOMPRESSED: Final = 1
COMPRESSED: Final = 2
POLICIES: Final = (b"", b"block", b"last", b"first", b"min", b"max", b"sum")
SAMPLE_BYTES: Final = 16
DEFAULT_CHUNK: Final = 4096
#: The bucket start of a rule that has not received a sample.
NO_BUCKET: Final = (1 << 64) - 1
IS_BIG_ENDIAN: Final = sys.byteorder == "big"


class PackedChunks:
    """A cache of the packed chunks that are full, because few of them change between two snapshots."""

    def __init__(self) -> None:
        self._full: list[Chunk] = []
        self._samples = 0  # of all chunks in `_full`
        self._size = 0

    def changed(self, place: int) -> None:
        """Drop the chunks that contain samples from index `place` on."""
        while self._samples > place:
            self._samples -= self._full.pop().samples

    def of(self, series: SavedSeries) -> list[Chunk]:
        """All chunks of a compressed series."""
        if self._size != series.chunk_bytes:
            self._full, self._samples, self._size = [], 0, series.chunk_bytes
        series.merge_late()  # may drop chunks
        chunks, done = self._full, self._samples
        if done == len(series.times):
            return chunks[:]
        values = array("Q", series.values[done:].tobytes())
        times = series.times[done:]
        at = 0
        while True:
            chunk = pack(times, values, at, series.chunk_bytes)
            at += chunk.samples
            if at == len(times):
                # The last chunk is not cached, because it may receive more samples.
                return [*chunks, chunk]
            chunks.append(chunk)
            self._samples += chunk.samples


class SavedSeries(ModuleValue):
    """The data of a time series in snapshots."""

    def __init__(self) -> None:
        #: The samples, except late ones that wait to be merged; `times` and `values` have all.
        self.main = SampleArrays()
        self.late: SampleArrays | None = None
        self.labels: dict[bytes, bytes] = {}
        self.retention_ms = 0
        self.chunk_bytes = DEFAULT_CHUNK
        self.encoding_name = b"compressed"
        #: The policy for a second sample at the same time; b"" for the server's default.
        self.policy = b""
        self.ignore_ms = 0
        self.ignore_difference = 0.0
        self.rules: list[Rule] = []
        #: The key of the series whose rule fills this one.
        self.source = b""
        #: The key of this series, which Redis expects in the saved data.
        self.name = b""
        self.packed = PackedChunks()

    @property
    def times(self) -> array[int]:
        if self.late is not None:
            self.merge_late()
        return self.main.times

    @property
    def values(self) -> array[float]:
        if self.late is not None:
            self.merge_late()
        return self.main.values

    def merge_late(self) -> None:
        if self.late is not None:
            self.packed.changed(self.main.merge(self.late))
            self.late = None

    def count(self) -> int:
        """The number of stored samples, with those older than the retention."""
        return len(self.main.times) + (len(self.late.times) if self.late is not None else 0)

    def last_ms(self) -> int:
        times = self.main.times
        return times[-1] if times else 0

    def samples(self) -> Samples:
        return Samples(self.times, self.values)


class Described:
    """A chunk as TS.INFO describes it."""

    def __init__(self, first_ms: int, last_ms: int, count: int, size: int) -> None:
        self.first_ms, self.last_ms, self.count, self.size = first_ms, last_ms, count, size


def chunks_of(series: SavedSeries) -> list[Described]:
    """The chunks of a series, at least one."""
    if not series.times:
        return [Described(0, 0, 0, series.chunk_bytes)]
    if series.encoding_name == b"compressed":
        return [Described(each.first_ms, each.last_ms, each.samples, each.size) for each in series.packed.of(series)]
    most = series.chunk_bytes // SAMPLE_BYTES
    parts = [series.times[at : at + most] for at in range(0, len(series.times), most)]
    return [Described(part[0], part[-1], len(part), series.chunk_bytes) for part in parts]


# -- writing


def save(series: SavedSeries, items: ItemWriter) -> None:
    is_compressed = series.encoding_name == b"compressed"
    items.string(series.name)
    items.unsigned(series.retention_ms)
    items.unsigned(series.chunk_bytes)
    items.unsigned(COMPRESSED if is_compressed else UNCOMPRESSED)
    items.unsigned(series.last_ms())
    items.double(series.values[-1] if series.values else 0.0)
    items.unsigned(len(series.times))
    items.unsigned(POLICIES.index(series.policy))
    items.unsigned(int(bool(series.source)))
    if series.source:
        items.string(series.source)
    items.unsigned(series.ignore_ms)
    items.double(series.ignore_difference)
    items.unsigned(len(series.labels))
    for name, value in series.labels.items():
        items.string(name)
        items.string(value)
    items.unsigned(len(series.rules))
    for rule in series.rules:
        _save_rule(series, rule, items)
    if is_compressed:
        _save_compressed(series, items)
    else:
        _save_uncompressed(series, items)


def _save_rule(series: SavedSeries, rule: Rule, items: ItemWriter) -> None:
    items.string(rule.target)
    items.unsigned(rule.bucket_ms)
    items.unsigned(rule.align_ms)
    items.unsigned(NAMES.index(rule.aggregate) + 1)
    items.unsigned(rule.open_ms if rule.open_ms >= 0 else NO_BUCKET)
    first = series.samples().find(max(rule.open_ms, rule.since_ms))
    values = [value for value in series.values[first:] if value == value] if rule.open_ms >= 0 else []
    name = rule.aggregate
    if name == TWA:
        _save_weighted(series, rule, first, items)
    elif name in (b"min", b"max", b"range"):
        items.double(max(values, default=-sys.float_info.max))
        items.double(min(values, default=sys.float_info.max))
    elif name == b"avg":
        items.double(sum(values))
        items.double(float(len(values)))
        items.unsigned(0)
    elif name.startswith((b"std", b"var")):
        items.double(sum(values))
        items.double(sum([value * value for value in values]))
        items.unsigned(len(values))
    elif name == b"first":
        items.double(values[0] if values else 0.0)
        items.unsigned(int(not values))
    elif name == b"last":
        items.double(values[-1] if values else 0.0)
    else:
        items.double(sum(values) if name == b"sum" else float(len(values)))


def _save_weighted(series: SavedSeries, rule: Rule, first: int, items: ItemWriter) -> None:
    """Write the state of a time-weighted average.

    It consists of the area so far, the last sample, the start and end of the bucket, and the time range of the area.
    """
    samples = series.samples()
    places = [place for place in range(first, len(series.times)) if series.values[place] == series.values[place]]
    before = samples.before(first)
    if rule.open_ms < 0 or not places:
        last = before if rule.open_ms >= 0 else -1
        begin_ms = max(rule.open_ms, 0)
        numbers = [0.0, 0, 0.0, begin_ms, rule.end_of(begin_ms) if rule.open_ms >= 0 else 0, 0, 0, int(last < 0), 0, 0]
        if last >= 0:
            numbers[1:3] = [series.times[last], series.values[last]]
    else:
        last = places[-1]
        end_ms = rule.end_of(rule.open_ms)
        from_ms = rule.open_ms if before >= 0 else series.times[places[0]]
        value = samples.aggregate(TWA, first, len(series.times), rule.open_ms, end_ms)
        area = value * (series.times[last] - from_ms)
        numbers = [area, series.times[last], series.values[last], rule.open_ms, end_ms, from_ms, series.times[last]]
        numbers += [int(before < 0), len(places), 0]
    for number, is_double in zip(numbers, (True, False, True, *[False] * 7), strict=True):
        if is_double:
            items.double(number)
        else:
            items.unsigned(int(number))


def _save_compressed(series: SavedSeries, items: ItemWriter) -> None:
    if not series.times:
        chunks = [Chunk(series.chunk_bytes, 0, 0, 0, 0, 0, 0, 0, 32, 32, bytes(series.chunk_bytes))]
    else:
        chunks = series.packed.of(series)
    items.unsigned(len(chunks))
    for chunk in chunks:
        for number in chunk[:-1]:
            items.unsigned(int(number))
        items.string(chunk.data)


def _save_uncompressed(series: SavedSeries, items: ItemWriter) -> None:
    most = series.chunk_bytes // SAMPLE_BYTES
    starts = range(0, max(len(series.times), 1), most)
    items.unsigned(len(starts))
    for start in starts:
        times, values = series.times[start : start + most], series.values[start : start + most]
        mixed = array("Q", bytes(SAMPLE_BYTES * len(times)))
        mixed[::2] = array("Q", times.tobytes())
        mixed[1::2] = array("Q", values.tobytes())
        if IS_BIG_ENDIAN:
            mixed.byteswap()
        items.unsigned(times[0] if times else 0)
        items.unsigned(len(times))
        items.unsigned(series.chunk_bytes)
        items.string(mixed.tobytes().ljust(series.chunk_bytes, b"\0"))


# -- reading


def load(series: SavedSeries, items: ItemReader, encoding: int) -> None:
    """Fill a new series from its items.  Raises FormatError if they are invalid."""
    series.name = items.string()
    series.retention_ms, series.chunk_bytes = items.unsigned(), items.unsigned()
    if encoding < KNOWS_CHUNKS:
        series.chunk_bytes *= SAMPLE_BYTES  # it was a number of samples
    elif encoding < KNOWS_OVERFLOW:
        series.chunk_bytes = max(series.chunk_bytes + -series.chunk_bytes % 8, SAMPLE_BYTES)  # any size was allowed
    is_compressed = encoding >= KNOWS_OPTIONS and not items.unsigned() & UNCOMPRESSED
    series.encoding_name = b"compressed" if is_compressed else b"uncompressed"
    if encoding >= KNOWS_CHUNKS:
        # The last sample and the number of samples.
        items.unsigned()
        items.double()
        items.unsigned()
    policy = items.unsigned() if encoding >= KNOWS_POLICY else 0
    if policy >= len(POLICIES) or series.retention_ms >= HALF:
        raise FormatError("a time series has options that nobody knows")
    series.policy = POLICIES[policy]
    series.source = items.string() if encoding >= KNOWS_CHUNKS and items.unsigned() else b""
    if encoding >= KNOWS_IGNORE:
        series.ignore_ms, series.ignore_difference = items.unsigned(), items.double()
    for _ in range(items.count(2)):
        name = items.string()
        series.labels[name] = items.string()
    series.rules = [_load_rule(items, encoding) for _ in range(items.count(4))]
    for _ in range(items.count(2)):
        if encoding < KNOWS_CHUNKS:
            _load_sample(series, items)
        elif is_compressed:
            numbers = [items.unsigned() for _ in range(10)]
            unpack(Chunk._make([*numbers, items.string()]), series.times, series.values)
        else:
            _load_uncompressed(series, items)
    check(series)


def _load_rule(items: ItemReader, encoding: int) -> Rule:
    target, bucket_ms = items.string(), items.unsigned()
    align_ms = items.unsigned() if encoding >= KNOWS_ALIGNMENT else 0
    number, open_ms = items.unsigned(), items.unsigned()
    if not 1 <= number <= len(NAMES) or not 1 <= bucket_ms < HALF or align_ms >= HALF:
        raise FormatError("a rule of a time series that nobody knows")
    name = NAMES[number - 1]
    # Skip the saved state of the bucket, which is computed from the samples instead.
    for kind in _state_of(name, encoding):
        if kind == "d":
            items.double()
        elif kind == "u":
            items.unsigned()
        else:
            items.string()
    return Rule(target, name, bucket_ms, align_ms, open_ms if open_ms < HALF else -1)


def _state_of(name: bytes, encoding: int) -> str:
    """The types of the items in a rule's state: d for double, u for unsigned, s for string."""
    if name == TWA:
        return "dud" + "u" * 7
    if name == b"avg":
        return "ddu" if encoding >= KNOWS_OVERFLOW else "dd"
    if name in (b"min", b"max", b"range"):
        return "dd" if encoding >= KNOWS_ALIGNMENT else "dds"
    if name.startswith((b"std", b"var")):
        return "ddu"
    return "du" if encoding >= KNOWS_POLICY and (name == b"first" or encoding < FORGETS_RESETS) else "d"


def _load_sample(series: SavedSeries, items: ItemReader) -> None:
    time_ms = items.unsigned()
    if time_ms >= HALF:
        raise FormatError("a sample has a time beyond all others")
    series.times.append(time_ms)
    series.values.append(items.double())


def _load_uncompressed(series: SavedSeries, items: ItemReader) -> None:
    items.unsigned()
    count = items.unsigned()
    items.unsigned()
    data = items.string()
    if count * SAMPLE_BYTES > len(data):
        raise FormatError("a chunk claims more samples than it has")
    mixed = array("Q", data[: count * SAMPLE_BYTES])
    if IS_BIG_ENDIAN:
        mixed.byteswap()
    if any(time_ms >= HALF for time_ms in mixed[::2]):
        raise FormatError("a chunk has a time beyond all others")
    series.times.frombytes(mixed[::2].tobytes())
    series.values.frombytes(mixed[1::2].tobytes())


def check(series: SavedSeries) -> None:
    if series.chunk_bytes % 8 or not SAMPLE_BYTES <= series.chunk_bytes <= 1 << 30:
        raise FormatError("the chunks of a time series have an invalid size")
    # miniredis 0.1 accepted larger sizes, so they cannot be refused; but each save would allocate that much.
    series.chunk_bytes = min(series.chunk_bytes, MAX_CHUNK)
    times = series.times
    if len(times) != len(series.values) or not all(map(lt, times, islice(times, 1, None))):
        raise FormatError("the samples of a time series are out of order")


def load_released(series: SavedSeries, items: ItemReader) -> None:
    """Fill a new series from the items that miniredis 0.1 wrote."""
    series.retention_ms, series.chunk_bytes = items.unsigned(), items.unsigned()
    series.encoding_name, series.policy = items.string(), items.string()
    series.ignore_ms, series.ignore_difference = items.unsigned(), items.double()
    series.source = items.string()
    for _ in range(items.count(2)):
        name = items.string()
        series.labels[name] = items.string()
    for _ in range(items.count(4)):
        target, aggregate, bucket_ms, align_ms = items.string(), items.string(), items.unsigned(), items.number()
        if aggregate not in NAMES or bucket_ms < 1 or align_ms < 0:
            raise FormatError("a rule of a time series that nobody knows")
        series.rules.append(Rule(target, aggregate, bucket_ms, align_ms))
    series.times.frombytes(items.string())
    series.values.frombytes(items.string())
    if IS_BIG_ENDIAN:
        series.times.byteswap()
        series.values.byteswap()
    if series.policy not in POLICIES:
        raise FormatError("a policy of a time series that nobody knows")
    check(series)
    for rule in series.rules:
        rule.open_ms = rule.bucket_of(series.times[-1]) if series.times else -1
