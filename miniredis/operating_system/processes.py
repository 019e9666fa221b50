"""Starts, watches and ends other processes.  Windows cannot fork."""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import IO, TYPE_CHECKING, Final, NoReturn

from miniredis.operating_system.signals import KILL_SIGNAL

if TYPE_CHECKING:
    from subprocess import Popen

if sys.platform == "win32":
    from miniredis.operating_system import win32

#: Added to the niceness of a forked child, so that clients are served first when all processors are busy.
CHILD_NICENESS: Final = 5


def can_fork() -> bool:
    return hasattr(os, "fork")


def fork() -> int:
    """As `os.fork`.  Raises `OSError`, also where `can_fork` is false."""
    if sys.platform != "win32" and can_fork():
        return os.fork()
    raise OSError(errno.ENOSYS, "this system cannot fork")


def after_fork_in_child(call: Callable[[], object]) -> None:
    """Call this function in each child that is forked from now on."""
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=call)


def poll_child(pid: int) -> int | None:
    """None while a forked child runs; then its exit status, or the negative number of the signal that ended it."""
    if sys.platform == "win32":
        raise ChildProcessError(errno.ECHILD, os.strerror(errno.ECHILD))
    ended, status = os.waitpid(pid, os.WNOHANG)
    return os.waitstatus_to_exitcode(status) if ended else None


def wait_for_child(pid: int) -> int:
    """As `poll_child`, but wait for the end."""
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def yield_to_parent() -> None:
    """Lower the priority of a forked child, and make Linux kill it, not its parent, when memory runs out."""
    if sys.platform != "win32":
        with suppress(OSError):  # a sandbox may forbid this
            os.nice(CHILD_NICENESS)
        with suppress(OSError), open("/proc/self/oom_score_adj", "wb", 0) as file:
            file.write(b"1000")


def kill(pid: int) -> None:
    """End a process at once, unless it has ended."""
    try:
        os.kill(pid, KILL_SIGNAL)
    except OSError:
        if is_running(pid):
            raise


def is_running(pid: int) -> bool:
    """Whether there is a process with this ID.  On Windows `os.kill(pid, 0)` would send Ctrl-C."""
    if sys.platform == "win32":
        return win32.is_running(pid)
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:  # it belongs to another user
        pass
    return True


def start_detached(
    arguments: Sequence[str],
    *,
    output: int | IO[bytes] | None = None,
    folder: str | None = None,
    environment: Mapping[str, str] | None = None,
) -> Popen[bytes]:
    """Start a process that outlives this one and its terminal, and gets none of their signals.  Raises `OSError`.

    `output` takes its standard output and errors, which are otherwise dropped.  On Windows the python.exe of a virtual
    environment starts the real one, so the `pid` of the result need not be the one that the program sees.
    """
    import subprocess  # imported here: a server seldom needs it

    def start(flags: int) -> Popen[bytes]:
        return subprocess.Popen(
            arguments,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL if output is None else output,
            stderr=subprocess.STDOUT,
            cwd=folder,
            env=environment,
            start_new_session=True,
            creationflags=flags,
        )

    if sys.platform == "win32":
        # With DETACHED_PROCESS instead of a hidden console, that second python.exe would open a window.
        flags = subprocess.CREATE_NO_WINDOW | subprocess.CREATE_NEW_PROCESS_GROUP
        try:
            return start(flags | subprocess.CREATE_BREAKAWAY_FROM_JOB)
        except PermissionError:  # the job of this process lets nobody leave
            return start(flags)
    return start(0)


def daemonize() -> None:
    """Continue in a background process with a session of its own and without a terminal.  Raises `OSError`."""
    if fork() != 0:
        os._exit(0)
    if sys.platform != "win32":
        os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in range(3):
        os.dup2(null, descriptor)
    if null > 2:
        os.close(null)


def replace_process(arguments: list[str]) -> NoReturn:
    """Run this program instead of the present one.  On Windows it gets a new process ID."""
    if sys.platform == "win32":
        import subprocess  # `os.execv` would split arguments at their blanks

        subprocess.Popen(arguments, stdout=1, stderr=2)
        os._exit(0)
    os.execv(arguments[0], arguments)
