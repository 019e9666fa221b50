"""Selects the files to load at the start: those with the newest data.  Files that were not loaded are never lost.

An RDB file contains the state of the log when it was written, in its field `log-state`:

    on STATE       the log was on and contains all data of the file
    after STATE    the log was off; the file contains all data of the log
    beside STATE   the log was off and had not been loaded

STATE changes with every byte of the log (log_state.py).  If there are both a log and an RDB file, a start loads:

    appendonly yes   the log, or the RDB file if it was written after the log; it then becomes the log's base
    appendonly no    the RDB file; with segments or in a folder of `miniredis.open` the log, if it has grown since

If there is only one of them, it is loaded, whatever `appendonly` says.  However, without an RDB file, a server that is
configured to store nothing (no save points, no log) starts empty.  With `preload-file`, only that file is loaded.
Files that were not loaded are renamed before others replace them (`dump.rdb.unread-1`, `appendonlydir.unread-1`),
unless the loaded files are known to contain all their data.

`on` alone does not prove that: the RDB file may be a backup that was put in place, or the log may be an older or
another one.  So either the log still has exactly that STATE, or it has recorded this very file as the last one that
its server wrote or loaded, and has only grown since (`AofFiles.note_snapshot`).

`Startup.plan_load` locks the log if it is on (log_lock.py), and calls `StartFiles.choose`, which gets the log's
files from its manifest (aof_files.py).  Nothing changes that choice later: loading.py reads the files in order.  A file
that cannot be loaded ends the start, with the advice of remedies.py.

The server notes its own RDB file in `appendonlydir/appendonly.aof.snapshot`, to tell that file from a backup.  The note
may be missing, or copying the folder may have changed the file's time.  The server then treats an RDB file that is
older than the append-only file as a backup, and sets it aside once.
"""

from __future__ import annotations

import os
from typing import Final

from miniredis.config.config import Config
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import PRIVATE_FOLDER, SYNCED_NOTE, Folder
from miniredis.data_folder.names import HISTORY, REPLACED
from miniredis.dispatch.environment import EngineLog
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import parse_manifest
from miniredis.formats.rdb_file import RdbReader
from miniredis.keyspace.keyspace import Keyspace
from miniredis.persistence import upgrades
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.loading import LoadedFile, LoadError
from miniredis.persistence.snapshots import LOG_STATE, Snapshots

#: The aux fields of an RDB file are within this number of bytes.
HEAD_BYTES: Final = 1 << 16


class StartFiles:
    """Selects the files to load, and records what must be done after loading."""

    def __init__(
        self, config: Config, keyspace: Keyspace, log: EngineLog, disk: Disk, log_files: AofFiles, snapshots: Snapshots
    ) -> None:
        self._config = config
        self._keyspace = keyspace
        self._log = log
        self.disk: Disk = disk
        self.log_files: AofFiles = log_files
        self.snapshots: Snapshots = snapshots
        #: The log is older than the loaded RDB file, and may contain data that the file does not.
        self.has_unread_log: bool = False
        #: preload-file was loaded; all other files are unread.
        self.is_preloaded: bool = False

    def choose(self) -> list[LoadedFile]:
        """The files to load, in order.  Raises LoadError if they cannot be determined."""
        files = self._newest()
        if not files or not files[0].is_log or self.is_preloaded or not upgrades.depends_on_release(self.log_files):
            return files
        if self.is_snapshot_current():
            self._log("notice", f"{self.snapshots.path()} is loaded in place of the log of an earlier release")
            return [self._snapshot(self.snapshots.path(), becomes_base=self._config.flag("appendonly"))]
        if not (number := upgrades.last_format(self.log_files)):
            self._log("warning", upgrades.UNKNOWN_RENAMES)
        elif number <= upgrades.LAST_WITH_OLD_RENAMES:
            self._log("warning", upgrades.OLD_RENAMES.format(number))
        for file in files:
            file.has_old_renames = 0 < number <= upgrades.LAST_WITH_OLD_RENAMES
        return files

    def has_lost_log(self) -> bool:
        """Whether a history or the files of `miniredis.open` tell of a log that is wanted, but has no manifest now."""
        config = self._config
        if self.is_preloaded or not config.flag("appendonly") or self.disk.exists(self.log_files.manifest_path()):
            return False
        if self.disk.exists(self.log_files.folder() + REPLACED) and self.disk.exists(self.snapshots.path()):
            return False
        signs = Folder(config.string("dir"), self.disk).file(SYNCED_NOTE), self.log_files.folder() + HISTORY
        return any(map(self.disk.exists, signs))

    def _newest(self) -> list[LoadedFile]:
        preloaded = self._config.string("preload-file")
        if preloaded:
            self.is_preloaded = True
            self._log("warning", f"{preloaded} is loaded, and nothing else, as at every start with preload-file")
            return self._preloaded(*preloaded.partition(":")[::2])
        wants_log = self._config.flag("appendonly")
        path = self.snapshots.path()
        has_snapshot = bool(self._config.text("dbfilename")) and self.disk.exists(path)
        if not has_snapshot and not wants_log and not self._config.save_points():
            self._compare_with_log((b"", b""))
            return []
        if has_snapshot and not wants_log and not self._is_left_behind(path):
            self._compare_with_log(self._log_state(path))
            return [self._snapshot(path, becomes_base=False)]
        files = self.log_files.open()
        if not has_snapshot or not wants_log:
            if files:
                if not files[0].is_shared:  # otherwise it will soon have more than we load
                    self.log_files.note_known()
                if not wants_log:
                    reason = f"{path} is older" if has_snapshot else f"There is no {path}"
                    self._log("notice", f"{reason}: the append only file is loaded")
            if has_snapshot:
                self._compare_with_snapshot(path)
            return files
        if not files:
            self._log("notice", f"{path} becomes the base of the new append only file")
            return [self._snapshot(path, becomes_base=True)]
        kind, state = self._log_state(path)
        if kind in (b"after", b"beside") and self.log_files.on_disk().is_at(state):
            self._log("notice", f"{path} was written after the append only file, and becomes its new base")
            self.has_unread_log = kind == b"beside"
            return [self._snapshot(path, becomes_base=True)]
        self.log_files.note_known()  # a client may turn the log off while it loads, and on again later
        self._compare_with_snapshot(path)
        return files

    def _compare_with_snapshot(self, path: str) -> None:
        """Log a warning, and protect the RDB file, which is not loaded, unless the log has all its data."""
        if self.is_snapshot_current() or self.log_files.continues_snapshot(path):
            self.snapshots.note_known(path)
            return
        self._log(
            "warning",
            f"{path} is not loaded, since the append only file is, and may hold other data. The next snapshot will "
            f"keep it as {self.disk.free_name(path)}. To load it, stop the server, move {self.log_files.folder()} "
            f"away, and give the file its name back if it was renamed",
        )

    def is_snapshot_current(self) -> bool:
        """Whether the RDB file was written while the log was on, and the log has not changed since.  Raises OSError."""
        kind, state = self._log_state(self.snapshots.path())
        return kind == b"on" and self.log_files.on_disk().is_at(state)

    def _is_left_behind(self, path: str) -> bool:
        """Whether the log has changed since this RDB file, in a folder whose stop may write no such file."""
        log = self.log_files.on_disk()
        if not log.has_segments() and not self.disk.exists(os.path.join(os.path.dirname(path), PRIVATE_FOLDER)):
            return False
        kind, state = self._log_state(path)
        if kind != b"on":
            return self.log_files.continues_snapshot(path)
        return bool(log.state()) and not log.is_at(state)

    def _preloaded(self, kind: str, path: str) -> list[LoadedFile]:
        """The files of preload-file, which are never written to.  Raises LoadError if it is invalid."""
        if kind not in ("rdb", "aof") or not path:
            raise LoadError("preload-file must be rdb:PATH or aof:PATH, the latter of a manifest")
        if not self.disk.is_file(path):
            raise LoadError(f"{path}, which preload-file names, is no file. Correct the path, or start without it")
        if kind == "rdb":
            return [LoadedFile(path, os.path.basename(path), is_log=False, may_be_torn=False)]
        try:
            names = [
                os.fsdecode(entry.name) for entry in parse_manifest(self.disk.read_file(path), verify=False).files()
            ]
        except FormatError as problem:
            raise LoadError(f"{path}: {problem}. Name another manifest, or start without preload-file") from None
        return [
            LoadedFile(os.path.join(os.path.dirname(path), name), name, is_log=True, may_be_torn=False, manifest=path)
            for name in names
        ]

    def _snapshot(self, path: str, becomes_base: bool) -> LoadedFile:
        file = LoadedFile(path, os.path.basename(path), is_log=False, may_be_torn=False)
        if becomes_base:
            self.disk.make_folder(self.log_files.folder())
            file.copy_path = self.log_files.temporary_path(os.getpid())
        return file

    def _compare_with_log(self, found: tuple[bytes, bytes]) -> None:
        """Log a warning if the log, which is not loaded, may contain more than the RDB file."""
        log = self.log_files.on_disk()
        paths = [self.log_files.path(os.fsencode(name)) for name in self.log_files.unread_strays()]
        has_strays = any(not log.has_file(path) and not log.has_in_history(path) for path in paths)
        if not log.state() and not has_strays:
            return
        kind, known = found
        is_unchanged = log.is_at(known) and not has_strays
        if kind in (b"on", b"after") and is_unchanged and not self.log_files.is_used_by_another():
            self.log_files.note_known()
        elif kind != b"beside" or not is_unchanged:
            self._log(
                "warning",
                f"{self.log_files.folder()} may hold more than {self.snapshots.path()}. It is not loaded, since "
                f"appendonly is off, and stays as it is",
            )

    def _log_state(self, path: str) -> tuple[bytes, bytes]:
        """The kind and state of the log in an RDB file; empty if the file is damaged or from another server."""
        if not self.disk.is_file(path):
            return b"", b""
        reader = RdbReader(self._keyspace.values, verify=False)
        descriptor = self.disk.open_read(path)
        try:
            reader.feed(self.disk.read(descriptor, HEAD_BYTES))
        finally:
            self.disk.close(descriptor)
        try:
            while (event := reader.next_event()) in (rdb_file.HEADER, rdb_file.AUX):
                if event == rdb_file.AUX and reader.name == LOG_STATE:
                    kind, _, state = reader.text.partition(b" ")
                    return kind, state
        except FormatError:
            pass  # loading the file reports the error
        return b"", b""
