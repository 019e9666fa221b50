"""Calls a function at a chosen step of `miniredis.open`, in whatever thread takes that step.

Python handles a signal when a function begins, and when one in C has returned.  So the steps are the calls of the
functions in `miniredis/embedded`, and the returns from system calls.  A step that a loop repeats counts once.
"""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from random import Random
from types import FrameType

import miniredis
from embedded.processes import pass_on_thread_hooks

PACKAGE = os.path.dirname(miniredis.__file__)
EMBEDDED = os.path.join(PACKAGE, "embedded")
SYSTEM_CALLS = {
    *("open", "close", "flock", "fcntl", "unlink", "replace", "rename", "mkdir", "symlink", "link", "fsync"),
    *("pipe", "posix_spawn", "waitpid", "read", "connect", "bind", "send", "sendall", "recv", "shutdown"),
    *("acquire", "release", "__exit__"),
}


class Steps:
    """`pauses` is the share of the steps at which a thread lets the others run."""

    def __init__(self, random: Random, pauses: float) -> None:
        self._random, self._pauses = random, pauses
        self._seen: set[object] = set()
        self._number = 0
        self._fault: list[Callable[[], None]] = []
        self._is_interruptible = False
        signal.signal(signal.SIGINT, self._on_signal)
        threading.setprofile(self._step)
        pass_on_thread_hooks()

    def arm(self, number: int, fault: Callable[[], None]) -> None:
        """For the main thread."""
        self._seen, self._number, self._fault, self._is_interruptible = set(), number, [fault], True
        sys.setprofile(self._step)  # an exception has turned it off

    def disarm(self) -> bool:
        """Return whether the fault has happened."""
        self._is_interruptible = False
        fault, self._fault = self._fault, []
        return not fault

    def interrupt(self) -> None:
        if threading.get_ident() == threading.main_thread().ident:
            raise KeyboardInterrupt
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        time.sleep(0.002)  # so the main thread mostly goes on before this one

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        """Outside of miniredis the actor would lose what `open` has returned."""
        while self._is_interruptible and frame is not None:
            if frame.f_code.co_filename.startswith(EMBEDDED):
                raise KeyboardInterrupt
            frame = frame.f_back

    def _step(self, frame: FrameType, event: str, called: object) -> None:
        file = frame.f_code.co_filename
        if event == "call":
            if not file.startswith(EMBEDDED):
                return
        elif event != "c_return" or called.__name__ not in SYSTEM_CALLS or not file.startswith(PACKAGE):
            return
        if self._random.random() < self._pauses:
            time.sleep(self._random.random() / 200)
        caller = frame.f_back or frame
        self._seen.add((frame.f_code, frame.f_lasti, caller.f_code, caller.f_lasti))
        if len(self._seen) > self._number:
            try:
                fault = self._fault.pop()
            except IndexError:
                return
            fault()
