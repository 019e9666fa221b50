"""The source's side of a slot migration."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred, succeed
from twisted.python.failure import Failure

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import DEPOSED, SYNCSLOTS, Migration, MigrationState
from miniredis.cluster.migration.moving import NotConnected, NotSent, Replies, Target, TargetLinks
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.cluster.migration.slot_feed import SlotFeed
from miniredis.cluster.migration.target_format import QUESTIONS, format_of, kind_of, modules_of
from miniredis.cluster.ownership.inquiries import is_refused, keeps_no_record, record_question
from miniredis.cluster.ownership.record import Kind, Transfer, mask_of, parse_record
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import Ranges
from miniredis.resp.errors import ReplyError

NO_LINKS: Final = b"this server cannot connect to others"


class Delivery:
    """Sends the keys of an export in the protocol of another server (slot_senders.py)."""

    def begin(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        """The export has ended."""
        raise NotImplementedError


class Exports:
    """The functions of `Migrations` that an export calls."""

    def valkey_sender(self, export: Export, link: Target) -> Delivery:
        """Send to a Valkey; it has accepted ESTABLISH on this connection."""
        raise NotImplementedError

    def resume_writes(self) -> None:
        """Resume paused writes, unless another export still needs the pause."""
        raise NotImplementedError


class Export(Migration):
    """The source's side of a migration.

    It sends to another miniredis itself; a `SlotSender` sends to other servers (slot_senders.py).
    """

    operation = b"EXPORT"

    def __init__(self, cluster: LocalNode, name: bytes, target: ClusterNode, ranges: Ranges, exports: Exports) -> None:
        Migration.__init__(self, cluster, name, cluster.view.myself.id, target.id, ranges)
        self.node = target
        self.engine = cluster.engine
        self.feed = SlotFeed(cluster, self.slots, self._flushed)
        self.sender: Delivery | None = None
        self._exports = exports
        self.target: Target | None = None
        self._kind = b""  # the target's kind of server
        #: The target's shard, if it keeps a slot record.
        self._shard_id = b""
        #: Our offer, once it is in the record; whether the target was told of it; whether its answer is lost.
        self.offer: Transfer | None = None
        self.is_granted = False
        self._is_in_doubt = False
        #: Fires when a Redis has replied with the name of its import task.
        self._task_named: Deferred[None] = succeed(None)
        #: The export has failed, and a Redis has not yet confirmed the end of its import task.
        self.is_cancelling = False

    # -- the steps

    def begin(self) -> None:
        links = self.engine.parts.find(TargetLinks)
        if links is None:
            self.fail(NO_LINKS)
            return
        node = self.node
        # Connections to other nodes use TLS if the bus does.
        port = node.port_by(self.engine.config.flag("tls-cluster"))
        links.connect(node.ip, port, ANSWER_S).addCallbacks(self._request_version, self._broken)

    def _request_version(self, target: Target) -> None:
        """Ask for the target's version first: a Redis closes the connection after an unknown subcommand."""
        if self.is_over:
            target.close()
            return
        self.target = target
        asked = target.ask([*self.cluster.login.commands(self.node), record_question([]), *QUESTIONS], ANSWER_S)
        asked.addCallbacks(self._choose_protocol, self._broken)

    def _choose_protocol(self, replies: Replies) -> None:
        """Continue in the protocol of the target."""
        self.engine.begin_turn()
        if self.is_over or self.target is None:
            return
        record, *replies = replies[-len(QUESTIONS) - 1 :]
        self._kind, _ = kind_of(replies[0])
        if self._kind in (b"redis", b"valkey"):
            self.feed.form = format_of(replies)
        elif isinstance(record, bytes):
            self._shard_id = parse_record(record).shard_id
        elif isinstance(record, ReplyError) and not keeps_no_record(record) and not is_refused(record):
            self.fail(b"The target refused: " + record.message)
            return
        if self._kind == b"redis":
            self.feed.modules = modules_of(replies[1])
        if self.sender is not None:
            # The target has requested the slots itself.
            self.sender.begin()
            return
        bounds = [b"%d" % slot for each in self.ranges for slot in each]
        if self._kind == b"redis":
            # A Redis accepts slots only if it requests them itself.
            asked = self.target.ask([[b"CLUSTER", b"MIGRATION", b"IMPORT", *bounds]], ANSWER_S)
            self._task_named = asked.addCallbacks(self._will_fetch, self._broken)
            return
        words = [b"ESTABLISH", b"SOURCE", self.source_id, b"NAME", self.name, b"SLOTSRANGE", *bounds]
        self._ask([[*SYNCSLOTS, *words]])

    def _ask(self, commands: list[list[bytes]]) -> None:
        assert self.target is not None
        answered = self.target.ask(commands, ANSWER_S)
        self.engine.stats.counters.slot_export_bytes += self.target.asked_bytes
        answered.addCallbacks(self._answered, self._broken)

    def unanswered_bytes(self) -> int:
        """The size of the last request, which may still be unsent."""
        return self.target.asked_bytes if self.target is not None else 0

    def acknowledged(self) -> None:
        self.acked_s = self._now_ms() // 1000

    def _answered(self, replies: Replies) -> None:
        self.engine.begin_turn()
        self.acknowledged()
        if not self.is_running():
            return
        for reply in replies:
            if isinstance(reply, ReplyError):
                self.fail(b"The target refused: " + reply.message)
                return
        if self.is_granted:
            self._target_owns_slots(replies[-1])
            return
        if self._kind == b"valkey":
            assert self.target is not None
            self.sender = self._exports.valkey_sender(self, self.target)
            self.sender.begin()
            return
        if self.state == MigrationState.CONNECTING:
            self.feed.begin()
            self.enter(MigrationState.SNAPSHOTTING)
        self._send_some()

    def _will_fetch(self, replies: Replies) -> None:
        """A Redis has created an import task; it connects to us now (`Migrations.serve`)."""
        self.engine.begin_turn()
        [reply] = replies
        if isinstance(reply, bytes):
            self.name = reply
        else:
            self.fail(b"The target refused: " + (reply.message if isinstance(reply, ReplyError) else b"no task"))

    def choose_format(self) -> None:
        """The target waits for the keys: find out their format and send them."""
        if self.sender is not None and self.feed.modules is not None:
            self.sender.begin()
        elif not self.is_over:
            self.begin()

    def pause(self) -> None:
        """Pause writes; clients that are already waiting continue when the migration ends."""
        self.cluster.world.pause_writes(self.longest_pause_ms(), is_migration=True)
        self.enter(MigrationState.FAILOVER_PAUSED)

    def longest_pause_ms(self) -> int:
        return self.engine.config.int("cluster-slot-migration-write-pause-timeout")

    def _send_some(self) -> None:
        feed = self.feed
        feed.gather()
        if self.state == MigrationState.SNAPSHOTTING and feed.is_nearly_done():
            self.pause()
        if feed.is_empty():
            self.grant(self._send_finish)
        else:
            self._ask(feed.take(is_asking=True))

    def grant(self, tell_target: Callable[[], None]) -> None:
        """All keys are sent: offer the slots, and tell the target when the offer is committed."""
        ownership, world = self.cluster.ownership, self.cluster.world
        if not self.is_in_term():
            self.fail(DEPOSED)
            return
        record = ownership.current()
        if self.mask & ~(record.owned & mask_of(self.cluster.view.myself.ranges)) or self.mask & record.leaving():
            self.fail(b"The slots are another node's")
            return

        def committed(is_committed: bool) -> None:
            if not is_committed or offer not in world.record.transfers:
                self.fail(b"The replicas have not confirmed this primary (min-sync-replicas)")
            elif self.is_running():
                self.is_granted = True
                tell_target()

        name = b"%040x" % world.random.getrandbits(160) if self._shard_id else b""
        offer = self.offer = Transfer(Kind.OFFER, self.mask, self._shard_id or self.node.shard_id, self.node.id, name)
        ownership.in_handover |= self.mask
        ownership.write(record.adding(offer))
        self.feed.end()
        self.enter(MigrationState.FAILOVER_GRANTED)
        self._exports.resume_writes()  # the offer holds the commands on these slots
        ownership.when_committed(committed)

    def _send_finish(self) -> None:
        assert self.offer is not None
        receipt = [self.offer.name, self.cluster.view.myself.shard_id] if self.offer.name else []
        self._ask([[*SYNCSLOTS, b"FINISH", self.name, *receipt]])

    def _target_owns_slots(self, reply: object) -> None:
        view = self.cluster.view
        epoch = reply if isinstance(reply, int) else 0
        self.node.config_epoch = max(self.node.config_epoch, epoch)
        view.current_epoch = max(view.current_epoch, epoch)
        self.succeed()

    # -- end

    def is_running(self) -> bool:
        return not self.is_over and not self._is_in_doubt

    def has_lost_slots(self) -> bool:
        """Whether the bus has reported another owner of the slots."""
        return not self.mask & mask_of(self.cluster.view.myself.ranges)

    def succeed(self) -> None:
        self._end(MigrationState.SUCCESS)
        if self.is_in_term():
            self.cluster.ownership.release(self.mask, self.node.head())

    def tick(self) -> None:
        """Notice a failover of either shard, and the end of a doubt."""
        record = self.cluster.world.stored_record()
        if self._is_in_doubt and not self.mask & record.slots(Kind.OFFER):
            is_taken = not self.mask & record.owned
            self._end(MigrationState.SUCCESS if is_taken else MigrationState.FAILED, b"" if is_taken else self.message)
        elif self.cluster.world.term() != self.term:
            self.fail(DEPOSED)
        elif self.node.has_failed or self.node.is_replica:
            self.fail(b"The target has failed or is no primary any more")

    def _flushed(self) -> None:
        self.fail(b"The database was flushed")

    def _broken(self, failure: Failure) -> None:
        failure.trap(NotConnected, NotSent)
        self.engine.begin_turn()
        self.fail(b"The connection to the target broke")

    def fail(self, message: bytes, state: MigrationState = MigrationState.FAILED) -> None:
        """End the export.  If the target may have taken the slots, its shard decides how (ownership/inquiries.py)."""
        if not self.is_running():
            return
        if self.is_granted:
            self._is_in_doubt = True
            self.enter(self.state, message)
            self.engine.log("warning", f"Slots wait until the shard of {self.node.id.decode()} says if it took them")
            self._disconnect(state)
            return
        self._end(state, message)
        if self.offer is not None and self.is_in_term():
            self.cluster.ownership.withdraw(self.offer)
        self._exports.resume_writes()

    def _end(self, state: MigrationState, message: bytes = b"") -> None:
        self.is_over = True
        self.enter(state, message)
        if not self._is_in_doubt:
            self._disconnect(state)

    def _disconnect(self, state: MigrationState) -> None:
        if self.offer is not None:
            self.cluster.ownership.in_handover &= ~self.mask
        self.feed.end()
        if self.sender is not None:
            self.sender.close()
        target = self.target
        if target is not None and self._kind == b"redis" and state != MigrationState.SUCCESS:
            self._cancel_import(target)
        elif target is not None:
            target.close()

    def _cancel_import(self, target: Target) -> None:
        """Cancel the task of a Redis, which would retry it.  The reply with its name may still be on its way."""

        def cancel(_: None) -> Deferred[Replies]:
            return target.ask([[b"CLUSTER", b"MIGRATION", b"CANCEL", b"ID", self.name]], ANSWER_S)

        def close(_: object) -> None:
            self.is_cancelling = False
            target.close()

        self.is_cancelling = True
        self._task_named.addCallback(cancel).addBoth(close)
