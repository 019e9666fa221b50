"""Replays the JSON commands of miniredis 0.1 by its rules.

There a name could be added below a wildcard, JSON.MERGE with null deleted the name, JSON.MSET saw its own earlier
values, a deletion kept the order of names, and integers became doubles instead of wrapping around.
"""

from collections.abc import Callable
from contextlib import suppress
from math import isfinite
from typing import Any, Final

from miniredis.modules.api import NOTIFY_MODULE, Context
from miniredis.modules.json.documents import edited, no_document, write_document
from miniredis.modules.json.text import (
    DEEPEST_STORED,
    MAX_INTEGER,
    MIN_INTEGER,
    Json,
    copy_of,
    depth_of,
    parse,
)
from miniredis.modules.json.value import JsonValue
from miniredis.modules.old_formats.first_paths import Place, Step, find, parse_path
from miniredis.resp.replies import OK


class _Stopped(Exception):
    """The command ended with an error at this place; it was logged, since its earlier changes remained."""


class _Edit:
    """A document, and the places that a path finds in it before anything is changed."""

    def __init__(self, ctx: Context, key: bytes, path: bytes, creates: bool = False) -> None:
        self._ctx, self._key = ctx, key
        self.steps: list[Step] = parse_path(path)
        document = write_document(ctx, key)
        if document is None and (self.steps or not creates):
            raise no_document()
        self.document = document or JsonValue(None)
        self.document.replace(self.document.root)  # `finish` packs and counts it again
        root = self.document.tree
        self.places = find(self.steps, root, root)

    def put(self, place: Place, node: Json) -> None:
        if place.container is None:
            self.document.replace(node)
        else:
            place.container[place.key] = node  # type: ignore[index]  # the key was found in this container

    def add_name(self, node: Json) -> None:
        """Add the last name of a path that found nothing to all objects that the rest of it finds."""
        last, root = self.steps[-1], self.document.tree
        if len(last.names) == 1 and not last.descends:
            for owner in find(self.steps[:-1], root, root):
                if isinstance(owner.node, dict):
                    owner.node[last.names[0]] = copy_of(node)

    def finish(self, name: bytes) -> object:
        self.document.forget_size()
        edited(self._ctx, self._key, self.document, name.lower())
        return OK


def _value(text: bytes) -> Json:
    return parse(text, is_whole=False, deepest=DEEPEST_STORED)


def _set(ctx: Context, argv: list[bytes]) -> object:
    """JSON.SET and JSON.MSET.  NX and XX were met, or the command would not be in the log."""
    for at in range(1, len(argv) if argv[0].upper() == b"JSON.MSET" else 2, 3):
        edit, node = _Edit(ctx, argv[at], argv[at + 1], creates=True), _value(argv[at + 2])
        for place in edit.places:
            edit.put(place, copy_of(node))
        if not edit.places:
            edit.add_name(node)
        edit.finish(b"json.set")
    return OK


def _merged(target: Json, patch: Json) -> Json:
    if not isinstance(patch, dict):
        return copy_of(patch)
    merged = target if isinstance(target, dict) else {}
    for name, node in patch.items():
        if node is None:
            merged.pop(name, None)
        else:
            merged[name] = _merged(merged.get(name), node)
    return merged


def _merge(ctx: Context, argv: list[bytes]) -> object:
    edit, patch = _Edit(ctx, argv[1], argv[2], creates=True), _value(argv[3])
    for place in edit.places:
        if patch is None and isinstance(place.container, dict):
            place.container.pop(str(place.key), None)
        else:
            edit.put(place, _merged(place.node, patch))
    if not edit.places:
        edit.add_name(_merged(None, patch))
    return edit.finish(argv[0])


def _delete(ctx: Context, argv: list[bytes]) -> object:
    edit = _Edit(ctx, argv[1], argv[2] if argv[2:] else b"$")
    if not edit.steps:
        ctx.changed(NOTIFY_MODULE, b"json.del", argv[1])
        ctx.remove_empty(argv[1])
        return OK
    unique = {(id(place.container), place.key): place for place in edit.places}.values()
    # The last elements first, so that the other indexes stay valid.
    for place in sorted(unique, key=lambda place: -place.key if isinstance(place.key, int) else 1):
        del place.container[place.key]  # type: ignore[union-attr, arg-type]  # the key was found in this container
    return edit.finish(b"json.del")


def _change(
    ctx: Context, argv: list[bytes], path: bytes, kinds: tuple[type, ...], new: Callable[[Any], Json]
) -> object:
    """Replace each node of these kinds by `new(node)`."""
    edit = _Edit(ctx, argv[1], path)
    with suppress(_Stopped):
        for place in edit.places:
            if type(place.node) in kinds:
                edit.put(place, new(place.node))
    return edit.finish(argv[0])


def _clear(ctx: Context, argv: list[bytes]) -> object:
    def cleared(node: Any) -> Any:
        return node if not node else 0 if isinstance(node, float) else type(node)()

    return _change(ctx, argv, argv[2] if argv[2:] else b"$", (dict, list, int, float), cleared)


def _insert(ctx: Context, argv: list[bytes]) -> object:
    """JSON.ARRAPPEND and JSON.ARRINSERT."""
    appends = argv[0].upper() == b"JSON.ARRAPPEND"
    nodes: list[Json] = [_value(text) for text in argv[3 if appends else 4 :]]

    def insert(items: list[Json], depth: int) -> None:
        index = len(items) if appends else int(argv[3])
        if depth + depth_of(nodes) > DEEPEST_STORED or abs(index) > len(items):
            raise _Stopped
        items[index:index] = [copy_of(node) for node in nodes]

    return _change_arrays(ctx, argv, insert)


def _change_arrays(ctx: Context, argv: list[bytes], change: Callable[[list[Json], int], object]) -> object:
    """Change arrays in place: their indexes may be outdated, since a change of an outer one moves them."""
    edit = _Edit(ctx, argv[1], argv[2] if argv[2:] else b"$")
    with suppress(_Stopped):
        for place in edit.places:
            if isinstance(place.node, list):
                change(place.node, place.depth)
    return edit.finish(argv[0])


def _pop(ctx: Context, argv: list[bytes]) -> object:
    index = int(argv[3]) if argv[3:] else -1

    def pop(items: list[Json], depth: int) -> None:
        if items:
            items.pop(max(-len(items), min(index, len(items) - 1)))

    return _change_arrays(ctx, argv, pop)


def _trim(ctx: Context, argv: list[bytes]) -> object:
    start, stop = int(argv[3]), int(argv[4])

    def trim(items: list[Json], depth: int) -> None:
        items[:] = items[start : max(stop + len(items) + 1, 0) if stop < 0 else stop + 1]

    return _change_arrays(ctx, argv, trim)


def _calculate(ctx: Context, argv: list[bytes]) -> object:
    """JSON.NUMINCRBY and JSON.NUMMULTBY."""
    operand: Any = _value(argv[3])
    adds = argv[0].upper() == b"JSON.NUMINCRBY"

    def calculated(number: float) -> Json:
        result: float = number + operand if adds else number * operand
        if not isfinite(result):
            raise _Stopped
        return result if MIN_INTEGER <= result < MAX_INTEGER else float(result)

    return _change(ctx, argv, argv[2], (int, float), calculated)


def _append_text(ctx: Context, argv: list[bytes]) -> object:
    more = str(_value(argv[-1]))
    return _change(ctx, argv, argv[2] if argv[3:] else b"$", (str,), lambda text: str(text) + more)


def _toggle(ctx: Context, argv: list[bytes]) -> object:
    return _change(ctx, argv, argv[2], (bool,), lambda node: not node)


COMMANDS: Final = {
    b"json.set": _set,
    b"json.mset": _set,
    b"json.merge": _merge,
    b"json.del": _delete,
    b"json.forget": _delete,
    b"json.clear": _clear,
    b"json.arrappend": _insert,
    b"json.arrinsert": _insert,
    b"json.arrpop": _pop,
    b"json.arrtrim": _trim,
    b"json.numincrby": _calculate,
    b"json.nummultby": _calculate,
    b"json.strappend": _append_text,
    b"json.toggle": _toggle,
}
