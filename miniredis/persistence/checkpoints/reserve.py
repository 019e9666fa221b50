"""Holds room on the disk in a file, so that deleting keys still works when the disk is full.

A deletion needs room itself: for its command in the log, for a checkpoint, and for the merge that then frees its bytes.
"""

from __future__ import annotations

import errno
from contextlib import suppress
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.disk import InThread
from miniredis.dispatch.executor import Engine
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.file_step import FileStep

#: The free space that a full disk needs beside the reserve before it takes new data again.
MARGIN_BYTES: Final = 1 << 20


def is_full_disk(problem: Exception | None) -> bool:
    return isinstance(problem, OSError) and problem.errno in (errno.ENOSPC, errno.EDQUOT)


class Reserve:
    def __init__(self, engine: Engine, files: AofFiles, in_thread: InThread) -> None:
        self._engine = engine
        self._files = files
        self._in_thread = in_thread
        self._step: FileStep | None = None
        self._size = 0
        #: Whether the reserve was given up: then commands that add data are refused.
        self.is_spent = False

    def _path(self) -> str:
        return self._files.path(self._files.prefix()) + names.RESERVE

    def keep(self, needed: int) -> None:
        """Let the file have at least this size, and not much more."""
        if self._step is not None or needed <= self._size <= 2 * needed:
            return
        disk, path, size, is_spent = self._files.disk, self._path(), needed * 5 // 4, self.is_spent

        def work() -> None:
            # A failing attempt would fill the disk for a moment.
            if is_spent and disk.free_bytes(self._files.folder()) < size + MARGIN_BYTES:
                raise OSError(errno.ENOSPC, "")
            disk.allocate(path, size)

        def follow(problem: OSError | None) -> None:
            self._step, self._size = None, size
            if is_full_disk(problem):
                self.spend()
            elif self.is_spent:
                self.is_spent = False
                self._engine.log("warning", "The disk has room again")

        self._step = step = FileStep(work, follow)
        self._in_thread(step.run, lambda problem: step.follow())

    def spend(self) -> bool:
        """The disk is full; return whether that has freed any room."""
        had_room = self.release()
        if not self.is_spent:
            self.is_spent = True
            self._engine.log(
                "warning", "The disk is full: commands that add data are refused. Deleting keys frees room"
            )
        return had_room

    def release(self) -> bool:
        if self._step is not None:
            self._step.complete()
        size, self._size = self._size, 0
        if size:
            with suppress(OSError):
                self._files.disk.unlink(self._path())
        return size > 0
