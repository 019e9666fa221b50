"""Stream IDs: milliseconds and a sequence number, 64 bits each, in one integer, so that comparing them is fast.

The integer is `ms << 64 | seq`; the text form is `ms-seq`.
"""

from collections.abc import Callable
from typing import Final

from miniredis.native import from_native

SEQ_BITS: Final = 64
SEQ_MAX: Final = (1 << 64) - 1
MAX_ID: Final = (1 << 128) - 1
MAX_ID_TEXT: Final = 127


def make_id(ms: int, seq: int) -> int:
    return ms << SEQ_BITS | seq


def format_id_in_python(entry_id: int) -> bytes:
    """Format an ID as `ms-seq`."""
    return b"%d-%d" % (entry_id >> SEQ_BITS, entry_id & SEQ_MAX)


#: Formats an ID: the C function of native/datatypes/entries.c if it was built, or else the Python one.
format_id: Final[Callable[[int], bytes]] = from_native("entries", "format_id", format_id_in_python)
#: A shortcut in C for `ms-seq` in plain digits, which returns -1 for any other text; None if it was not built.
_parse_plain_id: Final[Callable[[bytes], int] | None] = from_native("entries", "parse_plain_id", None)


def parse_unsigned(text: bytes) -> int:
    """Parse a decimal number of 64 bits as Redis parses the halves of an ID; -1 if it is invalid.

    A number in canonical form must not be negative.  Any other text is parsed as by C's strtoull: it may have leading
    space, a sign and leading zeros, and a negative number wraps around from 2^64.
    """
    if len(text) <= 20 and text.isdigit():
        number = int(text)
        return number if number <= SEQ_MAX else -1
    digits = text.lstrip(b" \t\n\v\f\r")
    negative = digits[:1] == b"-"
    if negative or digits[:1] == b"+":
        digits = digits[1:]
    if not digits.isdigit() or len(digits) > MAX_ID_TEXT:
        return -1
    number = int(digits)
    if number > SEQ_MAX:
        return -1
    if not negative:
        return number
    # `-5` is in canonical form, and rejected; `-05` is not, and wraps around.
    plain = text == b"-%d" % number and 0 < number <= 1 << 63
    return -1 if plain else (1 << 64) - number & SEQ_MAX


def parse_id(text: bytes, missing_seq: int) -> int:
    """Parse `ms-seq`, or `ms` alone, which gets `missing_seq`; -1 if it is invalid."""
    plain = -1 if _parse_plain_id is None else _parse_plain_id(text)
    if plain >= 0 or len(text) > MAX_ID_TEXT:
        return plain
    text = text.partition(b"\0")[0]
    dash = text.find(b"-")
    if dash < 0:
        ms = parse_unsigned(text)
        return -1 if ms < 0 else make_id(ms, missing_seq)
    ms = parse_unsigned(text[:dash])
    seq = parse_unsigned(text[dash + 1 :])
    return -1 if ms < 0 or seq < 0 else make_id(ms, seq)


def radix_tree_nodes(ids: list[int]) -> int:
    """The number of nodes in Redis's radix tree for these sorted keys of 16 bytes, with its root."""
    if not ids:
        return 1
    return _subtree_nodes([entry_id.to_bytes(16, "big") for entry_id in ids], 0)


def _subtree_nodes(keys: list[bytes], depth: int) -> int:
    """Count nodes for keys that share their first `depth` bytes: one per sequence of shared bytes, one per fork."""
    first = keys[0]
    last = keys[-1]
    shared = depth
    while shared < 16 and first[shared] == last[shared]:
        shared += 1
    nodes = 1 + (shared > depth)
    if shared == 16:
        return nodes
    start = 0
    for index in range(1, len(keys) + 1):
        if index == len(keys) or keys[index][shared] != keys[start][shared]:
            nodes += _subtree_nodes(keys[start:index], shared + 1)
            start = index
    return nodes
