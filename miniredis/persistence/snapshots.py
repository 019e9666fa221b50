"""SAVE, BGSAVE and save points: writing the RDB file in `dir`.

The new file is written under a temporary name, synced, and then renamed.  BGSAVE does that in a forked child.  `poll`,
called ten times per second, detects its end, starts scheduled snapshots and checks the save points.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis import REDIS_VERSION
from miniredis.dispatch.executor import Engine
from miniredis.formats.rdb_versions import FORMS, server_name
from miniredis.keyspace.snapshot import SnapshotWriter, snapshot_version
from miniredis.persistence.child import Child, Progress, may_fork, start_child
from miniredis.persistence.disk import Disk
from miniredis.persistence.functions import StoredFunctions

#: Number of bytes after which a growing file is synced, so that the last sync is short.
SYNC_EVERY: Final = 4 << 20
_TEMPORARY: Final = re.compile(r"temp-[0-9]+\.rdb")
#: Aux field with the state of the log when the file was written; see start_files.py.
LOG_STATE: Final = b"log-state"
RETRY_S: Final = 5  # time after a failed snapshot before a save point starts the next one


class Snapshots:
    """The RDB file of one server."""

    def __init__(self, engine: Engine, disk: Disk) -> None:
        self.engine: Engine = engine
        self.disk: Disk = disk
        self.child: Child | None = None
        self.is_scheduled: bool = False
        #: Whether another child is running: only one may write at a time.
        self.is_other_child_active: Callable[[], bool] = _never
        self.functions: StoredFunctions = StoredFunctions(engine)
        #: Called after a snapshot succeeded or failed.
        self.on_outcome: Callable[[], None] = _nothing
        self.last_save_s: int = engine.keyspace.now_ms // 1000
        self.last_ok: bool = True
        self.failures: int = 0  # since the last success
        self.last_try_s: int = 0
        self.last_duration_s: int = -1
        self.saves: int = 0
        self.last_copied_bytes: int = 0
        self._dirty_at_fork: int = 0
        #: Returns the state of the log for the next file; empty if there is no log.
        self.log_state: Callable[[], bytes] = _nothing_to_say
        self._log_state: bytes = b""
        #: False while the data is not that of any replication offset, as within a transaction.
        self._has_offset: bool = True
        #: Identities of files that were loaded or written here; others must not be overwritten without a copy.
        self._known: set[tuple[int, int, int, int]] = set()
        self._path_at_fork: str = ""
        #: Children that write copies of data before it is replaced, with the paths of the copies.
        self._copies: list[tuple[Child, str]] = []

    # -- files

    def path(self) -> str:
        config = self.engine.config
        return os.path.join(config.string("dir"), config.string("dbfilename"))

    def temporary_path(self, process_id: int) -> str:
        return os.path.join(os.path.dirname(self.path()), f"temp-{process_id}.rdb")

    def aux(self, is_log_base: bool) -> list[tuple[bytes, bytes]]:
        """Aux fields that describe the origin of the file."""
        replication = self.engine.replication if self._has_offset else None
        return [
            (b"redis-ver", REDIS_VERSION.encode()),
            (b"redis-bits", b"64"),
            (b"ctime", b"%d" % (self.engine.keyspace.now_ms // 1000)),
            (b"used-mem", b"%d" % self.engine.used_memory()),
            (b"aof-base", b"%d" % is_log_base),
            *([(LOG_STATE, self._log_state)] if self._log_state and not is_log_base else []),
            # The replication offset of the data, except in the base of a log, which is not all of the data.
            *(replication.snapshot_origin() if replication is not None and not is_log_base else []),
        ]

    def write(self, path: str, is_log_base: bool, progress: Progress | None = None) -> None:
        """Write all keys to a new file and sync it.  If that raises OSError, the file is deleted."""
        config = self.engine.config
        delay_us = config.int("rdb-key-save-delay")
        piecewise = "aof-rewrite-incremental-fsync" if is_log_base else "rdb-save-incremental-fsync"
        sync_every = SYNC_EVERY if config.flag(piecewise) else 0
        wanted = FORMS[config.text("rdb-format")]
        writer = SnapshotWriter(self.engine.keyspace, config.flag("rdbcompression"), config.flag("rdbchecksum"), wanted)
        writer.begin(self.aux(is_log_base), self.functions.sources())
        disk = self.disk
        try:
            descriptor = disk.open_new(path)
            try:
                unsynced = keys = 0
                while chunk := writer.step():
                    disk.write_all(descriptor, chunk)
                    if delay_us > 0:
                        self.engine.sleep((writer.keys - keys) * delay_us / 1e6)
                        keys = writer.keys
                    if progress is not None:
                        progress.note(writer.keys)
                    unsynced += len(chunk)
                    if unsynced >= sync_every > 0:
                        disk.sync(descriptor)
                        unsynced = 0
                disk.sync(descriptor)
            finally:
                disk.close(descriptor)
        except OSError:
            with suppress(OSError):
                disk.unlink(path)
            raise

    def write_in_place(self, progress: Progress | None = None) -> None:
        """Replace the RDB file by a new one; if that fails, the old one stays."""
        path = self.path()
        folder = os.path.dirname(path)
        temporary = self.temporary_path(os.getpid())
        self.write(temporary, is_log_base=False, progress=progress)
        try:
            if self.disk.is_file(path) and self.disk.identity(path) not in self._known:
                self.disk.set_aside(path)
            self.disk.rename(temporary, path)
        except OSError:
            with suppress(OSError):
                self.disk.unlink(temporary)
            raise
        self.disk.sync_folder(folder or ".")

    def note_known(self, path: str) -> None:
        """Mark a file as loaded or written here, so that the next snapshot may replace it."""
        with suppress(OSError):
            self._known.add(self.disk.identity(path))

    def delete_strays(self) -> list[str]:
        """Delete files that an interrupted snapshot left behind, and return their names."""
        folder = os.path.dirname(self.path()) or "."
        try:
            found = sorted(name for name in self.disk.list(folder) if _TEMPORARY.fullmatch(name))
        except OSError:
            return []
        for name in found:
            with suppress(OSError):
                self.disk.unlink(os.path.join(folder, name))
        return found

    # -- saving

    def _check_format(self) -> None:
        """Log a warning if the data needs a newer format than `rdb-format` allows."""
        wanted = FORMS[self.engine.config.text("rdb-format")]
        needed = snapshot_version(self.engine.keyspace)
        if 0 < wanted < needed:
            self.engine.log(
                "warning",
                f"{server_name(wanted)} cannot hold hashes whose fields expire: the RDB file is written for "
                f"{server_name(needed)}",
            )

    def save(self) -> bool:
        """Write the file now; True on success."""
        self._check_format()
        dirty = self.engine.effects.dirty
        try:
            self._log_state = self.log_state()
            self.write_in_place()
        except OSError as problem:
            self.engine.log("warning", f"Error saving DB on disk: {problem.strerror}")
            return False
        self.engine.log("notice", "DB saved on disk")
        self._note_success(dirty, self.path())
        return True

    def save_flushed(self) -> None:
        """After FLUSHALL: keep an older snapshot, finished or not, from bringing the keys back at the next start."""
        is_scheduled = self.is_scheduled
        if self.child is not None:
            self.engine.log("notice", "Background saving was stopped by FLUSHALL")
            self.cancel()
        self.is_scheduled = is_scheduled
        if not self.engine.config.save_points():
            return
        self._has_offset = False
        try:
            if not self.save():
                self._note_failure()
        finally:
            self._has_offset = True

    def begin(self) -> bool:
        """Start a child that writes the file; True on success."""
        engine = self.engine
        now_s = engine.keyspace.now_ms // 1000
        self._check_format()
        self.last_try_s = now_s
        self.is_scheduled = False
        self._dirty_at_fork = engine.effects.dirty
        self._path_at_fork = self.path()
        if not may_fork(engine.platform.rss_bytes()):
            engine.log("warning", "Can't save in background: not enough memory for a child process")
            self._note_failure()
            return False
        try:
            # Before the fork, because later commands in the log are not in the file.
            self._log_state = self.log_state()
            self.child = start_child(self.write_in_place, now_s)
        except OSError as problem:
            engine.log("warning", f"Can't save in background: fork: {problem.strerror}")
            self._note_failure()
            return False
        engine.counters.note_fork(self.child.fork_us)
        engine.log("notice", f"Background saving started by pid {self.child.pid}")
        return True

    def keep_copy(self) -> bool:
        """Save all data to a file with an unused name; False if that failed.

        Does nothing if neither save points nor the log are configured.
        """
        engine = self.engine
        if not engine.config.save_points() and not engine.config.flag("appendonly"):
            return True
        path = self.disk.free_name(self.path())
        try:
            if may_fork(engine.platform.rss_bytes()):
                child = start_child(
                    lambda progress: self.write(path, is_log_base=False), engine.keyspace.now_ms // 1000
                )
                self._copies.append((child, path))
            else:
                self.write(path, is_log_base=False)
        except OSError as problem:
            engine.log("warning", f"The data cannot be kept in {path}: {problem.strerror}")
            return False
        engine.log("warning", f"The data, which may be the last copy, is kept in {path}")
        return True

    def end_copies(self, waits: bool) -> None:
        """Check which copies are complete; if `waits`, wait for all of them."""
        for child, path in list(self._copies):
            done = child.wait() if waits else child.poll()
            if done is not None:
                self._copies.remove((child, path))
                if not done:
                    self.engine.log("warning", f"The data could not be kept in {path}: {child.message}")

    def cancel(self) -> bool:
        """Cancel a running or scheduled snapshot; True if there was one."""
        found = self.is_scheduled or self.child is not None
        self.is_scheduled = False
        child = self.child
        if child is not None:
            child.kill()
            self.child = None
            self._remove_temporary(child)
        return found

    def poll(self) -> None:
        """Called ten times per second."""
        if self._copies:
            self.end_copies(waits=False)
        child = self.child
        if child is not None:
            done = child.poll()
            if done is None:
                return
            self.child = None
            self.last_copied_bytes = child.copied_bytes
            self.last_duration_s = self.engine.keyspace.now_ms // 1000 - int(child.started_s)
            if done:
                self.engine.log("notice", f"{child.copied_bytes >> 20} MB of memory were copied for the snapshot")
                self.engine.log("notice", "Background saving terminated with success")
                self._note_success(self._dirty_at_fork, self._path_at_fork)
            else:
                self.engine.log("warning", f"Background saving error: {child.message}")
                self._remove_temporary(child)
                self._note_failure()
            return
        if self.is_other_child_active():
            return
        if self.is_scheduled or self._is_due():
            self.begin()

    def _is_due(self) -> bool:
        now_s = self.engine.keyspace.now_ms // 1000
        changes = self.changes()
        if changes == 0 or (not self.last_ok and now_s - self.last_try_s <= RETRY_S):
            return False
        for seconds, least in self.engine.config.save_points():
            if changes >= least and now_s - self.last_save_s > seconds:
                self.engine.log("notice", f"{least} changes in {seconds} seconds. Saving...")
                return True
        return False

    def changes(self) -> int:
        """The number of changes since the last file was written."""
        return self.engine.effects.dirty - self.engine.dirty_at_save

    def _note_success(self, dirty: int, path: str) -> None:
        self._known.clear()
        self.note_known(path)
        self.engine.dirty_at_save = dirty
        self.last_save_s = self.engine.keyspace.now_ms // 1000
        self.last_ok = True
        self.failures = 0
        self.saves += 1
        self.on_outcome()

    def _note_failure(self) -> None:
        self.last_ok = False
        self.failures += 1
        self.on_outcome()

    def _remove_temporary(self, child: Child) -> None:
        with suppress(OSError):
            self.disk.unlink(self.temporary_path(child.pid))


def _nothing() -> None:
    """The default callback."""


def _never() -> bool:
    return False


def _nothing_to_say() -> bytes:
    return b""
