"""Parse times and values, and find options, which may be anywhere in a command; of a repeated one the first counts."""

import re
from math import isinf
from typing import Final, NoReturn

from mypy_extensions import i64

from miniredis.modules.timeseries.series import problem
from miniredis.modules.timeseries_directives import POLICIES
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64

#: Numbers in JSON syntax, hexadecimal integers, or NaN.
NUMBER: Final = re.compile(rb"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?|-?0[xX][0-9a-fA-F]+|[-+]?[nN][aA][nN]")
AFTER_LABELS: Final = frozenset(
    b"RETENTION ENCODING COMPRESSED UNCOMPRESSED CHUNK_SIZE DUPLICATE_POLICY ON_DUPLICATE IGNORE TIMESTAMP".split()
)


def time_of(text: bytes) -> int:
    time_ms = parse_int64(text)
    if time_ms is None:
        raise problem(b"invalid timestamp")
    if time_ms < 0:
        raise problem(b"invalid timestamp, must be a nonnegative integer")
    return time_ms


def value_of(text: bytes, *, is_replayed: bool = False) -> float:
    """The value of a sample.  Only a replayed one may be infinite, as the result of TS.INCRBY."""
    usual = parse_double(text) if _is_plain_decimal(text) else None
    if usual is not None:
        return usual
    if is_replayed and text in (b"inf", b"-inf"):
        return float(text)
    try:
        if NUMBER.fullmatch(text):
            value = float(int(text, 16)) if b"x" in text.lower() else float(text)
            if not isinf(value):
                return value
    except OverflowError:
        pass
    raise problem(b"invalid value")


def _is_plain_decimal(text: bytes) -> bool:
    """Whether the text has only digits and points after its sign, no point at an end, and no needless zero in front."""
    end: i64 = len(text)
    first: i64 = 1 if end > 0 and text[0] == 45 else 0
    if first == end or (text[first] == 48 and first + 1 < end and text[first + 1] != 46):
        return False
    for at in range(first, end):
        letter: i64 = text[at]
        if (letter < 48 or letter > 57) and (letter != 46 or at == first or at == end - 1):
            return False
    return True


def refuse(text: bytes) -> NoReturn:
    """Raise an error reply without the usual ERR at its beginning."""
    raise ReplyError(b"TSDB: " + text)


class Words:
    """The arguments of a command, searched for options from position `first` on.

    With `skips_labels`, the words after LABELS are names and values.  Clients such as redis-py do send options after
    the labels, so one still counts there if it is in capitals, in the place of a name, and not the first word.
    """

    def __init__(self, argv: list[bytes], first: int = 1, skips_labels: bool = False) -> None:
        self.argv = argv
        self._places: dict[bytes, int] = {}
        place = first
        while place < len(argv):
            word = argv[place]
            place += 1
            if len(word) > 0 and word[0] >= 65:  # it may begin with a letter
                name = word.upper()
                self._places.setdefault(name, place - 1)
                if skips_labels and name == b"LABELS":
                    place += 2
                    while place < len(argv) and argv[place] not in AFTER_LABELS:
                        place += 2

    def place(self, name: bytes) -> int:
        """The position of an option, or 0 if it is missing."""
        return self._places.get(name, 0)

    def after(self, name: bytes, count: int = 1) -> list[bytes] | None:
        """The `count` arguments after an option, or fewer at the end of the command; None if the option is missing."""
        place = self.place(name)
        return self.argv[place + 1 : place + 1 + count] if place else None

    def arity(self) -> ReplyError:
        return wrong_number_of_arguments(self.argv[0].lower())


def policy_after(words: Words, name: bytes) -> bytes | None:
    given = words.after(name)
    if given is None:
        return None
    if not given:
        raise problem(b"Couldn't parse DUPLICATE_POLICY")
    if given[0].lower() not in POLICIES:
        raise problem(b"Unknown DUPLICATE_POLICY")
    return given[0].lower()
