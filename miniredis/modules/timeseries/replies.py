"""Convert samples and labels to replies."""

from math import isinf, isnan
from typing import Final

from miniredis.modules.timeseries.ranges import Sample
from miniredis.resp.replies import MapReply, Status

#: Integers with more digits are written with an exponent.
MAX_DIGITS: Final = 16


def shown(value: float) -> bytes:
    """Format a double with the fewest digits that parse to the same number, with an exponent if that saves zeros."""
    if 1 <= abs(value) < 1e15:
        return repr(value).removesuffix(".0").encode()
    if isnan(value):
        return b"NaN"
    if isinf(value):
        return b"Infinity" if value > 0 else b"-Infinity"
    if value == 0:
        return b"-0" if str(value)[0] == "-" else b"0"
    mantissa, _, exponent = repr(abs(value)).partition("e")
    whole, _, fraction = mantissa.partition(".")
    digits = (whole + fraction).lstrip("0")
    # The number of digits before the decimal point.
    point = len(whole) + int(exponent or 0) - (len(whole + fraction) - len(digits))
    digits = digits.rstrip("0")
    if 0 < point <= max(len(digits), MAX_DIGITS):
        text = digits[:point].ljust(point, "0") + ("." + digits[point:] if len(digits) > point else "")
    else:
        text = digits[0] + ("." + digits[1:] if len(digits) > 1 else "") + f"E{point - 1}"
    return (("-" if value < 0 else "") + text).encode()


def value_reply(value: float, resp: int) -> object:
    return value if resp == 3 else Status(shown(value))


def samples_reply(samples: list[Sample], resp: int) -> list[object]:
    return [[time_ms, *[value_reply(value, resp) for value in values]] for time_ms, values in samples]


def pairs_reply(pairs: list[tuple[bytes, object]], resp: int) -> object:
    """A map in RESP3, an array of pairs in RESP2."""
    if resp == 3:
        flat: list[object] = []
        for name, value in pairs:
            flat += [name, value]
        return MapReply(flat)
    return [[name, value] for name, value in pairs]
