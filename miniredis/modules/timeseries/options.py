"""Parse the options of TS commands, which may be anywhere in the command; if one is repeated, the first counts."""

from __future__ import annotations

import re
from contextlib import suppress
from math import isnan
from typing import Final, NoReturn

from miniredis.modules.api import Context
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries_directives import (
    CHUNK_BYTES,
    ENCODING,
    ENCODINGS,
    IGNORED_MS,
    IGNORED_VALUE,
    MAX_CHUNK,
    MIN_CHUNK,
    POLICIES,
    RETENTION,
)
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64

#: Numbers in JSON syntax, hexadecimal integers, or NaN.
NUMBER: Final = re.compile(rb"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?|-?0[xX][0-9a-fA-F]+|[-+]?[nN][aA][nN]")


def time_of(text: bytes) -> int:
    time_ms = parse_int64(text)
    if time_ms is None:
        raise problem(b"invalid timestamp")
    if time_ms < 0:
        raise problem(b"invalid timestamp, must be a nonnegative integer")
    return time_ms


def value_of(text: bytes, is_replayed: bool = False) -> float:
    """The value of a sample.  Only a replayed one may be infinite, as the result of TS.INCRBY."""
    if is_replayed and text in (b"inf", b"-inf"):
        return float(text)
    if NUMBER.fullmatch(text):
        with suppress(OverflowError):
            value = float(int(text, 16)) if b"x" in text.lower() else float(text)
            if abs(value) != float("inf"):
                return value
    raise problem(b"invalid value")


def refuse(text: bytes) -> NoReturn:
    """Raise an error reply without the usual ERR at its beginning."""
    raise ReplyError(b"TSDB: " + text)


class Words:
    """The arguments of a command, searched for options."""

    def __init__(self, argv: list[bytes]) -> None:
        self.argv = argv
        self._upper = [word.upper() for word in argv]

    def place(self, name: bytes) -> int:
        """The position of an option, or 0 if it is missing."""
        return self._upper.index(name, 1) if name in self._upper[1:] else 0

    def after(self, name: bytes, count: int = 1) -> list[bytes] | None:
        """The `count` arguments after an option, or fewer at the end of the command; None if the option is missing."""
        place = self.place(name)
        return self.argv[place + 1 : place + 1 + count] if place else None

    def arity(self) -> ReplyError:
        return wrong_number_of_arguments(self.argv[0].lower())


class SeriesOptions:
    """The options of a series, such as RETENTION, CHUNK_SIZE and LABELS; None for those not given."""

    def __init__(self, argv: list[bytes]) -> None:
        words = Words([argv[0], *argv[2:]])  # the key may be spelt like an option
        self.labels = _labels(words)
        self.retention_ms = _retention(words)
        self.chunk_bytes = _chunk_bytes(words)
        self.encoding = _encoding(words)
        self.policy = policy_after(words, b"DUPLICATE_POLICY")
        self.ignore = _ignore(words)

    def alter(self, series: Series) -> None:
        """Apply the options to an existing series, except ENCODING, which cannot be changed."""
        if self.retention_ms is not None:
            series.retention_ms = self.retention_ms
        if self.chunk_bytes is not None:
            series.chunk_bytes = self.chunk_bytes
        if self.policy is not None:
            series.policy = self.policy
        if self.ignore is not None:
            series.ignore_ms, series.ignore_difference = self.ignore
        if self.labels is not None:
            series.labels = self.labels

    def make(self, ctx: Context) -> Series:
        """Create a series with these options and the defaults of the configuration."""
        config = ctx.server.config
        series = Series()
        series.retention_ms = config.int(RETENTION.name)
        series.chunk_bytes = config.int(CHUNK_BYTES.name)
        series.encoding_name = self.encoding or config.text(ENCODING.name)
        series.ignore_ms = config.int(IGNORED_MS.name)
        series.ignore_difference = float(config.text(IGNORED_VALUE.name))
        self.alter(series)
        return series


def _labels(words: Words) -> dict[bytes, bytes] | None:
    place = words.place(b"LABELS")
    if not place:
        return None
    given = words.argv[place + 1 :]
    labels: dict[bytes, bytes] = {}
    for name, value in zip(given[::2], given[1::2], strict=False):
        if not name or not value or any(letter in b"()," for letter in value):
            raise problem(b"Couldn't parse LABELS")
        labels.setdefault(name, value)
    return labels


def _retention(words: Words) -> int | None:
    given = words.after(b"RETENTION")
    if given is None:
        return None
    number = parse_int64(given[0]) if given else None
    if number is None:
        raise problem(b"Couldn't parse RETENTION")
    if number < 0:
        refuse(b"Couldn't parse RETENTION")
    return number


def _chunk_bytes(words: Words) -> int | None:
    given = words.after(b"CHUNK_SIZE")
    if given is None:
        return None
    number = parse_int64(given[0]) if given else None
    if number is None:
        raise problem(b"Couldn't parse CHUNK_SIZE")
    if not MIN_CHUNK <= number <= MAX_CHUNK or number % 8:
        raise problem(b"CHUNK_SIZE value must be a multiple of 8 in the range [%d .. %d]" % (MIN_CHUNK, MAX_CHUNK))
    return number


def _encoding(words: Words) -> bytes | None:
    given = words.after(b"ENCODING")
    if given is not None:
        if not given:
            raise words.arity()
        if given[0].lower() not in ENCODINGS:
            raise problem(b"unknown ENCODING parameter")
        return given[0].lower()
    # The older syntax has the name of the encoding alone.
    return next((name for name in ENCODINGS if words.place(name.upper())), None)


def policy_after(words: Words, name: bytes) -> bytes | None:
    given = words.after(name)
    if given is None:
        return None
    if not given:
        raise problem(b"Couldn't parse DUPLICATE_POLICY")
    if given[0].lower() not in POLICIES:
        raise problem(b"Unknown DUPLICATE_POLICY")
    return given[0].lower()


def _ignore(words: Words) -> tuple[int, float] | None:
    given = words.after(b"IGNORE", 2)
    if given is None:
        return None
    time_ms = parse_int64(given[0]) if len(given) == 2 else None
    difference = parse_double(given[1]) if len(given) == 2 else None
    if time_ms is None or difference is None or isnan(difference):
        raise problem(b"Couldn't parse IGNORE")
    if time_ms < 0 or difference < 0:
        raise problem(b"IGNORE arguments cannot be negative")
    return time_ms, difference


def words_for(series: Series) -> list[bytes]:
    """The options that create such a series independently of the server's defaults."""
    words = [b"RETENTION", b"%d" % series.retention_ms, b"CHUNK_SIZE", b"%d" % series.chunk_bytes]
    words += [b"ENCODING", series.encoding_name]
    if series.policy:
        words += [b"DUPLICATE_POLICY", series.policy]
    words += [b"IGNORE", b"%d" % series.ignore_ms, repr(series.ignore_difference).encode()]
    words.append(b"LABELS")
    for name, value in series.labels.items():
        words += [name, value]
    return words


def is_logged_form(argv: list[bytes]) -> bool:
    """Whether a TS.CREATE has the options of `words_for`."""
    return argv[2:7:2] == [b"RETENTION", b"CHUNK_SIZE", b"ENCODING"] and b"LABELS" in argv[8:14]


def apply_in_order(series: Series, words: list[bytes]) -> None:
    """Apply logged options one after the other: labels may be spelt like options, and need no check."""
    rest = iter(words)
    for word in rest:
        name = word.upper()
        if name == b"LABELS":
            series.labels = dict(zip(rest, rest, strict=False))
        elif name == b"IGNORE":
            series.ignore_ms, series.ignore_difference = int(next(rest, b"")), float(next(rest, b""))
        elif name == b"RETENTION":
            series.retention_ms = int(next(rest, b""))
        elif name == b"CHUNK_SIZE":
            series.chunk_bytes = int(next(rest, b""))
        elif name == b"ENCODING":
            series.encoding_name = next(rest, b"").lower()
        elif name == b"DUPLICATE_POLICY":
            series.policy = next(rest, b"").lower()


def no_series() -> ReplyError:
    return problem(b"the key does not exist")
