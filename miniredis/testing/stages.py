"""Runs the engine of a test server with sockets: in the running reactor, or in the shared one in a thread."""

import os
import shutil
import socket
import tempfile
from collections.abc import Callable
from functools import partial
from random import Random
from secrets import token_hex
from typing import Any

from twisted.internet.defer import Deferred

from miniredis import real_time
from miniredis.app.service import MiniRedisService
from miniredis.cluster.bus.protection import needs_own_secret
from miniredis.config.config import Config
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.operating_system import after_fork_in_child
from miniredis.operating_system.descriptors import give_up_sockets
from miniredis.scripting.runner import ScriptRunner
from miniredis.server.listener import bind_tcp
from miniredis.testing.background import background, is_in_background
from miniredis.testing.clock import MAX_CALLS_OF_NODES, ClockReactor, MovableClock
from miniredis.testing.disk import FullDisk
from miniredis.testing.in_memory.memory_stage import Stage, StartFailed

HOST = "127.0.0.1"
#: The cluster bus uses the node's port plus this.
BUS_OFFSET = 10000
HIGHEST_NODE_PORT = 65535 - BUS_OFFSET
#: For the nodes of this process that need a cluster-secret and were given none.
BUS_SECRET = token_hex().encode()
#: The longest time that a stop waits for a script.
LONGEST_SCRIPT_NS = 5_000_000_000

#: The servers in the shared thread, from their start to their stop.
_in_thread: set[ThreadStage] = set()


def has_free_bus_port(port: int) -> bool:
    if port > HIGHEST_NODE_PORT:
        return False
    try:
        bind_tcp(HOST, port + BUS_OFFSET, 1).close()
    except OSError:
        return False
    return True


class ReactorStage(Stage):
    """A server in the reactor that is already running; use it in that thread only."""

    clock_class = MovableClock

    def __init__(
        self, config: Config, seed: int, frozen: bool, given: set[str], starts_at_s: float | None, reactor: Any
    ) -> None:
        """`given` has the directives that the test set, even if to their defaults."""
        self.config = config
        self.clock = self.clock_class(reactor, frozen)
        if starts_at_s is not None:
            self.clock.set_wall(starts_at_s)
        self._given = given
        self.reactor = ClockReactor(reactor, self.clock)
        self._seed = seed
        self._folder = ""
        #: A listening socket that the service does not own yet.
        self._opened: list[socket.socket] = []
        self._service: MiniRedisService | None = None
        #: Why the server has stopped by itself.
        self._failure = ""

    def start(self, then: Callable[[], None]) -> None:
        config = self.config
        if "dir" not in self._given:
            self._folder = tempfile.mkdtemp(prefix="miniredis-")
            config.assign("dir", os.fsencode(self._folder))
            if config.flag("cluster-enabled") and "cluster-config-file" not in self._given:
                config.assign("cluster-config-file", os.fsencode(os.path.join(self._folder, "nodes.conf")))
        try:
            self._start()
            self.engine.begin_turn()
            then()
        except BaseException:
            self._end()
            raise

    def _start(self) -> None:
        config = self.config
        if "port" not in self._given:
            # Opened here, so that no other process can use the port before the server does.
            self._opened.append(self._free_port())
            config.assign("port", b"%d" % self._opened[0].getsockname()[1])
            if "unixsocket" in self._given:  # a server that inherits a socket opens no other
                self._opened.pop().close()
        if "bind" not in self._given:
            config.assign("bind", HOST.encode())
        if config.flag("cluster-enabled") and "cluster-secret" not in self._given and needs_own_secret(config):
            config.assign("cluster-secret", BUS_SECRET)
        self.disk = FullDisk()
        service = MiniRedisService(config, self.reactor, self.clock.source(), Random(self._seed), self.disk)
        service.tunes_collector = False
        if config.sentinel or config.flag("cluster-enabled"):
            self.clock.calls_on_the_way = MAX_CALLS_OF_NODES
        self._service = service
        self.engine = service.engine
        self.clock.on_moment.append(self.engine.begin_turn)
        service.inherited.tcp += self._opened
        self._opened = []
        service.on_fatal = self._failed
        service.startService()
        # A test expects the data, or the error, when `start` returns.  Only key-load-delay postpones a step.
        while self.engine.admission.gates & GATE_LOADING and not self._failure and self.clock.run_due():
            pass
        if self._failure:
            raise StartFailed(self._failure)
        self.port = config.int("port")

    def _failed(self, reason: str) -> None:
        self._failure = reason
        if self._service is not None and self._service.running:
            self._service.stopService()

    def _free_port(self) -> socket.socket:
        """A listening socket on a port that the system has chosen."""
        backlog = self.config.int("tcp-backlog")
        listening = bind_tcp(HOST, 0, backlog)
        while self.config.flag("cluster-enabled") and not has_free_bus_port(listening.getsockname()[1]):
            listening.close()
            listening = bind_tcp(HOST, 0, backlog)
        return listening

    def stop(self) -> None:
        self._end()

    def _end(self) -> None:
        for listening in self._opened:
            listening.close()
        service, self._service = self._service, None
        if service is not None and service.running:
            service.stopService()
        self.clock.stop()
        if self._folder:
            shutil.rmtree(self._folder, ignore_errors=True)

    def call(self, function: Callable[[], Any]) -> Any:
        if self._service is None:
            raise RuntimeError("the server has been stopped")
        self.engine.begin_turn()
        return function()

    def advance(self, seconds: float) -> Deferred[None] | None:
        return self.clock.advance(seconds)

    def set_wall(self, unix_seconds: float) -> None:
        self.clock.set_wall(unix_seconds)


class ThreadStage(ReactorStage):
    """A server in the shared reactor of the process; use it from any thread except the reactor's."""

    def __init__(self, config: Config, seed: int, frozen: bool, given: set[str], starts_at_s: float | None) -> None:
        self._background = background()
        super().__init__(config, seed, frozen, given, starts_at_s, self._background.reactor)

    def start(self, then: Callable[[], None]) -> None:
        try:
            self._background.call(partial(super().start, then))
        except BaseException:  # after Ctrl-C the start goes on, and nobody else would stop the server
            self._background.call_soon(self._end)
            raise

    def _start(self) -> None:
        super()._start()
        _in_thread.add(self)

    def stop(self) -> None:
        if not self._background.is_running():
            return
        self._limit_scripts()
        if is_in_background():
            self._background.call_soon(self._end)
        else:
            self._background.call(self._end)

    def _end(self) -> None:
        try:
            super()._end()
        finally:
            _in_thread.discard(self)

    def is_serving(self) -> bool:
        return self._service is not None and bool(self._service.running)

    def watched_descriptors(self) -> set[int]:
        """Those of the shared reactor, such as the links of replicas and of a cluster's bus."""
        return {each.fileno() for each in self._background.reactor.getReaders()}

    def _limit_scripts(self) -> None:
        """Kill a script that keeps the stop waiting: it would block the thread for all later servers too."""
        if (runner := self.engine.parts.find(ScriptRunner)) is None:
            return
        end_ns = real_time.clock.monotonic_ns() + min(runner.threshold_ns, LONGEST_SCRIPT_NS)

        def kill_if_late() -> None:
            if real_time.clock.monotonic_ns() >= end_ns:
                runner.is_killed = True

        self.engine.process.while_busy = kill_if_late
        runner.threshold_ns = 0  # the server's clock may be frozen

    def call(self, function: Callable[[], Any]) -> Any:
        call = super().call
        return self._background.call(lambda: call(function))

    def advance(self, seconds: float) -> None:
        runner = self.engine.parts.find(ScriptRunner)
        if runner is not None and runner.run is not None:
            # The thread is busy with a script, which should see that its time limit has passed.
            self.clock.shift(seconds)
            return
        self._background.call(lambda: self.clock.advance(seconds))

    def set_wall(self, unix_seconds: float) -> None:
        self._background.call(lambda: self.clock.set_wall(unix_seconds))


def _leave_sockets_to_parent() -> None:
    """The thread does not exist in a forked child, whose copies would keep each connection open after its end."""
    serving = [stage for stage in _in_thread if stage.is_serving()]
    _in_thread.clear()
    if serving:
        addresses = [(HOST, stage.config.int("port")) for stage in serving]
        paths = filter(None, [stage.config.string("unixsocket") for stage in serving])
        give_up_sockets([*addresses, *paths], serving[0].watched_descriptors())


after_fork_in_child(_leave_sockets_to_parent)
