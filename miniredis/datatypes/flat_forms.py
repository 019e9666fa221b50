"""The flat form of a small value: one string of bytes, which stands in the record of its key instead of an object.

    +------+---------------------------+
    | form | listpack, intset or other |
    +------+---------------------------+

A command sees an object all the same.  The table *opens* the bytes with the opener of their form, and later stores
what `Value.flat` returns then.  An unchanged value should return the very bytes that it was opened from.

A form below `CONVERTED` is an RDB type code, and the rest is what Redis stores for that code, so saving is copying.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

#: A longer flat form, or a longer string, is not stored in the record: each command would copy it.
FLAT_LIMIT: Final = 2048

INTSET: Final = 11
HASH_LISTPACK: Final = 16
SORTED_SET_LISTPACK: Final = 17
LIST_LISTPACK: Final = 18  # the only node of a quicklist
SET_LISTPACK: Final = 20
#: Added to one of these if OBJECT ENCODING reports the large encoding.
CONVERTED: Final = 64
#: From here on, only the codec of the type can save the value.
PRIVATE: Final = 128
PRIVATE_HASHES_AND_SETS: Final = 128
PRIVATE_SORTED_SETS: Final = 144
PRIVATE_LISTS_AND_STREAMS: Final = 160
PRIVATE_MODULES: Final = 192

#: The flat form -> the value.
Opener = Callable[[bytes], object]
#: A value of an RDB file -> its flat form; None if it is corrupt, empty or unusual: the codec loads that.
#: The argument is the listpack or intset; for a plain set or hash (codes 2 and 4) it is the list of its strings.
FlatLoader = Callable[[Any], bytes | None]
