"""Finds an owner for slots that no shard claims, because one has forgotten them (rule 9 of ownership.py).

A node that sees such slots takes a *census*: it asks all nodes which slots they hold, and which they take for its own.
Slots that an operator has removed by DELSLOTS or FORGET are no orphans.
"""

from collections.abc import Iterable
from dataclasses import astuple, dataclass
from functools import partial
from typing import Final

from miniredis.cluster.migration.node_login import ask_once
from miniredis.cluster.ownership.inquiries import is_refused, keeps_no_record
from miniredis.cluster.ownership.ownership import Ownership
from miniredis.cluster.ownership.record import Kind, format_mask, parse_mask
from miniredis.cluster.protocol.node import FAIL, NOADDR, PFAIL, ClusterNode
from miniredis.cluster.protocol.ranges import mask_of, ranges_of
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.errors import error

CENSUS_OPTION: Final = b"slot-census"
#: The name of the note that keeps the slots which we have stopped claiming over a restart.
VACATED_NOTE: Final = b"vacated"
#: The time before a census, in which an owner can claim its slots.  It doubles after each census without a result.
FIRST_PAUSE_MS: Final = 700
LONGEST_PAUSE_MS: Final = 10_000
UNREACHABLE: Final = PFAIL | FAIL | NOADDR
CENSUS_FAILING: Final = ProblemKind(
    "cluster_census_failing",
    "Let this node reach the port for clients of that node.",
    grace_ms=10_000,
    expiry_ms=30_000,
)


@dataclass(frozen=True)
class Report:
    """A node's answer in a census."""

    #: Slots that its shard owns, whether it claims them or not.
    held: int
    importing: int
    given: int
    #: Slots that it last knew with the shard of the asking node; and those that this node has left without a successor.
    yours: int
    deserted: int

    def encode(self) -> bytes:
        return ",".join(map(format_mask, astuple(self))).encode()


def parse_report(reply: object) -> Report | None:
    try:
        return Report(*map(parse_mask, reply.decode().split(",")[:5])) if isinstance(reply, bytes) else None
    except ValueError, TypeError:
        return None


def _mask(slots: Iterable[int]) -> int:
    return mask_of(ranges_of(set(slots)))


class Orphans:
    def __init__(self, ownership: Ownership) -> None:
        self.ownership = ownership
        self.world = ownership.world
        self.view = ownership.view
        self._suspects = 0
        #: The result of the last census.  Two must agree, since a slot may move between two answers of one.
        self._found = 0
        self._since_ms = 0
        self._pause_ms = FIRST_PAUSE_MS
        self._is_asking = False
        ownership.engine.role.node_options[CENSUS_OPTION] = self._answer

    def _answer(self, session: Session, node_id: bytes) -> object:
        node = self.view.find(node_id)
        if node is None:
            raise error(b"Unknown node")
        if self.view.myself.is_primary and self.world.has_slot_record():
            self.ownership.current()  # only a leading primary knows the shard's last record
        if not self.world.has_begun:
            raise error(b"The data is not loaded yet")
        return self._report_for(node).encode()

    def _report_for(self, node: ClusterNode) -> Report:
        view, record = self.view, self.world.record
        yours = sum(mask_of(each.ranges) for each in view.primaries() if each.shard_id == node.shard_id)
        yours |= _mask(slot for slot, last in view.vacated.items() if last.shard_id == node.shard_id)
        deserted = _mask(slot for slot, last in view.vacated.items() if last is node)
        held = record.owned | mask_of(view.myself.ranges) | _mask(self.world.importing)
        return Report(held, record.slots(Kind.IMPORTING), record.given, yours, deserted)

    def tick(self) -> None:
        suspects, now_ms = self._find_suspects(), self.world.now_ms()
        if suspects & ~self._suspects:
            self._found, self._since_ms, self._pause_ms = 0, now_ms, FIRST_PAUSE_MS
        self._suspects = suspects
        if not suspects:
            self.world.engine.problems.retain(CENSUS_FAILING)
        if suspects and not self._is_asking and now_ms >= self._since_ms + self._pause_ms:
            self._take_census()

    def _find_suspects(self) -> int:
        """The slots that no running node claims, as far as we know."""
        view, myself = self.view, self.view.myself
        if not self.ownership.is_leading():
            head = myself.head()
            return mask_of(head.ranges) if head.flags & UNREACHABLE and not head.heard_ms else 0
        slots = _mask([*view.unclaimed, *view.vacated]) | self._note_vacated()
        for node in view.nodes.values():
            may_be_forgotten = node.flags & UNREACHABLE and not node.heard_ms
            if may_be_forgotten or (node.shard_id == myself.shard_id and node.has_failed and myself.slots):
                slots |= mask_of(node.ranges)
        return slots & ~self.world.record.owned

    def _note_vacated(self) -> int:
        """Update and return the slots that we have stopped claiming, and that nobody has claimed since."""
        view, noted = self.view, self.world.notes.texts.get(VACATED_NOTE, b"")
        slots = parse_mask(noted.decode()) | _mask(slot for slot, last in view.vacated.items() if last is view.myself)
        for node in view.primaries() if slots else ():
            slots &= ~mask_of(node.ranges)
        if (text := format_mask(slots).encode()) != noted:
            self.world.put_note(VACATED_NOTE, text)
        return slots

    def _take_census(self) -> None:
        world, suspects, term = self.world, self._suspects, self.world.term()
        nodes = [node for node in self.view.peers() if not node.flags & UNREACHABLE and not node.is_in_handshake]
        replies: dict[ClusterNode, object] = {}

        def answered(node: ClusterNode, reply: object) -> None:
            replies[node] = reply
            if len(replies) == len(nodes):
                self._is_asking, self._since_ms = False, world.now_ms()
                self._conclude(suspects & self._find_suspects() if world.term() == term else 0, replies)

        # rare: a node takes a census
        self._is_asking = bool(nodes)
        for node in nodes:
            self.ownership.participant.ping(node)
            ask_once(world.engine, node, [b"REPLCONF", CENSUS_OPTION, self.view.myself.id], partial(answered, node))

    def _conclude(self, suspects: int, replies: dict[ClusterNode, object]) -> None:
        ownership, is_primary = self.ownership, self.view.myself.is_primary
        found = suspects and suspects & (self._ours(replies) if is_primary else self._deserted(replies))
        slots, self._found = found & self._found, found
        self._pause_ms = FIRST_PAUSE_MS if found else min(2 * self._pause_ms, LONGEST_PAUSE_MS)
        if not slots or (not is_primary and ownership.participant.take_over(is_deserted=True)):
            return
        self.world.log(
            "warning",
            f"Slots {format_mask(slots)} belong to this shard, but this node's state is older than that. "
            "It serves them now; their latest keys may be missing.",
        )
        if is_primary:
            ownership.adopt(slots)

    def _deserted(self, replies: dict[ClusterNode, object]) -> int:
        """The slots that this replica has had as a primary, unless a running node has newer data of them."""
        deserted = held = 0
        for report in filter(None, map(parse_report, replies.values())):
            deserted, held = deserted | report.deserted, held | report.held
        return deserted & ~held

    def _ours(self, replies: dict[ClusterNode, object]) -> int:
        """The slots that some node knows as ours, and to which no other shard has a better right."""
        myself = self.view.myself
        ours, others = self._report_for(myself).yours | self._note_vacated(), 0
        heard = {myself.shard_id}
        for node, reply in replies.items():
            report = parse_report(reply)
            if report is not None:
                ours |= report.yours
            if node.is_replica:
                continue
            if report is not None:
                others |= report.held | self._left_to(node, report)
            elif keeps_no_record(reply) or is_refused(reply):
                others |= self._report_for(node).yours & self.world.record.given
            else:
                cause = "Slots stay without an owner, because this primary does not tell which slots it holds"
                self.world.engine.problems.enter(CENSUS_FAILING, node.id.decode(), cause)
                return 0
            heard.add(node.shard_id)
        # A silent shard may have acknowledged writes to the slots.
        for node in self.view.peers():
            if node.shard_id not in heard and (self.world.is_synchronous() or (node.slots and node.heard_ms)):
                return 0
        return ours & ~others

    def _left_to(self, node: ClusterNode, theirs: Report) -> int:
        """The slots that we know as that node's.  If it knows them as ours, the target of their move gets them."""
        ours = self._report_for(node)
        won, tied = 0, theirs.yours
        for our_right, their_right in ((ours.importing, theirs.importing), (theirs.given, ours.given)):
            won |= tied & our_right & ~their_right
            tied &= ~(our_right ^ their_right)
        return ours.yours & ~won & ~(tied if self.view.myself.id < node.id else 0)
