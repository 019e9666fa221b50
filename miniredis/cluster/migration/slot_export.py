"""The source's side of a slot migration."""

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred, succeed
from twisted.python.failure import Failure

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import DEPOSED, SYNCSLOTS, Migration, MigrationState
from miniredis.cluster.migration.moving import Replies, Target, TargetLinks, with_cause
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.cluster.migration.slot_stream import SlotStream
from miniredis.cluster.migration.target_format import QUESTIONS, format_of, kind_of, modules_of
from miniredis.cluster.ownership.inquiries import is_refused, keeps_no_record, record_question
from miniredis.cluster.ownership.record import Kind, Transfer, parse_record
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import Ranges, mask_of
from miniredis.dispatch.older_peers import REFUSAL, names_older_release
from miniredis.resp.errors import ReplyError

NO_LINKS: Final = b"this server cannot connect to others"


class Delivery:
    """Sends the keys of an export in the protocol of its target (slot_senders.py)."""

    def begin(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        """The export has ended."""
        raise NotImplementedError


class Exports:
    """The functions of `Migrations` that an export calls."""

    def sender_for(self, export: Export, link: Target) -> Delivery:
        """Send to a miniredis or a Valkey; it has accepted ESTABLISH on this connection."""
        raise NotImplementedError

    def resume_writes(self) -> None:
        """Resume paused writes, unless another export still needs the pause."""
        raise NotImplementedError


class Export(Migration):
    """The source's side of a migration: it connects, and hands the slots over when its `sender` has sent them."""

    operation = b"EXPORT"

    def __init__(self, cluster: LocalNode, name: bytes, target: ClusterNode, ranges: Ranges, exports: Exports) -> None:
        Migration.__init__(self, cluster, name, cluster.view.myself.id, target.id, ranges)
        self.node = target
        self.engine = cluster.engine
        self.stream = SlotStream(self.engine, sorted(self.slots), self.fail)
        self._sent_libraries: set[bytes] = set()
        self.sender: Delivery | None = None
        self._exports = exports
        self.target: Target | None = None
        self.kind = b""  # the target's kind of server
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
        links.connect(node.ip, port, ANSWER_S).addCallbacks(self._request_version, self.broken)

    def _request_version(self, target: Target) -> None:
        """Ask for the target's version first: a Redis closes the connection after an unknown subcommand."""
        if self.is_over:
            target.close()
            return
        self.target = target
        asked = target.ask([*self.cluster.login.commands(self.node), record_question([]), *QUESTIONS], ANSWER_S)
        asked.addCallbacks(self._choose_protocol, self.broken)

    def _choose_protocol(self, replies: Replies) -> None:
        """Continue in the protocol of the target."""
        self.engine.begin_turn()
        if self.is_over or self.target is None:
            return
        record, *replies = replies[-len(QUESTIONS) - 1 :]
        if isinstance(replies[0], bytes) and names_older_release(replies[0]):
            self.fail(REFUSAL.encode())
            return
        self.kind, _ = kind_of(replies[0])
        if self.kind in (b"redis", b"valkey"):
            self.stream.receiver.version = format_of(replies)
        elif isinstance(record, bytes):
            self._shard_id = parse_record(record).shard_id
        elif isinstance(record, ReplyError) and not keeps_no_record(record) and not is_refused(record):
            self.fail(b"The target refused: " + record.message)
            return
        elif isinstance(record, ReplyError) and is_refused(record):
            cause = record.message.decode(errors="replace")
            self.engine.log("warning", f"Slots move without a receipt of the target; check masterauth: {cause}")
        if self.kind == b"redis":
            self.stream.receiver.modules = modules_of(replies[1])
        if self.sender is not None:
            # The target has requested the slots itself.
            self.sender.begin()
            return
        bounds = [b"%d" % slot for each in self.ranges for slot in each]
        if self.kind == b"redis":
            # A Redis accepts slots only if it requests them itself.
            asked = self.target.ask([[b"CLUSTER", b"MIGRATION", b"IMPORT", *bounds]], ANSWER_S)
            self._task_named = asked.addCallbacks(self._will_fetch, self.broken)
            return
        words = [b"ESTABLISH", b"SOURCE", self.source_id, b"NAME", self.name, b"SLOTSRANGE", *bounds]
        libraries = self.new_libraries() if self.kind == b"valkey" else []
        self.target.ask([*libraries, [*SYNCSLOTS, *words]], ANSWER_S).addCallbacks(self._established, self.broken)

    def _established(self, replies: Replies) -> None:
        if not self.is_accepted(replies[-1:]):
            return
        assert self.target is not None
        self.warn_of_libraries(replies[:-1])
        self.sender = self._exports.sender_for(self, self.target)
        self.sender.begin()

    def is_accepted(self, replies: Replies) -> bool:
        """Whether the export goes on after these replies of the target."""
        self.engine.begin_turn()
        self.acknowledged()
        for reply in replies:
            if isinstance(reply, ReplyError):
                self.fail(b"The target refused: " + reply.message)
        return self.is_running()

    def new_libraries(self) -> list[list[bytes]]:
        """Commands for the libraries of functions that the target has not got from us yet."""
        functions = self.engine.scripting.functions
        sent, self._sent_libraries = self._sent_libraries, set(functions.dump_libraries() if functions else ())
        return [[b"FUNCTION", b"LOAD", b"REPLACE", code] for code in sorted(self._sent_libraries - sent)]

    def warn_of_libraries(self, replies: Replies) -> None:
        """Slots also move to a node without Lua, or with another library that has a function of the same name."""
        for reply in replies:
            if isinstance(reply, ReplyError):
                reason = reply.message.decode(errors="replace")
                self.engine.log("warning", f"The target of a slot migration refused a library of functions: {reason}")

    def buffered_bytes(self) -> int:
        """Includes the last request, which may still be unsent."""
        return self.stream.buffered_bytes() + (self.target.asked_bytes if self.target is not None else 0)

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
        if self.sender is not None and self.stream.receiver.modules is not None:
            self.sender.begin()
        elif not self.is_over:
            self.begin()

    def pause(self) -> None:
        """Pause writes; clients that are already waiting continue when the migration ends."""
        # rare: a move pauses writes
        self.cluster.world.pause_writes(self.longest_pause_ms(), is_migration=True)
        self.enter(MigrationState.FAILOVER_PAUSED)

    def longest_pause_ms(self) -> int:
        return self.engine.config.int("cluster-slot-migration-write-pause-timeout")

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
        # rare: a source offers its slots
        ownership.in_handover |= self.mask
        ownership.write(record.adding(offer))
        self.stream.end()
        self.enter(MigrationState.FAILOVER_GRANTED)
        self._exports.resume_writes()  # the offer holds the commands on these slots
        ownership.when_committed(committed)

    def send_finish(self) -> None:
        assert self.offer is not None and self.target is not None
        receipt = [self.offer.name, self.cluster.view.myself.shard_id] if self.offer.name else []
        asked = self.target.ask([[*SYNCSLOTS, b"FINISH", self.name, *receipt]], ANSWER_S)
        asked.addCallbacks(self._finished, self.broken)

    def _finished(self, replies: Replies) -> None:
        if not self.is_accepted(replies):
            return
        [reply] = replies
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

    def broken(self, failure: Failure) -> None:
        self.engine.begin_turn()
        self.fail(with_cause(b"The connection to the target broke", failure))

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
        self.stream.end()
        if self.sender is not None:
            self.sender.close()
        target = self.target
        if target is not None and self.kind == b"redis" and state != MigrationState.SUCCESS:
            self._cancel_import(target)
        elif target is not None:
            target.close()

    def _cancel_import(self, target: Target) -> None:
        """Cancel the task of a Redis, which would retry it.  The reply with its name may still be on its way."""

        def cancel(_: None) -> Deferred[Replies]:
            return target.ask([[b"CLUSTER", b"MIGRATION", b"CANCEL", b"ID", self.name]], ANSWER_S)

        def close(result: object) -> None:
            if isinstance(result, Failure) or (isinstance(result, list) and isinstance(result[0], ReplyError)):
                cause = result.getErrorMessage() if isinstance(result, Failure) else result[0].message.decode("latin-1")
                remedy = "send it CLUSTER MIGRATION CANCEL ALL"
                self.engine.log("warning", f"The target may try its import again ({cause}): {remedy}")
            self.is_cancelling = False
            target.close()

        self.is_cancelling = True
        self._task_named.addCallback(cancel).addBoth(close)
