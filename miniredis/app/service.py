"""The server as a Twisted service: starts and stops all subsystems.

To stop, it first closes the listening ports, then replies to the requests it has received, then closes persistence and
at last the connections.  Twisted stops child services all at once, so this code keeps the order itself.
"""

from __future__ import annotations

import gc
import os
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
from miniredis.app.defrag import Defragmentation, prepare_walkers
from miniredis.app.memory import MemoryReturn
from miniredis.app.platform import describe_platform, queued_reader, unavailable_directives
from miniredis.app.ports.activation import Inherited
from miniredis.app.ports.client_ports import ClientPorts
from miniredis.app.ports.client_ports import ListenFailed as ListenFailed
from miniredis.app.ports.further_ports import EndpointFailed, FurtherPorts
from miniredis.app.ports.tls import TlsService
from miniredis.app.upkeep import Upkeep
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.config.config import Config
from miniredis.dispatch.acl.protected_mode import PROTECTED, TOO_MANY_CLIENTS, refusal  # noqa: F401 (released names)
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import Microseconds, TimeSource
from miniredis.operating_system.allocator import Allocator
from miniredis.operating_system.free_memory import available_bytes
from miniredis.persistence.child import Child, may_fork, start_silent_child
from miniredis.persistence.disk import Disk
from miniredis.persistence.service import PersistenceService, Worker
from miniredis.persistence.stop_steps import StopStep, run_stop_steps
from miniredis.replication.service import ReplicationService
from miniredis.server.busy import BusyTurns
from miniredis.server.clock import monotonic_ns
from miniredis.server.endpoint import has_hub
from miniredis.server.hub import HubReader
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


_read_wall_us = Microseconds(real_time.clock.time_ns).read


def wall_us() -> int:
    return _read_wall_us()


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
        source = source or TimeSource(_read_wall_us, monotonic_ns, reactor.callLater, real_time.clock.sleep)
        self.engine = build_engine(config, source, random or SystemRandom(), self.log)
        self.engine.log.write_event = self.log_event
        keep_users_in_file(
            self.engine.acl, config.string("aclfile"), bool(config.lines("user") or config.lines("role"))
        )
        self.engine.platform = describe_platform()
        self.upkeep = Upkeep(self.engine, self.engine.own_session(ClientConnection()))
        self.engine.timer.sample_with(self.engine.memory.used)
        figures = ProcessFigures()
        self.persistence = PersistenceService(self.engine, reactor, disk or TimedDisk(figures.syncs))
        self._memory = MemoryReturn(
            Allocator(), self.engine.platform.rss_bytes, source.monotonic_ns, self._in_thread, self._in_reactor
        )
        self.engine.platform.give_back_memory = self._memory.purge
        self.upkeep.rounds.append(self._memory.return_unused)
        self.upkeep.rounds.append(self.persistence.persistence.poll)
        writers = self.persistence.persistence.snapshots.writers
        self.replication = ReplicationService(
            self.engine, reactor, self._start_child, may_fork, available_bytes, writers
        )
        self.replication.replication.history.random = SystemRandom()  # servers of tests share their seed
        self.upkeep.rounds.append(self.replication.tick)
        stalls = StallWatch(
            figures.stalls, real_time.clock.monotonic_ns, lambda: 1_000_000_000 // config.int("hz"), queued_reader()
        )
        self.upkeep.rounds.append(stalls.measure)
        self.engine.stats.info_sources.setdefault(b"stats", []).append(stalls.fields)
        figures.batches = self._hub_batches
        self.web = WebService(self.engine, reactor, figures)
        self.sentinel: SentinelService | None = None
        if config.sentinel:
            # Imported here to save memory: only a sentinel needs this code.
            from miniredis.sentinel.service import SentinelService

            self.sentinel = SentinelService(self.engine, reactor)
        #: Called when the server cannot continue: its data cannot be loaded, or cannot be saved as configured.
        self.on_fatal: Callable[[str], object] = self._stop_at_once
        self.engine.process.on_fatal = self._failed
        self.cluster: ClusterService | None = None
        migration_links = ReactorLinks(reactor)
        self.engine.parts.add(migration_links)
        self.engine.platform.kept_links = migration_links.kept_count
        self._loop = LoopingCall(self.upkeep.run)
        self._loop.clock = reactor
        #: Whether to tune the garbage collector: only if the process belongs to this server alone.
        self.tunes_collector = True
        self._is_listening = False
        self._sessions = SessionFactory(self.engine, partial(reactor.callLater, 0), partial(refusal, self.engine))
        self._busy = BusyTurns(self._sessions, reactor)
        self.engine.process.while_busy = self._busy.run
        self.tls = TlsService(self.engine, reactor, self._sessions, self._busy)
        self.upkeep.rounds.append(self.tls.tick)
        self.replication.network.wrap = self.tls.wrap_link
        migration_links.wrap = self.tls.wrap_bus_link
        if self.sentinel is not None:
            self.sentinel.wrap = self.tls.wrap_link
        self._ports = ClientPorts(config, self._sessions, self.tls, self.log, lambda: bool(self.running))
        self._further = FurtherPorts(reactor, self._sessions, self.engine.process.give_up)
        self._stopping: list[StopStep] = []
        #: Sockets that systemd opened for this process.
        self.inherited = Inherited()
        #: Called when the data is loaded and the server accepts commands.
        self.on_ready: list[Callable[[], None]] = []
        config.on_change("hz", self._hz_changed)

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
        self.engine.memory.at_start = self.engine.platform.rss_bytes()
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

        def purge() -> None:
            release_arenas(engine.commands, engine.stats)
            self._memory.purge()

        def release() -> None:
            release_arenas(engine.commands, engine.stats)
            self._memory.return_freed()

        engine.platform.give_back_memory = purge
        arenas = ArenaRelease(engine.memory.used, engine.time.monotonic_ns, release)
        self.upkeep.rounds.append(lambda: arenas.check(engine.memory.last_round_peak))
        if (new_walker := prepare_walkers()) is not None:
            defrag = Defragmentation(new_walker, engine, self._memory, self._has_snapshot)
            self.upkeep.rounds.append(defrag.check)
            worker = Worker("memory")
            self._memory.in_thread = worker.run
            self._stopping.append(("ending a thread", worker.stop))

    def _has_snapshot(self) -> bool:
        return self.persistence.persistence.has_child() or self.replication.replication.primary.full_syncs.is_making()

    def _ready(self) -> None:
        if not self.config.sentinel:
            self.replication.start()
        if self.tunes_collector:
            gc.freeze()
        if self.cluster is not None:
            self.cluster.start()
            self._stopping.append(("leaving the cluster bus", self.cluster.stop))
        if self._ports.tcp:
            self.log("notice", "Ready to accept connections tcp")
        if self.tls.ports:
            self.log("notice", "Ready to accept connections tls")
        if self._ports.unix:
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
        for line in unavailable_directives(config):
            self.log("warning", line)
        # The hub reads from connections only after the service has started.
        if config.flag("fast-endpoint") and has_hub(self.reactor):
            self._sessions.hub = HubReader(self.engine, self.reactor)
            self.engine.platform.endpoint = "hub"
            self.engine.platform.multiplexing = "epoll"
        else:
            self.engine.platform.endpoint = "reactor"
            self.engine.platform.multiplexing = type(self.reactor).__name__
        try:
            self._ports.open(self.inherited)
            self._listen_beside()
        except ListenFailed:
            run_stop_steps(self.engine, self._listener_steps())
            raise

    def _listen_beside(self) -> None:
        """Open the ports of `listen-endpoint`, of the console and of the cluster bus."""
        try:
            self._further.listen(self.config.words("listen-endpoint"))
        except EndpointFailed as problem:
            self.log("warning", f"Could not listen on the endpoint {problem}")
            raise ListenFailed(f"listen-endpoint {problem}") from problem
        try:
            self.web.listen(self.inherited.http)
        except CannotListenError as problem:
            self.log("warning", f"Could not open an HTTP port (web-port, metrics-port): {problem}")
            raise ListenFailed(str(problem)) from problem
        if self.config.flag("cluster-enabled"):
            self._join_cluster()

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
            raise ListenFailed(str(problem)) from problem

    def _hz_changed(self) -> None:
        self._loop.interval = 1 / self.config.int("hz")

    def add_port(self, listen: Callable[[SessionFactory], object]) -> None:
        """Accept clients on one more port: `listen` gets the factory of their sessions, and returns the port."""
        self._ports.add(listen)

    def tcp_port(self) -> int:
        """The port in use; with port 0 the system has chosen it."""
        return int(self._ports.tcp[0].getHost().port) if self._ports.tcp else 0

    def tls_port(self) -> int:
        return int(self.tls.ports[0].getHost().port) if self.tls.ports else 0

    # -- stop

    def prepare_stop(self, save: bool | None) -> bool:
        """Write all data to disk.  Returns False if that failed; then the server continues."""
        return self.persistence.stop(save)

    def answer_rest(self) -> None:
        """Reply to the requests received so far, while their changes can still be saved."""
        if not self.persistence.is_stopped:
            run_stop_steps(self.engine, [("answering the last requests", self._sessions.answer_rest)])

    def stopService(self) -> Deferred[None]:
        self.running = 0
        run_stop_steps(self.engine, self.stop_steps())
        self._is_listening = False
        self.log("warning", "miniredis is now ready to exit, bye bye...")
        return succeed(None)

    def stop_steps(self) -> list[StopStep]:
        """The steps of a stop, in order.  None may rely on the success of another."""
        return [
            *self._listener_steps(),
            ("answering the last requests", self.answer_rest),
            ("ending the periodic work", self._stop_loop),
            *self._stopping,
            ("ending replication", self.replication.stop),
            *([("ending the sentinel", self.sentinel.stop)] if self.sentinel is not None else []),
            ("saving the data", self.persistence.stop_for_good),
            ("closing the connections", self._sessions.close_connections),
            ("closing the hub", self._stop_hub),
            ("ending the background jobs", self.engine.scheduler.stop),
        ]

    def _listener_steps(self) -> list[StopStep]:
        return [
            ("closing the HTTP ports", self.web.stop),
            ("closing the TLS ports", self.tls.stop),
            ("closing the further endpoints", self._further.stop),
            ("closing the client ports", self._ports.close),
        ]

    def _stop_loop(self) -> None:
        if self._loop.running:
            self._loop.stop()

    def _stop_hub(self) -> None:
        if self._sessions.hub is not None:
            self._sessions.hub.stop()
            self._sessions.hub = None

    def _start_child(self, work: Callable[[], None], now_s: float, kept: int) -> Child:
        child = start_silent_child(work, now_s, kept)
        self.engine.stats.counters.note_fork(child.fork_us)
        return child

    def _hub_batches(self) -> tuple[list[int], int]:
        """How many turns of the hub had each number of events, and the total of events."""
        reader = self._sessions.hub
        return (reader.hub.batches, reader.hub.events) if reader is not None else ([], 0)
