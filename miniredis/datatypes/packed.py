"""Small collections as one `bytes` object: each item is one byte of length and its text.

A set packs members; a hash packs fields and values, alternating.  `width` is the number of items per entry (1 or 2),
and a search compares only the first item of each entry.  A blob is immutable: copies of a collection share it, and a
change builds a new one, which at these sizes costs less than the call itself.

Everything is O(length of the blob).  An item longer than `ITEM_LIMIT` cannot be packed.  A blob longer than
`BLOB_LIMIT` or with more than `ENTRY_LIMIT` entries should be converted to a `Table`.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import zip_longest
from typing import Final

from mypy_extensions import i64

from miniredis.native import from_native
from miniredis.resp.bytework import encode_bulk

ITEM_LIMIT: Final = 255
ENTRY_LIMIT: Final = 128  # searching more entries would take longer than a look-up in a `Table`
BLOB_LIMIT: Final = 4096

_LENGTHS: Final[list[bytes]] = [bytes([length]) for length in range(ITEM_LIMIT + 1)]


def packed_splice_in_python(blob: bytes, start: int, end: int, *items: bytes) -> bytes:
    """Replace blob[start:end] by these items."""
    spliced = blob[:start]
    for item in items:
        spliced += _LENGTHS[len(item)] + item
    return spliced + blob[end:]


def packed_reply_in_python(first: bytes, second: bytes) -> bytes:
    """The items of two blobs as bulk strings, alternating while both have some."""
    pairs = zip_longest(packed_items(first), packed_items(second))
    return b"".join([encode_bulk(item) for pair in pairs for item in pair if item is not None])


# The versions of native/datatypes/packed.c if it was built.
packed_splice: Final[Callable[..., bytes]] = from_native("packed", "packed_splice", packed_splice_in_python)
packed_reply: Final[Callable[[bytes, bytes], bytes]] = from_native("packed", "packed_reply", packed_reply_in_python)


def packed_find(blob: bytes, item: bytes, width: i64) -> i64:
    """The offset of the entry whose first item is `item`, or -1."""
    length: i64 = len(item)
    end: i64 = len(blob)
    # Items of equal length differ more often in the last byte than in the first: field:1, field:2...
    last: i64 = item[length - 1] if length else 0
    at: i64 = 0
    while at < end:
        here: i64 = blob[at]
        if here == length and (length == 0 or blob[at + length] == last) and blob[at + 1 : at + 1 + length] == item:
            return at
        at += here + 1
        if width == 2:
            at += 1 + blob[at]
    return -1


def packed_append(blob: bytes, item: bytes) -> bytes:
    """Append an entry of one item; the caller has checked that it is new."""
    return packed_splice(blob, len(blob), len(blob), item)


def packed_append_pair(blob: bytes, field: bytes, value: bytes) -> bytes:
    """Append an entry of two items; the caller has checked that the field is new."""
    return packed_splice(blob, len(blob), len(blob), field, value)


def packed_value(blob: bytes, at: i64) -> bytes:
    """The second item of the entry at offset `at`."""
    start: i64 = at + 1 + blob[at]
    return blob[start + 1 : start + 1 + blob[start]]


def packed_replace_value(blob: bytes, at: i64, value: bytes) -> bytes:
    """Replace the second item of the entry at offset `at`."""
    start: i64 = at + 1 + blob[at]
    return packed_splice(blob, start, start + 1 + blob[start], value)


def packed_delete(blob: bytes, at: i64, width: i64) -> bytes:
    """Remove the entry at offset `at`."""
    end: i64 = at + 1 + blob[at]
    if width == 2:
        end += 1 + blob[end]
    return packed_splice(blob, at, end)


def packed_items(blob: bytes) -> list[bytes]:
    """All items in order: members, or fields and values alternating."""
    found: list[bytes] = []
    end: i64 = len(blob)
    at: i64 = 0
    while at < end:
        start: i64 = at + 1
        at = start + blob[at]
        found.append(blob[start:at])
    return found


def packed_pairs(names: bytes, values: bytes) -> list[bytes]:
    """Fields and values alternating, from a blob of each."""
    found: list[bytes] = []
    end: i64 = len(names)
    at: i64 = 0
    place: i64 = 0
    while at < end:
        start: i64 = at + 1
        at = start + names[at]
        found.append(names[start:at])
        begin: i64 = place + 1
        place = begin + values[place]
        found.append(values[begin:place])
    return found


def packed_fields(blob: bytes) -> list[bytes]:
    """The first item of every entry, for entries of two items."""
    found: list[bytes] = []
    end: i64 = len(blob)
    at: i64 = 0
    while at < end:
        start: i64 = at + 1
        at = start + blob[at]
        found.append(blob[start:at])
        at += 1 + blob[at]
    return found


def packed_item_at(blob: bytes, rank: i64, width: i64) -> bytes:
    """The first item of entry number `rank`, counting from 0."""
    at: i64 = 0
    steps: i64 = rank * width
    while steps > 0:
        at += 1 + blob[at]
        steps -= 1
    return blob[at + 1 : at + 1 + blob[at]]


# Field names and values in two separate blobs: entries with the same rank belong together.


def packed_rank(names: bytes, item: bytes) -> i64:
    """The rank of `item` in a blob with one item per entry, or -1."""
    length: i64 = len(item)
    end: i64 = len(names)
    last: i64 = item[length - 1] if length else 0
    at: i64 = 0
    rank: i64 = 0
    while at < end:
        here: i64 = names[at]
        if here == length and (length == 0 or names[at + length] == last) and names[at + 1 : at + 1 + length] == item:
            return rank
        at += here + 1
        rank += 1
    return -1


def packed_replace_at(blob: bytes, rank: i64, item: bytes) -> bytes:
    """Replace the item at `rank` in a blob with one item per entry."""
    at: i64 = 0
    while rank > 0:
        at += 1 + blob[at]
        rank -= 1
    return packed_splice(blob, at, at + 1 + blob[at], item)


def packed_values(blob: bytes) -> bytes:
    """The second items of a blob with two items per entry, as a blob."""
    return _every_second(blob, 1)


def packed_names(blob: bytes) -> bytes:
    """The first items of a blob with two items per entry, as a blob."""
    return _every_second(blob, 0)


def _every_second(blob: bytes, first: i64) -> bytes:
    parts: list[bytes] = []
    end: i64 = len(blob)
    at: i64 = 0
    rank: i64 = 0
    while at < end:
        start: i64 = at
        at += 1 + blob[at]
        if rank & 1 == first:
            parts.append(blob[start:at])
        rank += 1
    return b"".join(parts)


def packed_join(names: bytes, values: bytes) -> bytes:
    """Combine a blob of names and a blob of values into one with two items per entry."""
    parts: list[bytes] = []
    end: i64 = len(names)
    name_at: i64 = 0
    value_at: i64 = 0
    while name_at < end:
        name_start: i64 = name_at
        value_start: i64 = value_at
        name_at += 1 + names[name_at]
        value_at += 1 + values[value_at]
        parts.append(names[name_start:name_at])
        parts.append(values[value_start:value_at])
    return b"".join(parts)
