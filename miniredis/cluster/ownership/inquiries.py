"""Asks other primaries for their records, to decide offers, receipts and disputes (rules 4 and 5 of ownership.py).

The question is an option of REPLCONF: the user of replication may send that, and other servers refuse it harmlessly.
"""

from dataclasses import replace
from typing import Final

from miniredis.cluster.host import RECORD_NOTE
from miniredis.cluster.migration.node_login import ask_once
from miniredis.cluster.ownership.ownership import Ownership
from miniredis.cluster.ownership.record import Kind, SlotRecord, Transfer, format_mask, parse_record
from miniredis.cluster.protocol.node import FAIL, NOADDR, PFAIL, ClusterNode
from miniredis.cluster.protocol.ranges import mask_of, ranges_of
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.errors import ReplyError

RECORD_OPTION: Final = b"slot-record"
RETRY_MS: Final = 300
#: The time that a node without a record must run after its answer before we rely on its claims.
GRACE_MS: Final = 1000
UNANSWERED: Final = ProblemKind(
    "cluster_inquiry_failing",
    "Open the way to that node's port, and set masterauth and masteruser to a user that may send REPLCONF.",
    grace_ms=10_000,
)


def record_question(offers: list[Transfer]) -> list[bytes]:
    """Asks for the record, and cancels the imports of these offers."""
    return [b"REPLCONF", RECORD_OPTION, SlotRecord(transfers=tuple(offers)).encode()]


def keeps_no_record(reply: object) -> bool:
    return isinstance(reply, ReplyError) and reply.message.startswith((b"ERR Unrecognized", b"ERR unknown command"))


def is_refused(reply: object) -> bool:
    return isinstance(reply, ReplyError) and reply.code() in (b"NOAUTH", b"NOPERM")


class Inquiries:
    def __init__(self, ownership: Ownership) -> None:
        self.ownership = ownership
        self.world = ownership.world
        self.view = ownership.view
        self._asking: set[ClusterNode] = set()
        self._next_ms: dict[ClusterNode, int] = {}
        #: For nodes without a record: when they first answered about an offer or about disputed slots.
        self._answered_ms: dict[tuple[ClusterNode, int], int] = {}

    def answer(self) -> bytes:
        """Our record, without slots that we do not claim: two shards must not both yield.  Raises an error reply."""
        self.ownership.write(self.ownership.current())
        record, claimed = self.world.record, mask_of(self.view.myself.ranges)
        return replace(record, shard_id=self.ownership.shard_id(), owned=record.owned & claimed).encode()

    def tick(self) -> None:
        nodes = self._nodes_to_ask()
        self._next_ms = {node: self._next_ms.get(node, 0) for node in nodes}
        self._answered_ms = {key: at_ms for key, at_ms in self._answered_ms.items() if key[0] in nodes}
        self.world.engine.problems.retain(UNANSWERED, [node.id.decode() for node in nodes])
        for node in nodes:
            if node not in self._asking and self.world.now_ms() >= self._next_ms[node]:
                self._ask(node)

    def _nodes_to_ask(self) -> list[ClusterNode]:
        ownership, world, primary = self.ownership, self.world, self.view.myself.primary
        if primary is not None:
            return [primary] if self._has_inherited_record() else []
        if not ownership.is_leading():
            return []
        for each in world.record.transfers:
            if self._is_gone(each):
                ownership.write(ownership.current().without(each))
        partners = [world.partner(each) for each in self._open()]
        return [node for node in dict.fromkeys([*partners, *ownership.disputed()]) if node is not None]

    def _has_inherited_record(self) -> bool:
        """Whether this replica has a record that its present primary has not written."""
        world = self.world
        return world.is_in_step() and world.stored_record().history not in (b"", world.history())

    def _open(self) -> list[Transfer]:
        transfers = self.world.record.of_kind(Kind.OFFER, Kind.RECEIPT)
        return [each for each in transfers if not each.slots & self.ownership.in_handover]

    def _is_gone(self, transfer: Transfer) -> bool:
        """Whether all nodes of the other shard were forgotten or have joined other shards.

        After a takeover, an operator may have named a second primary of our own shard.  That ends with the rivalry.
        """
        view = self.view
        if transfer.shard_id != view.myself.shard_id and any(n.shard_id == transfer.shard_id for n in view.peers()):
            return False
        node = view.find(transfer.node_id)
        return view.is_blacklisted(transfer.node_id) if node is None else node.is_replica or node is view.myself

    def _ask(self, node: ClusterNode) -> None:
        ownership, world = self.ownership, self.world
        transfers = [each for each in self._open() if world.partner(each) is node]
        record, term, disputed = world.record, world.term(), ownership.disputed().get(node, 0)

        def decide(reply: object) -> None:
            if world.term() != term or self.view.find(node.id) is not node:
                return
            if node is self.view.myself.primary and keeps_no_record(reply) and self._has_inherited_record():
                world.put_note(RECORD_NOTE, b"")
            for each in transfers:
                if ownership.is_leading() and each in self._open():
                    self._decide_transfer(each, node, reply)
            if ownership.is_leading() and world.record == record:
                self._decide_dispute(disputed & ownership.disputed().get(node, 0), node, reply)

        def answered(reply: object) -> None:
            self._asking.discard(node)
            self._next_ms[node] = world.now_ms() + RETRY_MS
            self._note_answer(node, reply)
            decide(reply)

        self._asking.add(node)
        ask_once(world.engine, node, record_question([each for each in transfers if each.kind == Kind.OFFER]), answered)

    def _note_answer(self, node: ClusterNode, reply: object) -> None:
        problems = self.world.engine.problems
        is_silent = node.flags & (PFAIL | FAIL | NOADDR) or node.link_failure  # cluster_link_failing has the remedy
        if isinstance(reply, bytes) or keeps_no_record(reply) or is_silent:
            problems.remove(UNANSWERED, node.id.decode())
            return
        reason = reply.code().decode(errors="replace") if isinstance(reply, ReplyError) else "no answer"
        problems.enter(UNANSWERED, node.id.decode(), f"It does not tell which slots its shard owns: {reason}")

    def _decide_transfer(self, transfer: Transfer, node: ClusterNode, reply: object) -> None:
        ownership = self.ownership
        if isinstance(reply, bytes):
            theirs = parse_record(reply)
            if theirs.shard_id != transfer.shard_id:
                return
            if transfer.kind == Kind.RECEIPT:
                if theirs.find(Kind.OFFER, transfer.name) is None:
                    ownership.write(ownership.current().without(transfer))
            elif theirs.find(Kind.RECEIPT, transfer.name) is not None or theirs.owned & transfer.slots:
                has_arrived = theirs.find(Kind.RECEIPT, transfer.name) is not None or not theirs.epochs
                ownership.release(transfer.slots, node, kept=0 if has_arrived else ~theirs.moved)
            else:
                ownership.withdraw(transfer)
        elif keeps_no_record(reply) or (is_refused(reply) and not transfer.name):
            if transfer.kind == Kind.RECEIPT:
                ownership.write(ownership.current().without(transfer))
            elif transfer.slots & mask_of(node.ranges):
                ownership.release(transfer.slots, node)
            elif self._has_fresh_claims(node, transfer.slots):
                ownership.withdraw(transfer)

    def _decide_dispute(self, slots: int, node: ClusterNode, reply: object) -> None:
        ownership, ours = self.ownership, self.world.record
        if not slots or (ownership.is_predecessor(node) and not slots & ours.leaving()):
            return
        copied = 0
        if isinstance(reply, bytes) and (theirs := parse_record(reply)).shard_id:
            is_ours = theirs.shard_id == ours.shard_id
            owned = theirs.owned & ~(0 if is_ours else ours.newer_than(theirs) & ~ours.leaving(theirs.shard_id))
            lost = slots & owned & (~theirs.leaving() | ours.leaving(theirs.shard_id))
            kept = slots & ~lost & (~owned | theirs.leaving(ours.shard_id))
            # Our predecessor has sent these keys, and we have missed their deletion.
            copied = lost if is_ours else theirs.moved & theirs.owned_by(self.world.promotion_epoch)
        elif (keeps_no_record(reply) or is_refused(reply)) and self._has_fresh_claims(node, slots):
            kept = slots & mask_of(ranges_of(self.view.unclaimed))
            lost = slots & ~kept
        else:
            return

        def reclaim(is_committed: bool) -> None:
            if is_committed and self.world.record == ours:
                self.world.log("notice", f"Slots {format_mask(kept)} are ours: {node.id.decode()} had old news")
                ownership.claim(kept)

        if lost:
            self.world.log("notice", f"Slots {format_mask(lost)} belong to {node.id.decode()} now")
            ownership.release(lost, node, kept=~copied)
        elif kept:
            ownership.when_committed(reclaim)

    def _has_fresh_claims(self, node: ClusterNode, slots: int) -> bool:
        """Whether the node has sent a frame well after its first answer, so after all that waited in its sockets."""
        answered_ms = self._answered_ms.setdefault((node, slots), self.world.now_ms())
        self.ownership.participant.ping(node)
        return node.heard_ms > answered_ms + GRACE_MS
