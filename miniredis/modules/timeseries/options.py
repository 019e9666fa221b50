"""Parse the options that create or change a series."""

from math import isnan
from typing import Final

from miniredis.modules.api import Context
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.words import AFTER_LABELS, Words, policy_after, refuse
from miniredis.modules.timeseries_directives import (
    CHUNK_BYTES,
    ENCODING,
    ENCODINGS,
    IGNORED_MS,
    IGNORED_VALUE,
    MAX_CHUNK,
    MIN_CHUNK,
    RETENTION,
)
from miniredis.resp.numbers import parse_double, parse_int64

POLICY_SYNTAX: Final = "<BLOCK | FIRST | LAST | MIN | MAX | SUM>"
OPTIONS: Final = (
    "[RETENTION retentionPeriod] [ENCODING <COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size]"
    f" [DUPLICATE_POLICY {POLICY_SYNTAX}] [IGNORE ignoreMaxTimediff ignoreMaxValDiff]"
    " [LABELS [label value ...]]"
)
#: In a logged TS.ALTER, this word precedes the options of `words_for`.  Other servers ignore it.
IN_ORDER: Final = b"IN-ORDER"


class SeriesOptions:
    """The options of a series, such as RETENTION, CHUNK_SIZE and LABELS; None for those not given."""

    def __init__(self, argv: list[bytes], is_replayed: bool) -> None:
        """Redis takes labels for options, and its logs must replay as they ran."""
        words = Words(argv, 2, skips_labels=not is_replayed)  # the key may be spelt like an option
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
        if not name or not value or value.translate(None, b"(),") != value:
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
    for name in ENCODINGS:
        if words.place(name.upper()):
            return name
    return None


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


def has_labels_like_options(argv: list[bytes]) -> bool:
    """Whether a replay of this command may take a label for an option."""
    place = Words(argv, 2).place(b"LABELS")
    return place > 0 and any(word.upper() in AFTER_LABELS for word in argv[place + 1 :])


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
