"""When a server must refuse writes.  The disk and the connections tell, not the server's own gates."""

import os
from contextlib import suppress
from pathlib import Path

from simulation.world import Cause

#: A server learns within this time of a sync that has failed in a thread, and of the loss of its last replica.
NOTICE_S = 0.01
ALONE_S = 0.5


class Duties:
    def __init__(self, machine) -> None:
        self._machine, self._world, self._engine = machine, machine.world, machine.engine
        #: The log and its file, if the last write of commands to it has failed; and those whose sync has failed.
        self._unwritten: tuple | None = None
        self._unsynced: list[tuple] = []
        #: When it last had a replica, was one, or needed none.
        self._accompanied_s = self._world.now

    def _log(self):
        return self._engine.replying.log_buffer

    def note_failure(self, kind: str, path: str, data: bytes) -> None:
        """A failed write of only a checksum or a time loses no command; all keys of clients have a tag."""
        log = self._log()
        if log is None or not self._machine.is_ready or not path.endswith(".incr.aof"):
            return
        if kind == "write" and b"{" in data and path == os.path.abspath(log.path):
            self._unwritten = log, log.path
        elif kind == "sync" and os.path.dirname(path) == os.path.dirname(os.path.abspath(log.path)):
            with suppress(FileNotFoundError):  # a deleted file needs no sync, and a later one may get its name
                self._machine.process.callLater(NOTICE_S, self._unsynced.append, (log, Path(path), os.stat(path)))

    def note_write(self, path: str) -> None:
        if self._unwritten is not None and path.endswith(os.path.basename(self._unwritten[1])):
            self._unwritten = None

    def watch(self) -> None:
        """Call this after each turn."""
        engine = self._engine
        needs_replica = "min-replicas-to-write" in self._machine.site.settings and not engine.role.is_replica
        if not needs_replica or any(each.is_replica for each in engine.clients.sessions.values()):
            self._accompanied_s = self._world.now

    def reason_to_refuse(self) -> str:
        log, config = self._log(), self._engine.config
        if log is not None and self._unwritten == (log, log.path):
            return "its log cannot be written"
        if any(each is log and _is_listed(path, status) for each, path, status in self._unsynced):
            return "a sync of its log has failed, and no rewrite has replaced that file"
        has_save_points = config.save_points() and not config.int("hot-memory") and not config.int("maxdisk")
        has_failed = not self._machine.service.persistence.persistence.snapshots.last_ok
        if has_failed and has_save_points and config.flag("stop-writes-on-bgsave-error"):
            return "its last snapshot has failed"
        is_alone = self._world.now > self._accompanied_s + ALONE_S and not self._machine.had([Cause.STALL])
        return "it has no replica" * is_alone


def _is_listed(path: Path, status: os.stat_result) -> bool:
    with suppress(FileNotFoundError):
        lines = [line for each in path.parent.glob("*.manifest") for line in each.read_text().splitlines()]
        return os.path.samestat(path.stat(), status) and any(path.name in each and " type i" in each for each in lines)
    return False
