"""Listens inside the folder when the sockets outside cannot be reached; `embedded/sockets.py` tells why."""

import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis.embedded.sockets import Sockets

#: A process that waits knocks all the time; a tool that looks at the files does not.
ROUNDS_WITH_KNOCKS: Final = 5


class SocketWatch:
    """`on_listen` gets the new sockets."""

    def __init__(self, sockets: Sockets, on_listen: Callable[[list[socket.socket]], None]) -> None:
        self._sockets = sockets
        self._on_listen = on_listen
        self._rounds = 0
        with suppress(OSError):  # the disk is full, or has no symbolic links
            sockets.await_knocks()

    def check(self) -> None:
        """Call it at each round of the periodic work, while the folder is in place."""
        sockets = self._sockets
        with suppress(OSError):
            if sockets.are_inside():
                if not sockets.are_there():
                    sockets.lead_inside()
            elif not sockets.are_there() or self._is_wanted_inside():
                self._on_listen(sockets.listen(inside=True))

    def _is_wanted_inside(self) -> bool:
        self._rounds = self._rounds + 1 if self._sockets.has_knocked() else 0
        return self._rounds >= ROUNDS_WITH_KNOCKS
