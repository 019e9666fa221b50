"""Types of replies for which bytes, int, None, bool, float and list are not enough.

The encoder writes each of them in RESP2 and RESP3, so that a command need not know the protocol version.
"""

from typing import Final

from mypy_extensions import mypyc_attr


@mypyc_attr(acyclic=True)
class Status:
    """A simple string such as `+OK`."""

    __slots__ = ("text",)

    def __init__(self, text: bytes) -> None:
        self.text = text


class Preencoded:
    """A reply that is encoded already and the same in both protocols."""

    __slots__ = ("data",)

    def __init__(self, data: bytes) -> None:
        self.data = data


@mypyc_attr(acyclic=True, free_list_len=1)
class EncodedItems:
    """`size` items that are already encoded, in `pieces`: an array, or in RESP3 a map or a set.

    Prefer plain items unless `Context.may_block` is true: the caller may be a script, which must decode these again.
    """

    __slots__ = ("kind", "pieces", "size")

    def __init__(self, size: int, pieces: list[bytes], kind: bytes = b"*") -> None:
        self.size = size
        self.pieces = pieces
        #: The first byte in RESP3: `*`, `%` or `~`.
        self.kind = kind


class NullArray:
    """`*-1` in RESP2; the null of RESP3."""


class NoReply:
    """No reply: the command has sent its own, or the client wants none."""


@mypyc_attr(acyclic=True, free_list_len=1)
class MapReply:
    """Alternating keys and values: a map in RESP3, one flat array in RESP2."""

    __slots__ = ("flat",)

    def __init__(self, flat: list[object]) -> None:
        self.flat = flat


@mypyc_attr(acyclic=True, free_list_len=1)
class SetReply:
    """A set in RESP3, an array in RESP2."""

    __slots__ = ("members",)

    def __init__(self, members: list[object]) -> None:
        self.members = members


@mypyc_attr(acyclic=True, free_list_len=1)
class Push:
    """An out-of-band message: a push in RESP3, an array in RESP2."""

    __slots__ = ("items",)

    def __init__(self, items: list[object]) -> None:
        self.items = items


class Several:
    """Several replies to one command."""

    __slots__ = ("replies",)

    def __init__(self, replies: list[object]) -> None:
        self.replies = replies


class Double:
    """A double of RESP3 with given digits; a bulk string in RESP2."""

    __slots__ = ("digits",)

    def __init__(self, digits: bytes) -> None:
        self.digits = digits


class Verbatim:
    """Text with a three-letter format in RESP3, a bulk string in RESP2."""

    __slots__ = ("form", "text")

    def __init__(self, form: bytes, text: bytes) -> None:
        self.form = form
        self.text = text


class BigNumber:
    """An integer of any size in RESP3, a bulk string in RESP2."""

    __slots__ = ("digits",)

    def __init__(self, digits: bytes) -> None:
        self.digits = digits


class Attribute:
    """Attributes (alternating keys and values) before a reply; RESP2 gets only the reply."""

    __slots__ = ("flat", "reply")

    def __init__(self, flat: list[object], reply: object) -> None:
        self.flat = flat
        self.reply = reply


OK: Final = Preencoded(b"+OK\r\n")
PONG: Final = Preencoded(b"+PONG\r\n")
QUEUED: Final = Preencoded(b"+QUEUED\r\n")
ONE: Final = Preencoded(b":1\r\n")
EMPTY_ARRAY: Final = Preencoded(b"*0\r\n")
NULL_ARRAY: Final = NullArray()
NO_REPLY: Final = NoReply()
