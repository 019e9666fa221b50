"""Writes a snapshot without a fork to a file: slices make the bytes (dispatch/forkless.py), a thread writes them.

One piece is in the thread at a time.  While the disk is slow the output of the snapshot fills up, which stops its steps
and then slows the writers.
"""

from collections.abc import Callable
from contextlib import suppress
from threading import Lock
from typing import Final

from miniredis.data_folder.disk import Disk, InThread
from miniredis.dispatch.forkless import ForklessSnapshot
from miniredis.persistence.file_step import FileStep

PIECE_BYTES: Final = 1 << 20


class SnapshotFile:
    """A temporary file.  Its methods wait for the disk, may be called in any thread, and raise OSError."""

    def __init__(
        self,
        disk: Disk,
        path: str,
        sync_every: int | None,
        finish: Callable[[str], None],
        before_write: Callable[[str, int], None],
    ) -> None:
        """`sync_every`: bytes between syncs; 0: only at the end; None: never.  `finish` gets the complete file."""
        self._disk: Disk = disk
        self._before_write: Callable[[str, int], None] = before_write
        self.path: str = path
        self._sync_every: int | None = sync_every
        self._finish: Callable[[str], None] = finish
        self._descriptor: int = -1
        self._exists: bool = False
        self._unsynced: int = 0
        self._is_cancelled: bool = False
        self._in_use: Lock = Lock()
        self._finishing: Lock = Lock()

    def write(self, data: bytes) -> None:
        with self._in_use:
            if self._is_cancelled:
                return
            self._open()
            self._before_write(self.path, len(data))
            self._disk.write_all(self._descriptor, data)
            self._unsynced += len(data)
            if self._sync_every and self._unsynced >= self._sync_every:
                self._disk.sync(self._descriptor)
                self._unsynced = 0

    def _open(self) -> None:
        if not self._exists:
            self._descriptor = self._disk.open_locked(self.path)
            self._exists = True

    def complete(self) -> None:
        with self._in_use:
            if self._is_cancelled:
                return
            self._open()
            if self._sync_every is not None:
                self._disk.sync(self._descriptor)
            self._close()
            with self._finishing:
                if not self._is_cancelled:
                    self._finish(self.path)

    def cancel(self) -> None:
        """After this call `finish` does not run.  It waits only if that is running right now."""
        with self._finishing:
            self._is_cancelled = True

    def discard(self) -> None:
        """Close and delete the file after `cancel`."""
        with self._in_use:
            with suppress(OSError):
                self._close()
            if self._exists:
                self._exists = False
                with suppress(OSError):
                    self._disk.unlink(self.path)

    def _close(self) -> None:
        descriptor, self._descriptor = self._descriptor, -1
        if descriptor >= 0:
            self._disk.close(descriptor)


class ForklessWriter:
    """Has the interface of a `Child`, and deletes its file itself if it fails or is killed."""

    def __init__(
        self, snapshot: ForklessSnapshot, file: SnapshotFile, in_thread: InThread, label: str, started_s: float
    ) -> None:
        self.snapshot: ForklessSnapshot = snapshot
        self.file: SnapshotFile = file
        self._in_thread: InThread = in_thread
        #: The part of the temporary name that is the process ID for a child.
        self.label: str = label
        self.started_s: float = started_s
        self.message: str = ""
        self._step: FileStep | None = None
        self._is_ending: bool = False
        self._outcome: bool | None = None
        snapshot.on_output = self._feed

    @property
    def copied_bytes(self) -> int:
        """The most memory that the snapshot has needed."""
        return self.snapshot.peak_bytes

    def keys(self) -> int:
        return self.snapshot.view.keys

    def poll(self) -> bool | None:
        """None while it runs, then whether it succeeded; `message` is the reason for a failure."""
        return self._outcome

    def wait(self) -> bool:
        """Do all that is left at once; True if it succeeded."""
        while self._outcome is None:
            if self._step is not None:
                self._step.complete()
                continue
            while self.snapshot.can_step():
                self.snapshot.step()
            self._feed()
        return self._outcome

    def kill(self) -> None:
        """Stop without waiting for the disk; the thread deletes the file."""
        self._fail("it was cancelled")

    def _feed(self) -> None:
        if self._step is not None or self._is_ending:
            return
        if self.snapshot.failure:
            self._fail(self.snapshot.failure)
        elif data := self.snapshot.take(PIECE_BYTES):
            self._do(lambda: self.file.write(data), self._feed)
        elif self.snapshot.is_taken():
            self._do(self.file.complete, self._succeed)

    def _do(self, work: Callable[[], None], then: Callable[[], None]) -> None:
        def follow(problem: OSError | None) -> None:
            if self._step is step:  # else it was killed meanwhile
                self._step = None
                if problem is None:
                    then()
                else:
                    self._fail(f"{type(problem).__name__}: {problem}")

        self._step = step = FileStep(work, follow)
        self._in_thread(step.run, lambda problem: step.follow())

    def _succeed(self) -> None:
        self._is_ending = True
        self.snapshot.close()
        self._outcome = True

    def _fail(self, reason: str) -> None:
        def end() -> None:
            self._outcome = False

        self._is_ending = True
        self.message = reason
        self.snapshot.close()
        self.file.cancel()
        self._do(self.file.discard, end)
