"""Packed documents: a document is stored as its most compact JSON text.

That takes a fraction of the memory of Python's objects, and a client that reads or writes whole documents causes no
conversion.  A node is found by scanning the text, which is cheap in a document with few values.  Doubles in arrays do
not count, since an embedding is seldom converted; a command that does convert it makes the document provisional.

A document with more values or text is packed *provisionally*.  It counts the work that paths cause, and becomes a tree
of objects once that work would have paid for a few conversions (the ski rental problem).  So a document that is seldom
used by path stays small, and one that is often used so becomes quick.

The twins of these functions are in native/json/json_packing.h and json_scanning.h.
"""

from collections.abc import Callable
from json import JSONDecoder
from typing import Final

from miniredis.modules.json.text import Json, decode, serialize
from miniredis.native import from_native

#: The names and indexes that lead to a node.
type Keys = list[str | int]

MAX_PACKED_VALUES: Final = 128
MAX_PACKED_BYTES: Final = 1 << 16
MAX_PROVISIONAL_BYTES: Final = 1 << 20
SCANNER: Final = JSONDecoder()


def _count_values(node: Json) -> int:
    if isinstance(node, dict):
        return 1 + sum(map(_count_values, node.values()))
    if isinstance(node, list):
        return 1 + sum([_count_values(child) for child in node if not isinstance(child, float)])
    return 1


def pack_in_python(text: bytes, deepest: int) -> bytes:
    """The packed form of a JSON text; empty if the text is invalid, too deep or too large for that.

    The version in C does not pack an object that repeats a name either.
    """
    if len(text) > MAX_PACKED_BYTES:
        return b""
    try:
        node = decode(text, deepest)
    except ValueError:
        return b""
    return serialize(node) if _count_values(node) <= MAX_PACKED_VALUES else b""


def pack_large_in_python(text: bytes, deepest: int) -> bytes:
    """As `pack`, with the limit of a document that is packed provisionally."""
    try:
        return serialize(decode(text, deepest)) if len(text) <= MAX_PROVISIONAL_BYTES else b""
    except ValueError:
        return b""


def _end_of(words: str, start: int) -> int:
    return SCANNER.raw_decode(words, start)[1]


def _member(words: str, at: int, name: str) -> int:
    """The start of a value in the object that begins at `at`, or 0."""
    wanted = serialize(name).decode("latin-1") + ":"
    while words.startswith(('{"', ',"'), at):
        if words.startswith(wanted, at + 1):
            return at + 1 + len(wanted)
        at = _end_of(words, _end_of(words, at + 1) + 1)
    return 0


def _element(words: str, at: int, index: int) -> int:
    """The start of a value in the array that begins at `at`, or 0."""
    starts: list[int] = []
    while words[at] in "[," and words[at + 1] != "]" and not 0 <= index < len(starts):
        starts.append(at + 1)
        at = _end_of(words, at + 1)
    return starts[max(index, -len(starts))] if starts and index < len(starts) else 0


def locate_in_python(text: bytes, keys: Keys) -> tuple[int, int]:
    """The start and end of a node in a packed document; (0, 0) if it has no such node."""
    if not keys:
        return 0, len(text)
    words = text.decode("latin-1")  # one letter for each byte
    at = 0
    for key in keys:
        at = _member(words, at, key) if isinstance(key, str) else _element(words, at, key)
        if not at:
            return 0, 0
    return at, _end_of(words, at)


def array_end_in_python(text: bytes, keys: Keys) -> tuple[int, int]:
    """The offset of an array's closing bracket in a packed document, and its length; (0, 0) for any other node."""
    start, end = locate_in_python(text, keys)
    if not end or text[start] != ord("["):
        return 0, 0
    return end - 1, len(SCANNER.decode(text[start:end].decode("latin-1")))


array_end: Final[Callable[[bytes, Keys], tuple[int, int]]] = from_native("json_text", "array_end", array_end_in_python)
pack: Final[Callable[[bytes, int], bytes]] = from_native("json_text", "pack", pack_in_python)
pack_large: Final[Callable[[bytes, int], bytes]] = from_native("json_text", "pack_large", pack_large_in_python)
locate: Final[Callable[[bytes, Keys], tuple[int, int]]] = from_native("json_text", "locate", locate_in_python)
