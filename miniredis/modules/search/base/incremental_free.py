"""Free the objects of a finished query in steps.

Dropping the last reference to a query frees all its groups, rows and hits in one go.  `free_in_steps` takes
references to the parts of an object before it drops the object, so that only one is freed at a time.  An object that
anything else refers to, such as the index or a reply, is neither changed nor entered.
"""

from gc import get_referents
from sys import getrefcount
from typing import Any, Final

from miniredis.modules.search.base.long_work import Steps

#: The number of objects dropped in one step.  Each may be the last one in a megabyte that returns to the system.
OBJECTS_AT_ONCE: Final = 32
#: Larger containers are emptied in pieces of this size.
PIECE: Final = 256


def _references_to_last(objects: list[Any]) -> int:
    return getrefcount(objects[-1])


#: The count for an object that is only in the list; it depends on the version of Python.
_UNSHARED: Final = _references_to_last([object()])


def free_in_steps(objects: list[Any]) -> Steps:
    """Empty a list, and free everything that only it refers to.  Drop all other references before the first step."""
    while _free_some(objects):
        yield


def _free_some(objects: list[Any]) -> bool:
    """Free some objects; returns whether there may be more.  A generator's variables would count as references."""
    for _ in range(OBJECTS_AT_ONCE):
        if not objects:
            return False
        if isinstance(objects[-1], (bytes, float, int)) or _references_to_last(objects) > _UNSHARED:
            objects.pop()
        else:
            _split_last(objects)
    return True


def _split_last(objects: list[Any]) -> None:
    last = objects[-1]
    if type(last) is list and len(last) > PIECE:
        objects.extend(last[-PIECE:])
        del last[-PIECE:]
    elif type(last) is dict and len(last) > PIECE:
        for _ in range(PIECE):
            objects.extend(last.popitem())
    else:
        objects.extend(get_referents(objects.pop()))
