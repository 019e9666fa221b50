"""Runs the engine of a test server in memory: in the thread of the caller, without a reactor.

While a client waits for a reply, the server's time can move by itself: if no other thread could send anything, it jumps
to the next timer.  So BLPOP with a timeout of an hour returns at once, and the server's clock is an hour ahead.  If
another thread (or greenlet, or task) could still send what the client waits for, the client really waits.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from miniredis import real_time
from miniredis.app.upkeep import Upkeep
from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.private_names import is_held_by_this_thread
from miniredis.testing.forks import free_in_children
from miniredis.testing.in_memory.alarms import uninterrupted
from miniredis.testing.in_memory.memory_expiry import Expiry
from miniredis.testing.in_memory.plain_engine import build_plain_engine
from miniredis.testing.memory import MemoryClient, MemoryServer
from miniredis.testing.real_threads import are_threads_patched

if TYPE_CHECKING:
    from twisted.internet.defer import Deferred

    from miniredis.testing.disk import FullDisk

#: Threads that never use a server themselves.  That of tqdm runs from the first progress bar to the end of the process.
IDLE_THREADS: Final = ("miniredis reactor", "pytest_timeout", "tqdm_monitor")
#: Wait at most this long for other threads.
PATIENCE_S: Final = 1.0
#: Stop waiting after so many timers have run without a result for the client.
MAX_MOMENTS: Final = 10_000


class StartFailed(RuntimeError):
    """The server cannot load its files."""


class Stage:
    """Starts and stops a server, runs functions in a turn of its engine, and moves its time."""

    engine: Engine
    config: Config
    port = 0
    #: None if the server has no files.
    disk: FullDisk | None = None

    def start(self, then: Callable[[], None]) -> None:
        """Start the server, and call `then` in the first turn of the engine."""
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError

    def call(self, function: Callable[[], Any]) -> Any:
        """Run a function in a turn of the engine, and return its result."""
        raise NotImplementedError

    def advance(self, seconds: float) -> Deferred[None] | None:
        """Move the time forward.  Returns a Deferred under a reactor; otherwise the time has moved when it returns."""
        raise NotImplementedError

    def set_wall(self, unix_seconds: float) -> None:
        raise NotImplementedError


class MemoryStage(Stage):
    """A server in memory.  `start_s` is the initial wall clock as Unix time; None means now.

    `is_plain`: the configuration is the default, so that commands can be imported at their first use.
    """

    def __init__(self, config: Config, seed: int, start_s: float | None = None, is_plain: bool = False) -> None:
        self.config = config
        self._is_plain = is_plain
        #: Set while clients can neither connect nor send.
        self.is_cut = False
        self._seed = seed
        self._start_s = start_s
        # Of the present module, which gevent may have patched, because greenlets have to wait for each other, too.
        self.lock = free_in_children(threading.RLock())
        self._changed = threading.Condition(self.lock)
        #: The threads that have used the server, and those of them that are waiting.
        self._users: set[int] = set()
        self._waiting: list[int] = []
        #: Connections that were closed in the middle of a turn.
        self._abandoned: list[MemoryClient] = []

    def start(self, then: Callable[[], None]) -> None:
        self.server = self._new_server()
        self.engine = self.server.engine
        self.expiry = Expiry(self.engine)
        self.call(then)

    def _new_server(self) -> MemoryServer:
        start_ms = real_time.steady_wall_ns() // 1_000_000 if self._start_s is None else round(self._start_s * 1000)
        return MemoryServer(self.config, self._seed, start_ms, build=build_plain_engine if self._is_plain else None)

    @cached_property
    def _upkeep(self) -> Upkeep:
        return Upkeep(self.engine, self.engine.own_session(ClientConnection()))

    def is_stuck(self) -> bool:
        """Whether Python is ending, and has frozen a thread that holds the lock."""
        if not sys.is_finalizing():
            return False
        if is_free := self.lock.acquire(blocking=False):
            self.lock.release()
        return not is_free

    def refuse_if_stuck(self) -> None:
        if sys.is_finalizing() and self.is_stuck():
            raise RuntimeError("Python is ending, and has stopped a thread in the middle of a command")

    def stop(self) -> None:
        if self.is_stuck():
            return
        with self.lock:
            for session in list(self.engine.clients.sessions.values()):
                session.connection.close(abort=True)
                self.engine.disconnect(session)

    def call(self, function: Callable[[], Any]) -> Any:
        self.refuse_if_stuck()
        with self.lock:
            self.catch_up()
            result = function()
            self.server.run_woken()
            self.server.end_turn()
            self.wake_waiting()
            return result

    def advance(self, seconds: float) -> None:
        """Move the time forward, and delete expired keys at the end."""
        self.refuse_if_stuck()
        with self.lock:
            self.server.advance(seconds)
            self.expiry.delete_expired()
            self._upkeep.run()
            self.server.run_woken()
            self.wake_waiting()

    def set_wall(self, unix_seconds: float) -> None:
        with self.lock:
            self.server.set_wall_ms(round(unix_seconds * 1000))

    def share_turns(self, other: MemoryStage) -> None:
        """Use the lock of another server, because the two servers call each other."""
        self.lock = other.lock
        self._changed = other._changed

    def catch_up(self) -> None:
        """Begin a turn, and do what has become due since the last one.  Call it with the lock held."""
        self.engine.begin_turn()
        while self._abandoned:
            self._abandoned.pop().disconnect()
        self.expiry.delete_expired()
        if self.server.woken:
            self.server.run_woken()
            self.wake_waiting()

    # -- connections

    @uninterrupted
    def connect(self) -> MemoryClient:
        self.refuse_if_stuck()
        with self.lock:
            self._users.add(threading.get_ident())
            return self.server.connect()

    @uninterrupted
    def disconnect(self, client: MemoryClient) -> None:
        """Close a connection.  The garbage collector calls this too, possibly while a command runs."""
        if is_held_by_this_thread(self.lock) or self.is_stuck():
            self._abandoned.append(client)
            return
        with self.lock:
            client.disconnect()
            self.wake_waiting()

    def cut(self, is_cut: bool) -> None:
        """Let all connections fail, also those that wait for a reply or a message; or let them work again."""
        with self.lock:
            self.is_cut = is_cut
            for session in list(self.engine.clients.sessions.values()):
                if isinstance(session.connection, MemoryClient):
                    session.connection.notify()
            self.wake_waiting()

    # -- waiting for replies

    def wake_waiting(self) -> None:
        """Wake the waiting threads, so that they check again."""
        if self._waiting:
            self._changed.notify_all()

    def others_may_act(self) -> bool:
        """Whether anything but the calling thread could send data to this server."""
        if sys.is_finalizing():
            return False
        if are_threads_patched():
            return True
        mine = threading.get_ident()
        threads = [each for each in threading.enumerate() if not each.name.startswith(IDLE_THREADS)]
        others = {each.ident for each in threads if each.ident != mine}.difference(self._waiting)
        return bool(others & self._users)

    def wait_until(self, is_ready: Callable[[], bool], timeout_s: float | None) -> bool:
        """Wait, in the server's time, with the lock held once.

        Returns False after the timeout, or if nothing can arrive.
        """
        if is_ready():
            return True
        time_here = self.server.clock
        end_s = None if timeout_s is None else time_here.seconds() + timeout_s
        patience_s = PATIENCE_S
        for _ in range(MAX_MOMENTS):
            left_s = None if end_s is None else end_s - time_here.seconds()
            if left_s is not None and left_s <= 0:
                return False
            due_s = time_here.wait_s()
            step_s = min([each for each in (left_s, due_s) if each is not None], default=None)
            if self.others_may_act() and patience_s > 0:
                began_s = real_time.clock.monotonic()
                self._pause(patience_s)
                patience_s -= max(real_time.clock.monotonic() - began_s, 0.001)
            elif step_s is None:
                return False
            else:
                self.advance(step_s)
            if is_ready():
                return True
        return False

    def _pause(self, seconds: float) -> None:
        mine = threading.get_ident()
        self._waiting.append(mine)
        try:
            # Wake up now and then: the last other thread may have ended.
            self._changed.wait(min(seconds, PATIENCE_S))
        finally:
            self._waiting.remove(mine)
