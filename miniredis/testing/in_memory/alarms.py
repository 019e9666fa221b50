"""Keeps the time limits of jobs and tests from interrupting a server in memory.

They raise an exception in the handler of SIGALRM.  A server behind a socket never notices that.  One in memory runs in
the same thread, and would take the exception for a defect of its own: it would swallow it, or stop.
"""

from collections.abc import Callable
from functools import wraps
from typing import Final

from miniredis.operating_system import alarm_in_s, has_alarm_callback, hold_back_alarm

#: A later alarm is not held back, so that it can end a script that never returns.
NEAR_S: Final = 1.0


def uninterrupted[**Arguments, Result](work: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """For a function that runs the engine and does not wait: a near alarm takes effect when it has returned."""

    @wraps(work)
    def run(*args: Arguments.args, **options: Arguments.kwargs) -> Result:
        let_through = hold_back_alarm() if has_alarm_callback() and 0 < alarm_in_s() <= NEAR_S else None
        try:
            return work(*args, **options)
        finally:
            if let_through is not None:
                let_through()

    return run
