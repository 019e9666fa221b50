"""The option FPHA of JSON.SET: round the numbers of arrays to a given float format."""

import re
from collections.abc import Callable
from math import isinf
from struct import error, pack, unpack
from typing import Final

from miniredis.modules.json.text import Json
from miniredis.resp.errors import ReplyError
from miniredis.resp.numbers import parse_double


def _through(form: str) -> Callable[[float], float]:
    def convert(number: float) -> float:
        return float(unpack(form, pack(form, number))[0])

    return convert


def _bfloat16(number: float) -> float:
    """Round to bfloat16, the upper half of a 32-bit float; ties go to even."""
    bits: int = unpack("<I", pack("<f", number))[0]
    bits += 0x7FFF + (bits >> 16 & 1)
    return float(unpack("<f", pack("<I", bits & 0xFFFF0000))[0])


CONVERSIONS: Final[dict[bytes, Callable[[float], float]]] = {
    b"FP16": _through("<e"),
    b"BF16": _bfloat16,
    b"FP32": _through("<f"),
    b"FP64": float,
}


#: How error messages name the formats that round.
NAMES: Final = {b"FP16": b"F16", b"BF16": b"BF16", b"FP32": b"F32"}
#: The numbers of digits to try.  Every number of up to 6 digits survives FP32, and %g drops zeros at the end.
DIGITS: Final = {b"FP16": range(1, 6), b"BF16": range(1, 5), b"FP32": range(6, 10)}
#: A string or a number in JSON text.
TOKEN: Final = re.compile(rb'"(?:[^"\\]|\\.)*"|-?[0-9][-+.0-9eE]*')


def _rounded(number: float, kind: bytes) -> float:
    try:
        return CONVERSIONS[kind](number)
    except OverflowError, error:
        return float("inf")


def _converted(number: float, kind: bytes, text: bytes) -> float:
    """The number with the fewest digits that rounds to the same value of the format, as Redis shows that value."""
    if kind not in NAMES:
        return number
    stored = _rounded(number, kind)
    if isinf(stored):
        raise ReplyError(b"value out of range for " + NAMES[kind] + _position(number, text))
    candidates = (float(f"{stored:.{digits}g}") for digits in DIGITS[kind])
    return next((each for each in candidates if _rounded(each, kind) == stored), stored)


def _position(number: float, text: bytes) -> bytes:
    """Where the number ends in the JSON text, for an error message; empty if it is not found."""
    for token in TOKEN.finditer(text):
        if not token[0].startswith(b'"') and parse_double(token[0]) == number:
            end = token.end()
            return b" at line %d column %d" % (text.count(b"\n", 0, end) + 1, end - text.rfind(b"\n", 0, end) - 1)
    return b""


def with_floats(node: Json, kind: bytes, text: bytes = b"") -> Json:
    """A copy of the document, parsed from `text`, in which arrays of only numbers are rounded to this format."""
    if isinstance(node, dict):
        return {name: with_floats(child, kind, text) for name, child in node.items()}
    if not isinstance(node, list):
        return node
    numbers = [child for child in node if isinstance(child, (int, float)) and not isinstance(child, bool)]
    if not numbers or len(numbers) != len(node):
        return [with_floats(child, kind, text) for child in node]
    return [_converted(float(number), kind, text) for number in numbers]
