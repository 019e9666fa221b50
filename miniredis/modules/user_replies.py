"""Converts the Python values that a user's command returns into the types that the encoder and scripts know."""

from collections.abc import Iterable, Mapping, MappingView, Sequence, Set
from itertools import chain
from typing import Final

from miniredis.resp.drawn import DrawnReply
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import (
    Attribute,
    BigNumber,
    Double,
    EncodedItems,
    MapReply,
    NoReply,
    NullArray,
    Preencoded,
    Push,
    SetReply,
    Several,
    Status,
    Verbatim,
)

#: The replies that contain no other values.
PLAIN: Final = (
    ReplyError, Status, Preencoded, EncodedItems, Double, Verbatim, BigNumber, NullArray, NoReply, DrawnReply,
)  # fmt: skip
#: The encoder is recursive.  The limit also stops at a collection that contains itself.
MAX_DEPTH: Final = 200


class NotAReply(Exception):
    """A value cannot be encoded; the text describes it."""


def to_reply(value: object, depth: int = 0) -> object:
    """Return `value` as a reply, without changing it.  Raises `NotAReply`."""
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    if isinstance(value, str):
        try:
            return value.encode("utf-8", "surrogateescape")
        except UnicodeEncodeError:
            raise NotAReply("a str that is not valid Unicode") from None
    if isinstance(value, int):
        # An integer of RESP has 64 bits, and some clients close the connection after a longer one.
        return int(value) if -(2**63) <= value < 2**63 else BigNumber(b"%d" % value)
    if isinstance(value, float):
        return float(value)
    if isinstance(value, PLAIN):
        return value
    if depth >= MAX_DEPTH:
        raise NotAReply(f"a value nested more than {MAX_DEPTH} levels deep")
    return _collection_to_reply(value, depth + 1)


def _collection_to_reply(value: object, depth: int) -> object:
    # The views of a dict come before Set: they have an order, although `keys()` and `items()` count as sets.
    if isinstance(value, Sequence | MappingView) and isinstance(value, Iterable):
        return [to_reply(item, depth) for item in value]
    if isinstance(value, Mapping):
        return MapReply([to_reply(item, depth) for item in chain.from_iterable(value.items())])
    if isinstance(value, Set):
        return SetReply([to_reply(item, depth) for item in value])
    if isinstance(value, MapReply):
        return MapReply([to_reply(item, depth) for item in value.flat])
    if isinstance(value, SetReply):
        return SetReply([to_reply(item, depth) for item in value.members])
    if isinstance(value, Push):
        return Push([to_reply(item, depth) for item in value.items])
    if isinstance(value, Several):
        return Several([to_reply(item, depth) for item in value.replies])
    if isinstance(value, Attribute):
        return Attribute([to_reply(item, depth) for item in value.flat], to_reply(value.reply, depth))
    raise NotAReply(f"a value of type '{type(value).__name__}'")
