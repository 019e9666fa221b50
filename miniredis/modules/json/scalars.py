"""JSON.NUM*, STR*, OBJ* and TOGGLE: the commands for numbers, strings, objects and booleans in documents."""

from __future__ import annotations

from collections.abc import Callable
from math import isfinite
from operator import add, mul

from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.commands.strings.string_edits import length_limit
from miniredis.modules.api import CommandGroup, Context
from miniredis.modules.json.documents import (
    BOOLEAN,
    NUMBER,
    OBJECT,
    STRING,
    Change,
    Place,
    answer_each,
    demand_room,
    no_such_path,
    read_document,
    wrong_node,
)
from miniredis.modules.json.operators import size_of
from miniredis.modules.json.path import path_of
from miniredis.modules.json.replies import MAX_INTEGER, number_reply
from miniredis.modules.json.text import Json, parse, serialize, type_of
from miniredis.resp.errors import ReplyError, error

scalars = CommandGroup("module")


def _wrapped(number: int) -> int:
    """Wrap a result around to a signed 64-bit integer."""
    return (number + MAX_INTEGER) % (2 * MAX_INTEGER) - MAX_INTEGER


def _power(base: float, exponent: float) -> float:
    if isinstance(base, int) and isinstance(exponent, int):
        return pow(base, exponent % (1 << 32), 2 * MAX_INTEGER)
    result = base**exponent
    return result if isinstance(result, (int, float)) else float("nan")


def _calculate(
    ctx: Context,
    argv: list[bytes],
    work: Callable[[float, float], float],
    event: bytes,
    start: Callable[[], Json] | None = None,
) -> object:
    """Replace each number at the path with `work(number, argument)`; 64-bit integers stay integers."""
    path = path_of(argv[2])
    change = Change(ctx, argv[1], path, NUMBER, event, start)
    if path.is_legacy and ctx.resp == 2:
        change.demand_one(path.full)
    if not change.places():
        return list[object]([None] * len(change.found)) if ctx.resp == 3 else serialize([None] * len(change.found))
    operand = parse(argv[3], b"ERR ", is_whole=True)
    if isinstance(operand, bool) or not isinstance(operand, (int, float)):
        raise ReplyError(b"bad input number")
    by = operand

    def calculate(place: Place) -> object:
        number = place.node
        assert isinstance(number, (int, float))
        result: float
        if isinstance(number, int) and number < MAX_INTEGER and isinstance(by, int) and by < MAX_INTEGER:
            result = _wrapped(int(work(number, by)))
        else:
            try:
                result = work(float(number), float(by))
            except (OverflowError, ZeroDivisionError):
                result = float("inf")
            if not isfinite(result):
                raise error(b"result is not a number")
        place.put(result)
        return result

    replies = change.run(calculate)
    if ctx.resp == 3:
        return [number_reply(reply) if isinstance(reply, (int, float)) else None for reply in replies]
    results: list[Json] = [reply if isinstance(reply, (int, float)) else None for reply in replies]
    return serialize([each for each in results if each is not None][-1] if path.is_legacy else results)


@scalars.command(
    "JSON.NUMINCRBY",
    flags="write",
    keys=CHANGE_KEY,
    summary="Adds a number to the numbers at a path.",
    syntax="key path number",
    acl="only json write",
)
def json_numincrby(ctx: Context, argv: list[bytes]) -> object:
    return _calculate(ctx, argv, add, b"json.numincrby", int)


@scalars.command(
    "JSON.NUMMULTBY",
    flags="write",
    keys=CHANGE_KEY,
    summary="Multiplies the numbers at a path by a number.",
    syntax="key path number",
    acl="only json write",
)
def json_nummultby(ctx: Context, argv: list[bytes]) -> object:
    return _calculate(ctx, argv, mul, b"json.nummultby")


@scalars.command(
    "JSON.NUMPOWBY",
    flags="write",
    keys=CHANGE_KEY,
    summary="Raises the numbers at a path to a power.",
    syntax="key path number",
    acl="only json write",
)
def json_numpowby(ctx: Context, argv: list[bytes]) -> object:
    return _calculate(ctx, argv, _power, b"json.numpowby")


@scalars.command(
    "JSON.STRAPPEND",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the length of the text",
    summary="Appends a string to the strings at a path.",
    syntax="key [path] json-string",
    acl="only json write",
)
def json_strappend(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 3 else b".")
    text = argv[3] if len(argv) > 3 else argv[2]
    change = Change(ctx, argv[1], path, STRING, b"json.strappend", str)
    if path.is_legacy:
        change.demand_one(path.full)
    if not change.places():
        return list[object]([None] * len(change.found))
    more = parse(text, b"ERR ", is_whole=True)
    if not isinstance(more, str):
        raise wrong_node(STRING.name, text.replace(b"\r", b" ").replace(b"\n", b" "))
    demand_room(ctx, change.places(), len(text))
    most = length_limit(ctx)

    def append(place: Place) -> object:
        longer = str(place.node) + more
        if len(longer) > most:
            raise error(b"string exceeds maximum allowed size (proto-max-bulk-len)")
        place.put(longer)
        return len(longer.encode())

    return change.reply(change.run(append))


@scalars.command(
    "JSON.STRLEN",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the lengths of the strings at a path, in bytes.",
    syntax="key [path]",
    acl="only json read",
)
def json_strlen(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    return answer_each(ctx, argv[1], path, STRING, lambda node: len(str(node).encode()))


def _names(node: Json) -> object:
    assert isinstance(node, dict)
    return [name.encode() for name in node]


@scalars.command(
    "JSON.OBJKEYS",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of names",
    summary="Returns the keys of the objects at a path.",
    syntax="key [path]",
    acl="only json read",
)
def json_objkeys(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    if not path.is_legacy:
        return answer_each(ctx, argv[1], path, OBJECT, _names)
    document = read_document(ctx, argv[1])
    found = path.values(document) if document is not None and path.is_valid() else []
    if not found:
        return None
    if not isinstance(found[0], dict):
        raise no_such_path(path.full, OBJECT.complaint)
    return _names(found[0])


@scalars.command(
    "JSON.OBJLEN",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the number of keys in the objects at a path.",
    syntax="key [path]",
    acl="only json read",
)
def json_objlen(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    if not path.is_legacy:
        return answer_each(ctx, argv[1], path, OBJECT, size_of, lambda: no_such_path(path.full, OBJECT.complaint))
    document = read_document(ctx, argv[1])
    found = path.values(document) if document is not None and path.is_valid() else []
    if not found:
        return None
    if not isinstance(found[0], dict):
        raise wrong_node(OBJECT.name, type_of(found[0]))
    return len(found[0])


@scalars.command(
    "JSON.TOGGLE",
    flags="write",
    keys=CHANGE_KEY,
    summary="Inverts the booleans at a path.",
    syntax="key path",
    acl="only json write",
)
def json_toggle(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2])
    change = Change(ctx, argv[1], path, BOOLEAN, b"json.toggle")
    if path.is_legacy:
        change.demand_one(path.full)

    def toggle(place: Place) -> object:
        place.put(not place.node)
        return int(bool(place.node))

    reply = change.reply(change.run(toggle))
    return (b"true" if reply else b"false") if path.is_legacy else reply
