"""The directory of the append-only files: its manifest, new files, and those that can be deleted."""

import os
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis.config.config import Config
from miniredis.data_folder import names
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.log_lock import LogInUse, LogLock, foreign_written, is_locked
from miniredis.formats.aof import AFTER_LINE, MAX_ANNOTATION
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import (
    BASE,
    HISTORY,
    INCREMENT,
    LAST_SEGMENT_SEQUENCE,
    SWAPS_SUFFIX,
    Manifest,
    ManifestEntry,
    parse_manifest,
)
from miniredis.persistence import remedies
from miniredis.persistence.loading import Inaccessible, LoadedFile, LoadError, inaccessible
from miniredis.persistence.log_state import LogOnDisk, Rereader
from miniredis.persistence.lost_manifest import LogFolder, keep_spare
from miniredis.persistence.snapshot_note import SnapshotNote

_DISPOSABLE: Final = (names.KEY_LIST, names.RESERVE, names.KEY_MAP)
_NOTES: Final = (names.LOCK, names.SNAPSHOT_NOTE, names.USES, names.SPARE, names.GIT_ATTRIBUTES)


class FilesInUse(LoadError):
    """Another server writes the append-only files; the message names it."""


class AofFiles:
    """The directory of one server and the contents of its manifest."""

    def __init__(self, config: Config, disk: Disk) -> None:
        self.config: Config = config
        self.disk: Disk = disk
        self.manifest: Manifest = Manifest()
        #: The last manifest that this server has begun to write, with its text.
        self._written: tuple[bytes, Manifest] | None = None
        self._reader = Rereader(disk)
        self._folder: str = ""
        #: Sequence of the last base that was started.  The manifest on disk may contain it even if that attempt failed.
        self._base_sequence: int = 0
        #: The least sequence of a new increment.  See `keep_linked`.
        self._least_increment: int = 1
        #: The directory whose data has been loaded, or was written by this server, and its state then, if readable.
        self._known_folder: str = ""
        self._known_state: bytes | None = None
        #: After a failed commit: the state before it, which the next manifest continues.
        self._uncommitted_state: bytes = b""
        #: The identities of the manifest and the increments stand in for the state if the files cannot be read.
        self._known_identities: list[tuple[int, int, int, int]] = []
        #: The paths of files that failed rewrites have left.
        self._abandoned: set[str] = set()
        #: None if no other server can use the directory, as in simulations.
        self.lock: LogLock | None = None
        #: The names of the segments that this server reads, whether or not the manifest lists them.
        self.segments_in_use: set[bytes] = set()

    # -- other servers

    def lock_path(self) -> str:
        return self.path(self.prefix()) + names.LOCK

    def claim(self) -> str:
        """Lock the files before they are changed; return the reason if the file system cannot lock them.

        Raises FilesInUse if another server uses them, OSError if the directory cannot be created.
        """
        if self.lock is None:
            return ""
        self._refuse_foreign_writer()
        self.disk.make_folder(self.folder())
        try:
            self.lock.acquire(self.lock_path())
        except LogInUse as problem:
            raise FilesInUse(f"{problem}. Give each server a dir of its own") from None
        except OSError as problem:
            return problem.strerror or str(problem)
        return ""

    def _refuse_foreign_writer(self) -> None:
        """Raise if another program writes the log.  Redis and Valkey take no lock, so only a lease shows them."""
        if self.lock is None:
            return
        if path := foreign_written(self.path(self.prefix()), self.single_file(), self.lock.path == self.lock_path()):
            raise FilesInUse(f"Another program is writing {path}. Stop it first, or use another dir")

    def release(self) -> None:
        if self.lock is not None:
            self.lock.release()

    def is_used_by_another(self) -> bool:
        """Whether another server is writing these files."""
        if self.lock is None or self.lock.path == self.lock_path():
            return False
        return is_locked(self.lock_path()) or bool(foreign_written(self.path(self.prefix()), self.single_file()))

    def single_file(self) -> str:
        """The path at which Redis before version 7 has its log."""
        return os.path.join(self.config.string("dir"), self.config.string("appendfilename"))

    def _of_other_logs(self, suffix: str) -> list[str]:
        """Paths of the manifests or locks of logs with other names in the same directory."""
        own = os.fsdecode(self.prefix()) + suffix
        return [os.path.join(self.folder(), name) for name in self._names() if name.endswith(suffix) and name != own]

    def has_files(self) -> bool:
        return any(not name.endswith(_NOTES + _DISPOSABLE) for name in self._names())

    def set_aside(self) -> str:
        """Move the files of this log to a new directory, and return its name.  Raises OSError."""
        disk, folder = self.disk, self.folder()
        if self._of_other_logs(names.MANIFEST) or self._of_other_logs(names.LOCK):
            kept = disk.free_name(folder)
            disk.make_folder(kept)
            self.manifest = Manifest()
            prefix = os.fsdecode(self.prefix())
            for name in [prefix + names.MANIFEST, prefix + names.SPARE, prefix, *self._strays()]:
                if disk.exists(os.path.join(folder, name)):
                    disk.rename(os.path.join(folder, name), os.path.join(kept, name))
            return kept
        try:
            kept = disk.set_aside(folder)
        except PermissionError:
            if self.lock is None or not self.lock.path:
                raise
            return self._set_aside_unlocked()
        self.manifest = Manifest()
        if self.lock is not None and self.lock.path:
            disk.make_folder(folder)
            disk.rename(os.path.join(kept, os.path.basename(self.lock.path)), self.lock.path)
        return kept

    def _set_aside_unlocked(self) -> str:
        """Windows does not rename a directory while a file in it is open, so the lock must end for that moment."""
        self.release()
        try:
            kept = self.disk.set_aside(self.folder())
            self.manifest = Manifest()
            return kept
        finally:
            self.claim()

    # -- loaded data

    def note_known(self) -> None:
        """Mark the files as loaded or written by this server, so that newer ones may replace them."""
        self._known_folder, self._known_state, self._uncommitted_state = self.folder(), None, b""
        self._known_identities = self._identities()
        with suppress(OSError):
            self._known_state = self.on_disk().state()

    def _identities(self) -> list[tuple[int, int, int, int]]:
        """Those of the manifest and of its increments; none if that is empty, or if a file is missing."""
        paths = [self.manifest_path(), *[self.path(entry.name) for entry in self.manifest.increments]]
        with suppress(OSError):
            return [] if self.manifest.is_empty() else [self.disk.identity(path) for path in paths]
        return []

    def note_failed_commit(self) -> None:
        """The manifest may have been replaced all the same, but the server goes on with the earlier one."""
        earlier = self._uncommitted_state or self._known_state or b""
        self.note_known()
        self._uncommitted_state = earlier

    def is_loaded(self) -> bool:
        """Whether this server has loaded or written the files, however they may have changed since."""
        return self._known_folder == self.folder()

    def is_known(self) -> bool:
        """Whether the files are as they were at `note_known`.  Raises OSError."""
        if not self.is_loaded():
            return False
        is_untouched = bool(self._known_identities) and self._known_identities == self._identities()
        try:
            return is_untouched if self._known_state is None else self.on_disk().state() == self._known_state
        except OSError:
            if is_untouched:
                return True
            raise

    def is_continued_in(self, path: str) -> bool:
        """Whether the files have only grown since `note_known`, and include this one.  Raises OSError."""
        log = self.on_disk()
        known = self._known_state
        return log.has_file(path) and (known is None or any(map(log.has_passed, (known, self._uncommitted_state))))

    def lacks_closed_file(self) -> bool:
        """Whether an earlier increment is missing, or a segment that only the next start will read."""
        for entry in (*self.manifest.segments, *self.manifest.increments[:-1]):
            if entry.name not in self.segments_in_use:
                try:
                    self.disk.size(self.path(entry.name))
                except OSError as problem:
                    return isinstance(problem, FileNotFoundError)
        return False

    def keep_linked(self) -> str:
        """Keep the files in a new directory, and return its name; they also stay here, so a crash finds them.

        Returns an empty string if they cannot be loaded or linked: `adopt` then moves them.
        """
        disk, folder = self.disk, self.folder()
        # The server's own files may stay beside an older manifest.  They must not look newer than its next files.
        self._base_sequence = max(self._base_sequence, self.manifest.next_base_sequence() - 1)
        self._least_increment = max(self._least_increment, self.manifest.next_increment_sequence())
        self.manifest = Manifest()
        kept = disk.free_name(folder)
        try:
            if not disk.exists(self.manifest_path()) or not self.open():
                return ""
            disk.make_folder(kept)
            for path in [*[self.path(entry.name) for entry in self.manifest.files()], self.manifest_path()]:
                disk.link(path, os.path.join(kept, os.path.basename(path)))
            disk.sync_folder(kept)
        except LoadError, OSError:
            with suppress(OSError):
                os.rmdir(kept)
            return ""
        self.note_known()
        return kept

    def adopt(self) -> str:
        """Prepare the directory for new files: use its manifest, or rename it if its data was never loaded.

        Returns the new name of a renamed directory, or an empty string.  Raises OSError if neither is possible.
        """
        earlier, self.manifest = self.manifest, Manifest()
        if self.disk.exists(self.manifest_path()):
            try:
                self.open()
                if self.manifest.is_empty() or self.is_known():
                    return ""
            except LoadError as problem:
                if isinstance(problem, Inaccessible) and not earlier.is_empty():
                    self.manifest = earlier  # the server need not read its own manifest
                    if self.is_known():
                        return ""
        elif all(_is_temporary(name) or self._is_empty(name) for name in self._strays()):
            return ""
        return self.set_aside()

    def on_disk(self) -> LogOnDisk:
        """Raises OSError."""
        return LogOnDisk(self.disk, self._reader, self.manifest_path(), self._written)

    def snapshot_note(self) -> SnapshotNote:
        return SnapshotNote(self.disk, self.path(self.prefix()))

    # -- names

    def folder(self) -> str:
        """The directory of the files; CONFIG SET dir does not change it while the log is in use."""
        if not self._folder:
            self.choose_folder()
        return self._folder

    def choose_folder(self) -> None:
        """Use the directory that the configuration names now."""
        self._folder = os.path.abspath(os.path.join(self.config.string("dir"), self.config.string("appenddirname")))

    def path(self, name: bytes) -> str:
        # On Windows, a backslash or a drive in a manifest would lead out of the directory.
        return os.path.join(self.folder(), os.path.basename(os.fsdecode(name)))

    def prefix(self) -> bytes:
        return self.config.text("appendfilename")

    def manifest_path(self) -> str:
        return self.path(self.prefix()) + names.MANIFEST

    def next_base(self, is_rdb: bool) -> ManifestEntry:
        """A new entry for a base; names are never used twice."""
        sequence = max(self.manifest.next_base_sequence(), self._base_sequence + 1)
        while not self._is_free(name := names.base(self.prefix(), sequence, is_rdb)):
            sequence += 1
        self._base_sequence = sequence
        return ManifestEntry(name, sequence, BASE)

    def next_increment(self, follows_segments: bool = False) -> ManifestEntry:
        least = max(self._least_increment, LAST_SEGMENT_SEQUENCE + 1 if follows_segments else 1)
        sequence = max(self.manifest.next_increment_sequence(), least)
        while not self._is_free(name := names.increment(self.prefix(), sequence)):
            sequence += 1
        return ManifestEntry(name, sequence, INCREMENT)

    def _is_free(self, name: bytes) -> bool:
        """Whether this file does not exist or is empty: files missing in the manifest must not be overwritten."""
        path = self.path(name)
        return not self.disk.exists(path) or self.disk.size(path) == 0

    def temporary_path(self, label: int | str) -> str:
        """`label`: the process ID, or the label of a writer."""
        return self.path(f"{names.NEW_BASE}{label}.aof".encode())

    # -- the manifest

    def open(self) -> list[LoadedFile]:
        """Read the manifest, or import the single file of an older version; return the files to load, in order."""
        disk = self.disk
        path = self.manifest_path()
        try:
            if disk.exists(path):
                self.manifest = parse_manifest(disk.read_file(path), self.config.flag("aof-checksum"))
            else:
                self._take_over_old_file()
        except FormatError as problem:
            raise self._bad_manifest(f"{path}: {problem}") from None
        except OSError as problem:
            raise inaccessible(problem, path) from None
        if self.manifest.is_empty() and not disk.exists(path) and (left := self._remains()):
            raise self._bad_manifest(f"{self.folder()} has files ({left[0]}) but no manifest to say what they are")
        entries = self.manifest.files()
        if entries:
            self._refuse_older_manifest()
        for entry in entries:
            self._check_file(entry, entry is entries[-1])
        return self.to_load()

    def _remains(self) -> list[str]:
        """The names of the files that are written only after a manifest, those with data first."""
        notes = [os.fsdecode(self.prefix()) + each for each in (names.SPARE, names.SNAPSHOT_NOTE, names.USES)]
        found = [name for name in self._strays() if name.endswith(names.KEY_LIST) or not _is_temporary(name)]
        return found + [name for name in self._names() if name in notes]

    def _refuse_older_manifest(self) -> None:
        path = self.manifest_path()
        try:
            newer = LogFolder(self.disk, path).for_older(self.manifest)
        except OSError:  # a folder can be loaded even if it cannot be listed
            return
        if newer is not None and not self.is_used_by_another():  # a writer may have gone on since the read
            remedy = remedies.new_manifest(path, "the newer files", newer.doubt)
            raise LoadError(remedies.explained(f"{path} is older than the files beside it", remedy))

    def _bad_manifest(self, problem: str) -> LoadError:
        path = self.manifest_path()
        found = []
        with suppress(OSError):
            if (new := LogFolder(self.disk, path).for_lost()) is not None:
                found.append(remedies.new_manifest(path, "the files that are there", new.doubt))
        with suppress(OSError, FormatError):
            if not parse_manifest(self.disk.read_file(path), verify=False).is_empty():
                found.append(remedies.renew_checksums(path))
        return LoadError(remedies.explained(problem, *found, remedies.without_log(path)))

    def to_load(self) -> list[LoadedFile]:
        """The files of the manifest, in order, with details for loading."""
        disk = self.disk
        entries = self.manifest.files()
        last = len(entries) - 1
        is_shared = self.is_used_by_another()
        # If the first step of a rewrite failed, there is an empty file after the one that was still written.
        while last > 0 and disk.size(self.path(entries[last].name)) == 0:
            last -= 1
        places = range(len(entries) - len(self.manifest.increments), last)
        last = next((place for place in places if self._has_lost_end(entries[place], entries[place + 1])), last)
        files = [
            LoadedFile(self.path(entry.name), os.fsdecode(entry.name), is_log=True, may_be_torn=place >= last)
            for place, entry in enumerate(entries)
        ]
        for file, entry in zip(files, entries, strict=True):
            file.sequence = entry.sequence
            file.may_be_torn = file.may_be_torn and not file.is_segment()
            file.is_shared = is_shared
            file.manifest = self.manifest_path()
        for file in [] if is_shared else files[last + 1 :]:
            file.follows_gap = disk.size(file.path) > 0
        return files

    def _has_lost_end(self, entry: ManifestEntry, following: ManifestEntry) -> bool:
        """Whether the power has failed before the last sync of an increment.  No later one was synced then."""
        disk, path, later = self.disk, self.path(entry.name), self.path(following.name)
        head = disk.read_part(later, 0, MAX_ANNOTATION)
        if found := AFTER_LINE.match(head):
            return entry.size == int(found[1]) <= disk.size_without_zeros(path, disk.size(path)) < int(found[2])
        is_torn_line = head.startswith((b"#", b"\0")) and b"\n" not in head
        is_last = following is self.manifest.increments[-1]
        return is_torn_line and is_last and disk.size_without_zeros(later, disk.size(later)) < MAX_ANNOTATION

    def _check_file(self, entry: ManifestEntry, is_last: bool) -> None:
        path = self.path(entry.name)
        with suppress(OSError):
            if self.disk.size(path) >= entry.size:
                return
        manifest, present = self.manifest_path(), [os.fsencode(name) for name in self._names()]
        remedy = remedies.without_log(manifest) if entry is self.manifest.files()[0] else remedies.cut(manifest)
        if entry is self.manifest.base and self.manifest.segments:
            remedy = remedies.empty_base(manifest)
        elif entry in self.manifest.segments:
            remedy = remedies.new_swaps(manifest) if entry.name.endswith(SWAPS_SUFFIX) else remedies.drop_keys(manifest)
        if self.manifest.segments and sum(each.name not in present for each in self.manifest.files()) > 1:
            remedy = remedies.drop_files(manifest)
        if not self.disk.exists(path):
            problem = f"{manifest}: the file {os.fsdecode(entry.name)} is in the manifest but not on the disk"
            raise LoadError(remedies.explained(problem, "Put it back if you can", remedy))
        size = self.disk.size(path)
        if size < entry.size and not is_last:
            problem = f"{path}: unexpected end of file at offset {size}, {entry.size} bytes were written"
            renewal = [] if path.endswith(".rdb") else [remedies.renew_checksums(manifest)]
            raise LoadError(remedies.explained(problem, *renewal, remedy))

    def _take_over_old_file(self) -> None:
        """Import a single append-only file from `dir` as the base."""
        old, name = self.single_file(), self.prefix()
        there = self.disk.exists(self.path(name))
        if not self.disk.exists(old) and not there:
            return
        self._refuse_foreign_writer()
        manifest = Manifest()
        manifest.base = ManifestEntry(name, 1, BASE)
        self.disk.make_folder(self.folder())
        if not there:
            self.disk.rename(old, self.path(name))
        self.snapshot_note().suspend()  # with our manifest, an RDB file without a note would look like a backup
        self.save(manifest)

    def begin_folder(self) -> None:
        """Create the directory with an empty manifest, so that files are ignored until the manifest lists them.

        It takes the place of none that another program has deleted: a start would find no data, and not complain.
        """
        self.disk.make_folder(self.folder())
        if self.manifest.is_empty() and not self.disk.exists(self.manifest_path()):
            self.save(Manifest())

    def save(self, manifest: Manifest) -> None:
        """Write this manifest to disk and use it.  If that raises OSError, the old one stays in use."""
        self.writing(manifest)()
        self.manifest = manifest

    def writing(self, manifest: Manifest) -> Callable[[], None]:
        """A function that writes this manifest, for any thread; the caller then sets `manifest`."""
        path = self.manifest_path()
        manifest.record_format()
        text = manifest.format(self.config.flag("aof-checksum"))
        self._written = written = text, manifest.copy()
        has_new_names = not set(self.manifest.files()).issuperset(manifest.files())
        known = {entry.name for entry in self.manifest.files()}
        added = [self.path(entry.name) for entry in manifest.files() if entry.name not in known]

        def write() -> None:
            for file in added:
                self.give_rights(file)
                self.give_rights(file + names.KEY_LIST)
            if has_new_names:  # a disk may store the manifest's name before theirs
                self.disk.sync_folder(os.path.dirname(path))
            self.disk.replace(path, text)
            keep_spare(self.disk, path, written[1], text)
            with suppress(OSError):  # it only spares the reactor the first read of these files
                LogOnDisk(self.disk, self._reader, path, written).state()

        return write

    def give_rights(self, path: str) -> None:
        """Give a new file the rights of the manifest, so that a log that was opened to a group stays so."""
        self.disk.copy_rights(self.manifest_path(), path)

    def renew_spare(self) -> None:
        """At the start: another server may have written the manifest, or a kill may have left the spare behind."""
        with suppress(OSError):
            keep_spare(self.disk, self.manifest_path(), self.manifest, self.disk.read_file(self.manifest_path()))

    def later_writes(self) -> list[str]:
        """The paths of the increments with data that would follow those of the manifest."""
        with suppress(OSError):
            return LogFolder(self.disk, self.manifest_path()).later_writes(self.manifest)
        return []

    def with_last_size(self, size: int) -> Manifest:
        """The manifest with this minimum size of the last increment; -1 for none."""
        manifest = self.manifest.copy()
        for last in manifest.increments[-1:]:
            manifest.increments[-1] = ManifestEntry(last.name, last.sequence, last.kind, size)
        return manifest

    def with_increment(self, entry: ManifestEntry, closed_size: int = -1) -> Manifest:
        """The manifest with one more increment; `closed_size` is the minimum size of the previous one."""
        manifest = self.with_last_size(closed_size) if closed_size >= 0 else self.manifest.copy()
        manifest.increments.append(entry)
        return manifest

    def note_end(self, path: str, size: int) -> None:
        """Record the synced size of the last increment at a stop, so that a start notices a loss.  Raises OSError."""
        if not self.config.flag("aof-checksum") or self.unread_strays():  # see `may_lack_lines`
            return
        for last in self.manifest.increments[-1:]:
            if self.path(last.name) == path and size > max(last.size, 0):
                self.save(self.with_last_size(size))

    def with_base(
        self, base: ManifestEntry, first_increment: int, segments: list[ManifestEntry] | None = None
    ) -> Manifest:
        """The manifest after a rewrite: a new base and the increments from `first_increment` on; others are history."""
        manifest = self.manifest.copy()
        if manifest.base is not None:
            manifest.history.append(ManifestEntry(manifest.base.name, manifest.base.sequence, HISTORY))
        manifest.base = base
        # Segments in use are deleted when no snapshot needs them.
        unused = [entry for entry in manifest.segments if entry.name not in self.segments_in_use]
        manifest.history += [ManifestEntry(entry.name, entry.sequence, HISTORY) for entry in unused]
        manifest.segments = segments or []
        kept: list[ManifestEntry] = []
        for entry in manifest.increments:
            if entry.sequence >= first_increment:
                kept.append(entry)
            else:
                manifest.history.append(ManifestEntry(entry.name, entry.sequence, HISTORY))
        manifest.increments = kept
        return manifest

    # -- unused files

    def without_history(self) -> tuple[Manifest, Callable[[], None]] | None:
        """The manifest without history files, and a function that deletes them and writes it; None if none exist."""
        if not self.manifest.history or self.config.flag("aof-disable-auto-gc"):
            return None
        manifest = self.manifest.copy()
        manifest.history = []
        paths = [self.path(entry.name) for entry in self.manifest.history]
        paths += [path + names.KEY_LIST for path in paths if path.endswith(names.SEGMENT)]
        write = self.writing(manifest)

        def work() -> None:
            for path in paths:
                with suppress(OSError):
                    self.disk.unlink(path)
            write()

        return manifest, work

    def delete_unlisted(self, entry: ManifestEntry) -> None:
        """Delete a file unless the manifest on disk lists it, as it may after a commit that has failed at its end."""
        self._abandoned.add(self.path(entry.name))
        with suppress(OSError, FormatError):
            path = self.manifest_path()
            listed = parse_manifest(self.disk.read_file(path), verify=False).files() if self.disk.exists(path) else []
            if all(each.name != entry.name for each in listed):
                self.disk.unlink(self.path(entry.name))
                self._abandoned.remove(self.path(entry.name))

    def delete_abandoned(self) -> None:
        """After a commit: delete the files that `delete_unlisted` had to leave."""
        listed = {self.path(entry.name) for entry in (*self.manifest.files(), *self.manifest.history)}
        paths, self._abandoned = self._abandoned - listed, set()
        for path in sorted(paths):
            if os.path.dirname(path) == self.folder():
                with suppress(OSError):
                    self.disk.unlink(path)

    def sync_after_kill(self) -> None:
        """Sync what an interrupted rewrite may not have, before anything is deleted or promised because of it."""
        earlier = self.manifest.increments[-2:-1]
        for entry in earlier:
            self.disk.sync_path(self.path(entry.name))
        if earlier or self.manifest.history or self._strays():
            self.disk.sync_folder(self.folder())

    def delete_strays(self, only_unfinished: bool = False) -> list[str]:
        """Delete files that an interrupted rewrite left behind, and return their names."""
        strays = self._strays()
        segments = (names.SEGMENT, names.SWAPS)
        has_data = [
            name for name in strays if not (_is_temporary(name) or name.endswith(segments) or self._is_empty(name))
        ]
        # A rewrite enters its increment before it writes a base.  So a base beside an unlisted one is of a later log.
        is_rewrite = len(self.manifest.increments) > 1 and all(name.endswith(names.BASES) for name in has_data)
        is_rewrite = is_rewrite and not any(name.endswith(names.INCREMENT) for name in strays)
        is_interrupted = (is_rewrite or not has_data) and not self.may_lack_lines()
        found = [name for name in strays if is_interrupted or _is_temporary(name) or self._is_empty(name)]
        if only_unfinished:
            # After a failed commit, the manifest on disk may be the one that was written last.
            written = {os.fsdecode(entry.name) for entry in self._written[1].files()} if self._written else set()
            found = [name for name in found if name.removesuffix(names.KEY_LIST) not in written]
            found = [name for name in found if name.removesuffix(names.KEY_LIST).endswith(names.SEGMENT)]
            found += [name for name in strays if name.startswith(names.NEW_BASE)]
        for name in found:
            with suppress(OSError):
                self.disk.unlink(os.path.join(self.folder(), name))
        return [name for name in found if not name.endswith(names.RESERVE)]

    def may_lack_lines(self) -> bool:
        """Whether the manifest has no checksum; files that it does not name then stay, for a corrected one."""
        return not self.manifest.is_verified and self.config.flag("aof-checksum")

    def unread_strays(self) -> list[str]:
        """The names of the files with data that the manifest does not name."""
        return [name for name in self._strays() if not _is_temporary(name) and not self._is_empty(name)]

    def move_aside(self, strays: list[str]) -> str:
        """Move these files to a new directory, and return its name."""
        kept = self.disk.free_name(self.folder())
        self.disk.make_folder(kept)
        for name in strays:
            self.disk.rename(os.path.join(self.folder(), name), os.path.join(kept, name))
        return kept

    def _is_empty(self, name: str) -> bool:
        try:
            return self.disk.size(os.path.join(self.folder(), name)) == 0
        except OSError:
            return False

    def _strays(self) -> list[str]:
        """Files with names of this log that are not in the manifest."""
        # The name of a temporary file does not say to which log it belongs.
        is_shared = any(is_locked(path) for path in self._of_other_logs(names.LOCK))
        process = str(os.getpid()) if is_shared else "[0-9]+"
        pattern = names.of_log(os.fsdecode(self.prefix()), process)
        known = {os.fsdecode(entry.name) for entry in (*self.manifest.files(), *self.manifest.history)}
        known.update(map(os.fsdecode, self.segments_in_use))
        unknown = [name for name in self._names() if name.removesuffix(names.KEY_LIST) not in known]
        return sorted(filter(pattern.fullmatch, unknown))

    def _names(self) -> list[str]:
        try:
            return self.disk.list(self.folder())
        except OSError:
            return []


def _is_temporary(name: str) -> bool:
    return name.startswith("temp-") or name.endswith((names.TEMPORARY, *_DISPOSABLE))
