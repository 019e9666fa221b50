"""Functions in C (native/formats/rdb_items.c) that encode and decode the contents of collections in RDB files.

They are None if they were not built; RdbSource, RdbSink, `listpack.encode` and StreamCodec then use their Python
versions.  The tests compare both.
"""

from collections.abc import Callable
from typing import Final

from miniredis.native import from_native

#: (strings, whether to compress) -> the strings, encoded as by `RdbSink.write_string`.
encode_strings: Final[Callable[[list[bytes], bool], bytes] | None] = from_native("rdb_items", "encode_strings", None)
#: (data, position, most entries, strings in an entry) -> the strings of whole entries, and the position after them.  It
#: stops before a string that is long, damaged or cut off.
decode_strings: Final[Callable[[bytes, int, int, int], tuple[list[bytes], int]] | None] = from_native(
    "rdb_items", "decode_strings", None
)
#: Encode elements as a listpack; None if it would be too large.
encode_listpack: Final[Callable[[list[bytes]], bytes | None] | None] = from_native("rdb_items", "encode_listpack", None)
#: (data of a block, its fields, sequence number of its first ID, number of existing and of deleted entries) -> the
#: listpack of a stream's node, or None if it would be too large.
encode_node: Final[Callable[[bytearray, list[bytes], int, int, int], bytes | None] | None] = from_native(
    "rdb_items", "encode_node", None
)
#: (listpack of a stream's node, milliseconds and sequence number of its first ID) -> fields, data of a block, number of
#: existing and of deleted entries, milliseconds and sequence number of the last ID.  None if the node is corrupt or
#: unusual: the Python code then parses it.
decode_node: Final[Callable[[bytes, int, int], tuple[list[bytes], bytearray, int, int, int, int] | None] | None] = (
    from_native("rdb_items", "decode_node", None)
)
#: The flat form of a stream (native/formats/short_streams.h) -> the same; None if it is corrupt or unusual.
check_short_stream: Final[Callable[[bytes], bytes | None] | None] = from_native("rdb_items", "check_short_stream", None)
