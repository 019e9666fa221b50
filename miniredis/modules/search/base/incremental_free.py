"""Free the objects of a finished query in steps.

Dropping the last reference to a query frees all its groups, rows and hits in one go.  `IncrementalFree` takes
references to the parts of an object before it drops the object, so that only one is freed at a time.  An object that
anything else refers to, such as the index or a reply, is neither changed nor entered.
"""

from __future__ import annotations

from gc import get_referents
from sys import getrefcount
from typing import Any, Final

#: The number of objects dropped in one step.  Each may be the last one in a megabyte that returns to the system.
OBJECTS_AT_ONCE: Final = 32
#: Larger containers are emptied in pieces of this size.
PIECE: Final = 256


def _references_to_last(objects: list[Any]) -> int:
    return getrefcount(objects[-1])


#: The count for an object that is only in the list; it depends on the version of Python.
_UNSHARED: Final = _references_to_last([object()])


class IncrementalFree:
    """An object and everything that only it refers to.  Drop all other references to it before the first step."""

    def __init__(self, unused: object) -> None:
        self._objects: list[Any] = [unused]

    def step(self) -> bool:
        """Free some objects; returns whether there are more."""
        objects = self._objects
        for _ in range(OBJECTS_AT_ONCE):
            if not objects:
                return False
            if isinstance(objects[-1], (bytes, float, int)) or _references_to_last(objects) > _UNSHARED:
                objects.pop()
            else:
                self._split_last()
        return True

    def _split_last(self) -> None:
        objects = self._objects
        last = objects[-1]
        if type(last) is list and len(last) > PIECE:
            objects.extend(last[-PIECE:])
            del last[-PIECE:]
        elif type(last) is dict and len(last) > PIECE:
            for _ in range(PIECE):
                objects.extend(last.popitem())
        else:
            objects.extend(get_referents(objects.pop()))
