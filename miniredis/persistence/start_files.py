"""Selects the files to load at the start: those with the newest data.  Where no recorded fact tells, it refuses.

An RDB file contains the state of the log when it was written, in its field `log-state`:

    on STATE       the log was on and contains all data of the file
    after STATE    the log was off; the file contains all data of the log
    beside STATE   the log was off and had not been loaded

STATE changes with every byte of the log (log_state.py).  In turn the log notes its RDB files (snapshot_note.py).  These
facts give the `Relation` of the RDB file to the log, which decides what a start loads:

    relation   with the log on                        with the log off
    SAME       the log                                the RDB file
    OLDER      the log                                the log
    NEWER      the RDB file, as the log's new base    the RDB file
    AHEAD      refused                                the RDB file
    TOUCHED    refused                                refused
    FOREIGN    refused                                the RDB file
    UNKNOWN    refused, or with `appendonly yes`      the RDB file
               in the configuration the log

If there is only one of the two, it is loaded.  However, without an RDB file, a server that is configured to store
nothing (no save points, no log) starts empty.  With `preload-file`, only that file is loaded.  A start also refuses a
log that is known to be incomplete.  Files that were not loaded are renamed before others replace them
(`dump.rdb.unread-1`, `appendonlydir.unread-1`), unless the loaded files are known to contain all their data.

`Startup.plan_load` locks the log if it is on (log_lock.py), and calls `StartFiles.choose`, which gets the log's
files from its manifest (aof_files.py).  Nothing changes that choice later: loading.py reads the files in order.  A file
that cannot be loaded ends the start, with the advice of remedies.py.
"""

import os
from enum import Enum, auto
from typing import Final

from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import LOG_FILE, SYNCED_NOTE, Folder
from miniredis.data_folder.names import HISTORY, REPLACED
from miniredis.data_folder.old_formats import renames
from miniredis.data_folder.old_formats.log_states import is_older_state
from miniredis.data_folder.old_formats.older_log import OlderLog
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import parse_manifest
from miniredis.formats.rdb_file import RdbReader
from miniredis.persistence import remedies
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.loading import LoadedFile, LoadError
from miniredis.persistence.snapshot_note import PASSED_OVER
from miniredis.persistence.snapshots import LOG_STATE, Snapshots

#: The aux fields of an RDB file are within this number of bytes.
HEAD_BYTES: Final = 1 << 16


class Relation(Enum):
    """What the RDB file is to the log beside it."""

    SAME = auto()
    #: The log continues the file, or was chosen in spite of it.
    OLDER = auto()
    #: The file was written after the last write to the log.
    NEWER = auto()
    #: The file has writes that the log has lost since.
    AHEAD = auto()
    #: The file has the bytes of an older one, but another time.  It may be a restored backup, or just have a new mode.
    TOUCHED = auto()
    #: The log's server has neither written nor seen the file, so it may be a backup that somebody wants to restore.
    FOREIGN = auto()
    #: Redis or Valkey wrote the log, and recorded nothing about its RDB file.
    UNKNOWN = auto()


class StartFiles:
    """Selects the files to load, and records what must be done after loading."""

    def __init__(self, log_files: AofFiles, snapshots: Snapshots) -> None:
        self._engine = engine = snapshots.engine
        self._config = engine.config
        self._log = engine.log
        self.disk: Disk = log_files.disk
        self.log_files: AofFiles = log_files
        self.snapshots: Snapshots = snapshots
        #: The log is older than the loaded RDB file, and may contain data that the file does not.
        self.has_unread_log: bool = False
        #: preload-file was loaded; all other files are unread.
        self.is_preloaded: bool = False
        self.older: OlderLog = OlderLog()

    def choose(self) -> list[LoadedFile]:
        """The files to load, in order.  Raises LoadError if they cannot be determined."""
        files = self._newest()
        manifest, config = self.log_files.manifest, self._config
        if not files or not files[0].is_log or self.is_preloaded or manifest.record is not None or manifest.segments:
            return files
        if not renames.may_rename_series(self.disk, [self.log_files.path(each.name) for each in manifest.increments]):
            return files
        if self.is_snapshot_current():
            self._log("notice", f"{self.snapshots.path()} is loaded in place of the older log, whose data it has")
            return [self._snapshot(self.snapshots.path(), becomes_base=config.flag("appendonly"))]
        text_logs = [os.path.join(config.string("dir"), name) for name in (config.string("logfile"), LOG_FILE) if name]
        self.older.has_old_renames, warning = renames.judge(self.disk, text_logs)
        if warning:
            self._log("warning", warning)
        return files

    def _newest(self) -> list[LoadedFile]:
        config, path = self._config, self.snapshots.path()
        if preloaded := config.string("preload-file"):
            self.is_preloaded = True
            self._log("warning", f"{preloaded} is loaded, and nothing else, as at every start with preload-file")
            return self._preloaded(*preloaded.partition(":")[::2])
        if self.snapshots.is_guest():
            self._log("notice", f"Another server keeps its data in {config.string('dir')}, so nothing is loaded")
            return []
        wants_log = config.flag("appendonly")
        has_snapshot = bool(config.text("dbfilename")) and self.disk.exists(path)
        if not has_snapshot and not wants_log and not config.save_points():
            self._compare_with_log((b"", b""))
            return []
        relation = self._relation(path) if has_snapshot else Relation.OLDER
        if not wants_log and relation not in (Relation.OLDER, Relation.TOUCHED):
            self._compare_with_log(self._log_state(path))
            return [self._snapshot(path, becomes_base=False)]
        if relation is Relation.UNKNOWN and "appendonly" not in config.chosen:
            self._refuse_unrelated(path)  # before `open`, which moves the single file of an older Redis
        files = self.log_files.open()
        if not files:
            if wants_log:
                self._refuse_lost_log(has_snapshot)
            if has_snapshot and wants_log:
                self._log("notice", f"{path} becomes the base of the new append only file")
            return [self._snapshot(path, becomes_base=wants_log)] if has_snapshot else []
        if relation is Relation.NEWER:
            self._log("notice", f"{path} was written after the append only file, and becomes its new base")
            self.has_unread_log = self._log_state(path)[0] == b"beside"
            return [self._snapshot(path, becomes_base=True)]
        self._refuse_rival(path, relation)
        self._refuse_incomplete_log(files[-1])
        if not files[0].is_shared:  # otherwise it will soon have more than we load
            self.log_files.note_known()  # a client may turn the log off while it loads, and on again later
        if not wants_log:
            reason = f"{path} is older" if has_snapshot else f"There is no {path}"
            self._log("notice", f"{reason}: the append only file is loaded")
        if has_snapshot:
            self._compare_with_snapshot(path)
        return files

    def _relation(self, path: str) -> Relation:
        log, note = self.log_files.on_disk(), self.log_files.snapshot_note()
        kind, state = self._log_state(path)
        if log.is_at(state):
            return Relation.SAME if kind == b"on" else Relation.NEWER
        if not log.state():
            return Relation.UNKNOWN
        if noted := note.state_of(path, log):
            is_checked = noted != PASSED_OVER and log.has_record() and self._config.flag("aof-checksum")
            return Relation.AHEAD if is_checked and log.ends_before(state) else Relation.OLDER
        if note.is_suspended() or not self.disk.is_file(path):
            return Relation.OLDER
        if log.has_record():
            return Relation.TOUCHED if note.has_bytes_of(path) else Relation.FOREIGN
        may_have_passed = is_older_state(state) or log.has_passed(state)
        return Relation.OLDER if kind == b"on" and may_have_passed else Relation.UNKNOWN

    def _refuse_rival(self, path: str, relation: Relation) -> None:
        """Raises LoadError if the user may want the RDB file in place of the log."""
        folder, manifest = self.log_files.folder(), self.log_files.manifest_path()
        take_snapshot, take_log = remedies.take_snapshot(path, folder), remedies.take_log(path)
        if relation is Relation.AHEAD:
            problem = f"{path} has writes that are missing at the end of the append-only file in {folder}"
            raise LoadError(remedies.explained(problem, take_snapshot, remedies.accept_short_log(manifest)))
        note = self.log_files.snapshot_note().path
        if relation is Relation.TOUCHED:
            cause = f"it is older than the append-only file, but has been touched since {note} recorded it"
            problem = f"{path} may be a restored backup: {cause}"
            raise LoadError(remedies.explained(problem, take_log, take_snapshot))
        if relation is Relation.FOREIGN:
            problem = f"{path} may be a restored backup: the append-only file has not recorded it in {note}"
            raise LoadError(remedies.explained(problem, take_snapshot, take_log))

    def _refuse_unrelated(self, path: str) -> None:
        """Raises LoadError if there is a log beside the RDB file."""
        log = self.log_files.folder() if self.log_files.on_disk().state() else self.log_files.single_file()
        if self.disk.exists(log):
            problem = f"Nothing tells whether {path} or the append-only file {log} is newer"
            setting = "Set appendonly to yes or no, as the server had that wrote them, or move one away"
            raise LoadError(
                remedies.explained(problem, setting, remedies.take_snapshot(path, log), remedies.take_log(path))
            )

    def _refuse_lost_log(self, has_snapshot: bool) -> None:
        """Raises LoadError if a history or the files of `miniredis.open` tell of a log that is gone."""
        folder, manifest, exists = self.log_files.folder(), self.log_files.manifest_path(), self.disk.exists
        signs = Folder(self._config.string("dir"), self.disk).file(SYNCED_NOTE), folder + HISTORY
        if any(map(exists, signs)) and not exists(manifest) and not exists(folder + REPLACED):
            result = f"only {self.snapshots.path()}, which may be older" if has_snapshot else "no data"
            problem = f"The folder has had an append-only file, but {manifest} is gone. That leaves {result}"
            remedy = "Put the append-only file back if you can, or set its earlier names"
            raise LoadError(remedies.explained(problem, remedy, remedies.accept_lost_log(folder)))

    def _refuse_incomplete_log(self, last: LoadedFile) -> None:
        """Raises LoadError if the manifest or the files beside it show that the log has had later writes."""
        files, manifest = self.log_files, self.log_files.manifest_path()
        if last.is_shared:  # its writer may have gone on since the manifest was read
            return
        for entry in files.manifest.increments[-1:]:
            size = self.disk.size_without_zeros(last.path, min(entry.size, self.disk.size(last.path)))
            if size < entry.size:
                problem = f"{last.path} had {entry.size} bytes when its server stopped, and has only {size} now"
                raise LoadError(
                    remedies.explained(problem, "Put a whole copy back if you can", remedies.accept_short_log(manifest))
                )
            # A replica that was killed just after a full synchronisation gets the data from its primary again.
            if not self._engine.role.starts_as_replica and (later := files.later_writes()):
                problem = f"{', '.join(later)} has later writes than the files that {manifest} lists"
                remedy = (
                    "If the server was killed just after a full synchronisation, it lacks all data of that: start it "
                    "with replicaof, or in a cluster first let another node take over its slots. If you have copied "
                    "older files over newer ones, put the newer ones back"
                )
                raise LoadError(remedies.explained(problem, remedy, remedies.drop_unlisted(manifest)))

    def _compare_with_snapshot(self, path: str) -> None:
        """Log a warning, and protect the RDB file, which is not loaded, unless the log has all its data."""
        log = self.log_files.on_disk()
        if self.is_snapshot_current() or log.has_passed(self.log_files.snapshot_note().state_of(path, log)):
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
        reader = RdbReader(self._engine.keyspace.values, verify=False)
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
