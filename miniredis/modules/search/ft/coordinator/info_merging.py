"""FT.INFO in a cluster: merge the statistics of all shards."""

import math
from typing import Final

from miniredis.commands.context import Context
from miniredis.modules.search.ft.formatting import format_score
from miniredis.resp.replies import Double, MapReply, Status

#: Numbers that are not added up: use the highest or the average.
HIGHEST: Final = frozenset(
    b"max_doc_id number_of_uses last_run_time_ms dialect_1 dialect_2 dialect_3 dialect_4".split()
)
AVERAGE: Final = frozenset(
    b"records_per_doc_avg bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg percent_indexed "
    b"average_cycle_time_ms".split()
)
#: Values that are the same on all shards.
SHARED: Final = frozenset(b"index_name index_options index_definition attributes stopwords_list".split())


def merged_info(ctx: Context, argv: list[bytes], own: object, replies: list[object]) -> object:
    """Merge the replies of all shards into that of this node."""
    assert isinstance(own, MapReply)
    return _merged(own, [reply for reply in replies if isinstance(reply, MapReply)])


def only_count(reply: object) -> object:
    """Only the number of documents depends on the slots that a node answers for."""
    assert isinstance(reply, MapReply)
    return MapReply([b"num_docs", _by_name(reply)[b"num_docs"]])


def _merged(own: MapReply, others: list[MapReply]) -> MapReply:
    known = [_by_name(other) for other in others]
    flat: list[object] = []
    for at in range(0, len(own.flat), 2):
        name, value = own.flat[at], own.flat[at + 1]
        text = _text(name)
        values = [each[text] for each in known if text in each]
        flat += [name, value if text in SHARED or not values else _joined(text, value, values)]
    return MapReply(flat)


def _joined(name: bytes, own: object, values: list[object]) -> object:
    if isinstance(own, MapReply):
        return _merged(own, [value for value in values if isinstance(value, MapReply)])
    if isinstance(own, list):
        # The statistics of fields.  Nodes that have added fields at the same time list them in different orders.
        parts: dict[bytes, list[object]] = {}
        for part in [part for value in values if isinstance(value, list) for part in value]:
            parts.setdefault(_attribute(part), []).append(part)
        return [_joined(name, part, parts.get(_attribute(part), [])) for part in own]
    numbers = [float(value) for value in values if isinstance(value, (int, float))]
    if not numbers:
        return next((value for value in values if _text(value) not in (b"", b"N/A")), own)
    if name in AVERAGE:
        numbers = [number for number in numbers if not math.isnan(number)]
        total = sum(numbers) / len(numbers) if numbers else math.nan
    else:
        total = max(numbers) if name in HIGHEST else sum(numbers)
    return int(total) if isinstance(own, int) else Double(format_score(total))


def _attribute(statistics: object) -> bytes:
    return _text(_by_name(statistics).get(b"attribute")) if isinstance(statistics, MapReply) else b""


def _by_name(reply: MapReply) -> dict[bytes, object]:
    return {_text(reply.flat[at]): reply.flat[at + 1] for at in range(0, len(reply.flat), 2)}


def _text(value: object) -> bytes:
    if isinstance(value, Status):
        return value.text
    return value if isinstance(value, bytes) else b""
