"""Answers the processes that open the database; `embedded/channel.py` has the messages.

Each connection has a thread, so that a process without keywords gets in while a script keeps the server busy: it may
want to send SCRIPT KILL.
"""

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
from miniredis.app.folder_server.restarts import Restarts
from miniredis.app.folder_server.secret_ports import SecretPorts
from miniredis.app.folder_server.settings import POLICY, Settings, Unusable
from miniredis.app.platform import lua_warning
from miniredis.data_folder.folder import Directives
from miniredis.embedded import channel
from miniredis.embedded.channel import ALREADY_OPEN, Greeting, Welcome, is_readable
from miniredis.embedded.errors import cause_of
from miniredis.embedded.tcp_port import TcpPort
from miniredis.persistence.backups.folder_backup import FolderBackups

#: How long a connection to the loopback port may take to show the secret.
GREETING_TIMEOUT_S: Final = 30
PAUSE_WITHOUT_DESCRIPTORS_S: Final = 0.1
#: How often to look whether a process is the only user.  Another holds the lock for a moment after its close.
LOOKS_FOR_OTHERS: Final = 5
PAUSE_BETWEEN_LOOKS_S: Final = 0.01


class Members:
    """`port` is the loopback port for clients, or 0.  `renaming` is the warning that each new member gets.

    In the reactor, `on_leave` is called when a process has left, and `retire` when another server has to start.  That
    gets the keywords that will override the present ones, or None after the last close, and returns why it has failed.
    """

    def __init__(
        self,
        settings: Settings,
        linger: Linger,
        port: int,
        reactor: Any,
        on_leave: Callable[[], None],
        retire: Callable[[Directives | None], str],
        backups: FolderBackups,
        secret_ports: SecretPorts,
        renaming: str,
    ) -> None:
        self._renaming = renaming
        self._id = os.urandom(8).hex()
        self._secret_ports = secret_ports
        self._backups = backups
        self._settings = settings
        self._linger = linger
        self._restarts = Restarts(settings.folder, linger)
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
        self._tcp_port: TcpPort | None = None
        #: The processes that shall get the TCP port when it opens.
        self._awaiting_port: set[socket.socket] = set()
        #: The processes that shall learn when a password changes, with the passwords that they know.
        self._known_secrets: dict[socket.socket, Directives] = {}
        #: Guards the three attributes above.
        self._news_lock = threading.Lock()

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
            except OSError, RuntimeError:  # no descriptor or thread is left; the process tries again
                real_time.clock.sleep(PAUSE_WITHOUT_DESCRIPTORS_S)

    def _serve(self, connection: socket.socket) -> None:
        with connection:
            with suppress(OSError):
                connection.settimeout(GREETING_TIMEOUT_S)
                greeting, port = channel.receive_with_port(connection, Greeting)
                if not compare_digest(ascii(greeting.secret), ascii(self._settings.secret)):
                    return
                connection.settimeout(None)
                if greeting.refusal:
                    if port is not None:
                        port.close()
                    channel.send(connection, Welcome(greeting.refusal))
                    return
                if greeting.backup:
                    channel.send(connection, self._back_up(greeting.backup))
                    return
                if greeting.console_secret:
                    self._serve_console(connection, greeting)
                    return
                self._serve_member(connection, greeting, port)
            with self._news_lock:
                self._awaiting_port.discard(connection)
                self._known_secrets.pop(connection, None)
        self._reactor.callFromThread(self._leave, connection)

    def _serve_member(self, connection: socket.socket, greeting: Greeting, port: TcpPort | None) -> None:
        refusal = "" if port is None else self._adopt(port)
        if not refusal and (greeting.directives or greeting.linger_s is not None):
            refusal = blockingCallFromThread(self._reactor, self._admit, connection, greeting)
        if not self._is_retired:  # else the end of this server tells the process to start the next
            if refusal:
                channel.send(connection, Welcome(refusal))
            else:
                self._welcome(connection, greeting)
            if _may_restart(greeting, refusal) and connection.recv(1) == channel.STEP_DOWN:
                channel.send(connection, Welcome(self._step_down(connection, greeting, refusal)))
        connection.recv(1)

    def _step_down(self, connection: socket.socket, greeting: Greeting, refusal: str) -> str:
        """Return the reason if the server stays.  `refusal` says that other processes must close the database."""
        for _ in range(LOOKS_FOR_OTHERS):
            cause: str | None = blockingCallFromThread(self._reactor, self._retire_if_alone, connection, greeting)
            if cause is not None:
                return cause
            real_time.clock.sleep(PAUSE_BETWEEN_LOOKS_S)
        return refusal

    def _retire_if_alone(self, connection: socket.socket, greeting: Greeting) -> str | None:
        return self._try_to_retire(greeting.directives) if self._restarts.is_alone(connection) else None

    def _try_to_retire(self, replacing: Directives | None) -> str:
        cause = "" if self._is_retired else self._retire(replacing)
        self._is_retired = not cause
        return cause

    def _welcome(self, connection: socket.socket, greeting: Greeting) -> None:
        self._installs[connection] = greeting.install
        if not greeting.is_returning:  # else its keywords may still follow
            self._reactor.callFromThread(self._check_policy)  # without waiting, since a script may keep the reactor
        with self._news_lock:
            welcome = self._present_welcome()
            for other in [each for each, known in self._known_secrets.items() if known != welcome.secrets]:
                del self._known_secrets[other]
                with suppress(OSError):  # that process has ended
                    channel.send(other, welcome)
            if greeting.takes_news:
                self._known_secrets[connection] = welcome.secrets
                if self._tcp_port is None:
                    self._awaiting_port.add(connection)
            if greeting.overrides:
                welcome, self._renaming = welcome._replace(renaming=self._renaming), ""
            channel.send(connection, welcome, self._tcp_port if greeting.takes_news else None)

    def _present_welcome(self) -> Welcome:
        password = self._settings.config.string("requirepass") if self._settings.has_password() else ""
        secrets = self._settings.secrets()
        return Welcome("", password, self._port, secrets, warning=self._warning, server_id=self._id)

    def _adopt(self, port: TcpPort) -> str:
        """Serve the TCP port, and give all processes a copy.  Return the reason if that fails."""
        with self._news_lock:
            if self._tcp_port is not None:
                port.close()
                return ""
            try:
                listening = port.new_socket()
            except OSError as problem:
                port.close()
                return f"its server cannot use the TCP port: {cause_of(problem)}"
            # Without waiting: a busy script may keep the reactor, and connections wait in the backlog anyway.
            self._reactor.callFromThread(self._secret_ports.serve_clients, listening, port.secret)
            self._tcp_port = port
            for connection in self._awaiting_port:
                with suppress(OSError):  # that process has ended
                    channel.send(connection, self._present_welcome(), port)
            self._awaiting_port.clear()
        return ""

    def _serve_console(self, connection: socket.socket, greeting: Greeting) -> None:
        serve = self._secret_ports.serve_console
        try:
            number, close = blockingCallFromThread(self._reactor, serve, greeting.console_port, greeting.console_secret)
        except OSError as problem:
            channel.send(connection, Welcome(cause_of(problem)))
            return
        try:
            channel.send(connection, Welcome(console_port=number))
            connection.recv(1)
        finally:
            self._reactor.callFromThread(close)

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
        if greeting.server_id == self._id:  # it has come for the TCP port, and must not undo a CONFIG SET
            self._keywords[connection] = self._settings.current(greeting.directives)
            if POLICY in greeting.directives:
                self._check_policy()
            return ""
        if self._is_lingering() and not greeting.is_returning and greeting.directives != self._settings.keywords:
            # The last close would have ended the old keywords, and some cannot change while a server runs.
            return self._try_to_retire(None)
        wanted = self._settings.current(greeting.directives) if greeting.is_returning else greeting.directives
        try:
            self._settings.add(wanted, self._present_keywords(), greeting.overrides)
        except Unusable as problem:
            refusal = "" if greeting.is_returning else str(problem)
            if _may_restart(greeting, refusal):
                self._restarts.stand_in(connection)
            return refusal
        for keywords in self._keywords.values() if greeting.overrides else ():
            keywords.update({name: wanted[name] for name in wanted.keys() & keywords.keys()})
        self._keywords[connection] = wanted
        self._installs[connection] = greeting.install
        if greeting.linger_s is not None:
            self._linger.set(greeting.linger_s)
        return ""

    def _is_lingering(self) -> bool:
        return self._linger.is_on() and self._have_all_left()

    def _have_all_left(self) -> bool:
        return all(_has_ended(connection) for connection in list(self._installs))

    def _check_policy(self) -> None:
        """After the last process the policy stays, so that the stop saves which keys were used."""
        if not self._have_all_left():
            self._settings.follow_policy(self._present_keywords())

    def _present_keywords(self) -> list[Directives]:
        """A process may close the database and open it again before the thread of its first connection has run."""
        return [keywords for connection, keywords in self._keywords.items() if not _has_ended(connection)]

    def _leave(self, connection: socket.socket) -> None:
        self._keywords.pop(connection, None)
        self._installs.pop(connection, None)
        self._check_policy()
        if not self._is_retired:
            self._restarts.release(connection)
            self._linger.note_use()
        self._on_leave()


def _may_restart(greeting: Greeting, refusal: str) -> bool:
    return greeting.overrides and refusal.startswith(ALREADY_OPEN)


def _has_ended(connection: socket.socket) -> bool:
    """Nothing is sent after the greeting, so a readable connection has ended."""
    return is_readable([connection], 0)
