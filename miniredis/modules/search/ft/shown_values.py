"""Values that replies show in another form than expressions use, as dialect 3 does for JSON.

This module is not compiled: mypyc does not support subclasses of bytes and float.
"""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.base.values import Null

#: Floats hold all integers below this.
MAX_EXACT: Final = 2.0**53


class ShownText(bytes):
    """A text; replies contain `shown` instead."""

    shown: bytes


class ShownNumber(float):
    """A number; replies contain `shown` instead."""

    shown: bytes


class LongInteger(ShownNumber):
    """A number with more digits than a float holds, such as a 64-bit ID.  Groups tell it from its neighbours."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, LongInteger) and self.shown == other.shown

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return float.__hash__(self)


def shown_as(value: object, shown: bytes) -> object:
    """A text, a number or null that replies show as `shown`."""
    found: ShownText | ShownNumber
    if isinstance(value, bytes):
        found = ShownText(value)
    elif isinstance(value, float):
        found = LongInteger(value) if abs(value) >= MAX_EXACT else ShownNumber(value)
    else:
        return Null(shown)
    found.shown = shown
    return found
