"""Finds functions of the C library on Linux and macOS."""

import ctypes
import sys
from functools import cache
from typing import Any


@cache  # each library object has classes of its own, which only a full garbage collection frees
def c_function(name: str) -> Any:
    """The function of this name, or None.  Look it up before any fork: a child must not load libraries."""
    if sys.platform == "win32":
        return None
    return getattr(ctypes.CDLL(None), name, None)
