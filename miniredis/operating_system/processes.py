"""Starts, watches and ends other processes.  Windows cannot fork."""

from __future__ import annotations

import errno
import os
import re
import signal
import stat
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NoReturn

from miniredis.operating_system.signals import KILL_SIGNAL, signal_at_end_of_parent

if TYPE_CHECKING:
    from subprocess import Popen

if sys.platform == "win32":
    from miniredis.operating_system import win32

#: Added to the niceness of a forked child, so that clients are served first when all processors are busy.
CHILD_NICENESS: Final = 5
#: cmd.exe reads these in the arguments of a batch file as syntax, whatever the quoting.
BATCH_SYNTAX: Final = re.compile(r'[&|<>^%!"\r\n]')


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


def around_forks(before: Callable[[], object], after: Callable[[], object]) -> None:
    """Call these functions at each fork from now on, `after` in both processes."""
    if sys.platform != "win32":
        os.register_at_fork(before=before, after_in_parent=after, after_in_child=after)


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


def start_dependent(arguments: Sequence[str]) -> Popen[bytes]:
    """Start a process that calls `stop_with_parent`.  Its standard input is a pipe that ends when this process does."""
    import subprocess

    return subprocess.Popen(arguments, stdin=subprocess.PIPE)


def stop_dependent(process: Popen[bytes]) -> None:
    """Send SIGTERM.  Windows cannot, but the process takes the end of its standard input for it."""
    if sys.platform == "win32":
        assert process.stdin is not None
        process.stdin.close()
    else:
        process.terminate()


def take_standard_input() -> int:
    """Move the standard input to a new descriptor, on which a thread can wait.  Raises `OSError`.

    On Windows, a read that waits on descriptor 0 blocks the loading of libraries that examine it, such as numpy's.
    """
    taken = os.dup(0)
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, 0)
    os.close(null)
    return taken


def stop_with_parent() -> None:
    """Get SIGTERM when the parent ends, in whatever way.  For a process from `start_dependent`."""
    if signal_at_end_of_parent(signal.SIGTERM):
        return
    if not stat.S_ISFIFO(os.fstat(0).st_mode):  # after DEBUG RESTART
        return
    pipe = take_standard_input()

    def wait() -> None:
        with suppress(OSError):
            os.read(pipe, 1)
        signal.raise_signal(signal.SIGTERM)

    threading.Thread(target=wait, name="miniredis parent", daemon=True).start()


def start_script(arguments: Sequence[bytes]) -> Popen[bytes]:
    """Start a user's program with arguments that may come from the network.  Raises `OSError`."""
    import subprocess

    if sys.platform == "win32":
        words = [word.decode("utf-8", "replace") for word in arguments]
        suffix = os.path.splitext(os.path.abspath(words[0]))[1].lower()
        if suffix in (".bat", ".cmd") and any(map(BATCH_SYNTAX.search, words[1:])):
            raise OSError(errno.EINVAL, "cmd.exe would run parts of the arguments as commands")
        return subprocess.Popen([sys.executable, *words] if suffix == ".py" else words, stdin=subprocess.DEVNULL)
    return subprocess.Popen(arguments, stdin=subprocess.DEVNULL)


def daemonize() -> int:
    """Continue in a background process with a session of its own.  Raises `OSError`.

    Returns a pipe.  The first process exits with status 0 when it reads "0" from it, else with 1.  Standard error stays
    open, for the reason of a failure.
    """
    reading, writing = os.pipe()
    if fork() != 0:
        os.close(writing)
        os._exit(0 if os.read(reading, 1) == b"0" else 1)
    os.close(reading)
    if sys.platform != "win32":
        os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in range(2):
        os.dup2(null, descriptor)
    if null > 2:
        os.close(null)
    return writing


def set_title(title: str) -> None:
    """Replace the command line that other processes see, and with it /proc/PID/environ.  Windows cannot do that."""
    if sys.platform != "win32":
        import setproctitle  # not for applications: on macOS the import has effects on their forks

        name = setproctitle.getthreadtitle()
        setproctitle.setproctitle(title.encode("utf-8", "backslashreplace").decode())
        setproctitle.setthreadtitle(name)  # killall and top go by this name


def replace_process(arguments: list[str]) -> NoReturn:
    """Run this program instead of the present one.  On Windows it gets a new process ID."""
    if sys.platform == "win32":
        import subprocess  # `os.execv` would split arguments at their blanks

        subprocess.Popen(arguments, stdout=1, stderr=2)
        os._exit(0)
    os.execv(arguments[0], arguments)
