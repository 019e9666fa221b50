"""Read and write time series in the RDB encodings of RedisTimeSeries."""

import sys
from array import array
from functools import partial
from itertools import islice
from math import inf, isclose
from operator import lt
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.timeseries.aggregates import NAMES, TWA, Samples, copied, with_neighbours
from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.gorilla import HALF, chunk_load, new_chunk, saved_bits, saved_fields
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.running import EXTREMES, Running
from miniredis.modules.timeseries.series_data import SeriesData
from miniredis.modules.timeseries_directives import MAX_CHUNK

OLDEST: Final = 0
LATEST: Final = 8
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
#: The bucket start of a rule that has not received a sample.
NO_BUCKET: Final = (1 << 64) - 1
IS_BIG_ENDIAN: Final = sys.byteorder == "big"


class Described:
    """A chunk as TS.INFO describes it."""

    def __init__(self, first_ms: int, last_ms: int, count: int, size: int) -> None:
        self.first_ms, self.last_ms, self.count, self.size = first_ms, last_ms, count, size


def chunk_count(series: SeriesData) -> int:
    """The length of `chunks_of`, without reading the samples."""
    blocks = series.blocks
    if not blocks.count:
        return 1
    if series.encoding_name == b"compressed":
        return len(blocks.chunks)
    return -(-blocks.count // (series.chunk_bytes // SAMPLE_BYTES))


def chunks_of(series: SeriesData) -> list[Described]:
    """The chunks of a series, at least one."""
    blocks = series.blocks
    if not blocks.count:
        return [Described(0, 0, 0, series.chunk_bytes)]
    if series.encoding_name == b"compressed":
        chunks = map(saved_fields, blocks.chunks)
        return [Described(each.first_ms, each.last_ms, each.samples, each.size) for each in chunks]
    most = series.chunk_bytes // SAMPLE_BYTES
    parts = [blocks.between(at, min(at + most, blocks.count))[0] for at in range(0, blocks.count, most)]
    return [Described(part[0], part[-1], len(part), series.chunk_bytes) for part in parts]


# -- writing


def save(series: SeriesData, items: ItemWriter, *, repacks: bool = False) -> None:
    """With `repacks`, the chunks are those that adding the samples in order would give."""
    is_compressed = series.encoding_name == b"compressed"
    items.string(series.name)
    items.unsigned(series.retention_ms)
    items.unsigned(series.chunk_bytes)
    items.unsigned(COMPRESSED if is_compressed else UNCOMPRESSED)
    items.unsigned(series.last_ms())
    items.double(series.blocks.last_value)
    items.unsigned(series.blocks.count)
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
        _save_compressed(series, items, repacks)
    else:
        _save_uncompressed(series, items)


def _save_rule(series: SeriesData, rule: Rule, items: ItemWriter) -> None:
    items.string(rule.target)
    items.unsigned(rule.bucket_ms)
    items.unsigned(rule.align_ms)
    items.unsigned(NAMES.index(rule.aggregate) + 1)
    items.unsigned(rule.open_ms if rule.open_ms >= 0 else NO_BUCKET)
    running = rule.running or _running_of_samples(series, rule)
    numbers = running.fields()
    if rule.open_ms < 0 and rule.counts_earlier:
        numbers[0] = _mark_of_earlier(rule.aggregate)
    if rule.aggregate == TWA:
        last_ms = max(running.last_ms, 0)
        numbers += [last_ms, running.last, running.begin_ms, running.end_ms, running.from_ms]
        numbers += [last_ms if running.count else 0, not running.has_before, running.count, 0]
    for number, kind in zip(numbers, _state_of(rule.aggregate, LATEST), strict=True):
        if kind == "d":
            items.double(number)
        else:
            items.unsigned(min(max(int(number), 0), NO_BUCKET))


def _mark_of_earlier(aggregate: bytes) -> float:
    """The format has no field for `Rule.counts_earlier`.  This first number of an empty aggregate changes no result."""
    return -inf if aggregate in EXTREMES else -0.0


def _running_of_samples(series: SeriesData, rule: Rule) -> Running:
    running, blocks = rule.new_running(), series.blocks
    if rule.open_ms >= 0:
        samples = with_neighbours(blocks, blocks.find(rule.open_ms), blocks.count)[0]
        running.add_all(samples.times.tolist(), samples.values.tolist())
    return running


def _save_compressed(series: SeriesData, items: ItemWriter, repacks: bool) -> None:
    blocks = series.blocks
    if repacks:
        blocks = SampleBlocks()
        blocks.assign(*series.blocks.between(0, series.blocks.count), series.chunk_bytes)
    chunks = blocks.chunks or [new_chunk(series.chunk_bytes)]
    items.unsigned(len(chunks))
    for chunk in chunks:
        items.unsigned_many(list(saved_fields(chunk)))
        items.string(saved_bits(chunk))


def _save_uncompressed(series: SeriesData, items: ItemWriter) -> None:
    most = series.chunk_bytes // SAMPLE_BYTES
    samples = copied(series.blocks, 0, series.blocks.count)
    starts = range(0, max(len(samples.times), 1), most)
    items.unsigned(len(starts))
    for start in starts:
        times, values = samples.times[start : start + most], samples.values[start : start + most]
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


def load(series: SeriesData, items: ItemReader, encoding: int) -> None:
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
        raise FormatError("a time series has unknown options")
    series.policy = POLICIES[policy]
    series.source = items.string() if encoding >= KNOWS_CHUNKS and items.unsigned() else b""
    if encoding >= KNOWS_IGNORE:
        series.ignore_ms, series.ignore_difference = items.unsigned(), items.double()
    series.labels = load_labels(items)
    series.rules = [_load_rule(items, encoding) for _ in range(items.count(4))]
    if is_compressed and encoding >= KNOWS_CHUNKS:
        _check_size(series)
        _load_compressed(series, items)
    else:
        samples = Samples(array("q"), array("d"))
        for _ in range(items.count(2)):
            if encoding < KNOWS_CHUNKS:
                _load_sample(samples, items)
            else:
                _load_uncompressed(samples, items)
        complete(series, samples)
    for rule in series.rules:
        if rule.running is not None and _follows_from_samples(series, rule, rule.running):
            rule.running = None


def _follows_from_samples(series: SeriesData, rule: Rule, saved: Running) -> bool:
    """Whether the samples explain the saved state of a rule.  They are better then, since they can change."""
    found = _running_of_samples(series, rule)
    if rule.aggregate in (b"countnan", b"countall") and saved.count != found.count:
        # A file may have the number of samples that are not NaN instead.
        found = _running_of_samples(series, Rule(b"", b"count", rule.bucket_ms, rule.align_ms, rule.open_ms))
    is_same_span = rule.aggregate != TWA or (saved.from_ms, saved.has_before) == (found.from_ms, found.has_before)
    return is_same_span and all(map(partial(isclose, rel_tol=1e-12), saved.fields(), found.fields(), strict=False))


def load_labels(items: ItemReader) -> dict[bytes, bytes]:
    return {items.string(): items.string() for _ in range(items.count(2))}


def _load_compressed(series: SeriesData, items: ItemReader) -> None:
    chunks: list[bytearray] = []
    try:
        for _ in range(items.count(2)):
            # The other fields follow from the bits, which are checked anyway.
            _, count, _, first_value, first_ms, *_ = [items.unsigned() for _ in range(10)]
            data = items.string()
            if count > 0:
                chunks.append(chunk_load(data, count, first_ms, first_value))
        series.blocks.adopt(chunks)
    except (ValueError, OverflowError) as problem:
        raise FormatError(str(problem)) from None


def _load_rule(items: ItemReader, encoding: int) -> Rule:
    target, bucket_ms = items.string(), items.unsigned()
    align_ms = items.unsigned() if encoding >= KNOWS_ALIGNMENT else 0
    number, open_ms = items.unsigned(), items.unsigned()
    if not 1 <= number <= len(NAMES) or not 1 <= bucket_ms < HALF or align_ms >= HALF:
        raise FormatError("an unknown rule of a time series")
    name = NAMES[number - 1]
    numbers: list[float] = []
    for kind in _state_of(name, encoding):
        if kind == "s":
            items.string()
        else:
            numbers.append(items.double() if kind == "d" else items.unsigned())
    rule = Rule(target, name, bucket_ms, align_ms, open_ms if open_ms < HALF else -1)
    rule.counts_earlier = rule.open_ms < 0 and repr(numbers[0]) == repr(_mark_of_earlier(name))  # since -0.0 == 0.0
    running = rule.new_running()
    if rule.open_ms >= 0 and running.take_fields(list(map(float, numbers))):
        rule.running = running
        if name == TWA:
            running.last_ms, running.last, running.from_ms = int(numbers[1]), numbers[2], int(numbers[5])
            running.has_before, running.count = not numbers[7], int(numbers[8])
    return rule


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


def _load_sample(samples: Samples, items: ItemReader) -> None:
    time_ms = items.unsigned()
    if time_ms >= HALF:
        raise FormatError("a sample has a time beyond all others")
    samples.times.append(time_ms)
    samples.values.append(items.double())


def _load_uncompressed(samples: Samples, items: ItemReader) -> None:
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
    samples.times.frombytes(mixed[::2].tobytes())
    samples.values.frombytes(mixed[1::2].tobytes())


def _check_size(series: SeriesData) -> None:
    if series.chunk_bytes % 8 or not SAMPLE_BYTES <= series.chunk_bytes <= 1 << 30:
        raise FormatError("the chunks of a time series have an invalid size")
    # Files may have larger sizes, so they cannot be refused; but each save would allocate that much.
    series.chunk_bytes = min(series.chunk_bytes, MAX_CHUNK)


def complete(series: SeriesData, samples: Samples) -> None:
    """Check what was read, and give the series its samples."""
    _check_size(series)
    times = samples.times
    if (
        len(times) != len(samples.values)
        or (times and times[0] < 0)
        or not all(map(lt, times, islice(times, 1, None), strict=False))
    ):
        raise FormatError("the samples of a time series are out of order")
    series.blocks.assign(times, samples.values, series.size_of_chunks())
