"""Tells the command that put a server into the background whether the server has started.

That command is twistd without -n, or the server's own program with `daemonize yes`.  It reads a pipe: "0" means
success, anything else failure.  twistd keeps the other end of that pipe open too, so it would wait for ever for a
server that exits without a word.  Until the outcome is known, standard error stays with the user's terminal.
"""

import atexit
import os
from collections.abc import MutableMapping
from contextlib import suppress
from typing import Any, Final

from twisted.logger import ILogObserver, LogEvent, globalLogPublisher
from zope.interface import implementer

from miniredis import operating_system
from miniredis.app.log_lines import event_failure, event_text, redis_level

STANDARD_ERROR: Final = 2
#: A server that still loads its data after this time counts as started: service managers limit how long they wait.
LONGEST_WAIT_S: Final = 5.0


@implementer(ILogObserver)
class Launcher:
    """The command that started this server.  While it has no pipe, nobody waits for a report."""

    def __init__(self) -> None:
        self._pipe: int | None = None
        self._warnings: list[str] = []
        #: A pid file that the command wrote for the server.
        self._pid_path = ""

    def wait_through(self, pipe: int | None) -> None:
        """The server is in the background now, and the command reads this pipe."""
        self._pipe = pipe

    def begin(self) -> None:
        """Call this first in the server's own process; from then on any exit counts as a failed start."""
        if self._pipe is not None or self._pid_path:
            atexit.register(self.report_exit)
        if self._pipe is not None:
            globalLogPublisher.addObserver(self)

    def limit_wait(self, reactor: Any) -> None:
        if self._pipe is not None:
            reactor.callWhenRunning(reactor.callLater, LONGEST_WAIT_S, self.report_start)

    def __call__(self, event: LogEvent) -> None:
        if redis_level(event) == "warning":
            self._warnings += filter(None, [event_text(event), event_failure(event)])

    def report_start(self) -> None:
        self._report(b"0", [])

    def report_exit(self) -> None:
        """Remove the pid file.  If the start was not reported, show the warnings so far: they name the reason."""
        with suppress(OSError), open(self._pid_path, "rb") as file:
            if file.read() == b"%d" % os.getpid():  # else it is that of a later server
                os.unlink(self._pid_path)
        self._report(b"1 miniredis did not start", self._warnings)

    def _report(self, status: bytes, lines: list[str]) -> None:
        pipe, self._pipe = self._pipe, None
        if pipe is None:
            return
        globalLogPublisher.removeObserver(self)
        with suppress(OSError):  # the terminal may be gone
            os.write(STANDARD_ERROR, "".join(f"{line}\n" for line in lines).encode("utf-8", "backslashreplace"))
        null = operating_system.open_file(os.devnull, os.O_RDWR)
        os.dup2(null, STANDARD_ERROR)
        os.close(null)
        with suppress(OSError):
            os.write(pipe, status)
        os.close(pipe)


class Twistd(Launcher):
    """twistd, whose `options` hold its pipe and the path of its pid file."""

    def __init__(self, options: MutableMapping[str, Any]) -> None:
        super().__init__()
        self._options = options
        # twistd closes the standard streams before it calls any service.
        self._terminal = None if stays_in_foreground(options) else os.dup(STANDARD_ERROR)

    def begin(self) -> None:
        if self._terminal is not None:
            os.dup2(self._terminal, STANDARD_ERROR)
            os.close(self._terminal)
        # If it kept the pipe, twistd would report success before the data is loaded.
        self.wait_through(self._options.pop("statusPipe", None))
        self._pid_path = self._options.get("pidfile") or ""
        super().begin()


def stays_in_foreground(twistd: MutableMapping[str, Any]) -> bool:
    """Whether twistd has -n or --debug, or runs on Windows, where it has no such option."""
    return bool(twistd.get("nodaemon", True) or twistd.get("debug"))
