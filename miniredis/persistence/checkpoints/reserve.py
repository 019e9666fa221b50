"""Holds room on the disk in a file, so that deleting keys still works when the disk is full.

A deletion needs room itself: for its command in the log, for a checkpoint, and for the merge that then frees its bytes.
The free space is watched too, so that refusals.py can stop all but workers before that file is needed.

A command cannot be refused once its log fails.  So no other file of the server takes the last room, not even for a
moment: the reserve, segments, snapshots and saved indexes each ask before they grow.
"""

import errno
import os
from contextlib import suppress
from typing import Final

from miniredis.config.config import Config
from miniredis.data_folder import names
from miniredis.data_folder.disk import InThread
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.memory_limit import DATA_LIMIT_ON_DISK
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.checkpoints.free_space import UNKNOWN_BYTES, FreeSpace
from miniredis.persistence.file_step import FileStep

#: The least size of the reserve: enough for the log of some deletions, and for a checkpoint without keys.
MIN_BYTES: Final = 1 << 18
#: The free space that segments and the reserve leave to the log, which needs it for deletions.
LOG_ROOM_BYTES: Final = 1 << 16
#: A disk with less free space than this counts as nearly full.
ROOMY_BYTES: Final = 1 << 30
#: The free space that a full disk needs beside the reserve before it takes new data again.
MARGIN_BYTES: Final = 1 << 20
#: The delay before the file is made again, after an error other than a full disk.
RETRY_MS: Final = 1000
#: The least time between two reads of the free space of a roomy disk.
LOOK_MS: Final = 1000


def is_full_disk(problem: Exception | None) -> bool:
    return isinstance(problem, OSError) and problem.errno in (errno.ENOSPC, errno.EDQUOT)


def history_note(config: Config) -> str:
    """The end of a message about a full disk.  Deleting keys frees nothing that a history still has."""
    note = " The history keeps replaced files, so lower aof-history-seconds or move aof-history-dir to another disk."
    return note if config.int("aof-history-seconds") > 0 else ""


class Reserve:
    def __init__(self, engine: Engine, files: AofFiles, in_thread: InThread) -> None:
        self._engine = engine
        self._files = files
        self._in_thread = in_thread
        self._step: FileStep | None = None
        self._size = 0
        #: The size that the file has when it is not spent.
        self._full_size = 0
        self._retry_ms = 0
        self.is_disk_short = False
        self.space = FreeSpace()
        self._is_looking = False
        self._look_ms = 0
        self._dirty = -1

    def _path(self) -> str:
        return self._files.path(self._files.prefix()) + names.RESERVE

    def keep(self, needed: int) -> None:
        """Resize the file in the background, so that it has at least `needed` bytes and not much more."""
        now_ms = self._engine.keyspace.clock.steady_ms
        is_enough = now_ms < self._retry_ms if self._retry_ms else needed <= self._size <= 2 * needed
        if self._step is not None or is_enough:
            return
        disk, path, size = self._files.disk, self._path(), needed * 5 // 4
        left, self._full_size = MARGIN_BYTES if self.space.is_spent else LOG_ROOM_BYTES, size

        def work() -> None:
            growth = size - (disk.size(path) if disk.exists(path) else 0)
            if growth > 0:
                self._demand_free(path, growth + left)
            disk.allocate(path, size)
            self._files.give_rights(path)

        def follow(problem: OSError | None) -> None:
            self._step, self._size = None, size
            self._retry_ms = 0 if problem is None or is_full_disk(problem) else now_ms + RETRY_MS
            if is_full_disk(problem):
                self.spend()
            else:
                self.note_room()

        self._step = step = FileStep(work, follow)
        self._in_thread(step.run, lambda problem: step.follow())

    def _demand_free(self, path: str, size: int) -> None:
        try:
            free = self._files.disk.free_bytes(os.path.dirname(path) or ".")
        except OSError:
            return  # the system cannot tell, so only a failed write shows that the disk is full
        if free < size:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    def before_segment_write(self, path: str, size: int) -> None:
        """Raise OSError unless the disk has room for a piece of a segment, and for the log.

        A small piece needs to leave less room to the log, because it may have the deletions that free the disk.
        """
        if self.space.is_spent or self.space.size < ROOMY_BYTES:
            self._demand_free(path, size + min(size, LOG_ROOM_BYTES))

    def before_snapshot_write(self, path: str, size: int) -> None:
        """Raise OSError unless the disk has room for a piece of a snapshot.

        A snapshot frees nothing, so it gets none of the room of a spent reserve.
        """
        if self.space.is_spent or self._size > 0:
            self._demand_free(path, size + MARGIN_BYTES + (self._full_size if self.space.is_spent else 0))

    def look_at_disk(self) -> None:
        """Update `is_disk_short` in the background."""
        disk, folder = self._files.disk, self._files.folder()

        def work() -> None:
            self.is_disk_short = disk.free_bytes(folder) < ROOMY_BYTES

        self._in_thread(work, lambda problem: None)

    def watch_disk(self, is_near: bool) -> None:
        """Update `space` in the background.  `is_near` says that little room is left, so each change matters."""
        now_ms, dirty = self._engine.keyspace.clock.steady_ms, self._engine.effects.dirty
        if self._is_looking or not (is_near or (dirty != self._dirty and now_ms - self._look_ms >= LOOK_MS)):
            return
        self._is_looking, self._look_ms, self._dirty = True, now_ms, dirty
        disk, folder, path, before = self._files.disk, self._files.folder(), self._path(), self.space.size
        found: list[int] = []

        def work() -> None:
            found.append(disk.free_bytes(folder) + (disk.size(path) if disk.exists(path) else 0))

        def follow(problem: OSError | None) -> None:
            self._is_looking = False
            # If the system cannot tell, only a failed write shows that the disk is full.
            self.space.size = found[0] - (before - self.space.size) if found else UNKNOWN_BYTES

        self._in_thread(work, follow)

    def room_for_merge(self) -> int:
        """The bytes that a merge may copy without needing the reserve.  A merge takes one segment in any case."""
        return 0 if self.space.is_spent else max(self.space.size - self._size, 0) // 2

    def spend(self) -> bool:
        """Give up the reserve because the disk is full.  Returns whether that may have freed any room."""
        had_room = self.release()
        self.space.is_spent = True
        self.report()
        return had_room

    def report(self) -> None:
        cause = "Commands that add data are refused: the disk is full (No space left on device)."
        self._engine.problems.enter(DATA_LIMIT_ON_DISK, "", cause + history_note(self._engine.config))

    def note_room(self) -> None:
        self.space.is_spent = False

    def leave_for_start(self) -> None:
        """Leave a small reserve file, because the disk may fill while no server runs.

        The next start deletes the file, and so has room to delete keys.
        """
        with suppress(OSError):
            self._files.disk.allocate(self._path(), MIN_BYTES // 2)

    def release(self) -> bool:
        """Delete the file; return whether that may have freed any room."""
        had_room = self._size > 0 or self._step is not None
        if self._step is not None:
            self._step.complete()  # on a full disk, this deletes the file already
        size, self._size = self._size, 0
        if size:
            with suppress(OSError):
                self._files.disk.unlink(self._path())
        return had_room
