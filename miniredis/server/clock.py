"""The clock that times commands.  In C (native/server/clock.c), a reading reuses the object of the one before."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis import real_time
from miniredis.native import from_native

_IN_PYTHON: Final = real_time.clock.monotonic_ns
#: Where the monotonic clock of the system is too coarse, `real_time` has put another in its place.
_IS_REPLACED: Final = _IN_PYTHON is real_time.clock.perf_counter_ns

monotonic_ns: Final[Callable[[], int]] = (
    _IN_PYTHON if _IS_REPLACED else from_native("clock", "monotonic_ns", _IN_PYTHON)
)
