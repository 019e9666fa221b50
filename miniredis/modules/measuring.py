"""Counts the memory of a value whose type comes from a user's module.

The keyspace measures a value after it was used, but the `memory` of such a type may visit all elements; the default
does.  A slow one is therefore asked only after so many uses that each bears a small share of its time.  In between, the
last result counts.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.datatypes.value import Value
from miniredis.modules.values import ModuleValue

#: The average time that measuring may add to a use.
SHARE_NS: Final = 20_000


def counted_memory(now_ns: Callable[[], int], value: Value) -> int:
    assert isinstance(value, ModuleValue)
    if value.unmeasured_uses > 0:
        value.unmeasured_uses -= 1
        return value.accounted
    began_ns = now_ns()
    value.keep_measuring()
    value.accounted = value.memory()
    shares = (now_ns() - began_ns) // SHARE_NS
    # One slow call may be due to a pause of the process, so the faster of the last two decides.
    value.unmeasured_uses = min(shares, value.measuring_shares)
    value.measuring_shares = shares
    return value.accounted
