"""The files of one server, RDB file and append-only file, and what happens with them at start and stop.

    start:  plan_load -> Loading.step... -> finish_load -> the log is open
    run:    poll, ten times per second: finished children, save points, rewrites, syncs
    stop:   stop

This module does not use the reactor: `in_thread` provides threads, and the engine provides the time.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from miniredis import operating_system
from miniredis.config.values import Refused
from miniredis.dispatch.clients.pause import FOR_FIRST_BASE
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.write_refusals import LOG, SNAPSHOTS, refuse_writes
from miniredis.formats.first_release import END_OF_FIRST_RELEASE
from miniredis.formats.manifest import ManifestEntry
from miniredis.keyspace.database import EXPIRE_DELETE, EXPIRE_HIDE, EXPIRE_IGNORE
from miniredis.persistence.aof_files import FilesInUse
from miniredis.persistence.aof_log import DISPLACED, AofLog
from miniredis.persistence.backups.backup import Backup
from miniredis.persistence.checkpoints.writer import CheckpointWriter
from miniredis.persistence.disk import Disk, InThread
from miniredis.persistence.loading import LoadedFile, LoadError, Loading, crc_of_tail, inaccessible
from miniredis.persistence.rewriting import Rewriting
from miniredis.persistence.set_aside import SetAside
from miniredis.persistence.start_files import StartFiles
from miniredis.persistence.stop_steps import StopStep, run_stop_steps
from miniredis.persistence.writers import Writer

SNAPSHOT_REFUSAL: Final = (
    b"MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that "
    b"may modify the data set are disabled, because this instance is configured to report errors during writes if RDB "
    b"snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB "
    b"error."
)
#: How often the log's other files are checked.  Also how long a program that changes them gets to finish.
CHECK_EVERY_NS: Final = 500_000_000
#: Practically no limit: `poll` ends the pause.
PAUSE_MS: Final = 1 << 40
#: The segments whose files each of these checks looks at.
CHECKED_SEGMENTS: Final = 16
NEEDS_LOG: Final = "hot-memory and maxdisk need appendonly yes"


class Persistence(Rewriting):
    """Manages the RDB file and the append-only file of one server."""

    def __init__(self, engine: Engine, disk: Disk, in_thread: InThread) -> None:
        super().__init__(engine, disk, in_thread)
        self.backup: Backup = Backup(self, self.has_child)
        self.snapshots.is_other_child_active = self._has_further_child
        self.snapshots.on_outcome = self._snapshot_ended
        self.snapshots.log_state = self._log_state
        self._start_files: StartFiles = StartFiles(engine, disk, self.files, self.snapshots)
        self.loading: Loading | None = None
        self.on_fatal: Callable[[str], None] = lambda text: None
        #: For `AofLog.answers_unwritten`.
        self.answers_unwritten: bool = True
        #: The message for the user if the latest `stop` could not write its snapshot; otherwise empty.
        self.stop_failure: str = ""
        self._loaded: Loading | None = None
        self._is_reloading: bool = False
        self._is_stopped: bool = False
        self._has_given_up_log: bool = False
        #: Why the log is lost, until a new one has its base; empty if it is not.
        self._loss: str = ""
        self._next_check_ns: int = 0
        self._is_pausing: bool = False
        #: The value of `dir` at the start, and the directory that it meant.
        self._first_dir: str = engine.config.string("dir")
        self._first_folder: str = os.path.abspath(self._first_dir)
        self._work_folder: str = self._first_folder
        engine.parts.add(self)
        engine.storage.keep_copy = self.snapshots.keep_copy
        engine.config.on_change("dir", self._dir_changed)  # first: the others may use the new directory
        engine.config.follow(["appendonly"], self._appendonly_changed)
        engine.config.follow(["hot-memory", "maxdisk"], self._limits_changed)
        engine.config.follow(["stop-writes-on-bgsave-error", "save"], self._check_snapshots)
        engine.config.follow(["appendfsync"], self._pause_for_first_base)
        engine.storage.on_data_replaced.append(self._data_replaced)
        engine.storage.on_flush_all.append(self._flushed)
        engine.storage.on_unlogged_change.append(self._schedule_rewrite)

    # -- start

    def plan_load(self) -> Loading:
        """Decide which files to load.  Raises LoadError if that is impossible."""
        try:
            if self.engine.config.flag("appendonly"):
                self._claim_files()
            elif self.checkpoints.has_limits():
                raise LoadError(NEEDS_LOG)
            files = self._start_files.choose()
            if self.checkpoints.store.limit:  # the load will write segments into the log's directory
                self._set_aside_unread()
            loading = Loading(self.engine, self.disk, files)
        except OSError as problem:
            raise inaccessible(problem, self.files.folder()) from None
        loading.functions = self.snapshots.functions
        if self.checkpoints.is_passive:  # its files may be links to those of a writer, which deletes them at any time
            self.checkpoints.segments.max_open = 3 * operating_system.spare_descriptors()
            for file in files:
                file.is_shared = file.name.endswith((".base.rdb", ".base.aof"))
        if (
            self.checkpoints.is_wanted()
            and not self._start_files.is_preloaded
            and any(each.is_segment() for each in files)
        ):
            self.checkpoints.open_gate()
            loading.load_segment = self.checkpoints.segments.load
        for name in self.snapshots.delete_strays():
            self.engine.log("notice", f"Removed {name}, which an interrupted snapshot left")
        if self.engine.config.flag("appendonly") or any(file.is_log for file in files):
            self.engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
        self.loading = loading
        return loading

    def finish_load(self) -> None:
        """Finish loading: log a summary and open the append-only file.  Raises LoadError if that fails."""
        engine = self.engine
        loading = self.loading
        assert loading is not None
        self.loading = None
        self._loaded = loading
        if not engine.role.is_replica:
            engine.keyspace.set_expire_policy(EXPIRE_DELETE)
        engine.effects.clear()
        engine.storage.dirty_at_save = engine.effects.dirty
        for file in loading.files[:1]:
            self.snapshots.note_known(file.path)
        if loading.files and loading.files[0].is_log and not engine.config.flag("appendonly"):
            engine.storage.dirty_at_save -= max(loading.keys, 1)  # no RDB file contains these keys
        if engine.role.replication is not None and len(loading.files) == 1 and not loading.files[0].is_log:
            engine.role.replication.take_origin(loading.aux)
        elif engine.role.replication is not None:
            engine.role.replication.take_logged_position(loading.sync_position)
        if loading.files:
            seconds = (engine.time.wall_ms() - loading.began_ms) / 1000
            source = "append only file" if loading.files[0].is_log else "disk"
            engine.log("notice", f"Done loading RDB, keys loaded: {loading.keys}, keys expired: {loading.expired}.")
            engine.log("notice", f"DB loaded from {source}: {seconds:.3f} seconds")
        if loading.skipped_empty:
            engine.log("warning", f"{loading.skipped_empty} empty keys were left out")
        if engine.config.flag("appendonly"):
            try:
                self._open_log(loading.files)
                if loading.is_unmarked_first_release and self.log is not None:
                    self.log.append(0, END_OF_FIRST_RELEASE, None)
            except OSError as problem:
                raise inaccessible(problem, self.files.folder()) from None
        self.checkpoints.load_uses()
        if not self.checkpoints.is_passive:
            engine.config.follow(["aof-history-seconds", "appendonly"], self.history.warn_without_log)

    def _set_aside_unread(self) -> None:
        start = self._start_files
        if start.has_unread_log or (start.is_preloaded and self.files.has_files()):
            self.engine.log("warning", f"The append only files that were there are in {self.files.set_aside()} now")
            self.disk.make_folder(self.files.folder())
            start.has_unread_log = False

    def _open_log(self, loaded: list[LoadedFile]) -> None:
        files = self.files
        self._claim_files()  # CONFIG SET may have turned the log on during the load
        if self._start_files.is_preloaded:
            loaded = []  # these files are not our log: start a new one with its own base
            if not self.checkpoints.store.segments:
                self._set_aside_unread()
        if loaded and loaded[0].copy_path:
            base = self._base_from_snapshot(loaded[0].copy_path)
            manifest = files.with_base(base, files.manifest.next_increment_sequence())
            self.history.before_commit(manifest, continues=False)()
            files.save(manifest)
        files.begin_folder()
        if not self.checkpoints.is_passive:
            files.sync_after_kill()
        for name in files.delete_strays():
            self.engine.log("notice", f"Removed {name}, which an interrupted rewrite left")
        if strays := files.unread_strays():
            place = files.folder() if files.may_lack_lines() else files.move_aside(strays)
            self.engine.log("warning", f"Not in the manifest, not loaded, and kept in {place}: {', '.join(strays)}")
        self._delete_history()
        self.settle_files()
        if files.manifest.is_empty():
            base = files.next_base(self._base_is_rdb())
            temporary = files.temporary_path(os.getpid())
            self.snapshots.write(temporary, is_log_base=True)
            self.disk.rename(temporary, files.path(base.name))
            manifest = files.manifest.copy()
            base.size = self.disk.size(files.path(base.name))
            manifest.base = base
            files.save(manifest)
        log = self._new_log()
        if files.manifest.increments:
            last = loaded[-1]
            crc = last.uncovered_crc
            if crc < 0 and last.uncovered > 0:
                crc = crc_of_tail(self.disk, last)
            log.open(last.path, last.size, last.uncovered, max(crc, 0))
            self._older_size = sum([file.size for file in loaded[:-1]])
        else:
            entry = files.next_increment()
            path = files.path(entry.name)
            log.open(path, 0)
            files.save(files.with_increment(entry))
            self._older_size = self._base_size()
        self.size_after_rewrite = self._older_size + log.size
        self._use_log(log)
        files.note_known()
        self.note_snapshot()

    def _base_from_snapshot(self, copy: str) -> ManifestEntry:
        """Move the copy of the loaded RDB file to the log's directory, as its base."""
        files, disk = self.files, self.disk
        if self._start_files.has_unread_log:
            kept = files.set_aside()
            self.engine.log("warning", f"The older append only files are in {kept} now")
            disk.make_folder(files.folder())
            copy = os.path.join(kept, os.path.basename(copy))
        base = files.next_base(is_rdb=True)
        files.begin_folder()
        disk.rename(copy, files.path(base.name))
        base.size = disk.size(files.path(base.name))
        return base

    def _log_state(self) -> bytes:
        """The state of the log for an RDB file that is written now."""
        files = self.files
        if self.log is None:
            files.choose_folder()
        state = files.on_disk().state()
        if not state or files.is_used_by_another():
            return b""
        if self.log is not None and self.check_files() and self.log.has_base:
            return (b"after " if self.log.trouble() else b"on ") + state
        return (b"after " if files.is_known() else b"beside ") + state

    def count_growth_from_base(self) -> None:
        """Count the loaded commands as growth: a log to which each of many starts adds a little is rewritten, too."""
        self.size_after_rewrite = self._base_size()

    def is_log_current(self) -> bool:
        """Whether the log is on, and has everything that was written to it on disk."""
        with suppress(OSError):
            return self.log is not None and self.check_files() and self.log.flush()
        return False

    def is_snapshot_current(self) -> bool:
        """Whether the RDB file is known to have all data."""
        with suppress(OSError):
            return self.is_log_current() and self._start_files.is_snapshot_current()
        return False

    def _base_size(self) -> int:
        base = self.files.manifest.base
        if base is None:
            return 0
        try:
            return self.disk.size(self.files.path(base.name))
        except OSError:
            return 0

    def _new_log(self) -> AofLog:
        engine = self.engine
        log = AofLog(engine.config, self.disk, self.in_thread, lambda: engine.time.monotonic_ns() / 1e9)
        log.on_trouble = self._trouble_changed
        log.on_fatal = self._fatal
        log.on_defect = engine.panic.begin
        log.make_room = self.checkpoints.on_write_error
        log.spares_disk = self._spares_disk
        log.unix_s = self.now_s
        log.answers_unwritten = self.answers_unwritten
        log.checks_file = True
        return log

    def _use_log(self, log: AofLog) -> None:
        self.log = log
        self.engine.replying.log_buffer = log
        self.engine.delivery.log_sinks.append(log)
        self.engine.delivery.refresh_listening()

    def _fatal(self, text: str) -> None:
        self.engine.log("warning", text)
        self.on_fatal(text)

    def _spares_disk(self) -> bool:
        return self.has_child() and self.engine.config.flag("no-appendfsync-on-rewrite")

    def load_again(self) -> None:
        """Replace all data by that of the log's files.

        Raises LoadError or OSError if that fails; the old data is then restored.
        """
        engine, log = self.engine, self.log
        self.settle_files()
        if self.is_writing_first_base():
            raise LoadError("the first append only file is not complete yet")
        if log is not None:
            log.write_out()
        elif not self.is_rewriting():
            self.files.choose_folder()
            if not self.disk.exists(self.files.manifest_path()):
                raise LoadError(f"there is no {self.files.manifest_path()}")
            self.files.open()
        if self.files.manifest.is_empty():
            raise LoadError(f"{self.files.manifest_path()} names no files")
        loading = Loading(engine, self.disk, self.files.to_load())
        loading.functions = self.snapshots.functions
        policy = EXPIRE_HIDE if engine.role.is_replica else EXPIRE_DELETE
        own = SetAside(engine, self.snapshots.functions)
        # Commands that are loaded from the log must not be written to it again.
        sinks, engine.delivery.log_sinks = engine.delivery.log_sinks, []
        engine.delivery.refresh_listening()
        engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
        self._is_reloading = True
        try:
            while not loading.step():
                pass
        except LoadError:
            own.give_back()
            raise
        else:
            own.drop()
        finally:
            self._is_reloading = False
            loading.close()
            engine.keyspace.set_expire_policy(policy)
            engine.delivery.log_sinks = sinks
            engine.delivery.refresh_listening()

    # -- periodic tasks

    def has_child(self) -> bool:
        return self._has_further_child() or self.snapshots.child is not None

    def _has_further_child(self) -> bool:
        """Whether a child other than that of a snapshot is running.  Checkpoints and merges run beside any child."""
        return (self.is_rewriting() and not self._is_checkpoint) or self.backup.child is not None

    def may_write(self) -> bool:
        if self.engine.panic.has_begun:
            return False
        return not self._is_stopped and self.loading is None and not self.engine.admission.gates & GATE_LOADING

    def poll(self) -> None:
        """Called ten times per second."""
        if not self.may_write():
            return
        self._watch_files()
        if self.log is not None:
            self.log.tick()
            self.history.poll()
        self._poll_rewrite()
        self.snapshots.poll()
        self.snapshots.index_files.poll(is_logged=self.log is not None)
        self.backup.poll()
        if self.log is not None and self.checkpoints.is_on():
            self.advance()
        elif not (self.has_child() or self.is_rewriting()) and (self.is_rewrite_scheduled or self._is_rewrite_due()):
            self.begin_rewrite()
        self._release_unused_files()
        self._resume_writes()

    def _watch_files(self) -> None:
        """Notice if another program has changed the log's files, and begin a new log a moment later."""
        if self.log is not None:
            self.log.check_file()
        now_ns = self.engine.time.monotonic_ns()
        if now_ns < self._next_check_ns:
            return
        self._next_check_ns = now_ns + CHECK_EVERY_NS
        if self._needs_new_log():
            self._renew_log()
        else:
            self._check_all_files(CHECKED_SEGMENTS)

    def _check_all_files(self, segments: int) -> None:
        if self.log is not None and self.check_files() and not self.checkpoints.are_in_place(segments):
            self.log.displace()

    def _needs_new_log(self) -> bool:
        return bool(self._loss) and (self.log is None or self.log.is_displaced)

    def _renew_log(self) -> None:
        """Begin a new log with the data in memory; the files that are there are kept."""
        if self.log is not None:
            self.kill_rewrite()
            if not self.checkpoints.prepare_new_log():
                return  # writes stay refused; SAVE can still read the files that are open
            self._turn_off()
        with suppress(OSError, Refused):  # the next check tries again
            self.disk.must_be_folder(self.engine.config.string("dir"))  # a deleted data folder is not created again
            self._turn_on(links=True)

    def _pause_for_first_base(self) -> None:
        """Delay writes whose replies would promise more than a log without a base can keep."""
        if self._must_pause() and not self._is_pausing:
            self._is_pausing = True
            self.engine.pause.begin(PAUSE_MS, writes_only=True, reason=FOR_FIRST_BASE)

    def _must_pause(self) -> bool:
        return self.log is not None and self.is_writing_first_base() and self.log.promises_replies()

    def _resume_writes(self) -> None:
        """Let writes run once the log has a base, or fail if writing that has failed."""
        if self._loss and self.log is not None and self.log.has_base:
            self._loss = ""
            self.engine.log("warning", "The new append only file is complete")
            self._trouble_changed()
        elif self._must_pause() and not self.rewrite_ok and not self.is_rewriting() and not self._loss:
            self._loss = "its first base could not be written"
            self._trouble_changed()
        if self._is_pausing and (self._loss or not self._must_pause()):
            self._is_pausing = False
            self.engine.pause.end(FOR_FIRST_BASE)

    def _release_unused_files(self) -> None:
        if self.log is None and not self.is_rewriting():
            self.files.release()

    def _schedule_rewrite(self) -> None:
        if self.log is not None:
            self._gaps += 1
            self.is_rewrite_scheduled = True

    def _flushed(self) -> None:
        if self.loading is None and not self._is_reloading:  # not for a FLUSHALL in the log
            self.snapshots.save_flushed()

    def _snapshot_ended(self) -> None:
        self.note_snapshot()
        self._check_snapshots()

    def _check_snapshots(self) -> None:
        config = self.engine.config
        refused = (
            not self.snapshots.last_ok and config.flag("stop-writes-on-bgsave-error") and self.snapshots.save_points()
        )
        refuse_writes(self.engine.admission, SNAPSHOTS, SNAPSHOT_REFUSAL if refused else b"", also_ping=True)

    def _trouble_changed(self) -> None:
        log = self.log
        if log is not None and log.is_displaced:
            self._loss = DISPLACED
            self._next_check_ns = self.engine.time.monotonic_ns() + CHECK_EVERY_NS
        text = self._loss or (log.trouble() if log is not None else "")
        if text:
            self.engine.log("warning", f"Error writing to the AOF file: {text}")
        reason = b"MISCONF Errors writing to the AOF file: " + text.encode() if text else b""
        refuse_writes(self.engine.admission, LOG, reason, also_ping=True)
        if log is not None and log.sync_errors:
            self.is_rewrite_scheduled = True

    # -- changes of the configuration

    def _limits_changed(self) -> None:
        if self._loaded is not None and self.checkpoints.has_limits() and not self.engine.config.flag("appendonly"):
            raise Refused(NEEDS_LOG.encode())
        self.checkpoints.apply_limits()

    def _appendonly_changed(self) -> None:
        wanted = self.engine.config.flag("appendonly")
        if self._loss and not wanted and self.log is None:
            self._loss = ""
            self._trouble_changed()
        if self._loaded is None or wanted == (self.log is not None):
            return
        if wanted:
            self._turn_on()
        else:
            self._limits_changed()
            self.kill_rewrite()
            if reason := self.checkpoints.load_all():
                raise Refused(os.fsencode(reason))
            self._turn_off()
            self._release_unused_files()

    def _turn_on(self, links: bool = False) -> None:
        # The base of a rewrite that started without a log would lack later writes.
        self.kill_rewrite()
        try:
            self._adopt_folder(links)
            self.files.begin_folder()
            entry = self.files.next_increment()
            log = self._new_log()
            log.open(self.files.path(entry.name), 0)
        except (OSError, LoadError) as problem:
            self.engine.log("warning", f"Can't turn the append only file on: {problem}")
            reason = os.fsencode(str(problem)) if isinstance(problem, FilesInUse) else b"Check server logs."
            raise Refused(b"Unable to turn on AOF. " + reason) from None
        self._unsaved_increment = entry
        self._older_size = 0
        log.has_base = False
        self._use_log(log)
        self._pause_for_first_base()
        # The log may still get the earlier writes of a transaction, which a base of this moment would contain too.
        if not self.has_child() and not self.engine.delivery.is_in_block():
            self.begin_rewrite()
        else:
            self.is_rewrite_scheduled = True

    def _dir_changed(self) -> None:
        """Apply a new `dir`: relative paths start at the previous directory, and CONFIG GET shows the full path."""
        config = self.engine.config
        path = config.string("dir")
        if not path:
            raise Refused(b"dir can't be empty")
        folder = self._first_folder if path == self._first_dir else os.path.join(self._work_folder, path)
        folder = os.path.normpath(folder)
        try:
            self.disk.must_be_folder(folder)
        except OSError as problem:
            raise Refused((problem.strerror or str(problem)).encode()) from None
        except ValueError:  # the path contains a zero byte
            raise Refused(b"No such file or directory") from None
        self._work_folder = folder
        config.assign("dir", os.fsencode(folder))

    def _data_replaced(self, functions: list[bytes]) -> None:
        """Start a new log with its own base, because all data was replaced."""
        if self.log is None:
            return
        self._turn_off()
        try:
            self._turn_on()
        except Refused as problem:
            self.engine.log("warning", f"The append only file is off: {problem}")
            self._loss = "it could not be turned on again"
            self._trouble_changed()

    def _turn_off(self) -> None:
        log = self.log
        assert log is not None
        self.kill_rewrite()
        is_ours = self.check_files()
        log.resume_marks()
        log.end_marks(is_at_rest=False)
        log.close()
        if is_ours:
            self.files.note_known()
        if not self.engine.config.flag("appendonly"):
            self._loss = ""
        self.log = None
        self.engine.replying.log_buffer = None
        self.engine.delivery.log_sinks.remove(log)
        self.engine.delivery.refresh_listening()
        unsaved = self._unsaved_increment
        if unsaved is not None:
            self._unsaved_increment = None
            with suppress(OSError):
                self.disk.unlink(self.files.path(unsaved.name))
        self._trouble_changed()

    # -- stop

    def stop(self, save: bool | None) -> bool:
        """Write everything to disk; False if that failed.  If `save` is None, a snapshot depends on the save points."""
        self.stop_failure = ""
        if self.engine.panic.has_begun:  # the files are right, and the memory may not be
            run_stop_steps(self.engine, self.writer_stop_steps())
            if self.loading is not None:
                self.loading.close()
            self.close()
            return True
        if self._is_log_lost():
            self.finish_first_base()
        elif self.checkpoints.lacks_files:
            self.finish_checkpoints()
        if self.is_writing_first_base() and not self._end_first_base():
            self.engine.log("warning", "Writing initial AOF, can't exit. SHUTDOWN FORCE stops without it.")
            return False
        run_stop_steps(self.engine, self.writer_stop_steps())
        if self.loading is not None:
            self.loading.close()
            return True
        is_whole = self._close_gap()
        is_logged = self._flush_log() and is_whole
        if self.engine.admission.gates & GATE_LOADING:
            return is_logged
        config = self.engine.config
        # If the log lacks writes, or was given up, only a snapshot can keep them.
        needs_snapshot = not is_logged or (self._has_given_up_log and self.log is None)
        wanted = (bool(self.snapshots.save_points()) or needs_snapshot) if save is None else save
        if wanted and not config.sentinel:
            self.engine.log("notice", "Saving the final RDB snapshot before exiting.")
            if not self.snapshots.save():
                has_all = not needs_snapshot and self.log is not None
                kept = "the append-only file has all data" if has_all else "the latest writes are lost"
                if has_all and self.files.folder() in self.snapshots.last_problem:
                    kept = self.snapshots.last_problem
                self.stop_failure = f"the snapshot was not written, and {kept}"
                return False
        elif is_logged and self.log is not None:
            self.snapshots.index_files.save()
        if is_logged:
            self.checkpoints.save_uses()
            self.close()
        return is_logged

    def _close_gap(self) -> bool:
        """Rewrite a log that lacks a change, unless the data is incomplete or a script runs; False if that failed."""
        if not self.has_gap() or not self.may_write() or self.engine.delivery.is_in_block():
            return True
        self.begin_rewrite()
        self.settle_files()
        self._poll_rewrite(waits=True)
        self.settle_files()
        return not self.has_gap()

    def _is_log_lost(self) -> bool:
        self._check_all_files(len(self.checkpoints.store.segments))
        return self._needs_new_log() and not self.engine.admission.gates & GATE_LOADING

    def writer_stop_steps(self) -> list[StopStep]:
        """The steps that end all writers in the background."""
        return [
            ("ending the rewrite", self.kill_rewrite),
            ("ending the backup", self.backup.stop),
            ("ending the snapshot", self.snapshots.cancel),
            ("ending the file of an index", self.snapshots.index_files.cancel),
            ("completing copies of replaced data", partial(self.snapshots.end_copies, waits=True)),
        ]

    def _flush_log(self) -> bool:
        """Write and sync the log, if there is one; False if that failed."""
        if self.log is None:
            return not self._loss
        self.engine.log("notice", "Calling fsync() on the AOF file.")
        self.log.end_marks()  # before the last snapshot notes the state of the log
        if not self.log.flush() or self.log.trouble():
            self.engine.log("warning", f"Error writing the AOF file before exiting: {self.log.trouble()}")
            return False
        return True

    def close(self) -> None:
        """Write nothing from now on."""
        self._is_stopped = True
        self.checkpoints.close()
        self.snapshots.index_files.cancel()
        if self.log is not None:
            self.log.close()

    def _end_first_base(self) -> bool:
        """Put the first base in place if its child has ended, else schedule a child; True if the log is whole."""
        self._poll_rewrite()
        self.settle_files()
        if self.is_writing_first_base() and not self.is_rewriting() and not self.engine.admission.gates & GATE_LOADING:
            self.is_rewrite_scheduled = True
        return not self.is_writing_first_base()

    def finish_first_base(self) -> None:
        """Wait until the first base is written, for a server that cannot refuse to stop; give it up if that fails."""
        if self.engine.panic.has_begun:
            return
        try:
            if self._is_log_lost():
                self._renew_log()
            if (
                self.is_writing_first_base()
                and not self.is_rewriting()
                and not self.engine.admission.gates & GATE_LOADING
            ):
                run_stop_steps(self.engine, self.writer_stop_steps())
                self.begin_rewrite()
            if self.is_writing_first_base():
                self._poll_rewrite(waits=True)
                self.settle_files()
        finally:
            self.abandon_first_base()

    def abandon_first_base(self) -> None:
        """Turn the log off if it has no base yet, so that the server can stop."""
        if self.is_writing_first_base():
            self.engine.log("warning", "Writing initial AOF. Exit anyway.")
            self._has_given_up_log = True
            self._turn_off()

    # -- INFO

    def last_loading(self) -> Loading | None:
        """The current load, or else the one at the start."""
        return self.loading or self._loaded

    def writer(self) -> Writer | None:
        """The running writer of a snapshot, a rewrite or a backup."""
        return (
            (None if isinstance(self._child, CheckpointWriter) else self._child)
            or self.snapshots.child
            or self.backup.child
        )
