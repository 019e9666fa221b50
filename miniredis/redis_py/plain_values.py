"""Encodes the usual requests of redis-py, and parses its usual replies to the plain values of Python.

Both functions return None for anything unusual, and the caller then lets redis-py do the work.  So errors, pushes,
other encodings and long values behave as the installed version has it.  native/resp/plain_values.c is the version in C.
"""

from collections.abc import Callable
from typing import Final

from miniredis.native import from_native

#: From this size on, redis-py sends a value without copying it.
MAX_REQUEST_BYTES: Final = 6000
MAX_DEPTH: Final = 16
#: An integer of so many digits fits a machine word.
MAX_DIGITS: Final = 18
#: The spellings of the only encoding that these functions use.
UTF_8: Final = ("utf-8", "utf8", "UTF-8")
STATUS, NULL, DOUBLE, INTEGER, BULK, ARRAY, SET, MAP, LINE_FEED, SPACE = b"+_,:$*~%\n "

#: A value, and the position after it.
type Parsed = tuple[object, int]


def pack_request_in_python(arguments: tuple[object, ...]) -> bytes | None:
    """A short request of bytes, str, int and float, whose name is one word."""
    if type(arguments) is not tuple or not arguments or type(arguments[0]) is not str:
        return None
    request = b"*%d\r\n" % len(arguments)
    try:
        if min(arguments[0].encode()) <= SPACE:
            return None
        for word in arguments:
            if type(word) is str and len(word) <= MAX_REQUEST_BYTES:
                word = word.encode()
            elif type(word) is int or type(word) is float:
                word = repr(word).encode()
            if type(word) is not bytes or len(request) + len(word) > MAX_REQUEST_BYTES:
                return None
            request += b"$%d\r\n%b\r\n" % (len(word), word)
    except ValueError:
        return None
    return request if len(request) <= MAX_REQUEST_BYTES else None


def parse_reply_in_python(data: bytes | bytearray, at: int, decodes: bool, sets_are_lists: bool) -> Parsed | None:
    """The reply at a position, if it is complete and has only strings, numbers, nulls, arrays and maps.

    `decodes`: strings become str.  `sets_are_lists`: sets are read too, as arrays.
    """
    try:
        return _read_value(data, at, decodes, sets_are_lists, 0) if at >= 0 else None
    except ValueError, IndexError, TypeError:  # TypeError: a key of a map is a list
        return None


def _read_value(data: bytes | bytearray, at: int, decodes: bool, sets_are_lists: bool, depth: int) -> Parsed:
    end = data.index(b"\r", at)
    if data[end + 1] != LINE_FEED or depth > MAX_DEPTH:
        raise ValueError
    kind, text, at = data[at], data[at + 1 : end], end + 2
    if kind == STATUS:
        return text.decode() if decodes else bytes(text), at
    if kind == NULL:
        return None, at
    if kind == DOUBLE:
        return float(text), at
    digits = text.removeprefix(b"-")
    if not digits.isdigit() or len(digits) > MAX_DIGITS:
        raise ValueError
    number = int(text)
    if kind == INTEGER:
        return number, at
    if number == -1 and kind in (BULK, ARRAY):
        return None, at
    if kind == BULK and 0 <= number <= len(data) - at - 2:
        text = data[at : at + number]
        return text.decode() if decodes else bytes(text), at + number + 2
    if number < 0 or not (kind in (ARRAY, MAP) or (kind == SET and sets_are_lists)):
        raise ValueError
    items = []
    for _ in range(2 * number if kind == MAP else number):
        item, at = _read_value(data, at, decodes, sets_are_lists, depth + 1)
        items.append(item)
    return dict(zip(items[::2], items[1::2], strict=True)) if kind == MAP else items, at


pack_request: Final[Callable[[tuple[object, ...]], bytes | None]] = from_native(
    "plain_values", "pack_request", pack_request_in_python
)
parse_reply: Final[Callable[[bytes | bytearray, int, bool, bool], Parsed | None]] = from_native(
    "plain_values", "parse_reply", parse_reply_in_python
)
