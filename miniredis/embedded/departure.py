"""What a process does when it has given up the users' lock: it waits for the server, and removes what is left.

Any other process, or a later `open` of this one, may use the folder meanwhile.
"""

import os
from contextlib import suppress
from typing import Final

from miniredis.data_folder.folder import SET_ASIDE_NOTE, SLOW_CLOSE_NOTE, Folder
from miniredis.embedded.control import RETRY_S
from miniredis.embedded.sockets import Sockets
from miniredis.embedded.threads import warn_later, write_error
from miniredis.operating_system import LockMode, sharing, unpatched

#: The longest time that an exiting process waits for the server to stop.  After that, the server goes on alone.
MAX_EXIT_WAIT_S: Final = 60
KILLED: Final = (
    "its server was killed, so dump.rdb may be out of date; "
    "the append-only file, unless it is turned off, has all writes that were answered"
)


def await_stop(folder: Folder, most_s: float = float("inf")) -> None:
    """Wait while the folder has a server but no users."""
    deadline = unpatched.clock.monotonic() + most_s
    with suppress(OSError):  # the folder was deleted
        while folder.has_server() and not folder.has_users() and unpatched.clock.monotonic() < deadline:
            unpatched.clock.sleep(RETRY_S)


def failed_save(folder: Folder) -> str:
    """The error message if the last server has ended without saving; otherwise empty."""
    with suppress(OSError):
        cause = folder.failed_save()
        if not cause and folder.was_server_killed() and not folder.has_users():
            cause = KILLED
        if cause:
            return f"the last save of {folder.path} failed: {cause}"
    return ""


def report_save(folder: Folder) -> None:
    """Raise `OSError` if the last server could not save.  Otherwise log the warnings that it has left."""
    if failure := failed_save(folder):
        raise OSError(failure)
    is_seen = os.access(folder.private, os.F_OK) or os.path.isdir(folder.private)  # a test may patch one of these
    if not is_seen and unpatched.os.access(folder.private, os.F_OK):
        raise OSError(f"the last save of {folder.path} cannot be awaited while the file system is mocked")
    with suppress(OSError):
        for warning in filter(None, map(folder.read, (SET_ASIDE_NOTE, SLOW_CLOSE_NOTE))):
            warn_later(f"{folder.path}: {warning}")


def report_save_at_exit(folder: Folder) -> None:
    await_stop(folder, MAX_EXIT_WAIT_S)
    if failure := failed_save(folder):
        write_error(failure)
    with suppress(OSError):
        if warning := folder.read(SET_ASIDE_NOTE):
            write_error(f"{folder.path}: {warning}")


def remove_sockets(folder: Folder, sockets: Sockets | None) -> None:
    """Remove the sockets if the folder has no users and no server.

    The server does this too, but it may have failed, or may have another /tmp.
    """
    with suppress(OSError):
        if sockets is not None and (alone := folder.lock_users(LockMode.EXCLUSIVE)) is not None:
            try:
                if not folder.has_server():
                    sockets.remove()
            finally:
                sharing.unlock_file(alone)


def remove_temporary(folder: Folder) -> None:
    """Delete a temporary folder that has no users.

    The server does this too, but it may have been killed.  On Windows its files also stay while it runs.
    """
    with suppress(OSError):
        if not os.path.isdir(folder.private) or not folder.has_users():
            folder.delete()


def remove_unused(folder: Folder, made: list[str]) -> None:
    """Remove the folders that a failed `open` has made, unless they have data or users by now."""
    await_stop(folder)
    with suppress(OSError):
        if (alone := folder.lock_users(LockMode.EXCLUSIVE)) is not None:
            folder.remove_new(made, alone)
