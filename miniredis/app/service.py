"""The server as a Twisted service: starts and stops all subsystems.

To stop, it first closes the listening ports, then replies to the requests it has received, then closes persistence and
at last the connections.  Twisted stops child services all at once, so this code keeps the order itself.
"""

from __future__ import annotations

import gc
import os
import socket
from collections.abc import Callable
from functools import partial
from random import Random, SystemRandom
from typing import TYPE_CHECKING, Any

from twisted.application.service import Service
from twisted.internet.defer import Deferred, succeed
from twisted.internet.error import CannotListenError
from twisted.internet.task import LoopingCall
from twisted.logger import Logger, LogLevel
from twisted.python.failure import Failure

from miniredis import REDIS_VERSION, __version__, real_time
from miniredis.app.acl_file import keep_users_in_file
from miniredis.app.arenas import ArenaRelease, release_arenas
from miniredis.app.assembly import build_engine
from miniredis.app.memory import Allocator, MemoryReturn
from miniredis.app.platform import describe_platform, queued_reader
from miniredis.app.ports.activation import Inherited
from miniredis.app.ports.further_ports import EndpointFailed, FurtherPorts
from miniredis.app.ports.tls import TlsFailed, TlsService
from miniredis.app.ports.unix_port import UnixPortFailed, listen_unix
from miniredis.app.upkeep import Upkeep
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.config.config import Config
from miniredis.config.values import Refused
from miniredis.dispatch.acl.protected_mode import PROTECTED, TOO_MANY_CLIENTS, refusal  # noqa: F401 (released names)
from miniredis.dispatch.port import Port, TimeSource
from miniredis.persistence.child import Child, may_fork, start_silent_child
from miniredis.persistence.disk import Disk
from miniredis.persistence.free_memory import available_bytes
from miniredis.persistence.service import PersistenceService
from miniredis.replication.service import ReplicationService
from miniredis.server.busy import BusyTurns
from miniredis.server.endpoint import HubEndpoint, has_hub, ordinary_endpoint
from miniredis.server.hub import HubReader
from miniredis.server.listener import SessionPort
from miniredis.server.protocol import SessionFactory
from miniredis.web.figures import ProcessFigures, StallWatch, TimedDisk
from miniredis.web.service import WebService

if TYPE_CHECKING:
    from miniredis.cluster.service import ClusterService
    from miniredis.sentinel.service import SentinelService

LEVELS = {
    "debug": LogLevel.debug,
    "verbose": LogLevel.info,
    "notice": LogLevel.info,
    "warning": LogLevel.warn,
}
#: A garbage collection of a million objects takes 0.2 s: examine few new objects at once, and all objects rarely.
#: The last number counts collections of new objects; long queries run hundreds of them a second.
GC_THRESHOLDS = (3_000, 2, 1_000_000)


class ListenFailed(Exception):
    """The server cannot listen on an address that is configured."""


def wall_us() -> int:
    return real_time.clock.time_ns() // 1000


class MiniRedisService(Service):
    """One server: an engine, its listening sockets and its periodic work."""

    def __init__(
        self,
        config: Config,
        reactor: Any,
        source: TimeSource | None = None,
        random: Random | None = None,
        disk: Disk | None = None,
    ) -> None:
        """`source`, `random` and `disk` are for tests: a controlled clock, a seeded random source, a failing disk."""
        self.config = config
        self.reactor = reactor
        self._log = Logger(namespace="miniredis")
        source = source or TimeSource(wall_us, real_time.clock.monotonic_ns, reactor.callLater, real_time.clock.sleep)
        self.engine = build_engine(config, source, random or SystemRandom(), self.log)
        self.engine.log_event = self.log_event
        keep_users_in_file(self.engine.acl, config.string("aclfile"), len(config.lines("user")) > 0)
        self.engine.platform = describe_platform()
        self.upkeep = Upkeep(self.engine, self.engine.own_session(Port()))
        figures = ProcessFigures()
        self.persistence = PersistenceService(self.engine, reactor, disk or TimedDisk(figures.syncs))
        memory = MemoryReturn(
            Allocator(), self.engine.platform.rss_bytes, source.monotonic_ns, self._in_thread, self._in_reactor
        )
        self.engine.platform.give_back_memory = memory.purge
        self.upkeep.rounds.append(memory.return_unused)
        self.upkeep.rounds.append(self.persistence.persistence.poll)
        self.replication = ReplicationService(self.engine, reactor, self._start_child, may_fork, available_bytes)
        self.upkeep.rounds.append(self.replication.tick)
        full_syncs = self.replication.replication.primary.full_syncs
        self.upkeep.has_child = lambda: self.persistence.persistence.has_child() or full_syncs.is_making()
        stalls = StallWatch(
            figures.stalls, real_time.clock.monotonic_ns, lambda: 1_000_000_000 // config.int("hz"), queued_reader()
        )
        self.upkeep.rounds.append(stalls.measure)
        self.engine.info_sources.setdefault(b"stats", []).append(stalls.fields)
        figures.batches = self._hub_batches
        self.web = WebService(self.engine, reactor, figures)
        self.sentinel: SentinelService | None = None
        if config.sentinel:
            # Imported here to save memory: only a sentinel needs this code.
            from miniredis.sentinel.service import SentinelService

            self.sentinel = SentinelService(self.engine, reactor)
        #: Called when the server cannot continue: its data cannot be loaded, or cannot be saved as configured.
        self.on_fatal: Callable[[str], object] = self._stop_at_once
        self.engine.on_fatal = self._failed
        self.cluster: ClusterService | None = None
        migration_links = ReactorLinks(reactor)
        self.engine.parts.add(migration_links)
        self.engine.platform.kept_links = migration_links.kept_count
        self._loop = LoopingCall(self.upkeep.run)
        self._loop.clock = reactor
        #: Whether to tune the garbage collector: only if the process belongs to this server alone.
        self.tunes_collector = True
        self._is_listening = False
        self._busy = BusyTurns(self.engine, reactor)
        self.engine.while_busy = self._busy.run
        self._sessions = SessionFactory(self.engine, partial(reactor.callLater, 0), partial(refusal, self.engine))
        self._busy.factories.append(self._sessions)
        self.tls = TlsService(self.engine, reactor, self._sessions, self._busy)
        self.upkeep.rounds.append(self.tls.tick)
        self.replication.network.wrap = self.tls.wrap_link
        migration_links.wrap = self.tls.wrap_bus_link
        if self.sentinel is not None:
            self.sentinel.wrap = self.tls.wrap_link
        self._tcp_ports: list[Any] = []
        self._unix_ports: list[Any] = []
        self._further = FurtherPorts(reactor, self._sessions, self._busy, self.engine.give_up)
        self._stopping: list[Callable[[], None]] = []
        #: Sockets that systemd opened for this process.
        self.inherited = Inherited()
        #: Called when the data is loaded and the server accepts commands.
        self.on_ready: list[Callable[[], None]] = []
        for name, change in (
            ("port", self._port_changed),
            ("tls-port", self._tls_port_changed),
            ("bind", self._bind_changed),
            ("hz", self._hz_changed),
        ):
            config.on_change(name, change)

    def _in_thread(self, work: Callable[[], None]) -> None:
        self.reactor.callInThread(work)

    def _in_reactor(self, work: Callable[[], None]) -> None:
        self.reactor.callFromThread(work)

    def log(self, level: str, text: str) -> None:
        self._log.emit(LEVELS[level], "{text}", text=text, redis_level=level)

    def log_event(self, level: str, text: str, client_id: int, defect: BaseException | None) -> None:
        """Log a line with the client ID and the exception as values of the event."""
        about: dict[str, Any] = {"client_id": client_id} if client_id else {}
        if defect is not None:
            about["log_failure"] = Failure(defect)
        self._log.emit(LEVELS[level], "{text}", text=text, redis_level=level, **about)

    # -- start

    def privilegedStartService(self) -> None:
        """Bind the ports while the process may still use low ones; a failure stops the start."""
        self._listen()

    def startService(self) -> None:
        self.running = 1
        if not self._is_listening:
            self._listen()
        self.config.report_without_effect(self._log_without_effect)
        self.log("notice", "Server initialized")
        self.engine.start_memory = self.engine.platform.rss_bytes()
        if self.tunes_collector:
            gc.collect()
            gc.freeze()
            gc.set_threshold(*GC_THRESHOLDS)
            self.engine.platform.collect_new_objects = lambda: gc.collect(1)
            self._watch_arenas()
        self._loop.start(1 / self.config.int("hz"), now=False).addErrback(self._loop_failed)
        if self._sessions.hub is not None:
            self._sessions.hub.start()
        if self.sentinel is None:
            self.replication.prepare()
            self.persistence.start(self._ready, self._failed)
        else:
            self._ready()
            self.sentinel.start()

    def _log_without_effect(self, names: list[str]) -> None:
        self.log("notice", f"These settings have no effect in miniredis: {', '.join(names)}")

    def _watch_arenas(self) -> None:
        engine = self.engine
        give_back = engine.platform.give_back_memory

        def purge() -> None:
            release_arenas(engine)
            give_back()

        engine.platform.give_back_memory = purge
        release = ArenaRelease(engine.used_memory, engine.time.monotonic_ns, lambda: release_arenas(engine))
        self.upkeep.rounds.append(release.check)

    def _ready(self) -> None:
        if not self.config.sentinel:
            self.replication.start()
        if self.tunes_collector:
            gc.freeze()
        if self.cluster is not None:
            self.cluster.start()
            self._stopping.append(self.cluster.stop)
        if self._tcp_ports:
            self.log("notice", "Ready to accept connections tcp")
        if self.tls.ports:
            self.log("notice", "Ready to accept connections tls")
        if self._unix_ports:
            self.log("notice", "Ready to accept connections unix")
        for call in self.on_ready:
            call()

    def _failed(self, reason: str) -> None:
        self.on_fatal(reason)

    def _stop_at_once(self, reason: str) -> None:
        """Stop an embedded server, but not the process, which belongs to the application."""
        if self.running:
            self.stopService()

    def _loop_failed(self, failure: Any) -> None:
        self.log("warning", f"periodic work has stopped: {failure.getTraceback()}")

    def banner(self) -> list[str]:
        """The first lines of the log."""
        mode = "cluster" if self.config.flag("cluster-enabled") else "standalone"
        if self.config.sentinel:
            mode = "sentinel"
        form = "compiled" if self.engine.platform.is_compiled else "interpreted"
        return [
            f"miniredis {__version__} ({form}), compatible with Redis {REDIS_VERSION}",
            f"Running in {mode} mode",
            f"Port: {self.config.int('port') or self.config.int('tls-port')}",
            f"PID: {os.getpid()}",
        ]

    def _listen(self) -> None:
        config = self.config
        self._is_listening = True
        # The hub reads from connections only after the service has started.
        if config.flag("fast-endpoint") and has_hub(self.reactor):
            self._sessions.hub = HubReader(self.engine, self.reactor)
            self.engine.platform.endpoint = "hub"
            self.engine.platform.multiplexing = "epoll"
        else:
            self.engine.platform.endpoint = "reactor"
            self.engine.platform.multiplexing = type(self.reactor).__name__
        if self.inherited.has_clients():
            self._adopt_inherited()
        else:
            port = config.int("port")
            if port != 0:
                self._listen_tcp(port)
            if config.text("unixsocket"):
                self._listen_unix()
        self._begin_tls()
        try:
            self._further.listen(config.words("listen-endpoint"))
        except EndpointFailed as problem:
            self.log("warning", f"Could not listen on the endpoint {problem}")
            self._close_listeners()
            raise ListenFailed(f"listen-endpoint {problem}") from problem
        try:
            self.web.listen(self.inherited.http)
        except CannotListenError as problem:
            self.log("warning", f"Could not open an HTTP port (web-port, metrics-port): {problem}")
            self._close_listeners()
            raise ListenFailed(str(problem)) from problem
        if config.flag("cluster-enabled"):
            self._join_cluster()

    def _begin_tls(self) -> None:
        self.tls.has_inherited = bool(self.inherited.tls)
        try:
            self.tls.start()
        except TlsFailed as problem:
            self.log("warning", f"Failed to configure TLS: {problem}")
            self._close_listeners()
            raise ListenFailed("Failed to configure TLS. Check logs for more info.") from problem
        port = self.config.int("tls-port")
        for listening in self.inherited.tls:
            self.tls.listen(0, "", 0, listening)
        if port != 0 and not self.inherited.tls:
            self._listen_tls(port)

    def _join_cluster(self) -> None:
        # Imported here to save memory: only servers in cluster mode need this code.
        from miniredis.cluster.service import ClusterFailed, ClusterService

        self.cluster = ClusterService(self.engine, self.reactor, self._failed)
        self.cluster.bus.wrap_answering = self.tls.wrap_bus
        self.cluster.bus.wrap = self.tls.wrap_bus_link
        try:
            self.cluster.prepare(self.tcp_port())
        except ClusterFailed as problem:
            self.log("warning", str(problem))
            self._close_listeners()
            raise ListenFailed(str(problem)) from problem

    def _listen_tcp(self, port: int) -> None:
        def listen(host: str) -> None:
            backlog = self.config.int("tcp-backlog")
            kind = HubEndpoint if self._sessions.hub is not None else ordinary_endpoint
            listening = kind(self.reactor, port, host, backlog).listen(self._sessions)
            listening.addCallback(self._tcp_ports.append)
            failures: list[Failure] = []
            listening.addErrback(failures.append)
            for failure in failures:
                failure.raiseException()

        self._listen_everywhere("tcp", port, listen, self._close_tcp)
        if self._sessions.hub is None:
            self._busy.ports += self._tcp_ports

    def _listen_tls(self, port: int) -> None:
        def listen(host: str) -> None:
            self.tls.listen(port, host, self.config.int("tcp-backlog"))

        self._listen_everywhere("tls", port, listen, self.tls.close_ports)

    def _listen_everywhere(
        self, kind: str, port: int, listen: Callable[[str], None], close: Callable[[], None]
    ) -> None:
        """Listen on each address of `bind`; `listen` raises CannotListenError, `close` closes all ports of this kind.

        Logs the reason and raises `ListenFailed` if an address cannot be used.
        """
        bound = 0
        for word in self.config.words("bind"):
            text = word.decode()
            host = text.removeprefix("-")
            host = {"*": "0.0.0.0", "::*": "::"}.get(host, host)
            try:
                listen(host)
                bound += 1
            except CannotListenError as problem:
                if text.startswith("-"):
                    continue
                reason = getattr(problem.socketError, "strerror", None) or str(problem)
                if host.startswith("#"):
                    reason = "a comment must stand on a line of its own"
                self.log("warning", f"Could not create server TCP listening socket {host}:{port}: {reason}")
                self.log("warning", f"Failed listening on port {port} ({kind}), aborting.")
                close()
                raise ListenFailed(f"Failed listening on port {port} ({kind})") from problem
        # Without any address, the server needs open connections or a Unix socket to be of use.
        if bound == 0 and (self.config.words("bind") or not (self.running or self.config.text("unixsocket"))):
            self.log("warning", f"Failed listening on port {port} ({kind}), aborting.")
            raise ListenFailed(f"Failed listening on port {port} ({kind})")

    def _port_changed(self) -> None:
        self._reopen_tcp(b"Unable to listen on this port. Check server logs.")

    def _tls_port_changed(self) -> None:
        self._reopen_tls(b"Unable to listen on this port. Check server logs.")

    def _bind_changed(self) -> None:
        self._reopen_tcp(b"Failed to bind to specified addresses.")
        self._reopen_tls(b"Failed to bind to specified addresses.")

    def _reopen_tcp(self, refusal: bytes) -> None:
        """Listen on other addresses after CONFIG SET.

        If that fails, CONFIG SET restores the old addresses and calls this again.
        """
        if not self.running:
            return
        self._close_tcp()
        port = self.config.int("port")
        if port != 0:
            try:
                self._listen_tcp(port)
            except ListenFailed as problem:
                raise Refused(refusal) from problem

    def _reopen_tls(self, refusal: bytes) -> None:
        if not self.running:
            return
        self.tls.close_ports()
        port = self.config.int("tls-port")
        if port != 0:
            self.tls.changed()
            try:
                self._listen_tls(port)
            except ListenFailed as problem:
                raise Refused(refusal) from problem

    def _close_tcp(self) -> None:
        for port in self._tcp_ports:
            port.stopListening()
            if port in self._busy.ports:
                self._busy.ports.remove(port)
        self._tcp_ports = []

    def _hz_changed(self) -> None:
        self._loop.interval = 1 / self.config.int("hz")

    def _adopt_inherited(self) -> None:
        """Listen on the sockets that systemd passed to this process, instead of opening new ones."""
        sessions = self._sessions
        for listening in self.inherited.tcp:
            if sessions.hub is not None:
                port: Any = SessionPort(sessions.hub, sessions, 0, "", 0)
                port.adopt(listening)
            else:
                port = self.reactor.adoptStreamPort(listening.fileno(), listening.family, sessions)
                self._busy.ports.append(port)
            self._tcp_ports.append(port)
        for listening in self.inherited.unix:
            port = self.reactor.adoptStreamPort(listening.fileno(), socket.AF_UNIX, sessions)
            self._unix_ports.append(port)
            self._busy.ports.append(port)

    def _listen_unix(self) -> None:
        try:
            listening = listen_unix(self.reactor, self.config, self._sessions)
        except UnixPortFailed as problem:
            self.log("warning", str(problem))
            self._close_listeners()
            raise ListenFailed(str(problem)) from problem
        self._unix_ports.append(listening)
        self._busy.ports.append(listening)

    def tcp_port(self) -> int:
        """The port in use; with port 0 the system has chosen it."""
        return int(self._tcp_ports[0].getHost().port) if self._tcp_ports else 0

    def tls_port(self) -> int:
        return int(self.tls.ports[0].getHost().port) if self.tls.ports else 0

    # -- stop

    def prepare_stop(self, save: bool | None) -> bool:
        """Write all data to disk.  Returns False if that failed; then the server continues."""
        return self.persistence.stop(save)

    def answer_rest(self) -> None:
        """Reply to the requests received so far, while their changes can still be saved."""
        if not self.persistence.is_stopped:
            self._sessions.answer_rest()

    def stopService(self) -> Deferred[None]:
        self.running = 0
        self._close_listeners()
        self.answer_rest()
        if self._loop.running:
            self._loop.stop()
        for step in self._stopping:
            step()
        self.replication.stop()
        self.engine.freeing.stop()
        self.upkeep.shrinking.stop()
        if self.sentinel is not None:
            self.sentinel.stop()
        self.persistence.persistence.finish_first_base()
        self.prepare_stop(None)
        self.persistence.persistence.files.release()
        self._is_listening = False
        if self._sessions.hub is not None:
            self._sessions.hub.stop()
            self._sessions.hub = None
        self.log("warning", "miniredis is now ready to exit, bye bye...")
        return succeed(None)

    def _start_child(self, work: Callable[[], None], now_s: float, kept: int) -> Child:
        child = start_silent_child(work, now_s, kept)
        self.engine.counters.note_fork(child.fork_us)
        return child

    def _hub_batches(self) -> tuple[list[int], int]:
        """How many turns of the hub had each number of events, and the total of events."""
        reader = self._sessions.hub
        return (reader.hub.batches, reader.hub.events) if reader is not None else ([], 0)

    def _close_listeners(self) -> None:
        self.web.stop()
        self.tls.stop()
        self._further.stop()
        for port in (*self._tcp_ports, *self._unix_ports):
            port.stopListening()
        self._tcp_ports = []
        self._unix_ports = []
        self._busy.ports = []
