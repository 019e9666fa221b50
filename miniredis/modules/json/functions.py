"""The functions of JSONPath expressions, such as length(@), $.a.sum() and match(@.name, "a.*")."""

from __future__ import annotations

from collections.abc import Callable
from math import ceil, floor, sqrt
from typing import Final

from miniredis.modules.json.operators import NOTHING, finite, is_number, single, size_of
from miniredis.modules.json.query import OPERATIONS_PER_VISIT, Operand, Values, Walk
from miniredis.modules.json.regex import matches
from miniredis.modules.json.text import Json

#: Receives the values of each argument; returns Nothing if the number of arguments is wrong.
Function = Callable[[list[list[Json]]], Values]


def _of_one(work: Callable[[Json], Values]) -> Function:
    """Create a function with one argument that must have a single value."""

    def values(arguments: list[list[Json]]) -> Values:
        if len(arguments) != 1:
            return None
        value = single(arguments[0])
        return None if value is NOTHING else work(value)  # type: ignore[arg-type]  # not NOTHING

    return values


def _length(value: Json) -> Values:
    size = size_of(value)
    return None if size is None else [size]


def _count(arguments: list[list[Json]]) -> Values:
    return [len(arguments[0])] if len(arguments) == 1 else None


def _keys(arguments: list[list[Json]]) -> Values:
    if len(arguments) != 1:
        return None
    return [name for value in arguments[0] if isinstance(value, dict) for name in value]


def _test(walk: Walk, arguments: list[list[Json]], is_whole: bool) -> Values:
    if len(arguments) != 2:
        return None
    text, pattern = single(arguments[0]), single(arguments[1])
    if not isinstance(text, str) or not isinstance(pattern, str):
        return None
    return [matches(pattern, text, is_whole, walk.count)]


def _concat(arguments: list[list[Json]]) -> Values:
    parts = [single(argument) for argument in arguments]
    texts = [part for part in parts if isinstance(part, str)]
    return ["".join(texts)] if texts and len(texts) == len(parts) else None


def _of_number(work: Callable[[float], float]) -> Function:
    def values(value: Json) -> Values:
        if not isinstance(value, (int, float)) or isinstance(value, bool):
            return None
        result = work(value)
        if isinstance(value, float):
            return finite(float(result))
        return [result] if abs(result) < 1 << 63 else None

    return _of_one(values)


def items_of(values: list[Json]) -> list[Json]:
    """The elements of a single array, or all of `values` if there are several.  Another single value has none."""
    if len(values) == 1:
        return values[0] if isinstance(values[0], list) else []
    return values


def _of_items(work: Callable[[list[Json]], Values]) -> Function:
    """Create a function whose argument must be an array with at least one element."""

    def values(arguments: list[list[Json]]) -> Values:
        items = items_of(arguments[0]) if len(arguments) == 1 else []
        return work(items) if items else None

    return values


def _of_numbers(work: Callable[[list[float]], float]) -> Function:
    def values(items: list[Json]) -> Values:
        numbers = [item for item in items if isinstance(item, (int, float)) and is_number(item)]
        if len(numbers) != len(items):
            return None
        try:
            return finite(work(numbers))
        except OverflowError:
            return None

    return _of_items(values)


def _deviation(numbers: list[float]) -> float:
    mean = sum(numbers) / len(numbers)
    return sqrt(sum((number - mean) ** 2 for number in numbers) / len(numbers))


def _index(arguments: list[list[Json]]) -> Values:
    place = single(arguments[1]) if len(arguments) == 2 else NOTHING
    if not isinstance(place, (int, float)) or isinstance(place, bool):
        return None
    items = items_of(arguments[0])
    at = int(place)
    return [items[at]] if -len(items) <= at < len(items) else None


def _append(arguments: list[list[Json]]) -> Values:
    if len(arguments) < 2:
        return None
    values = arguments[0]
    found = list(values[0]) if len(values) == 1 and isinstance(values[0], list) else list(values)
    for argument in arguments[1:]:
        if not argument:
            return None
        found.append(argument[0] if len(argument) == 1 else list(argument))
    return found


FUNCTIONS: Final[dict[str, Function]] = {
    "length": _of_one(_length),
    "count": _count,
    "value": _of_one(lambda value: [value]),
    "keys": _keys,
    "concat": _concat,
    "abs": _of_number(abs),
    "ceiling": _of_number(ceil),
    "floor": _of_number(floor),
    "first": _of_items(lambda items: [items[0]]),
    "last": _of_items(lambda items: [items[-1]]),
    "index": _index,
    "min": _of_numbers(min),
    "max": _of_numbers(max),
    "sum": _of_numbers(sum),
    "avg": _of_numbers(lambda numbers: sum(numbers) / len(numbers)),
    "stddev": _of_numbers(_deviation),
    "append": _append,
}
#: The functions that test a text with a regular expression -> whether all of the text must match.
TESTS: Final = {"match": True, "search": False}
#: Functions whose time does not depend on the size of their arguments.
IN_CONSTANT_TIME: Final = ("length", "count", "value", "first", "last", "index")


def call(name: str, arguments: list[Operand]) -> Operand:
    """Create the operand for a function call; an unknown function returns Nothing."""
    function = FUNCTIONS.get(name)

    def values(walk: Walk, node: Json) -> Values:
        given: list[list[Json]] = []
        for argument in arguments:
            found = argument(walk, node)
            if found is None:
                return None
            given.append(found)
            walk.count(OPERATIONS_PER_VISIT // 2)
            if name not in IN_CONSTANT_TIME:
                walk.count_contents(found)
        if name in TESTS:
            return _test(walk, given, TESTS[name])
        return function(given) if function is not None else None

    return values
