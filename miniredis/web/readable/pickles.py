"""Reads a pickle as data.  It is never loaded: a class or a function stays a name, and a call is shown as a call.

`pickletools` splits the pickle into its instructions, and they run on a stack of the values of `tree.py`.  Only a whole
pickle is read, because an instruction that says what the items are comes after them.
"""

import io
import pickletools
import re
from contextlib import suppress
from datetime import date, datetime, time
from typing import Any, Final
from uuid import UUID

from miniredis.web.readable.tree import MAX_STEPS, STEPS_AT_ONCE, Group, Groups, Keyword, Steps, Word

MAX_NAME_LENGTH: Final = 500
#: Instructions that push their argument.
LITERALS: Final = frozenset(
    {"INT", "BININT", "BININT1", "BININT2", "LONG", "LONG1", "LONG4", "FLOAT", "BINFLOAT"}
    | {"UNICODE", "SHORT_BINUNICODE", "BINUNICODE", "BINUNICODE8"}
    | {"SHORT_BINBYTES", "BINBYTES", "BINBYTES8", "BYTEARRAY8"}
)
CONSTANTS: Final = {"NONE": None, "NEWTRUE": True, "NEWFALSE": False, "NEXT_BUFFER": Word("<buffer>")}
#: Instructions that make a container -> its kind, and how many items they take; None for all above the mark.
MAKERS: Final = {
    **{f"EMPTY_{kind.upper()}": (kind, 0) for kind in ("list", "tuple", "dict", "set")},
    **{kind.upper(): (kind, None) for kind in ("list", "tuple", "dict", "frozenset")},
    **{f"TUPLE{count}": ("tuple", count) for count in (1, 2, 3)},
}
#: For each instruction that adds to a container: its kind, and the number of items; None for all since the mark.
ADDERS: Final = {
    "APPEND": ("list", 1),
    "APPENDS": ("list", None),
    "SETITEM": ("dict", 2),
    "SETITEMS": ("dict", None),
    "ADDITEMS": ("set", None),
}
#: The classes that pickle themselves as bytes -> the number of bytes.
MOMENTS: Final = {"datetime.datetime": 10, "datetime.date": 4, "datetime.time": 6}
#: From protocol 2 on a pickle names its protocol.  An older one begins with a class, or has a first entry of its memo.
_FIRST_INSTRUCTION: Final = re.compile(rb"\x80[\x02-\x05]|c[\w.]+\n")
_FIRST_ENTRIES: Final = (b"p0\n", b"p1\n", b"q\x00", b"q\x01")


def has_mark_of_pickle(data: bytes) -> bool:
    """Without a mark, short texts such as `N.` would be pickles."""
    return data.endswith(b".") and bool(_FIRST_INSTRUCTION.match(data) or any(each in data for each in _FIRST_ENTRIES))


def read_pickle(data: bytes, groups: Groups) -> Steps[object]:
    """Raises ValueError."""
    machine, file = _Machine(groups), io.BytesIO(data)
    try:
        for steps, (instruction, argument, _position) in enumerate(pickletools.genops(file), 1):
            machine.run(instruction.name, argument)
            if steps % STEPS_AT_ONCE == 0:
                if steps > MAX_STEPS:
                    raise ValueError(f"it has more than {MAX_STEPS:,} instructions")
                yield
    except (LookupError, OverflowError, DeprecationWarning) as problem:  # the warning is for an unknown escape
        raise ValueError("it is damaged") from problem
    if file.tell() != len(data) or machine.marks or len(machine.stack) != 1:
        raise ValueError("it is not one value")
    return machine.stack[0]


class _Machine:
    """Methods raise LookupError and ValueError for instructions that do not fit the stack."""

    def __init__(self, groups: Groups) -> None:
        self.stack: list[Any] = []
        #: The stacks below each mark.
        self.marks: list[list[Any]] = []
        self._groups = groups
        self._memo: dict[int, object] = {}
        #: The containers of the items that were added to objects such as an OrderedDict.
        self._contents: dict[tuple[Group, str], Group] = {}
        #: The words of memory that may still be copied.  The memo lets a pickle use one long value again and again.
        self._copies_left = 2 * MAX_STEPS

    def run(self, name: str, argument: Any) -> None:
        if name in LITERALS:
            self.stack.append(argument)
        elif name in ("MEMOIZE", "PUT", "BINPUT", "LONG_BINPUT"):
            self._memo[len(self._memo) if argument is None else argument] = self.stack[-1]
        elif name in ("GET", "BINGET", "LONG_BINGET"):
            self.stack.append(self._memo[argument])
        elif name == "MARK":
            self.marks.append(self.stack)
            self.stack = []
        elif name in ADDERS:
            self._add(ADDERS[name][0], self._items_for(*ADDERS[name]))
        elif name == "BUILD":
            self._build(self.stack.pop())
        elif name in ("POP", "POP_MARK"):
            self._marked() if name == "POP_MARK" or not self.stack else self.stack.pop()
        elif name not in ("PROTO", "FRAME", "READONLY_BUFFER", "STOP"):
            made = self._make(name, argument)
            self.stack.append(made)

    def _make(self, name: str, argument: Any) -> object:
        if name in MAKERS:
            return self._groups.new(MAKERS[name][0], self._items_for(*MAKERS[name]))
        if name in CONSTANTS:
            return CONSTANTS[name]
        if name in ("STRING", "BINSTRING", "SHORT_BINSTRING"):  # of Python 2: bytes in an unknown encoding
            return argument if argument.isascii() else argument.encode("latin-1")
        if name in ("GLOBAL", "STACK_GLOBAL"):
            return _name_of(argument.split(" ") if name == "GLOBAL" else self._last(2))
        if name in ("REDUCE", "NEWOBJ", "NEWOBJ_EX"):
            keywords = self._keywords(self.stack.pop()) if name == "NEWOBJ_EX" else []
            function, arguments = self._last(2)
            return self._call(function, self._copied(arguments, "tuple") + keywords)
        if name in ("INST", "OBJ"):
            items = self._marked()
            return self._call(_name_of(argument.split(" ")) if name == "INST" else items.pop(0), items)
        if name == "DUP":
            return self.stack[-1]
        if name in ("PERSID", "BINPERSID"):
            return self._groups.new("call", [argument] if name == "PERSID" else self._last(1), "persistent_load")
        if name in ("EXT1", "EXT2", "EXT4"):
            return Word(f"<extension {argument}>")
        raise ValueError(f"the instruction {name} is unknown")

    def _add(self, kind: str, items: list[object]) -> None:
        target = self.stack[-1]
        if _is(target, "call"):
            if (target, kind) not in self._contents:
                self._contents[target, kind] = self._groups.new(kind, [])
                target.items.append(self._contents[target, kind])
            target = self._contents[target, kind]
        if not _is(target, kind):
            raise ValueError("it has items without a container")
        target.items += items

    def _build(self, state: Any) -> None:
        """The state of most objects is their attributes, or a tuple of None and their slots."""
        target = self.stack[-1]
        if not _is(target, "call"):
            raise ValueError("it has a state without an object")
        if _is(state, "tuple") and len(state.items) == 2 and state.items[0] is None and _is(state.items[1], "dict"):
            state = state.items[1]
        target.items += self._keywords(state) if _is(state, "dict") else [Keyword("state", state)]
        if target.name == "uuid.UUID":
            with suppress(ValueError, AttributeError, IndexError):
                if target.items[0].name == "int" and type(number := target.items[0].value) is int:
                    target.items[0] = str(UUID(int=number))

    def _keywords(self, attributes: object) -> list[object]:
        items = self._copied(attributes, "dict")
        if not all(map(_is_name, items[::2])):
            return [Keyword("state", attributes)]
        return [Keyword(name, value) for name, value in zip(items[::2], items[1::2], strict=True)]

    def _call(self, function: object, arguments: list[Any]) -> object:
        if not isinstance(function, Word):
            return self._groups.new("call", [function, *arguments], "call")
        name, first = function.text, arguments[0] if arguments else None
        if name in ("copyreg._reconstructor", "copy_reg._reconstructor") and isinstance(first, Word):
            name, arguments = first.text, [each for each in arguments[2:] if each is not None]
        elif name == "_codecs.encode" and isinstance(first, str) and arguments[1:] == ["latin1"]:
            self._count_copies(len(first) // 8)
            return first.encode("latin-1")  # bytes, before protocol 3
        elif isinstance(first, bytes) and len(first) == MOMENTS.get(name):
            with suppress(ValueError):
                moment = _moment(name, first)
                fold = [Keyword("fold", 1)] if getattr(moment, "fold", 0) else []
                arguments = [str(moment), *arguments[1:], *fold]
        return self._groups.new("call", arguments, name)

    def _copied(self, group: Any, kind: str) -> list[Any]:
        if not _is(group, kind):
            raise ValueError(f"it has arguments that are no {kind}")
        self._count_copies(len(group.items))
        return list(group.items)

    def _count_copies(self, words: int) -> None:
        self._copies_left -= words
        if self._copies_left < 0:
            raise ValueError("it repeats its values too often")

    def _items_for(self, kind: str, count: int | None) -> list[object]:
        items = self._marked() if count is None else self._last(count)
        if kind == "dict" and len(items) % 2:
            raise ValueError("it has a key without a value")
        return items

    def _marked(self) -> list[object]:
        items, self.stack = self.stack, self.marks.pop()
        return items

    def _last(self, count: int) -> list[Any]:
        return [self.stack.pop() for _ in range(count)][::-1]


def _is(value: object, kind: str) -> bool:
    return isinstance(value, Group) and value.kind == kind


def _is_name(value: object) -> bool:
    return isinstance(value, str) and len(value) <= MAX_NAME_LENGTH and value.isidentifier()


def _name_of(parts: list[Any]) -> Word:
    """A name with other characters could pass for data."""
    if not all(isinstance(each, str) and len(each) <= MAX_NAME_LENGTH for each in parts):
        raise ValueError("it has an invalid name")
    name = ".".join(parts).removeprefix("builtins.").removeprefix("__builtin__.")
    return Word(name if re.fullmatch(r"[^\W\d][\w.]*", name) else f"<{name!r}>")


def _moment(name: str, state: bytes) -> date | time:
    """The highest bit of the month or of the hour is `fold`."""
    if name == "datetime.time":
        hour, minute, second = state[:3]
        return time(hour & 0x7F, minute, second, int.from_bytes(state[3:]), fold=hour >> 7)
    year, (month, day) = int.from_bytes(state[:2]), state[2:4]
    if name == "datetime.date":
        return date(year, month, day)
    hour, minute, second = state[4:7]
    return datetime(year, month & 0x7F, day, hour, minute, second, int.from_bytes(state[7:]), fold=month >> 7)
