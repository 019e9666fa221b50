"""Guesses where a command begins to read a list or a stream, so that the gate can fetch that page.  It may be wrong."""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.paging.queues import is_one_large_block
from miniredis.datatypes.paging.stubs import Extent
from miniredis.datatypes.streams.stream_ids import parse_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.resp.numbers import parse_int64

#: The index of the element that these commands need.
ENDS: Final = {
    b"lpush": 0, b"lpushx": 0, b"lpop": 0, b"blpop": 0,
    b"rpush": -1, b"rpushx": -1, b"rpop": -1, b"brpop": -1, b"rpoplpush": -1, b"brpoplpush": -1,
}  # fmt: skip
WITH_SIDE: Final = frozenset({b"lmove", b"blmove", b"lmovem", b"blmovem", b"lmpop", b"blmpop"})
WITH_INDEX: Final = frozenset({b"lindex", b"lrange", b"lset"})
PUSHES: Final = frozenset({b"lpush", b"lpushx", b"rpush", b"rpushx", b"xadd"})
#: The argument of these commands that has an ID.
ID_PLACES: Final = {b"xrange": 2, b"xrevrange": 2, b"xdel": 2, b"xclaim": 5, b"xread": -1}


def first_extent(value: object, name: bytes, argv: list[bytes]) -> Extent | None:
    """None if that part of the value is in memory."""
    extent: Extent | None = None
    if isinstance(value, ListValue):
        index = _first_index(name, argv)
        extent = None if index is None else value.extent_at(index)
    elif isinstance(value, StreamValue):
        entry_id = _first_id(value, name, argv)
        extent = None if entry_id < 0 else value.extent_at(entry_id)
    return None if extent is not None and name in PUSHES and is_one_large_block(extent) else extent


def _first_index(name: bytes, argv: list[bytes]) -> int | None:
    if name in WITH_INDEX:
        return parse_int64(argv[2])
    for word in argv[3:] if name in WITH_SIDE else []:
        if word.lower() in (b"left", b"right"):
            return 0 if word.lower() == b"left" else -1
    return ENDS.get(name)


def _first_id(stream: StreamValue, name: bytes, argv: list[bytes]) -> int:
    if name == b"xadd":
        return stream.last_id
    if name == b"xreadgroup":
        group = stream.groups.get(argv[2])
        return group.last_id + 1 if group is not None and argv[-1] == b">" else -1
    if name not in ID_PLACES:
        return -1
    word = argv[ID_PLACES[name]].lstrip(b"(")
    entry_id = 0 if word == b"-" else stream.last_id if word == b"+" else parse_id(word, 0)
    return entry_id + 1 if name == b"xread" and entry_id >= 0 else entry_id
