"""ARGREP searches the elements of an array; AROP computes a value from them."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from miniredis.commands.arrays.arrays import index_reply, parse_index, parse_limit, read_array
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import READ_KEY
from miniredis.datatypes.arrays import ArrayValue
from miniredis.resp.automaton import BadPattern
from miniredis.resp.errors import error, syntax_error, wrong_number_of_arguments
from miniredis.resp.glob import Glob
from miniredis.resp.numbers import INT64_MAX, INT64_MIN, parse_double, parse_int64
from miniredis.resp.regex import Regex

if TYPE_CHECKING:
    from decimal import Decimal

group = CommandGroup("array")

MAX_PREDICATES: Final = 250
MAX_REGEX_BYTES: Final = 2048
SUM_DIGITS: Final = 17


class _Match(Enum):
    """How a predicate of ARGREP compares."""

    EXACT = auto()
    CONTAINS = auto()
    GLOB = auto()
    REGEX = auto()


_PREDICATES: Final = {b"EXACT": _Match.EXACT, b"MATCH": _Match.CONTAINS, b"GLOB": _Match.GLOB, b"RE": _Match.REGEX}


class _Predicate:
    """One condition on an element."""

    def __init__(self, kind: _Match, pattern: bytes, nocase: bool) -> None:
        self._kind = kind
        self._nocase = nocase
        self._pattern = pattern.lower() if nocase else pattern
        self._glob: Glob | None = Glob(pattern, nocase) if kind == _Match.GLOB else None
        self._regex: Regex | None = None
        if kind == _Match.REGEX:
            if not pattern:
                raise error(b"regular expression is empty")
            try:
                self._regex = Regex(pattern, nocase)
            except BadPattern as problem:
                reason = str(problem).encode()
                if reason.startswith(b"backreferences"):
                    raise error(b"regular expression " + reason) from problem
                raise error(b"invalid regular expression: " + reason) from problem

    def holds(self, element: bytes) -> bool:
        if self._glob is not None:
            # As in Redis, only an empty pattern matches an empty element, not even `*`.
            return self._glob.matches(element) if element else not self._pattern
        if self._regex is not None:
            return self._regex.search(element)
        if self._nocase:
            element = element.lower()
        return element == self._pattern if self._kind == _Match.EXACT else self._pattern in element


class _Search:
    """The arguments of ARGREP after the range."""

    def __init__(self, words: list[bytes]) -> None:
        self.limit: int = -1
        self.with_values: bool = False
        self.all_hold: bool = False
        nocase = False
        asked: list[tuple[_Match, bytes]] = []
        at = 0
        while at < len(words):
            word = words[at].upper()
            at += 1
            if word in _PREDICATES or word == b"LIMIT":
                if at == len(words):
                    raise syntax_error()
                if word == b"LIMIT":
                    self.limit = parse_limit(words[at])
                else:
                    self._demand_room(word, len(asked), words[at])
                    asked.append((_PREDICATES[word], words[at]))
                at += 1
            elif word == b"WITHVALUES":
                self.with_values = True
            elif word == b"NOCASE":
                nocase = True
            elif word in (b"AND", b"OR"):
                self.all_hold = word == b"AND"
            else:
                raise syntax_error()
        if not asked:
            raise syntax_error()
        self._predicates = [_Predicate(kind, pattern, nocase) for kind, pattern in asked]

    def _demand_room(self, word: bytes, count: int, pattern: bytes) -> None:
        if count >= MAX_PREDICATES:
            raise error(b"too many predicates, maximum is %d" % MAX_PREDICATES)
        if word == b"RE" and len(pattern) > MAX_REGEX_BYTES:
            raise error(b"regular expression is too long, maximum is %d bytes" % MAX_REGEX_BYTES)

    def holds(self, element: bytes) -> bool:
        for predicate in self._predicates:
            if predicate.holds(element) != self.all_hold:
                return not self.all_hold
        return self.all_hold


def _parse_bound(argument: bytes) -> int:
    """Parse an index; returns -1 for "-", the beginning, and -2 for "+", the end."""
    if argument == b"-":
        return -1
    return -2 if argument == b"+" else parse_index(argument)


def _placed(bound: int, value: ArrayValue) -> int:
    if bound == -1:
        return 0
    return value.length() - 1 if bound == -2 else bound


@group.command(
    "ARGREP",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N * M) where N is the number of elements in the range and M what the predicates cost",
    summary="Finds elements of an array by their text.",
    syntax="key start:string end:string <EXACT string | MATCH string | GLOB pattern:string | RE pattern:string> "
    "[<EXACT string | MATCH string | GLOB pattern:string | RE pattern:string> ...] "
    "[AND | OR | LIMIT limit | WITHVALUES | NOCASE [AND | OR | LIMIT limit | WITHVALUES | NOCASE ...]]",
    reply="list",
)
def argrep(ctx: Context, argv: list[bytes]) -> object:
    first, last = _parse_bound(argv[2]), _parse_bound(argv[3])
    search = _Search(argv[4:])
    value = read_array(ctx, argv[1])
    found: list[object] = []
    if value is None:
        return found
    start, end = _placed(first, value), _placed(last, value)
    for run in value.runs(start, end):
        for index, element in run:
            if search.holds(element):
                found.append([index_reply(index), element] if search.with_values else index_reply(index))
                if len(found) == search.limit:
                    return found
    return found


@group.command(
    "AROP",
    flags="readonly",
    keys=READ_KEY,
    since="8.8.0",
    complexity="O(N) where N is the number of elements in the range",
    summary="Computes one value from the elements of a range.",
    syntax="key start:string end:string <SUM | MIN | MAX | AND | OR | XOR | MATCH value | USED>",
    reply="any",
)
def arop(ctx: Context, argv: list[bytes]) -> object:
    start, end = parse_index(argv[2]), parse_index(argv[3])
    operation = argv[4].upper()
    if operation not in (b"SUM", b"MIN", b"MAX", b"AND", b"OR", b"XOR", b"MATCH", b"USED"):
        raise error(b"unknown operation")
    if operation == b"MATCH":
        if len(argv) != 6:
            raise error(b"MATCH requires a value argument")
    elif len(argv) != 5:
        raise wrong_number_of_arguments(b"arop")
    value = read_array(ctx, argv[1])
    elements: list[bytes] = []
    if value is not None:
        for number in value.slices_between(start, end):
            elements += [element for _, element in value.items_of(number, start, end)]
    if operation == b"USED":
        return len(elements)
    if operation == b"MATCH":
        return elements.count(argv[5])
    if operation in (b"AND", b"OR", b"XOR"):
        return _bitwise(operation, elements)
    return _aggregate(operation, elements)


def _number_of(element: bytes) -> Decimal | None:
    """The number that an element contains, exact because Redis computes with long doubles; None if it is none."""
    double = parse_double(element)
    if double is None:
        return None
    from decimal import Decimal

    text = element.decode("ascii").lower()
    return Decimal(double) if "x" in text else Decimal(text)


def _bitwise(operation: bytes, elements: list[bytes]) -> int | None:
    result: int | None = None
    for element in elements:
        decimal = _number_of(element)
        if decimal is None or not decimal.is_finite():
            continue
        number = int(decimal)
        if not INT64_MIN <= number <= INT64_MAX:
            continue
        if result is None:
            result = number
        elif operation == b"AND":
            result &= number
        elif operation == b"OR":
            result |= number
        else:
            result ^= number
    return result


def _aggregate(operation: bytes, elements: list[bytes]) -> bytes | None:
    integers = [integer for element in elements if (integer := parse_int64(element)) is not None]
    if integers and len(integers) == len(elements):
        result = min(integers) if operation == b"MIN" else max(integers) if operation == b"MAX" else sum(integers)
        if abs(result) < 10**SUM_DIGITS:
            return b"%d" % result
    numbers = [number for element in elements if (number := _number_of(element)) is not None]
    if not numbers:
        return None
    if operation == b"MIN":
        return _shown(min(numbers))
    if operation == b"MAX":
        return _shown(max(numbers))
    if any(number.is_infinite() for number in numbers):
        return _shown(type(numbers[0])(sum(float(number) for number in numbers)))
    return _shown(sum(numbers, type(numbers[0])(0)))


def _shown(number: Decimal) -> bytes:
    """Format a number as C's %.17Lg does."""
    if not number.is_finite():
        return b"nan" if number.is_nan() else b"-inf" if number < 0 else b"inf"
    if not number:
        return b"0"
    text = f"{number:.{SUM_DIGITS - 1}e}"
    digits, _, exponent = text.partition("e")
    power = int(exponent)
    if -5 < power < SUM_DIGITS:
        plain = f"{type(number)(text):f}"
        return (plain.rstrip("0").rstrip(".") if "." in plain else plain).encode()
    mantissa = digits.rstrip("0").rstrip(".")
    return f"{mantissa}e{'-' if power < 0 else '+'}{abs(power):02d}".encode()
