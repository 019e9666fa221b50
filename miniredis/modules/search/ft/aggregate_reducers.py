"""Parse the arguments of REDUCE into reducers."""

from collections.abc import Callable
from random import Random
from typing import Final

from miniredis.modules.search.aggregation.collect import Collect
from miniredis.modules.search.aggregation.quantiles import Quantile
from miniredis.modules.search.aggregation.reducers import (
    MAX_SAMPLES,
    Count,
    CountDistinct,
    CountRoughly,
    Deviation,
    Extreme,
    FirstValue,
    RandomSample,
    Reducer,
    Sum,
    ToList,
)
from miniredis.modules.search.base.columns import Columns
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.ft.aggregate_request import MAX_SORT_KEYS, ReduceClause, parse_sort_keys
from miniredis.modules.search.index.definition import ArgumentReader
from miniredis.resp.errors import ReplyError

#: Reducers whose only argument is a property.
PLAIN: Final[dict[bytes, Callable[[], Reducer]]] = {
    b"SUM": lambda: Sum(is_average=False),
    b"AVG": lambda: Sum(is_average=True),
    b"MIN": lambda: Extreme(is_lowest=True),
    b"MAX": lambda: Extreme(is_lowest=False),
    b"STDDEV": Deviation,
    b"COUNT_DISTINCT": CountDistinct,
    b"COUNT_DISTINCTISH": lambda: CountRoughly(gives_registers=False, takes_registers=False),
    b"HLL": lambda: CountRoughly(gives_registers=True, takes_registers=False),
    b"HLL_SUM": lambda: CountRoughly(gives_registers=False, takes_registers=True),
    b"TOLIST": ToList,
}

#: Returns the column of a property, or raises an error reply.
type Find = Callable[[bytes], int]
#: The highest third argument of QUANTILE; it has no effect here.
MAX_RESOLUTION: Final = 1000


def make_reducer(wanted: ReduceClause, find: Find, columns: Columns, random: Random) -> Reducer:
    """Make the reducer for one REDUCE.  Raises an error reply."""
    name = wanted.function.upper()
    if name == b"COUNT":
        if wanted.arguments:
            raise search_error(Code.ATTR_BAD, b"Count accepts 0 values only")
        return Count()
    if name == b"COLLECT":
        return _collect(ArgumentReader(wanted.arguments, 0), find, columns)
    if name not in PLAIN and name not in (b"QUANTILE", b"FIRST_VALUE", b"RANDOM_SAMPLE"):
        raise search_error(Code.REDUCER_NOT_FOUND, b"No such reducer: " + wanted.function)
    if not wanted.arguments:
        raise search_error(Code.PARSE_ARGS, b"Missing arguments for " + wanted.function)
    place = find(wanted.arguments[0].removeprefix(b"@"))
    words = ArgumentReader(wanted.arguments, 1)
    if name == b"QUANTILE":
        reducer = _quantile(words)
    elif name == b"FIRST_VALUE":
        reducer = _first_value(words, find)
    elif name == b"RANDOM_SAMPLE":
        size = words.count(b"<sample size>")
        if size > MAX_SAMPLES:
            raise search_error(Code.PARSE_ARGS, b"Sample size too large")
        reducer = RandomSample(size, random)
    else:
        reducer = PLAIN[name]()
    if words.left():
        raise _unknown_argument(words, name)
    reducer.place = place
    reducer.spreads_lists = columns.definition is None and place not in columns.computed
    return reducer


def _quantile(words: ArgumentReader) -> Reducer:
    try:
        share = float(words.argument(b"QUANTILE"))
    except ValueError:
        raise search_error(
            Code.PARSE_ARGS, b"Bad arguments for QUANTILE: Could not convert argument to expected type"
        ) from None
    if not 0.0 <= share <= 1.0:
        raise search_error(Code.PARSE_ARGS, b"Percentage must be between 0.0 and 1.0")
    if words.left() and not 1 <= words.count(b"<resolution>", 0) <= MAX_RESOLUTION:
        raise search_error(Code.PARSE_ARGS, b"Invalid resolution")
    return Quantile(share)


def _first_value(words: ArgumentReader, find: Find) -> Reducer:
    descends = False
    place = -1
    if words.take(b"BY"):
        place = find(words.argument(b"BY").removeprefix(b"@"))
        descends = words.take(b"DESC") or (words.take(b"ASC") and False)
    reducer = FirstValue(descends)
    reducer.other_place = place
    return reducer


def _collect(words: ArgumentReader, find: Find, columns: Columns) -> Reducer:
    """`FIELDS <* | count field ...> [DISTINCT] [SORTBY count field ...] [LIMIT offset count]`"""
    if not words.take(b"FIELDS"):
        raise search_error(Code.PARSE_ARGS, b"Missing FIELDS for COLLECT")
    places: list[int] | None = None
    if not words.take(b"*"):
        places = [find(name.removeprefix(b"@")) for name in words.several(b"FIELDS")]
    reducer = Collect(columns, places)
    while words.left():
        if words.take(b"DISTINCT"):
            reducer.is_distinct = True
        elif words.take(b"SORTBY"):
            reducer.keys = [(find(name), descends) for name, descends in _collect_keys(words.several(b"SORTBY"))]
        elif words.take(b"LIMIT"):
            reducer.offset = _collect_limit(words, b"offset must be a non-negative integer")
            reducer.count = _collect_limit(words, b"count must be a positive integer")
        else:
            raise _unknown_argument(words, b"COLLECT")
    return reducer


def _collect_keys(given: list[bytes]) -> list[tuple[bytes, bool]]:
    for at, word in enumerate(given):
        if not word.startswith(b"@") and not (at and word.upper() in (b"ASC", b"DESC")):
            raise search_error(Code.PARSE_ARGS, b"Missing prefix: name requires '@' prefix (%s)" % word)
    if len([word for word in given if word.startswith(b"@")]) > MAX_SORT_KEYS:
        raise search_error(Code.LIMIT_OVER, b"SORTBY exceeds maximum of %d fields" % MAX_SORT_KEYS)
    return parse_sort_keys(given)


def _collect_limit(words: ArgumentReader, demand: bytes) -> int:
    if words.left() and not words.peek().removeprefix(b"+").isdigit():
        raise search_error(Code.PARSE_ARGS, b"LIMIT " + demand)
    return words.count(b"LIMIT")


def _unknown_argument(words: ArgumentReader, reducer: bytes) -> ReplyError:
    text = b"Unknown argument `%s` at position %d for %s" % (words.words[words.at], words.at, reducer)
    return search_error(Code.ARG_UNRECOGNIZED, text)
