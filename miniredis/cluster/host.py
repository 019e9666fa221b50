"""Connects the rules of the cluster with the server: its data, its clients, its replication.

It also decides which commands are served here and where clients are redirected.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from miniredis.cluster.protocol.client_address import ClientAddress
from miniredis.cluster.protocol.environment import Environment, Settings
from miniredis.cluster.protocol.node import FAIL, PFAIL, ClusterNode, Link
from miniredis.cluster.protocol.view import ClusterView
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.pause import FOR_FAILOVER, FOR_SLOT_MIGRATION
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.routing import Directory, Routing, cluster_down
from miniredis.keyspace.slots import COMING, ELSEWHERE, LEAVING, OURS, REPLICATED, SLOTS, UNSERVED, KeysBySlot, key_slot
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Push

#: Keys of lost slots are deleted in slices of this size.
DROP_SLICE = 500
#: The data age of a replica that has received no data of its primary.
NO_DATA_MS = 1 << 40

Connect = Callable[[ClusterNode], Link | None]
Save = Callable[[bytes, bool], bool]


class EngineEnvironment(Environment):
    """`connect` and `save` are passed in by the module that has sockets and files."""

    def __init__(self, engine: Engine, random: Random, connect: Connect, save: Save) -> None:
        super().__init__(random)
        self.engine = engine
        self._connect = connect
        self._save = save
        self._own_session = engine.own_session(ClientConnection())
        for database in engine.keyspace.databases:
            index = database.slots = KeysBySlot()
            for key in database.table.keys_with_prefix(b""):
                index.add(key)
        self.view: ClusterView | None = None
        self.routing = Routing(engine.clients, engine.admission, engine.delivery, NodeDirectory(self))
        #: Whether a full sync with the current primary was ever completed.
        self._was_synced = False
        #: The node that we follow, and whether the start with the primary of nodes.conf is over.
        self._followed: ClusterNode | None = None
        self.has_begun = False
        self._dropping: list[int] = []
        #: Called with each node that becomes known.
        self.on_joined: list[Callable[[ClusterNode], None]] = []
        #: Slots that an atomic slot migration is importing.
        self.importing: set[int] = set()

    # -- clock, log, bus and disk

    def now_ms(self) -> int:
        return self.engine.time.monotonic_ns() // 1_000_000

    def wall_offset_ms(self) -> int:
        return self.engine.time.wall_ms() - self.now_ms()

    def log(self, level: str, text: str) -> None:
        self.engine.log(level, text)

    def connect(self, node: ClusterNode) -> Link | None:
        return self._connect(node)

    def save(self, text: bytes, sync: bool) -> bool:
        return self._save(text, sync)

    # -- replication

    def follow(self, node: ClusterNode) -> None:
        replication = self.engine.role.replication
        self._was_synced = False
        if replication is None:
            self.log("warning", "This server cannot replicate: it follows its primary in name only.")
            self.engine.role.is_replica = True
            return
        port = node.port_by(self.engine.config.flag("tls-replication"))
        if port and node.ip:
            if self.has_begun and node is not self._followed:
                replication.allow_other_group()
            self._followed = node
            replication.follow(node.ip.decode(), port)

    def keep_following(self, node: ClusterNode) -> None:
        replication = self.engine.role.replication
        if replication is None or not node.port_by(tls=False) or not node.ip:
            return
        if replication.is_link_up():
            self._was_synced = True
        host, port = replication.primary_address()
        if host != node.ip.decode() or port not in (node.port, node.tls_port):
            self.follow(node)

    def prepare_promotion(self) -> bool:
        return self.engine.role.replication is None or self.engine.role.replication.prepare_promotion()

    def leave_shard(self) -> None:
        if self.engine.role.replication is not None:
            self.engine.role.replication.leave_group()

    def node_forgotten(self, node: ClusterNode) -> None:
        if self.engine.role.replication is not None:
            self.engine.role.replication.forget_node(node.id, node.ip, [node.port, node.tls_port])

    def promote(self) -> None:
        self._followed = None
        replication = self.engine.role.replication
        if replication is None:
            self.engine.role.is_replica = False
        elif replication.is_following():
            replication.promote()

    def offset(self) -> int:
        replication = self.engine.role.replication
        return replication.offset() if replication is not None else 0

    def data_age_ms(self) -> int:
        replication = self.engine.role.replication
        if replication is None:
            return 0
        now_ms = self.engine.time.wall_ms()
        if replication.is_link_up():
            return max(now_ms - replication.heard_ms(), 0)
        if not self._was_synced:
            return NO_DATA_MS
        return max(now_ms - replication.link_down_since_ms(), 0)

    # -- data

    @property
    def indexes(self) -> list[KeysBySlot]:
        """The keys by slot of each database; a full synchronisation beside the old data replaces them."""
        return [each.slots for each in self.engine.keyspace.databases if each.slots is not None]

    def keys_in(self, slot: int) -> int:
        return sum(index.count(slot) for index in self.indexes)

    def drop_keys(self, slots: list[int]) -> None:
        if not self._dropping:
            self.engine.scheduler.job("deleting the keys of lost slots").start(self._drop_some)
        self._dropping += slots

    def _drop_some(self, end_ns: int) -> float | None:
        """Delete a slice of the keys that another node owns now; the deletions are replicated and logged."""
        left = DROP_SLICE
        while self._dropping:
            slot = self._dropping[-1]
            is_ours = self.view is not None and self.view.owners[slot] is self.view.myself
            # An import deletes older keys of its slots at its start: those that are here now are new.
            removed = 0 if is_ours or slot in self.importing else self.remove_keys(slot, left)
            left -= removed
            if removed == 0:
                self._dropping.pop()
            elif left <= 0:
                return 0.0
        return None

    def remove_keys(self, slot: int, most: int, verb: bytes = b"DEL") -> int:
        """Delete up to `most` keys of a slot in every database, as a client's DEL would; return how many."""
        removed = 0
        session = self._own_session
        for number, index in enumerate(self.indexes):
            keys = index.some(slot, most)
            if keys:
                session.context.db = self.engine.keyspace.databases[number]
                self.engine.call(session, self.engine.commands.commands[verb.lower()], [verb, *keys])
                removed += len(keys)
        return removed

    # -- clients

    def pause_writes(self, timeout_ms: int, is_migration: bool = False) -> None:
        self.engine.pause.begin(
            timeout_ms, writes_only=True, reason=FOR_SLOT_MIGRATION if is_migration else FOR_FAILOVER
        )

    def resume_writes(self, is_migration: bool = False) -> None:
        self.engine.pause.end(FOR_SLOT_MIGRATION if is_migration else FOR_FAILOVER)

    def published(self, channel: bytes, message: bytes, is_sharded: bool) -> None:
        pubsub = self.engine.pubsub
        if is_sharded:
            pubsub.publish_shard(channel, message)
        else:
            pubsub.publish(channel, message)

    def node_joined(self, node: ClusterNode) -> None:
        for listener in self.on_joined:
            listener(node)

    def routes_changed(self) -> None:
        view = self.view
        if view is None:
            return
        routing = self.routing
        myself = view.myself
        states = bytearray([UNSERVED]) * SLOTS
        for node in view.nodes.values():
            kind = ELSEWHERE
            if node is myself:
                kind = OURS
            elif node is myself.primary:
                kind = REPLICATED
            for first, last in node.ranges:
                states[first : last + 1] = bytes([kind]) * (last + 1 - first)
        if myself.is_primary:
            for slot in view.migrating_to:
                if states[slot] == OURS:
                    states[slot] = LEAVING
            for slot in (*view.importing_from, *self.importing):
                if states[slot] == ELSEWHERE:
                    states[slot] = COMING
        routing.learn(states, view.is_up)
        self._end_shard_subscriptions(states)
        self.redirect_waiting()

    def _end_shard_subscriptions(self, states: bytearray) -> None:
        """Unsubscribe clients from sharded channels whose slot is no longer served here."""
        pubsub = self.engine.pubsub
        for channel in list(pubsub.shard_channels):
            if states[key_slot(channel)] not in (ELSEWHERE, UNSERVED):
                continue
            for session in list(pubsub.shard_channels[channel]):
                pubsub.unsubscribe_shard(session, channel)
                message = Push([b"sunsubscribe", channel, len(session.shard_channels)])
                session.push(encode_reply(message, session.context.resp))

    def redirect_waiting(self) -> None:
        """Redirect blocked clients whose keys are no longer served here."""
        waiting = self.engine.clients.waiting
        if waiting.is_empty():
            return
        for waiter in list(waiting.waiters.values()):
            refusal = self._refusal(waiter)
            if refusal is not None:
                self.engine.blocking.release(waiter, refusal)

    def _refusal(self, waiter: Waiter) -> ReplyError | None:
        routing = self.routing
        if not routing.is_up:
            return cluster_down()
        for key in waiter.keys:
            slot = key_slot(key)
            state = routing.states[slot]
            if state == UNSERVED:
                return ReplyError(b"CLUSTERDOWN Hash slot not served")
            if state == ELSEWHERE or (state == REPLICATED and not waiter.session.reads_replica):
                return ReplyError(b"MOVED %d %s" % (slot, routing.directory.owner(slot, waiter.session)))
        return None


class NodeDirectory(Directory):
    """The addresses in redirections."""

    def __init__(self, world: EngineEnvironment) -> None:
        self.world = world

    def owner(self, slot: int, session: Session) -> bytes:
        assert self.world.view is not None
        node = self.world.view.owners[slot]
        return endpoint(self.world.engine, node, session) if node is not None else b""

    def destination(self, slot: int, session: Session) -> bytes:
        assert self.world.view is not None
        return endpoint(self.world.engine, self.world.view.migrating_to.get(slot), session)


def came_by_ipv6(session: Session) -> bool:
    return session.connection.peer.startswith(b"[")


def preferred_endpoint(engine: Engine, node: ClusterNode, session: Session) -> bytes | None:
    """The endpoint of a node according to cluster-preferred-endpoint-type.

    None: the address that the client already uses.
    """
    kind = engine.config.text("cluster-preferred-endpoint-type")
    if kind == b"hostname":
        return node.hostname or b"?"
    if kind == b"unknown-endpoint":
        return None
    return node.client_ip(came_by_ipv6(session))


def endpoint(engine: Engine, node: ClusterNode | None, session: Session) -> bytes:
    if node is None:
        return b""
    return b"%s:%d" % (preferred_endpoint(engine, node, session) or b"", node.client_port(session.connection.is_tls))


def settings_of(engine: Engine, port: int, tls_port: int) -> Settings:
    """The current values of the cluster directives."""
    config = engine.config
    own_bus_port = config.int("cluster-port") or (port or tls_port) + 10000
    return Settings(
        node_timeout_ms=config.int("cluster-node-timeout"),
        validity_factor=config.int("cluster-replica-validity-factor"),
        ping_replica_period_s=config.int("repl-ping-replica-period"),
        migration_barrier=max(config.int("cluster-migration-barrier"), config.int("min-sync-replicas")),
        allow_migration=config.flag("cluster-allow-replica-migration"),
        no_failover=config.text("cluster-replica-no-failover") == b"yes",
        no_failover_if_empty=config.text("cluster-replica-no-failover") == b"if-empty",
        full_coverage=config.flag("cluster-require-full-coverage"),
        manual_failover_timeout_ms=config.int("cluster-manual-failover-timeout"),
        blacklist_ms=config.int("cluster-blacklist-ttl") * 1000,
        gossip_percent=config.int("cluster-message-gossip-perc"),
        ip=config.text("cluster-announce-ip"),
        port=config.int("cluster-announce-port") or port,
        tls_port=config.int("cluster-announce-tls-port") or tls_port,
        bus_port=config.int("cluster-announce-bus-port") or own_bus_port,
        hostname=config.text("cluster-announce-hostname"),
        human_name=config.text("cluster-announce-human-nodename"),
        client=ClientAddress(
            config.text("cluster-announce-client-ipv4"),
            config.text("cluster-announce-client-ipv6"),
            config.int("cluster-announce-client-port"),
            config.int("cluster-announce-client-tls-port"),
        ),
        zone=config.text("availability-zone"),
    )


def slot_health(view: ClusterView) -> tuple[int, int, int, int]:
    """The number of slots: (assigned, of working nodes, of nodes in PFAIL, of nodes in FAIL)."""
    assigned = works = pfail = failed = 0
    for node in view.nodes.values():
        count = len(node.slots)
        assigned += count
        if node.flags & FAIL:
            failed += count
        elif node.flags & PFAIL:
            pfail += count
        else:
            works += count
    return assigned, works, pfail, failed
