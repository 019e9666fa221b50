"""Reads MessagePack (spec.md of github.com/msgpack/msgpack), also the beginning of a value that was cut off."""

from __future__ import annotations

import struct
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from miniredis.web.readable.tree import MAX_DEPTH, MAX_STEPS, REST, Group

CONSTANTS: Final = {0xC0: None, 0xC2: False, 0xC3: True}
#: First bytes -> the codes of `struct`.
NUMBERS: Final = dict(zip(range(0xCA, 0xD4), "fdBHIQbhiq", strict=True))
#: First bytes -> the kind, and the size of the length that follows.
SIZED: Final = {
    **{0xC4 + at: ("bytes", 1 << at) for at in range(3)},
    **{0xC7 + at: ("extension", 1 << at) for at in range(3)},
    **{0xD9 + at: ("text", 1 << at) for at in range(3)},
    **{0xDC + at: ("array", 2 << at) for at in range(2)},
    **{0xDE + at: ("map", 2 << at) for at in range(2)},
}
TIMESTAMP: Final = -1


def read_message_pack(data: bytes, is_cut: bool) -> tuple[object, bool]:
    """The value, and whether it is whole.  `is_cut`: the data is only the beginning.  Raises ValueError.

    The format has no mark, and many short strings of bytes are valid in it.  So only texts and containers with content
    count, and data that is cut off must have shown a text.
    """
    reader = _Reader(data, is_cut)
    value = reader.read(0)
    has_content = value.items and value.start in "[{" if isinstance(value, Group) else isinstance(value, str) and value
    is_sure = reader.at == len(data) if reader.is_whole else reader.has_text or reader.steps > MAX_STEPS
    if not (has_content and is_sure):
        raise ValueError("it is no MessagePack")
    return value, reader.is_whole


class _Reader:
    def __init__(self, data: bytes, is_cut: bool) -> None:
        self._data = data
        self._is_cut = is_cut
        self.at = self.steps = 0
        self.is_whole = True
        self.has_text = False

    def _take(self, size: int) -> bytes:
        taken = self._data[self.at : self.at + size]
        self.at += size
        if len(taken) < size:
            if not self._is_cut:
                raise ValueError("the data ends too early")
            self.is_whole = False
        return taken

    def read(self, depth: int) -> object:
        self.steps += 1
        head = self._take(1)
        if self.steps > MAX_STEPS or depth > MAX_DEPTH or not head:
            self.is_whole = False
            return REST
        first = head[0]
        if first < 0x80 or first >= 0xE0:
            return int.from_bytes(head, signed=True)
        if first in CONSTANTS:
            return CONSTANTS[first]
        if first in NUMBERS:
            packed = self._take(struct.calcsize(code := f">{NUMBERS[first]}"))
            return struct.unpack(code, packed)[0] if self.is_whole else REST
        if first < 0xC0:
            kind, size = ("map" if first < 0x90 else "array", first & 0xF) if first < 0xA0 else ("text", first & 0x1F)
        elif 0xD4 <= first <= 0xD8:
            kind, size = "extension", 1 << first - 0xD4
        elif first in SIZED:
            kind, size = SIZED[first][0], int.from_bytes(self._take(SIZED[first][1]))
        else:
            raise ValueError("no value begins with this byte")
        return self._sized(kind, size, depth)

    def _sized(self, kind: str, size: int, depth: int) -> object:
        if kind == "bytes":
            return self._take(size)
        if kind == "text":
            raw = self._take(size)
            text = raw.decode() if self.is_whole else raw[:-4].decode("utf-8", "ignore")
            self.has_text |= len(text) > 1 and (self.is_whole or len(text.encode()) >= len(raw) - 8)
            return text
        if kind == "extension":
            return _extension(int.from_bytes(self._take(1), signed=True), self._take(size))
        items: list[object] = []
        while self.is_whole and len(items) < (2 * size if kind == "map" else size):
            items.append(self.read(depth + 1))
        if kind == "array":
            return Group("[", "]", items)
        group = Group("{", "}")
        group.add_pairs(items)
        return group


def _extension(code: int, content: bytes) -> Group:
    if code == TIMESTAMP and len(content) in (4, 8, 12):
        if len(content) == 12:
            nanoseconds, seconds = struct.unpack(">Iq", content)
        else:
            nanoseconds, seconds = divmod(int.from_bytes(content), 1 << 34)
        with suppress(ValueError, OverflowError, OSError):
            return Group("Timestamp(", ")", [str(datetime.fromtimestamp(seconds + nanoseconds / 1e9, UTC))])
    return Group("ExtType(", ")", [code, content])
