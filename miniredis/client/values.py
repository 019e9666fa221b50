"""Converts Python values to command arguments, and replies to Python values.

Text is UTF-8.  With `decode_responses`, invalid bytes become surrogates, which are sent as the same bytes again.
Errors within an aggregate, as from EXEC, are returned as exceptions in their place.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from miniredis.client.errors import UsageError, exception_of
from miniredis.resp.encoder import append_array_header, append_bulk
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Attribute, BigNumber, MapReply, Push, SetReply, Status, Verbatim

#: Types of command arguments.
type Value = bytes | bytearray | memoryview | str | int | float
#: One or several arguments.
type Values = Value | Iterable[Value]


def to_bytes(value: Value) -> bytes:
    """Convert an argument to bytes."""
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return value.encode(errors="surrogateescape")
    if isinstance(value, bool):
        raise UsageError("Redis has no booleans as arguments: use 1, 0 or a word")
    if isinstance(value, int):
        return b"%d" % value
    if isinstance(value, float):
        return repr(value).encode()
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    raise UsageError(f"an argument must be bytes, str, int or float, not {type(value).__name__}")


def many(values: Value | Iterable[Value]) -> list[Value]:
    """A list of arguments; a single value becomes a list, so that a text is not split into letters."""
    if isinstance(values, bytes | bytearray | memoryview | str | int | float):
        return [values]
    return list(values)


def row_of(row: Sequence[Value]) -> Sequence[Value]:
    """Refuse a text, such as a key of a dict that was given for rows: its letters would be sent as arguments."""
    if isinstance(row, bytes | str):
        raise UsageError(f"a row must be a tuple, such as (score, member) for ZADD, not {type(row).__name__}")
    return row


def words_of(values: Iterable[Value]) -> list[bytes]:
    words = [to_bytes(value) for value in values]
    if not words:
        raise UsageError("a command needs a name")
    return words


def encode(words: Sequence[bytes]) -> bytes:
    """Encode a command."""
    out: list[bytes] = []
    append_array_header(out, len(words))
    for word in words:
        append_bulk(out, word)
    return b"".join(out)


def to_python(value: object, decode: bool) -> Any:
    """Convert a reply to dict, set, list, int, float, bool, None, and bytes or str."""
    if isinstance(value, bytes):
        return value.decode(errors="surrogateescape") if decode else value
    if value is None or isinstance(value, int | float):
        return value
    if isinstance(value, list):
        return [to_python(item, decode) for item in value]
    if isinstance(value, Status):
        return to_python(value.text, decode)
    if isinstance(value, ReplyError):
        return exception_of(value)
    if isinstance(value, MapReply):
        items = [to_python(item, decode) for item in value.flat]
        try:
            return dict(zip(items[::2], items[1::2], strict=True))
        except TypeError:  # keys that are lists or dicts cannot be hashed
            return list(zip(items[::2], items[1::2], strict=True))
    if isinstance(value, SetReply):
        members = [to_python(item, decode) for item in value.members]
        try:
            return set(members)
        except TypeError:
            return members
    if isinstance(value, Verbatim):
        return to_python(value.text, decode)
    if isinstance(value, BigNumber):
        return int(value.digits)
    if isinstance(value, Attribute):
        return to_python(value.reply, decode)
    assert isinstance(value, Push)
    return [to_python(item, decode) for item in value.items]
