"""Parse the arguments of TS.RANGE and similar commands: a time range, filters and an aggregation."""

from typing import Final

from miniredis.modules.timeseries.aggregates import AGGREGATES
from miniredis.modules.timeseries.series import problem
from miniredis.modules.timeseries.words import Words
from miniredis.modules.timeseries_directives import LATEST_MS
from miniredis.resp.numbers import parse_double, parse_int64

MAX_AGGREGATES: Final = 16
#: The arguments of BUCKETTIMESTAMP, and the halves of a bucket that they add to its start.
PLACES: Final = {b"-": 0, b"start": 0, b"+": 2, b"end": 2, b"~": 1, b"mid": 1}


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
    """The time range at position `at` of the arguments, and the options, which may be anywhere.

    native/timeseries/ranges.c reads the attributes.
    """

    def __init__(self, argv: list[bytes], at: int) -> None:
        words = Words(argv, at)  # the key may be spelt like an option
        self.first_ms = from_time(argv[at])
        self.last_ms = to_time(argv[at + 1])
        self.latest = words.place(b"LATEST") > 0
        self.most = _count(words)
        self.aggregates: list[bytes] = []
        self.bucket_ms = 0
        self.fills = False
        #: How long after its start a bucket is shown.
        self.shown_after_ms = 0
        self._take_aggregation(words)
        self.align_ms = self._alignment(words, at)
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
            self.shown_after_ms = bucket_ms * PLACES[words.argv[shown + 1].lower()] // 2

    def _alignment(self, words: Words, at: int) -> int:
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
            if words.argv[at] == b"-":
                raise problem(b"start alignment can only be used with explicit start timestamp")
            return self.first_ms
        if word in (b"end", b"+"):
            if words.argv[at + 1] == b"+":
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
        place = Words(words.argv, place + 1).place(b"COUNT")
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
    low, high = parse_double(given[0]), parse_double(given[1])
    if low is None or high is None:
        raise problem(b"Couldn't parse MIN" if low is None else b"Couldn't parse MAX")
    return low, high


def _times(words: Words) -> list[int] | None:
    """The times of FILTER_BY_TS in ascending order, without duplicates."""
    place = words.place(b"FILTER_BY_TS")
    if not place:
        return None
    times: set[int] = set()
    for text in words.argv[place + 1 :]:
        time_ms = parse_int64(text)
        if time_ms is None or time_ms < 0:
            if times and text and text[:1] in b"+-.0123456789":
                raise problem(b"Couldn't parse FILTER_BY_TS")  # no option begins so, and later times would be lost
            break
        times.add(time_ms)
    if not times:
        raise problem(b"FILTER_BY_TS one or more arguments are missing")
    return sorted(times)
