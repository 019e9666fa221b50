"""Finds the documents of an index whose vector is nearest to that of a given document.

    {"index": "books", "field": "embedding", "key": "book:1"}

The reply is that of FT.SEARCH, with the distance as DISTANCE and without vectors.  It includes the document itself.
"""

import json
import re
import struct
from dataclasses import dataclass
from typing import Any, Final

from miniredis.web.replies import argument, error_of
from miniredis.web.router import Router

NEIGHBOURS: Final = 10
#: How many other fields of the documents are returned.
MAX_FIELDS: Final = 6
DISTANCE: Final = b"__distance"
#: The format of `struct` for each type of vector.  BFLOAT16 is the upper half of a FLOAT32.
FORMATS: Final = {"FLOAT32": "f", "FLOAT64": "d", "FLOAT16": "e", "BFLOAT16": "f", "INT8": "b", "UINT8": "B"}
PUNCTUATION: Final = re.compile(rb"[^\w\x80-\xff]")


@dataclass(frozen=True)
class Example:
    """The document whose neighbours are wanted."""

    index: bytes
    field: bytes
    key: bytes


def parse_example(message: Any) -> Example:
    """Raises `ValueError`, `KeyError` or `TypeError` for a malformed message."""
    return Example(argument(message["index"]), argument(message["field"]), argument(message["key"]))


async def similar_documents(router: Router, example: Example) -> object:
    async def call(*argv: bytes) -> object:
        return (await router.call(list(argv), 0)).reply

    reply = await call(b"FT.INFO", example.index)
    if error_of(reply):
        return reply
    info = _members(reply)
    fields = [_members(each) for each in info["attributes"]]
    vectors = [each for each in fields if each["type"] == "VECTOR"]
    field = next((each for each in vectors if argument(each["attribute"]) == example.field), None)
    if field is None:
        return {"error": "The index has no vector field of this name."}
    is_json = _members(info["index_definition"])["key_type"] == "JSON"
    stored = await call(b"JSON.GET" if is_json else b"HGET", example.key, argument(field["identifier"]))
    if error_of(stored):
        return stored
    vector = None if stored is None else _packed(stored, field["data_type"]) if is_json else argument(stored)
    if not vector:
        return {"error": "This document has no vector in this field."}
    shown = [DISTANCE, *[argument(each["attribute"]) for each in fields if each not in vectors][:MAX_FIELDS]]
    most = b"%d" % (NEIGHBOURS + 1)
    query = b"*=>[KNN %s @%s $vector AS %s]" % (most, PUNCTUATION.sub(rb"\\\g<0>", example.field), DISTANCE)
    options = [b"SORTBY", DISTANCE, b"LIMIT", b"0", most, b"RETURN", b"%d" % len(shown), *shown]
    return await call(
        b"FT.SEARCH", example.index, query, *options, b"PARAMS", b"2", b"vector", vector, b"DIALECT", b"2"
    )


def _members(reply: Any) -> dict[str, Any]:
    """A map by its names, with simple strings as text."""
    return {_plain(name): _plain(value) for name, value in reply["map"]}


def _plain(value: Any) -> Any:
    return value.get("ok", value) if isinstance(value, dict) else value


def _packed(text: object, type_name: str) -> bytes | None:
    """The first vector in a reply of JSON.GET, as the bytes of a query; None if there is none."""
    try:
        numbers = json.loads(argument(text))
        while isinstance(numbers[0], list):
            numbers = numbers[0]
        if type_name.endswith("INT8"):
            numbers = [int(each) for each in numbers]
        data = struct.pack(f"<{len(numbers)}{FORMATS[type_name]}", *numbers)
    except ValueError, LookupError, TypeError, OverflowError, struct.error:
        return None
    if type_name != "BFLOAT16":
        return data
    # Round to the nearest, and ties to even.
    halves = [(bits + 0x7FFF + (bits >> 16 & 1)) >> 16 for (bits,) in struct.iter_unpack("<I", data)]
    return struct.pack(f"<{len(halves)}H", *halves)
