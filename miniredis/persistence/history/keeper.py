"""What a running server does for aof-history-seconds.  All work on files is done in the thread."""

import os
from collections.abc import Callable, Iterator
from functools import partial
from threading import Lock
from typing import Final

from miniredis.data_folder.disk import InThread
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.formats.manifest import Manifest
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.history.archive import Archive

TIDY_EVERY_S: Final = 60
#: The pause after tidying has failed, so that the problem ends soon after its remedy.
RETRY_S: Final = 5
HISTORY: Final = ProblemKind(
    "history", "Make dir and aof-history-dir writable, and free room in them.", expiry_ms=2000 * TIDY_EVERY_S
)
NO_HISTORY: Final = ProblemKind("no_history", "Set appendonly yes, or aof-history-seconds 0.")


class Keeper:
    """Keeps the files that a rewrite replaces, moves them to aof-history-dir, and deletes them when they are old."""

    def __init__(self, engine: Engine, files: AofFiles, in_thread: InThread) -> None:
        self._engine: Engine = engine
        self._files: AofFiles = files
        self._in_thread: InThread = in_thread
        #: Tidying must not delete the incomplete generation that another thread is keeping.
        self._lock = Lock()
        self._steps: Iterator[None] | None = None
        self._is_busy: bool = False
        #: Whether the last outdated files could not be moved into the history.
        self._has_failed_to_keep = False
        self._next_ns: int = 0
        #: The sequence of the last increment that lacks a change.
        self._incomplete: int = 0
        #: Whether the first rewrite keeps a log with the marks of a history, although aof-history-seconds is 0.
        self.keeps_found = False
        engine.storage.on_unlogged_change.append(self._note_unlogged_change)

    def _note_unlogged_change(self) -> None:
        self._incomplete = self._files.manifest.next_increment_sequence() - 1

    def warn_without_log(self) -> None:
        if self._engine.config.int("aof-history-seconds") and not self._engine.config.flag("appendonly"):
            self._engine.problems.enter(NO_HISTORY, "", "aof-history-seconds needs appendonly yes: no history is kept")
        else:
            self._engine.problems.remove(NO_HISTORY)

    def before_commit(self, new: Manifest, continues: bool) -> Callable[[], None]:
        """A function for the thread that keeps what the new base replaces, since segments are deleted at any time.

        `continues`: the replaced increments lead to exactly the data of the new base and segments.
        """
        seconds, old = self._engine.config.int("aof-history-seconds"), self._files.manifest.copy()
        old.increments = [entry for entry in old.increments if entry not in new.increments]
        if not seconds and self.keeps_found:
            return partial(self._keep_found, self._archive(), old, self._engine.keyspace.now_ms // 1000)
        if not seconds or not old.increments:
            return lambda: None
        archive, now_s = self._archive(), self._engine.keyspace.now_ms // 1000
        following = new if continues and old.increments[0].sequence > self._incomplete else None

        def work() -> None:
            with self._lock:
                if following is not None or not archive.has_whole_base(old):
                    archive.add(old, now_s, following, now_s - seconds)

        return work

    def _keep_found(self, archive: Archive, old: Manifest, now_s: int) -> None:
        with self._lock:
            if archive.has_time_marks(old):
                archive.add(old, now_s)
        self.keeps_found = False

    def before(self, delete: Callable[[], None]) -> Callable[[], None]:
        """A function for the thread that keeps the manifest's history, and only then calls `delete`."""
        if not self._engine.config.int("aof-history-seconds"):
            return delete
        archive, manifest, now_s = self._archive(), self._files.manifest, self._engine.keyspace.now_ms // 1000

        def work() -> None:
            with self._lock:
                archive.keep(manifest, now_s)
            delete()

        return work

    def after(self, problem: OSError | None) -> None:
        """Call this when the function of `before` has ended."""
        self._next_ns, self._has_failed_to_keep = 0, problem is not None
        if self._engine.config.int("aof-history-seconds"):
            self._report(problem)

    def poll(self) -> None:
        """Do one step of tidying, if that is due."""
        engine = self._engine
        seconds = engine.config.int("aof-history-seconds")
        if not seconds:
            self._steps = None
        if not seconds or self._is_busy:
            return
        if self._steps is None:
            if engine.time.monotonic_ns() < self._next_ns:
                return
            self._next_ns = engine.time.monotonic_ns() + TIDY_EVERY_S * 1_000_000_000
            other = engine.config.string("aof-history-dir")
            other = other and os.path.normpath(os.path.join(os.path.dirname(self._files.folder()), other))
            self._steps = self._archive().tidy(engine.keyspace.now_ms // 1000 - seconds, other)
        self._step(self._steps)

    def _step(self, steps: Iterator[None]) -> None:
        has_more = False

        def work() -> None:
            nonlocal has_more
            with self._lock:
                try:
                    has_more = next(steps, False) is None
                except ValueError as problem:  # a zero byte in the path
                    raise OSError(str(problem)) from None

        def done(problem: OSError | None) -> None:
            self._is_busy = False
            if not has_more:
                self._steps = None
            self._report(problem)
            if problem is not None:
                self._next_ns = self._engine.time.monotonic_ns() + RETRY_S * 1_000_000_000
            elif not has_more and not self._has_failed_to_keep:
                self._engine.problems.remove(HISTORY)

        self._is_busy = True
        self._in_thread(work, done)

    def _archive(self) -> Archive:
        return Archive(self._files.disk, self._files.manifest_path())

    def _report(self, problem: OSError | None) -> None:
        if problem is not None:
            cause = f"Can't move or delete old append only files, which stay for now: {problem}"
            self._engine.problems.enter(HISTORY, "", cause)
