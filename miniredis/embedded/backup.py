"""`Database.backup`: the server writes a snapshot to a new folder (persistence/backups/folder_backup.py).

A server in another container may not see that folder.  It then saves in its own, and this process copies the file.
"""

from __future__ import annotations

import errno
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

import redis

from miniredis import operating_system
from miniredis.data_folder import names
from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.folder import LOG_FILE, Folder
from miniredis.data_folder.names import INDEX_SUFFIXES, SNAPSHOT
from miniredis.data_folder.settings import DamagedSettings, read_settings
from miniredis.embedded.control import ask_for_backup
from miniredis.operating_system import sharing

PAUSE_S: Final = 0.01
#: The beginnings of the error replies of BGSAVE that mean: try again later.
BUSY: Final = ("Background save already in progress", "Another child process is active")


def back_up(client: Any, folder: Folder, target: str) -> None:
    """Write a backup of the folder to `target`.

    `client` must decode replies.  Raises `OSError` and the errors of redis-py.
    """
    client.ping()  # waits for a server that restarts
    try:
        with new_backup(target):
            if not ask_for_backup(folder, target):
                _copy_own_snapshot(client, folder, target)
    except ConnectionError as problem:
        raise redis.ConnectionError("the server ended during the backup") from problem


@contextmanager
def new_backup(target: str) -> Iterator[None]:
    """Make the folder of a backup, or check that it is empty.  Raises `OSError`.

    After a failure, the folder is left as it was before.
    """
    is_new = _demand_unused(target)
    if is_new:
        os.makedirs(os.path.dirname(target), exist_ok=True)
        sharing.make_private_folder(target, trusts_mount=True)
    try:
        yield
    except BaseException:
        shutil.rmtree(Folder(target).private, ignore_errors=True)
        for suffix in (".partial", names.TEMPORARY, *INDEX_SUFFIXES):
            with suppress(OSError):
                operating_system.remove_file(os.path.join(target, SNAPSHOT + suffix))
        if is_new:
            with suppress(OSError):
                os.rmdir(target)
        raise


def _copy_own_snapshot(client: Any, folder: Folder, target: str) -> None:
    _save(client)
    with suppress(DamagedSettings):
        pass_on_settings(folder.disk, read_settings(folder), target)
    place = client.config_get("dir", "dbfilename")
    snapshot = folder.disk.parts_of(os.path.join(place["dir"], place["dbfilename"]))
    folder.disk.replace(os.path.join(target, SNAPSHOT), snapshot, is_private=True)
    with suppress(PermissionError):
        folder.disk.sync_folder(os.path.dirname(target))


def _demand_unused(target: str) -> bool:
    """Raise `FileExistsError` if the folder is not empty.  Returns whether the folder is missing."""
    try:
        names = os.listdir(target)
    except FileNotFoundError:
        return True
    if names:
        raise FileExistsError(errno.EEXIST, "A backup needs a new or empty folder", target)
    return False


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
