"""The first step of a new server: it takes the server's lock and binds the sockets, or ends if another server has.

This comes before the slow imports.  So a client that connects while the server starts, or loads its data, is not
refused: it waits in the socket's backlog.
"""

import os
import socket
import time
from contextlib import suppress
from typing import Final

from miniredis.data_folder.folder import SET_ASIDE_NOTE, SLOW_CLOSE_NOTE, Directives, Folder
from miniredis.embedded import control
from miniredis.embedded.channel import LOCKED, Launch
from miniredis.embedded.keywords import WITHHELD, check_digits
from miniredis.embedded.sockets import Sockets

#: For so many attempts, a new user with passwords leaves the start to those who know the right ones.  These may never
#: come: a forked child is a user, but may have no thread.
FIRST_CHOICE_ATTEMPTS: Final = 1000
NEEDS_PASSWORDS: Final = (
    "it is open with passwords, and its server has ended; give the same passwords, "
    "or send a command in a process that has it open"
)


def succeed(folder: Folder, launch: Launch) -> list[socket.socket] | None:
    """Return the listening Unix sockets, if any; None if no server is needed.

    The lock stays open.  Raises `OSError`.
    """
    sockets = None if launch.outside is None else Sockets(folder, launch.outside)
    if not _await_turn(folder, sockets, launch):
        return None
    with suppress(OSError):  # the process that started this one was killed
        os.write(2, LOCKED + b"\n")
    for name in ("unsaved", SET_ASIDE_NOTE, SLOW_CLOSE_NOTE, "control.port"):
        folder.remove(name)
    return [] if sockets is None else sockets.listen(sockets.are_inside())


def may_start(folder: Folder, knows_secrets: bool, given: Directives | None = None) -> bool:
    """After a server with passwords, only a process that knows them starts the next, or one that has `given` each."""
    names, *checks = folder.kept_keywords().get(WITHHELD, [[], []])
    found = [check_digits(given[name]) for name in names if given and name in given]
    return knows_secrets or checks == [found]


def _await_turn(folder: Folder, sockets: Sockets | None, launch: Launch) -> bool:
    """Wait until this process has the lock, which is True, or another server listens."""
    for attempt in range(control.MAX_CONNECTS):
        if not folder.has_users():  # the process that started this one was killed
            return False
        if (lock := folder.lock_server()) is not None:
            if may_start(folder, launch.knows_secrets, launch.directives if attempt >= FIRST_CHOICE_ATTEMPTS else {}):
                return True
            os.close(lock)
            if attempt >= 2 * FIRST_CHOICE_ATTEMPTS:
                raise OSError(NEEDS_PASSWORDS)
        with suppress(ConnectionError, FileNotFoundError):
            control.connect(folder, sockets)[0].close()
            return False
        if sockets is not None:
            sockets.knock()
        time.sleep(control.RETRY_S)
    raise OSError(f"its server runs, but cannot be reached through {folder.private}")
