"""Parsers for arguments that many commands share, as strict as those of Redis."""

from typing import Final

from miniredis.resp.errors import (
    error,
    not_a_float,
    not_an_integer,
    syntax_error,
    timeout_negative,
    timeout_not_a_float,
    timeout_not_an_integer,
    timeout_out_of_range,
    wrong_number_of_arguments,
)
from miniredis.resp.numbers import parse_double, parse_int64, parse_long_double

#: The smallest double above 0.
TINIEST: Final = 5e-324
INT64_MAX: Final = (1 << 63) - 1
INT64_MIN: Final = -(1 << 63)
INT32_MAX: Final = (1 << 31) - 1
INT32_MIN: Final = -(1 << 31)


def parse_int(argument: bytes) -> int:
    """Parse a 64-bit integer; only its canonical form is valid."""
    value = parse_int64(argument)
    if value is None:
        raise not_an_integer()
    return value


def parse_int32(argument: bytes) -> int:
    """Parse an integer that fits 32 bits."""
    value = parse_int(argument)
    if value < INT32_MIN or value > INT32_MAX:
        raise error(b"value is out of range, value must between -2147483648 and 2147483647")
    return value


def parse_count(argument: bytes, name: bytes) -> int:
    """Parse a positive number; `name` is for the error."""
    count = parse_int64(argument)
    if count is None or count < 1:
        raise error(name + b" should be greater than 0")
    return count


def parse_limit(argument: bytes) -> int:
    """Parse the LIMIT of SINTERCARD or a similar command, where to stop counting; 0 means no limit."""
    limit = parse_int64(argument)
    if limit is None or limit < 0:
        raise error(b"LIMIT can't be negative")
    return limit


def parse_float(argument: bytes) -> float:
    value = parse_double(argument)
    if value is None:
        raise not_a_float()
    return value


def _beyond_double(argument: bytes) -> float:
    """Convert a number that fits Redis's long double but not a double: to infinity, or the smallest double above 0."""
    text = argument.decode("ascii").lower()
    try:
        seconds = float.fromhex(text) if "x" in text else float(text)
    except OverflowError:
        seconds = float("-inf") if text.startswith("-") else float("inf")
    return seconds if seconds != 0.0 or text.startswith("-") else TINIEST


def parse_timeout(argument: bytes, now_ms: int) -> int:
    """Parse a timeout in seconds with a fraction; returns milliseconds, rounded up.  0 means no timeout."""
    seconds = parse_double(argument)
    if seconds is None:
        if parse_long_double(argument) is None:
            raise timeout_not_a_float()
        seconds = _beyond_double(argument)
    if seconds != seconds or seconds * 1000 >= 9223372036854775808.0:
        raise timeout_out_of_range()
    if seconds * 1000 <= -1:  # negative values nearer to 0 are rounded up to it
        raise timeout_negative()
    timeout_ms = int(seconds * 1000)
    if timeout_ms + now_ms > INT64_MAX:
        raise timeout_out_of_range()
    return timeout_ms + 1 if timeout_ms < seconds * 1000 else timeout_ms


def parse_multiple_pop(argv: list[bytes], at: int, start: bytes, end: bytes) -> tuple[list[bytes], bool, int]:
    """Parse `numkeys key [key ...] <start | end> [COUNT count]`, as in LMPOP and ZMPOP; numkeys is at `at`.

    Returns the keys, whether to pop from the start, and the count.  `start` and `end` are in lower case.
    """
    side = at + 1 + parse_count(argv[at], b"numkeys")
    if side >= len(argv):
        raise syntax_error()
    word = argv[side].lower()
    if word != start and word != end:
        raise syntax_error()
    count = 0
    index = side + 1
    while index < len(argv):
        if count > 0 or argv[index].lower() != b"count" or index + 1 >= len(argv):
            raise syntax_error()
        count = parse_count(argv[index + 1], b"count")
        index += 2
    return argv[at + 1 : side], word == start, max(count, 1)


def parse_milliseconds(argument: bytes, now_ms: int) -> int:
    """Parse a timeout in whole milliseconds, as BLOCK of XREAD has it; 0 means no timeout."""
    timeout_ms = parse_int64(argument)
    if timeout_ms is None:
        raise timeout_not_an_integer()
    if timeout_ms < 0:
        raise timeout_negative()
    if timeout_ms + now_ms > INT64_MAX:
        raise timeout_out_of_range()
    return timeout_ms


def ends_with_option(argv: list[bytes], words: int, option: bytes) -> bool:
    """Whether a command that has so many words in Redis is followed by the option that Valkey adds.

    Any other argument is one too many, as in Redis.
    """
    if len(argv) == words:
        return False
    if len(argv) > words + 1 or argv[words].upper() != option:
        raise wrong_number_of_arguments(argv[0].lower())
    return True
