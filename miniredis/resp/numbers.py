"""Parses and formats numbers exactly as Redis does.

Integers: 64 bits, without a plus sign, leading zeros or spaces.  Doubles: what C's strtod accepts for the whole text,
including hexadecimal and ``inf``, but no NaN, no leading space, no overflow and no underflow to zero.  Long doubles
(INCRBYFLOAT, HINCRBYFLOAT): the 80-bit format of x86, computed with integers, so that the digits are the same on every
machine.  Parsers return None for invalid text; the caller chooses the error.
"""

import re
from collections.abc import Callable
from math import copysign, inf, ulp
from typing import Final

from mypy_extensions import i64

from miniredis.native import from_native

INT64_MIN: Final = -(1 << 63)
INT64_MAX: Final = (1 << 63) - 1
UINT64_MAX: Final = (1 << 64) - 1

_DECIMAL: Final = re.compile(rb"([+-]?)(?=\.?[0-9])([0-9]*)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]+))?")
_HEX: Final = re.compile(rb"([+-]?)0[xX](?=\.?[0-9a-fA-F])([0-9a-fA-F]*)(?:\.([0-9a-fA-F]*))?(?:[pP]([+-]?[0-9]+))?")
_INFINITY: Final = re.compile(rb"([+-]?)inf(?:inity)?", re.IGNORECASE)
_UNSIGNED: Final = re.compile(rb"[ \t\n\v\f\r]*\+?([0-9]+)")
_NONZERO_DIGIT: Final = re.compile(rb"[1-9a-fA-F]")
_NUMBER_STARTS: Final = b"0123456789+-.iI"

#: A double represents every whole number with up to this many digits exactly.
_EXACT_DIGITS: Final = 15
#: format_double() writes whole numbers up to this one with all their digits.
_LARGEST_WHOLE: Final = float(1 << 62)

# A long double has 64 bits of mantissa and the value mantissa * 2**exponent.
_PRECISION: Final = 64
_MIN_EXPONENT: Final = -16445
_GREATEST_EXPONENT: Final = 16384 - 64
# redis-server copies the text into a buffer of this size, which includes the terminating NUL.
_LONG_DOUBLE_TEXT_MAX: Final = 5 * 1024
# Larger exponents overflow or underflow whatever the digits are, so that 10**exponent is never computed.
_EXPONENT_CLAMP: Final = 40000
_FRACTION_DIGITS: Final = 17
#: Numbers of up to this many digits are parsed digit by digit, which is faster than int().
_SHORT: Final = 18
_READY: Final[list[bytes]] = [b"%d" % number for number in range(1000)]

# Shortcuts in C for plain decimals (native/resp/decimals.c), or None.  They return None for any other text.
_parse_decimal: Final[Callable[[bytes], float | None] | None] = from_native("decimals", "parse_decimal", None)
_add_decimals: Final[Callable[[bytes, bytes], bytes | None] | None] = from_native("decimals", "add_decimals", None)


def parse_int64(text: bytes) -> int | None:
    """Parse the canonical spelling of a signed 64-bit integer; None for anything else."""
    length: i64 = len(text)
    if length == 0 or length > 20:
        return None
    first: i64 = text[0]
    if length <= _SHORT and 49 <= first <= 57:
        short: i64 = first - 48
        at: i64 = 1
        while at < length:
            byte: i64 = text[at]
            if byte < 48 or byte > 57:
                return None
            short = short * 10 + byte - 48
            at += 1
        return short
    if first == 48:
        return 0 if length == 1 else None
    if first == 45:
        if length == 1 or text[1] == 48 or not text[1:].isdigit():
            return None
    elif not text.isdigit():
        return None
    value = int(text)
    if length >= 19 and not INT64_MIN <= value <= INT64_MAX:
        return None
    return value


def format_int(number: int) -> bytes:
    """Format an integer; small ones are precomputed."""
    if 0 <= number < 1000:
        return _READY[number]
    return b"%d" % number


def parse_uint64(text: bytes) -> int | None:
    """Parse an unsigned 64-bit integer as C's strtoull does (`+5`, ` 5` and `05` are valid); None for anything else."""
    if len(text) < 20 and text.isdigit():
        return int(text)
    found = _UNSIGNED.fullmatch(text)
    if found is None:
        return None
    digits = found[1].lstrip(b"0")
    if len(digits) > 20:
        return None
    value = int(digits or b"0")
    return None if value > UINT64_MAX else value


def parse_double(text: bytes) -> float | None:
    """Parse a double, rounded to nearest; None for NaN, overflow, underflow to zero and invalid text."""
    length: i64 = len(text)
    if 0 < length <= _EXACT_DIGITS:
        whole: i64 = 0
        at: i64 = 0
        while at < length:
            byte: i64 = text[at]
            if byte < 48 or byte > 57:
                break
            whole = whole * 10 + byte - 48
            at += 1
        if at == length:
            return float(whole)
    if _parse_decimal is not None:
        plain = _parse_decimal(text)
        if plain is not None:
            return plain
    if length == 0 or text[0] not in _NUMBER_STARTS:
        return None
    if text == b"-inf" or text == b"+inf":  # the usual bounds of ranges
        return -inf if text == b"-inf" else inf
    if _DECIMAL.fullmatch(text) is not None:
        value = float(text)
        if value - value != 0.0 or (value == 0.0 and not _spells_zero(text)):
            return None
        return value
    if _HEX.fullmatch(text) is not None:
        try:
            value = float.fromhex(text.decode("ascii"))
        except OverflowError:
            return None
        return None if value == 0.0 and not _spells_zero(text) else value
    found = _INFINITY.fullmatch(text)
    if found is None:
        return None
    return float("-inf") if found[1] == b"-" else float("inf")


def round_double(text: bytes) -> float | None:
    """Parse a double; infinity after an overflow, 0 after an underflow, None for NaN and invalid text."""
    if _DECIMAL.fullmatch(text) is not None:
        return float(text)
    if _HEX.fullmatch(text) is None:
        return parse_double(text)
    try:
        return float.fromhex(text.decode("ascii"))
    except OverflowError:
        return float("-inf") if text.startswith(b"-") else float("inf")


def _spells_zero(text: bytes) -> bool:
    """Whether all digits before the exponent are zeros; `text` must be valid."""
    found = _HEX.fullmatch(text) or _DECIMAL.fullmatch(text)
    assert found is not None
    return _NONZERO_DIGIT.search(found[2] + (found[3] or b"")) is None


def format_double_in_python(value: float) -> bytes:
    """Format a double as Redis 8 does: the fewest digits that parse to the same value; also `inf`, `-inf`, `nan`, `-0`.

    Values with at most six decimals and values between 0.001 and 10000 have no exponent.
    """
    if -_LARGEST_WHOLE <= value <= _LARGEST_WHOLE:
        whole = int(value)
        if whole == value and (whole != 0 or copysign(1.0, value) > 0):
            return b"%d" % whole
    text = repr(value)
    if "e" not in text and (len(text) - text.find(".") <= 7 or 0.001 <= value < 10000 or -10000 < value <= -0.001):
        return b"-0" if value == 0 else text.encode()
    return _with_exponent(text)


format_double: Final[Callable[[float], bytes]] = from_native("decimals", "format_double", format_double_in_python)


def shortest_digits(value: float) -> bytes:
    """Format a double for DEBUG DIGEST: only the significant digits, also for whole numbers."""
    if value - value != 0.0 or value == 0.0:
        return format_double(value)
    text = repr(value)
    mantissa, _, power = text.partition("e")
    whole, _, decimals = mantissa.partition(".")
    shift = int(power or "0") - len(decimals)
    if shift >= 0 and 2 * abs(int(whole + decimals) * 10**shift - int(value)) == ulp(value):
        text = f"{value:.16e}"  # halfway to the next double: Redis writes more digits then
    return _with_exponent(text)


def _with_exponent(text: str) -> bytes:
    """Convert Python's spelling of a finite number other than 0 to that of Redis for many digits or zeros."""
    mantissa, _, power = text.lstrip("-").partition("e")
    whole, _, decimals = mantissa.partition(".")
    shift = int(power or "0") - len(decimals)
    digits = (whole + decimals).lstrip("0")
    if digits.endswith("0"):
        shift += len(digits) - len(digits.rstrip("0"))
        digits = digits.rstrip("0")
    exponent = shift + len(digits) - 1
    if shift >= 0 and exponent < len(digits) + 7:
        written = digits + "0" * shift
    elif shift < 0 and (shift > -7 or abs(exponent) < 4):
        digits = digits.rjust(1 - shift, "0")
        written = f"{digits[:shift]}.{digits[shift:]}"
    else:
        written = f"{digits[0]}.{digits[1:]}" if len(digits) > 1 else digits
        written += f"e{exponent:+d}"
    return ("-" + written if text[0] == "-" else written).encode()


class LongDouble:
    """A value of the 80-bit format: mantissa * 2**exponent, an infinity or NaN."""

    def __init__(self, mantissa: int, exponent: int, special: float = 0.0) -> None:
        self.mantissa = mantissa
        self.exponent = exponent
        # 0.0 for a finite value, else the infinity or NaN
        self.special = special

    @property
    def is_finite(self) -> bool:
        return self.special == 0.0

    def plus(self, other: LongDouble) -> LongDouble:
        if not (self.is_finite and other.is_finite):
            return LongDouble(0, 0, self.special + other.special)
        exponent = min(self.exponent, other.exponent)
        total = (self.mantissa << (self.exponent - exponent)) + (other.mantissa << (other.exponent - exponent))
        return _rounded(total, 1, exponent)

    def is_less(self, other: LongDouble) -> bool:
        if not (self.is_finite and other.is_finite):
            return self.special < other.special
        exponent = min(self.exponent, other.exponent)
        return self.mantissa << (self.exponent - exponent) < other.mantissa << (other.exponent - exponent)

    def format(self) -> bytes:
        """Format a finite value with up to 17 decimals, without trailing zeros and never as `-0`."""
        scaled = abs(self.mantissa) * 10**_FRACTION_DIGITS
        if self.exponent >= 0:
            scaled <<= self.exponent
        else:
            scaled = _divided_to_even(scaled, 1 << -self.exponent)
        digits = _decimal_digits(scaled).rjust(_FRACTION_DIGITS + 1, b"0")
        text = digits[:-_FRACTION_DIGITS]
        fraction = digits[-_FRACTION_DIGITS:].rstrip(b"0")
        if fraction:
            text += b"." + fraction
        return b"-" + text if self.mantissa < 0 and scaled else text


#: The highest and the lowest finite value.
HIGHEST_LONG_DOUBLE: Final = LongDouble((1 << 64) - 1, 16320)
LOWEST_LONG_DOUBLE: Final = LongDouble(1 - (1 << 64), 16320)


def parse_long_double(text: bytes) -> LongDouble | None:
    """Parse a long double; None for NaN, overflow, underflow to zero and invalid text."""
    if len(text) >= _LONG_DOUBLE_TEXT_MAX:
        return None
    found = _DECIMAL.fullmatch(text)
    base = 10
    if found is None:
        found = _HEX.fullmatch(text)
        base = 16
        if found is None:
            found = _INFINITY.fullmatch(text)
            if found is None:
                return None
            return LongDouble(0, 0, float("-inf") if found[1] == b"-" else float("inf"))
    fraction = found[3] or b""
    mantissa = _digits_to_int((found[2] + fraction).lstrip(b"0"), base)
    if mantissa == 0:
        return LongDouble(0, 0)
    if found[1] == b"-":
        mantissa = -mantissa
    exponent = _clamped_exponent(found[4] or b"0")
    if base == 16:
        value = _rounded(mantissa, 1, exponent - 4 * len(fraction))
    else:
        exponent -= len(fraction)
        power = 10 ** abs(exponent)
        value = _rounded(mantissa * power, 1, 0) if exponent >= 0 else _rounded(mantissa, power, 0)
    if value.mantissa == 0:
        # Overflow and underflow to zero are errors if the text is finite and not zero.
        return None
    return value


def add_plain_decimals(a_text: bytes, b_text: bytes) -> bytes | None:
    """The result of `add_long_double` if a shortcut finds it; None says nothing about the texts."""
    return None if _add_decimals is None else _add_decimals(a_text, b_text)


def add_long_double(a_text: bytes, b_text: bytes) -> bytes | None:
    """Add two numbers as INCRBYFLOAT does; None if the sum is infinite or NaN.

    Raises ValueError if a text is not a long double.
    """
    a = parse_long_double(a_text)
    b = parse_long_double(b_text)
    if a is None or b is None:
        raise ValueError("not a long double")
    total = a.plus(b)
    return total.format() if total.is_finite else None


def _clamped_exponent(text: bytes) -> int:
    digits = text.lstrip(b"+-").lstrip(b"0")
    value = _EXPONENT_CLAMP if len(digits) > 5 else min(int(digits or b"0"), _EXPONENT_CLAMP)
    return -value if text[0] == 45 else value


def _digits_to_int(digits: bytes, base: int) -> int:
    """int(digits, base) without Python's limit of 4,300 digits."""
    value = 0
    for start in range(0, len(digits), 4000):
        piece = digits[start : start + 4000]
        value = value * base ** len(piece) + int(piece, base)
    return value


def _decimal_digits(value: int) -> bytes:
    """str(value).encode() for value >= 0, without Python's limit of 4,300 digits."""
    pieces: list[bytes] = []
    step = 10**4000
    while value >= step:
        value, low = divmod(value, step)
        pieces.append((b"%d" % low).rjust(4000, b"0"))
    pieces.append(b"%d" % value)
    pieces.reverse()
    return b"".join(pieces)


def _divided_to_even(numerator: int, denominator: int) -> int:
    """numerator / denominator, rounded to the nearest integer, ties to even; both must be positive or zero."""
    quotient, rest = divmod(numerator, denominator)
    doubled = rest * 2
    if doubled > denominator or (doubled == denominator and quotient & 1):
        quotient += 1
    return quotient


def _rounded(numerator: int, denominator: int, exponent: int) -> LongDouble:
    """numerator / denominator * 2**exponent in the 80-bit format, ties to even; infinity on overflow."""
    magnitude = abs(numerator)
    if magnitude == 0:
        return LongDouble(0, 0)
    # Shift so that the quotient has 64 or 65 bits; in the second case, shift once more.
    shift = magnitude.bit_length() - denominator.bit_length() - _PRECISION
    top = magnitude // (denominator << shift) if shift >= 0 else (magnitude << -shift) // denominator
    shift += top.bit_length() - _PRECISION
    if exponent + shift < _MIN_EXPONENT:
        shift = _MIN_EXPONENT - exponent
    if shift >= 0:
        mantissa = _divided_to_even(magnitude, denominator << shift)
    else:
        mantissa = _divided_to_even(magnitude << -shift, denominator)
    exponent += shift
    if mantissa == 1 << _PRECISION:
        mantissa >>= 1
        exponent += 1
    if exponent > _GREATEST_EXPONENT:
        return LongDouble(0, 0, float("-inf") if numerator < 0 else float("inf"))
    return LongDouble(-mantissa if numerator < 0 else mantissa, exponent)
