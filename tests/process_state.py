"""What all tests of a process share: signal handlers, limits and the like, which no test may leave changed.

A test that leaves SIGPIPE with its default action, for example, ends the process in a later test that writes to a
closed connection.
"""

import gc
import os
import signal
import sys
from _signal import getsignal  # without the conversion to an enum, which would take longer than many tests
from contextlib import suppress

if sys.platform == "win32":
    HANDLED = sorted(signal.valid_signals())
    LIMITS = {}
else:
    import resource

    #: SIGALRM belongs to the plugin that ends tests which take too long.
    HANDLED = sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGALRM})
    LIMITS = {
        "limit of open files": resource.RLIMIT_NOFILE,
        "limit of memory": resource.RLIMIT_AS,
        "limit of file sizes": resource.RLIMIT_FSIZE,
    }
HANDLERS = {f"handler of signal {int(number)}": number for number in HANDLED}


def read() -> dict[str, object]:
    """The state by name."""
    state: dict[str, object] = {name: getsignal(number) for name, number in HANDLERS.items()}
    state.update({name: resource.getrlimit(limit) for name, limit in LIMITS.items()})
    state["working folder"] = os.getcwd()
    state["garbage collection"] = gc.isenabled()
    return state


def restore(state: dict[str, object]) -> list[str]:
    """Undo every change since `state` was read; return the names of what had changed."""
    now = read()
    changed = [name for name in state if state[name] != now[name]]
    for name in changed:
        was = state[name]
        if name in LIMITS:
            with suppress(ValueError, OSError):
                resource.setrlimit(LIMITS[name], was)  # type: ignore[arg-type]
        elif name == "working folder":
            os.chdir(str(was))
        elif name == "garbage collection":
            gc.enable() if was else gc.disable()
        elif was is not None:
            signal.signal(int(name.rsplit(" ", 1)[1]), was)  # type: ignore[arg-type]
    return changed
