"""One attempt of a server to become the primary of a new term.

    SURVEY --a quorum of witnesses answers--> FENCE --a quorum has promised--> CATCH_UP --has the best data--> READY
       +--------------------------------------+-------------------------------+--> FAILED

The survey changes nothing, so an attempt without a chance does not disturb a working primary.  This is the view change
of Liskov and Cowling, "Viewstamped Replication Revisited" (2012), with quorums of different sizes for commits and for
takeovers as in Howard et al., "Flexible Paxos" (2016).
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import Final, Protocol

from miniredis.replication.interfaces import Network
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import address_of
from miniredis.replication.synchronous.peers import Peer, Testimony
from miniredis.replication.synchronous.terms import Position, next_term

#: The limit for the answers of one phase.
ANSWER_MS: Final = 1500
#: With a quorum, the other members get so long to answer: one of them may have more than a damaged disk has kept.
GRACE_MS: Final = 200
#: A server that prepares a snapshot for us sends an empty line every second.
SILENCE_MS: Final = 3000


class Phase(Enum):
    SURVEY = auto()
    FENCE = auto()
    CATCH_UP = auto()
    READY = auto()
    FAILED = auto()


class Candidate(Protocol):
    """The server that makes the attempt."""

    ledger: Ledger
    network: Network
    link: PrimaryLink

    def fence(self, term: int) -> bool:
        """Promise this term, and stop acknowledging to earlier ones; False if that cannot be saved."""

    def borrow(self, host: str, port: int) -> None:
        """Replicate from this server until the attempt ends."""


class Takeover:
    """`on_end` is called at READY and at FAILED.  `is_requested`: it may depose a working primary."""

    def __init__(self, candidate: Candidate, on_end: Callable[[], None], *, is_requested: bool) -> None:
        self.candidate = candidate
        self.ledger = candidate.ledger
        self.engine = self.ledger.engine
        self.on_end = on_end
        self.is_requested = is_requested
        self.phase = Phase.SURVEY
        self.term = 0
        self.problem = ""
        self._peers: dict[bytes, Peer] = {}
        self._source: Peer | None = None
        self._best: Testimony | None = None
        self._is_borrowing = False
        self._since_ms = candidate.link.now_ms()

    def advance(self) -> None:
        """Take the next step if it is possible; called after each answer, and ten times a second."""
        if self.term and self.ledger.promised != self.term and self.phase != Phase.FAILED:
            self._fail("another server has begun a later term")
        elif self.phase == Phase.SURVEY:
            self._survey()
        elif self.phase == Phase.FENCE:
            self._count_promises()
        elif self.phase == Phase.CATCH_UP:
            self._catch_up()

    def close(self) -> None:
        for peer in self._peers.values():
            peer.close()

    def _enter(self, phase: Phase) -> None:
        self.phase = phase
        self._since_ms = self.candidate.link.now_ms()

    def _fail(self, problem: str) -> None:
        self.problem = problem
        self._enter(Phase.FAILED)
        self.on_end()

    # -- answers

    def _testimonies(self) -> dict[bytes, Testimony]:
        found = {name: peer.testimony for name, peer in self._peers.items() if peer.testimony is not None}
        for testimony in found.values():
            if testimony.roster is not None:
                self.ledger.learn(testimony.roster)
        return found

    def _has_quorum(self, testimonies: dict[bytes, Testimony]) -> bool:
        """Whether the phase is over with a quorum of witnesses; if it is over without one, the attempt fails."""
        ledger = self.ledger
        witnesses = {name for name, each in testimonies.items() if each.position is not None}
        if ledger.position() is not None:
            witnesses.add(ledger.name)
        roster = ledger.roster
        assert roster is not None
        is_quorum = roster.is_quorum(witnesses) and len(roster.voters) > 0
        waited_ms = self.candidate.link.now_ms() - self._since_ms
        if any(peer.is_waiting for peer in self._peers.values()) and waited_ms < (GRACE_MS if is_quorum else ANSWER_MS):
            return False
        if not is_quorum:
            missing = b" ".join(sorted(roster.members - witnesses)).decode()
            self._fail(f"acknowledged writes may be only on servers that do not answer or have lost data: {missing}")
        return is_quorum

    def _survey(self) -> None:
        ledger = self.ledger
        testimonies = self._testimonies()
        if ledger.roster is None:
            self._fail("this server has not learnt the members of its group")
            return
        for name in sorted(ledger.roster.members - self._peers.keys() - {ledger.name}):
            self._peers[name] = Peer(self.engine, self.candidate.network, name, ledger.group, self.advance)
        for name, each in testimonies.items():
            if not self.is_requested and each.is_leading and not 0 < each.promised < ledger.promised:
                self._fail(f"{name.decode()} is the primary")
                return
        if not self._has_quorum(testimonies):
            return
        ledger.name = ledger.name or self._peers[min(testimonies)].our_name
        term = next_term(max([ledger.promised, *(each.promised for each in testimonies.values())]), self.engine.random)
        if not self.candidate.fence(term):
            self._fail("the state cannot be saved")
            return
        self.term = term
        self._enter(Phase.FENCE)
        for name, peer in list(self._peers.items()):
            if peer.testimony is None or (peer.is_foreign and peer.testimony.position is None):
                self._peers.pop(name).close()
            else:
                peer.fence(term)
        self._count_promises()

    def _count_promises(self) -> None:
        testimonies = self._testimonies()
        if any(each.promised > self.term for each in testimonies.values()):
            self._fail("another server has begun a later term")
            return
        if not self._has_quorum(testimonies):
            return
        nothing = Position(-1, 0)
        highest = self.ledger.position() or nothing
        # Among equals, prefer a server that can send its data as it is.
        for name in sorted(testimonies, key=lambda name: self._peers[name].is_foreign):
            position = testimonies[name].position or nothing
            if position > highest:
                highest, self._source, self._best = position, self._peers[name], testimonies[name]
        if self._source is None:
            self._succeed()
            return
        self.engine.log("notice", f"Fetching the newest writes from {self._source.name.decode()}")
        self._enter(Phase.CATCH_UP)
        if self._source.is_foreign:
            self._source.lend()
        self._catch_up()

    def _catch_up(self) -> None:
        source, best, link = self._source, self._best, self.candidate.link
        assert source is not None
        assert best is not None
        assert best.position is not None
        if self._is_borrowing and link.is_up() and self.ledger.history.offset() >= best.end:
            self.ledger.reach(best.position)
            self._succeed()
        elif source.testimony is None or link.silent_ms(self._since_ms) > SILENCE_MS:
            self._fail(f"{source.name.decode()} has not sent its data")
        elif self._is_borrowing and link.is_between_attempts():
            self._fail(f"{source.name.decode()} refuses to send its data")
        elif not self._is_borrowing and not source.is_waiting:
            self._is_borrowing = True
            self.candidate.borrow(*address_of(source.name))

    def _succeed(self) -> None:
        self._enter(Phase.READY)
        self.on_end()
