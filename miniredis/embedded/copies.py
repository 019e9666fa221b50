"""Gives a reader one moment of a folder that a server may be writing.  Nothing is locked or changed.

A reader works on a copy in the system's temporary folder, which stays until the last close.  It copies the latest
commands, and links to the other files where that is possible.  If a reader is killed, the next reader deletes its copy.
"""

import errno
import os
from contextlib import suppress

from miniredis import operating_system
from miniredis.data_folder import names
from miniredis.data_folder.copying import exists, take_moment
from miniredis.data_folder.folder import PRIVATE_FOLDER, SYNCED_NOTE, Directives, Folder
from miniredis.data_folder.served_names import FileNames, left_behind
from miniredis.data_folder.settings import (
    LIMITS,
    SETTINGS_FILE,
    DamagedSettings,
    file_name,
    read_settings,
    word_of,
)
from miniredis.embedded.control import ask_for_backup


def names_with_data(source: str, directives: Directives) -> Directives:
    """The folder's own names of files, if those in `directives` would miss its data.  Raises `OSError`."""
    with suppress(PermissionError, DamagedSettings):  # as in `_copy_settings`
        remembered = read_settings(folder := Folder(source))
        if earlier := left_behind(folder, FileNames.of(remembered), FileNames.of(remembered | directives)):
            return earlier.directives()
    return {}


def copy_data(source: str, target: str, directives: Directives, may_refer: bool = True) -> Directives:
    """Copy to `target` what a start after a kill would load, and return default directives for its server.

    `may_refer` allows symbolic links.  A link keeps its file from being lost only once that server has opened it.
    Raises `OSError`.
    """
    folder = Folder(source)
    remembered = _copy_settings(folder, target)
    directives = {**remembered, **directives}
    snapshot, prefix, log = (file_name(directives, name) for name in names.FILE_NAMES)
    os.stat(source)
    if not has_database(source, directives):
        raise FileNotFoundError(errno.ENOENT, "there is no database in it")
    is_unlogged = folder.may_be_served() and not exists(os.path.join(source, log, prefix + names.LOCK))
    if is_unlogged and _has_backed_up(folder, target):
        _copy_settings(folder, target)
        operating_system.replace_file(os.path.join(target, names.SNAPSHOT), os.path.join(target, snapshot))
    else:
        with suppress(OSError):  # the note tells of a gap in the log, and of a log that is gone
            is_restored = not exists(os.path.join(source, log)) and exists(os.path.join(source, log + names.REPLACED))
            if not is_restored and (note := folder.read(SYNCED_NOTE)):
                Folder(target).write(SYNCED_NOTE, note)
        take_moment(folder.disk, source, target, directives, may_refer)
        if FileNames.of(_copy_settings(folder, target)) != FileNames.of(remembered):  # the old names may be gone
            raise OSError(errno.EBUSY, "its files have just got other names; open it again")
    has_log = any(
        exists(os.path.join(target, name)) for name in (log, prefix, os.path.join(PRIVATE_FOLDER, SYNCED_NOTE))
    )
    # With the log on, the server would copy the snapshot as its base.
    return {} if has_log or any(word_of(directives, name, "0") != "0" for name in LIMITS) else {"appendonly": [["no"]]}


def has_database(path: str, directives: Directives) -> bool:
    """Whether a folder has data files, or was opened before.  Raises `OSError`."""
    signs = [*(file_name(directives, name) for name in names.FILE_NAMES), os.path.join(PRIVATE_FOLDER, "users.lock")]
    return any(exists(os.path.join(path, name)) for name in signs)


def _has_backed_up(folder: Folder, target: str) -> bool:
    with suppress(ConnectionError):  # the server has just stopped, and has saved
        return ask_for_backup(folder, target)
    return False


def _copy_settings(source: Folder, target: str) -> Directives:
    """Copy the settings file to `target`, and return its directives; empty if it is damaged or may not be read.

    The server reports a damaged file.  The file of another user may be unreadable.
    """
    with suppress(PermissionError, DamagedSettings):
        if text := source.read(SETTINGS_FILE):
            Folder(target).write(SETTINGS_FILE, text)
        return read_settings(source)
    return {}
