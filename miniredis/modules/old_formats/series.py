"""Reads a time series in the encoding of miniredis 0.1."""

from array import array
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader
from miniredis.modules.timeseries.aggregates import NAMES, Samples
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.saving import IS_BIG_ENDIAN, POLICIES, complete, load_labels
from miniredis.modules.timeseries.series_data import SeriesData

OLD_ENCODING: Final = 600


def load_old_series(series: SeriesData, items: ItemReader) -> None:
    """Fill a new series from its items."""
    series.retention_ms, series.chunk_bytes = items.unsigned(), items.unsigned()
    series.encoding_name, series.policy = items.string(), items.string()
    series.ignore_ms, series.ignore_difference = items.unsigned(), items.double()
    series.source = items.string()
    series.labels = load_labels(items)
    for _ in range(items.count(4)):
        target, aggregate, bucket_ms, align_ms = items.string(), items.string(), items.unsigned(), items.number()
        if aggregate not in NAMES or bucket_ms < 1 or align_ms < 0:
            raise FormatError("an unknown rule of a time series")
        series.rules.append(Rule(target, aggregate, bucket_ms, align_ms))
    samples = Samples(array("q", items.string()), array("d", items.string()))
    if IS_BIG_ENDIAN:
        samples.times.byteswap()
        samples.values.byteswap()
    if series.policy not in POLICIES:
        raise FormatError("an unknown policy of a time series")
    complete(series, samples)
    for rule in series.rules:
        rule.open_ms = rule.bucket_of(series.last_ms()) if samples.times else -1
