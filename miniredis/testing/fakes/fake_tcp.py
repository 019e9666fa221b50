"""`TcpFakeServer`: a server on a TCP port, with the methods of fakeredis's class and `socketserver.TCPServer`."""

import socket
import threading
import time
import weakref
from typing import Any

from miniredis import operating_system, real_time
from miniredis.config.config import Config
from miniredis.testing.fakes.fake_replies import Variant, Version, show_variant
from miniredis.testing.fakes.fake_server import FakeServer
from miniredis.testing.fakes.fake_stage import program_us
from miniredis.testing.faults import Fault
from miniredis.testing.in_memory.memory_stage import Stage
from miniredis.testing.real_threads import real_module, real_threads

with real_threads():
    from miniredis.app.service import ListenFailed
    from miniredis.testing.clock import MovableClock
    from miniredis.testing.stages import ThreadStage


class BindFailed(ListenFailed, OSError):
    """The address cannot be used; an OSError, as that of `socketserver`."""


class ProgramClock(MovableClock):
    """A clock whose wall clock follows that of the tested program, even if a test has frozen that."""

    def wall_us(self) -> int:
        if getattr(time.time, "side_effect", None) is not None:
            return super().wall_us()  # periodic work must not use up the values of a mock
        return super().wall_us() - real_time.steady_wall_ns() // 1000 + program_us()


class PortStage(ThreadStage):
    """A server in a thread that takes over a bound socket."""

    clock_class = ProgramClock

    def __init__(self, config: Config, seed: int, bound: socket.socket) -> None:
        super().__init__(config, seed, frozen=False, given={"bind"}, starts_at_s=None)
        self._bound = bound

    def _free_port(self) -> socket.socket:
        bound = self._bound
        listening: socket.socket = real_module("socket").socket(bound.family, bound.type, fileno=bound.dup().detach())
        listening.listen(self.config.int("tcp-backlog"))
        listening.setblocking(False)  # noqa: FBT003
        return listening


class PortServer(FakeServer):
    """The `FakeServer` of a `TcpFakeServer`.  It runs in a thread, and `FakeRedis` connects to its port."""

    def __init__(self, bound: socket.socket, host: str, version: Version | None, server_type: str) -> None:
        super().__init__(version, server_type, bind=host or "0.0.0.0")
        self.mode = "thread"
        self._bound = bound
        self._cut: Fault | None = None

    @property
    def host(self) -> str:
        host = str(self._directives["bind"])
        return super().host if host in ("0.0.0.0", "localhost") else host

    @property
    def stage(self) -> Stage:
        return super(FakeServer, self).stage  # it does not start by itself

    def _new_stage(self, config: Config) -> Stage:
        return PortStage(config, self._seed, self._bound)

    def _take_over(self, stage: Stage) -> None:
        super()._take_over(stage)
        show_variant(stage.engine, Variant(self.version, self.server_type))

    def _connected_changed(self) -> None:
        if self._connected and self._cut is not None:
            self.faults.remove(self._cut)
            self._cut = None
        elif not self._connected and self._cut is None:
            self._cut = self.faults.reset(times=None)
            self.disconnect_clients()


class TcpFakeServer:
    """A server that listens from the start; `serve_forever` only waits for `shutdown`.

    With port 0 the system chooses a port, which `server_address` shows.
    """

    allow_reuse_address = operating_system.REUSES_ADDRESSES
    daemon_threads = False

    def __init__(
        self,
        server_address: tuple[str, int],
        bind_and_activate: bool = True,
        server_type: str = "redis",
        server_version: tuple[int, ...] | None = None,
    ) -> None:
        self.server_address = server_address
        self.server_type = server_type
        self.server_version = server_version
        self._is_over = threading.Event()
        self._is_bound = False
        host = server_address[0]
        self.socket = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        #: The server itself, to control its data, time and faults; `FakeRedis` takes it as its `server`.
        self.fake_server = self.server = PortServer(self.socket, host, server_version, server_type)
        if bind_and_activate:
            self.server_activate()

    def server_bind(self) -> None:
        if self.allow_reuse_address:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            self.socket.bind(self.server_address)
        except OSError as problem:
            self.socket.close()
            raise BindFailed(*problem.args) from problem
        self._is_bound = True
        self.server_address = self.socket.getsockname()[:2]

    def server_activate(self) -> None:
        if not self._is_bound:
            self.server_bind()
        self.server.start()

    def fileno(self) -> int:
        return self.socket.fileno()

    def serve_forever(self, poll_interval: float = 0.5) -> None:
        """Wait until `shutdown` is called."""
        self._is_over.wait()

    def shutdown(self) -> None:
        # Many fixtures never call `server_close`, and the next test needs the port.
        weakref.finalize(self, _close, self.server, self.socket).atexit = False
        self._is_over.set()

    def server_close(self) -> None:
        _close(self.server, self.socket)

    def __enter__(self) -> TcpFakeServer:
        return self

    def __exit__(self, *problem: object) -> None:
        self.server_close()


def _close(server: PortServer, bound: Any) -> None:
    server.stop()
    bound.close()
