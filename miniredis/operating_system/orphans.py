"""Starts a program in the background that is no child of this process.

Another thread may fork at any moment, and its child then keeps a copy of each pipe.  So nothing here depends on the end
of a pipe.  That rules out `subprocess`, which waits for the end of one; it is used only on Windows, which has no fork.
"""

import os
import signal
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from miniredis.operating_system import unpatched
from miniredis.operating_system.files import descriptor_bound

if sys.platform != "win32":
    import fcntl

READ_BYTES: Final = 1 << 16
#: How often a reader checks that a silent program still runs.
CHECK_S: Final = 0.5

#: The process groups of the orphans.  These become children again if this process is the first of a container.
_groups: Final[set[int]] = set()


class Orphan:
    """A program that calls `become_orphan` first.  Raises `OSError`.  The caller calls `close`.

    It gets no signals from this process's terminal, `os.wait` does not see it, and it leaves no zombie.  If this
    process adopts orphans, the next start removes the zombie.
    """

    def __init__(self, arguments: Sequence[str], environment: Mapping[str, str]) -> None:
        self._pipe, writing = os.pipe()
        try:
            self._group = _spawn(arguments, environment, writing)
        except BaseException:
            self.close()
            raise
        finally:
            os.close(writing)

    def error_lines(self) -> Iterator[bytes]:
        """The lines of the program's standard error, until the program has closed it or has ended."""
        rest = b""
        while self._has_output() and (data := unpatched.os.read(self._pipe, READ_BYTES)):
            *lines, rest = (rest + data).split(b"\n")
            yield from lines
        yield rest

    def close(self) -> None:
        """The program goes on."""
        os.close(self._pipe)

    def _has_output(self) -> bool:
        if sys.platform != "win32":
            while not unpatched.await_input([self._pipe], CHECK_S):
                _reap_adopted()
                try:
                    os.killpg(self._group, 0)
                except OSError:
                    return unpatched.await_input([self._pipe], 0)
        return True


if sys.platform == "win32":

    def _spawn(arguments: Sequence[str], environment: Mapping[str, str], error: int) -> int:
        import subprocess  # imported here: a server does not need it

        def start(flags: int) -> subprocess.Popen[bytes]:
            return subprocess.Popen(
                arguments,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=error,
                env=environment,
                cwd=sys.base_prefix,  # Windows does not delete the current folder of a process
                creationflags=flags,
            )

        flags = subprocess.CREATE_NO_WINDOW | subprocess.CREATE_NEW_PROCESS_GROUP
        try:
            process = start(flags | subprocess.CREATE_BREAKAWAY_FROM_JOB)
        except PermissionError:  # the job of this process lets nobody leave
            process = start(flags)
        process.returncode = 0  # nobody has to wait for a process here; Popen would warn that it still runs
        return process.pid

else:

    def _spawn(arguments: Sequence[str], environment: Mapping[str, str], error: int) -> int:
        actions: list[tuple[object, ...]] = [(os.POSIX_SPAWN_OPEN, each, os.devnull, os.O_RDWR, 0) for each in (0, 1)]
        # Blocked until the program has left the terminal's session.  Not all builds of Python have `setsid=True`.
        blocked = (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGTSTP, signal.SIGTERM)
        copy = fcntl.fcntl(error, fcntl.F_DUPFD_CLOEXEC, 3)  # in a daemon it may be one of 0 to 2
        try:
            actions.append((os.POSIX_SPAWN_DUP2, copy, 2))
            spawn = unpatched.os.posix_spawn
            pid = spawn(arguments[0], [*arguments], environment, file_actions=actions, setsigmask=blocked)
        finally:
            os.close(copy)
        _groups.add(pid)
        with suppress(ChildProcessError):  # the application collects all its children itself
            unpatched.os.waitpid(pid, 0)
        _reap_adopted()
        return pid

    def _reap_adopted() -> None:
        for group in list(_groups):
            try:
                while unpatched.os.waitpid(-group, os.WNOHANG)[0]:
                    pass
            except ChildProcessError:
                _groups.discard(group)


def become_orphan() -> None:
    """Continue in a process of a new session that is no child of the one that has made the `Orphan`."""
    if sys.platform != "win32":
        with suppress(PermissionError):  # it leads a session already
            os.setsid()
        if os.fork() != 0:
            os._exit(0)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())


def close_inherited() -> None:
    """Close all but the standard descriptors, such as the listening sockets of a web server."""
    if sys.platform != "win32":
        os.closerange(3, descriptor_bound())
