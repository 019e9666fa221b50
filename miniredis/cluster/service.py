"""Cluster mode in a reactor: the bus, nodes.conf and the timer; started after the data is loaded."""

from collections.abc import Callable
from functools import partial
from operator import call
from random import SystemRandom
from typing import Any, Final

from twisted.application.service import Service
from twisted.internet.error import CannotListenError
from twisted.internet.task import LoopingCall

from miniredis.cluster.bus import protection
from miniredis.cluster.bus.bus import Bus
from miniredis.cluster.cluster import Cluster
from miniredis.cluster.disk import NodesFile, NodesFileInUse
from miniredis.cluster.host import EngineEnvironment, settings_of
from miniredis.cluster.protocol.node import ClusterNode, Link
from miniredis.cluster.protocol.nodes_file import BadNodesFile, node_at
from miniredis.cluster.protocol.participant import TICK_MS, Participant
from miniredis.config.saved_text import NotText
from miniredis.config.values import Refused
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.old_formats.state_files import with_own_flag
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.server.listener import ListenFailed, bind_addresses, is_local_address, skip_optional

MIN_CONNECT_S: Final = 0.5
#: The interval at which nodes.conf is checked, and saved again after a failure.
CHECK_FILE_MS: Final = 1000
NOT_SAVED: Final = ProblemKind(
    "cluster_state_not_saved", "Let the node write cluster-config-file, and make room on that disk."
)


class ClusterFailed(ListenFailed):
    """The server must not start: its identity is unclear, or other nodes could not reach it."""


class ClusterService(Service):
    """The cluster part of one server.

    `fatal` stops the server after an error that it must not survive.  `client_port` returns the TCP port of clients,
    and `when_loaded` calls a function once the data is loaded.
    """

    def __init__(
        self,
        engine: Engine,
        reactor: Any,
        fatal: Callable[[str], object],
        client_port: Callable[[], int],
        when_loaded: Callable[[Callable[[], None]], None] = call,
        disk: Disk | None = None,
    ) -> None:
        self._client_port = client_port
        self._when_loaded = when_loaded
        config = engine.config
        self.engine = engine
        self.reactor = reactor
        self._fatal = fatal
        self.file = NodesFile(config.string("cluster-config-file"), disk)
        self.world = EngineEnvironment(engine, SystemRandom(), self._connect, self._save)
        self.bus = Bus(reactor, config.text("cluster-secret"), self.world.now_ms, engine.problems)
        self.bus.begin_turn = engine.begin_turn
        self.bus.wall_ms = engine.time.wall_ms
        self.cluster: Cluster | None = None
        #: Called with the node when it has joined its cluster.
        self.on_joined: Callable[[Cluster], None] = lambda cluster: None
        self._ticks = LoopingCall(self._tick)
        self._ticks.clock = reactor
        self._next_check_ms = 0
        self._file_seemed_writable = True
        #: Whether the running save has no change to keep, so that its failure need not stop the server.
        self._is_trial = False

    def privilegedStartService(self) -> None:
        """Lock and read nodes.conf, and listen on the bus port.  Raises `ClusterFailed`."""
        try:
            self._prepare(self._client_port())
        except ClusterFailed as problem:
            self.engine.log("warning", str(problem))
            self.file.unlock()
            raise

    def _prepare(self, port: int) -> None:
        config = self.engine.config
        try:
            self.file.lock()
            if self.cluster is None:  # after a stop, the engine still has its node
                self.cluster = Cluster(self.engine, self.world, self._read_file(port), port, config.int("tls-port"))
        except NodesFileInUse as problem:
            raise ClusterFailed(f"the cluster config file {problem} is already used by a different server") from problem
        except (BadNodesFile, NotText) as problem:
            raise ClusterFailed(f"Unrecoverable error: corrupted cluster config file: {problem}") from problem
        except OSError as problem:
            raise ClusterFailed(f"Can't open {self.file.path}: {problem.strerror}") from problem
        try:
            config.follow([*protection.DIRECTIVES, "requirepass"], self._apply_protection)
        except Refused as refused:
            raise ClusterFailed(str(refused)) from refused
        self.engine.acl.objection = partial(protection.password_refusal, config)
        participant = self.cluster.participant
        self.cluster.bus_figures = [
            ("cluster_stats_bytes_sent", lambda: self.bus.bytes_sent),
            ("cluster_stats_bytes_received", lambda: self.bus.bytes_received),
            ("cluster_stats_pubsub_bytes_sent", lambda: self.bus.pubsub_bytes_sent),
            ("cluster_stats_pubsub_bytes_received", lambda: self.bus.pubsub_bytes_received),
            # Modules cannot send messages on the bus.
            ("cluster_stats_module_bytes_sent", lambda: 0),
            ("cluster_stats_module_bytes_received", lambda: 0),
            ("total_cluster_links_buffer_limit_exceeded", lambda: self.bus.limit_exceeded),
        ]
        self._listen(config.int("cluster-port") or (port or config.int("tls-port")) + 10000)
        self.bus.participant = participant
        if not (self.bus.is_local or self.bus.secret or config.flag("tls-cluster")):
            self.engine.log(
                "warning",
                "The bus of the cluster is neither signed nor encrypted: set cluster-secret, or let only the nodes "
                "reach its port.",
            )
        config.follow(["cluster-link-sendbuf-limit", "tls-cluster"], self._apply_settings)

    def _read_file(self, port: int) -> bytes:
        ours = settings_of(self.engine, port, self.engine.config.int("tls-port"))

        def is_ours(address: bytes) -> bool:
            if (node := node_at(address)) is None:
                return False
            has_ports = (node.port, node.tls_port) == (ours.port, ours.tls_port)
            return has_ports and (node.ip == ours.ip or is_local_address(node.ip.decode("latin-1")))

        text = self.file.read()
        mended = with_own_flag(text, is_ours)
        if mended != text:
            self.engine.log(
                "warning",
                f"No line of {self.file.path} has the flag myself: taking the one with this node's address. It "
                "gets back the slots in which it has keys; give it the others with CLUSTER ADDSLOTSRANGE.",
            )
        return mended

    def _apply_protection(self) -> None:
        """Raises `Refused` if the bus would be a way around the password, or would lose a node of the cluster."""
        assert self.cluster is not None
        config = self.engine.config
        refusals = [protection.password_refusal(config, self.engine.acl.users)]
        if not self.bus.is_local:  # otherwise this change cuts no node off
            peers = [node for node in self.cluster.view.peers() if node.ip and not node.is_in_handshake]
            refusals += [protection.address_refusal(config, node.ip.decode("latin-1")) for node in peers]
        if refusal := next(filter(None, refusals), ""):
            raise Refused(refusal.encode())
        self.bus.protect(config.text("cluster-secret"), protection.is_bus_local(config))

    def _apply_settings(self) -> None:
        self.bus.send_limit_bytes = self.engine.config.int("cluster-link-sendbuf-limit")
        self.bus.uses_tls = self.engine.config.flag("tls-cluster")

    def _listen(self, port: int) -> None:
        if not 0 < port < 65536:
            raise ClusterFailed(
                "Cluster bus port number too high: the port for clients must be 55535 or less, or cluster-port be set."
            )
        bound = 0
        addresses = bind_addresses(self.engine.config.words("bind"))
        for host, is_optional in addresses:
            try:
                self.bus.listen(port, host, addresses)
                bound += 1
            except CannotListenError as problem:
                if not is_optional:
                    raise ClusterFailed(
                        f"Failed listening on port {port} (cluster): {problem.socketError}"
                    ) from problem
                skip_optional(self.engine.problems, problem)
        if bound == 0:
            raise ClusterFailed(f"Failed listening on port {port} (cluster)")
        source = addresses[0][0]
        if source not in ("0.0.0.0", "::"):
            # Other nodes then see the address that clients use.
            self.bus.source_address = source

    def startService(self) -> None:
        self.running = 1
        self._when_loaded(self._join)

    def _join(self) -> None:
        assert self.cluster is not None
        for node in self.cluster.view.peers():
            if node.link is not None:  # a stop has closed it
                self.cluster.participant.link_lost(node.link)
        self.cluster.begin()
        self.on_joined(self.cluster)
        self._ticks.start(TICK_MS / 1000, now=True).addErrback(self._failed)

    def stopService(self) -> None:
        self.running = 0
        has_joined = self._ticks.running
        if has_joined:
            self._ticks.stop()
        self.bus.stop()
        if self.cluster is not None:
            self.cluster.query_links.stop()
        if has_joined and self.cluster is not None and self.cluster.view.is_dirty:
            self.cluster.participant.save_now()
        self.file.unlock()

    # -- events

    def _tick(self) -> None:
        assert self.cluster is not None
        try:
            self.engine.begin_turn()
            self.cluster.participant.tick()
            if not self.cluster.view.is_up:
                self.world.redirect_waiting()
            if self.world.now_ms() >= self._next_check_ms:
                self._next_check_ms = self.world.now_ms() + CHECK_FILE_MS
                self._check_file(self.cluster.participant)
        except Exception as defect:
            self.engine.stats.counters.unexpected_errors += 1
            self.engine.log.defect("a tick of the cluster failed", defect)

    def _check_file(self, participant: Participant) -> None:
        """Save again after a failure, and when the file seems to have become unwritable: a vote would be too late."""
        seemed_writable, self._file_seemed_writable = self._file_seemed_writable, self.file.seems_writable()
        if participant.myself.is_unsaved or (seemed_writable and not self._file_seemed_writable):
            self._is_trial = True
            try:
                participant.save_now()
            finally:
                self._is_trial = False

    def _failed(self, failure: Any) -> None:
        self.engine.log("warning", f"the cluster's ticks have stopped: {failure.getTraceback()}")

    def _connect(self, node: ClusterNode) -> Link | None:
        timeout_s = max(self.world.settings.node_timeout_ms / 1000, MIN_CONNECT_S)
        return self.bus.connect(node, timeout_s)

    def _save(self, text: bytes, sync: bool) -> bool:
        try:
            self.file.save(text, sync)
        except OSError as problem:
            cause = f"Could not write {self.file.path}: {problem.strerror}"
            self.engine.problems.enter(NOT_SAVED, "", f"{cause}.  This node takes no part in a failover")
            if self.engine.config.text("cluster-config-save-behavior") == b"sync" and not self._is_trial:
                self.engine.log("warning", cause)
                self._fatal("Fatal: can't update cluster config file.")
            return False
        self.engine.problems.remove(NOT_SAVED)
        return True
