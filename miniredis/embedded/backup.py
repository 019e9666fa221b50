"""`Database.backup`: the server writes a snapshot in the background, and this process copies it to a new folder."""

from __future__ import annotations

import errno
import os
import time
from contextlib import suppress
from typing import Any, Final

import redis

from miniredis import operating_system
from miniredis.embedded.copies import SNAPSHOT, copy_file, open_to_read
from miniredis.embedded.folder import LOG_FILE
from miniredis.operating_system import sharing

PAUSE_S: Final = 0.01
#: How the refusals of BGSAVE begin that end by themselves.
BUSY: Final = ("Background save already in progress", "Another child process is active")


def back_up(client: Any, target: str) -> None:
    """`client` decodes replies.  Raises `OSError` and the errors of redis-py."""
    _demand_unused(target)
    _save(client)
    place = client.config_get("dir", "dbfilename")
    with open_to_read(os.path.join(place["dir"], place["dbfilename"])) as snapshot:
        is_new = _demand_unused(target)
        if is_new:
            os.makedirs(os.path.dirname(target), exist_ok=True)
            sharing.make_private_folder(target)
        partial = os.path.join(target, f"{SNAPSHOT}.{os.urandom(4).hex()}.partial")
        try:
            copy_file(snapshot, partial, syncs=True)
            operating_system.replace_file(partial, os.path.join(target, SNAPSHOT))
        except BaseException:
            with suppress(OSError):
                operating_system.remove_file(partial)
            if is_new:
                with suppress(OSError):
                    os.rmdir(target)
            raise
    operating_system.sync_folder(target)
    if is_new:
        operating_system.sync_folder(os.path.dirname(target))


def _demand_unused(target: str) -> bool:
    """Return whether the folder is missing."""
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
