"""Read documents that RedisJSON 1 saved: a tree of nodes, each after the code of its type."""

from json import dumps
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader

OLD_ENCODING: Final = 0

NULL: Final = 0x1
STRING: Final = 0x2
DOUBLE: Final = 0x4
INTEGER: Final = 0x8
BOOLEAN: Final = 0x10
OBJECT: Final = 0x20
ARRAY: Final = 0x40
MEMBER: Final = 0x80


def old_document_text(items: ItemReader) -> bytes:
    """The document as JSON text, so that the parser checks its depth, numbers and strings."""
    parts: list[bytes] = []
    # For each open container: its closing bracket, and the number of children that are left.
    containers: list[tuple[bytes, int]] = [(b"", 1)]
    while containers:
        closing, left = containers.pop()
        if left == 0:
            parts.append(closing)
            continue
        containers.append((closing, left - 1))
        if parts and parts[-1] not in (b"{", b"["):
            parts.append(b",")
        if closing == b"}":
            if items.unsigned() != MEMBER:
                raise FormatError("a JSON object has a value without a name")
            parts += [_quoted(items.string()), b":"]
        kind = items.unsigned()
        if kind in (OBJECT, ARRAY):
            parts.append(b"{" if kind == OBJECT else b"[")
            containers.append((b"}" if kind == OBJECT else b"]", items.count()))
        else:
            parts.append(_scalar(kind, items))
    return b"".join(parts)


def _scalar(kind: int, items: ItemReader) -> bytes:
    if kind == NULL:
        return b"null"
    if kind == STRING:
        return _quoted(items.string())
    if kind == DOUBLE:
        return b"%r" % items.double()
    if kind == INTEGER:
        number = items.unsigned()  # Redis saves signed numbers with the code of unsigned ones
        return b"%d" % (number - (1 << 64) if number >> 63 else number)
    if kind == BOOLEAN:
        return b"true" if items.string().startswith(b"1") else b"false"
    raise FormatError("a JSON value has an unknown type")


def _quoted(text: bytes) -> bytes:
    # Latin-1 passes every byte through unchanged.
    return dumps(text.decode("latin-1"), ensure_ascii=False).encode("latin-1")
