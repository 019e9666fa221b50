"""Counts the memory of the values whose type comes from a user's module.

The keyspace measures a value after it was used, but the `memory` of such a type may visit all elements; the default
does.  A slow one is therefore asked only after so many uses that each bears a small share of its time.  In between, the
last result counts.  It is kept beside the value, whose attributes belong to the module.
"""

import gc
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from types import FunctionType, ModuleType
from typing import Final

from miniredis.datatypes.value import Value

#: The average time that measuring may add to a use.
SHARE_NS: Final = 20_000
#: The search for a reference cycle in a value: its interval in uses, and its limit of objects.  The interval is a
#: prime, so that it follows no pattern of commands.
SEARCHED_EVERY: Final = 251
SEARCHED_OBJECTS: Final = 300


@dataclass(slots=True)
class Measurement:
    """The last result of a slow `memory`, the time that it took, and how many uses pass before the next call."""

    size: int = 0
    shares: int = 0
    skipped_uses: int = 0


class Measure:
    """Measures the values of one type."""

    def __init__(self, now_ns: Callable[[], int]) -> None:
        self._now_ns = now_ns
        self._slow: dict[int, Measurement] = {}  # by the `id` of a living value
        self._uses = 0
        #: Whether a value had a reference cycle: app/reclaiming/cycles.py must free such values.
        self.has_cycles = False

    def __call__(self, value: Value) -> int:
        self._uses += 1
        if not self.has_cycles and (self._uses % SEARCHED_EVERY == 0 or self._uses.bit_count() == 1):
            self.has_cycles = has_cycle(value)
        last = self._slow.get(id(value)) or getattr(value, "_miniredis_measurement", None)
        if last is not None and last.skipped_uses > 0:
            last.skipped_uses -= 1
            return last.size
        began_ns = self._now_ns()
        value.keep_measuring()
        size = value.memory()
        shares = (self._now_ns() - began_ns) // SHARE_NS
        if last is not None or shares > 0:
            last = last or self._new_measurement(value)
            # One slow call may be due to a pause of the process, so the faster of the last two decides.
            last.size, last.shares, last.skipped_uses = size, shares, min(shares, last.shares)
        return size

    def _new_measurement(self, value: Value) -> Measurement:
        measurement = Measurement()
        if type(value).__weakrefoffset__:
            weakref.finalize(value, self._slow.pop, id(value)).atexit = False
            self._slow[id(value)] = measurement
        else:
            object.__setattr__(value, "_miniredis_measurement", measurement)
        return measurement


def has_cycle(value: object) -> bool:
    """Whether one of the first objects that are reached from `value`, depth first, refers to one on the way to it."""
    is_on_way: dict[int, bool] = {}
    waiting = [(value, False)]
    while waiting and len(is_on_way) < SEARCHED_OBJECTS:
        part, is_left = waiting.pop()
        if is_left:
            is_on_way[id(part)] = False
        elif id(part) not in is_on_way and not isinstance(part, type | ModuleType | Enum):
            is_on_way[id(part)] = True
            referents = [part.__closure__] if isinstance(part, FunctionType) else gc.get_referents(part)
            inner = list(filter(gc.is_tracked, referents[:SEARCHED_OBJECTS]))
            if any(is_on_way.get(id(each)) for each in inner):
                return True
            waiting += [(part, True), *((each, False) for each in inner)]
    return False
