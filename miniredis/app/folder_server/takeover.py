"""Replaces a server of an older release, which cannot serve `db.tcp_url` or `db.worker_url`.

Such a server outlives an upgrade if the application's workers are replaced one by one.  When it ends, all processes
compete for the server's lock, and one of the old release would start an old server again.  So the new server first puts
a file that it has locked in the place of `server.lock`, and only then sends SHUTDOWN.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import Any, Final

import redis

from miniredis import operating_system
from miniredis.data_folder.folder import Folder
from miniredis.embedded.channel import is_readable
from miniredis.embedded.sockets import CLIENTS, Sockets
from miniredis.operating_system import LockMode, sharing

PAUSE_S: Final = 0.005
LOCK: Final = "server.lock"
#: A second name of the older server's lock, which tells when that server has ended.
OLD_LOCK: Final = "server.lock.old"
#: The new server's lock, until it replaces LOCK.
NEXT_LOCK: Final = "server.lock.next"
#: Held during a takeover, so that there is only one at a time.
TAKEOVER_LOCK: Final = "takeover.lock"


def take_over(folder: Folder, sockets: Sockets, password: str, control: socket.socket) -> int | None:
    """End the server, and return the lock for the next; None if another process was quicker.

    `control` is the connection of `channel.py` to that server.  Raises `OSError` if the server goes on.
    """
    kind: Any = redis.UnixDomainSocketConnection
    connection = kind(sockets.path(CLIENTS), password=password.encode("utf-8", "surrogateescape"), socket_timeout=None)
    with ExitStack() as stack:
        stack.callback(connection.disconnect)
        if (turn := sharing.lock_file(folder.file(TAKEOVER_LOCK), LockMode.EXCLUSIVE)) is None:
            return None
        stack.callback(os.close, turn)
        try:
            connection.send_command("INFO", "persistence")
            has_log = b"aof_enabled:1" in connection.read_response()
            if is_readable([control], 0):  # the answer came from a later server
                return None

            def shut_down() -> None:
                connection.send_command("SHUTDOWN", "NOSAVE" if has_log else "SAVE")
                with suppress(redis.ConnectionError):
                    connection.read_response()  # only a refusal is answered

            return _succeed(folder, shut_down)
        except redis.RedisError as problem:
            if is_readable([control], 0):
                return None
            raise OSError(f"its server is of an older release, and cannot be stopped: {problem}") from problem


def _succeed(folder: Folder, shut_down: Callable[[], None]) -> int | None:
    folder.remove(OLD_LOCK)
    try:
        os.link(folder.file(LOCK), folder.file(OLD_LOCK))
    except OSError as problem:
        raise OSError(
            f"its server is of an older release, and cannot be replaced without a hard link ({problem.strerror}); "
            "end all processes that have it open first"
        ) from problem
    if (lock := sharing.lock_file(folder.file(NEXT_LOCK), LockMode.EXCLUSIVE)) is None:
        return None
    try:
        operating_system.replace_file(folder.file(NEXT_LOCK), folder.file(LOCK))
        shut_down()
        while (old := sharing.lock_file(folder.file(OLD_LOCK), LockMode.EXCLUSIVE)) is None:
            time.sleep(PAUSE_S)
    except BaseException:
        operating_system.replace_file(folder.file(OLD_LOCK), folder.file(LOCK))
        os.close(lock)
        raise
    os.close(old)
    folder.remove(OLD_LOCK)
    return lock
