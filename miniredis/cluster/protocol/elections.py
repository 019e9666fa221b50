"""Failover: a replica requests votes; a primary votes at most once in an epoch.

A replica whose primary has failed:

      waiting --(delay by rank has passed)--> requesting --(majority of primaries voted)--> primary
         ^                                       |
         +--------(no majority in time)----------+

A vote is saved to disk before it is sent, and so is the epoch of a replica's election: after a crash no node can vote
or be a candidate twice in an epoch.  With min-sync-replicas the winner also needs a takeover within its shard, which
replication/synchronous/group.py explains.

Replicas rank by their offsets, as in Redis.  But an offset from before a failover counts another history, so nodes
exchange their positions (positions.py).  A replica is *outdated* if another node has the same origin, a different
replication ID and a higher config epoch.  Less proves nothing: the ID also changes at a restart, the epoch when slots
are imported, and the origin when a primary has lost its files.  An outdated replica stands only if most voters have
heard from its primary that this replica has the last write.  So does one that has never synced with a primary of a
higher epoch: that may be a Redis or a Valkey, which tell no position.  With a validity factor of 0 they stand
anyway, an outdated one after its siblings; but not one that has only its files, if these lack a known write.
"""

from collections.abc import Callable
from enum import Enum, StrEnum, auto

from miniredis.cluster.protocol.environment import NO_DATA_MS
from miniredis.cluster.protocol.messages import DataSource, Header, Position
from miniredis.cluster.protocol.node import NOFAILOVER, ClusterNode
from miniredis.cluster.protocol.ranges import slots_in
from miniredis.cluster.protocol.view import ClusterView

#: The delay before a replica's election at the default node timeout; shorter with shorter timeouts, as in Valkey 9.
DELAY_MS = 500
DELAY_SHARE = 30
#: Redis waits up to a second, and a second more for each rank, whatever the node timeout.
REDIS_RANK_MS = 1200
MIN_ELECTION_MS = 2000


def later_siblings(view: ClusterView, node: ClusterNode) -> list[ClusterNode]:
    """The replicas of our primary that outdate `node`."""
    source = _source_of(view, node)
    return [each for each in view.myself.head().replicas if _source_of(view, each).replaces(source)]


def best_sibling(view: ClusterView) -> ClusterNode | None:
    """The replica of our primary with the latest writes, if it is known to have later ones than we have."""
    history, offset = view.world.data_source().history, view.world.offset()
    ahead = [each for each in view.myself.head().replicas if each is not view.myself and each.offset > offset]
    fuller = [each for each in ahead if history and _source_of(view, each).history == history]
    latest = [each for each in later_siblings(view, view.myself) or fuller if not later_siblings(view, each)]
    return max(latest, key=lambda each: each.offset, default=None)


def _source_of(view: ClusterView, node: ClusterNode) -> DataSource:
    if node is view.myself:
        return view.world.data_source()
    return DataSource() if node.position is None else node.position.source


class Obstacle(StrEnum):
    """Why a replica does not take over; logged once when it changes."""

    NONE = ""
    DATA_AGE = "data age"
    NO_DATA = "this replica has never had the data of its primary"
    NO_KEYS = "this replica has started without keys, and another one may have some"
    OUTDATED = "this replica has missed a failover or has been away, and may lack writes"
    UNFIT = "the data of this replica must not become that of a primary"
    WAITING_DELAY = "delay"
    EXPIRED = "expired"
    WAITING_VOTES = "votes"
    WAITING_MEMBERS = "the other servers of the shard (min-sync-replicas)"


class Action(Enum):
    """What a candidate must do next."""

    NONE = auto()
    ANNOUNCE = auto()  # send our offset to the siblings
    ASK = auto()  # request votes
    TAKE_OVER = auto()


class Voter:
    """The voting of a primary.  `save` writes the view to disk and returns whether it succeeded."""

    def __init__(self, view: ClusterView, save: Callable[[], bool]) -> None:
        self.view = view
        self._save = save
        #: The ID of the node that got our last vote.
        self._chosen = b""

    def vote_for(self, candidate: ClusterNode, header: Header) -> bool:
        """Decide whether to vote for the candidate; a vote is saved to disk before this returns True."""
        view = self.view
        reason = self._refusal(candidate, header)
        if reason:
            view.world.log("notice", f"Failover auth denied to {candidate.id.decode()}: {reason}")
            return False
        primary = candidate.primary
        assert primary is not None
        voted_before = view.last_vote_epoch
        view.last_vote_epoch = view.current_epoch
        if not self._save():
            view.last_vote_epoch = voted_before
            return False
        primary.voted_ms, self._chosen = view.world.now_ms(), candidate.id
        view.world.log("notice", f"Failover auth granted to {candidate.id.decode()} for epoch {view.current_epoch}")
        return True

    def _refusal(self, candidate: ClusterNode, header: Header) -> str:
        view = self.view
        myself = view.myself
        if myself.is_replica or not myself.slots:
            return "we are no primary with slots"
        if header.current_epoch < view.current_epoch:
            return f"reqEpoch ({header.current_epoch}) < curEpoch({view.current_epoch})"
        if view.last_vote_epoch == view.current_epoch:
            return f"already voted for epoch {view.current_epoch}"
        primary = candidate.primary
        if candidate.is_primary:
            return "it is a primary node"
        if primary is None:
            return "I don't know its primary"
        if not primary.has_failed and not header.is_forced:
            return "its primary is up"
        since_ms = view.world.now_ms() - primary.voted_ms
        # An operator's order ends the candidate's earlier election, so our vote in that is void.
        is_repeated = header.is_forced and candidate.id == self._chosen
        if primary.voted_ms and since_ms < view.world.settings.node_timeout_ms * 2 and not is_repeated:
            return f"can't vote for any replica of {primary.id.decode()} within {since_ms} milliseconds"
        for slot in slots_in(header.slots):
            owner = view.owners[slot]
            if owner is not None and owner.config_epoch > header.config_epoch:
                return f"slot {slot} epoch ({owner.config_epoch}) > reqConfigEpoch ({header.config_epoch})"
        return ""


class Election:
    """The election of a replica.  `step` returns what the caller must do next."""

    def __init__(self, view: ClusterView) -> None:
        self.view = view
        self.starts_ms = 0  # when the votes are requested; 0: no election so far
        self.epoch = 0
        self.voters: set[bytes] = set()
        self.was_asked = False
        self.rank = 0
        self.obstacle = Obstacle.NONE
        self._yields_since_ms = 0
        self._began_without_data = False

    def restart(self) -> None:
        """Cancel the current election; the next one may begin at once."""
        self.starts_ms = 0
        self.was_asked = False
        self.voters = set()

    def voted(self, voter: ClusterNode, header: Header) -> None:
        if voter.is_primary and voter.slots and self.was_asked and header.current_epoch >= self.epoch:
            self.voters.add(voter.id)

    def may_stand(self) -> bool:
        return self.obstacle not in (
            Obstacle.DATA_AGE,
            Obstacle.UNFIT,
            Obstacle.NO_DATA,
            Obstacle.NO_KEYS,
            Obstacle.OUTDATED,
        )

    def delay_ms(self) -> int:
        return min(self.view.world.settings.node_timeout_ms // DELAY_SHARE, DELAY_MS)

    def step(self, is_manual: bool) -> Action:
        view = self.view
        world = view.world
        settings = world.settings
        primary = view.myself.primary
        if (
            view.myself.is_primary
            or primary is None
            or not (primary.has_failed or is_manual)
            or (settings.no_failover and not is_manual)
            or (settings.no_failover_if_empty and not is_manual and world.offset() == 0)
            or not (primary.slots or world.has_slot_record())
        ):
            self.obstacle, self._yields_since_ms = Obstacle.NONE, 0
            self.restart()  # or a sibling with less data would stand first at the next failure
            return Action.NONE
        now_ms = world.now_ms()
        timeout_ms = max(settings.node_timeout_ms * 2, MIN_ELECTION_MS)
        age_ms = world.data_age_ms()
        if age_ms > settings.node_timeout_ms:
            age_ms -= settings.node_timeout_ms
        oldest_ms = settings.ping_replica_period_s * 1000 + settings.node_timeout_ms * settings.validity_factor
        if settings.validity_factor and age_ms > oldest_ms and not is_manual:
            return self._blocked_by(Obstacle.DATA_AGE)
        if world.promotion_refusal():  # the votes would be lost for the other replicas
            return self._blocked_by(Obstacle.UNFIT)
        is_new = self.starts_ms == 0 or now_ms - self.starts_ms > timeout_ms * 2
        # An operator accepts missing data only if it was missing at the order, and not if a full sync has begun since.
        if world.lacks_data() and not (is_manual and (is_new or self._began_without_data)):
            return self._blocked_by(Obstacle.NO_DATA)
        if not is_manual and world.is_empty_since_start() and self._leaves_it_to_siblings(now_ms, timeout_ms):
            return self._blocked_by(Obstacle.NO_KEYS)
        # The winner in a synchronous group fetches the writes that it lacks.
        if not (is_manual or world.is_synchronous()) and self._may_lack_writes(primary):
            return self._blocked_by(Obstacle.OUTDATED)
        if is_new:
            self._begin(now_ms, is_manual)
            return Action.ANNOUNCE
        if not self.was_asked and not is_manual:
            rank = self._own_rank()
            if rank != self.rank:
                self.starts_ms = max(self.starts_ms + (rank - self.rank) * self._rank_ms(), now_ms)
                self.rank = rank
        if now_ms < self.starts_ms:
            return self._blocked_by(Obstacle.WAITING_DELAY)
        if now_ms - self.starts_ms > timeout_ms:
            return self._blocked_by(Obstacle.EXPIRED)
        if not self.was_asked:
            view.current_epoch += 1
            self.epoch = view.current_epoch
            self.was_asked = True
            world.log("notice", f"Starting a failover election for epoch {self.epoch}.")
            view.save_later(sync=True)
            return Action.ASK
        if len(self.voters) >= view.quorum():
            if not world.prepare_promotion():
                return self._blocked_by(Obstacle.WAITING_MEMBERS)
            return Action.TAKE_OVER
        return self._blocked_by(Obstacle.WAITING_VOTES)

    def _begin(self, now_ms: int, is_manual: bool) -> None:
        delay_ms = self.delay_ms()
        self.was_asked = False
        self.voters = set()
        self._began_without_data = self.view.world.lacks_data()
        self.rank = self._own_rank()
        self.starts_ms = now_ms + delay_ms + self.view.world.random.randrange(delay_ms + 1)
        self.starts_ms += self.rank * self._rank_ms()
        if is_manual:
            self.starts_ms = now_ms
            self.rank = 0
        self.view.world.log(
            "notice",
            f"Start of election delayed for {self.starts_ms - now_ms} milliseconds "
            f"(rank #{self.rank}, offset {self.view.world.offset()}).",
        )

    def _siblings(self) -> list[ClusterNode]:
        myself = self.view.myself
        assert myself.primary is not None
        return [each for each in myself.primary.replicas if each is not myself]

    def _leaves_it_to_siblings(self, now_ms: int, timeout_ms: int) -> bool:
        """Whether a sibling has not yet had the time to notice the failure and to win.  Only a position can tell that
        one is behind us, since the files of other servers may lack an offset.
        """
        history, offset = self.view.world.data_source().history, self.view.world.offset()

        def is_behind(position: Position | None) -> bool:
            return position is not None and position.source.history == history and 0 < position.header.offset < offset

        siblings = [each for each in self._siblings() if not (history and is_behind(each.position))]
        if not self._yields_since_ms or not all(map(_can_stand, siblings)):
            self._yields_since_ms = now_ms
        return len(siblings) > 0 and now_ms - self._yields_since_ms <= timeout_ms

    def _own_rank(self) -> int:
        """The number of turns before ours: one for each sibling that has received more of the primary's data."""
        rivals = [each for each in self._siblings() if not each.flags & NOFAILOVER]
        ahead = [each for each in rivals if each.offset > self.view.world.offset()]
        if self._is_outdated(self.view.myself):
            return len(rivals) + 1 + len(ahead)
        # Redis and Valkey also wait for outdated siblings, so we must count those if another one goes first.
        return 0 if all(map(self._is_outdated, ahead)) else len(ahead)

    def _may_lack_writes(self, primary: ClusterNode) -> bool:
        """Whether we have missed a failover, unless most voters repeat that we have the last write of the new primary.

        Its own word may be old.  But it takes writes only while it reaches most primaries, so a voter has the news.
        """
        view, own = self.view, self.view.world.data_source()
        words = self._words_of(primary)
        if not view.world.settings.validity_factor:
            return view.world.data_age_ms() == NO_DATA_MS and self._files_lack_writes(primary, list(words.values()))
        is_unsynced = primary.config_epoch > own.epoch and not view.world.has_synced()
        is_outdated = any(word.source.replaces(own) for word in words.values()) or later_siblings(view, view.myself)
        if not (is_unsynced or is_outdated):
            return False
        later = {each: word for each, word in words.items() if word.source.epoch > own.epoch}
        if not all(word.last_write.is_within(own.history, view.world.offset()) for word in later.values()):
            return True
        return sum(each.is_primary and each is not primary for each in later) < view.quorum()

    def _words_of(self, primary: ClusterNode) -> dict[ClusterNode, Position]:
        """Its last positions, by the nodes that have told or repeated them."""
        repeated = {each: each.repeated for each in (*self.view.primaries(), *primary.replicas)}
        words = {each: word for each, word in repeated.items() if word is not None and word.node_id == primary.id}
        return words | ({} if primary.position is None else {primary: primary.position})

    def _files_lack_writes(self, primary: ClusterNode, words: list[Position]) -> bool:
        """Whether a word shows a write that our files lack.  Without any word, a missed failover must do."""
        own, offset = self.view.world.data_source(), self.view.world.offset()
        if not own.history:
            return False
        for word in words:
            if word.source.replaces(own) and own.history not in word.last_write.histories:
                return True
            if word.source.origin == own.origin and word.last_write.is_beyond(own.history, offset):
                return True
        return not words and primary.config_epoch > own.epoch

    def _is_outdated(self, node: ClusterNode) -> bool:
        """Whether a sibling that may stand is in a later history: that of a failover, or of a logged write."""
        view, primary = self.view, self.view.myself.head()
        later, history = later_siblings(view, node), _source_of(view, node).history
        for write in [word.last_write for word in self._words_of(primary).values()]:
            if history and write.start and history not in write.histories:
                later += [each for each in primary.replicas if _source_of(view, each).history in write.histories]
        later = [each for each in later if not each.flags & NOFAILOVER]
        return any(each is self.view.myself or (each.position and each.position.may_stand) for each in later)

    def _rank_ms(self) -> int:
        has_redis = any(each.server_kind() == b"redis" for each in self._siblings())
        return REDIS_RANK_MS if has_redis else 2 * self.delay_ms()

    def _blocked_by(self, reason: Obstacle) -> Action:
        if reason != self.obstacle:
            self.obstacle = reason
            self.view.world.log("notice", f"Currently unable to failover: {reason}")
        return Action.NONE


def _can_stand(node: ClusterNode) -> bool:
    return node.is_reachable() and not node.flags & NOFAILOVER
