"""The memory that the Python objects of a document take, in CPython on a 64-bit machine.

The size of a tree is the sum of its parts, so a change need only measure what it adds and removes.  `tree_bytes` has a
twin in native/json/json_text.c.
"""

from collections.abc import Callable
from typing import Final

from miniredis.modules.json.text import Json, text_bytes
from miniredis.native import from_native

NUMBER_BYTES: Final = 32
STRING_BYTES: Final = 56
ARRAY_BYTES: Final = 80
#: A pointer, and the room that a list keeps for growing.
SLOT_BYTES: Final = 9
#: The parser shares names up to this length.  The first names of an object are taken for fields that many objects have,
#: further ones for the keys of a map, each of which is a string of its own.
LONGEST_SHARED_NAME: Final = 64
SHARED_NAMES: Final = 32
#: What such a string takes if it has up to USUAL_NAME letters.
OWN_NAME_BYTES: Final = 64
USUAL_NAME: Final = 8


def dict_bytes(count: int) -> int:
    """A dict with so many names, without these.  At most two thirds of its slots are used."""
    if count == 0:
        return 64
    slots = max(1 << ((3 * count + 1) // 2 - 1).bit_length(), 8)
    index_bytes = 1 if slots <= 1 << 7 else 2 if slots <= 1 << 15 else 4
    return 104 + slots * index_bytes + 16 * (2 * slots // 3)


def object_bytes(count: int) -> int:
    """An object with so many names, without its values and `name_bytes`."""
    return dict_bytes(count) + OWN_NAME_BYTES * max(count - SHARED_NAMES, 0)


def name_bytes(name: str) -> int:
    if name.isascii() and len(name) <= LONGEST_SHARED_NAME:
        return max(len(name) - USUAL_NAME, 0)
    return STRING_BYTES + text_bytes(name)


def tree_bytes_in_python(node: Json) -> int:
    if isinstance(node, dict):
        return object_bytes(len(node)) + sum(map(name_bytes, node)) + sum(map(tree_bytes_in_python, node.values()))
    if isinstance(node, list):
        return ARRAY_BYTES + SLOT_BYTES * len(node) + sum(map(tree_bytes_in_python, node))
    if isinstance(node, str):
        return STRING_BYTES + text_bytes(node)
    is_shared = node is None or (isinstance(node, int) and -5 <= node <= 256)  # Python has each of these once
    return 0 if is_shared else NUMBER_BYTES


tree_bytes: Final[Callable[[Json], int]] = from_native("json_text", "tree_bytes", tree_bytes_in_python)
