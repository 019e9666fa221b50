"""Parse the arguments of TS.RANGE and similar commands: a time range, filters and an aggregation."""

from __future__ import annotations

from typing import Final

from miniredis.modules.timeseries.aggregates import AGGREGATES, NOT_REDUCING
from miniredis.modules.timeseries.options import Words
from miniredis.modules.timeseries.series import problem
from miniredis.modules.timeseries_directives import LATEST_MS
from miniredis.resp.numbers import parse_double, parse_int64

MAX_AGGREGATES: Final = 16
PLACES: Final = {b"-": b"-", b"start": b"-", b"+": b"+", b"end": b"+", b"~": b"~", b"mid": b"~"}
#: The options that end the list of SELECTED_LABELS.
KEYWORDS: Final = (
    b"WITHLABELS AGGREGATION LIMIT GROUPBY REDUCE FILTER FILTER_BY_VALUE FILTER_BY_TS COUNT LATEST ALIGN EXCLUDEEMPTY"
).split()


def _time(text: bytes, what: bytes) -> int:
    time_ms = parse_int64(text)
    if time_ms is None or time_ms < 0:
        raise problem(b"wrong " + what)
    return time_ms


def from_time(text: bytes) -> int:
    return 0 if text == b"-" else _time(text, b"fromTimestamp")


def to_time(text: bytes) -> int:
    return LATEST_MS if text == b"+" else _time(text, b"toTimestamp")


class RangeOptions:
    """The time range at position `at` of the arguments, and the options, which may be anywhere."""

    def __init__(self, argv: list[bytes], at: int) -> None:
        words = Words(argv)
        self.first_ms = from_time(argv[at])
        self.last_ms = to_time(argv[at + 1])
        self.latest = words.place(b"LATEST") > 0
        self.most = _count(words)
        self.aggregates: list[bytes] = []
        self.bucket_ms = 0
        self.fills = False
        self.shown_at = b"-"
        self._take_aggregation(words)
        self.align_ms = self._alignment(words, argv[at : at + 2])
        self.bounds = _bounds(words)
        self.times = _times(words)

    def _take_aggregation(self, words: Words) -> None:
        place = words.place(b"AGGREGATION")
        if not place:
            return
        given = words.argv[place + 1 : place + 3]
        bucket_ms = parse_int64(given[1]) if len(given) == 2 else None
        if bucket_ms is None:
            raise problem(b"Couldn't parse AGGREGATION")
        self.aggregates = aggregates_of(given[0])
        if bucket_ms <= 0:
            raise problem(b"bucketDuration must be greater than zero")
        self.bucket_ms = bucket_ms
        fills, shown = words.place(b"EMPTY"), words.place(b"BUCKETTIMESTAMP")
        if fills:
            if fills - place not in (3, 5):
                raise problem(b"EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag")
            self.fills = True
        if shown:
            if shown + 1 >= len(words.argv):
                raise words.arity()
            if shown - place not in (3, 4):
                raise problem(b"BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag")
            if words.argv[shown + 1].lower() not in PLACES:
                raise problem(b"unknown BUCKETTIMESTAMP parameter")
            self.shown_at = PLACES[words.argv[shown + 1].lower()]

    def _alignment(self, words: Words, ends: list[bytes]) -> int:
        given = words.after(b"ALIGN")
        if given is None:
            return 0
        if not given:
            raise words.arity()
        word = given[0].lower()
        time_ms = parse_int64(word)
        if word not in (b"start", b"-", b"end", b"+") and (time_ms is None or time_ms < 0):
            raise problem(b"unknown ALIGN parameter")
        if not self.aggregates:
            raise problem(b"ALIGN parameter can only be used with AGGREGATION")
        if word in (b"start", b"-"):
            if ends[0] == b"-":
                raise problem(b"start alignment can only be used with explicit start timestamp")
            return self.first_ms
        if word in (b"end", b"+"):
            if ends[1] == b"+":
                raise problem(b"end alignment can only be used with explicit end timestamp")
            return self.last_ms
        return time_ms or 0


def aggregates_of(text: bytes) -> list[bytes]:
    """Parse a list of aggregates, separated by commas."""
    names = text.lower().split(b",")
    for name in names:
        if not name:
            raise problem(b"Empty aggregation type in list")
        if name not in AGGREGATES:
            raise problem(b"Unknown aggregation type")
    if len(names) > MAX_AGGREGATES:
        raise problem(b"Too many aggregation types")
    return names


def _count(words: Words) -> int:
    """The argument of COUNT; -1 if it is missing."""
    place = words.place(b"COUNT")
    while place and words.argv[place - 1].upper() in (b"AGGREGATION", b"REDUCE"):
        # This COUNT is the name of an aggregate.
        further = Words(words.argv[place:]).place(b"COUNT")
        place = place + further if further else 0
    if not place:
        return -1
    if place + 1 == len(words.argv):
        raise problem(b"COUNT argument is missing")
    count = parse_int64(words.argv[place + 1])
    if count is None:
        raise problem(b"Couldn't parse COUNT")
    if count <= 0:
        raise problem(b"Invalid COUNT value")
    return count


def _bounds(words: Words) -> tuple[float, float] | None:
    given = words.after(b"FILTER_BY_VALUE", 2)
    if given is None:
        return None
    if len(given) < 2:
        raise problem(b"FILTER_BY_VALUE one or more arguments are missing")
    bounds = [parse_double(text) for text in given]
    for bound, name in zip(bounds, (b"MIN", b"MAX"), strict=True):
        if bound is None or bound != bound:
            raise problem(b"Couldn't parse " + name)
    return bounds[0] or 0.0, bounds[1] or 0.0


def _times(words: Words) -> list[int] | None:
    """The times of FILTER_BY_TS in ascending order, without duplicates."""
    place = words.place(b"FILTER_BY_TS")
    if not place:
        return None
    times: set[int] = set()
    for text in words.argv[place + 1 :]:
        time_ms = parse_int64(text)
        if time_ms is None or time_ms < 0:
            break
        times.add(time_ms)
    if not times:
        raise problem(b"FILTER_BY_TS one or more arguments are missing")
    return sorted(times)


class LabelOptions:
    """The options that select series by their labels, and the labels to reply."""

    def __init__(self, argv: list[bytes], is_range: bool) -> None:
        words = Words(argv)
        place = words.place(b"FILTER")
        if not place:
            raise problem(b"missing FILTER argument") if is_range else words.arity()
        if is_range:
            self._take_labels(words)
        group = words.place(b"GROUPBY") if is_range else 0
        if group and group < place:
            raise problem(b"GROUPBY should always come after filter")
        given = argv[place + 1 : group or len(argv)]
        if not given and is_range:
            raise problem(b"missing labels for filter argument")
        if not is_range:
            self._take_labels(words)
        self.filters = filters_of(given)
        excluding = words.place(b"EXCLUDEEMPTY")
        self.excludes_empty = is_range and excluding > 0 and excluding != group + 1
        self.group_by = self.reducer = b""
        if group:
            self._take_group(words, group)

    def _take_labels(self, words: Words) -> None:
        self.with_labels = words.place(b"WITHLABELS") > 0
        self.selected: list[bytes] | None = None
        place = words.place(b"SELECTED_LABELS")
        if not place:
            return
        if self.with_labels:
            raise problem(b"cannot accept WITHLABELS and SELECT_LABELS together")
        self.selected = []
        for word in words.argv[place + 1 :]:
            if word.upper() in KEYWORDS:
                break
            self.selected.append(word)
        if not self.selected:
            raise problem(b"SELECT_LABELS should have at least 1 parameter")

    def _take_group(self, words: Words, group: int) -> None:
        if self.excludes_empty:
            raise problem(b"EXCLUDEEMPTY is not allowed with GROUPBY")
        if len(words.argv) - group != 4 or words.argv[group + 2].upper() != b"REDUCE":
            raise words.arity()
        self.group_by, self.reducer = words.argv[group + 1], words.argv[group + 3].lower()
        if self.reducer not in AGGREGATES or self.reducer in NOT_REDUCING:
            raise problem(b"Invalid reducer type")


class LabelFilter:
    """A filter expression: label=value, label=(one,other), or label= for series without the label.

    With != instead of = it selects all other series.
    """

    def __init__(self, text: bytes) -> None:
        mark = next((mark for mark in (b"!=(", b"!=", b"=(", b"=") if mark in text), b"")
        if not mark:
            raise problem(b"failed parsing labels")
        # Each character of the operator separates words.
        for letter in mark:
            text = text.replace(bytes([letter]), b"\0")
        parts = [part for part in text.split(b"\0") if part]
        if not parts:
            raise problem(b"failed parsing labels")
        self.name = parts[0]
        self.differs = mark.startswith(b"!")
        self.is_list = mark.endswith(b"(")
        self.values = parts[1:2]
        if self.is_list:
            self.values = _listed(parts[1] if len(parts) > 1 else b"")

    def requires_values(self) -> bool:
        """Whether the filter requires certain values of the label."""
        return not self.differs and (self.is_list or len(self.values) > 0)

    def accepts(self, labels: dict[bytes, bytes]) -> bool:
        value = labels.get(self.name)
        fits = value in self.values if self.values or self.is_list else value is None
        return fits != self.differs


def _listed(text: bytes) -> list[bytes]:
    if not text:
        return []
    if not text.endswith(b")"):
        raise problem(b"failed parsing labels")
    values = text[:-1].split(b",") if text != b")" else []
    if not all(values):
        raise problem(b"failed parsing labels")
    return values


def filters_of(words: list[bytes]) -> list[LabelFilter]:
    """Parse filter expressions; at least one must require certain values of a label."""
    found = [LabelFilter(word) for word in words]
    if not any(each.requires_values() for each in found):
        raise problem(b"please provide at least one matcher")
    return found
