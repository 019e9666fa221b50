"""One use of a database by this process: it keeps the server running, and starts another if that one ends.

All processes are equal.  Each holds the users' lock, and has a thread that sleeps on a connection to the server.  When
the connection ends, each tries to get the server's lock: one starts a server, and all connect to it.

A forked child shares the lock and the connection, which end when the last process has closed them.  Threads do not
survive a fork, so the child starts its own.
"""

from __future__ import annotations

import os
import socket
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis import operating_system
from miniredis.data_folder.folder import LOG_FILE, SLOW_CLOSE_NOTE, Directives, Folder, Purpose
from miniredis.embedded import channel
from miniredis.embedded.channel import Greeting, Welcome, is_readable
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.launch import ROOT, await_start, launch, log_warning, no_fork
from miniredis.embedded.sockets import CLIENTS, CONTROL, Sockets
from miniredis.operating_system import Feature, LockMode, sharing

#: The pause before a lock or a connection is tried again.
RETRY_S: Final = 0.005
#: How often to try to connect to a server that holds its lock: for at least half a minute.
MAX_CONNECTS: Final = 6000
#: How many servers in a row may end without a word, as a killed one does, before a start counts as failed.
MAX_SILENT_STARTS: Final = 5
#: The pauses after restarts that failed; the last one repeats.
BACKOFF_S: Final = (0.1, 0.5, 1.0, 2.0, 5.0)
#: How often the sockets are marked as used.
RENEW_S: Final = 3600
#: How long the end of a process waits for the server to stop; the server goes on without it.
MAX_EXIT_WAIT_S: Final = 60
#: Why `:memory:` gets no second server.
LOST: Final = "its server has ended, and the data with it"
KILLED: Final = (
    "its server was killed, so dump.rdb may be out of date; "
    "the append-only file, unless it is turned off, has all writes that were answered"
)


class Membership:
    """Call `join`, and later `leave`."""

    def __init__(
        self, folder: Folder, directives: Directives, linger_s: float | None = None, overrides: bool = False
    ) -> None:
        self.folder = folder
        self.purpose = folder.purpose()
        self._directives = directives
        self._linger_s = linger_s
        self._overrides = overrides
        #: The answer of the latest server.
        self.welcome = Welcome()
        #: The path of the Unix socket for clients; empty if they use a loopback port.
        self.socket_path = ""
        self._sockets: Sockets | None = None
        #: Why there is no server at present; None if there is one, or one starts.
        self.failure: OpenError | None = None
        self.is_open = False
        self.is_abandoned = False
        self._was_open = False
        #: How many calls of `leave` end it.
        self._uses = 1
        self._lock = -1
        self._connection: socket.socket | None = None
        self._thread: threading.Thread | None = None
        #: A pair of sockets: a byte from the first to the second ends the thread.
        self._alarm: tuple[socket.socket, ...] = ()

    def join(self, meanwhile: Callable[[], object] | None = None) -> None:
        """Wait until a server answers; `meanwhile` is called if one has to start.  Raises `OpenError`."""
        try:
            self.folder.create()
            self._lock_users()
            if operating_system.has(Feature.UNIX_SOCKETS):
                self._sockets = Sockets(self.folder)
                self._sockets.keep_urls_of_0_3()
                self.socket_path = self._sockets.path(CLIENTS)
            self._connect(meanwhile)
            with no_fork:
                self.is_open = self._was_open = True
                _memberships.add(self)
                self._start_thread()
        except BaseException as problem:
            self.is_open = False
            _memberships.discard(self)
            self._release()
            self._remove_sockets()
            if isinstance(problem, OSError):
                raise OpenError(self.folder.path, cause_of(problem)) from problem
            raise

    def share(self) -> Membership:
        """Return this joined membership, or leave it for an equal one that the process has already.

        A program that opens a path again and again without closing it, such as a worker that gets a `Database` with
        each task, would otherwise run out of threads and descriptors.
        """
        with no_fork:
            equal = next((each for each in _memberships if each is not self and each._can_replace(self)), None)
            if equal is None:
                return self
            equal._uses += 1
            equal.welcome = self.welcome
            self._uses = 0
        self.leave()
        return equal

    def _can_replace(self, other: Membership) -> bool:
        return (
            self._uses > 0
            and self.failure is None
            and (self.folder.path, self._directives) == (other.folder.path, other._directives)
            and other._linger_s in (None, self._linger_s)
            and self.folder.is_users_lock(self._lock)
        )

    def leave(self) -> None:
        """If no other process has the database open, wait until its server has saved the data and ended.

        Raises `OSError` if it could not save, or was killed before it had.
        """
        with no_fork:
            self._uses -= 1
            if self._uses > 0 or not self.is_open:
                return
            self.is_open = False
        with suppress(OSError):
            self._alarm[0].send(b"x")
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join()
        has_folder = self.folder.is_users_lock(self._lock)
        try:
            if has_folder:
                self._replace_killed_server()
        finally:
            self._release()
        with suppress(OSError):  # the folder was deleted
            while self._is_stopping():
                time.sleep(RETRY_S)
        self._remove_sockets()
        if self.purpose is not Purpose.STORAGE:
            # The server does this too, but it may have been killed, and on Windows its files stay while it runs.
            with no_fork, suppress(OSError):
                if not os.path.isdir(self.folder.private) or not self.folder.has_users():
                    self.folder.delete()
        elif has_folder:
            with no_fork:
                failure = self._failed_save()
            if failure:
                raise OSError(failure)
            with suppress(OSError):
                if advice := self.folder.read(SLOW_CLOSE_NOTE):
                    log_warning(f"{self.folder.path}: {advice}")

    def abandon(self) -> None:
        """Let the thread call `leave`.  The garbage collector calls this anywhere, so it must not wait or lock."""
        self.is_abandoned = True
        with suppress(OSError, IndexError):
            self._alarm[0].send(b"x")

    def _replace_killed_server(self) -> None:
        """The thread had no time for this if the kill came just before the close.  The next server saves the data."""
        with suppress(OpenError, OSError):
            with no_fork:
                is_needed = self.purpose is Purpose.STORAGE and self.failure is None and self.folder.was_server_killed()
            if is_needed:
                self._disconnect()
                self._connect()

    def _failed_save(self) -> str:
        with suppress(OSError):
            cause = self.folder.failed_save()
            if not cause and self.folder.was_server_killed() and not self.folder.has_users():
                cause = KILLED
            if cause:
                return f"the last save of {self.folder.path} failed: {cause}"
        return ""

    def _remove_sockets(self) -> None:
        """The server does this too, but it may have failed, or have another /tmp."""
        with no_fork, suppress(OSError):
            if self._sockets is not None and (alone := self.folder.lock_users(LockMode.EXCLUSIVE)) is not None:
                try:
                    if not self.folder.has_server():
                        self._sockets.remove()
                finally:
                    os.close(alone)

    def leave_at_exit(self) -> None:
        """As `leave`, when Python has frozen all other threads: they cannot be joined, and may hold `no_fork`."""
        if not self.is_open or self._connection is None or not self.folder.is_users_lock(self._lock):
            return
        self.is_open = False
        os.close(self._lock)
        self._alarm[0].send(b"x")  # a connection does not end while a thread polls it
        self._disconnect()
        if self.purpose is Purpose.STORAGE:
            deadline = time.monotonic() + MAX_EXIT_WAIT_S
            while self.folder.has_server() and not self.folder.has_users() and time.monotonic() < deadline:
                time.sleep(RETRY_S)
            if failure := self._failed_save():
                os.write(2, os.fsencode(f"miniredis: {failure}\n"))

    def connect_client(self) -> socket.socket:
        """A new connection for commands.  Raises `OSError`."""
        for _ in range(MAX_CONNECTS):
            with suppress(ConnectionError, FileNotFoundError):
                return _connected(self.socket_path or (channel.LOOPBACK, self.welcome.port))
            if self.failure is not None:
                break
            time.sleep(RETRY_S)
        raise ConnectionRefusedError(str(self.failure or "the server cannot be reached"))

    def _is_stopping(self) -> bool:
        with no_fork:  # the tests hold locks for a moment
            return self.folder.has_server() and not self.folder.has_users()

    def _release(self) -> None:
        with no_fork:
            _memberships.discard(self)
            # The lock first: the server tries it when the connection ends.
            if self._lock >= 0:
                os.close(self._lock)
                self._lock = -1
            self._disconnect()
            self._close_alarm()

    def _lock_users(self) -> None:
        """Waits while a server stops."""
        while self._lock < 0:
            with no_fork:
                alone = self.folder.lock_users(LockMode.EXCLUSIVE)
                if alone is not None:
                    try:
                        self.folder.forget_keywords()  # those of processes that were killed with their server
                        if not self.folder.has_server():
                            self.folder.remove(CLIENTS)
                            self.folder.remove(CONTROL)
                    finally:
                        os.close(alone)
                lock = self.folder.lock_users(LockMode.SHARED)
            if lock is None:
                time.sleep(RETRY_S)
            else:
                self._lock = lock

    # -- the connection to the server

    def _connect(self, meanwhile: Callable[[], object] | None = None) -> None:
        """Connect to the server, or to a new one.  Raises `OpenError` and `OSError`."""
        starts = 0
        for _ in range(MAX_CONNECTS):
            directives = {**self._directives, **self.welcome.secrets}
            report = launch(self.folder, directives, knows_secrets=self._was_open or starts > 0, sockets=self._sockets)
            if report is not None:
                starts += 1
                with report:
                    if meanwhile is not None:
                        meanwhile()
                    await_start(self.folder, report)
            try:
                self._greet()
                return
            except (ConnectionError, FileNotFoundError):
                if starts == MAX_SILENT_STARTS:
                    raise OpenError(self.folder.path, f"its server ends at the start; see {LOG_FILE}") from None
                if self._sockets is not None:
                    self._sockets.knock()
                time.sleep(RETRY_S)
        raise OpenError(self.folder.path, f"its server runs, but cannot be reached through {self.folder.private}")

    def _greet(self) -> None:
        connection, secret = _control_connection(self.folder, self._sockets)
        try:
            greeting = Greeting(
                self._directives, secret, self._was_open, ROOT, self._linger_s, overrides=self._overrides
            )
            channel.send(connection, greeting)
            welcome = channel.receive(connection, Welcome)
            if welcome.refusal:
                raise OpenError(self.folder.path, welcome.refusal)
        except BaseException:
            connection.close()
            raise
        self.welcome, self._connection = welcome, connection

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()

    # -- the thread

    def _start_thread(self) -> None:
        self._close_alarm()
        self._alarm = socket.socketpair()
        self._thread = threading.Thread(target=self._watch, args=[self._alarm[1]], name="miniredis", daemon=True)
        self._thread.start()

    def _close_alarm(self) -> None:
        for end in self._alarm:
            end.close()
        self._alarm = ()

    def _watch(self, alarm: socket.socket) -> None:
        failures = 0
        while True:
            if self._connection is not None:
                ended = is_readable([alarm, self._connection], RENEW_S)
            else:
                ended = is_readable([alarm], BACKOFF_S[min(failures, len(BACKOFF_S)) - 1] if failures else 0)
            if not self.is_open or alarm not in self._alarm:  # gevent's threads do survive a fork
                return
            if self.is_abandoned:
                self.leave()
                return
            if not self.folder.is_users_lock(self._lock):
                self.failure = OpenError(self.folder.path, "it was deleted or moved while it was open")
                return
            if ended and self.purpose is Purpose.MEMORY:  # an empty database would hide the loss
                self.failure = OpenError(":memory:", LOST)
                return
            try:
                if self._connection is None or ended:
                    self._disconnect()
                    self._connect()
                    self.failure, failures = None, 0
                elif self._sockets is not None:
                    self._sockets.renew()
            except OpenError as problem:
                self.failure, failures = problem, failures + 1
            except OSError as problem:
                self.failure, failures = OpenError(self.folder.path, cause_of(problem)), failures + 1


def _control_connection(folder: Folder, sockets: Sockets | None) -> tuple[socket.socket, str]:
    """A connection for the channel, and the secret for its greeting."""
    if sockets is not None:
        return _connected(sockets.path(CONTROL)), ""
    if port := folder.read("control.port"):
        secret = folder.read("secret")
        return _connected((channel.LOOPBACK, int(port))), secret
    raise ConnectionRefusedError("the server does not listen yet")


def ask_for_backup(folder: Folder, target: str) -> bool:
    """Let the folder's server write a backup; False if none can be reached that is able to.  Raises `OSError`."""
    try:
        sockets = Sockets(folder) if operating_system.has(Feature.UNIX_SOCKETS) else None
        connection, secret = _control_connection(folder, sockets)
    except OSError:
        return False
    partial = os.path.join(target, f"{os.urandom(8).hex()}.partial")
    try:
        os.close(operating_system.open_file(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        channel.send(connection, Greeting(secret=secret, install=ROOT, backup=partial))
        welcome = channel.receive(connection, Welcome)
    finally:
        connection.close()
        with suppress(OSError):
            operating_system.remove_file(partial)
    if welcome.refusal:
        raise OSError(welcome.refusal)
    return welcome.has_backed_up


def _connected(address: str | tuple[str, int]) -> socket.socket:
    connection = socket.socket(operating_system.unix_family() if isinstance(address, str) else socket.AF_INET)
    try:
        connection.settimeout(None)  # whatever the application has made the default
        connection.connect(address)
    except BaseException:
        connection.close()
        raise
    return connection


class Exit:
    """Makes a process that ends without `close` wait for the last save, so that the folder is at rest afterwards.

    `atexit` would be too early: other exit handlers, daemon threads and destructors may still use the database.  After
    all of these, Python clears the modules that are still alive, the latest first, and in each the names with an
    underscore first.  So `__del__` can use what this module has imported, but none of its private names.
    """

    def __init__(self, memberships: set[Membership]) -> None:
        self._memberships = memberships
        self._module = sys.modules.get(__name__)  # keeps it alive until then

    def __del__(self) -> None:
        if sys.is_finalizing():
            for membership in list(self._memberships):
                with suppress(Exception):  # the end of the process releases everything anyway
                    membership.leave_at_exit()


def _after_fork() -> None:
    no_fork.release()
    for membership in list(_memberships):
        if membership.is_open:
            membership._start_thread()
        else:
            membership._release()  # another thread of the parent was closing it


#: Also keeps them open when the application has dropped its `Database` and uses only a client or the URL.
_memberships: Final[set[Membership]] = set()
_exit: Final = Exit(_memberships)
sharing.around_fork(no_fork.acquire, no_fork.release, _after_fork)
