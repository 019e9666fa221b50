"""Values that replies show in another form than expressions use, as dialect 3 does for JSON.

This module is not compiled: mypyc does not support subclasses of bytes and float.
"""

import re
from typing import Final

from miniredis.modules.search.base.values import Null

#: Floats hold all integers below this.
MAX_EXACT: Final = 2.0**53
_integer: Final = re.compile(rb"\[*(-?\d{1,20})(?:$|[],])")


class DisplayText(bytes):
    """A text; replies contain `display` instead."""

    display: bytes


class DisplayNumber(float):
    """A number; replies contain `display` instead."""

    display: bytes


class LongInteger(DisplayNumber):
    """A number with more digits than a float holds, such as a 64-bit ID.  Groups tell it from its neighbours."""

    @property
    def digits(self) -> int | None:
        """The exact value, for sorting and for texts; the first one if several are shown."""
        found = _integer.match(self.display)
        return None if found is None else int(found[1])

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, float) or not float.__eq__(self, other):
            return False
        return (self.digits or float(self)) == (getattr(other, "digits", None) or float(other))

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return float.__hash__(self)


def with_display(value: object, display: bytes) -> object:
    """A text, a number or null that replies show as `display`."""
    found: DisplayText | DisplayNumber
    if isinstance(value, bytes):
        found = DisplayText(value)
    elif isinstance(value, float):
        found = LongInteger(value) if abs(value) >= MAX_EXACT else DisplayNumber(value)
    else:
        return Null(display)
    found.display = display
    return found
