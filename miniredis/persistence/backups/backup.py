"""BACKUP: writes all data, up to the moment when the backup is sealed, to its own directory while the server runs.

    idle --START--> pending --no other child--> snapshotting --> incrementing --SEAL--> sealed --CLEANUP--> idle
                       |                            |                 |
                       +---------- ABORT, or an error ----------------+--> failed

The base is written first.  Commands from that moment on go to an increment beside it, and a manifest makes both
a valid directory of append-only files, which a server can load.  The server's own log is independent: it may be
rewritten, turned on or turned off meanwhile.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.disk import InThread
from miniredis.formats.manifest import BASE, INCREMENT, Manifest, ManifestEntry
from miniredis.persistence.aof_log import AofLog
from miniredis.persistence.file_step import FileStep
from miniredis.persistence.forkless_writer import ForklessWriter
from miniredis.persistence.snapshots import Snapshots
from miniredis.persistence.writers import Writer
from miniredis.resp.errors import error

IDLE: Final = b"idle"
PENDING: Final = b"pending"
SNAPSHOTTING: Final = b"snapshotting"
INCREMENTING: Final = b"incrementing"
SEALED: Final = b"sealed"
FAILED: Final = b"failed"
UNDER_WAY: Final = (PENDING, SNAPSHOTTING, INCREMENTING)


class Backup:
    """The backup of a server; there can be only one at a time."""

    def __init__(self, snapshots: Snapshots, in_thread: InThread, has_child: Callable[[], bool]) -> None:
        self._snapshots = snapshots
        self._in_thread = in_thread
        #: Whether this server has a child that writes a file.
        self._has_child = has_child
        self.engine = snapshots.engine
        self.disk = snapshots.disk
        self.state = IDLE
        self.problem = ""
        self.started_s = 0
        self.sealed_s = 0
        self.child: Writer | None = None
        self._folder = ""
        self._log: AofLog | None = None
        self._base: ManifestEntry | None = None
        self._increment: ManifestEntry | None = None
        self._manifest_name = b""
        self._step: FileStep | None = None
        self.engine.storage.on_data_replaced.append(
            lambda functions: self._lose("The data was replaced by a primary's")
        )
        self.engine.storage.on_unlogged_change.append(self._note_unlogged_change)

    def is_under_way(self) -> bool:
        return self.state in UNDER_WAY

    def _now_s(self) -> int:
        return self.engine.keyspace.now_ms // 1000

    def _path(self, name: bytes) -> str:
        return os.path.join(self._folder, os.fsdecode(name))

    def files(self) -> list[bytes]:
        """Paths of the files that are complete."""
        found: list[bytes] = []
        if self._base is not None and self.state in (INCREMENTING, SEALED):
            found.append(self._base.name)
        if self._increment is not None and self.state == SEALED:
            found += [self._increment.name, self._manifest_name]
        return [os.fsencode(self._path(name)) for name in found]

    # -- steps of a backup

    def start(self, at_once: bool) -> None:
        """Start a backup.

        `at_once` is False in a transaction: its earlier writes would be in both files, so the child is started later.
        """
        if self.is_under_way():
            raise error(b"A backup is already in progress")
        if self.state == SEALED:
            raise error(b"A sealed backup exists, use BACKUP CLEANUP first")
        self.settle()
        config = self.engine.config
        folder = os.path.abspath(os.path.join(config.string("dir"), config.string("backupdirname")))
        try:
            self.disk.make_folder(folder)
            if self.disk.list(folder):
                raise error(b"The backup directory is not empty: " + os.fsencode(folder))
        except OSError as problem:
            reason = problem.strerror or str(problem)
            raise error(b"Can't use the backup directory: " + reason.encode()) from None
        self._folder = folder
        self._base = self._increment = None
        self.problem = ""
        self.started_s = self._now_s()
        self.sealed_s = 0
        self.state = PENDING
        if at_once:
            self._begin()
        if self.problem:
            raise error(b"Can't start the backup: " + self.problem.encode())

    def _begin(self) -> None:
        """Start the writer of the base, unless another one is running."""
        if self._has_child():
            return
        if self._snapshots.writers.must_refuse():
            self._fail("Not enough memory for a child process")
            return
        prefix = self.engine.config.text("appendfilename")
        base = ManifestEntry(names.base(prefix, 1, self.engine.config.flag("aof-use-rdb-preamble")), 1, BASE)
        increment = ManifestEntry(names.increment(prefix, 1), 1, INCREMENT)
        self._base, self._increment, self._manifest_name = base, increment, prefix + names.MANIFEST.encode()
        log = AofLog(self.engine.config, self.disk, self._in_thread, lambda: self.engine.time.monotonic_ns() / 1e9)
        log.unix_s = self._now_s
        # A failing log normally stops the server; here it only makes the backup fail.
        log.on_fatal = lambda text: self._lose(log.trouble() or "The disk refused to sync")
        log.on_defect = lambda defect: self._lose(repr(defect))
        try:
            log.open(self._path(increment.name), 0)
            self._log = log
            temporary = self._path(base.name + b".tmp")
            self.child = self._snapshots.writers.start(
                "Backup",
                self._snapshots.content(is_log_base=True),
                lambda label: temporary,
                self._put_base_in_place,
            )
        except OSError as problem:
            self._fail(problem.strerror or str(problem))
            return
        self.engine.delivery.log_sinks.append(log)
        self.engine.delivery.refresh_listening()
        self.state = SNAPSHOTTING

    def _put_base_in_place(self, temporary: str) -> None:
        """Runs in the child or a thread."""
        self.disk.put_in_place(temporary, temporary.removesuffix(".tmp"))

    def poll(self) -> None:
        """Called ten times per second."""
        if self.state == PENDING and self._step is None:
            self._begin()
        log = self._log
        if log is not None:
            log.tick()
            if log is self._log and log.trouble():
                self._fail(log.trouble())
        child = self.child
        done = child.poll() if child is not None else None
        if child is not None and done is not None:
            self.child = None
            if done:
                self.state = INCREMENTING
                self.engine.log("notice", "The base of the backup is complete")
            else:
                self._fail(child.message)
        ttl_s = self.engine.config.int("backup-sealed-ttl")
        if self.state == SEALED and 0 < ttl_s <= self._now_s() - self.sealed_s and self._step is None:
            self.engine.log("notice", "The sealed backup is deleted after backup-sealed-ttl")
            self.clean_up(lambda problem: None)

    def seal(self, follow: Callable[[OSError | None], None]) -> None:
        """Finish the increment and write the manifest; `follow` is called when everything is on disk."""
        log, base, increment = self._log, self._base, self._increment
        if self.state != INCREMENTING or self._step is not None or log is None or base is None or increment is None:
            raise error(b"No backup to seal: its state is " + self.state)
        disk = self.disk
        try:
            log.write_out(with_checksum=True)
            if not disk.holds(log.descriptor, log.path, log.size):
                raise OSError(0, "Another program has changed its files")
            base.size, increment.size = disk.size(self._path(base.name)), log.size
            self._detach(log)
            descriptor, log.descriptor = log.descriptor, -1
        except OSError as problem:
            self._fail(problem.strerror or str(problem))
            raise error(b"Can't seal the backup: " + self.problem.encode()) from None
        manifest = Manifest()
        manifest.base = base
        manifest.increments = [increment]
        manifest.record_format()
        text = manifest.format(self.engine.config.flag("aof-checksum"))
        path = self._path(self._manifest_name)

        def work() -> None:
            log.finish_syncs()
            try:
                disk.sync(descriptor)
            finally:
                disk.close(descriptor)
            disk.replace(path, text)

        def ended(problem: OSError | None) -> None:
            if problem is None:
                self.state = SEALED
                self.sealed_s = self._now_s()
                self.engine.log("notice", f"The backup in {self._folder} is sealed")
            else:
                self._fail(problem.strerror or str(problem))
            follow(problem)

        self._do(work, ended)

    def abort(self, follow: Callable[[OSError | None], None]) -> None:
        """Abort a backup that is not sealed."""
        if not self.is_under_way() or self._step is not None:
            raise error(b"No backup to abort: its state is " + self.state)
        self._fail("Aborted by the user", follow)

    def clean_up(self, follow: Callable[[OSError | None], None]) -> None:
        """Delete a sealed backup, or reset the state after a failed one."""
        if self.state == FAILED:
            self.settle()  # its files may still be being deleted
        if self.state not in (SEALED, FAILED) or self._step is not None:
            raise error(b"No backup to clean up: its state is " + self.state)
        self.state = IDLE
        self.problem = ""
        self.started_s = self.sealed_s = 0
        self._delete_files(follow)

    def stop(self) -> None:
        """Stop with the server; a backup that is not sealed fails, because it is unusable."""
        if self.is_under_way():
            self._fail("The server was stopped")
        self.settle()

    # -- files

    def _do(self, work: Callable[[], None], follow: Callable[[OSError | None], None]) -> None:
        """Run `work` in the thread, then `follow` in the server's thread."""

        def ended(problem: OSError | None) -> None:
            self._step = None
            follow(problem)

        step = FileStep(work, ended)
        self._step = step
        self._in_thread(step.run, lambda problem: step.follow())

    def settle(self) -> None:
        """Wait for the work in the thread."""
        while self._step is not None:
            self._step.complete()

    def _detach(self, log: AofLog) -> None:
        """Stop writing commands to this log."""
        self._log = None
        if log in self.engine.delivery.log_sinks:
            self.engine.delivery.log_sinks.remove(log)
            self.engine.delivery.refresh_listening()

    def _note_unlogged_change(self) -> None:
        if self._log is not None:
            self._fail("A change could not be logged")

    def _lose(self, reason: str) -> None:
        if self.is_under_way():
            self._fail(reason)

    def _fail(self, reason: str, follow: Callable[[OSError | None], None] | None = None) -> None:
        self.engine.log("warning", f"The backup failed: {reason}")
        self.state = FAILED
        self.problem = reason
        child, self.child = self.child, None
        if child is not None:
            child.kill()
        log = self._log
        if log is not None:
            self._detach(log)
            if log.descriptor >= 0:
                log.finish_syncs()
                with suppress(OSError):
                    self.disk.close(log.descriptor)
                log.descriptor = -1
        self.settle()
        self._delete_files(follow or (lambda problem: None), child)

    def _delete_files(self, follow: Callable[[OSError | None], None], killed: Writer | None = None) -> None:
        """Delete the files of the backup; the directory stays."""
        disk = self.disk
        paths: list[str] = []
        if self._base is not None and self._increment is not None:
            for name in (self._base.name, self._base.name + b".tmp", self._increment.name, self._manifest_name):
                paths.append(self._path(name))
        self._base = self._increment = None

        def work() -> None:
            if isinstance(killed, ForklessWriter):
                killed.file.discard()  # it may still be open
            for path in paths:
                with suppress(FileNotFoundError):
                    disk.unlink(path)

        self._do(work, follow)
