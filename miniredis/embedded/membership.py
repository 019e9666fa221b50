"""The state of one folder in this process: it keeps the server running, and starts another if that one ends.

All processes are equal.  Each holds the users' lock, and watches a connection to the server.  When the connection ends,
each starts a server.  One of these gets the server's lock, and all processes connect to that one.

                        ┌──> SERVED
    NEW ──> CONNECTING <┼──> FAILED
                 │      └──> ASIDE
                 └──> LOST, CLOSED

One lock guards a membership, and is held for the whole of a change, also while a server starts.  A fork does not wait
for it, and the lock is free in the child.

A forked child shares the users' lock and the claims, so it counts as a user from the start.  Most children only call
`exec`, so a child has no thread and no connection until it uses the database.  Its first change calls `_adopt`, which
makes a valid state of whatever the parent was doing.
"""

import os
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from enum import Enum, auto
from functools import partial
from typing import Final

from miniredis.data_folder.folder import LOG_FILE, Directives, Folder, Purpose
from miniredis.embedded import channel, departure
from miniredis.embedded.channel import ALREADY_OPEN, Greeting, Launch, Welcome, is_readable
from miniredis.embedded.claims import Claims, Use
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.greeter import DATA_LOST, MAX_GREETINGS, Greeter
from miniredis.embedded.keywords import WITHHELD
from miniredis.embedded.sockets import CLIENTS, Sockets
from miniredis.embedded.tcp_port import TcpPort, give_up_port, open_port
from miniredis.embedded.threads import StepLock, warn_later
from miniredis.embedded.users_lock import UsersLock
from miniredis.embedded.watcher import Watcher


class State(Enum):
    NEW = auto()
    #: Only in this state are the users' lock and the connection taken or given up.
    CONNECTING = auto()
    SERVED = auto()
    #: No server could start.  The start is tried again.
    FAILED = auto()
    #: This process has given up the users' lock, so that the server can tell whether it is the only user.
    ASIDE = auto()
    #: There will never be a server again, but handles are still open.
    LOST = auto()
    CLOSED = auto()


NEXT_STATES: Final = {
    State.NEW: {State.CONNECTING},
    State.CONNECTING: set(State) - {State.NEW},
    State.SERVED: {State.CONNECTING},
    State.FAILED: {State.CONNECTING, State.FAILED},
    State.ASIDE: {State.CONNECTING},
    State.LOST: {State.CLOSED},
    State.CLOSED: set[State](),
}


class Membership:
    """The state of one folder in this process.

    Attributes can be read without the lock.  Changes can wait, so they run as steps of `threads.py`.  `on_end` is
    called once the membership takes no further uses.
    """

    def __init__(self, folder: Folder, purpose: Purpose, on_end: Callable[[Membership], None]) -> None:
        self.folder = folder
        self.purpose = purpose
        self._on_end = on_end
        self.state = State.NEW
        #: Why there is no server, in the states FAILED and LOST.
        self.failure: OpenError | None = None
        #: The answer of the latest server.
        self.welcome = Welcome()
        self._lock = StepLock()
        #: The process that the state and the watcher belong to.
        self._pid = os.getpid()
        self._users_lock = UsersLock(folder)
        self._greeter = Greeter(folder)
        #: The connection that tells of the server's end and of news.
        self._connection: socket.socket | None = None
        #: The process that has made that connection.  A child only closes its copy.
        self._connected_pid = self._pid
        #: The use whose `join` is under way.
        self._joining: Use | None = None
        self._tcp_port: TcpPort | None = None
        #: The URL of the port that the parent of this process had when it forked.
        self.inherited_url = ""
        self._watcher: Watcher | None = None
        self._claims = Claims()
        #: The uses that have ended without a call of `leave`.
        self._abandoned: deque[Use] = deque()
        #: The latest `linger` of this process, for the next server.
        self._linger_s: float | None = None
        #: The keywords of a server that has stepped down, until the next one runs.
        self._inherited: Directives = {}
        self._was_served = False

    @property
    def sockets(self) -> Sockets | None:
        return self._greeter.sockets

    @property
    def socket_path(self) -> str:
        """The path of the Unix socket for clients; empty if they use a loopback port."""
        return "" if self.sockets is None else self.sockets.path(CLIENTS)

    def served_port(self) -> TcpPort | None:
        return self._tcp_port if self.welcome.tcp_port else None

    def is_watched(self) -> bool:
        """Whether a thread of this process will start the next server."""
        return self._watcher is not None and self._watcher.is_running()

    def is_inherited(self) -> bool:
        """Whether this process is a forked child that has not used the database yet."""
        return self._pid != os.getpid()

    def is_stuck(self) -> bool:
        """Whether Python has frozen a thread in the middle of a change, so that no other change can begin."""
        return self._lock.is_stuck()

    # -- changes

    def join(self, use: Use) -> bool:
        """Wait until a server has accepted the use; False if that needs a new membership.  Raises `OpenError`."""
        made = self.folder.missing_folders()
        try:
            return self._change(partial(self._join, use))
        except (OpenError, OSError) as problem:
            if self.state is State.CLOSED:
                departure.remove_sockets(self.folder, self.sockets)
                if made and LOG_FILE not in str(problem):
                    departure.remove_unused(self.folder, made)
            if isinstance(problem, OSError):
                raise OpenError(self.folder.path, cause_of(problem)) from problem
            raise

    def leave(self, use: Use) -> None:
        """After the last use of the last process, wait until the server has saved the data and ended.

        Raises `OSError` if it could not save, or was killed before it had.
        """
        with use.prolong_claim():  # or the server would take this process for one that stays, without its keywords
            state_before = self._change(partial(self._leave, use))
            if self.state is State.CLOSED and self._watcher is not None:
                self._watcher.join()  # the connection lasts until the watcher has ended
        if self.state is State.CLOSED:
            departure.await_stop(self.folder)
        if state_before is None:
            return
        departure.remove_sockets(self.folder, self.sockets)
        if self.purpose is not Purpose.STORAGE:
            departure.remove_temporary(self.folder)
        elif state_before is not State.LOST:
            departure.report_save(self.folder)

    def abandon(self, use: Use) -> None:
        """Let the watcher call `leave`.  The garbage collector calls this anywhere, so it neither waits nor locks."""
        self._abandoned.append(use)
        if self._watcher is not None:
            self._watcher.wake()

    def tend(self) -> None:
        """Do the work that is due: end abandoned uses, and greet or start the next server."""
        while self._abandoned:
            try:
                self.leave(self._abandoned.popleft())
            except IndexError:  # another thread was quicker
                break
            except OSError as problem:
                warn_later(str(problem))
        self._change(self._refresh)
        self._change(self._turn_away)

    def after_fork(self) -> None:
        """Close what a child without a thread must not keep.  This neither waits nor locks.

        Such a child would not pass the TCP port to the next server, and nobody else could bind it.  The connection may
        carry a copy of the port.
        """
        self._forget_threads()
        if self.state in (State.SERVED, State.FAILED):
            self._become(State.CONNECTING)
        if (port := self.served_port()) is not None:
            self.inherited_url = port.url()
        self._set_connection(None)
        self._close_port()
        if self._lock.was_held_at_fork():
            give_up_port(self.folder)

    def open_port(self) -> TcpPort | None:
        """Open the TCP port.  Raises `OpenError`.

        Returns None if another process has the port and has not given it to the server.
        """
        return self._change(self._open_port)

    def leave_at_exit(self) -> None:
        """Leave the folder at the exit of the process, in place of the last `leave`.

        This takes no lock: Python has frozen all other threads, and one of them may hold the lock.
        """
        if self._was_served and self.failure is None and self._users_lock.is_in_folder():
            self._users_lock.release()
            self._disconnect()
            if self.purpose is Purpose.STORAGE:
                departure.report_save_at_exit(self.folder)

    # -- the state machine

    def _change[T](self, step: Callable[[], T]) -> T:
        def run() -> T:
            try:
                if self.is_inherited():
                    self._adopt()
                return step()
            finally:
                self._settle()

        return self._lock.run(run)

    def _become(self, state: State, failure: OpenError | None = None) -> None:
        assert state in NEXT_STATES[self.state], (self.state, state)
        self.state, self.failure = state, failure
        self._assert_state()

    def _assert_state(self) -> None:
        state = self.state
        assert (self.failure is not None) == (state in (State.FAILED, State.LOST)), state
        if state is not State.CONNECTING:
            assert (self._connection is not None) == (state is State.SERVED), state
        if state not in (State.CONNECTING, State.FAILED):  # the lock may be what has failed
            assert self._users_lock.is_held() == (state is State.SERVED), state
        if state in (State.NEW, State.LOST, State.CLOSED):
            assert self._tcp_port is None, state
        if state in (State.NEW, State.CLOSED):
            assert not self._claims, state

    def _settle(self) -> None:
        """Finish a change, however it has ended.  This does not wait."""
        self._drop_unfinished()
        if self.state in (State.LOST, State.CLOSED):
            self._on_end(self)
        elif self.state is not State.NEW:
            self._keep_watch()
        self._assert_state()

    def _drop_unfinished(self) -> None:
        if self._joining is not None:
            self._claims.remove(self._joining)
            self._joining = None
        if self.state is State.ASIDE:
            self._become(State.CONNECTING)
        self._greeter.hang_up()
        self._claims.drop_unused()
        if not self._claims and self.state not in (State.NEW, State.CLOSED):
            self._release(State.CLOSED)

    def _keep_watch(self) -> None:
        with suppress(OSError):  # no descriptor is free, so clients call `tend`
            if self._watcher is None or not self._watcher.is_running():
                self._watcher = Watcher(self._on_wake, self._connection)
                self._watcher.start()
            if self.state is State.CONNECTING or self._abandoned:
                self._watcher.wake()

    def _adopt(self) -> None:
        """Continue in a forked child.  The change that another thread of the parent was making does not go on here."""
        self._pid = os.getpid()
        self._forget_threads()  # a fork in C does not call `after_fork`
        self._drop_unfinished()
        if self.welcome.tcp_port and self._tcp_port is None and self._users_lock.is_in_folder():
            with suppress(OSError):  # `db.tcp_url` tries again, and raises the error
                self._tcp_port = open_port(self.folder)  # if the port is still open, the server sends a copy

    def _forget_threads(self) -> None:
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            watcher.close()
        self._greeter.leave_to_parent()

    def _release(self, state: State, failure: OpenError | None = None) -> None:
        if self.state is not State.LOST:
            self._become(State.CONNECTING)
        self._close_port()
        self._users_lock.release()  # before the connections: the server tries that lock when one ends
        if self._watcher is not None:
            self._watcher.stop()
        self._disconnect()
        self._become(state, failure)

    # -- steps, which hold the lock

    def _join(self, use: Use) -> bool:
        if use.claim is not None:  # the parent of this process has just finished the step
            return True
        self._refresh()
        if self.state in (State.LOST, State.CLOSED):
            return False
        if self.state is State.NEW:
            self._become(State.CONNECTING)
            self._users_lock.enter(creates=self.purpose is Purpose.STORAGE)
            self._greeter.find_sockets()
            self._demand(self._greeter.probe())
        else:
            self.folder.create()  # it checks the owner, the rights and the format
        self._joining = use
        try:
            if use.keywords or use.linger_s is not None:
                self._give_keywords(use)
        except OpenError:
            if self._claims and self.state is State.CONNECTING:
                self._reconnect()  # the other uses go on with the old keywords
            raise
        self._claims.add(use, self._greeter.take())
        self._refresh()
        if self.failure is not None:
            raise OpenError(self.failure.path, self.failure.cause)
        self._joining = None
        if use.has_ended:
            self.abandon(use)
        return True

    def _leave(self, use: Use) -> State | None:
        """End a use.  If it was the last use, return the state in which it has ended; otherwise None."""
        if not self._claims.is_last(use):
            self._claims.remove(use)
            return None
        self._check_folder()
        with suppress(OSError):
            # Start a server that saves the data.  The watcher had no time to do so if the kill came just before the
            # close.
            if self.purpose is Purpose.STORAGE and self.failure is None and self.folder.was_server_killed():
                self._reconnect()
        self._claims.remove(use)
        return self.state

    def _on_wake(self) -> None:
        self.tend()
        if self.sockets is not None and self.state is State.SERVED:
            with suppress(OSError):  # the server makes new sockets if these are gone
                self.sockets.renew()

    def _refresh(self) -> None:
        """Greet the server again if it has ended or has news.  `failure` has the outcome."""
        self._check_folder()
        has_news = self._connection is not None and is_readable([self._connection], 0)
        if has_news or self.state in (State.CONNECTING, State.FAILED):
            self._reconnect()

    def _open_port(self) -> TcpPort | None:
        self._check_folder()
        if self.state is State.CLOSED:
            raise OpenError(self.folder.path, "it is closed")
        if self.state is not State.LOST:
            try:
                self._tcp_port = self._tcp_port or open_port(self.folder)
            except OSError as problem:
                raise OpenError(self.folder.path, cause_of(problem)) from problem
            self._reconnect()
        if (port := self.served_port()) is None and (failure := self.failure) is not None:
            if self.state is State.FAILED:
                self._close_port()
                self._reconnect()  # a server that cannot have the port still serves `db.url`
            raise OpenError(failure.path, failure.cause)
        return port

    def _check_folder(self) -> None:
        if self._users_lock.was_closed() or (self._tcp_port is not None and self._tcp_port.was_closed()):
            self._lose(OpenError(self.folder.path, "this process has closed its descriptors; open it again"))
        elif self._users_lock.is_held() and not self._users_lock.is_in_folder():
            self._lose(OpenError(self.folder.path, "it was deleted or moved while it was open"))

    def _lose(self, failure: OpenError) -> None:
        if self.served_port() is not None:
            warn_later(str(failure))  # clients of the TCP port do not learn the cause
        self._release(State.LOST, failure)

    # -- the server

    def _give_keywords(self, use: Use) -> None:
        """Send the keywords of a use to the server.  Raises `OpenError` and `OSError`.

        The connection stays with the greeter, from which the caller takes it.
        """
        greeting = Greeting(use.keywords, linger_s=use.linger_s, overrides=use.overrides)
        welcome = self._greeter.greet(greeting, self._launch(use))[0]
        if use.overrides and welcome.refusal.startswith(ALREADY_OPEN):
            self._end_server()
            welcome = self._greeter.greet(greeting, self._launch(use, is_restart=True))[0]
        self._demand(welcome)
        if use.overrides:
            self._claims.override(use.keywords)
            use.renaming = welcome.renaming
        self.welcome = self.welcome._replace(secrets=welcome.secrets)
        self._linger_s = self._linger_s if use.linger_s is None else use.linger_s

    def _end_server(self) -> None:
        """Let the server that has just refused an override step down.  The TCP port stays bound."""
        self._inherited = {name: lines for name, lines in self.folder.kept_keywords().items() if name != WITHHELD}
        self._become(State.CONNECTING)
        self._users_lock.release()
        self._disconnect()
        self._become(State.ASIDE)
        if (welcome := self._greeter.ask_to_step_down()) is None:
            departure.await_stop(self.folder)
            if self.folder.failed_save():
                warn_later(departure.failed_save(self.folder))
        self._become(State.CONNECTING)
        self._users_lock.acquire()
        self._demand(welcome or Welcome())

    def _reconnect(self) -> None:
        """Greet the server again, or the next server.

        `failure` has the outcome afterwards.  An earlier failure stays there until the outcome is known.
        """
        if self.state is State.SERVED:
            self._become(State.CONNECTING)
        try:
            self._users_lock.acquire()
            self._connect()
        except OpenError as problem:
            self._fail(problem)
        except OSError as problem:
            self._fail(OpenError(self.folder.path, cause_of(problem)))
        else:
            self._inherited, self._was_served = {}, True
            self._become(State.SERVED)

    def _fail(self, failure: OpenError) -> None:
        self._greeter.hang_up()
        self._check_folder()
        if self.state is State.LOST:
            return
        if failure.cause == DATA_LOST:
            self._lose(failure)
            return
        self._disconnect()
        if self.served_port() is not None and str(failure) != str(self.failure):
            warn_later(str(failure))  # clients of the TCP port do not learn the cause
        self._become(State.FAILED, failure)

    def _turn_away(self) -> None:
        """If no server could start, close the connections that wait at the TCP port.  They would wait for ever."""
        if self.state is State.FAILED and (port := self.served_port()):
            port.turn_away()

    def _connect(self) -> None:
        """Give the server all claims and the TCP port.  Raises `OpenError` and `OSError`."""
        greet = self._greeter.greet
        for _ in range(MAX_GREETINGS):
            greeting = Greeting(is_returning=self._was_served, server_id=self.welcome.server_id)
            for claim in self._claims.unknown_to_server():
                self._demand(greet(greeting._replace(directives=claim.keywords), self._launch())[0])
                claim.connect(self._greeter.take())
            greeting = greeting._replace(linger_s=self._linger_s, takes_news=True)
            self._follow(*greet(greeting, self._launch(), self._tcp_port))
            # A new server does not know of the previous server's port until a greeting carries it.
            if (self._tcp_port is None or self.welcome.tcp_port) and not self._claims.unknown_to_server():
                return
        raise OpenError(self.folder.path, f"its servers keep ending; see {LOG_FILE}")

    def _follow(self, welcome: Welcome, port: TcpPort | None) -> None:
        """Watch the new connection.

        The old one is closed only now, so the server never thinks the process has left.
        """
        self._demand(welcome)
        self._become(State.CONNECTING)
        if port is None and welcome.server_id != self.welcome.server_id:
            port = self._unread_port()
        if self._tcp_port is None:
            self._tcp_port = port
        elif port is not None:
            port.close()
        self.welcome = welcome
        self._set_connection(self._greeter.take())

    def _unread_port(self) -> TcpPort | None:
        """Read the TCP port that the ended server has sent, if any.  It may be the last copy of the port."""
        with suppress(OSError):
            while self._connection is not None and is_readable([self._connection], 0):
                if port := channel.receive_with_port(self._connection, Welcome)[1]:
                    return port
        return None

    def _launch(self, use: Use | None = None, is_restart: bool = False) -> Launch | None:
        """The `Launch` for the next server; None if no server may start.  `use` is a use that has no claim yet."""
        if self._was_served and self.purpose is Purpose.MEMORY:  # an empty database would hide the loss
            return None
        given = {} if use is None else use.keywords
        accepted = {**self._inherited, **self._claims.keywords(), **self.welcome.secrets}
        return Launch(
            given | accepted,
            outside=None if self.sockets is None else self.sockets.outside,
            knows_secrets=self._was_served,
            overrides=use is not None and use.overrides,
            replacing=given if is_restart else {},
            unaccepted=[name for name in given if name not in accepted],
        )

    def _demand(self, welcome: Welcome) -> None:
        if welcome.refusal:
            raise OpenError(self.folder.path, welcome.refusal)

    def _set_connection(self, connection: socket.socket | None) -> None:
        old, is_own = self._connection, self._connected_pid == os.getpid()
        self._connection, self._connected_pid = connection, os.getpid()
        if self._watcher is not None:
            self._watcher.watch(connection)
        if old is not None and is_own:
            channel.end(old)
        elif old is not None:
            old.close()

    def _disconnect(self) -> None:
        self._set_connection(None)
        self._claims.disconnect()

    def _close_port(self) -> None:
        port, self._tcp_port = self._tcp_port, None
        if port is not None:
            port.close()
