"""The names under which a folder has had its data, so that a start with other names does not miss that data.

settings.json has the present names.  `.miniredis/names.json` lists all names that were served, and the two sets of a
change that is under way (`app/folder_server/name_change.py`).  A folder with the default names needs no such file.
"""

import json
import os
from contextlib import suppress
from typing import Final, NamedTuple

from miniredis.data_folder import names
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.settings import AUX_BYTES, file_name, is_written_without_log

NAMES_FILE: Final = "names.json"


class FileNames(NamedTuple):
    """In the order of `names.FILE_NAMES`."""

    snapshot: str
    prefix: str
    log_folder: str

    @staticmethod
    def of(directives: Directives) -> FileNames:
        return FileNames(*(file_name(directives, name) for name in names.FILE_NAMES))

    def directives(self) -> Directives:
        return {directive: [[name]] for directive, name in zip(names.FILE_NAMES, self, strict=True)}

    def manifest(self) -> str:
        return os.path.join(self.log_folder, self.prefix + names.MANIFEST)

    def data_files(self, folder: Folder) -> set[str]:
        """The files at which a start begins to load, if they exist.  The prefix alone names a log of one file."""
        starts = (self.snapshot, self.manifest(), self.prefix)
        return {name for name in starts if os.path.isfile(os.path.join(folder.path, name))}


class NameRecord(NamedTuple):
    #: The latest first.
    served: list[FileNames]
    #: The old and the new names, while both have files.
    changing: list[FileNames]


def read_names(folder: Folder) -> NameRecord:
    """Empty if the file is missing or damaged.  Raises `OSError`."""
    with suppress(ValueError, TypeError, RecursionError):
        served, changing = (
            [FileNames.of(FileNames(*each).directives()) for each in part]
            for part in json.loads(folder.read(NAMES_FILE))
        )
        return NameRecord(served, changing)
    return NameRecord([], [])


def write_names(folder: Folder, record: NameRecord) -> None:
    """Raises `OSError`."""
    folder.write(NAMES_FILE, json.dumps(record), is_lasting=True)


def left_behind(folder: Folder, present: FileNames, wanted: FileNames) -> FileNames | None:
    """The names whose data a start under `wanted` would miss; None if it selects other data.  Raises `OSError`."""
    found = wanted.data_files(folder)
    for earlier in (present, *read_names(folder).served):
        if files := earlier.data_files(folder):
            if len(files) > 1 and earlier.snapshot in files and not _is_newer_than_log(folder, earlier.snapshot):
                needed = files - {earlier.snapshot}
            else:
                needed = files
            return None if found - files or needed <= found else earlier
    return None


def _is_newer_than_log(folder: Folder, snapshot: str) -> bool:
    return is_written_without_log(folder.disk.read_part(os.path.join(folder.path, snapshot), 0, AUX_BYTES))
