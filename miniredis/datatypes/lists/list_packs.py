"""A pack: the form byte of flat_forms.py and a listpack of Redis, in one `bytes`.

A short list is one pack, and so is each block of a long list.  A pack never changes: an edit returns a new one, which
has exactly the size that it needs.  Each element has its shortest encoding, so equal elements have equal bytes.

native/datatypes/list_packs.c draws the layout.  Its functions replace these if it was built; the tests compare both.
"""

from collections.abc import Callable
from typing import Final

from miniredis.datatypes.packed_entries import decode_element, element_after, element_before, encode_element
from miniredis.native import from_native

FIRST: Final = 7  # the offset of the first element
EMPTY: Final = b"\x12\x07\x00\x00\x00\x00\x00\xff"


def pack_count(pack: bytes) -> int:
    return pack[5] + pack[6] * 256


def _offset_of(pack: bytes, index: int) -> int:
    """The offset of an element, or of the end, searched from the nearer end."""
    count = pack_count(pack)
    if index * 2 <= count:
        offset = FIRST
        for _ in range(index):
            offset = element_after(pack, offset)
    else:
        offset = len(pack) - 1
        for _ in range(count - index):
            offset = element_before(pack, offset)
    return offset


def _pack_of(body: bytes, count: int) -> bytes:
    return b"\x12%b%b%b\xff" % ((len(body) + FIRST).to_bytes(4, "little"), count.to_bytes(2, "little"), body)


def pack_splice_in_python(pack: bytes, index: int, count: int, elements: list[bytes]) -> bytes:
    """Replace `count` elements from `index` on."""
    added = b"".join([encode_element(element) for element in elements])
    body = pack[FIRST : _offset_of(pack, index)] + added + pack[_offset_of(pack, index + count) : -1]
    return _pack_of(body, pack_count(pack) - count + len(elements))


def pack_insert_in_python(pack: bytes, index: int, element: bytes) -> bytes:
    return pack_splice_in_python(pack, index, 0, [element])


def pack_delete_in_python(pack: bytes, index: int, count: int) -> bytes:
    return pack_splice_in_python(pack, index, count, [])


def pack_read_in_python(pack: bytes, index: int, count: int) -> list[bytes]:
    found: list[bytes] = []
    offset = _offset_of(pack, index)
    for _ in range(count):
        found.append(decode_element(pack, offset))
        offset = element_after(pack, offset)
    return found


def pack_get_in_python(pack: bytes, index: int) -> bytes:
    return decode_element(pack, _offset_of(pack, index))


def pack_reply_in_python(pack: bytes, index: int, count: int) -> bytes:
    """The elements as bulk strings of RESP."""
    return b"".join([b"$%d\r\n%b\r\n" % (len(element), element) for element in pack_read_in_python(pack, index, count)])


def pack_find_in_python(pack: bytes, element: bytes, most: int) -> list[int]:
    """The indexes of the first `most` equal elements; if `most` is negative, of the last ones, in descending order."""
    if encode_element(element) not in pack:
        return []
    found = [index for index, each in enumerate(pack_read_in_python(pack, 0, pack_count(pack))) if each == element]
    return found[:most] if most >= 0 else found[::-1][:-most]


def pack_remove_in_python(pack: bytes, element: bytes, most: int) -> bytes:
    """Delete the elements that `pack_find` finds."""
    gone = set(pack_find_in_python(pack, element, most))
    if not gone:
        return pack
    elements = pack_read_in_python(pack, 0, pack_count(pack))
    return pack_splice_in_python(EMPTY, 0, 0, [each for index, each in enumerate(elements) if index not in gone])


def pack_adopt_in_python(listpack: bytes) -> bytes | None:
    """The pack for a listpack from a file, or None if the codec has to decode it.  Only C verifies one faster."""
    return None


pack_adopt: Final[Callable[[bytes], bytes | None]] = from_native("list_packs", "pack_adopt", pack_adopt_in_python)
pack_delete: Final[Callable[[bytes, int, int], bytes]] = from_native("list_packs", "pack_delete", pack_delete_in_python)
pack_find: Final[Callable[[bytes, bytes, int], list[int]]] = from_native("list_packs", "pack_find", pack_find_in_python)
pack_get: Final[Callable[[bytes, int], bytes]] = from_native("list_packs", "pack_get", pack_get_in_python)
pack_insert: Final[Callable[[bytes, int, bytes], bytes]] = from_native(
    "list_packs", "pack_insert", pack_insert_in_python
)
pack_read: Final[Callable[[bytes, int, int], list[bytes]]] = from_native("list_packs", "pack_read", pack_read_in_python)
pack_remove: Final[Callable[[bytes, bytes, int], bytes]] = from_native(
    "list_packs", "pack_remove", pack_remove_in_python
)
pack_reply: Final[Callable[[bytes, int, int], bytes]] = from_native("list_packs", "pack_reply", pack_reply_in_python)
pack_splice: Final[Callable[[bytes, int, int, list[bytes]], bytes]] = from_native(
    "list_packs", "pack_splice", pack_splice_in_python
)
