"""Starts whatever writes a snapshot in the background: a forked child, or the server itself, in slices."""

import errno
import itertools
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from miniredis import operating_system
from miniredis.data_folder.disk import Disk, InThread
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import ForklessSnapshot, forkless_snapshots
from miniredis.keyspace.snapshot_forms import Form
from miniredis.persistence.child import Child, Progress, may_fork, start_child
from miniredis.persistence.forkless_writer import ForklessWriter, SnapshotFile

type Writer = Child | ForklessWriter
NO_MEMORY: Final = "not enough memory for a child process"
#: Tell the temporary files of one process apart, which may run several servers.
_NUMBERS: Final = itertools.count(1)


@dataclass
class Content:
    """What a file contains, for either kind of writer."""

    #: Writes and syncs the whole file at this path.
    write: Callable[[str, Progress], None]
    form: Callable[[], Form]
    #: Bytes between the syncs of the growing file; 0: only at the end.
    sync_every: int


def method_of(writer: Writer | None) -> str:
    """The name in INFO."""
    return "none" if writer is None else "fork" if isinstance(writer, Child) else "forkless"


def new_label() -> str:
    """A new label for a temporary file that this process writes itself."""
    return f"{os.getpid()}-{next(_NUMBERS)}"


def _leave(path: str) -> None:
    """The file keeps its name."""


class Writers:
    """Chooses and starts the writers of one server."""

    def __init__(self, engine: Engine, disk: Disk, in_thread: InThread) -> None:
        self.engine: Engine = engine
        self.disk: Disk = disk
        #: Runs the file operations of snapshots without a fork, in order.
        self.in_thread: InThread = in_thread
        #: Whether the process has threads of an application: a child would inherit the locks that they hold.
        self.has_other_threads: Callable[[], bool] = lambda: False
        #: Gets the path and the size of each piece.  Raises OSError if the log needs that room on the disk.
        self.before_write: Callable[[str, int], None] = lambda path, size: None

    def why_forkless(self) -> str:
        """The reason for a snapshot of this moment not to fork; empty if it should."""
        policy = self.engine.config.text("forkless-policy")
        if policy == b"prefer-forkless":
            return "forkless-policy prefers that"
        keyspace = self.engine.keyspace
        if keyspace.has_pages or any(database.table.backing is not None for database in keyspace.databases):
            return "values are on disk"
        if not operating_system.can_fork():
            return "this system has none"
        if self.has_other_threads():
            return "the process has other threads"
        if policy == b"prefer-fork" and not may_fork(self.engine.platform.rss_bytes()):
            return NO_MEMORY
        return ""

    def must_refuse(self) -> bool:
        """Whether the policy requires a fork for which there is no memory."""
        return not self.why_forkless() and not may_fork(self.engine.platform.rss_bytes())

    def start(
        self, what: str, content: Content, temporary: Callable[[str], str], finish: Callable[[str], None] = _leave
    ) -> Writer:
        """Write the file `temporary(label)`, then pass its path to `finish` in the child or in a thread.

        `what` is for the log.  Raises OSError.
        """
        reason = self.why_forkless()
        if not reason:
            try:
                return self._fork(what, content, temporary, finish)
            except OSError as problem:
                if self.engine.config.text("forkless-policy") == b"require-fork":
                    raise
                reason = problem.strerror or str(problem)
        try:
            snapshot = forkless_snapshots(self.engine).begin(content.form())
        except Exception as defect:  # in a module's code
            raise OSError(errno.EIO, f"{type(defect).__name__}: {defect}") from defect
        snapshot.key_delay_ns = 1000 * self.engine.config.int("rdb-key-save-delay")
        self.engine.log("notice", f"{what} started without a fork: {reason}")
        return self.write_out(snapshot, temporary, content.sync_every, finish)

    def write_out(
        self,
        snapshot: ForklessSnapshot,
        temporary: Callable[[str], str],
        sync_every: int | None = None,
        finish: Callable[[str], None] = _leave,
    ) -> ForklessWriter:
        """Write a running snapshot to a file; by default one that need not survive a crash."""
        label = new_label()
        file = SnapshotFile(self.disk, temporary(label), sync_every, finish, self.before_write)
        return ForklessWriter(snapshot, file, self.in_thread, label, self.engine.keyspace.now_ms // 1000)

    def _fork(
        self, what: str, content: Content, temporary: Callable[[str], str], finish: Callable[[str], None]
    ) -> Child:
        def work(progress: Progress) -> None:
            path = temporary(str(os.getpid()))
            content.write(path, progress)
            finish(path)

        engine = self.engine
        if self.must_refuse():
            raise OSError(errno.ENOMEM, NO_MEMORY)
        try:
            child = start_child(work, engine.keyspace.now_ms // 1000)
        except OSError as problem:
            raise OSError(problem.errno, f"fork: {problem.strerror}") from problem
        engine.stats.counters.note_fork(child.fork_us)
        engine.log("notice", f"{what} started by pid {child.pid}")
        return child
