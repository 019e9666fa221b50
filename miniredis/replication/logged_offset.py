"""The replication offset in the append-only file.

Failovers rank replicas by their offsets.  If a restart set the offset back to 0, a replica that has missed the restart
would beat those that have later writes.  So the log has annotations of the offset, and the loader adds the bytes after
the last one.  That is exact after a regular stop.  After a crash it lacks the pings and messages since the last write,
because an idle server leaves its disk alone.  After a start with older files the offset is lower, and rightly so.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.replying import Replying
from miniredis.formats.aof import offset_line

#: The least growth of the offset between two annotations, since each may cost a sync.
STEP_BYTES: Final = 256


class LoggedOffset:
    """Writes the offset to the log, and counts on from the loaded one while there is no stream."""

    def __init__(self, replying: Replying) -> None:
        self._replying: Replying = replying
        #: The offset at the start; 0 if it is unknown, or if a stream has begun since.
        self.loaded: int = 0
        #: The log that has the last annotation, the offset in that, and the log's count of bytes after it.
        self._log: LogBuffer | None = None
        self._written: int = 0
        self._appended: int = 0

    def estimate(self) -> int:
        """The offset that a stream would have now, had it run since the start; 0 if that is unknown."""
        log = self._replying.log_buffer
        return self.loaded + log.appended - log.annotated if self.loaded and log is not None else self.loaded

    def write(self, offset: int, *, is_exact: bool) -> None:
        """Annotate the log if it has grown.  `is_exact`: annotate any change, as at a stop or for other data."""
        log = self._replying.log_buffer
        if log is None or (log is self._log and offset == self._written):
            return
        has_grown = log.appended > self._appended and offset > self._written + STEP_BYTES
        if has_grown or is_exact or log is not self._log or offset < self._written:
            log.annotate(offset_line(offset))
            self._log, self._written, self._appended = log, offset, log.appended
