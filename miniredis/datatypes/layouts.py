"""Example values from which the C code learns the memory layout of their attributes (native/datatypes/attributes.h).

It can then write snapshot records without changing reference counts, so that a forked child keeps sharing the memory of
the values with the server.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from miniredis.datatypes.buckets import learn_layout
from miniredis.datatypes.field_expiry import FieldExpiry
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.packed_scores import PackedScores
from miniredis.datatypes.sorted_sets.score_index import Block as ScoreBlock
from miniredis.datatypes.sorted_sets.score_index import ScoreIndex
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.stream_blocks import StreamBlock
from miniredis.datatypes.streams.stream_groups import ConsumerGroup
from miniredis.datatypes.streams.stream_producers import Producers
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table

Learn = Callable[[str, object, dict[str, object]], None]
_NUMBER: Final = 77  # below `LARGE`, so that `discarded` does not queue an example `Table`


def teach_layouts(learn: Learn) -> None:
    """Call `learn` with a name, an example of the class, and other values for its attributes."""
    limits = EncodingLimits()
    learn("array", array("i", [1, 2]), {})
    learn("Table", Table(), {"_directory": [], "_size": _NUMBER})
    learn("PackedScores", PackedScores(), {"names": b"other", "scores": array("d", [1.0])})
    learn("ScoreIndex", ScoreIndex(), {"_blocks": [], "_size": _NUMBER})
    learn("ScoreBlock", ScoreBlock([], [], 0.0, b""), {"members": [], "scores": []})
    entries = {"data": bytearray(), "count": _NUMBER, "size": _NUMBER, "raw_length": _NUMBER}
    learn("Block", Block(), {**entries, "large": b"other", "compressed": b"other", "front": [], "back": []})
    node = StreamBlock(1, [])
    learn(
        "StreamBlock",
        node,
        {"master_id": _NUMBER, "fields": [], "data": bytearray(), "count": _NUMBER, "deleted": _NUMBER},
    )
    flags = {"_names": b"other", "_count": _NUMBER, "_converted": True, "_had_expiry": True}
    learn("HashValue", HashValue(limits), {"_blob": b"other", "_table": Table(), "_expiry": FieldExpiry(), **flags})
    members = {"_integers": array("q"), "_blob": b"other", "_count": _NUMBER, "_table": Table()}
    learn("SetValue", SetValue(limits), members)
    scores = {"_is_skiplist": True, "_packed": PackedScores(), "_index": ScoreIndex()}
    learn("SortedSet", SortedSet(limits), scores)
    learn("ListValue", ListValue(limits), {"_blocks": [Block()], "_size": _NUMBER, "_is_listpack": False})
    ids = {"first_id": _NUMBER, "last_id": _NUMBER, "max_deleted_id": _NUMBER, "entries_added": _NUMBER}
    learn(
        "StreamValue",
        StreamValue(limits),
        {
            "_blocks": [node],
            "_length": _NUMBER,
            **ids,
            "groups": {b"other": ConsumerGroup(0, 0)},
            "producers": Producers(1, 1),
        },
    )


@dataclass(eq=False)
class _Learned:
    is_done: bool = False


_learned = _Learned()


def learn_layouts() -> None:
    """Learn the layouts before the first snapshot; later calls do nothing."""
    if learn_layout is not None and not _learned.is_done:
        _learned.is_done = True
        teach_layouts(learn_layout)
