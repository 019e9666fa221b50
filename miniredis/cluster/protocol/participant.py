"""The protocol of one cluster node: frames and ticks in, frames out.  It has no socket, file, clock or random source.

Only `receive` and `tick` drive it; each ends in `settle`, which saves the state and notifies the server of changes.
The rules are those of Redis Cluster; their state machines are in modules of their own.
"""

from __future__ import annotations

from miniredis.cluster.protocol import messages
from miniredis.cluster.protocol.elections import Action, Election, Voter, take_over
from miniredis.cluster.protocol.environment import Environment
from miniredis.cluster.protocol.failures import FailureDetector
from miniredis.cluster.protocol.manual_failover import ManualFailover
from miniredis.cluster.protocol.membership import Membership
from miniredis.cluster.protocol.messages import (
    Fail,
    Header,
    Message,
    Ping,
    PingKind,
    Publish,
    StartFailover,
    Update,
    Vote,
    VoteRequest,
)
from miniredis.cluster.protocol.node import (
    HANDSHAKE,
    MEET,
    MYSELF,
    NOADDR,
    NOFAILOVER,
    PRIMARY,
    REPLICA,
    ClusterNode,
    Link,
)
from miniredis.cluster.protocol.nodes_file import render
from miniredis.cluster.protocol.ranges import slots_in
from miniredis.cluster.protocol.replica_migration import new_primary
from miniredis.cluster.protocol.view import ClusterView

TICK_MS = 100
TICKS_A_SECOND = 10
#: The number of random nodes of which the one with the oldest pong is pinged.
PING_SAMPLE = 5
#: With more nodes than this, a new PFAIL is sent only in the next pings.
MAX_ANNOUNCED_AT_ONCE = 30


class Counters:
    """Messages by type, for CLUSTER INFO."""

    def __init__(self) -> None:
        self.sent: dict[str, int] = {}
        self.received: dict[str, int] = {}


def kind_name(message: Message) -> str:
    """The name of a message type in CLUSTER INFO."""
    match message:
        case Ping(kind=kind):
            return ("ping", "pong", "meet")[kind]
        case Fail():
            return "fail"
        case Publish(is_sharded=is_sharded):
            return "publishshard" if is_sharded else "publish"
        case VoteRequest():
            return "auth-req"
        case Vote():
            return "auth-ack"
        case Update():
            return "update"
        case StartFailover():
            return "mfstart"


class Participant:
    def __init__(self, world: Environment, view: ClusterView) -> None:
        self.world = world
        self.view = view
        self.failures = FailureDetector(view)
        self.membership = Membership(view, self.failures)
        self.voter = Voter(view, self.save_now)
        self.election = Election(view)
        self.manual = ManualFailover(view)
        self.counters = Counters()
        self.takeovers = 0
        self._ticks = 0
        self.announce()

    @property
    def myself(self) -> ClusterNode:
        return self.view.myself

    def announce(self) -> None:
        """Apply the settings for our announced address and names."""
        myself, settings = self.view.myself, self.world.settings
        if settings.ip:
            myself.ip = settings.ip
        myself.port, myself.tls_port, myself.bus_port = settings.port, settings.tls_port, settings.bus_port
        myself.hostname, myself.human_name, myself.client = settings.hostname, settings.human_name, settings.client
        myself.zone = settings.zone
        myself.flags = myself.flags & ~NOFAILOVER | (NOFAILOVER if settings.no_failover else 0)
        self.view.routes_changed = True

    # -- sending

    def header(self) -> Header:
        view = self.view
        myself = view.myself
        head = myself.head()
        world = self.world
        if myself.is_primary:
            myself.offset = world.offset()
        return Header(
            myself.id, myself.flags, myself.port, myself.tls_port, myself.bus_port, world.settings.ip,
            myself.hostname, myself.human_name, myself.shard_id,
            myself.primary.id if myself.primary is not None else b"",
            view.current_epoch, head.config_epoch, world.offset(), head.ranges, view.is_up,
            myself.is_primary and self.manual.is_on(), client=world.settings.client, zone=world.settings.zone,
            secret=view.internal_secret,
        )  # fmt: skip

    def send(self, link: Link, message: Message) -> None:
        name = kind_name(message)
        self.counters.sent[name] = self.counters.sent.get(name, 0) + 1
        link.send(message)

    def ping(self, node: ClusterNode, kind: PingKind = PingKind.PING) -> None:
        link = node.link
        if link is None or not link.is_up:
            return
        if kind != PingKind.PONG and node.ping_sent_ms == 0:
            node.ping_sent_ms = self.world.now_ms()
        self.send(link, self._ping(kind, node))

    def _ping(self, kind: PingKind, receiver: ClusterNode | None) -> Ping:
        gossip = self.membership.gossip_for(receiver)
        return Ping(self.header(), kind, gossip, self.view.forgotten())

    def send_to(self, node: ClusterNode, message: Message) -> bool:
        """Send a message on our link or on the incoming one; return False if there is neither."""
        for link in (node.link, node.inbound):
            if link is not None and link.is_up:
                self.send(link, message)
                return True
        return False

    def broadcast(self, message: Message) -> None:
        for node in self.view.peers():
            if not node.is_in_handshake:
                self.send_to(node, message)

    def announce_to(self, nodes: list[ClusterNode]) -> None:
        """Send our state to these nodes at once, without a request."""
        for node in nodes:
            if node is not self.view.myself and not node.is_in_handshake:
                self.ping(node, PingKind.PONG)

    def publish(self, channel: bytes, message: bytes, is_sharded: bool) -> None:
        """Send a message published by our client to the other nodes; a sharded one only to those of the shard."""
        if len(channel) + len(message) > messages.MAX_PUBLISHED:
            self.world.log("warning", "A published message is too long for the other nodes.")
            return
        head = self.myself.head()
        published = Publish(self.header(), channel, message, is_sharded)
        for node in self.view.peers():
            if is_sharded and node.head() is not head:
                continue
            if not node.is_in_handshake:
                self.send_to(node, published)

    # -- links

    def link_up(self, link: Link) -> None:
        """Handle a new connection to a node."""
        node = link.node
        if node is None or node.link is not link:
            link.close()
            return
        old_ping_ms = node.ping_sent_ms
        link.began_with_meet = bool(node.flags & MEET)
        self.ping(node, PingKind.MEET if link.began_with_meet else PingKind.PING)
        if old_ping_ms:
            # Keep the time of the unanswered ping, so that a lost link does not delay failure detection.
            node.ping_sent_ms = old_ping_ms
        node.flags &= ~MEET

    def link_lost(self, link: Link) -> None:
        node = link.node
        if node is not None and node.link is link:
            node.link = None
            node.ping_sent_ms = node.ping_sent_ms or self.world.now_ms()
            if node.is_in_handshake and link.began_with_meet:
                node.flags |= MEET  # unanswered: it must be sent again
        elif link.sender is not None and link.sender.inbound is link:
            link.sender.inbound = None

    # -- receiving

    def receive(self, link: Link, message: Message) -> None:
        """Process a frame.  Its content is used only if the sender is known or sends a MEET."""
        view = self.view
        header = message.header
        name = kind_name(message)
        self.counters.received[name] = self.counters.received.get(name, 0) + 1
        sender = link.sender if header is None else view.nodes.get(header.node_id)
        if sender is view.myself or (sender is not None and sender.is_in_handshake):
            sender = None
        if sender is not None and header is not None:
            self._note_received(sender, link, header)
        if isinstance(message, Ping):
            self._receive_ping(link, message, sender)
        elif sender is not None:
            self._receive_other(message, sender)
        self.settle()

    def _note_received(self, sender: ClusterNode, link: Link, header: Header) -> None:
        view = self.view
        sender.heard_ms = self.world.now_ms()
        if link.node is None and link.sender is not sender:
            link.sender = sender
            sender.inbound = link
        view.current_epoch = max(view.current_epoch, header.current_epoch)
        if header.config_epoch > sender.config_epoch and not header.primary_id:
            sender.config_epoch = header.config_epoch
            view.save_later(sync=True)
        sender.offset = header.offset
        if header.is_paused and self.myself.primary is sender:
            self.manual.receive_offset(header.offset)

    def _receive_ping(self, link: Link, message: Ping, sender: ClusterNode | None) -> None:
        view = self.view
        header = message.header
        kind = message.kind
        if kind != PingKind.PONG:
            wants_ip = (kind == PingKind.MEET or not view.myself.ip) and not self.world.settings.ip
            if wants_ip and link.local_ip and view.myself.ip != link.local_ip:
                # The address at which other nodes reach us is the right one.
                view.myself.ip = link.local_ip
                view.save_later()
                view.routes_changed = True
            if kind == PingKind.MEET and sender is None and header.node_id != view.myself.id:
                self.membership.was_met(header, link)
            self.send(link, self._ping(PingKind.PONG, sender))
        node = link.node
        if node is not None:
            if not self.membership.answered(link, node, sender, header):
                return
            if sender is None:
                sender = view.find(header.node_id)
                if sender is not node:
                    return
                self._note_received(sender, link, header)
            if kind == PingKind.PONG:
                node.pong_ms = self.world.now_ms()
                node.ping_sent_ms = 0
                self.failures.answered(node)
        if sender is None:
            return
        if header.secret and node is not None:
            # It is a password for AUTH on this server: accept it only from nodes that we have connected to ourselves.
            view.internal_secret = min(view.internal_secret, header.secret)
        for node_id, for_s in message.forgotten:
            self.membership.forget(node_id, for_s)
        if view.find(sender.id) is not sender:
            return
        if kind == PingKind.PING and node is None:
            self.membership.update_address(sender, header, link)
        if self._is_outdated(sender, header):
            return
        self.membership.take_description(sender, header)
        if self.membership.take_role(sender, header):
            self.ping(sender)
        self._take_slots(sender, header)
        if self.myself.is_primary and sender.is_primary and header.config_epoch == self.myself.config_epoch:
            self._settle_collision(sender)
        self.membership.take_gossip(message.gossip, sender)

    def _is_outdated(self, sender: ClusterNode, header: Header) -> bool:
        """Whether the frame was sent before the sender became primary: frames of two links can arrive in another order.

        No node has a config epoch above its current epoch.
        """
        return sender.is_primary and bool(header.primary_id) and header.current_epoch < sender.config_epoch

    def _take_slots(self, sender: ClusterNode, header: Header) -> None:
        head = sender.head()
        if head is sender and sender.is_replica:
            return  # its primary is unknown
        view = self.view
        if head.ranges == header.slots:
            if view.unclaimed and sender is head:
                view.unclaimed -= sender.slots
            return
        if sender.is_primary:
            view.take_claims(sender, header.config_epoch, header.slots)
        # Send an UPDATE to a node that claims slots which another one owns with a higher epoch.
        for slot in slots_in(header.slots):
            owner = view.owners[slot]
            if owner is None or owner is sender or owner.config_epoch <= header.config_epoch:
                continue
            self.send_to(sender, Update(self.header(), owner.id, owner.config_epoch, owner.ranges))
            break

    def _settle_collision(self, sender: ClusterNode) -> None:
        """Resolve equal config epochs of two primaries: the one with the smaller name takes a new epoch."""
        myself = self.myself
        if sender.id <= myself.id:
            return
        self.view.current_epoch += 1
        myself.config_epoch = self.view.current_epoch
        self.view.save_later(sync=True)
        self.world.log(
            "debug",
            f"configEpoch collision with node {sender.id.decode()}. Updating my configEpoch to {myself.config_epoch}",
        )

    def _receive_other(self, message: Message, sender: ClusterNode) -> None:
        view = self.view
        match message:
            case Fail(node_id=node_id):
                failing = view.find(node_id)
                if failing is not None and not failing.has_failed and failing is not view.myself:
                    self.world.log(
                        "notice", f"FAIL message received from {sender.id.decode()} about {node_id.decode()}"
                    )
                    self.failures.mark(failing)
            case Publish(channel=channel, message=payload, is_sharded=is_sharded):
                self.world.published(channel, payload, is_sharded)
            case VoteRequest():
                if self.voter.vote_for(sender, message.header):
                    self.send_to(sender, Vote(self.header()))
            case Vote():
                self.election.voted(sender, message.header)
                self._seek_election()
            case Update(node_id=node_id, config_epoch=epoch, slots=slots):
                node = view.find(node_id)
                if node is None or node is view.myself or node.config_epoch >= epoch:
                    return
                view.make_primary(node)
                node.config_epoch = epoch
                view.take_claims(node, epoch, slots)
            case StartFailover():
                if self.manual.pause_primary(sender):
                    # The ping contains the pause and our offset.
                    self.ping(sender)

    # -- time

    def tick(self) -> None:
        """Called ten times a second."""
        now_ms = self.world.now_ms()
        view = self.view
        settings = self.world.settings
        self._ticks += 1
        self.membership.end_old_handshakes(now_ms)
        peers = view.peers()
        for node in [node for node in peers if node.link is None]:
            if not node.flags & NOADDR and node.bus_port:
                node.link = self.world.connect(node)
                if node.link is None:
                    node.ping_sent_ms = node.ping_sent_ms or now_ms
        if self._ticks % TICKS_A_SECOND == 0:
            self._ping_oldest()
        half_ms = settings.node_timeout_ms // 2
        oldest_ms = now_ms - half_ms
        taking_over = self.manual.replica
        # Skip the nodes that need neither a ping nor a check: usually most of them.
        for node in [node for node in peers if node.ping_sent_ms or node.pong_ms < oldest_ms or node is taking_over]:
            if node.flags & (NOADDR | HANDSHAKE):
                continue
            link = node.link
            if link is not None and link.is_up and node.ping_sent_ms == 0:
                wants_offset = self.myself.is_primary and self.manual.replica is node
                if now_ms - node.pong_ms > half_ms or wants_offset:
                    self.ping(node)
                    continue
            if link is not None and node.ping_sent_ms and now_ms - link.created_ms > settings.node_timeout_ms:
                unanswered_ms = now_ms - node.ping_sent_ms
                silent_ms = min(unanswered_ms, now_ms - node.heard_ms)
                if silent_ms > half_ms or unanswered_ms > settings.node_timeout_ms:
                    # The link itself may be broken.
                    link.close()
                    node.link = None
            if node.ping_sent_ms:
                self.failures.check_node(node, now_ms)
        view.update_state()
        if self.myself.is_replica and self.myself.primary is not None:
            self.world.keep_following(self.myself.primary)
        self.manual.step()
        self._seek_election()
        if self.myself.is_replica and self._ticks % TICKS_A_SECOND == 0:
            target = new_primary(view, now_ms)
            if target is not None:
                self.follow(target)
        self.settle()

    def _ping_oldest(self) -> None:
        """Ping one of a few random nodes, so that each is contacted regularly even if none is chosen often."""
        peers = [
            node for node in self.view.peers()
            if node.link is not None and node.link.is_up and node.ping_sent_ms == 0 and not node.is_in_handshake
        ]  # fmt: skip
        if not peers:
            return
        random = self.world.random
        sample = [peers[int(random.random() * len(peers))] for _ in range(min(PING_SAMPLE, len(peers)))]
        self.ping(min(sample, key=lambda node: node.pong_ms))

    def _seek_election(self) -> None:
        """On a replica: check whether to take over, and continue an election."""
        if self.myself.is_primary:
            return
        wanted = self.election.step(self.manual.is_on() and self.manual.may_start)
        if wanted == Action.ANNOUNCE:
            primary = self.myself.primary
            assert primary is not None
            self.announce_to(list(primary.replicas))
            if self.election.starts_ms <= self.world.now_ms():
                self._seek_election()
        elif wanted == Action.ASK:
            if self.save_now():
                header = self.header()
                header.is_forced = self.manual.is_on()
                self.broadcast(VoteRequest(header))
        elif wanted == Action.TAKE_OVER:
            self.take_over()

    def take_over(self) -> None:
        """Become the primary of our primary's slots, and inform all nodes."""
        take_over(self.view)
        self.takeovers += 1
        self.view.update_state()
        self.save_now()
        self.announce_to(self.view.peers())
        self.manual.reset()
        self.election.restart()

    # -- after a frame, a tick or a command

    def settle(self) -> None:
        """Inform other nodes and the server of changes, and save them."""
        view = self.view
        if self.failures.suspected:
            # Send our opinion at once, so that the majority can agree sooner.
            self.failures.suspected = []
            primaries = view.primaries()
            if len(primaries) <= MAX_ANNOUNCED_AT_ONCE:
                self.announce_to(primaries)
        if self.failures.found_failing:
            failing, self.failures.found_failing = self.failures.found_failing, []
            for node in failing:
                self.broadcast(Fail(self.header(), node.id))
        if view.must_update:
            view.update_state()
        if view.is_dirty:
            self.save_now(view.must_sync)
        if view.routes_changed:
            view.routes_changed = False
            self.world.routes_changed()
        if self.manual.replica is not None and self.myself.is_replica:
            # The replica has taken over: redirect the paused writes to it.
            self.manual.reset()

    def save_now(self, sync: bool = True) -> bool:
        view = self.view
        if not self.world.save(render(view, self.world.wall_offset_ms()), sync):
            self.world.log("warning", "The cluster's state could not be saved.")
            return False
        view.is_dirty = view.must_sync = False
        return True

    # -- called by commands

    def follow(self, primary: ClusterNode) -> None:
        """Become a replica, and announce it at once.

        A node that does not know it yet neither votes for us nor lets us take over its slots.
        """
        self.view.follow(primary)
        self.view.save_later(sync=True)
        self.announce_to(self.view.peers())

    def start_manual_failover(self, is_forced: bool) -> None:
        """On a replica: CLUSTER FAILOVER and CLUSTER FAILOVER FORCE."""
        self.manual.begin(is_forced)
        self.election.restart()
        primary = self.myself.primary
        if is_forced:
            self._seek_election()
        elif primary is not None:
            self.send_to(primary, StartFailover(self.header()))

    def reset(self, is_hard: bool) -> None:
        """CLUSTER RESET: remove the other nodes; `is_hard`: also take a new name."""
        view = self.view
        if view.myself.is_replica:
            view.make_primary(view.myself)
            self.world.promote()
        for slot in range(len(view.owners)):
            view.unassign(slot)
        view.migrating_to.clear()
        view.importing_from.clear()
        for node in view.peers():
            view.remove(node)
        self.manual.reset()
        self.election.restart()
        myself = view.myself
        if is_hard:
            view.current_epoch = view.last_vote_epoch = 0
            myself.config_epoch = 0
            view.rename(myself, self.membership.random_id())
            myself.shard_id = self.membership.random_id()
        myself.flags = myself.flags & ~REPLICA | MYSELF | PRIMARY
        view.save_later(sync=True)
        view.update_state()
        self.settle()
