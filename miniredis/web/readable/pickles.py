"""Reads a pickle as data.  It is never loaded: a class or a function stays a name, and a call is shown as a call.

`pickletools` splits the pickle into its instructions, and they run on a stack of the values of `tree.py`.
"""

from __future__ import annotations

import io
import pickletools
from contextlib import suppress
from datetime import date, datetime, time
from typing import Any, Final
from uuid import UUID

from miniredis.web.readable.tree import MAX_STEPS, REST, Group, Pair, Word

MAX_NAME_LENGTH: Final = 200
#: Instructions that push their argument.
LITERALS: Final = ("INT", "LONG", "FLOAT", "STRING", "UNICODE", "BYTES", "BYTEARRAY")
CONSTANTS: Final = {"NONE": None, "NEWTRUE": True, "NEWFALSE": False, "NEXT_BUFFER": Word("<buffer>")}
BRACKETS: Final = {"LIST": "[]", "TUPLE": "()", "DICT": "{}", "SET": ("set(", ")"), "FROZENSET": ("frozenset(", ")")}
#: The codes of the instructions with a long text or long bytes -> the size of their length, and whether it is a text.
LONG_VALUES: Final = {b"X": (4, True), b"\x8d": (8, True), b"B": (4, False), b"\x8e": (8, False)}


def read_pickle(data: bytes, is_cut: bool) -> tuple[object, bool]:
    """The value, and whether it is whole.  `is_cut`: the data is only the beginning.  Raises ValueError."""
    machine, file, at = _Machine(), io.BytesIO(data), 0
    instructions = pickletools.genops(file)
    try:
        for _ in range(2 * MAX_STEPS):  # most values are followed by an instruction for the memo
            try:
                instruction, argument, _position = next(instructions)
            except ValueError:
                if not is_cut:
                    raise
                return machine.unfinished(_beginning_of_value(data[at:])), False
            if instruction.name == "STOP":
                if file.tell() != len(data) or machine.marks or len(machine.stack) != 1:
                    raise ValueError("something follows the pickle")
                return machine.stack[0], True
            machine.run(instruction.name, argument)
            at = file.tell()
        return machine.unfinished([]), False
    except (LookupError, OverflowError, DeprecationWarning) as problem:  # the warning is for an unknown escape
        raise ValueError("the pickle is damaged") from problem


def _beginning_of_value(rest: bytes) -> list[object]:
    if rest[:1] not in LONG_VALUES:
        return []
    size, is_text = LONG_VALUES[rest[:1]]
    return [rest[1 + size :].decode("utf-8", "ignore") if is_text else rest[1 + size :]]


class _Machine:
    """Methods raise LookupError and ValueError for instructions that do not fit the stack."""

    def __init__(self) -> None:
        self.stack: list[Any] = []
        #: The stacks below each mark.
        self.marks: list[list[Any]] = []
        self._memo: dict[int, object] = {}
        #: The items that may still be copied.  The memo lets a short pickle use one long list again and again.
        self._copies_left = 10 * MAX_STEPS

    def run(self, name: str, argument: Any) -> None:
        if any(word in name for word in LITERALS):
            self.stack.append(argument)
        elif name in CONSTANTS:
            self.stack.append(CONSTANTS[name])
        elif name.endswith("PUT") or name == "MEMOIZE":
            self._memo[len(self._memo) if argument is None else argument] = self.stack[-1]
        elif name.endswith("GET"):
            self.stack.append(self._memo[argument])
        elif name == "MARK":
            self.marks.append(self.stack)
            self.stack = []
        elif name in ("APPEND", "APPENDS", "ADDITEMS", "SETITEM", "SETITEMS"):
            items = self._marked() if name.endswith("S") else self._last(2 if name == "SETITEM" else 1)
            _add(self.stack[-1], items, are_pairs=name.startswith("SET"))
        elif name == "BUILD":
            self._build(self.stack.pop())
        elif name in ("POP", "POP_MARK"):
            self._marked() if name == "POP_MARK" or not self.stack else self.stack.pop()
        elif name not in ("PROTO", "FRAME", "READONLY_BUFFER"):
            made = self._make(name, argument)
            self.stack.append(made)

    def _make(self, name: str, argument: Any) -> object:
        if (kind := name.removeprefix("EMPTY_").rstrip("123")) in BRACKETS:
            group = Group(BRACKETS[kind][0], BRACKETS[kind][1])
            items = [] if name.startswith("EMPTY") else self._marked() if name == kind else self._last(int(name[-1]))
            _add(group, items, are_pairs=kind == "DICT")
            return group
        if name in ("GLOBAL", "STACK_GLOBAL"):
            return _name_of(argument.split(" ") if name == "GLOBAL" else self._last(2))
        if name in ("REDUCE", "NEWOBJ", "NEWOBJ_EX"):
            function, *parts = self._last(3 if name == "NEWOBJ_EX" else 2)
            return _call(function, [item for part in parts for item in self._items_of(part)])
        if name in ("INST", "OBJ"):
            items = self._marked()
            return _call(_name_of(argument.split(" ")) if name == "INST" else items.pop(0), items)
        if name == "DUP":
            return self.stack[-1]
        # An object that the pickle only refers to: by a persistent ID, or by the code of an extension.
        return Group("<reference ", ">", self._last(1) if name == "BINPERSID" else [argument])

    def _build(self, state: object) -> None:
        """The state of most objects is their attributes, or a tuple of None and their slots."""
        target = self.stack[-1]
        if _is_group(state, "(") and len(slots := self._items_of(state)) == 2 and slots[0] is None:
            state = slots[1]
        attributes = self._items_of(state) if _is_group(state, "{") else [Pair("state", state)]
        _add(target, [_as_keyword(each) for each in attributes], are_pairs=False)
        with suppress(ValueError, TypeError, AttributeError):
            if target.start == "uuid.UUID(" and type(number := target.items[0].value) is int:
                target.items = [str(UUID(int=number))]

    def _items_of(self, group: object) -> list[object]:
        if not isinstance(group, Group) or len(group.items) > self._copies_left:
            raise ValueError("the arguments are no tuple, or too many")
        self._copies_left -= len(group.items)
        return group.items[:]

    def _marked(self) -> list[object]:
        items, self.stack = self.stack, self.marks.pop()
        return items

    def _last(self, count: int) -> list[Any]:
        return [self.stack.pop() for _ in range(count)][::-1]

    def unfinished(self, last: list[object]) -> object:
        """Put what was read into the containers that were still open."""
        items = [*self.stack, *last]
        while self.marks:
            below = self.marks.pop()
            if below and isinstance(below[-1], Group) and below[-1].start != "(":
                _add(below[-1], items, are_pairs=below[-1].start in ("{", "collections.OrderedDict("))
            else:
                below.append(Group("(", ")", items))
            items = below
        return items[0] if len(items) == 1 else Group("", "", [*items, REST])


def _is_group(value: object, start: str) -> bool:
    return isinstance(value, Group) and value.start == start


def _add(target: object, items: list[object], are_pairs: bool) -> None:
    if not isinstance(target, Group):
        raise ValueError("items without a container")
    if are_pairs:
        target.add_pairs(items)
    else:
        target.items += items


def _as_keyword(item: object) -> object:
    is_name = isinstance(item, Pair) and isinstance(item.key, str) and item.key[:MAX_NAME_LENGTH].isidentifier()
    return Pair(_name_of([item.key]), item.value, "=") if is_name and isinstance(item, Pair) else item


def _name_of(parts: list[Any]) -> Word:
    if not all(isinstance(each, str) for each in parts):
        raise ValueError("a name is no text")
    name = ".".join(each[:MAX_NAME_LENGTH] for each in parts).removeprefix("builtins.").removeprefix("__builtin__.")
    return Word(name if name.isprintable() else repr(name))


def _call(function: object, arguments: list[object]) -> object:
    if not isinstance(function, Word):
        return Group("call(", ")", [function, *arguments])
    name, first = function.text, arguments[0] if arguments else None
    if name in ("copyreg._reconstructor", "copy_reg._reconstructor") and isinstance(first, Word):
        return Group(f"{first.text}(", ")", [each for each in arguments[2:] if each is not None])
    if name == "_codecs.encode" and isinstance(first, str):  # bytes, before protocol 3
        return first[:MAX_STEPS].encode("latin-1", "replace")
    if name in ("datetime.datetime", "datetime.date", "datetime.time") and isinstance(first, bytes):
        with suppress(ValueError, TypeError):
            arguments = [_moment(name, first), *arguments[1:]]
    return Group(f"{name}(", ")", arguments)


def _moment(name: str, state: bytes) -> str:
    """The text of a date or a time, which are pickled as bytes.  The highest bit of the month or hour is `fold`."""
    if name == "datetime.time":
        hour, minute, second = state[:3]
        return str(time(hour & 0x7F, minute, second, int.from_bytes(state[3:6])))
    year, (month, day) = int.from_bytes(state[:2]), state[2:4]
    if name == "datetime.date":
        return str(date(year, month, day))
    hour, minute, second = state[4:7]
    return str(datetime(year, month & 0x7F, day, hour, minute, second, int.from_bytes(state[7:10])))
