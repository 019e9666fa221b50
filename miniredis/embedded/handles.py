"""Shares one membership among all handles that a process has for a folder, and passes forks and the exit on to it."""

import os
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from miniredis.data_folder.folder import Directives, Folder, Purpose
from miniredis.embedded import control, threads, uwsgi_host
from miniredis.embedded.claims import Use
from miniredis.embedded.errors import OpenError
from miniredis.embedded.membership import Membership
from miniredis.embedded.tcp_port import LOOPBACK, TcpPort
from miniredis.operating_system import after_fork_in_child

#: How long to wait until the process that has the TCP port has given it to a new server.
PORT_WAIT_S: Final = 30
PORT_RETRY_S: Final = 0.05


class Handle:
    """One use of a database.  Call `join`, and later `close`.  After an exception in either, call `abandon`."""

    #: The membership of this process for the folder.  `join` sets it.
    membership: Membership

    def __init__(self, linger_s: float | None = None, overrides: bool = False) -> None:
        self._new_use = partial(Use, linger_s=linger_s, overrides=overrides)
        self._use: Use | None = None
        #: Whether a call of `close` has finished.  Until then, a `close` in a signal handler that interrupts another
        #: `close` also waits.
        self._has_left = False

    @property
    def is_open(self) -> bool:
        return self._use is not None and not self._use.has_ended

    @property
    def renaming(self) -> str:
        """The warning for the caller of `join` if the files of a closed folder have got other names; else empty."""
        return "" if self._use is None else self._use.renaming

    def join(self, folder: Folder, purpose: Purpose, keywords: Directives) -> None:
        """Wait until a server answers.  Raises `OpenError`."""
        use = self._new_use(keywords)
        while True:
            self.membership = _memberships.setdefault(folder.path, Membership(folder, purpose, _forget))
            self._use = use
            if self._run(partial(self.membership.join, use)):
                return

    def close(self) -> None:
        """If no other handle or process has the database open, wait until its server has saved the data and ended.

        Raises `OSError` if it could not save, or was killed before it had.
        """
        if (use := self._use) is None or self._has_left:
            return
        if threads.is_within_step() or self.membership.is_stuck():
            self.abandon()
        else:
            use.has_ended = True
            threads.run_shielded(partial(self._leave, use))

    def _leave(self, use: Use) -> None:
        try:
            self.membership.leave(use)
        finally:
            self._has_left = True

    def abandon(self) -> None:
        """Close in the background, unless the handle is closed already.  This neither waits nor takes a lock."""
        if (use := self._use) is not None:
            use.has_ended = True
            if use.claim is not None:  # a `join` that is under way notices `has_ended` itself
                self.membership.abandon(use)

    def note_use(self) -> None:
        """Log pending warnings, and let a forked child watch the server from now on.  This does not wait."""
        threads.log_warnings()
        if self.membership.is_inherited():
            _tend_in_background(self.membership)

    def revive(self) -> None:
        """Start the next server, if one is needed and no thread of this process would do it."""
        if not self.membership.is_watched():
            self._run(self.membership.tend)
        threads.log_warnings()

    def connect_client(self) -> socket.socket:
        """A new connection for commands.  Raises `OSError`."""
        membership = self.membership
        for _ in range(control.MAX_CONNECTS):
            with suppress(ConnectionError, FileNotFoundError):
                return control.connected(membership.socket_path or (LOOPBACK, membership.welcome.port))
            self.revive()
            if membership.failure is not None:
                break
            threads.pause(control.RETRY_S)
        raise ConnectionRefusedError(str(membership.failure or "the server cannot be reached"))

    def tcp_url(self) -> str:
        """Return the URL of the TCP port, and open the port if no process has done so.

        Only for systems with Unix sockets.  Raises `OpenError`.
        """
        if self.membership.inherited_url and _is_forbidden(self.membership.folder.path):
            return self.membership.inherited_url  # a worker that has dropped its rights cannot join, but can connect
        port = self.membership.served_port() or self._open_port()
        if not port.is_reachable():
            cause = "its port is in the network of another container; db.url works here"
            raise OpenError(self.membership.folder.path, cause)
        return port.url()

    def _open_port(self) -> TcpPort:
        for _ in range(round(PORT_WAIT_S / PORT_RETRY_S)):
            if port := self._run(self.membership.open_port):
                return port
            threads.pause(PORT_RETRY_S)
        cause = "a process that has it open does not pass its TCP port to the new server; it may be stopped"
        raise OpenError(self.membership.folder.path, cause)

    def _run[T](self, step: Callable[[], T]) -> T:
        if threads.is_within_step():
            cause = "a destructor or a signal handler has interrupted miniredis in this thread"
            raise OpenError(self.membership.folder.path, cause)
        if self.membership.is_stuck():
            raise OpenError(self.membership.folder.path, "Python is ending, and has stopped a thread of miniredis")
        return threads.run_shielded(step)


class Exit:
    """Makes a process that ends without `close` wait for the last save, so that the folder is at rest afterwards.

    `atexit` would be too early: other exit handlers, daemon threads and destructors may still use the database.  After
    all of these, Python clears the modules that are still alive, the latest first, and in each the names with an
    underscore first.  So `__del__` can use what this module has imported, but none of its private names.
    """

    def __init__(self, memberships: dict[str, Membership]) -> None:
        self._memberships = memberships
        self._module = sys.modules.get(__name__)  # keeps this module alive until Python clears it

    def __del__(self) -> None:
        if sys.is_finalizing():
            for membership in list(self._memberships.values()):
                with suppress(Exception):  # the end of the process releases everything anyway
                    membership.leave_at_exit()


def _forget(membership: Membership) -> None:
    """Remove a membership from `_memberships`.

    The caller holds its lock, so no other thread removes the same entry.
    """
    if _memberships.get(membership.folder.path) is membership:
        del _memberships[membership.folder.path]


def _tend_in_background(membership: Membership) -> None:
    threads.start(partial(threads.run_unattended, membership.tend))


def _after_fork() -> None:
    for membership in list(_memberships.values()):
        membership.after_fork()


def _start_worker() -> None:
    """Start the watchers in a new worker of uWSGI.

    The master of uWSGI has no thread, so each worker watches the server, even one that uses only a URL.
    """
    for membership in list(_memberships.values()):
        _tend_in_background(membership)


#: The path of a folder -> its membership.  This keeps a database open when the application has dropped its `Database`
#: and uses only a URL.
_memberships: Final[dict[str, Membership]] = {}
_exit: Final = Exit(_memberships)
after_fork_in_child(_after_fork)
uwsgi_host.after_fork_of_worker(_start_worker)


def _is_forbidden(folder: str) -> bool:
    """Whether this process lacks the right to enter a folder."""
    try:
        os.stat(os.path.join(folder, os.curdir))
    except OSError as problem:
        return isinstance(problem, PermissionError)
    return False
