"""Threads, locks, queues, sleeps and sockets that stay real, whatever gevent, eventlet or a mock patches, even later.

Those libraries replace names in modules such as `socket`.  The modules here are private copies, which they do not see.
`threading` is left out on purpose: a tracer wraps its threads, and they run the hooks of `threading.settrace`.
"""

from __future__ import annotations

import selectors
import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from miniredis import real_time
from miniredis.operating_system.sockets import new_selector

__all__ = ["await_input", "clock", "os", "queue", "socket", "thread"]

if TYPE_CHECKING:
    import _thread as thread
    import os
    import queue
    import socket
    import time as clock
else:
    clock = real_time.clock
    thread, socket = real_time.untouched("_thread"), real_time.untouched("socket")
    #: Only `SimpleQueue`, which is in C.
    queue = real_time.untouched("_queue")
    #: Only the system calls.  Patches go to the module `os`, which imports them from this one.
    os = __import__("nt" if sys.platform == "win32" else "posix")
_select: Final = real_time.untouched("select")


def await_input(descriptors: Iterable[int], timeout_s: float) -> bool:
    """Wait until a descriptor has data or has ended; False if the time has passed.  Raises `OSError` and ValueError."""
    if not hasattr(_select, "poll"):  # Windows, and some builds for macOS
        with new_selector() as selector:
            for descriptor in descriptors:
                selector.register(descriptor, selectors.EVENT_READ)
            return bool(selector.select(timeout_s))
    watching = _select.poll()
    for descriptor in descriptors:
        watching.register(descriptor, _select.POLLIN)
    return bool(watching.poll(timeout_s * 1000))
