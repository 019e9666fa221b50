"""Decides which replicas may synchronise with this server, and learns from their requests."""

from collections.abc import Iterable
from typing import Final, Protocol

from miniredis.replication.primary import Primary
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.replica import Replica
from miniredis.replication.synchronous.commits import SILENCE_MS, Commits, address_of
from miniredis.replication.synchronous.diagnosis import LEAVE_ADVICE
from miniredis.replication.synchronous.ledger import MAX_REMEMBERED, Ledger
from miniredis.replication.synchronous.member_link import SUCCESSOR, TWIN, parse_claim, parse_identity
from miniredis.replication.synchronous.members import is_address, join_address, own_address
from miniredis.replication.synchronous.terms import parse_reign
from miniredis.resp.errors import ReplyError

#: A server that was refused counts as present for this long after its PSYNC.
APPLICANT_MS: Final = 5000
NOT_CONFIRMED: Final = b"this server is not confirmed as the primary"


class Host(Protocol):
    """The server that is asked."""

    ledger: Ledger
    primary: Primary
    link: PrimaryLink
    commits: Commits | None

    def is_candidate(self) -> bool: ...

    def give_way(self, term: int) -> None:
        """Stop leading, because a replica has promised this later term."""

    def recover(self, group: int, term: int) -> None:
        """Stop founding a group: this one has the data that we have lost."""


class Admission:
    def __init__(self, host: Host) -> None:
        self._host = host
        self._ledger = host.ledger
        self._primary = host.primary
        self._engine = host.primary.engine
        #: The term of the candidate that has our testimony, and may fetch our data.
        self.testified_to = 0
        #: Addresses, with the time of their last PSYNC: of servers of our group; of those that keep another's data.
        self._contacts: dict[bytes, int] = {}
        self._strangers: dict[bytes, int] = {}
        #: Members without an ID and a state file: address -> (the offset at their first PSYNC, the time of their last).
        self._applicants: dict[bytes, tuple[int, int]] = {}

    def begin_term(self) -> None:
        self._applicants, self._strangers = {}, {}

    def contacts(self) -> list[bytes]:
        """The addresses from which servers of our group have just asked; the roster may have older ones."""
        return self._recent(self._contacts.items())

    def strangers(self) -> list[bytes]:
        """The addresses of replicas that were just refused because they keep the data of another group."""
        return self._recent(self._strangers.items())

    def _recent(self, seen: Iterable[tuple[bytes, int]]) -> list[bytes]:
        now_ms = self._primary.now_ms()
        return sorted(address for address, seen_ms in seen if now_ms - seen_ms <= APPLICANT_MS)

    def _note(self, table: dict[bytes, int], address: bytes) -> None:
        if is_address(address):
            table.pop(address, None)
            table[address] = self._primary.now_ms()
            if len(table) > MAX_REMEMBERED:
                del table[next(iter(table))]

    def is_released(self, replica: Replica) -> bool:
        """Whether it was a member of the group that ours replaces."""
        identity, released = parse_identity(replica.identity), self._ledger.released
        return address_of(replica) in released or (identity is not None and identity.member_id in released)

    def is_fetching(self, replica: Replica) -> bool:
        """Whether this is the candidate that has fenced us, and now fetches our data."""
        claim = parse_claim(replica.claim)
        return (
            claim is not None and claim.is_fetching and 0 < claim.promised == self.testified_to == self._ledger.promised
        )

    def admit(self, replica: Replica, replication_id: bytes) -> None:
        """Check a PSYNC or SYNC.  Raises `ReplyError` if our data must not replace the replica's."""
        if self.is_fetching(replica) or replica.wants_snapshot_only:
            return
        ledger, commits = self._ledger, self._host.commits
        claim, identity, reign = (
            parse_claim(replica.claim),
            parse_identity(replica.identity),
            parse_reign(replication_id),
        )
        if claim is not None and claim.is_fetching:
            raise _later(b"this server has not testified in that term")
        group, term = (claim.group, claim.promised) if claim else (reign.group, reign.term) if reign else (0, 0)
        is_ours = group == ledger.group
        if identity is not None:
            replica.member_id = identity.member_id if is_ours else identity.new_id
        self._refuse_twin(replica)
        if is_ours and claim is not None:
            self._note(self._contacts, address_of(replica))
        if self._engine.role.is_replica:
            self._admit_to_replica(replica, is_returning=is_ours and identity is not None and identity.is_returning)
            return
        if commits is None:
            raise _later(NOT_CONFIRMED)
        if is_ours and term > ledger.promised:
            self._engine.log("warning", f"Replica {replica.name()} knows of a later term: this server may be deposed")
            self._host.give_way(term)
            raise _later(NOT_CONFIRMED)
        if group and not is_ours and not self.is_released(replica):
            if claim is not None and claim.keeps_data:
                self._refuse_stranger(replica, group, term)
            elif claim is None and ledger.roster is None:
                self._note(self._strangers, address_of(replica))  # it cannot name the members
                raise _later(b"this server has lost its data")
        if claim is not None and not is_ours and not self._may_readmit(address_of(replica), commits):
            raise _later(b"the other members must first confirm this primary")

    def _refuse_twin(self, replica: Replica) -> None:
        now_ms, member_id = self._primary.now_ms(), replica.member_id
        if member_id == self._ledger.id != b"" or any(
            each.member_id == member_id != b""
            and address_of(each) != address_of(replica)
            and now_ms - each.heard_ms <= SILENCE_MS
            for each in self._primary.replicas
        ):
            raise _later(TWIN)

    def _admit_to_replica(self, replica: Replica, *, is_returning: bool) -> None:
        """Refuse members: we may lag behind what they have acknowledged to the primary."""
        ledger, link = self._ledger, self._host.link
        roster = ledger.roster
        if not ledger.group:
            return
        if roster is None or self._host.is_candidate():
            raise _later(b"members of the group follow only its primary")
        if is_returning or roster.identify(replica.member_id, address_of(replica)) in roster.members:
            if link.is_up() and not self._engine.config.flag("cluster-enabled"):
                raise _later(SUCCESSOR + join_address(link.host.encode(), link.port))
            raise _later(b"members of the group follow only its primary")

    def _refuse_stranger(self, replica: Replica, group: int, term: int) -> None:
        """If we are founding a group with nothing to lose, we were probably its primary and have lost our state."""
        ledger, engine, address = self._ledger, self._engine, address_of(replica)
        if group == ledger.left_group:
            raise _later(b"it has left the replica's group. " + LEAVE_ADVICE.encode())
        has_own_data = engine.keyspace.total_keys() > 0 and ledger.loaded_group != group
        if ledger.roster is None and not ledger.released and not has_own_data and is_address(address):
            engine.log("warning", f"Replica {replica.name()} shows that this server has lost its data")
            self._host.recover(group, term)
            ledger.address = own_address(engine.config, replica.session.connection.local)
            self._contacts = {address: self._primary.now_ms()}
            raise _later(b"this server has lost its data")
        if replica.identity:  # any other decides by our answer, and may have been told to continue
            self._note(self._strangers, address)
            raise _later(b"it does not have the data of the replica's group. " + LEAVE_ADVICE.encode())

    def _may_readmit(self, address: bytes, commits: Commits) -> bool:
        """Whether a server without the group's state may synchronise.

        At the address of a member without an ID it counts as that member, which may have promised a later term.
        """
        ledger, now_ms = self._ledger, self._primary.now_ms()
        roster = ledger.roster
        if roster is None or address not in roster.members:
            return True
        self._applicants = {each: seen for each, seen in self._applicants.items() if now_ms - seen[1] <= APPLICANT_MS}
        offset, _ = self._applicants.get(address, (self._primary.history.offset(), 0))
        self._applicants[address] = offset, now_ms
        is_everybody_here = roster.members <= {ledger.me(), *self._applicants, *commits.names_beyond(offset)}
        if commits.barrier.committed <= offset and not is_everybody_here:
            return False
        del self._applicants[address]
        return True


def _later(why: bytes) -> ReplyError:
    """NOMASTERLINK makes every kind of replica keep its data and try again."""
    return ReplyError(b"NOMASTERLINK Can't SYNC now: " + why + b" (min-sync-replicas)")
