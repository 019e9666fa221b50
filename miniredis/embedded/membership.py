"""One use of a database by this process: it keeps the server running, and starts another if that one ends.

All processes are equal.  Each holds the users' lock, and has a thread that sleeps on a connection to the server.  When
the connection ends, each tries to get the server's lock: one starts a server, and all connect to it.

A forked child shares the lock and the connection, which end when the last process has closed them.  Threads do not
survive a fork, so the child starts its own.  In a process that has no such thread, a client that misses the server
calls `revive`.
"""

from __future__ import annotations

import os
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import BinaryIO, Final

from miniredis import operating_system
from miniredis.data_folder.folder import LOG_FILE, SLOW_CLOSE_NOTE, Directives, Folder, Purpose
from miniredis.embedded import channel
from miniredis.embedded.channel import Greeting, Welcome, is_readable
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.keywords import WITHHELD
from miniredis.embedded.launch import ROOT, await_start, launch, log_warning, no_fork
from miniredis.embedded.renaming import renamed_files
from miniredis.embedded.sockets import CLIENTS, CONTROL, Sockets
from miniredis.embedded.takeover import take_over
from miniredis.embedded.tcp_port import LOOPBACK, TcpPort, open_port
from miniredis.embedded.uwsgi_forks import after_fork_of_worker
from miniredis.operating_system import Feature, LockMode, sharing

#: The pause before a lock or a connection is tried again.
RETRY_S: Final = 0.005
#: How often to try to connect to a server that holds its lock: for at least half a minute.
MAX_CONNECTS: Final = 6000
#: How many servers in a row may end without a word, as a killed one does, before a start counts as failed.
MAX_SILENT_STARTS: Final = 5
#: How long to wait until the process that has the TCP port has given it to a new server.
PORT_WAIT_S: Final = 30
PORT_RETRY_S: Final = 0.05
#: The pauses after restarts that failed; the last one repeats.
BACKOFF_S: Final = (0.1, 0.5, 1.0, 2.0, 5.0)
#: How often the sockets are marked as used.
RENEW_S: Final = 3600
#: How long the end of a process waits for the server to stop; the server goes on without it.
MAX_EXIT_WAIT_S: Final = 60
#: Why `:memory:` gets no second server.
LOST: Final = "its server has ended, and the data with it"
OLDER_SERVER: Final = "its server is of an older release of miniredis; end all processes that have it open first"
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
        #: The keywords of a server that `join_anew` has ended.
        self._inherited: Directives = {}
        self._linger_s = linger_s
        self._overrides = overrides
        #: The answer of the latest server.
        self.welcome = Welcome()
        #: The path of the Unix socket for clients; empty if they use a loopback port.
        self.socket_path = ""
        self._sockets: Sockets | None = None
        self._tcp_port: TcpPort | None = None
        #: Why there is no server at present; None if there is one, or one starts.
        self.failure: OpenError | None = None
        #: Whether there will never be a server again.
        self._is_lost = False
        self.is_open = False
        self.is_abandoned = False
        self._was_open = False
        #: How many calls of `leave` end it.
        self._uses = 1
        self._lock = -1
        self._connection: socket.socket | None = None
        #: Held by the thread that replaces the connection.  Take it before `no_fork`.
        self._connecting = threading.RLock()
        self._thread: threading.Thread | None = None
        #: The process that has started the thread.
        self._thread_pid = 0
        #: A pair of sockets: a byte from the first to the second wakes the thread.
        self._alarm: tuple[socket.socket, ...] = ()

    def join(self, meanwhile: Callable[[], object] | None = None) -> None:
        """Wait until a server answers; `meanwhile` is called if one has to start.  Raises `OpenError`."""
        made = self.folder.missing_folders()
        try:
            self._create_and_lock()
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
            if made and LOG_FILE not in str(problem):
                self._remove_unused(made)
            if isinstance(problem, OSError):
                raise OpenError(self.folder.path, cause_of(problem)) from problem
            raise

    def join_anew(self) -> None:
        """As `join`, but a server that only this process uses ends first.  Its keywords stay, except for the given.

        The other memberships of this process go on with the new server, or with the old keywords if that fails.
        """
        with _overriding, ExitStack() as stack:
            with no_fork:
                own = [each for each in _memberships if each.is_open and self.folder.is_users_lock(each._lock)]
            for each in own:
                stack.enter_context(each._without_thread())
            stack.enter_context(no_fork)  # a child would not have the database open
            with suppress(OSError):
                self._inherited = {
                    name: lines for name, lines in self.folder.kept_keywords().items() if name != WITHHELD
                }
            for each in own:
                self._inherited |= each.welcome.secrets
                stack.enter_context(each._stepping_aside(self._inherited))
            if own:
                self._await_stop()
                if failure := self._failed_save():
                    log_warning(failure)
                if not self.folder.has_server():
                    stack.enter_context(renamed_files(self.folder, self._directives))
            self.join()
            for each in own:
                each._directives = {name: self._directives.get(name, old) for name, old in each._directives.items()}
                each._linger_s = each._linger_s if self._linger_s is None else self._linger_s
                each.welcome = each.welcome._replace(secrets=self.welcome.secrets)

    @contextmanager
    def _without_thread(self) -> Iterator[None]:
        self._stop_thread()
        try:
            with self._connecting:
                yield
        finally:
            with no_fork:
                if self.is_open:
                    self._start_thread()

    @contextmanager
    def _stepping_aside(self, keywords: Directives) -> Iterator[None]:
        """Do not count as a user meanwhile.  Clients wait, and the TCP port stays bound."""
        self._unlock()
        self._inherited = keywords
        try:
            yield
        finally:
            with suppress(OSError):  # the folder was deleted, which the next call notes
                self._lock_users()
            self._reconnect()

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
        self._stop_thread()
        with self._connecting:
            has_folder = self.folder.is_users_lock(self._lock)
            try:
                if has_folder:
                    self._replace_killed_server()
            finally:
                self._release()
        self._await_stop()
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
        self._wake_thread()

    def _replace_killed_server(self) -> None:
        """The thread had no time for this if the kill came just before the close.  The next server saves the data."""
        with suppress(OpenError, OSError):
            with no_fork:
                is_needed = self.purpose is Purpose.STORAGE and self.failure is None and self.folder.was_server_killed()
            if is_needed:
                self._close_port()  # any release can save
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

    def _remove_unused(self, made: list[str]) -> None:
        """Remove the folders that a failed `join` has made, unless they have data or users by now."""
        with suppress(OSError):
            self._await_stop()
            with no_fork:
                if (alone := self.folder.lock_users(LockMode.EXCLUSIVE)) is not None:
                    self.folder.remove_new(made, alone)

    def leave_at_exit(self) -> None:
        """As `leave`, when Python has frozen all other threads: they cannot be joined, and may hold `no_fork`."""
        if not self.is_open or self._connection is None or not self.folder.is_users_lock(self._lock):
            return
        self.is_open = False
        os.close(self._lock)
        self._wake_thread()  # a connection does not end while a thread polls it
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
                return _connected(self.socket_path or (LOOPBACK, self.welcome.port))
            self.revive()
            if self.failure is not None:
                break
            time.sleep(RETRY_S)
        raise ConnectionRefusedError(str(self.failure or "the server cannot be reached"))

    def revive(self) -> None:
        """Start the next server in the calling thread, if one is needed and no thread of this process would do it."""
        if not self._has_thread():
            with self._connecting:
                if self.is_open and self._must_reconnect():
                    self._reconnect()

    def tcp_url(self) -> str:
        """Open the TCP port, unless a process has.  Only for systems with Unix sockets.  Raises `OpenError`."""
        port = self._served_port() or self._open_port()
        if not port.is_reachable():
            raise OpenError(self.folder.path, "its port is in the network of another container; db.url works here")
        return port.url()

    def _served_port(self) -> TcpPort | None:
        return self._tcp_port if self.welcome.tcp_port else None

    def _open_port(self) -> TcpPort:
        for _ in range(round(PORT_WAIT_S / PORT_RETRY_S)):
            with self._connecting:
                if not self.is_open:
                    raise OpenError(self.folder.path, "it is closed")
                try:
                    with no_fork:
                        self._tcp_port = self._tcp_port or open_port(self.folder)
                except OSError as problem:
                    raise OpenError(self.folder.path, cause_of(problem)) from problem
                self._reconnect()
                if port := self._served_port():
                    return port
                if failure := self.failure:
                    self._close_port()
                    self._reconnect()  # a server that cannot have the port still serves `db.url`
                    raise failure
            time.sleep(PORT_RETRY_S)
        cause = "a process that has it open does not pass its TCP port to the new server; it may be stopped"
        raise OpenError(self.folder.path, cause)

    def _close_port(self) -> None:
        with no_fork:
            port, self._tcp_port = self._tcp_port, None
            if port is not None:
                port.close()

    def control_connection(self) -> tuple[socket.socket, str]:
        """A further connection for `channel.py`, and the secret for its greeting.  Raises `OSError`."""
        return _control_connection(self.folder, self._sockets)

    def _await_stop(self) -> None:
        with suppress(OSError):  # the folder was deleted
            while self._is_stopping():
                time.sleep(RETRY_S)

    def _is_stopping(self) -> bool:
        with no_fork:  # the tests hold locks for a moment
            return self.folder.has_server() and not self.folder.has_users()

    def _release(self) -> None:
        with no_fork:
            _memberships.discard(self)
            self._close_port()
            self._unlock()
            self._close_alarm()

    def _unlock(self) -> None:
        # The lock first: the server tries it when the connection ends.
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1
        self._disconnect()

    def _create_and_lock(self) -> None:
        """Another process may remove a new folder meanwhile, because its own start has failed."""
        for _ in range(MAX_SILENT_STARTS):
            with suppress(FileNotFoundError):
                self.folder.create()
                self._lock_users()
                if self.folder.is_users_lock(self._lock):
                    return
                self._unlock()
        self.folder.create()
        self._lock_users()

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

    def _must_reconnect(self) -> bool:
        """Whether the server has ended, or has news."""
        return not self._is_lost and (self._connection is None or is_readable([self._connection], 0))

    def _reconnect(self) -> None:
        """Greet the server again, or the next one.  `failure` has the outcome.  The caller holds `_connecting`."""
        failure = None
        if not self.folder.is_users_lock(self._lock):
            self._is_lost, failure = True, OpenError(self.folder.path, "it was deleted or moved while it was open")
        else:
            try:
                self._connect()
            except OpenError as problem:
                failure = problem
            except OSError as problem:
                failure = OpenError(self.folder.path, cause_of(problem))
        if failure is not None:
            self._disconnect()
            self._report_to_port(failure)
        self.failure = failure
        if threading.current_thread() is not self._thread:
            self._wake_thread()  # it waits on the old connection

    def _report_to_port(self, failure: OpenError) -> None:
        """Clients of the TCP port would wait for ever, and only this process knows why."""
        if port := self._served_port():
            if str(failure) != str(self.failure):
                log_warning(str(failure))
            if self._is_lost:
                self._close_port()
            else:
                port.turn_away()

    def _connect(self, meanwhile: Callable[[], object] | None = None) -> None:
        """Connect to the server, or to a new one.  Raises `OpenError` and `OSError`."""
        starts = 0
        report = self._launch(knows_secrets=False)
        for _ in range(MAX_CONNECTS):
            if report is not None:
                starts += 1
                with report:
                    if meanwhile is not None:
                        meanwhile()
                    await_start(self.folder, report)
            try:
                connection = self._greet()
            except (ConnectionError, FileNotFoundError):
                if self._was_open and self.purpose is Purpose.MEMORY:
                    self._is_lost = True
                    raise OpenError(":memory:", LOST) from None
                if starts == MAX_SILENT_STARTS:
                    raise OpenError(self.folder.path, f"its server ends at the start; see {LOG_FILE}") from None
                if self._sockets is not None:
                    self._sockets.knock()
                time.sleep(RETRY_S)
                report = self._launch(knows_secrets=starts > 0)
                continue
            if self._tcp_port is None or self.welcome.tcp_port:
                return
            if self.welcome.server_id:  # it does not know yet of the port that the server before it had sent
                report = None
                continue
            report = self._replace_older_server(connection)
        raise OpenError(self.folder.path, f"its server runs, but cannot be reached through {self.folder.private}")

    def _replace_older_server(self, connection: socket.socket) -> BinaryIO | None:
        if self.purpose is Purpose.MEMORY:
            raise OpenError(self.folder.path, OLDER_SERVER)
        with no_fork:
            lock = take_over(self.folder, self.socket_path, self.welcome.password, connection)
            report = None if lock is None else self._launch(knows_secrets=True, lock=lock)
        if report is None:
            time.sleep(RETRY_S)
        else:
            log_warning(f"{self.folder.path}: db.tcp_url needs a newer server, so the running one was replaced.")
        return report

    def _launch(self, knows_secrets: bool, lock: int | None = None) -> BinaryIO | None:
        if self._was_open and self.purpose is Purpose.MEMORY:  # an empty database would hide the loss
            return None
        directives = {**self._inherited, **self._directives, **self.welcome.secrets}
        return launch(self.folder, directives, knows_secrets or self._was_open, self._sockets, lock)

    def _greet(self) -> socket.socket:
        """The connection before this one ends only afterwards, so the server never takes the process for gone."""
        connection, secret = self.control_connection()
        try:
            greeting = Greeting(self._directives, secret, self._was_open, ROOT, self._linger_s)
            greeting = greeting._replace(overrides=self._overrides, server_id=self.welcome.server_id, takes_news=True)
            channel.send(connection, greeting, self._tcp_port)
            welcome, port = channel.receive_with_port(connection, Welcome)
            if welcome.refusal:
                raise OpenError(self.folder.path, welcome.refusal)
        except BaseException:
            connection.close()
            raise
        with no_fork:
            if port is None and welcome.server_id != self.welcome.server_id:
                port = self._unread_port()
            if self._tcp_port is None:
                self._tcp_port = port
            elif port is not None:
                port.close()
            self._disconnect()
            self.welcome, self._connection = welcome, connection
        return connection

    def _unread_port(self) -> TcpPort | None:
        """The port that the ended server has sent, which may be the last copy."""
        with suppress(OSError):
            while self._connection is not None and is_readable([self._connection], 0):
                if port := channel.receive_with_port(self._connection, Welcome)[1]:
                    return port
        return None

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()

    # -- the thread

    def _start_thread(self) -> None:
        self._close_alarm()
        self._alarm = socket.socketpair()
        self._alarm[0].setblocking(False)  # noqa: FBT003
        self._thread = threading.Thread(target=self._watch, args=[self._alarm[1]], name="miniredis", daemon=True)
        self._thread_pid = os.getpid()
        with suppress(RuntimeError):  # the process may have no more threads, so its clients call `revive`
            self._thread.start()

    def _has_thread(self) -> bool:
        """After a fork in C, Python believes that the threads of the parent still run."""
        return self._thread_pid == os.getpid() and self._thread is not None and self._thread.is_alive()

    def _wake_thread(self) -> None:
        if self._thread_pid == os.getpid():
            with suppress(OSError, IndexError):
                self._alarm[0].send(b"x")

    def _stop_thread(self) -> None:
        thread = self._thread if self._has_thread() else None
        self._thread = None
        self._wake_thread()
        if thread is not None and thread is not threading.current_thread():
            thread.join()

    def _close_alarm(self) -> None:
        for end in self._alarm:
            end.close()
        self._alarm = ()

    def _watch(self, alarm: socket.socket) -> None:
        failures = 0
        while self._is_wanted(alarm):
            if self.is_abandoned:
                self.leave()
                return
            with self._connecting:
                if self._must_reconnect() or not self.folder.is_users_lock(self._lock):
                    self._reconnect()
                    failures = failures + 1 if self.failure is not None else 0
                connection = self._connection
            if self._is_lost:
                return
            if connection is None:
                is_readable([alarm], BACKOFF_S[min(failures, len(BACKOFF_S)) - 1])
            elif not is_readable([alarm, connection], RENEW_S) and self._sockets is not None:
                with suppress(OSError):  # the server makes new sockets if these are gone
                    self._sockets.renew()

    def _is_wanted(self, alarm: socket.socket) -> bool:
        """Also resets the alarm."""
        if alarm not in self._alarm:  # gevent's threads do survive a fork
            return False
        if is_readable([alarm], 0):
            alarm.recv(channel.READ_BYTES)
        return self.is_open and self._thread is not None


def _control_connection(folder: Folder, sockets: Sockets | None) -> tuple[socket.socket, str]:
    """A connection for the channel, and the secret for its greeting."""
    if sockets is not None:
        return _connected(sockets.path(CONTROL)), ""
    if port := folder.read("control.port"):
        secret = folder.read("secret")
        return _connected((LOOPBACK, int(port))), secret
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
    _start_threads()


def _start_threads() -> None:
    """In a forked child."""
    global _overriding
    _overriding = threading.Lock()
    for membership in list(_memberships):
        if membership._thread_pid != os.getpid():
            membership._connecting = threading.RLock()  # its holder is in the parent
            if membership.is_open:
                membership._start_thread()
            else:
                membership._release()  # another thread of the parent was closing it


#: Also keeps them open when the application has dropped its `Database` and uses only a client or the URL.
_memberships: Final[set[Membership]] = set()
#: Held during `join_anew`, which takes the locks of several memberships.
_overriding = threading.Lock()
_exit: Final = Exit(_memberships)
sharing.around_fork(no_fork.acquire, no_fork.release, _after_fork)
after_fork_of_worker(_start_threads)
