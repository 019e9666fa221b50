"""A record between a file and the database: a JSON object whose numbers keep their digits."""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from json.encoder import encode_basestring
from typing import Any, Final, NamedTuple

#: The column or member that has the part of each key after the prefix.  It is not stored.
KEY_COLUMN: Final = "_key"
#: The member that says whether a record was a "hash" or "json".  It is not stored.
AS_MEMBER: Final = "_as"
#: In the first exported hash: the types of its index that an import would not guess.  It is not stored.
TYPES_MEMBER: Final = "_types"
#: The limit of JSON documents in the server.
MAX_DEPTH: Final = 128
#: A JSON document keeps this many digits of any number.
EXACT_DIGITS: Final = 15
#: A batch ends at either limit.
BATCH_RECORDS: Final = 1000
BATCH_BYTES: Final = 1 << 20

type Record = dict[str, Any]


class Number(str):
    """A number in JSON's syntax, with the digits that the file had."""

    __slots__ = ()


class Text(str):
    """A cell that its file declares to be text."""

    __slots__ = ()


class ListCell(list[Any]):
    """A list that was read from a cell.  A hash gets the cell's own text, unless an index needs the elements."""

    text = ""


class Batch(NamedTuple):
    lines: list[int]
    records: list[Record]


def in_batches(records: Iterable[tuple[int, Record, int]]) -> Iterator[Batch]:
    """`records` come with their lines and their sizes."""
    batch, total = Batch([], []), 0
    for line, record, size in records:
        batch.lines.append(line)
        batch.records.append(record)
        total += size
        if len(batch.lines) >= BATCH_RECORDS or total >= BATCH_BYTES:
            yield batch
            batch, total = Batch([], []), 0
    if batch.lines:
        yield batch


def _no_constant(name: str) -> object:
    raise ValueError(f"{name} is not JSON")


parse_json: Final = json.JSONDecoder(parse_float=Number, parse_int=Number, parse_constant=_no_constant).decode


def is_too_deep(value: object, text: str) -> bool:
    """`text` is the JSON of the value; its few brackets mostly settle the question."""
    return text.count("{") + text.count("[") > MAX_DEPTH and _is_deeper(value, MAX_DEPTH)


def _is_deeper(value: object, levels: int) -> bool:
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return any(levels == 0 or _is_deeper(each, levels - 1) for each in children if isinstance(each, dict | list))


def to_json(value: Any) -> str:
    kind = type(value)
    if kind is str:
        return encode_basestring(value)
    if kind is dict:
        return "{" + ",".join([f"{encode_basestring(name)}:{to_json(each)}" for name, each in value.items()]) + "}"
    if kind is Number:
        number: str = value
        return number
    if isinstance(value, list):
        return "[" + ",".join(map(to_json, value)) + "]"
    return "null" if value is None else "true" if value else "false"


def first_rounded(value: Any) -> Number | None:
    """The first number in a value that loses digits in a JSON document, which has 64-bit integers and doubles."""
    if type(value) is not Number:
        children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
        return next(filter(None, map(first_rounded, children)), None)
    if len(value) <= EXACT_DIGITS and "e" not in value.lower():
        return None
    if len(value) <= 20 and value.lstrip("-").isdecimal() and -(1 << 63) <= int(value) < 1 << 64:
        return None
    kept = repr(float(value))
    # The server refuses a number that is too large for a double.
    return None if kept in (value, "inf", "-inf") or _significant_digits(kept) == _significant_digits(value) else value


def _significant_digits(number: str) -> str:
    return number.lower().partition("e")[0].replace(".", "").strip("-0")


def to_text(value: object) -> str:
    """A value for a field of a hash or a cell."""
    return value if isinstance(value, str) else value.text if isinstance(value, ListCell) else to_json(value)


def flattened(record: Record, path: str = "") -> Record:
    """The values that are not null, those of nested objects under names such as `address.city`.

    Raises ValueError if two values would get the same name.
    """
    if not path and {dict, type(None)}.isdisjoint(map(type, record.values())):
        return record
    flat: Record = {}
    for name, value in record.items():
        part = flattened(value, f"{path}{name}.") if isinstance(value, dict) and value else {path + name: value}
        if value is not None:
            if not flat.keys().isdisjoint(part):
                raise ValueError("a nested member and one with a dot in its name would be the same field")
            flat |= part
    return flat


def members_of(records: Iterable[Record]) -> dict[str, list[Any]]:
    """The values under each name."""
    members: dict[str, list[Any]] = defaultdict(list)
    for record in records:
        for name, value in record.items():
            members[name].append(value)
    return members


def paths_of(record: Record, path: str = "") -> Iterator[str]:
    """The names of all values, such as `address.city`."""
    for name, value in record.items():
        if type(value) is dict and value:
            yield from paths_of(value, f"{path}{name}.")
        else:
            yield path + name


def steps_to(record: Record, name: str) -> tuple[str, ...]:
    """The members that lead to the value with a name such as `address.city`.  The last one may be missing."""
    if name not in record:
        for at, character in enumerate(name):
            if character == "." and isinstance(inner := record.get(name[:at]), dict):
                return (name[:at], *steps_to(inner, name[at + 1 :]))
    return (name,)


def holder_of(record: Record, name: str) -> tuple[Record, str]:
    """The object that has the value with such a name, and the value's name there."""
    *outer, name = steps_to(record, name)
    for step in outer:
        record = record[step]
    return record, name


def value_of(record: Record, name: str) -> Any:
    holder, name = holder_of(record, name)
    return holder.get(name)
