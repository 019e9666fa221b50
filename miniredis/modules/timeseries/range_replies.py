"""The replies with the samples of series.  C selects, aggregates and encodes them; ranges.py does what it cannot."""

from collections.abc import Callable
from typing import Final

from miniredis.commands.context import Context
from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.compaction import open_sample, with_latest
from miniredis.modules.timeseries.label_options import LabelOptions
from miniredis.modules.timeseries.ranges import MAX_BUCKETS, reduced_samples, samples_of
from miniredis.modules.timeseries.replies import pairs_reply, samples_reply, value_reply
from miniredis.modules.timeseries.series import Series
from miniredis.modules.timeseries.span import RangeOptions
from miniredis.native import from_native
from miniredis.resp.replies import EncodedItems, MapReply, Preencoded

#: ([(blocks, retention)], range, reducer or b"" for one series, is_reverse, RESP version, most buckets) -> the number
#: of samples and their encoding; None for too many buckets, or for times that may overflow.
type EncodeRange = Callable[
    [list[tuple[SampleBlocks, int]], RangeOptions, bytes, bool, int, int], tuple[int, bytes] | None
]
encode_range: Final[EncodeRange | None] = from_native("ranges", "encode_range", None)
encode_sample: Final[Callable[[int, float, int], bytes] | None] = from_native("ranges", "encode_sample", None)


def range_reply(
    ctx: Context, chosen: list[tuple[bytes, Series]], span: RangeOptions, reducer: bytes, *, is_reverse: bool
) -> EncodedItems | list[object]:
    """The samples of one series; with a reducer, it combines the values that several have at each time."""
    members = [with_latest(ctx, key, series) if span.latest else series for key, series in chosen]
    if encode_range is not None and not ctx.wants_objects:
        sources = [(series.blocks, series.retention_ms) for series in members]
        encoded = encode_range(sources, span, reducer, is_reverse, ctx.resp, MAX_BUCKETS)
        if encoded is not None:
            return EncodedItems(encoded[0], [encoded[1]])
    if reducer:
        return samples_reply(reduced_samples(members, span, reducer, is_reverse=is_reverse), ctx.resp)
    return samples_reply(samples_of(members[0], span, span.most, is_reverse=is_reverse), ctx.resp)


def last_reply(ctx: Context, key: bytes, series: Series, *, latest: bool) -> object:
    """The last sample; with `latest` it may be the open bucket of the rule that fills the series."""
    sample = open_sample(ctx, key, series) if latest else None
    if sample is not None:
        time_ms, value = sample
    elif series.blocks.count > 0:
        time_ms, value = series.blocks.last_ms, series.blocks.last_value
    else:
        return []
    if encode_sample is not None and not ctx.wants_objects:
        return Preencoded(encode_sample(time_ms, value, ctx.resp))
    return [time_ms, value_reply(value, ctx.resp)]


def labels_reply(labels: dict[bytes, bytes], selected: list[bytes] | None, resp: int) -> object:
    """The selected labels; all for None."""
    if selected is None:
        return [[name, value] for name, value in labels.items()] if resp == 2 else pairs_reply(list(labels.items()), 3)
    if not selected:
        return [] if resp == 2 else MapReply([])
    by_name = {name.lower(): (name, value) for name, value in reversed(list(labels.items()))}
    pairs: list[tuple[bytes, object]] = [by_name.get(name.lower()) or (name, None) for name in selected]
    return pairs_reply(pairs, resp)


def ranges_reply(
    ctx: Context, chosen: list[tuple[bytes, Series]], span: RangeOptions, options: LabelOptions, *, is_reverse: bool
) -> object:
    """The reply of TS.MRANGE without GROUPBY."""
    selected, excludes_empty = options.selected, options.excludes_empty
    replies: list[object] = []
    for key, series in chosen:
        samples = range_reply(ctx, [(key, series)], span, b"", is_reverse=is_reverse)
        if excludes_empty and (samples.size if isinstance(samples, EncodedItems) else len(samples)) == 0:
            continue
        labels = labels_reply(series.labels, selected, ctx.resp)
        if ctx.resp == 3:
            replies += [key, [labels, MapReply([b"aggregators", list(span.aggregates)]), samples]]
        else:
            replies.append([key, labels, samples])
    return MapReply(replies) if ctx.resp == 3 else replies


def last_replies(ctx: Context, chosen: list[tuple[bytes, Series]], options: LabelOptions) -> object:
    """The reply of TS.MGET."""
    selected, latest = options.selected, options.latest
    replies: list[object] = []
    for key, series in chosen:
        labels, sample = labels_reply(series.labels, selected, ctx.resp), last_reply(ctx, key, series, latest=latest)
        if ctx.resp == 3:
            replies += [key, [labels, sample]]
        else:
            replies.append([key, labels, sample])
    return MapReply(replies) if ctx.resp == 3 else replies
