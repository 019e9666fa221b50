"""A list of byte strings as one: their number, the end of each, and their bytes.  Saved indexes consist of such lists.

Numbers are in the order of bytes of this machine: a file from another kind of machine is not used.
"""

from array import array
from itertools import accumulate
from typing import Any


def pack(parts: list[bytes]) -> bytes:
    head = array("Q", [len(parts)])
    head.extend(accumulate(map(len, parts)))
    return head.tobytes() + b"".join(parts)


def unpack(data: bytes) -> list[bytes]:
    """Raises ValueError if the data is incomplete."""
    first: int = 8 + 8 * items_of("Q", data[:8], 1)[0]
    if first > len(data):
        raise ValueError("a list is incomplete")
    parts: list[bytes] = []
    start = first
    ends: list[int] = array("Q", data[8:first]).tolist()
    for end in ends:
        if not start <= first + end <= len(data):
            raise ValueError("a list is incomplete")
        parts.append(data[start : first + end])
        start = first + end
    return parts


def items_of(code: str, data: bytes, count: int) -> array[Any]:
    """An array without spare room.  Raises ValueError unless the data has `count` items."""
    items = array(code, data)
    if len(items) != count:
        raise ValueError("a column has the wrong length")
    return items[:]
