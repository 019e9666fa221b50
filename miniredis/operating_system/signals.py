"""Signals.  Windows has only those of its console: Ctrl-C, Ctrl-Break, and the closing of the window."""

import signal
import sys
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Final

from miniredis.operating_system.c_library import c_function
from miniredis.private_names import signal_callback

if sys.platform == "win32":
    from miniredis.operating_system import win32

#: These stop a server, make it read its files again, and make it open its log again.
STOP_SIGNALS: tuple[int, ...]
RELOAD_SIGNALS: tuple[int, ...]
REOPEN_SIGNALS: tuple[int, ...]
#: All that a server or its reactor handles.
SERVER_SIGNALS: tuple[int, ...]
#: With this one `os.kill` ends a process at once.
KILL_SIGNAL: int

if sys.platform == "win32":
    STOP_SIGNALS = SERVER_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGBREAK)
    RELOAD_SIGNALS = REOPEN_SIGNALS = ()
    KILL_SIGNAL = signal.SIGTERM
else:
    STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
    RELOAD_SIGNALS = (signal.SIGHUP,)
    REOPEN_SIGNALS = (signal.SIGUSR1,)
    SERVER_SIGNALS = (*STOP_SIGNALS, *RELOAD_SIGNALS, *REOPEN_SIGNALS, signal.SIGCHLD)
    KILL_SIGNAL = signal.SIGKILL

_prctl: Final = c_function("prctl")
#: From Linux's prctl.h.
PR_SET_PDEATHSIG: Final = 1


def take_signals(numbers: Iterable[int], call: Callable[[int, FrameType | None], object]) -> None:
    """Install a handler for these signals.  On Windows the closing of the console then counts as SIGTERM."""
    taken = list(numbers)
    for number in taken:
        signal.signal(number, call)
    if sys.platform == "win32":
        win32.take_console_events()
    else:
        # The program that started this process may have blocked signals, and children inherit that.
        signal.pthread_sigmask(signal.SIG_UNBLOCK, (*taken, signal.SIGCHLD))


def block_signals(numbers: Iterable[int]) -> Iterable[int]:
    """Delay these signals for the calling thread; returns the mask for `restore_signal_mask`."""
    if sys.platform == "win32":
        return ()
    return signal.pthread_sigmask(signal.SIG_BLOCK, numbers)


def restore_signal_mask(mask: Iterable[int]) -> None:
    if sys.platform != "win32":
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def end_without_traceback() -> None:
    """Let Ctrl-C end this process at once, and likewise the end of the program that reads its output (`| head`)."""
    if sys.platform != "win32":
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def signal_at_end_of_parent(number: int) -> bool:
    """Ask the kernel to send this signal when the parent process ends; False if it cannot, as only Linux can."""
    return _prctl is not None and bool(_prctl(PR_SET_PDEATHSIG, number) == 0)


def has_alarm_callback() -> bool:
    """Whether SIGALRM would run a function of Python.  It needs no system call."""
    if sys.platform == "win32":
        return False
    return callable(signal_callback(signal.SIGALRM))


def hold_back_alarm() -> Callable[[], None] | None:
    """Keep the handler of SIGALRM from running until the returned function is called; None if it cannot run here."""
    if sys.platform == "win32":
        return None
    else:
        handler, arrived = signal.getsignal(signal.SIGALRM), []
        if not callable(handler):
            return None
        try:
            signal.signal(signal.SIGALRM, lambda number, frame: arrived.append(frame))
        except ValueError:  # only the main thread runs handlers
            return None

        def let_through() -> None:
            signal.signal(signal.SIGALRM, handler)
            if arrived:
                handler(signal.SIGALRM, arrived[0])

        return let_through


def alarm_in_s() -> float:
    """The time until SIGALRM; 0 if none is due."""
    if sys.platform == "win32":
        return 0
    return signal.getitimer(signal.ITIMER_REAL)[0]
