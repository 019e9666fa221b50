"""Writes log lines to a file, standard output or syslog, from the configured level on.

The observer must not print or raise: Twisted would send that back to it as a new event.  Each line is written at once
and without a buffer.  If the disk is full, lines are lost, but the server continues and lists the problem.
"""

import os
import time
from collections.abc import Callable
from typing import Final

from twisted.logger import ILogObserver, LogEvent
from twisted.python.components import Componentized
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.app.log_lines import FORMATS, LEVELS, event_failure, event_text, redis_level, timestamp
from miniredis.config.config import Config

#: The severities of syslog (RFC 5424).
_PRIORITIES: Final = {"debug": 7, "verbose": 6, "notice": 5, "warning": 4}
STANDARD_OUTPUT: Final = 1


class LogFile:
    """Appends lines to a file descriptor; opens a path again if its file was renamed or deleted."""

    def __init__(self, path: str = "") -> None:
        """Raises `OSError` if `path` cannot be opened; an empty path is standard output."""
        self.path = os.path.abspath(path) if path else ""
        self._descriptor = self._open()
        #: Whether a file that was deleted is created again.
        self.is_made_again = True
        #: The system's reasons if the last line was lost, and if the path could not be opened again.
        self.write_failure = ""
        self.open_failure = ""

    def _open(self) -> int:
        if not self.path:
            return STANDARD_OUTPUT
        return operating_system.open_file(self.path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    def write(self, data: bytes) -> None:
        """Append `data`; errors of the system are only noted."""
        if self._was_moved() and (self.is_made_again or not self._was_deleted()):
            self.reopen()
        try:
            while data:
                data = data[operating_system.write_text(self._descriptor, data) :]
        except OSError as problem:
            self.write_failure = problem.strerror or str(problem)
        else:
            self.write_failure = ""

    def _was_moved(self) -> bool:
        """Whether the path no longer names the open file: logrotate renames it and need not send a signal."""
        return bool(self.path) and self._descriptor >= 0 and not operating_system.is_at(self._descriptor, self.path)

    def _was_deleted(self) -> bool:
        return os.fstat(self._descriptor).st_nlink == 0 and not os.path.exists(self.path)

    def reopen(self) -> None:
        """Open the path again after its file was renamed; if that fails, keep writing to the old file."""
        try:
            descriptor = self._open()
            self.close()
        except OSError as problem:
            self.open_failure = problem.strerror or str(problem)
        else:
            self._descriptor, self.open_failure = descriptor, ""

    def close(self) -> None:
        """Close the file; later writes are ignored."""
        if self.path and self._descriptor >= 0:
            os.close(self._descriptor)
        self._descriptor = -1

    def is_journal(self) -> bool:
        """Whether systemd's journal reads the output: then JOURNAL_STREAM names this descriptor's file."""
        try:
            status = os.fstat(self._descriptor)
        except OSError:
            return False
        return os.environ.get("JOURNAL_STREAM") == f"{status.st_dev}:{status.st_ino}"


@implementer(ILogObserver)
class ServerLog:
    """The log observer of a server.  `role` returns M, S or X, or C in a child process that writes a snapshot."""

    def __init__(self, config: Config, file: LogFile, role: Callable[[], str]) -> None:
        self._config = config
        self._file = file
        self._role = role
        #: Gets the exceptions that Twisted has caught, such as those of timers and Deferreds.
        self.on_unhandled: Callable[[BaseException | None], None] = lambda defect: None
        self._least = 0
        self._format = "text"
        self._timestamp_format = "legacy"
        self._to_syslog = config.flag("syslog-enabled")
        # The journal reads the priority of a line from its prefix, such as `<4>`.
        self._to_journal = file.is_journal()
        if self._to_syslog:
            operating_system.open_system_log(config.string("syslog-ident"), config.string("syslog-facility"))
        config.follow(["loglevel", "log-format", "log-timestamp-format"], self._read_config)

    def serve(self, application: object) -> None:
        """Become the log observer of twistd's application, which needs one before any service starts."""
        if isinstance(application, Componentized):
            application.setComponent(ILogObserver, self)

    def _read_config(self) -> None:
        self._least = LEVELS.index(self._config.string("loglevel"))
        self._format = self._config.string("log-format")
        self._timestamp_format = self._config.string("log-timestamp-format")

    def __call__(self, event: LogEvent) -> None:
        try:
            level = redis_level(event)
            if LEVELS.index(level) >= self._least:
                self._write(event, level)
        except Exception as problem:
            # This error cannot be logged as an event, because the observer itself failed: write its type to the log
            # directly.
            self._file.write(f"{os.getpid()}: an event could not be logged: {type(problem).__name__}\n".encode())
        finally:
            if "redis_level" not in event and isinstance(failure := event.get("log_failure"), Failure):
                self.on_unhandled(failure.value)

    def _write(self, event: LogEvent, level: str) -> None:
        shown_time = timestamp(event.get("log_time", time.time()), self._timestamp_format)
        text = FORMATS[self._format](event, level, os.getpid(), self._role(), shown_time)
        if self._to_journal:
            text = "".join(f"<{_PRIORITIES[level]}>{line}\n" for line in text.splitlines())
        self._file.write(text.encode("utf-8", "backslashreplace"))
        if self._to_syslog:
            for line in (event_text(event) + "\n" + event_failure(event)).split("\n"):
                if line:
                    operating_system.write_system_log(_PRIORITIES[level], line.replace("\0", "\\x00"))

    def failure(self) -> str:
        """Why the last line did not reach the log; empty if it did."""
        return self._file.write_failure or self._file.open_failure

    def leave_deleted(self) -> None:
        """Do not create the log file again if it is deleted."""
        self._file.is_made_again = False

    def reopen(self) -> None:
        """Open the log file again, for log rotation."""
        self._file.reopen()

    def close(self) -> None:
        """Close the log file; later events are not written."""
        self._file.close()
