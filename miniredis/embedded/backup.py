"""`Database.backup`: the server writes a snapshot to a new folder (persistence/backups/folder_backup.py).

A server in another container may not see that folder.  It then saves in its own, and this process copies the file.
"""

import errno
import os
import re
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

import redis

from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import LOG_FILE, Folder
from miniredis.data_folder.names import SNAPSHOT
from miniredis.data_folder.settings import DamagedSettings, read_settings
from miniredis.embedded.control import ask_for_backup
from miniredis.operating_system import sharing

UNFINISHED: Final = ".unfinished"
PAUSE_S: Final = 0.01
#: The beginnings of the error replies of BGSAVE that mean: try again later.
BUSY: Final = ("Background save already in progress", "Another child process is active")


def back_up(client: Any, folder: Folder, target: str) -> None:
    """Write a backup of the folder to `target`.

    `client` must decode replies.  Raises `OSError` and the errors of redis-py.
    """
    client.ping()  # waits for a server that restarts
    try:
        with new_backup(target) as unfinished:
            if not ask_for_backup(folder, unfinished):
                _copy_own_snapshot(client, folder, unfinished)
    except ConnectionError as problem:
        raise redis.ConnectionError("the server ended during the backup") from problem


@contextmanager
def new_backup(target: str) -> Iterator[str]:
    """Make the folder of a backup, or check that it is empty; yield the subfolder to write to.  Raises `OSError`.

    Its files move up when the block ends, the snapshot last.  After a failure, all is as it was before.
    """
    _demand_unused(target)
    made, disk = Folder(target).missing_folders()[1:], Disk()
    unfinished, moved = os.path.join(target, os.urandom(8).hex() + UNFINISHED), []
    try:
        if made:
            os.makedirs(os.path.dirname(target), exist_ok=True)
            sharing.make_private_folder(target, trusts_mount=True)
        sharing.make_private_folder(unfinished, trusts_mount=True)
        yield unfinished
        _demand_unused(target)  # another backup may have been quicker
        for name in sorted(os.listdir(unfinished), key=lambda name: name == SNAPSHOT):
            moved.append(name)
            disk.rename(os.path.join(unfinished, name), os.path.join(target, name))
        os.rmdir(unfinished)
        disk.sync_folder(target)
        with suppress(PermissionError):
            disk.sync_folder(os.path.dirname(target))
    except BaseException:
        for name in reversed(moved):
            with suppress(OSError):
                os.makedirs(unfinished, 0o700, exist_ok=True)
                disk.rename(os.path.join(target, name), os.path.join(unfinished, name))
        _remove(unfinished)
        for path in made:
            with suppress(OSError):
                os.rmdir(path)
        raise


def _remove(unfinished: str) -> None:
    """Delete an unfinished backup.  It is renamed first, because the server may still be adding files."""
    with suppress(OSError):
        Disk().rename(unfinished, other := unfinished + UNFINISHED)
        unfinished = other
    shutil.rmtree(unfinished, ignore_errors=True)


def _copy_own_snapshot(client: Any, folder: Folder, target: str) -> None:
    _save(client)
    with suppress(DamagedSettings):
        pass_on_settings(folder.disk, read_settings(folder), target)
    place = client.config_get("dir", "dbfilename")
    snapshot = folder.disk.parts_of(os.path.join(place["dir"], place["dbfilename"]))
    folder.disk.replace(os.path.join(target, SNAPSHOT), snapshot, is_private=True)


def _demand_unused(target: str) -> None:
    """Raise `FileExistsError` if the folder has more than what a killed backup has left."""
    with suppress(FileNotFoundError):
        if not all(re.fullmatch(rf"[0-9a-f]{{16}}({UNFINISHED})+", name) for name in os.listdir(target)):
            raise FileExistsError(errno.EEXIST, "A backup needs a new or empty folder", target)


def _save(client: Any) -> None:
    """Return when the server has finished a snapshot that it began after this call."""
    while True:
        before = _state_between_saves(client)
        try:
            client.bgsave(schedule=False)
        except redis.ResponseError as problem:
            if not str(problem).startswith(BUSY):
                raise OSError(f"the server cannot write a snapshot: {problem}; see {LOG_FILE}") from problem
            time.sleep(PAUSE_S)
            continue
        after = _state_between_saves(client)
        if after["run_id"] != before["run_id"]:
            raise redis.ConnectionError("the server ended during the backup")
        if after["rdb_last_bgsave_status"] != "ok":
            raise OSError(f"the server could not write a snapshot; see {LOG_FILE}")
        if after["rdb_saves"] > before["rdb_saves"]:  # otherwise it was cancelled
            return


def _state_between_saves(client: Any) -> Any:
    while (state := client.info("server", "persistence"))["rdb_bgsave_in_progress"]:
        time.sleep(PAUSE_S)
    return state
