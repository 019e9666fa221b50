"""A file operation that runs in a thread, followed by a function in the server's thread.

If the server cannot wait for the thread, it calls `complete`: that runs the operation at once if it has not started, or
waits for it if it has.  The thread then has nothing left to do.
"""

import errno
from collections.abc import Callable
from threading import Lock


class FileStep:
    """Runs `work` once, then `follow` once, with the OSError that `work` raised or None."""

    def __init__(self, work: Callable[[], None], follow: Callable[[OSError | None], None]) -> None:
        self._work: Callable[[], None] = work
        self._follow: Callable[[OSError | None], None] | None = follow
        self._lock: Lock = Lock()
        self._has_run: bool = False
        self._problem: OSError | None = None

    def run(self) -> None:
        """Run `work` unless it has run already; may be called in any thread."""
        with self._lock:
            if self._has_run:
                return
            self._has_run = True
            try:
                self._work()
            except OSError as problem:
                self._problem = problem
            except Exception as defect:  # such as a MemoryError, which must not pass for success
                self._problem = OSError(errno.EIO, repr(defect))

    def follow(self) -> None:
        """Call `follow` unless it was called already; in the server's thread, after `run`."""
        # It often refers to this step.  Such a cycle would keep the data of `work` until the garbage collector runs.
        follow, self._follow = self._follow, None
        if follow is not None:
            follow(self._problem)

    def complete(self) -> None:
        """Do at once what is left to do; in the server's thread."""
        self.run()
        self.follow()
