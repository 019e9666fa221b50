"""Runs the engine of a test server with sockets: in the running reactor, or in the shared one in a thread."""

from __future__ import annotations

import os
import shutil
import socket
import tempfile
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any

from twisted.internet.defer import Deferred

from miniredis.app.service import MiniRedisService
from miniredis.config.config import Config
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.scripting.runner import ScriptRunner
from miniredis.server.listener import bind_tcp
from miniredis.testing.background import background
from miniredis.testing.clock import MAX_CALLS_OF_NODES, ClockReactor, MovableClock
from miniredis.testing.disk import FullDisk
from miniredis.testing.in_memory.memory_stage import Stage, StartFailed

HOST = "127.0.0.1"
#: The cluster bus uses the node's port plus this.
BUS_OFFSET = 10000
HIGHEST_NODE_PORT = 65535 - BUS_OFFSET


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
        if "bind" not in self._given:
            config.assign("bind", HOST.encode())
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
        self._background.call(partial(super().start, then))

    def stop(self) -> None:
        if self._background.is_running():
            self._background.call(super().stop)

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
