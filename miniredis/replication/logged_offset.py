"""The replication offset in the append-only file.

Failovers rank replicas by their offsets.  If a restart set the offset back to 0, a replica that has missed the restart
would beat those that have later writes.  So the log has annotations of the offset, and the loader adds the bytes of the
commands after the last one.  That is exact after a regular stop.  After a crash it lacks the last pings and messages,
because an idle server leaves its disk alone.  After a start with older files the offset is lower, and rightly so.
"""

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.replying import Replying
from miniredis.formats.aof import offset_line


class LoggedOffset:
    """Writes the offset to the log, and counts on from the loaded one while there is no stream."""

    def __init__(self, replying: Replying) -> None:
        self._replying: Replying = replying
        #: The offset at the start; 0 if it is unknown, or if a stream has begun since.
        self.loaded: int = 0
        #: The log that has the last annotation, the offset in that, and the log's two counts of bytes after it.
        self._log: LogBuffer | None = None
        self.written: int = 0
        self._commands: int = 0
        self._annotated: int = 0

    def estimate(self) -> int:
        """The offset that a stream would have now, had it run since the start; 0 if that is unknown."""
        log = self._replying.log_buffer
        return self.loaded + log.command_bytes() if self.loaded and log is not None else self.loaded

    def write(self, offset: int, *, is_exact: bool) -> None:
        """Annotate the log if a loader would compute another offset.

        Unless `is_exact`, pings and messages alone wait for the next write.  A new file repeats the last annotation
        without the commands after it, and so needs a new one.
        """
        log = self._replying.log_buffer
        if log is None:
            return
        growth = log.command_bytes() - self._commands
        is_wrong = offset != self.written + growth and (is_exact or growth > 0 or offset < self.written)
        if is_wrong or log is not self._log or log.annotated != self._annotated:
            log.annotate(offset_line(offset))
            self._log, self.written, self._commands, self._annotated = log, offset, log.command_bytes(), log.annotated
