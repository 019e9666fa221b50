"""Takes the data along when `dbfilename`, `appendfilename` or `appenddirname` changes.

Nothing is renamed, so the names in settings.json lead to all data at every moment:

1. names.json records the old and the new names.
2. Each file gets its new name as a hard link, or a copy if the file system has none.
3. The server loads the data under the new names.
4. It replaces settings.json.  **This is the moment of the change.**  No client was served before it.
5. The names that settings.json does not have are removed.  After a kill or a failed start, the next start does this.
"""

import os
from contextlib import suppress
from typing import Final

from miniredis.app.folder_server.settings import Settings, Unusable
from miniredis.data_folder import names
from miniredis.data_folder.copying import take_file
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.served_names import FileNames, NameRecord, left_behind, read_names, write_names
from miniredis.embedded.channel import Launch
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import parse_manifest
from miniredis.persistence.snapshot_note import SnapshotNote

#: The files of a log whose names change with its prefix.  The others keep their names, since the manifest lists them.
PREFIXED: Final = (names.MANIFEST, names.SPARE, names.SNAPSHOT_NOTE, names.USES)
#: The files that each server makes for itself.
NOT_TAKEN: Final = (names.LOCK, names.RESERVE, names.MANIFEST + names.TEMPORARY)


class NameChange:
    """Call `begin` before the load, with the folder locked, and `commit` after it.  Raises `Unusable` and `OSError`."""

    def __init__(self, settings: Settings, launch: Launch) -> None:
        self._settings = settings
        self._launch = launch
        self._folder = settings.folder
        self._wanted = FileNames.of(settings.remembered | settings.keywords)
        #: The warning for the application if the data of a closed folder gets other names; otherwise empty.
        self.renaming = ""

    def begin(self) -> None:
        folder, wanted, present = self._folder, self._wanted, FileNames.of(self._settings.remembered)
        self._finish(present)
        # A restart changes the names of the data that is open.  In a closed folder, names can also select other data.
        old = present if self._launch.replacing and wanted != present else left_behind(folder, present, wanted)
        if old is not None and not self._launch.overrides and not wanted.data_files(folder):
            raise Unusable(
                f"it would be empty, since its data is under {_differences(old, wanted)}. Pass that, or pass "
                "override=True to give the data the new names. A second database needs another folder"
            )
        known = read_names(folder).served
        served = list(dict.fromkeys([wanted, *(each for each in (present, *known) if each.data_files(folder))]))
        if old is not None:
            self._link(old, NameRecord(served, [old, wanted]))
            if not self._launch.replacing:
                self.renaming = (
                    f"the data under {_differences(old, wanted)} has moved to {_differences(wanted, old)}. "
                    "A second database needs another folder"
                )
        elif served != (known or [FileNames.of({})]):
            with suppress(OSError):  # the disk is full, and the record only guards against lost settings
                write_names(folder, NameRecord(served, []))

    def commit(self) -> None:
        """Also stores the other keywords."""
        self._settings.keep(must_remember=bool(read_names(self._folder).changing))
        with suppress(OSError):  # the next start removes the old names
            self._finish(self._wanted)

    def _link(self, old: FileNames, record: NameRecord) -> None:
        folder, disk, new = self._folder, self._folder.disk, self._wanted
        try:
            pairs = _pairs(folder, old, new)
        except FormatError as problem:
            raise Unusable(f"{old.manifest()}: {problem}; repair it before you change the names of files") from problem
        for target in [target for _, target in pairs] + _own_files(folder, new, old):
            if os.path.lexists(target):
                raise Unusable(f"its data cannot get the name {target}, which exists; move that away")
        if old != FileNames.of(self._settings.remembered):  # the settings were lost
            self._settings.remember(self._settings.remembered | old.directives())
        write_names(folder, record)
        for source, target in pairs:
            disk.make_folder(os.path.dirname(target))
            take_file(disk, source, target, links=True)
        for parent in {os.path.dirname(target) for _, target in pairs}:
            disk.sync_folder(parent)
        prefix = os.path.join(folder.path, new.log_folder, new.prefix)
        if old.snapshot != new.snapshot and disk.exists(prefix + names.SNAPSHOT_NOTE):  # the note has the old name
            SnapshotNote(disk, prefix).suspend()

    def _finish(self, present: FileNames) -> None:
        """Remove the other side of a change."""
        folder, disk = self._folder, self._folder.disk
        record = read_names(folder)
        if len(record.changing) != 2:
            return
        old, new = record.changing
        unused, used = (old, new) if present == new else (new, old)
        prefixes = [os.path.join(folder.path, each.log_folder, each.prefix) for each in (unused, used)]
        paths = [prefixes[0] + suffix for suffix in NOT_TAKEN] if prefixes[0] != prefixes[1] else []
        for path in paths + _own_files(folder, unused, used)[::-1]:
            if os.path.lexists(path):  # also false for a name that no file can have
                disk.unlink(path)
        if prefixes[0] != prefixes[1]:
            _remove_empty(os.path.join(folder.path, _history(unused)))
        if unused.log_folder != used.log_folder:
            for suffix in ("", names.HISTORY):
                _remove_empty(os.path.join(folder.path, unused.log_folder + suffix))
        for parent in filter(os.path.isdir, (os.path.dirname(prefixes[0]), folder.path)):
            disk.sync_folder(parent)
        write_names(folder, NameRecord([each for each in record.served if each != unused], []))


def _differences(own: FileNames, other: FileNames) -> str:
    """The keywords for the file names in which `own` differs from `other`."""
    differing = zip(names.FILE_NAMES, own, other, strict=True)
    return ", ".join(f"{directive}={name!r}" for directive, name, others in differing if name != others)


def _pairs(folder: Folder, own: FileNames, other: FileNames, needs_manifest: bool = True) -> list[tuple[str, str]]:
    """The path of each file that exists under `own`, and its path under `other` if that differs.

    The manifest comes first, since it tells the names of the others.  Raises `FormatError` if it `needs_manifest`.
    """
    logged = [(own.prefix + suffix, other.prefix + suffix) for suffix in PREFIXED]
    if os.path.isfile(path := os.path.join(folder.path, own.manifest())):
        with suppress(*([] if needs_manifest else [FormatError])):
            manifest = parse_manifest(folder.disk.read_file(path), verify=False)
            listed = [os.path.basename(os.fsdecode(entry.name)) for entry in (*manifest.files(), *manifest.history)]
            logged += [(name + suffix, name + suffix) for name in listed for suffix in ("", names.KEY_LIST)]
    pairs = [(os.path.join(own.log_folder, name), os.path.join(other.log_folder, new)) for name, new in logged]
    pairs += [(own.snapshot + suffix, other.snapshot + suffix) for suffix in ("", *names.INDEX_SUFFIXES)]
    pairs.append((own.prefix, other.prefix))
    history = os.path.join(folder.path, _history(own))
    for parent, _, files in os.walk(history):
        for name in (os.path.relpath(os.path.join(parent, file), history) for file in files):
            pairs.append((os.path.join(history, name), os.path.join(_history(other), name)))
    paths = [(os.path.join(folder.path, source), os.path.join(folder.path, target)) for source, target in pairs]
    return [(source, target) for source, target in paths if source != target and os.path.isfile(source)]


def _history(own: FileNames) -> str:
    """As in `persistence/history/archive.py`."""
    return os.path.join(own.log_folder + names.HISTORY, own.prefix)


def _own_files(folder: Folder, own: FileNames, other: FileNames) -> list[str]:
    """The files under `own` that `other` does not share."""
    return [path for path, _ in _pairs(folder, own, other, needs_manifest=False)]


def _remove_empty(top: str) -> None:
    """Files that are not of the log stay, with their folders."""
    for parent, _, files in os.walk(top, topdown=False):
        with suppress(OSError):
            if files == [names.GIT_ATTRIBUTES]:
                os.unlink(os.path.join(parent, names.GIT_ATTRIBUTES))
            os.rmdir(parent)
