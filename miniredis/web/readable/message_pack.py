"""Reads MessagePack (spec.md of github.com/msgpack/msgpack), also the beginning of a value that was cut off."""

import struct
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from miniredis.web.readable.tree import MAX_STEPS, REST, STEPS_AT_ONCE, Group, Groups, Steps

CONSTANTS: Final = {0xC0: None, 0xC2: False, 0xC3: True}
#: First bytes -> the codes of `struct`.
NUMBERS: Final = dict(zip(range(0xCA, 0xD4), "fdBHIQbhiq", strict=True))
#: First bytes -> the kind, and the size of the length that follows.
SIZED: Final = {
    **{0xC4 + at: ("bytes", 1 << at) for at in range(3)},
    **{0xC7 + at: ("extension", 1 << at) for at in range(3)},
    **{0xD9 + at: ("text", 1 << at) for at in range(3)},
    **{0xDC + at: ("list", 2 << at) for at in range(2)},
    **{0xDE + at: ("dict", 2 << at) for at in range(2)},
}
TIMESTAMP: Final = -1
#: The printable characters from which a container counts as MessagePack.  Random bytes seldom decode to that many.
SURE_CHARACTERS: Final = 4


class Unpacked(NamedTuple):
    value: object
    is_whole: bool
    #: The format has no mark, and many bitmaps, numbers and digests are valid in it.  So only a container is sure, and
    #: only if it has texts or a timestamp, or is a whole map whose keys are names.
    is_sure: bool


def read_message_pack(data: bytes, is_cut: bool, groups: Groups) -> Steps[Unpacked]:
    """`is_cut`: the data is only the beginning.  Raises ValueError."""
    reader, top = _Reader(data, groups), groups.new("list", [])
    # The containers that are being read, each with the number of its items.
    path = [(top, 1)]
    for steps in range(1, MAX_STEPS):
        if steps % STEPS_AT_ONCE == 0:
            yield
        try:
            value, count = reader.read()
        except EOFError:
            if not is_cut:
                raise ValueError("it ends too early") from None
            break
        path[-1][0].items.append(value)
        if isinstance(value, Group) and count:
            path.append((value, count))
        while path and len(path[-1][0].items) == path[-1][1]:
            path.pop()
        if not path:
            if is_cut or reader.at != len(data):
                raise ValueError("it is not one value")
            break
    for group, count in path:
        if len(group.items) < count:
            group.items.append(REST)
    value = top.items[0]
    is_container = isinstance(value, Group) and value.kind != "call"
    is_sure = is_container and (reader.characters >= SURE_CHARACTERS or (not path and _has_names(value)))
    return Unpacked(value, not path, is_sure)


def _has_names(value: object) -> bool:
    keys = value.items[::2] if isinstance(value, Group) and value.kind == "dict" else []
    return bool(keys) and all(isinstance(key, str) and key.isidentifier() for key in keys)


class _Reader:
    def __init__(self, data: bytes, groups: Groups) -> None:
        self._data = data
        self._groups = groups
        self.at = 0
        #: The printable characters at the beginnings of the texts.
        self.characters = 0

    def _take(self, size: int) -> bytes:
        self.at += size
        if self.at > len(self._data):
            raise EOFError
        return self._data[self.at - size : self.at]

    def read(self) -> tuple[object, int]:
        """The next value.  A container is still empty, and comes with the number of its items."""
        head = self._take(1)
        first = head[0]
        if first < 0x80 or first >= 0xE0:
            return int.from_bytes(head, signed=True), 0
        if first in CONSTANTS:
            return CONSTANTS[first], 0
        if first in NUMBERS:
            code = f">{NUMBERS[first]}"
            return struct.unpack(code, self._take(struct.calcsize(code)))[0], 0
        if first < 0xC0:
            kind, size = ("dict" if first < 0x90 else "list", first & 0xF) if first < 0xA0 else ("text", first & 0x1F)
        elif 0xD4 <= first <= 0xD8:
            kind, size = "extension", 1 << first - 0xD4
        elif first in SIZED:
            kind, size = SIZED[first][0], int.from_bytes(self._take(SIZED[first][1]))
        else:
            raise ValueError("no value begins with the byte c1")
        if kind in ("list", "dict"):
            return self._groups.new(kind, []), 2 * size if kind == "dict" else size
        if kind == "extension":
            return self._extension(int.from_bytes(self._take(1), signed=True), self._take(size)), 0
        if kind == "bytes":
            return self._take(size), 0
        text = self._take(size).decode()
        if text[:SURE_CHARACTERS].isprintable():
            self.characters += len(text)
        return text, 0

    def _extension(self, code: int, content: bytes) -> Group:
        if code == TIMESTAMP and len(content) in (4, 8, 12):
            if len(content) == 12:
                nanoseconds, seconds = struct.unpack(">Iq", content)
            else:
                nanoseconds, seconds = divmod(int.from_bytes(content), 1 << 34)
            if nanoseconds < 10**9:
                with suppress(OverflowError):
                    moment = datetime(1970, 1, 1) + timedelta(seconds=seconds)
                    fraction = f".{nanoseconds:09d}".rstrip("0") if nanoseconds else ""
                    self.characters += SURE_CHARACTERS
                    return self._groups.new("call", [f"{moment}{fraction}+00:00"], "Timestamp")
        return self._groups.new("call", [code, content], "ExtType")
