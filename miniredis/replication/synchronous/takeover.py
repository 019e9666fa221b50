"""One attempt of a server to become the primary of a new term.

    SURVEY --a quorum answers--> FENCE --a quorum has promised--> CATCH_UP --has the best data--> READY
       +-------------------------+-------------------------------+--> FAILED

The survey changes nothing, so an attempt without a chance does not disturb a working primary.  This is the view change
of Liskov and Cowling, "Viewstamped Replication Revisited" (2012), with quorums of different sizes for commits and for
takeovers as in Howard et al., "Flexible Paxos" (2016).  group.py says what a quorum is, and why.

A server that nobody has promoted, such as a former primary after its restart, does not count the members that are
*loyal* to another primary.  A primary that serves has N such replicas, so no quorum is left, however late it answers.
These are the pre-vote and the leader stickiness of Raft (Ongaro, 2014, sections 9.6 and 4.2.3).
"""

from collections.abc import Callable, Iterable
from enum import Enum, auto
from typing import Final, Protocol

from miniredis.replication.interfaces import Network
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.replica import Replica
from miniredis.replication.synchronous.diagnosis import FORCE_ADVICE, describe_missing, describe_newest, own_finding
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import split_address
from miniredis.replication.synchronous.peers import Peer, Testimony
from miniredis.replication.synchronous.survey import ANSWER_MS, Finding, Survey
from miniredis.replication.synchronous.terms import Position, next_term

#: With a quorum, the other members get so long to answer: one of them may have more than a damaged disk has kept.
GRACE_MS: Final = 200
#: A server that prepares a snapshot for us sends an empty line every second.
SILENCE_MS: Final = 3000

type Answers = dict[bytes, tuple[Peer, Testimony]]


class Phase(Enum):
    SURVEY = auto()
    FENCE = auto()
    CATCH_UP = auto()
    READY = auto()
    FAILED = auto()


class Motive(Enum):
    OWN = auto()  # we have the role of a primary without a term, and leave a working primary alone
    REQUESTED = auto()  # a replica is to be promoted
    FORCED = auto()  # SYNCGROUP FORCE


class Verdict(Enum):
    """What the servers that have answered allow."""

    QUORUM = auto()
    NEW_GROUP = auto()  # no quorum, but an operator has given up the others
    NO_MAJORITY = auto()
    NO_WITNESSES = auto()


class Candidate(Protocol):
    """The server that makes the attempt."""

    ledger: Ledger
    network: Network
    link: PrimaryLink

    def further_addresses(self) -> Iterable[bytes]:
        """Where members may be, beside their addresses in the roster."""

    def fence(self, term: int) -> bool:
        """Promise this term, and stop acknowledging to earlier ones; False if that cannot be saved."""

    def borrow(self, host: str, port: int) -> None:
        """Replicate from this server until the attempt ends."""


class Takeover:
    """`on_end` is called at READY and at FAILED.

    A replica that finds enough witnesses but no majority is READY without a term.  It takes the role of a primary, so
    that the missing members can be sent to it, and serves nobody until a further attempt succeeds.
    """

    def __init__(self, candidate: Candidate, on_end: Callable[[], None], motive: Motive) -> None:
        self.candidate = candidate
        self.ledger = candidate.ledger
        self.engine = self.ledger.engine
        self.on_end = on_end
        self.motive = motive
        self.phase = Phase.SURVEY
        self.verdict = Verdict.NO_WITNESSES
        self.term = 0
        self.problem = ""
        #: Whether a running member has our ID.
        self.is_copy = False
        #: What the last answers said about the members.
        self.findings: dict[bytes, Finding] = {}
        #: For a new group: the servers of the old one that may give up their data.
        self.released: list[bytes] = []
        self._survey = Survey(self.ledger, candidate.network, self.advance)
        self._source: Peer | None = None
        self._best = Position(-1, 0)
        self._end = 0
        self._held: list[Replica] = []
        self._since_ms = candidate.link.now_ms()

    def advance(self) -> None:
        """Take the next step if it is possible; called after each answer, and ten times a second."""
        if self.term and self.ledger.promised != self.term and self.phase != Phase.FAILED:
            self._fail("another server has begun a later term.")
        elif self.phase == Phase.SURVEY:
            self._ask()
        elif self.phase == Phase.FENCE:
            self._count_promises()
        elif self.phase == Phase.CATCH_UP:
            self._catch_up()

    def close(self) -> None:
        self._survey.close()
        for replica in self._held:
            if not replica.session.closed:
                replica.session.close_after_output()

    def _enter(self, phase: Phase) -> None:
        self.phase = phase
        self._since_ms = self.candidate.link.now_ms()

    def _fail(self, problem: str) -> None:
        self.problem = problem
        self._enter(Phase.FAILED)
        self.on_end()

    # -- answers

    def _answers(self) -> Answers:
        ledger = self.ledger
        for peer in self._survey.peers.values():
            if peer.testimony is not None:
                ledger.address = ledger.address or peer.our_address
                if peer.testimony.roster is not None:
                    ledger.learn(peer.testimony.roster)
        answers = self._survey.answers()
        ledger.forgotten -= answers.keys()
        return answers

    def _witnesses(self, answers: Answers) -> dict[bytes, Position]:
        """The servers that have all that they ever acknowledged, with their positions."""
        ledger = self.ledger
        # Nothing shows whether somebody has cut an intact log short, so it is trusted only if no member is left out.
        trusts_logs = ledger.roster is not None and ledger.roster.members <= {ledger.me(), *answers}
        positions = {
            name: each.held if each.is_intact and trusts_logs else each.position for name, (_, each) in answers.items()
        }
        positions[ledger.me()] = ledger.held() if ledger.is_intact and trusts_logs else ledger.position()
        return {name: position for name, position in positions.items() if position is not None}

    def _judge(self, answers: Answers) -> Verdict:
        ledger = self.ledger
        roster = ledger.roster
        if roster is None:
            return Verdict.NEW_GROUP if self.motive == Motive.FORCED else Verdict.NO_WITNESSES
        present, witnesses = {ledger.me(), *answers}, self._witnesses(answers).keys()
        has_witnesses = roster.meets_every_commit(witnesses)
        if has_witnesses and roster.can_go_on(present):
            return Verdict.QUORUM
        given_up = set(ledger.forgotten)
        if len(roster.members - {ledger.me()}) == 2 and ledger.me() not in roster.voters:
            # We may be one of a pair, back without its disk.  Until we vote, the other cannot commit our term.
            given_up.update(each for each in roster.members if roster.addresses[each] == ledger.address)
        if self.motive == Motive.FORCED or (roster.members & witnesses and roster.members - witnesses <= given_up):
            return Verdict.NEW_GROUP
        if not has_witnesses:
            return Verdict.NO_WITNESSES
        return Verdict.QUORUM if roster.is_majority(present) else Verdict.NO_MAJORITY

    def _may_proceed(self, answers: Answers) -> bool:
        """Whether the phase is over with success; if it is over without, the attempt ends."""
        self.verdict = verdict = self._judge(answers)
        waited_ms = self.candidate.link.now_ms() - self._since_ms
        if self._survey.is_waiting() and waited_ms < (GRACE_MS if verdict == Verdict.QUORUM else ANSWER_MS):
            return False
        if self.phase == Phase.SURVEY or verdict in (Verdict.NO_MAJORITY, Verdict.NO_WITNESSES):
            self.findings = self._survey.findings()
        if verdict == Verdict.NO_MAJORITY and self.phase == Phase.SURVEY and self.motive == Motive.REQUESTED:
            self._succeed()
        elif verdict in (Verdict.NO_MAJORITY, Verdict.NO_WITNESSES):
            self._fail(self._explain())
        else:
            return True
        return False

    def _explain(self) -> str:
        if self.ledger.roster is None:
            return f"this server has not learnt the members of its group. {FORCE_ADVICE}"
        findings = {**self.findings, self.ledger.me(): own_finding(self.ledger)}
        if self.verdict == Verdict.NO_MAJORITY:
            return f"the group may have gone on without this server. {describe_missing(self.findings)} {FORCE_ADVICE}"
        missing, newest = describe_missing(findings), describe_newest(findings)
        return f"acknowledged writes may be only on missing members. {missing} {newest} {FORCE_ADVICE}"

    def _ask(self) -> None:
        ledger, survey = self.ledger, self._survey
        answers = self._answers()
        survey.ask(self.candidate.further_addresses())
        original = self._ask_original(answers)
        if original is not None and (said := original.testimony) is not None and said.member_id == ledger.id:
            self.is_copy = said.is_leading or bool(said.is_attached)
            if self.is_copy:
                self._fail(f"its folder is a copy of that of {original.address.decode()}, which is running.")
                return
        for peer, each in answers.values():
            if self.motive == Motive.OWN and each.is_leading and not 0 < each.promised < ledger.promised:
                self.verdict, self.findings = Verdict.NO_WITNESSES, survey.findings()
                self._fail(f"{peer.address.decode()} is the primary. Let this server follow it.")
                return
        if not self._may_proceed(answers):
            return
        if original is not None and original.is_waiting and self.candidate.link.now_ms() - self._since_ms < ANSWER_MS:
            return
        may_be_copy = original is not None and original.is_busy()
        if self.motive == Motive.OWN and (loyal := self._loyal(answers, may_be_copy=may_be_copy)):
            free = {name: each for name, each in answers.items() if name not in loyal}
            if self._judge(free) != self.verdict:
                self.verdict = Verdict.NO_WITNESSES
                addresses = b" ".join(answers[name][0].address for name in loyal).decode()
                self._fail(f"the group has another primary, according to {addresses}. Let this server follow it.")
                return
        term = next_term(max([ledger.promised, *(each.promised for _, each in answers.values())]), self.engine.random)
        if not self.candidate.fence(term):
            self._fail("the state cannot be saved.")
            return
        self.term = term
        # rare: a takeover fences the other members
        self._enter(Phase.FENCE)
        asked = [peer for peer, each in answers.values() if not peer.is_foreign or each.position is not None]
        for peer in survey.peers.values():
            if peer in asked:
                peer.fence(term)
            else:
                peer.close()
                peer.testimony, peer.is_waiting = None, False
        self._count_promises()

    def _ask_original(self, answers: Answers) -> Peer | None:
        """If members still follow a primary, ask at our own address in the roster: we may be a copy of that server."""
        ledger = self.ledger
        address = ledger.roster.addresses.get(ledger.id) if ledger.roster is not None else None
        if address is None or self.engine.role.is_replica or not any(each.is_attached for _, each in answers.values()):
            return None
        self._survey.ask([address])
        return self._survey.peers[address]

    def _loyal(self, answers: Answers, *, may_be_copy: bool) -> list[bytes]:
        """The members that serve, or follow another primary than us which may be serving."""
        ledger = self.ledger
        stuck = {each.promised for _, each in answers.values() if each.is_leading and not each.is_attached}
        # A replica may not have noticed yet that its connection to our last process is dead.
        if ledger.roster is not None and ledger.roster.author == ledger.id and not may_be_copy:
            stuck.add(ledger.roster.version[0])
        return [name for name, (_, each) in answers.items() if each.is_attached and each.promised not in stuck]

    def _count_promises(self) -> None:
        ledger, answers = self.ledger, self._answers()
        if any(each.promised > self.term for _, each in answers.values()):
            self._fail("another server has begun a later term.")
            return
        if not self._may_proceed(answers):
            return
        positions = self._witnesses(answers)
        if self.verdict == Verdict.NEW_GROUP:
            held = {ledger.me(): ledger.held(), **{name: each.held for name, (_, each) in answers.items()}}
            positions = {name: position for name, position in held.items() if position is not None}
            absent = ledger.roster.members if ledger.roster and self.motive == Motive.FORCED else ledger.forgotten
            self.released = sorted({*answers, *absent})
        self._best = positions.get(ledger.me(), self._best)
        # Among equals, prefer a server that can send its data as it is.
        for name, (peer, testimony) in sorted(answers.items(), key=lambda each: each[1][0].is_foreign):
            if name in positions and positions[name] > self._best:
                self._best, self._source, self._end = positions[name], peer, testimony.end
        if self._source is None:
            self._succeed()
            return
        self.engine.log("notice", f"Fetching the newest writes from {self._source.address.decode()}")
        self._enter(Phase.CATCH_UP)
        self.candidate.borrow(*split_address(self._source.address))

    def hold(self, replica: Replica, offset: int) -> bool:
        """Whether this PSYNC is that of our source, and is to be answered with a stream that stays empty.

        A foreign replica sends its data only while it is connected to its primary, which we are since the fence.  As a
        primary it would send them too, but would accept writes that are lost afterwards.
        """
        source = self._source
        if self.phase != Phase.CATCH_UP or source is None or not source.is_foreign:
            return False
        if (replica.announced_port, offset) != (split_address(source.address)[1], self._end):
            return False
        self._held.append(replica)
        self.candidate.link.connect()
        return True

    def _catch_up(self) -> None:
        source, link = self._source, self.candidate.link
        assert source is not None
        if link.is_up() and self.ledger.history.offset() >= self._end:
            self.ledger.reach(self._best)
            self._succeed()
        elif source.testimony is None or link.silent_ms(self._since_ms) > SILENCE_MS:
            self._fail(f"{source.address.decode()} has not sent its data.")
        elif link.is_between_attempts() and (not source.is_foreign or link.now_ms() - self._since_ms > SILENCE_MS):
            self._fail(f"{source.address.decode()} refuses to send its data.")

    def _succeed(self) -> None:
        self._enter(Phase.READY)
        self.on_end()
