"""Answers the processes that open the database; `embedded/channel.py` has the messages.

Each connection has a thread, so that a process without keywords gets in while a script keeps the server busy: it may
want to send SCRIPT KILL.
"""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from hmac import compare_digest
from queue import SimpleQueue
from typing import Any, Final

from twisted.internet.threads import blockingCallFromThread

from miniredis import real_time
from miniredis.app.folder_server.install import has_package
from miniredis.app.folder_server.linger import Linger
from miniredis.app.folder_server.settings import Settings, Unusable
from miniredis.app.platform import lua_warning
from miniredis.data_folder.folder import Directives
from miniredis.embedded import channel
from miniredis.embedded.channel import Greeting, Welcome, is_readable
from miniredis.persistence.backups.folder_backup import FolderBackups

#: How long a connection to the loopback port may take to show the secret.
GREETING_TIMEOUT_S: Final = 30
PAUSE_WITHOUT_DESCRIPTORS_S: Final = 0.1


class Members:
    """`port` is the loopback port for clients, or 0.

    In the reactor, `on_leave` is called when a process has left, and `retire` when another server has to start.
    """

    def __init__(
        self,
        settings: Settings,
        linger: Linger,
        port: int,
        reactor: Any,
        on_leave: Callable[[], None],
        retire: Callable[[], None],
        backups: FolderBackups,
    ) -> None:
        self._backups = backups
        self._settings = settings
        self._linger = linger
        self._retire = retire
        self._is_retired = False
        self._port = port
        self._warning = lua_warning()
        self._reactor = reactor
        self._on_leave = on_leave
        #: The keywords of the processes that gave some; used in the reactor's thread only.
        self._keywords: dict[socket.socket, Directives] = {}
        #: The folder with each process's copy of miniredis.
        self._installs: dict[socket.socket, str] = {}

    def can_start_server(self) -> bool:
        """Whether the copy of miniredis of any process is still there."""
        return any(has_package(root) for root in list(self._installs.values()))

    def is_empty(self) -> bool:
        """Whether the departure of all processes was noted."""
        return not self._installs

    def start(self, listening: socket.socket) -> None:
        listening.settimeout(None)
        threading.Thread(target=self._accept, args=[listening], name="members", daemon=True).start()

    def _accept(self, listening: socket.socket) -> None:
        while True:
            try:
                connection, _ = listening.accept()
                threading.Thread(target=self._serve, args=[connection], name="member", daemon=True).start()
            except (OSError, RuntimeError):  # no descriptor or thread is left; the process tries again
                real_time.clock.sleep(PAUSE_WITHOUT_DESCRIPTORS_S)

    def _serve(self, connection: socket.socket) -> None:
        with connection, suppress(OSError):
            connection.settimeout(GREETING_TIMEOUT_S)
            greeting = channel.receive(connection, Greeting)
            if not compare_digest(ascii(greeting.secret), ascii(self._settings.secret)):
                return
            connection.settimeout(None)
            if greeting.backup:
                channel.send(connection, self._back_up(greeting.backup))
                return
            refusal = ""
            if greeting.directives or greeting.linger_s is not None:
                refusal = blockingCallFromThread(self._reactor, self._admit, connection, greeting)
            if self._is_retired:
                connection.recv(1)  # the end of this server tells the process to start the next
                return
            if not refusal:
                self._installs[connection] = greeting.install
            password = self._settings.config.string("requirepass") if self._settings.has_password() else ""
            welcome = Welcome(refusal, password, self._port, self._settings.secrets(), warning=self._warning)
            channel.send(connection, welcome)
            connection.recv(1)
        self._reactor.callFromThread(self._leave, connection)

    def _back_up(self, temporary: str) -> Welcome:
        if not os.path.isfile(temporary) or os.path.getsize(temporary):
            return Welcome()
        outcome: SimpleQueue[str] = SimpleQueue()
        self._reactor.callFromThread(self._backups.add, temporary, self._settings.remembered, outcome.put)
        refusal = outcome.get()
        return Welcome(refusal, has_backed_up=not refusal)

    def _admit(self, connection: socket.socket, greeting: Greeting) -> str:
        """Apply the keywords; return the reason if they are refused."""
        if self._is_retired:
            return ""
        if self._is_lingering() and greeting.directives != self._settings.keywords:
            # The last close would have ended the old keywords, and some cannot change while a server runs.
            self._is_retired = True
            self._retire()
            return ""
        wanted = self._settings.current(greeting.directives) if greeting.is_returning else greeting.directives
        try:
            self._settings.add(wanted, self._present_keywords(), greeting.overrides)
        except Unusable as problem:
            return "" if greeting.is_returning else str(problem)
        for keywords in self._keywords.values() if greeting.overrides else ():
            keywords.update({name: wanted[name] for name in wanted.keys() & keywords.keys()})
        self._keywords[connection] = wanted
        self._installs[connection] = greeting.install
        if greeting.linger_s is not None:
            self._linger.set(greeting.linger_s)
        return ""

    def _is_lingering(self) -> bool:
        return self._linger.is_on() and all(_has_ended(connection) for connection in list(self._installs))

    def _present_keywords(self) -> list[Directives]:
        """A process may close the database and open it again before the thread of its first connection has run."""
        return [keywords for connection, keywords in self._keywords.items() if not _has_ended(connection)]

    def _leave(self, connection: socket.socket) -> None:
        self._keywords.pop(connection, None)
        self._installs.pop(connection, None)
        if not self._is_retired:
            self._linger.note_use()
        self._on_leave()


def _has_ended(connection: socket.socket) -> bool:
    """Nothing is sent after the greeting, so a readable connection has ended."""
    return is_readable([connection], 0)
