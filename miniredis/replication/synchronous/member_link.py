"""The replica's side of synchronous replication: which primaries it follows, what it acknowledges, and its reads.

In the handshake it states its *claim*, as a capability that other primaries ignore, and then its ID:

    REPLCONF capa sync:GROUP:PROMISED:PURPOSE     purpose: member (it keeps the group's data), new, or fetch
    REPLCONF member ID:NEW-ID:RETURNS             +OK, or +RELEASED if the primary's group replaces the replica's

NEW-ID is the one that it takes if the primary is of another group.  RETURNS is 1 for a member that looks for its
primary where it last was.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.log_buffer import after_log
from miniredis.replication.connection import LinkGuard
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.synchronous.diagnosis import LEAVE_ADVICE
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import (
    ID_PATTERN,
    RELEASED,
    host_in,
    is_address,
    join_address,
    own_address,
    parse_roster,
    split_address,
)
from miniredis.replication.synchronous.terms import Position, parse_reign

UNCONFIRMED_DATA: Final = b"MASTERDOWN Link with MASTER is down, and this replica has writes that may still be undone."
_CLAIM: Final = re.compile(rb"sync:([0-9a-f]{6}):([0-9]{1,16}):(member|new|fetch)\Z")
_IDENTITY: Final = re.compile(b"(%s):(%s):([01])\\Z" % (ID_PATTERN, ID_PATTERN))
#: In the errors of a primary: before the address of its successor; about an ID that is in use.
SUCCESSOR: Final = b"the primary of the group is "
TWIN: Final = b"a running server has the same member ID"
#: After so many such errors in a row the ID is that of a copied directory, not of our own broken connection.
TWIN_ERRORS: Final = 4


@dataclass(frozen=True)
class Claim:
    group: int
    promised: int
    #: Whether it keeps its data from a primary of another group.
    keeps_data: bool
    #: Whether it is a candidate that fetches the data of a witness.
    is_fetching: bool


def parse_claim(text: bytes) -> Claim | None:
    found = _CLAIM.match(text)
    return Claim(int(found[1], 16), int(found[2]), found[3] == b"member", found[3] == b"fetch") if found else None


@dataclass(frozen=True)
class Identity:
    member_id: bytes
    new_id: bytes
    is_returning: bool


def parse_identity(text: bytes) -> Identity | None:
    found = _IDENTITY.match(text)
    return Identity(found[1], found[2], found[3] == b"1") if found else None


class MemberLink(LinkGuard):
    """`redirect` makes this server follow another."""

    def __init__(
        self, link: PrimaryLink, ledger: Ledger, barrier: ReplyBarrier, redirect: Callable[[str, int], None]
    ) -> None:
        self._redirect = redirect
        self.link = link
        self.engine = link.engine
        self.history = link.history
        self.ledger = ledger
        self.barrier = barrier
        #: Our term as a candidate while the link fetches a witness's data; otherwise 0.
        self.fetches_for = 0
        #: Whether we have had the data of some primary since the start, and have not given it up.
        self.has_followed = link.is_up()
        #: Whether we were told to follow the present address, and have not yet had data from there.
        self.is_sent = False
        self._keeps_data = False
        self._new_id = b""
        self._twin_errors = 0
        #: The offset that must be committed before our data is read, and the count of changes up to there.  -1: all of
        #: our data is in doubt, until a primary has accepted it.
        self._needed = -1
        self._dirty = 0

    # -- the handshake

    def introduction(self, peer: bytes, local: bytes) -> tuple[bytes, bytes]:
        ledger, link = self.ledger, self.link
        roster = ledger.roster
        dialled = {join_address(link.host.encode(), link.port), join_address(host_in(peer), link.port)}
        # In a cluster, a node that has left the shard may well be the primary of another one by now.
        former = [] if self.engine.config.flag("cluster-enabled") else ledger.former
        # Sentinels may send us to a member that has lost its disk; that is no order to leave.
        self._keeps_data = roster is not None and (
            not ledger.is_leaving or bool(dialled & {*roster.addresses.values(), *former})
        )
        is_returning = roster is not None and ledger.me() in roster.members and not self.is_sent
        address = own_address(self.engine.config, local)
        if is_address(address):
            ledger.address = address
        self._new_id = ledger.draw_id()
        purpose = b"fetch" if self.fetches_for else b"member" if self._keeps_data else b"new"
        claim = b"sync:%06x:%d:%s" % (ledger.group, ledger.promised, purpose)
        return claim, b"%s:%s:%d" % (ledger.id or self._new_id, self._new_id, is_returning)

    def is_changing_shard(self) -> bool:
        """Whether we follow the primary of another shard, and still have the data and the group of our former one."""
        roster = self.ledger.roster
        if roster is None or not self.ledger.is_leaving or not self.engine.config.flag("cluster-enabled"):
            return False
        return join_address(self.link.host.encode(), self.link.port) not in roster.addresses.values()

    def refused(self, reply: bytes) -> None:
        self._twin_errors = self._twin_errors + 1 if TWIN in reply else 0
        if self._twin_errors >= TWIN_ERRORS:
            self.engine.log("warning", "Another server has our member ID: this one joins the group as a new member")
            self.ledger.id, self._twin_errors = self.ledger.draw_id(), 0
            self.ledger.save()
        self.follow_successor(reply.partition(SUCCESSOR)[2].partition(b" ")[0])

    def follow_successor(self, address: bytes) -> None:
        """Follow the group's new primary, unless an operator or the cluster has chosen where we look."""
        link = self.link
        if not is_address(address) or address == join_address(link.host.encode(), link.port):
            return
        if not self.is_sent and not self.fetches_for and not self.engine.config.flag("cluster-enabled"):
            self.engine.log("notice", f"The group has a new primary: following {address.decode()}")
            self._redirect(*split_address(address))

    def may_continue(self) -> bool:
        """A server that is no witness needs a full synchronisation, unless it has never been in a term."""
        return self.ledger.position() is not None or (not self.ledger.group and parse_reign(self.history.id) is None)

    def check_primary(self, replication_id: bytes, greeting: bytes, *, is_full: bool) -> str:
        if self.fetches_for:
            return ""
        ledger = self.ledger
        ledger.position()  # before the replication ID changes
        reign = parse_reign(replication_id)
        if reign is None or reign.group != ledger.group:
            if is_full and self._keeps_data and greeting != RELEASED:
                return f"it does not have the data of our min-sync-replicas group. {LEAVE_ADVICE}"
            ledger.join(reign.group if reign else 0, 0, self._new_id)
            if reign is not None and not is_full:
                ledger.reach(Position(0, 0))
        elif reign.term < ledger.promised:
            return "a later term has begun (min-sync-replicas)"
        ledger.is_leaving = ledger.is_unrivalled = False
        return "" if ledger.promise(reign.term if reign else 0) else "our state cannot be saved"

    def synchronised(self, *, is_full: bool) -> None:
        self.has_followed = True
        self.ledger.forget_loaded()
        if self.fetches_for:
            self._needed = -1
            return
        self.is_sent, self._twin_errors = False, 0
        reign = parse_reign(self.history.id)
        if is_full and reign is not None and self.history.offset() >= reign.start:
            self.ledger.reach(Position(reign.term, self.history.offset()))
        is_committed = not is_full and 0 <= self.ticket() <= self.barrier.committed
        self.barrier.reset()
        # A primary that has loaded its data from the append-only file begins at offset 0.
        self._needed = 0 if is_committed else max(self.history.offset(), 1)
        self._dirty = self.engine.effects.dirty
        self.barrier.refusal = b""

    # -- the stream

    def take_request(self, argument: bytes, offset: int) -> None:
        self._note_changes(offset)
        if argument.isdigit() and len(argument) < 20:
            if not self.fetches_for and int(argument) > self.barrier.committed:
                self.barrier.commit(int(argument))
        elif self.ledger.group and (roster := parse_roster(argument)) is not None:
            reign = parse_reign(self.history.id)
            # A roster from before the term may be a former group's, whose versions could outrank all of this one.
            if reign is None or offset >= reign.start:
                self.ledger.learn(roster)
        log = self.engine.replying.log_buffer
        if log is None or not self.ledger.group or not self.ledger.is_durable():
            self.link.acknowledge()
        elif self.ledger.mark():
            self.link.durable_offset()  # notes which part of the log has this offset
            after_log(log, self.link.acknowledge)

    def acknowledgeable(self, applied: int) -> int:
        ledger = self.ledger
        if not ledger.group:
            return applied
        if not ledger.mark():
            return -1
        # After a restart we trust our log, so it must have everything that any primary has counted.
        return self.link.durable_offset() if ledger.is_durable() else applied

    # -- reads

    def _note_changes(self, offset: int) -> None:
        if self.engine.effects.dirty != self._dirty and self._needed >= 0:
            self._dirty = self.engine.effects.dirty
            self._needed = offset

    def ticket(self) -> int:
        """The offset that must be committed before our present data is revealed."""
        if not self.ledger.group:
            return 0
        self._note_changes(self.history.offset())
        return self._needed if self._needed >= 0 else 1 << 62

    def refusal(self) -> bytes:
        """The error for reads that would wait in vain; empty if they may run."""
        is_hopeless = (self.fetches_for or not self.link.is_up()) and self.ticket() > self.barrier.committed
        return UNCONFIRMED_DATA if is_hopeless else b""

    def forget_commits(self) -> None:
        """Our role or term has changed."""
        self._needed = -1
        self.fetches_for = 0
