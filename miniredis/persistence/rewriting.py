"""Rewriting the append-only file: a new base is written in the background, later writes go to a new increment.

    begin_rewrite -> [thread: increment, manifest] -> writer -> poll -> [thread: base, manifest] -> [thread: history]

Steps that wait for the disk run in the thread.  Other code that uses the files must call `settle_files` first.

A checkpoint (checkpoints/checkpoints.py) takes the same steps with another writer.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.formats.aof import after_line
from miniredis.formats.manifest import LAST_SEGMENT_SEQUENCE, SEGMENT_SUFFIX, Manifest, ManifestEntry
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.aof_log import DISPLACED, AofLog
from miniredis.persistence.checkpoints.checkpoints import Checkpoints
from miniredis.persistence.checkpoints.writer import CheckpointWriter
from miniredis.persistence.child import Child
from miniredis.persistence.disk import Disk, InThread
from miniredis.persistence.file_step import FileStep
from miniredis.persistence.history.keeper import Keeper
from miniredis.persistence.loading import LoadError
from miniredis.persistence.snapshots import Snapshots
from miniredis.persistence.writers import NO_MEMORY, Writer

RETRY_S: Final = 5
MAX_RETRY_S: Final = 3600


class Rewriting:
    """The append-only log of one server, if it is on, and the rewrite of its files."""

    def __init__(self, engine: Engine, disk: Disk, in_thread: InThread) -> None:
        self.engine: Engine = engine
        self.disk: Disk = disk
        self.in_thread: InThread = in_thread
        self.snapshots: Snapshots = Snapshots(engine, disk, in_thread)
        self.files: AofFiles = AofFiles(engine.config, disk)
        self.history: Keeper = Keeper(engine, self.files, in_thread)
        self.checkpoints: Checkpoints = Checkpoints(self.snapshots, self.files, self.advance)
        #: Whether the running or last rewrite is a checkpoint.
        self._is_checkpoint: bool = False
        #: Whether BGREWRITEAOF waits for a checkpoint.
        self.wants_compaction: bool = False
        self.log: AofLog | None = None
        self.is_rewrite_scheduled: bool = False
        #: The number of changes that could not be logged, and how many of them the next and the current base contain.
        self._gaps: int = 0
        self._gaps_in_new_base: int = 0
        self._gaps_in_base: int = 0
        self.rewrites: int = 0
        self.rewrite_ok: bool = True
        self.rewrite_failures: int = 0
        self.rewrite_duration_s: int = -1
        self.size_after_rewrite: int = 0
        self.last_copied_bytes: int = 0
        self._child: Writer | CheckpointWriter | None = None
        self._step: FileStep | None = None  # file operations of a rewrite, before or after its child
        self._older_size: int = 0  # size of the base and all increments except the current one
        self._new_base: ManifestEntry | None = None
        self._first_increment: int = 0
        self._next_try_s: int = 0
        #: Set if the log was turned on at runtime: this file is not in the manifest until its base is complete.
        self._unsaved_increment: ManifestEntry | None = None

    def now_s(self) -> int:
        return self.engine.keyspace.now_ms // 1000

    def is_rewriting(self) -> bool:
        """Also true during a checkpoint or a merge."""
        return self._child is not None or self._step is not None or self.checkpoints.is_merging()

    def has_gap(self) -> bool:
        """Whether the log lacks a change, which only a rewrite can add."""
        return self.log is not None and self._gaps > self._gaps_in_base

    def shows_rewrite(self) -> bool:
        """Whether clients see a rewrite in progress.  Checkpoints that nobody waits for do not count."""
        if self.wants_compaction or self.checkpoints.compacts_up_to >= 0:
            return True
        return self.is_rewriting() and (not self._is_checkpoint or self.is_writing_first_base())

    def may_write(self) -> bool:
        """Whether the data is complete, and the files are this server's."""
        raise NotImplementedError

    def advance(self) -> None:
        """Take the next step of checkpoints and merges."""
        checkpoints, log = self.checkpoints, self.log
        if log is None or not self.may_write() or not checkpoints.is_on():
            return
        self._poll_rewrite()
        checkpoints.review(self.is_rewriting())
        if self.is_rewriting() or log is not self.log or log.is_displaced:
            return
        is_needed = self.is_writing_first_base() or bool(log.sync_errors) or checkpoints.is_due(self._tail_size())
        is_due = self.is_rewrite_scheduled or ((is_needed or self.has_gap()) and self.now_s() >= self._next_try_s)
        if log.has_base and (not is_due or checkpoints.prefers_merge()) and checkpoints.begin_merge(self._commit):
            self._is_checkpoint = True
        elif is_due:
            self.begin_rewrite()

    def finish_checkpoints(self) -> None:
        """Write the checkpoint and the merges that a folder should get when it is closed, and block meanwhile."""
        self.checkpoints.is_closing = True
        failures = self.rewrite_failures
        self.advance()
        while self.is_rewriting() and self._is_checkpoint:
            self.settle_files()
            self._poll_rewrite(waits=True)
            self.settle_files()
            if self.rewrite_failures <= failures:
                self.advance()

    def _tail_size(self) -> int:
        log = self.log
        return self._size_of(self.files.manifest.increments[:-1]) + (log.size + log.gathered_bytes() if log else 0)

    def _commit(self, segments: list[ManifestEntry], done: Callable[[OSError | None], None]) -> None:
        """Replace the segments in the manifest by others with the same data."""
        if not self.check_files():
            raise OSError(errno.EIO, DISPLACED)
        manifest = self.files.manifest.copy()
        manifest.segments = segments
        write = self.files.writing(manifest)
        self.checkpoints.segments.before_commit(manifest)

        def follow(problem: OSError | None) -> None:
            if problem is None:
                self.files.manifest = manifest
                self._older_size = self._size_of(manifest.files()[:-1])
                self.checkpoints.committed(manifest)
            done(problem)

        self._begin_step(write, follow)

    def check_files(self) -> bool:
        """Whether no other program has changed the files that the server writes; if one has, displace the log."""
        log = self.log
        if log is not None:
            log.check_file()
            if log.is_displaced:
                return False
        if self._step is not None or self.checkpoints.is_passive:
            return True  # the thread is changing them, or they are links to those of a writer
        with suppress(OSError):  # such as no free descriptor, which says nothing about the files
            if not (
                self.files.is_continued_in(log.path) if log is not None and log.has_base else self.files.is_known()
            ):
                if log is not None:
                    log.displace()
                return False
        return True

    def note_snapshot(self) -> None:
        """Let the log record the RDB file, if it has all its data."""
        log, path = self.log, self.snapshots.path()
        if log is not None and log.has_base and not log.trouble() and self.snapshots.is_known(path):
            self.files.note_snapshot(path)

    def _is_rewrite_due(self) -> bool:
        log = self.log
        if log is None or self.checkpoints.is_passive or self.now_s() < self._next_try_s:
            return False
        if self._unsaved_increment is not None or log.sync_errors or self.has_gap():
            return True
        config = self.engine.config
        percentage = config.int("auto-aof-rewrite-percentage")
        size = self.current_size()
        if percentage == 0 or size < config.int("auto-aof-rewrite-min-size"):
            return False
        base = max(self.size_after_rewrite, 1)
        growth = size * 100 // base - 100
        if growth < percentage:
            return False
        self.engine.log("notice", f"Starting automatic rewriting of AOF on {growth}% growth")
        return True

    def current_size(self) -> int:
        """The size in bytes of the base and all increments."""
        return self._older_size + (self.log.size if self.log is not None else 0)

    def _base_is_rdb(self) -> bool:
        return self.engine.config.flag("aof-use-rdb-preamble")

    def begin_rewrite(self) -> bool:
        """Start a child that writes a new base, and a new increment for later writes; True if that succeeded."""
        self.is_rewrite_scheduled = False
        self._is_checkpoint = self.log is not None and self.checkpoints.is_on()
        if not self._is_checkpoint and self.snapshots.writers.must_refuse():
            self._cannot_rewrite(OSError(errno.ENOMEM, NO_MEMORY))
            return False
        if self.log is not None and not self.check_files():
            return False
        try:
            if self.log is None:
                self._adopt_folder()
            self.files.begin_folder()
            if self.log is not None and self._unsaved_increment is not None:
                self._restart_unsaved_increment(self.log, self._unsaved_increment)
        except (OSError, LoadError) as problem:
            self._cannot_rewrite(problem)
            return False
        if self.log is not None and self._unsaved_increment is None:
            self._begin_increment(self.log)
        else:
            self._start_writer()
        return self.is_rewriting()

    def _restart_unsaved_increment(self, log: AofLog, old: ManifestEntry) -> None:
        """Drop what was logged while the first base was waiting or failing: the base will contain these writes."""
        log.write_out()
        if log.size == 0 and (old.sequence > LAST_SEGMENT_SEQUENCE or not self._is_checkpoint):
            return
        entry = self.files.next_increment(self._is_checkpoint)
        log.switch(self.files.path(entry.name))
        self._unsaved_increment = entry
        with suppress(OSError):
            self.disk.unlink(self.files.path(old.name))

    def is_writing_first_base(self) -> bool:
        """Whether the log is on, but a start could not load it yet."""
        return self._unsaved_increment is not None

    def _adopt_folder(self, links: bool = False) -> None:
        """Prepare the directory for new files; older ones that were never loaded are renamed, or linked if `links`."""
        self.files.choose_folder()
        self._claim_files()
        kept = (self.files.keep_linked() if links and not self.files.is_known() else "") or self.files.adopt()
        self.files.note_known()
        if kept:
            self.engine.log("warning", f"Append only files that nobody has read are in {kept} now")

    def _claim_files(self) -> None:
        """Lock the files of the log.  Raises LoadError if another server uses them."""
        if reason := self.files.claim():
            self.engine.log("warning", f"Can't lock {self.files.lock_path()} against a second server: {reason}")

    def _cannot_rewrite(self, problem: Exception) -> None:
        text = (problem.strerror if isinstance(problem, OSError) else None) or str(problem)
        self.engine.log("warning", f"Can't rewrite append only file in background: {text}")
        self.checkpoints.on_write_error(problem)
        self.checkpoints.failure = text
        self._rewrite_failed()

    def _start_writer(self) -> None:
        self._gaps_in_new_base = self._gaps
        try:
            self._new_base = self.files.next_base(self._base_is_rdb() or self._is_checkpoint)
            if self._is_checkpoint:
                self._child = self.checkpoints.begin()
                return
            self._child = self.snapshots.writers.start(
                "Background append only file rewriting",
                self.snapshots.content(is_log_base=True),
                self.files.temporary_path,
            )
            self.snapshots.index_files.request()
        except Exception as problem:  # also a defect in a module's code
            self._cannot_rewrite(problem)

    def _begin_step(self, work: Callable[[], None], follow: Callable[[OSError | None], None]) -> None:
        """Run `work` in the thread, then `follow` in the server's thread."""

        def ended(problem: OSError | None) -> None:
            self._step = None
            follow(problem)
            if self._is_checkpoint:
                self.checkpoints.wake()

        step = FileStep(work, ended)
        self._step = step
        self.in_thread(step.run, lambda problem: step.follow())

    def settle_files(self) -> None:
        """Complete all pending operations on the log's files."""
        self.checkpoints.finish_merge()
        while self._step is not None:
            self._step.complete()

    def _begin_increment(self, log: AofLog) -> None:
        """Start a new increment, then the child.

        The file must exist, and the manifest contain it, before anything is written to it.
        """
        entry = self.files.next_increment(self._is_checkpoint)
        path = self.files.path(entry.name)
        with suppress(OSError):  # `follow` tries again
            log.write_out(with_checksum=True)
        # The old file may still grow until the new one is in use, so this is its minimum size.
        manifest = self.files.with_increment(entry, log.size)
        write = self.files.writing(manifest)
        old, listed_size = log.path, log.size

        def work() -> None:
            # After a power cut the file must have that size.  The log's own sync reports a failure.
            with suppress(OSError):
                self.disk.sync_path(old)
            self.disk.close(self.disk.open_append(path))
            # Even if this fails, the manifest may have been replaced; it then ends with an empty file.
            write()

        def follow(problem: OSError | None) -> None:
            try:
                if problem is not None:
                    raise problem
                log.resume_marks()
                log.end_marks()
                log.write_out(with_checksum=True)
                size = log.size
                log.switch(path, after_line(listed_size, size))
            except OSError as why:
                self._cannot_rewrite(why)
                return
            self.files.manifest = manifest
            self._older_size += size
            self._first_increment = entry.sequence
            self._start_writer()

        self._begin_step(work, follow)

    def _poll_rewrite(self, waits: bool = False) -> None:
        child = self._child
        if child is None:
            return
        done = child.wait() if waits else child.poll()
        if done is None:
            return
        self._child = None
        self.last_copied_bytes = child.copied_bytes
        self.rewrite_duration_s = self.now_s() - int(child.started_s)
        if not done:
            self.engine.log("warning", f"Background AOF rewrite failed: {child.message}")
            self._drop_base(child)
            return
        if self.check_files():
            self._put_base_in_place(child)
        else:
            self.engine.log("warning", f"The rewritten AOF is not put in place: {DISPLACED}")
            self._drop_base(child)

    def _put_base_in_place(self, child: Writer | CheckpointWriter) -> None:
        files, disk = self.files, self.disk
        base = self._new_base
        assert base is not None
        temporary, path = files.temporary_path(child.label), files.path(base.name)
        unsaved = self._unsaved_increment
        if self.log is None:
            # BGREWRITEAOF without a log only writes a base, as in Redis.
            first = files.manifest.next_increment_sequence()
        else:
            first = unsaved.sequence if unsaved is not None else self._first_increment
        try:
            base.size = disk.size(temporary)
        except OSError as problem:
            self._base_is_in_place(child, None, problem)
            return
        manifest = files.with_base(base, first, child.entries if isinstance(child, CheckpointWriter) else None)
        self.checkpoints.segments.before_commit(manifest)
        if unsaved is not None:
            manifest.increments.append(unsaved)
        write = files.writing(manifest)
        is_logged = unsaved is None and self.log is not None and not self.log.sync_errors
        keep = self.history.before_commit(manifest, is_logged and self._is_checkpoint and not self.wants_compaction)

        def work() -> None:
            disk.rename(temporary, path)
            keep()
            write()

        self._begin_step(work, lambda problem: self._base_is_in_place(child, manifest, problem))

    def _base_is_in_place(
        self, child: Writer | CheckpointWriter, manifest: Manifest | None, problem: OSError | None
    ) -> None:
        files = self.files
        if problem is not None or manifest is None:
            reason = problem.strerror if problem is not None else ""
            self.engine.log("warning", f"Error trying to put the rewritten AOF in place: {reason}")
            self.checkpoints.on_write_error(problem)
            files.note_known()  # the manifest may have been replaced all the same
            self._drop_base(child)
            return
        files.manifest = manifest
        files.note_known()
        is_awaited = self.is_writing_first_base() or (self.wants_compaction and not self.is_rewrite_scheduled)
        self._unsaved_increment = None
        self._gaps_in_base = self._gaps_in_new_base
        self.rewrite_ok = True
        self.rewrite_failures = 0
        if self.log is not None:
            self.log.has_base = not self.log.is_displaced
            self._older_size = self._size_of(manifest.files()[:-1])
            self.size_after_rewrite = self.current_size()
            self.log.forget_sync_errors({files.path(entry.name) for entry in manifest.increments})
        self.note_snapshot()
        if self._is_checkpoint:
            self.checkpoints.checkpoints += 1
            self.checkpoints.committed(manifest)
            if is_awaited:
                self.checkpoints.compacts_up_to = manifest.segments[-1].sequence if manifest.segments else 0
        if is_awaited or not self._is_checkpoint:
            self.wants_compaction = False
            self.rewrites += 1
            self.engine.log("notice", f"{child.copied_bytes >> 20} MB of memory were copied for the rewrite")
            self.engine.log("notice", "Background AOF rewrite finished successfully")
        self._delete_history()

    def _size_of(self, entries: list[ManifestEntry]) -> int:
        size = 0
        for entry in entries:
            if entry.size >= 0 and entry.name.endswith(SEGMENT_SUFFIX):
                size += entry.size
                continue
            with suppress(OSError):
                size += self.disk.size(self.files.path(entry.name))
        return size

    def _delete_history(self) -> None:
        """Delete files that a rewrite replaced; if that fails, the next rewrite deletes them."""
        found = self.files.without_history()
        if found is None:
            return
        manifest, work = found

        def follow(problem: OSError | None) -> None:
            if problem is None:
                self.files.manifest = manifest
            self.history.after(problem)

        self._begin_step(self.history.before(work), follow)

    def _drop_base(self, child: Writer | CheckpointWriter) -> None:
        with suppress(OSError):
            self.disk.unlink(self.files.temporary_path(child.label))
        self._rewrite_failed()

    def _rewrite_failed(self) -> None:
        self.rewrite_ok = self.wants_compaction = False
        delay_s = min(RETRY_S << min(self.rewrite_failures, 10), MAX_RETRY_S)
        if self.checkpoints.has_limits():  # writers, or the room on the disk, depend on the next one
            delay_s = min(self.rewrite_failures, RETRY_S)
        if self.log is not None and self.log.sync_errors:
            delay_s = 0  # the log cannot be used before there are new files
        self._next_try_s = self.now_s() + delay_s
        self.rewrite_failures += 1

    def kill_rewrite(self) -> None:
        self.settle_files()
        self.wants_compaction, self.checkpoints.compacts_up_to = False, -1
        child = self._child
        if child is not None:
            self._child = None
            child.kill()
            if isinstance(child, Child):  # the other kind deletes its file itself
                with suppress(OSError):
                    self.disk.unlink(self.files.temporary_path(child.label))

    def rewrite_started_s(self) -> int:
        """The Unix time at which the running rewrite started, or -1."""
        return int(self._child.started_s) if self._child is not None else -1
