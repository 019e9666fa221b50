"""The pack (lists/list_packs.py) of a small hash or set, whose entries are found by name.

An entry is a member; or a field and its value; or these and the field's expiry, which is -1 if it has none.  The form
of the pack tells which.  An edit returns a new pack, or the same if there is nothing to do.  All take linear time.

native/datatypes/item_packs.c draws the layout.  Its functions replace these if it was built; the tests compare both.
"""

from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.flat_forms import CONVERTED, HASH_LISTPACK, PRIVATE_HASHES_AND_SETS
from miniredis.datatypes.lists.list_packs import EMPTY, FIRST, pack_count, pack_read, pack_splice
from miniredis.datatypes.packed_entries import decode_element, element_after, encode_element
from miniredis.native import from_native, native_module

#: The forms of a hash whose entries have an expiry; OBJECT ENCODING calls the second one a hashtable.
EXPIRING: Final = PRIVATE_HASHES_AND_SETS
EXPIRING_CONVERTED: Final = PRIVATE_HASHES_AND_SETS + 1

#: An edit copies the pack, so a longer one becomes a `Table`.
PACK_LIMIT: Final = 16384
#: A longer name or value is not packed: a `Table` keeps it without copying it.
ITEM_LIMIT: Final = PACK_LIMIT // 2
#: The most entries of a pack where Redis has a hash table, and where it too searches a listpack.
CONVERTED_ENTRY_LIMIT: Final = 128
ENTRY_LIMIT: Final = 128 if native_module("item_packs") is None else 512
#: Programs rely on the order of the fields while Redis has a listpack, so such a hash stays a pack for longer.
ORDERED_PACK_LIMIT: Final = 1 << 18
ORDERED_ENTRY_LIMIT: Final = 128 if native_module("item_packs") is None else 2048


def entry_width(pack: bytes) -> i64:
    """The number of elements in an entry."""
    form: i64 = pack[0]
    return 3 if form >= EXPIRING else 2 if form & (CONVERTED - 1) == HASH_LISTPACK else 1


def entry_count(pack: bytes) -> i64:
    count: i64 = pack_count(pack)
    return count // entry_width(pack)


def is_ordered(pack: bytes) -> bool:
    """Whether this is a hash that Redis would store as a listpack."""
    return pack[0] == HASH_LISTPACK or pack[0] == EXPIRING


def is_overfull(pack: bytes) -> bool:
    """Whether the entries should move to a `Table`."""
    count = entry_count(pack)
    if count <= CONVERTED_ENTRY_LIMIT and len(pack) <= PACK_LIMIT:
        return False
    if is_ordered(pack):
        return len(pack) > ORDERED_PACK_LIMIT or count > ORDERED_ENTRY_LIMIT
    return len(pack) > PACK_LIMIT or count > ENTRY_LIMIT or pack[0] & CONVERTED != 0 or pack[0] == EXPIRING_CONVERTED


def with_form(pack: bytes, form: int) -> bytes:
    return bytes([form]) + pack[1:]


def pack_of(form: int, elements: list[bytes]) -> bytes:
    return with_form(pack_splice(EMPTY, 0, 0, elements), form)


def elements_of(pack: bytes) -> list[bytes]:
    return pack_read(pack, 0, pack_count(pack))


def _skip(pack: bytes, offset: int, count: int) -> int:
    for _ in range(count):
        first = pack[offset]
        offset = offset + first - 0x7E if 0x80 <= first < 0xC0 else element_after(pack, offset)
    return offset


def _find(pack: bytes, name: bytes) -> int:
    """The offset of an entry, or -1."""
    needle = encode_element(name)
    width = entry_width(pack)
    offset = FIRST
    while (match := pack.find(needle, offset)) >= 0:  # it may be a value, or a part of one
        while offset < match:
            offset = _skip(pack, offset, width)
        if offset == match:
            return match
    return -1


def _edit(pack: bytes, offset: int, count: int, elements: list[bytes]) -> bytes:
    """Replace `count` elements at an offset."""
    added = b"".join([encode_element(element) for element in elements])
    body = pack[FIRST:offset] + added + pack[_skip(pack, offset, count) :]
    count = pack_count(pack) - count + len(elements)
    return pack[:1] + (FIRST - 1 + len(body)).to_bytes(4, "little") + count.to_bytes(2, "little") + body


def items_has_in_python(pack: bytes, name: bytes) -> bool:
    return _find(pack, name) >= 0


def items_get_in_python(pack: bytes, name: bytes) -> bytes | None:
    offset = _find(pack, name)
    return None if offset < 0 else decode_element(pack, _skip(pack, offset, 1))


def items_put_in_python(pack: bytes, name: bytes, value: bytes) -> bytes:
    """Append an entry, or replace its value and keep its expiry.  A set ignores the value."""
    offset = _find(pack, name)
    if offset < 0:
        return _edit(pack, len(pack) - 1, 0, [name, value, b"-1"][: entry_width(pack)])
    return pack if entry_width(pack) == 1 else _edit(pack, _skip(pack, offset, 1), 1, [value])


def items_delete_in_python(pack: bytes, name: bytes) -> bytes:
    offset = _find(pack, name)
    return pack if offset < 0 else _edit(pack, offset, entry_width(pack), [])


def items_expiry_in_python(pack: bytes, name: bytes) -> int:
    offset = _find(pack, name)
    return -1 if offset < 0 else int(decode_element(pack, _skip(pack, offset, 2)))


def items_set_expiry_in_python(pack: bytes, name: bytes, at_ms: int) -> bytes:
    offset = _find(pack, name)
    if offset < 0 or items_expiry_in_python(pack, name) == at_ms:
        return pack
    return _edit(pack, _skip(pack, offset, 2), 1, [b"%d" % at_ms])


def items_earliest_in_python(pack: bytes) -> int:
    """The first expiry, or -1."""
    return min([int(text) for text in elements_of(pack)[2::3] if text != b"-1"], default=-1)


def items_widen_in_python(pack: bytes, form: int) -> bytes:
    """The pack of a hash without expiries, in a form that has them."""
    found = elements_of(pack)
    return pack_of(form, [element for at in range(0, len(found), 2) for element in (found[at], found[at + 1], b"-1")])


def items_choose_in_python(pack: bytes, names: list[bytes], wanted: bool) -> list[bytes]:
    """Those of `names` that are in the pack, or if `wanted` is false, those that are not."""
    here = set(elements_of(pack)[:: entry_width(pack)])
    return [name for name in names if (name in here) == wanted]


def items_adopt_in_python(form: int, stored: bytes | list[bytes], most: int, longest: int) -> bytes | None:
    """The pack for a listpack or the strings from a file, or None if the codec has to decode them.

    Its form is CONVERTED if it has more than `most` entries or an element longer than `longest`.  Only C verifies one
    faster than the codec.
    """
    return None


items_adopt: Final[Callable[[int, bytes | list[bytes], int, int], bytes | None]] = from_native(
    "item_packs", "items_adopt", items_adopt_in_python
)
items_choose: Final[Callable[[bytes, list[bytes], bool], list[bytes]]] = from_native(
    "item_packs", "items_choose", items_choose_in_python
)
items_delete: Final[Callable[[bytes, bytes], bytes]] = from_native("item_packs", "items_delete", items_delete_in_python)
items_earliest: Final[Callable[[bytes], int]] = from_native("item_packs", "items_earliest", items_earliest_in_python)
items_expiry: Final[Callable[[bytes, bytes], int]] = from_native("item_packs", "items_expiry", items_expiry_in_python)
items_get: Final[Callable[[bytes, bytes], bytes | None]] = from_native("item_packs", "items_get", items_get_in_python)
items_has: Final[Callable[[bytes, bytes], bool]] = from_native("item_packs", "items_has", items_has_in_python)
items_put: Final[Callable[[bytes, bytes, bytes], bytes]] = from_native("item_packs", "items_put", items_put_in_python)
items_set_expiry: Final[Callable[[bytes, bytes, int], bytes]] = from_native(
    "item_packs", "items_set_expiry", items_set_expiry_in_python
)
items_widen: Final[Callable[[bytes, int], bytes]] = from_native("item_packs", "items_widen", items_widen_in_python)
