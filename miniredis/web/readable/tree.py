"""The data that a pickle or a MessagePack describes, and its text in the notation of Python.

Numbers, texts, bytes and None stand for themselves.  Nothing is hashed, so any value can be a key.
"""

import io
from collections.abc import Generator, Iterator
from dataclasses import dataclass
from typing import Final

#: Work that yields whenever the server should serve its clients.
type Steps[Result] = Generator[None, None, Result]

#: The most instructions of a pickle, or values of a MessagePack.
MAX_STEPS: Final = 2_000_000
STEPS_AT_ONCE: Final = 500
#: Deeper levels are not indented further, since the text would grow with the square of the depth.
MAX_INDENT: Final = 40
#: A longer integer is shown in hexadecimal, because its decimal digits take long to compute.
MAX_DECIMAL_BITS: Final = 4096
LINE_LENGTH: Final = 72
#: The kinds of containers -> the texts before and after their items.
BRACKETS: Final = {
    "list": ("[", "]"),
    "tuple": ("(", ")"),
    "dict": ("{", "}"),
    "set": ("{", "}"),
    "frozenset": ("frozenset({", "})"),
}


@dataclass(frozen=True, slots=True)
class Word:
    """Shown as it is, such as the name of a class."""

    text: str


#: Stands where the data was cut off.
REST: Final = Word("…")


@dataclass(eq=False, slots=True)
class Group:
    """A container, or a call of the function `name`.  In a dict, keys and values alternate in `items`."""

    kind: str
    items: list[object]
    name: str = ""

    def brackets(self) -> tuple[str, str]:
        if self.kind == "call":
            return f"{self.name}(", ")"
        return (f"{self.kind}(", ")") if self.kind.endswith("set") and not self.items else BRACKETS[self.kind]


@dataclass(eq=False, slots=True)
class Keyword:
    """A named item of a call."""

    name: str
    value: object


class Groups:
    """Makes the groups of one value, and frees them: the server's garbage collector hardly ever looks for cycles."""

    def __init__(self) -> None:
        self._all: list[Group] = []

    def new(self, kind: str, items: list[object], name: str = "") -> Group:
        self._all.append(Group(kind, items, name))
        return self._all[-1]

    def free(self) -> Steps[None]:
        while self._all:
            self._all.pop().items.clear()
            if len(self._all) % (4 * STEPS_AT_ONCE) == STEPS_AT_ONCE:
                yield


def text_of(value: object, most: int) -> Steps[tuple[str, bool]]:
    """At most so many characters, and whether they are all.  A container within itself is `[…]`."""
    text, length, steps = io.StringIO(), 0, 0
    # The groups that are being written, each with its other items, its end, and whether it has several lines.
    path: list[tuple[Group | None, Iterator[tuple[str, object]], str, bool]] = [(None, iter([("", value)]), "", True)]
    around: set[Group | None] = set()
    while path and length <= most:
        if (steps := steps + 1) % STEPS_AT_ONCE == 0:
            yield
        group, items, end, has_lines = path[-1]
        if (entry := next(items, None)) is None:
            path.pop()
            around.discard(group)
            length += text.write(end)
            continue
        before, item = entry
        if isinstance(item, Keyword):
            before, item = f"{before}{item.name}=", item.value
        if not isinstance(item, Group):
            shown = _scalar(item, most - length)
        elif item in around:
            shown = "…".join(item.brackets())
        else:
            shown, end = item.brackets()
            has_lines = has_lines and _length(item, LINE_LENGTH) > LINE_LENGTH
            new_line = "\n" + "  " * min(len(path) - 1, MAX_INDENT) if has_lines else ""
            comma = "," if item.kind == "tuple" and len(item.items) == 1 else ""
            path.append((item, _separated(item, new_line and new_line + "  "), comma + new_line + end, has_lines))
            around.add(item)
        length += text.write(before + shown)
    return text.getvalue()[:most], length <= most


def _separated(group: Group, new_line: str) -> Iterator[tuple[str, object]]:
    """The items, each with the text before it."""
    comma = f",{new_line or ' '}"
    for at, item in enumerate(group.items):
        yield (": " if at % 2 and group.kind == "dict" else comma if at else new_line), item


def _length(value: object, most: int) -> int:
    """The length on one line; it stops counting above `most`."""
    if isinstance(value, Keyword):
        return len(value.name) + 1 + _length(value.value, most - len(value.name) - 1)
    if not isinstance(value, Group):
        return len(_scalar(value, LINE_LENGTH))
    length = sum(map(len, value.brackets()))
    for item in value.items:
        if length > most:
            break
        length += _length(item, most - length) + 2
    return length


def _scalar(value: object, most: int) -> str:
    """Only the first `most` characters are right; the text is longer than that if something is left out."""
    if isinstance(value, Word):
        return value.text
    if isinstance(value, int) and value.bit_length() > MAX_DECIMAL_BITS:
        hidden_digits = max(value.bit_length() // 4 - most - 1, 0)
        return "-" * (value < 0) + hex(abs(value) >> 4 * hidden_digits)
    return repr(value[: most + 1] if isinstance(value, str | bytes | bytearray) else value)
