"""Synchronous replication of one server: its standing in the group, and why no acknowledged write is lost.

With `min-sync-replicas N`, an offset is *committed* when the primary and N more voters have it, and output waits for
the commit of everything that it may reveal (commits.py, dispatch/clients/reply_barrier.py).  Sentinels, the cluster and
operators only choose who tries to become the primary; the servers themselves decide whether that is safe.

1. *Quorum.*  A commit involves N + 1 members.  A candidate needs all but N of the members as witnesses, so at least one
   of them took part in any given commit (takeover.py).  Members change in steps that keep this true (members.py).
2. *Fencing.*  A witness first promises the new term, on disk, and then tells its position.  From then on it follows no
   primary of an earlier term; if it is that primary, it stops committing.  So the old primary can commit nothing that
   the testimonies do not cover, and it cannot answer a read either, which needs a commit of its own.
3. *The best data.*  The candidate fetches the data of the witness with the highest position (terms.py).  In the term of
   a commit, a higher offset includes it.  A later term began with such a takeover and so includes it by induction.
4. *Lost data.*  A server that has restarted without proof that its data is whole, has just joined, or has deleted its
   data for a full synchronisation is no witness (ledger.py).  It counts among the N that may be missing, until it has
   the data of a primary whose term is not below its promise, from a snapshot that is not older than its request
   (full_sync.py).  A full synchronisation beside the old data changes nothing until it is complete.
5. *Restarted primaries.*  No server keeps a term over a restart.  A primary serves neither clients nor replicas until
   it has taken over again, which also brings back what it has lost.
6. *Lost disks.*  A replica without its state file has forgotten its promise, so a primary accepts it only after the
   other members have confirmed the term.  A primary without the file takes itself for the founder of a new group; the
   first member that connects tells it better, and no member accepts another group from that address.
7. *Manual failovers.*  REPLICAOF NO ONE, SENTINEL FAILOVER and CLUSTER FAILOVER are takeovers.  FAILOVER passes the
   next term to a replica that has the whole stream; no takeover can lie between the two terms.
8. *Reads on replicas* wait until the primary has announced the commit of what they saw.  They may be old.

Servers that do not take part (Redis, Valkey) count for commits and as witnesses, but keep no promise: they are fenced
by REPLICAOF, which anybody can undo.  If one of them becomes the primary, replication is asynchronous.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol

from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.gates import GATE_BUSY, GATE_SYNC
from miniredis.replication.interfaces import Network, Storage
from miniredis.replication.primary import Primary
from miniredis.replication.primary_link import PrimaryLink
from miniredis.replication.replica import Replica
from miniredis.replication.synchronous.commits import Commits
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.member_link import MemberLink, parse_claim
from miniredis.replication.synchronous.members import Roster, is_name, name_of, own_name
from miniredis.replication.synchronous.peers import Testimony
from miniredis.replication.synchronous.takeover import Phase, Takeover
from miniredis.replication.synchronous.terms import Position, Reign, new_group, next_term, parse_reign
from miniredis.resp.errors import ReplyError, error

NOT_CONFIRMED: Final = b"MASTERDOWN This server is not confirmed as the primary of its min-sync-replicas group."
#: A primary that was fenced gives the candidate so long before it tries to take over again.
PATIENCE_MS: Final = 3000
#: The longest pause between two attempts; the pause is random, so that candidates do not collide again.
RETRY_MS: Final = 600
#: A prepared promotion is given up if nobody has asked for it for this long.
INTEREST_MS: Final = 1000
#: A replica without its state file counts as present for this long after its PSYNC.
APPLICANT_MS: Final = 5000
#: The ticket of output that can never be confirmed.
NEVER: Final = 1 << 62


class Roles(Protocol):
    """The changes of role that replication.py offers."""

    primary: Primary
    primary_link: PrimaryLink

    def promote(self) -> None: ...

    def borrow(self, host: str, port: int) -> None: ...

    def give_back(self) -> None: ...

    def durable_offset(self) -> int: ...


class Group:
    """This server's part in its group, while min-sync-replicas is on."""

    def __init__(self, roles: Roles, network: Network, storage: Storage) -> None:
        self.roles = roles
        self.network = network
        self.primary = roles.primary
        self.link = roles.primary_link
        self.engine = engine = self.primary.engine
        self.history = self.primary.history
        self.ledger = Ledger(engine, self.history, storage)
        self.barrier = ReplyBarrier(
            self._ticket, self._ask_replicas, lambda call: engine.time.call_later(0, call), engine.stats.count_error
        )
        self.barrier.now_ms = self.primary.now_ms()
        self.member_link = MemberLink(self.link, self.ledger, self.barrier)
        #: Set while we are the confirmed primary.
        self.commits: Commits | None = None
        self.takeover: Takeover | None = None
        #: Why the last attempt to take over has failed.
        self.problem = ""
        self._next_attempt_ms = 0
        #: Until when a promotion is wanted, and who waits for it; without anybody it is only prepared.
        self._wanted_until_ms = 0
        self._on_promotion: list[Callable[[str], None]] = []
        self._handed_term = 0
        #: The term of the candidate that has our testimony, and may fetch our data.
        self._testified_to = 0
        #: Replicas without their state file: name -> (the offset at their first PSYNC, the time of their last).
        self._applicants: dict[bytes, tuple[int, int]] = {}

    def start(self, former_group: int = 0, former_term: int = 0) -> None:
        """Begin after the ledger is loaded.  A primary without a group founds one, or renews the former one."""
        engine = self.engine
        engine.admission.rules[GATE_SYNC] = engine.replying.reply_barrier = self.barrier
        engine.admission.gates |= GATE_SYNC
        self.history.open_backlog()
        self.link.guard = self.member_link
        if self.ledger.group:
            self.ledger.mark()
        elif not engine.role.is_replica:
            self._found(former_group, former_term)
        self._choose_refusal()

    def stop(self) -> None:
        """The server stops: nothing more is committed."""
        self._cancel("the server stops")
        self._step_down()
        self.ledger.close()

    def leave(self) -> None:
        """Forget the group."""
        self._cancel("this server has left its group")
        self._step_down()
        self.ledger.join(0, 0)
        self.ledger.save()

    def tick(self) -> None:
        now_ms = self.primary.now_ms()
        if self.engine.admission.gates & GATE_BUSY:
            return
        self.barrier.expire(now_ms, self.engine.config.int("sync-replication-timeout"))
        if self.commits is not None:
            self.commits.tick()
            if self.commits.is_over:
                self._step_down()
        elif self.takeover is not None:
            if self.takeover.phase == Phase.READY and now_ms > self._wanted_until_ms:
                self._cancel("nobody has asked for it any more")
            else:
                self.takeover.advance()
        elif self.engine.role.is_replica and now_ms > self._wanted_until_ms:
            self._end_promotion(self.problem)
        elif now_ms >= self._next_attempt_ms and not any(map(self.is_fetching, self.primary.replicas)):
            self._attempt()
        self._choose_refusal()

    def _ticket(self, has_used_data: bool) -> int:
        """The ticket while we do not lead; `Commits.ticket` takes its place for a term."""
        return self.member_link.ticket() if self.engine.role.is_replica else NEVER

    def _ask_replicas(self) -> None:
        if self.commits is not None:
            self.commits.ask()

    def _choose_refusal(self) -> None:
        if self.commits is not None:
            return
        is_replica = self.engine.role.is_replica
        self.barrier.refusal = self.member_link.refusal() if is_replica else NOT_CONFIRMED
        # Sentinels take MASTERDOWN for a sign of life, and must replace a primary that cannot take over.
        is_stuck = not is_replica and self.problem
        self.barrier.ping_refusal = b"NOQUORUM Not confirmed as primary: " + self.problem.encode() if is_stuck else b""

    # -- being the primary

    def _found(self, group: int, above_term: int) -> None:
        """Begin a group with our data; it is saved when the first replicas have joined."""
        random = self.engine.random
        self.ledger.join(group or new_group(random), next_term(above_term, random))
        self._lead()

    def _lead(self) -> None:
        """Begin the term that we have promised."""
        ledger, history = self.ledger, self.history
        self._step_down()
        if parse_reign(history.id) is not None or history.offset() != history.second_until:
            history.part()
        history.id = Reign(ledger.group, ledger.promised, history.offset()).replication_id()
        ledger.reach(Position(ledger.promised, history.offset()))
        self.problem = ""
        self.barrier.ping_refusal = b""
        self._applicants = {}
        self.commits = Commits(self.primary, ledger, self.barrier, ledger.promised, self.roles.durable_offset)
        self.barrier.ticket = self.commits.ticket
        self.commits.begin()
        self.engine.log("notice", f"This server is the primary of term {ledger.promised} (min-sync-replicas)")

    def _step_down(self) -> None:
        commits, self.commits = self.commits, None
        if commits is not None:
            commits.is_over = True
            self._next_attempt_ms = self.primary.now_ms() + PATIENCE_MS
        self.barrier.ticket = self._ticket
        self.barrier.reset()
        self.member_link.forget_commits()
        self.primary.cut_all()
        self._choose_refusal()

    def restart_history(self) -> None:
        """Make all replicas synchronise fully, because the data has changed outside of the stream."""
        if self.commits is not None:
            self.ledger.promised += 1
            self._lead()
            self.history.forget_second()

    # -- changes of role

    def before_role_change(self) -> None:
        self.ledger.position()  # the replication ID is about to change

    def following(self) -> None:
        """We were told to follow a primary."""
        if self.ledger.roster is None and self.commits is not None:
            self.ledger.join(0, 0)  # nobody has joined the group that we founded
        self._cancel("this server was told to follow another")
        self._step_down()

    def promoted(self) -> None:
        """Our role has become that of a primary; we lead only with a term."""
        takeover, ledger = self.takeover, self.ledger
        term = takeover.term if takeover is not None and takeover.phase == Phase.READY else self._handed_term
        self._handed_term = 0
        if takeover is not None:
            self.takeover = None
            takeover.close()
        if not ledger.group:
            self._found(0, 0)
        elif term == ledger.promised:
            self._lead()
        else:
            self._step_down()
        self._end_promotion("")

    def accept_handover(self, offset: int) -> None:
        """Take the next term from our primary, whose stream ends at this offset (FAILOVER).  Raises `ReplyError`."""
        ledger = self.ledger
        if not ledger.group:
            return
        position = ledger.position()
        if ledger.roster is None or position is None or position < Position(ledger.promised, offset):
            raise error(b"PSYNC FAILOVER refused: this replica may lack acknowledged writes.")
        self._cancel("the primary hands over")
        if not ledger.promise(ledger.promised + 1):
            raise error(b"PSYNC FAILOVER refused: the state cannot be saved.")
        self._handed_term = ledger.promised

    def prepare_promotion(self) -> bool:
        """Whether this replica may be promoted now; if not, begin or continue to prepare that."""
        if not self.ledger.group:
            return self.member_link.has_followed
        self._wanted_until_ms = max(self._wanted_until_ms, self.primary.now_ms() + INTEREST_MS)
        if self.takeover is None and self.primary.now_ms() >= self._next_attempt_ms:
            self._attempt()
        elif self.takeover is not None:
            self.takeover.advance()
        return self.takeover is not None and self.takeover.phase == Phase.READY

    def request_promotion(self, done: Callable[[str], None]) -> None:
        """Take over and become the primary; `done` gets the reason if that fails.  The server must be in a group."""
        self._on_promotion.append(done)
        self._wanted_until_ms = self.primary.now_ms() + self.engine.config.int("sync-replication-timeout")
        self._next_attempt_ms = 0
        if self.takeover is not None and self.takeover.phase == Phase.READY:
            self.roles.promote()

    def _end_promotion(self, problem: str) -> None:
        self._wanted_until_ms = 0
        waiting, self._on_promotion = self._on_promotion, []
        for done in waiting:
            done(problem)

    # -- taking over

    def _attempt(self) -> None:
        is_requested = self.engine.role.is_replica
        self.takeover = Takeover(
            self, lambda: self._attempt_ended(is_requested=is_requested), is_requested=is_requested
        )
        self.takeover.advance()

    def _attempt_ended(self, *, is_requested: bool) -> None:
        takeover = self.takeover
        assert takeover is not None
        if takeover.phase == Phase.FAILED:
            if takeover.problem != self.problem:
                self.engine.log("warning", f"This server cannot become the primary: {takeover.problem}")
            self.problem = takeover.problem
            self._drop_takeover()
            if is_requested and self.primary.now_ms() > self._wanted_until_ms:
                self._end_promotion(self.problem)
        elif not self.engine.role.is_replica:
            self.promoted()
        elif self._on_promotion or not is_requested:
            self.roles.promote()

    def _drop_takeover(self) -> None:
        takeover, self.takeover = self.takeover, None
        if takeover is not None:
            takeover.close()
            self.member_link.fetches_for = 0
            self.roles.give_back()
            pause_ms = self.engine.random.randrange(RETRY_MS)
            self._next_attempt_ms = max(self._next_attempt_ms, self.primary.now_ms() + pause_ms)
            self._choose_refusal()

    def _cancel(self, why: str) -> None:
        self._drop_takeover()
        self._end_promotion(why)

    def fence(self, term: int) -> bool:
        is_saved = self.ledger.promise(term)
        if self.engine.role.is_replica and self.link.host:
            self.link.retry("")
        self._step_down()
        return is_saved

    def borrow(self, host: str, port: int) -> None:
        self.member_link.fetches_for = self.ledger.promised
        self.roles.borrow(host, port)
        self._choose_refusal()

    def stream_advanced(self) -> None:
        """The link to our primary has come up or has applied data."""
        if self.takeover is not None and self.takeover.phase == Phase.CATCH_UP:
            self.takeover.advance()

    # -- requests of other members

    def testify(self, group: int, term: int) -> Testimony:
        """Answer REPLCONF fence.  Raises `ReplyError`."""
        ledger = self.ledger
        if group != ledger.group or self.engine.admission.gates & GATE_BUSY:
            raise error(b"This server is busy or belongs to another group.")
        if term > ledger.promised:
            self.engine.log("notice", f"Fenced for term {term}: no earlier primary gets acknowledgements any more")
            if not self.fence(term):
                raise error(b"The state cannot be saved.")
            self._testified_to = term
            self._next_attempt_ms = self.primary.now_ms() + PATIENCE_MS
            if self.takeover is not None:
                self._cancel("another server takes over")
        elif term and not ledger.save():
            raise error(b"The state cannot be saved.")
        incoming = self.link.incoming
        position = None if incoming is not None and incoming.has_begun else ledger.position()
        return Testimony(ledger.promised, position, self.history.offset(), self.commits is not None, ledger.roster)

    def is_fetching(self, replica: Replica) -> bool:
        """Whether this is the candidate that has fenced us, and now fetches our data."""
        claim = parse_claim(replica.claim)
        return (
            claim is not None and claim.is_fetching and 0 < claim.promised == self._testified_to == self.ledger.promised
        )

    def admit(self, replica: Replica, replication_id: bytes) -> None:
        """Check a PSYNC or SYNC.  Raises `ReplyError` if our data must not replace the replica's."""
        if self.is_fetching(replica) or replica.wants_snapshot_only:
            return
        ledger = self.ledger
        name = name_of(replica.host(), replica.announced_port)
        claim = parse_claim(replica.claim)
        if claim is not None and claim.is_fetching:
            raise _later(b"this server has not testified in that term")
        if self.engine.role.is_replica:
            # We may lag behind what a member has acknowledged to the primary.
            if ledger.group and (self.takeover is not None or ledger.roster is None or name in ledger.roster.members):
                raise _later(b"members of the group follow only its primary")
            return
        if self.commits is None:
            raise _later(b"this server is not confirmed as the primary")
        reign = parse_reign(replication_id)
        group, term = (claim.group, claim.promised) if claim else (reign.group, reign.term) if reign else (0, 0)
        if group == ledger.group and term > ledger.promised:
            self.engine.log("warning", f"Replica {replica.name()} knows of a later term: this server may be deposed")
            if ledger.roster is None:
                self._found(group, term)
            else:
                self.fence(term)
            raise _later(b"this server is not confirmed as the primary")
        if ledger.roster is None and group not in (0, ledger.group) and (claim is None or claim.knows_us):
            self._recover(replica, name, group, term)
            raise _later(b"this server has lost its data")
        if claim is not None and group != ledger.group and not self._may_readmit(name, self.commits):
            raise _later(b"the other members must first confirm this primary")

    def _recover(self, replica: Replica, name: bytes, group: int, term: int) -> None:
        """We are no founder: a replica shows that we were a member of its group, and have lost our state file."""
        if not replica.claim or not is_name(name):
            # It cannot name the members.  Sentinels must replace us.
            self.barrier.ping_refusal = b"NOQUORUM Not confirmed as primary: a replica has data that this server lacks"
            return
        self.engine.log("warning", f"Replica {replica.name()} shows that this server has lost its data")
        ledger = self.ledger
        ledger.join(group, term)
        ledger.name = own_name(self.engine.config, replica.session.connection.local)
        ledger.learn(Roster((0, 0), 0, frozenset([name]), frozenset()))
        self._step_down()
        self._next_attempt_ms = 0

    def _may_readmit(self, name: bytes, commits: Commits) -> bool:
        """Whether a server without the group's state may synchronise: as a member it may have promised a later term."""
        roster = self.ledger.roster
        if roster is None or name not in roster.members:
            return True
        now_ms = self.primary.now_ms()
        self._applicants = {each: seen for each, seen in self._applicants.items() if now_ms - seen[1] <= APPLICANT_MS}
        offset, _ = self._applicants.get(name, (self.history.offset(), 0))
        self._applicants[name] = offset, now_ms
        is_everybody_here = roster.members <= {self.ledger.name, *self._applicants, *commits.names_beyond(offset)}
        if self.barrier.committed <= offset and not is_everybody_here:
            return False
        del self._applicants[name]
        return True

    def fields(self) -> list[tuple[str, object]]:
        """The fields of INFO replication."""
        ledger = self.ledger
        roster = ledger.roster
        if self.commits is not None:
            state = "primary" if roster is not None else "founding"
        elif self.takeover is not None or not self.engine.role.is_replica:
            state = "candidate"
        else:
            state = "replica" if ledger.group else "none"
        return [
            ("min_sync_replicas", max(self.engine.config.int("min-sync-replicas"), roster.needed if roster else 0)),
            ("sync_state", state),
            ("sync_term", ledger.promised),
            ("sync_witness", int(ledger.position() is not None)),
            ("sync_members", b",".join(sorted(roster.members)) if roster else b""),
            ("sync_voters", b",".join(sorted(roster.voters)) if roster else b""),
            ("sync_committed_offset", self.barrier.committed),
            ("sync_waiting_clients", len(self.barrier.held)),
            ("sync_unconfirmed_replies", self.barrier.unconfirmed_replies),
        ]


def _later(why: bytes) -> ReplyError:
    """NOMASTERLINK makes every kind of replica keep its data and try again."""
    return ReplyError(b"NOMASTERLINK Can't SYNC now: " + why + b" (min-sync-replicas)")
