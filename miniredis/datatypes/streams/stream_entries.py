"""The format of an entry in a block of a stream, and its encoder, in Python and in C (native/datatypes/entries.c).

An entry is a byte of flags, the milliseconds since the block's first ID, the sequence number (relative to that of the
first ID within the same millisecond), the length of the rest, and the rest: only the values if the fields are those of
the block's first entry, else the number of fields, then fields and values, alternating.  Numbers are varints.  The C
version is used if it was built; the tests compare both.
"""

from collections.abc import Callable
from typing import Final

from miniredis.datatypes.packed_entries import listpack_integer_size, listpack_size
from miniredis.datatypes.streams.stream_ids import SEQ_BITS, SEQ_MAX
from miniredis.native import from_native

INT64_SIGN: Final = 1 << 63

DELETED: Final = 1
SAME_FIELDS: Final = 2
ONE_BYTE: Final[list[bytes]] = [bytes([number]) for number in range(128)]


def signed(number: int) -> int:
    """The lowest 64 bits of a number as a signed integer."""
    return (number + INT64_SIGN) % (1 << 64) - INT64_SIGN


def varint(number: int) -> bytes:
    """Encode a number with seven bits per byte, the lowest first; the high bit means that more bytes follow."""
    if number < 128:
        return ONE_BYTE[number]
    parts = bytearray()
    while number >= 128:
        parts.append(number & 127 | 128)
        number >>= 7
    parts.append(number)
    return bytes(parts)


def append_entry_in_python(
    data: bytearray, master_id: int, entry_id: int, fields: list[bytes], items: list[bytes]
) -> int:
    """Append an entry to a block whose first entry has `master_id` and `fields`.

    `items` are fields and values, alternating.  Returns the number of bytes that the entry would need in Redis's
    listpack.
    """
    ms = (entry_id >> SEQ_BITS) - (master_id >> SEQ_BITS)
    seq = entry_id & SEQ_MAX
    seq_delta = seq - (master_id & SEQ_MAX)
    if ms == 0:
        seq = seq_delta
    # A listpack stores the lowest 64 bits of both as signed integers.
    id_size = 2 + listpack_integer_size(signed(ms)) + listpack_integer_size(signed(seq_delta))
    same = len(items) == 2 * len(fields) and items[::2] == fields
    count = len(items) // 2
    size = 0
    body: list[bytes] = []
    if same:
        size = listpack_integer_size(count + 3)
    else:
        body.append(varint(count))
        size = listpack_integer_size(count) + listpack_integer_size(2 * count + 4)
    for value in items[1::2] if same else items:
        body.append(varint(len(value)))
        body.append(value)
        size += listpack_size(value)
    packed = b"".join(body)
    flags = ONE_BYTE[SAME_FIELDS] if same else ONE_BYTE[0]
    data += b"".join([flags, varint(ms), varint(seq), varint(len(packed)), packed])
    return id_size + size


#: The ID of an entry as a pair: milliseconds, sequence number.
type IdPair = tuple[int, int]
#: (data of a block, bytes to skip, ID and fields of its first entry, first ID, last ID, limit, backwards) -> the
#: entries from the first to the last ID, encoded for a reply, and their number.  Deleted entries are omitted.  With
#: `backwards` the order is descending, and `limit` counts from the end.
type EncodeEntries = Callable[[bytearray, int, IdPair, list[bytes], IdPair, IdPair, int, bool], tuple[bytes, int]]
#: (data of a block, bytes to skip, ID and fields of its first entry, first ID, last ID, limit) -> the same entries as
#: objects: each ID followed by a list of fields and values.
type DecodeEntries = Callable[[bytearray, int, int, list[bytes], int, int, int], list[object]]

append_entry: Final[Callable[[bytearray, int, int, list[bytes], list[bytes]], int]] = from_native(
    "entries", "append_entry", append_entry_in_python
)
#: The C encoder for replies; None if it was not built.  XRANGE then reads the entries as objects, as it always does in
#: scripts.
encode_entries: Final[EncodeEntries | None] = from_native("entries", "encode_entries", None)
decode_entries: Final[DecodeEntries | None] = from_native("entries", "decode_entries", None)
