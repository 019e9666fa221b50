"""Keeps the server while a process finds out whether it is the only user, for an override that needs a new server.

That process must give up the users' lock, since only then does the lock show whether a forked child shares it.  The
server holds the lock in its place, so that it does not stop as after the last close, which would not wait for a failed
save.  `embedded/channel.py` has the messages.
"""

import os
import socket
from contextlib import suppress

from miniredis.app.folder_server.linger import Linger
from miniredis.data_folder.folder import Folder
from miniredis.operating_system import LockMode


class Restarts:
    """Used in the reactor's thread only.  A process is known by the connection of its refused greeting."""

    def __init__(self, folder: Folder, linger: Linger) -> None:
        self._folder = folder
        self._linger = linger
        self._locks: dict[socket.socket, int] = {}

    def stand_in(self, connection: socket.socket) -> None:
        with suppress(OSError):  # no descriptor is free, so `is_alone` fails too
            if (lock := self._folder.lock_users(LockMode.SHARED)) is not None:
                self._locks[connection] = lock

    def release(self, connection: socket.socket) -> None:
        if (lock := self._locks.pop(connection, None)) is not None:
            os.close(lock)

    def is_alone(self, connection: socket.socket) -> bool:
        """Another process that has stepped aside still counts, by the lock that is held in its place."""
        self.release(connection)
        self._linger.release()
        try:
            with suppress(OSError):
                if (lock := self._folder.lock_users(LockMode.EXCLUSIVE)) is not None:
                    os.close(lock)
                    return True
            return False
        finally:
            self._linger.note_use()
            self.stand_in(connection)
