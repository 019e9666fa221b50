"""The clock that times commands.  In C (native/server/clock.c), a reading reuses the object of the one before."""

from collections.abc import Callable
from typing import Final

from miniredis import real_time
from miniredis.native import from_native

monotonic_ns: Final[Callable[[], int]] = from_native("clock", "monotonic_ns", real_time.clock.monotonic_ns)
