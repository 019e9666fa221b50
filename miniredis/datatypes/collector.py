"""Excludes containers of plain data from Python's garbage collection.

The collector examines every list and array that it tracks, so a million small lists would stop the server for a tenth
of a second.  A list of byte strings or numbers cannot be part of a reference cycle: it is freed without the collector.
"""

from collections.abc import Callable
from typing import Final

from miniredis.native import from_native


def untrack_in_python(container: object) -> None:
    """Exclude a list or an array from garbage collection.  Only the C version can, so this does nothing."""


#: For containers whose items never refer to other objects that can refer back.
untrack: Final[Callable[[object], None]] = from_native("records", "untrack", untrack_in_python)
