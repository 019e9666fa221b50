"""The data that a pickle or a MessagePack describes, and its text in the notation of Python.

Numbers, texts, bytes and None stand for themselves.  Nothing is hashed, so any value can be a key.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

#: The most values that are read of one stored value; the rest is left out.
MAX_STEPS: Final = 10_000
MAX_DEPTH: Final = 40
#: The digits of a longer integer take long to compute.
MAX_INTEGER_BITS: Final = 4096
LINE_LENGTH: Final = 72
INDENT: Final = "  "


@dataclass(frozen=True)
class Word:
    """Shown as it is, such as the name of a class."""

    text: str


#: Stands where the data was cut off.
REST: Final = Word("…")


@dataclass(eq=False)
class Pair:
    key: object
    value: object
    between: str = ": "


@dataclass(eq=False)
class Group:
    """A container or a call: its items stand between `start` and `end`."""

    start: str
    end: str
    items: list[object] = field(default_factory=list)

    def add_pairs(self, flat: list[object]) -> None:
        """A key without a value is the last that was read."""
        self.items += [Pair(key, value) for key, value in zip(flat[::2], [*flat[1::2], REST], strict=False)]


def text_of(value: object, most: int) -> tuple[str, bool]:
    """At most so many characters, and whether they are all.  Values may refer to each other, also in a circle."""
    pieces, length = [], 0
    for piece in _pieces(value, (), "", most):
        pieces.append(piece)
        length += len(piece)
        if length > most:
            return "".join(pieces)[:most], False
    return "".join(pieces), True


def _pieces(value: object, around: tuple[Group, ...], indent: str | None, most: int) -> Iterator[str]:
    """Without `indent` they are on one line."""
    if isinstance(value, Pair):
        yield from _pieces(value.key, around, None, most)
        yield value.between
        yield from _pieces(value.value, around, indent, most)
    elif not isinstance(value, Group):
        yield _scalar(value, most)
    elif value in around or len(around) >= MAX_DEPTH:
        yield f"{value.start}…{value.end}"
    else:
        inner = None if indent is None or _length(value, LINE_LENGTH) <= LINE_LENGTH else indent + INDENT
        yield value.start
        for at, item in enumerate(value.items):
            yield (", " if at else "") if inner is None else f"{',' if at else ''}\n{inner}"
            yield from _pieces(item, (*around, value), inner, most)
        if value.start == "(" and len(value.items) == 1:
            yield ","
        yield value.end if inner is None else f"\n{indent}{value.end}"


def _length(value: object, most: int) -> int:
    """The length on one line; it stops counting above `most`."""
    if isinstance(value, Pair):
        length = _length(value.key, most) + 2
        return length + _length(value.value, most - length)
    if not isinstance(value, Group):
        return len(_scalar(value, LINE_LENGTH))
    length = len(value.start) + len(value.end)
    for item in value.items:
        if length > most:
            break
        length += _length(item, most - length) + 2
    return length


def _scalar(value: object, most: int) -> str:
    if isinstance(value, Word):
        return value.text
    if isinstance(value, int) and value.bit_length() > MAX_INTEGER_BITS:
        return f"<an integer of {value.bit_length()} bits>"
    return repr(value[: most + 1] if isinstance(value, str | bytes | bytearray) else value)
