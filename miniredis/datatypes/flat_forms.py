"""The flat form of a small value: one string of bytes, which stands in the record of its key instead of an object.

    +------+---------------------------+
    | form | listpack, intset or other |
    +------+---------------------------+

A command sees an object all the same.  The table *opens* the bytes with the opener of their form, and later stores
what `Value.flat` returns then.  An unchanged value should return the very bytes that it was opened from.

A form below `CONVERTED` is an RDB type code, and the rest is what Redis stores for that code, so saving is copying.
"""

from collections.abc import Callable
from typing import Any, Final, cast

from miniredis.datatypes.records import COLD_FORM, ColdValue
from miniredis.datatypes.value import Value

#: A longer flat form, or a longer string, is not stored in the record: each command would copy it.
FLAT_LIMIT: Final = 2048

EDITED_STRING: Final = 0  # a `bytearray`
INTSET: Final = 11
HASH_LISTPACK: Final = 16
SORTED_SET_LISTPACK: Final = 17
LIST_LISTPACK: Final = 18  # the only node of a quicklist
SHORT_STREAM: Final = 19  # native/formats/short_streams.h
SET_LISTPACK: Final = 20
#: Added to one of these if OBJECT ENCODING reports the large encoding.
CONVERTED: Final = 64
#: From here on, only the codec of the type can save the value.
PRIVATE_HASHES_AND_SETS: Final = 128
PRIVATE_MODULES: Final = 192

#: The flat form -> the value.
type Opener = Callable[[bytes], object]
#: A value of an RDB file -> its flat form; None if it is corrupt, empty or unusual: the codec loads that.
#: The argument is the listpack or intset; for a plain set (code 2) it is the list of its strings;
#: for a plain hash (4), a listpack of its strings, and with expiries (24) each value there is followed by a time or -1;
#: for a stream (19 and 21), its flat form;
#: for a module's value that is one string (code 7), the ID of its type and that string.
type FlatLoader = Callable[[Any], bytes | None]


FORMS: Final = 256
_ALLOCATION_BYTES: Final = 32
_EDITED_HEAD: Final = bytes([EDITED_STRING])


class FlatForms:
    """The forms of the types that one server knows."""

    def __init__(self) -> None:
        #: By form, and by RDB type code.  Tables refer to these lists.
        self.openers: list[Opener | None] = [None] * FORMS
        self.loaders: list[FlatLoader | None] = [None] * FORMS
        self.openers[COLD_FORM] = ColdValue
        #: How to measure the types of users' modules.  These are never flat: their `flat` may mean something else.
        self.measures: dict[type, Callable[[Value], int]] = {}

    def add(self, openers: dict[int, Opener], loaders: dict[int, FlatLoader]) -> None:
        for form, opener in openers.items():
            self.openers[form] = opener
        for code, loader in loaders.items():
            self.loaders[code] = loader

    def stored_form(self, value: object, may_flatten: bool) -> object:
        """The flat form of a value that was used, if it may and can have one; else the bytes that it takes."""
        if not isinstance(value, Value):
            is_short = isinstance(value, bytearray) and len(value) < FLAT_LIMIT
            if is_short and may_flatten and self.openers[EDITED_STRING] is not None:
                return _EDITED_HEAD + cast(bytearray, value)
            return value.__sizeof__() + _ALLOCATION_BYTES
        try:
            if self.measures and type(value) in self.measures:
                return max(self.measures[type(value)](value), 0)
            flat = value.flat() if may_flatten else None
            if flat is not None and len(flat) <= FLAT_LIMIT and self.openers[flat[0]] is not None:
                return flat
            value.keep_measuring()
            return max(value.memory(), 0)
        except Exception:  # a module's defect: MEMORY USAGE reports it, and all else must go on working
            return 0
