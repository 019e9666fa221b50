"""The replica's side of synchronous replication: which primaries it follows, what it acknowledges, and its reads.

In the handshake it states its *claim*, as a capability that other primaries ignore:

    REPLCONF capa sync:GROUP:PROMISED:PURPOSE     purpose: member (it knows the primary as one), new, or fetch
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.log_buffer import after_log
from miniredis.replication.connection import LinkGuard
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import host_in, is_name, name_of, own_name, parse_roster
from miniredis.replication.synchronous.terms import Position, parse_reign

UNCONFIRMED_DATA: Final = b"MASTERDOWN Link with MASTER is down, and this replica has writes that may still be undone."
_CLAIM: Final = re.compile(rb"sync:([0-9a-f]{6}):([0-9]{1,16}):(member|new|fetch)\Z")


@dataclass(frozen=True)
class Claim:
    group: int
    promised: int
    #: Whether the server that it connects to is or was in its roster.
    knows_us: bool
    #: Whether it is a candidate that fetches the data of a witness.
    is_fetching: bool


def parse_claim(text: bytes) -> Claim | None:
    found = _CLAIM.match(text)
    return Claim(int(found[1], 16), int(found[2]), found[3] == b"member", found[3] == b"fetch") if found else None


class MemberLink(LinkGuard):
    def __init__(self, link: PrimaryLink, ledger: Ledger, barrier: ReplyBarrier) -> None:
        self.link = link
        self.engine = link.engine
        self.history = link.history
        self.ledger = ledger
        self.barrier = barrier
        #: Our term as a candidate while the link fetches a witness's data; otherwise 0.
        self.fetches_for = 0
        #: Whether we have had the data of some primary since the start.
        self.has_followed = link.is_up()
        self._knows_primary = False
        #: The offset that must be committed before our data is read, and the count of changes up to there.  -1: all of
        #: our data is in doubt, until a primary has accepted it.
        self._needed = -1
        self._dirty = 0

    # -- the handshake

    def capability(self, peer: bytes, local: bytes) -> bytes:
        ledger, link = self.ledger, self.link
        names = {name_of(link.host.encode(), link.port), name_of(host_in(peer), link.port)}
        # In a cluster, a node that has left the shard may well be the primary of another one by now.
        former = [] if self.engine.config.flag("cluster-enabled") else ledger.former
        self._knows_primary = ledger.roster is not None and bool(names & {*ledger.roster.members, *former})
        name = own_name(self.engine.config, local)
        if is_name(name):
            ledger.name = name
        purpose = b"fetch" if self.fetches_for else b"member" if self._knows_primary else b"new"
        return b"sync:%06x:%d:%s" % (ledger.group, ledger.promised, purpose)

    def may_continue(self) -> bool:
        """A server that is no witness needs a full synchronisation, unless it has never been in a term."""
        return self.ledger.position() is not None or (not self.ledger.group and parse_reign(self.history.id) is None)

    def check_primary(self, replication_id: bytes, *, is_full: bool) -> str:
        if self.fetches_for:
            return ""
        ledger = self.ledger
        ledger.position()  # before the replication ID changes
        reign = parse_reign(replication_id)
        if reign is None or reign.group != ledger.group:
            if is_full and self._knows_primary:
                return "it does not have the data of our min-sync-replicas group"
            ledger.join(reign.group if reign else 0, 0)
            if reign is not None and not is_full:
                ledger.reach(Position(0, 0))
        elif reign.term < ledger.promised:
            return "a later term has begun (min-sync-replicas)"
        return "" if ledger.promise(reign.term if reign else 0) else "our state cannot be saved"

    def synchronised(self, *, is_full: bool) -> None:
        self.has_followed = True
        if self.fetches_for:
            self._needed = -1
            return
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
