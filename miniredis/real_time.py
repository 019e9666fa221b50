"""The clocks of the system, also while a test has replaced those of the module `time`.

freezegun puts functions of its own wherever it finds those of `time`, in every module; gevent and eventlet replace
`sleep`.  So `clock` is a copy of the module that nobody else has: `clock.monotonic_ns()`.
"""

from __future__ import annotations

import importlib
import sys
from importlib.machinery import SourceFileLoader, SourcelessFileLoader
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from typing import TYPE_CHECKING, Any

__all__ = ["CLOCK_THREAD", "clock", "steady_wall_ns", "untouched"]

#: The name of the thread that notices steps of the wall clock (app/steady_reactor.py).
CLOCK_THREAD = "miniredis clock"


def untouched(name: str) -> Any:
    """A copy of a module as it was before anybody replaced something in it."""
    present = importlib.import_module(name)
    found = find_spec(name)
    loader: Any = found and found.loader
    if found is None or loader is None:
        return present
    if not isinstance(loader, SourceFileLoader | SourcelessFileLoader):  # such as a module in C
        loader.exec_module(copy := module_from_spec(found))
        return copy
    # Its code may look for itself in `sys.modules`.  Under the usual name, other threads would import the copy.
    renamed: Any = spec_from_file_location(f"{name}_{id(found)}", found.origin)
    copy = sys.modules[renamed.name] = module_from_spec(renamed)
    try:
        renamed.loader.exec_module(copy)
    finally:
        del sys.modules[renamed.name]
    return copy


if TYPE_CHECKING:
    import time as clock
else:
    clock = untouched("time")
#: time-machine changes the C functions themselves, for every copy, but leaves those that never step back.
_WALL_FROM_NS: int = clock.time_ns() - clock.monotonic_ns()


def steady_wall_ns() -> int:
    """Unix time, which nobody can step after this module was imported."""
    return clock.monotonic_ns() + _WALL_FROM_NS
