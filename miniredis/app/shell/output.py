"""Formats replies as redis-cli does: with types and quotes for a terminal, or raw for another program."""

from enum import Enum, auto
from typing import Final

from miniredis.resp.errors import ReplyError
from miniredis.resp.quoting import quote
from miniredis.resp.replies import Attribute, BigNumber, MapReply, Push, SetReply, Status, Verbatim


class Style(Enum):
    TYPED = auto()
    RAW = auto()


#: Commands that reply with a text for people; it is shown raw in both styles.
REPORTS: Final = (
    *(b"info", b"lolwut", b"client info", b"client list", b"cluster info", b"cluster nodes"),
    *(b"latency doctor", b"latency graph", b"memory doctor", b"memory malloc-stats"),
)


def formatted(reply: object, words: list[bytes], style: Style) -> bytes:
    """The lines for a reply to the command `words`."""
    is_report = words[0].lower() in REPORTS or b" ".join(words[:2]).lower() in REPORTS
    if is_report and isinstance(reply, bytes | Verbatim):
        text = _raw(reply)
        return text if text.endswith(b"\n") or not text else text + b"\n"
    return (_raw(reply) if style is Style.RAW else b"\n".join(_typed(reply))) + b"\n"


def _raw(reply: object) -> bytes:
    match reply:
        case None:
            return b""
        case bytes():
            return reply
        case bool():
            return b"(true)" if reply else b"(false)"
        case int() | float():
            return _digits(reply)
        case Status() | Verbatim():
            return reply.text
        case BigNumber():
            return reply.digits
        case ReplyError():
            return reply.message + b"\n"
        case Attribute():
            return _raw(reply.reply)
        case MapReply():
            return b"\n".join(_raw(key) + b" " + _raw(value) for key, value in _pairs(reply))
    return b"\n".join(_raw(item) for item in _items(reply))


def _typed(reply: object) -> list[bytes]:
    match reply:
        case None:
            return [b"(nil)"]
        case bytes():
            return [quote(reply)]
        case bool() | Status() | Verbatim():
            return [_raw(reply)]
        case int():
            return [b"(integer) " + _digits(reply)]
        case float():
            return [b"(double) " + _digits(reply)]
        case BigNumber():
            return [b"(big number) " + reply.digits]
        case ReplyError():
            return [b"(error) " + reply.message]
        case Attribute():
            return _typed(reply.reply)
        case MapReply():
            return _numbered([_entry(key, value) for key, value in _pairs(reply)], b"#") or [b"(empty hash)"]
        case SetReply():
            return _numbered([_typed(item) for item in reply.members], b"~") or [b"(empty set)"]
    return _numbered([_typed(item) for item in _items(reply)], b")") or [b"(empty array)"]


def _entry(key: object, value: object) -> list[bytes]:
    """A value of several lines starts below its key."""
    *before, last = _typed(key)
    lines = _typed(value)
    if len(lines) > 1:
        return [*before, last + b" => ", *lines]
    return [*before, last + b" => " + lines[0]]


def _numbered(entries: list[list[bytes]], mark: bytes) -> list[bytes]:
    width = len(str(len(entries)))
    lines = []
    for number, (first, *rest) in enumerate(entries, start=1):
        lines.append(b"%*d%s %s" % (width, number, mark, first))
        lines += [b" " * (width + 2) + line for line in rest]
    return lines


def _items(reply: object) -> list[object]:
    if isinstance(reply, SetReply):
        return reply.members
    if isinstance(reply, Push):
        return reply.items
    assert isinstance(reply, list)
    return reply


def _pairs(reply: MapReply) -> list[tuple[object, object]]:
    return list(zip(reply.flat[::2], reply.flat[1::2], strict=True))


def _digits(number: float) -> bytes:
    return repr(number).removesuffix(".0").encode()
