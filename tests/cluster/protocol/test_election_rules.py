"""The rules of failures, votes and elections at their boundaries.  `make mutants` checks these tests."""

from dataclasses import replace
from types import SimpleNamespace as Stub

from miniredis.cluster.protocol.elections import Action, Election, Obstacle, Voter, best_sibling
from miniredis.cluster.protocol.failures import FailureDetector
from miniredis.cluster.protocol.messages import DataSource, LastWrite, Position
from miniredis.cluster.protocol.node import FAIL, NOFAILOVER, PFAIL, PRIMARY, REPLICA, ClusterNode
from miniredis.cluster.protocol.ranges import ranges_of
from miniredis.cluster.protocol.view import ClusterView
from miniredis.dispatch.roles import NAMED_LATER

NOW, TIMEOUT, DELAY, EPOCH = 100_000, 3000, 100, 7


class Scene:
    """A view and its environment: a failed primary with two replicas, and two other primaries."""

    quorum = ClusterView.quorum

    def __init__(self, myself, **changes):
        """`changes` sets attributes; `failed__flags` is `failed.flags`."""
        self.world = self.settings = self
        self.failed, self.voter, self.other = (ClusterNode(each, PRIMARY, 0) for each in (b"f", b"v", b"o"))
        self.owners = [self.failed, self.voter, self.other, None]
        for slot in range(3):
            self.owners[slot].slots = {slot}
        self.candidate, self.sibling = self.failed.replicas = [ClusterNode(each, REPLICA, 0) for each in (b"c", b"s")]
        self.candidate.primary = self.sibling.primary = self.failed
        self.failed.flags |= FAIL
        self.myself = getattr(self, myself)
        self.size, self.current_epoch, self.last_vote_epoch = 3, EPOCH, 0
        self.header = Stub(current_epoch=EPOCH, config_epoch=0, is_forced=False, slots=ranges_of({0, 3}))
        self.node_timeout_ms, self.ping_replica_period_s, self.validity_factor = TIMEOUT, 1, 2
        self.no_failover = self.no_failover_if_empty = self.is_synced = False
        self.now, self.age, self.received, self.is_prepared = NOW, 0, 50, True
        self.now_ms, self.data_age_ms, self.offset = lambda: self.now, lambda: self.age, lambda: self.received
        self.prepare_promotion, self.log = lambda: self.is_prepared, lambda level, text: None
        self.refusal, self.promotion_refusal = "", lambda: self.refusal
        self.lacks_data = self.is_synchronous = self.is_empty_since_start = lambda: False
        self.data_source = lambda: DataSource(b"o", b"f", 0)
        self.has_synced, self.primaries = lambda: True, lambda: self.owners[:3]
        self.random = Stub(randrange=lambda end: 0)
        for path, value in changes.items():
            owner, _, attribute = path.rpartition("__")
            setattr(getattr(self, owner or "world"), attribute, value)

    def save_later(self, sync=False):
        self.is_synced = sync


def test_the_quorum_is_more_than_half_of_the_primaries():
    assert [Scene("voter", size=size).quorum() for size in range(1, 7)] == [1, 2, 2, 3, 3, 4]


def test_a_node_fails_by_a_quorum_of_recent_reports():
    for myself, flags, ages, size, fails in [
        ("voter", PFAIL, [2 * TIMEOUT], 3, True),
        ("voter", PFAIL, [2 * TIMEOUT + 1], 3, False),
        ("voter", PFAIL, [], 3, False),
        ("voter", PFAIL, [], 1, True),
        ("voter", 0, [0, 0], 3, False),
        ("candidate", PFAIL, [0], 3, False),
        ("candidate", PFAIL, [0, 0], 3, True),
    ]:
        reports = {b"%d" % at: NOW - age for at, age in enumerate(ages)}
        scene = Scene(myself, size=size, failed__flags=PRIMARY | flags, failed__failure_reports=reports)
        FailureDetector(scene).judge(scene.failed)
        assert scene.failed.has_failed == fails, (myself, flags, ages)


def test_who_gets_a_vote():
    for changes, is_granted in [
        ({}, True),
        ({"voter__slots": set()}, False),
        ({"voter__flags": REPLICA}, False),
        ({"header__current_epoch": EPOCH - 1}, False),
        ({"last_vote_epoch": EPOCH}, False),
        ({"candidate__flags": PRIMARY}, False),
        ({"candidate__primary": None}, False),
        ({"failed__flags": PRIMARY}, False),
        ({"failed__flags": PRIMARY, "header__is_forced": True}, True),
        ({"failed__voted_ms": NOW - 2 * TIMEOUT + 1}, False),
        ({"failed__voted_ms": NOW - 2 * TIMEOUT}, True),
        ({"failed__config_epoch": 1}, False),
    ]:
        scene = Scene("voter", **changes)
        assert Voter(scene, lambda: True).vote_for(scene.candidate, scene.header) == is_granted, changes


def test_a_vote_counts_only_when_it_is_saved():
    scene = Scene("voter")
    assert not Voter(scene, lambda: False).vote_for(scene.candidate, scene.header)
    assert Voter(scene, lambda: scene.last_vote_epoch == EPOCH).vote_for(scene.candidate, scene.header)


def test_who_stands_for_election():
    for changes, by_itself, by_hand in [
        ({}, True, True),
        ({"candidate__flags": PRIMARY}, False, False),
        ({"candidate__primary": None}, False, False),
        ({"failed__slots": set(), "has_slot_record": lambda: False}, False, False),
        ({"failed__slots": set(), "has_slot_record": lambda: True}, True, True),
        ({"failed__flags": PRIMARY}, False, True),
        ({"no_failover": True}, False, True),
        ({"refusal": "It has no data."}, False, False),
        ({"lacks_data": lambda: True, "validity_factor": 0}, False, True),
        ({"no_failover_if_empty": True}, True, True),
        ({"no_failover_if_empty": True, "received": 0}, False, True),
        ({"received": 0, "now": 1}, True, True),
        ({"age": 1000 + 3 * TIMEOUT}, True, True),
        ({"age": 1001 + 3 * TIMEOUT}, False, True),
        ({"age": NOW, "validity_factor": 0}, True, True),
    ]:
        steps = [Election(Scene("candidate", **changes)).step(is_manual) for is_manual in (False, True)]
        assert [each == Action.ANNOUNCE for each in steps] == [by_itself, by_hand], changes


def test_a_manual_election_is_not_won_while_a_full_sync_replaces_the_data():
    for began_without_data, outcome in [(False, Action.NONE), (True, Action.TAKE_OVER)]:
        scene = Scene("candidate", lacks_data=lambda lacks=began_without_data: lacks)
        election = Election(scene)
        assert [election.step(True), election.step(True)] == [Action.ANNOUNCE, Action.ASK]
        scene.lacks_data, election.voters = lambda: True, {b"v", b"o"}
        assert election.step(True) == outcome
        election.restart()  # the operator sends FORCE now
        assert election.step(True) == Action.ANNOUNCE


def test_a_candidate_that_has_started_empty_waits_until_its_siblings_have_had_their_time():
    scene = Scene("candidate", is_empty_since_start=lambda: True)
    election, up, down = Election(scene), Stub(is_up=True, server_kind=bytes), Stub(is_up=False)
    for link, flags in [(up, 0), (None, 0), (down, 0), (up, PFAIL), (up, FAIL), (up, NOFAILOVER)]:
        scene.sibling.link, scene.sibling.flags = link, REPLICA | flags
        scene.now += 3 * TIMEOUT
        assert (election.step(False), election.obstacle) == (Action.NONE, Obstacle.NO_KEYS)
    assert Election(scene).step(True) == Action.ANNOUNCE
    scene.sibling.flags = REPLICA
    scene.now += 2 * TIMEOUT
    assert election.step(False) == Action.NONE
    scene.now += 1
    assert election.step(False) == Action.ANNOUNCE
    scene.failed.replicas.remove(scene.sibling)
    assert Election(scene).step(False) == Action.ANNOUNCE


def test_a_candidate_waits_for_each_sibling_with_more_data():
    for offset, flags, rank in [(50, REPLICA, 1), (51, REPLICA, 2), (51, REPLICA | NOFAILOVER, 1)]:
        scene = Scene("candidate", other__offset=60, sibling__flags=flags)
        scene.failed.replicas.append(scene.other)
        election, manual = Election(scene), Election(scene)
        assert [manual.step(True), manual.step(True)] == [Action.ANNOUNCE, Action.ASK]
        election.step(False)
        scene.sibling.offset = offset
        scene.now += DELAY + 2 * rank * DELAY - 1
        assert election.step(False) == Action.NONE
        scene.now += 1
        assert election.step(False) == Action.ASK


def sibling_of(scene, offset, history=None, epoch=0, may_stand=True, flags=REPLICA, origin=b"o"):
    node = ClusterNode(b"%d" % len(scene.failed.replicas), flags, 0)
    source = DataSource(origin, history, epoch)
    node.offset, node.position = offset, None if history is None else Position(None, node.id, source, may_stand)
    scene.failed.replicas.append(node)


def test_only_another_history_with_a_higher_epoch_counts_before_the_offset():
    """The candidate has the offset 50 and the epoch 7."""
    for history, siblings, rank in [
        (b"h", [(51, b"old", 6)], 0),
        (b"h", [(49, b"new", 8)], 2),
        (b"h", [(51, b"new", 8)], 3),
        (b"h", [(51, b"h", 6)], 1),
        (b"h", [(49, b"h", 8)], 0),
        (b"h", [(51, b"restarted", 7)], 1),
        (b"h", [(49, b"restarted", 7)], 0),
        (b"h", [(49, b"", 8)], 0),
        (b"h", [(51, b"", 0)], 1),
        (b"h", [(51,)], 1),
        (b"", [(49, b"new", 8)], 0),
        (b"", [(51, b"old", 6)], 1),
        (b"h", [(49, b"new", 8, False)], 0),
        (b"h", [(49, b"new", 8, True, REPLICA, b"")], 0),
        (b"h", [(49, b"new", 8, True, REPLICA, b"emptied")], 0),
        (b"h", [(49, b"new", 8, True, REPLICA | NOFAILOVER)], 0),
        (b"h", [(51, b"h", 7, True, REPLICA | NOFAILOVER)], 0),
        (b"h", [(99, b"old", 6), (51,)], 2),
        (b"h", [(99, b"old", 6), (49,)], 0),
        (b"", [(99, b"old", 6), (49, b"new", 8)], 0),
    ]:
        scene = Scene("candidate", validity_factor=0, data_source=lambda history=history: DataSource(b"o", history, 7))
        scene.failed.replicas.remove(scene.sibling)
        for each in siblings:
            sibling_of(scene, *each)
        election = Election(scene)
        assert (election.step(False), election.rank) == (Action.ANNOUNCE, rank), (history, siblings)


def test_with_a_validity_factor_a_replica_that_has_missed_a_failover_leaves_it_to_its_sibling():
    for source, has_synced, epoch, obstacle in [
        (DataSource(b"o", b"new", 8), False, 0, Obstacle.OUTDATED),
        (DataSource(b"emptied", b"new", 8), False, 0, Obstacle.NONE),
        (None, False, 1, Obstacle.OUTDATED),
        (None, False, 0, Obstacle.NONE),
        (None, True, 1, Obstacle.NONE),
        (DataSource(b"o", b"f", 0), False, 0, Obstacle.NONE),
    ]:
        scene = Scene("candidate", has_synced=lambda each=has_synced: each, failed__config_epoch=epoch)
        scene.sibling.position = source and Position(None, b"s", source, False)
        election = Election(scene)
        assert (election.step(False) == Action.ANNOUNCE, election.obstacle) == (not obstacle, obstacle), source
        assert Election(scene).step(True) == Action.ANNOUNCE
        scene.is_synchronous = lambda: True
        assert Election(scene).step(False) == Action.ANNOUNCE


def test_a_replica_that_has_missed_a_failover_needs_the_word_of_most_voters():
    source = DataSource(b"o", b"new", 8)
    idle, written = (Position(None, b"f", source, True, LastWrite(each, 50)) for each in [(b"f", b"new"), (b"new",)])
    for own_word, sibling, voter, may_stand in [
        (idle, None, idle, True),
        (None, None, idle, True),
        (idle, idle, None, False),
        (idle, None, written, False),
        (idle, written, idle, False),
        (written, None, idle, False),
        (idle, None, replace(idle, node_id=b"o"), False),
        (idle, None, replace(idle, source=DataSource(b"o", b"f", 0)), False),
        (idle, None, replace(idle, last_write=LastWrite((b"f", b"new"), 65)), False),
        (idle, None, replace(idle, last_write=LastWrite((b"f", b"new"), 64)), True),
        (idle, None, replace(idle, last_write=LastWrite((b"first", b"f", b"new"), 65)), True),
    ]:
        words = {"sibling__repeated": sibling, "voter__repeated": voter, "other__repeated": idle}
        scene = Scene("candidate", failed__position=own_word, **words)
        assert (Election(scene).step(False) == Action.ANNOUNCE) == may_stand, (own_word, sibling, voter)


def test_data_without_an_origin_is_replaced_only_by_such_data():
    old = DataSource(b"", b"old", 1)
    origins = (b"", NAMED_LATER + b"ab", b"ab")
    assert [DataSource(each, b"new", 2).replaces(old) for each in origins] == [True, True, False]


def test_the_best_sibling_is_not_outdated_itself():
    scene = Scene("candidate")
    assert best_sibling(scene) is None
    for each in [(99, b"f", 0), (98, b"middle", 1), (20, b"last", 2), (10, b"last", 3)]:
        sibling_of(scene, *each)
    assert best_sibling(scene).offset == 20


def test_an_outdated_candidate_stops_waiting_when_the_later_sibling_is_gone():
    scene = Scene("candidate", validity_factor=0)
    scene.sibling.position = Position(None, b"s", DataSource(b"o", b"new", 8), True)
    election = Election(scene)
    election.step(False)
    scene.now += election.delay_ms()
    assert election.step(False) == Action.NONE
    scene.sibling.position = None
    assert election.step(False) == Action.ASK


def test_a_candidate_leaves_a_redis_with_more_data_the_second_that_it_may_wait():
    for kind, rank_ms in [(b"redis", 1200), (b"valkey", 2 * DELAY)]:
        scene = Scene("candidate", sibling__offset=51, sibling__link=Stub(server_kind=lambda each=kind: each))
        election = Election(scene)
        election.step(False)
        assert election.starts_ms == NOW + DELAY + rank_ms


def test_a_lost_election_does_not_delay_the_one_after_the_next_failure():
    scene = Scene("candidate")
    election = Election(scene)
    assert election.step(False) == Action.ANNOUNCE
    scene.now += DELAY
    assert election.step(False) == Action.ASK
    scene.failed.flags &= ~FAIL
    assert election.step(False) == Action.NONE
    scene.failed.flags |= FAIL
    scene.now += TIMEOUT
    assert election.step(False) == Action.ANNOUNCE


def test_a_candidate_wins_with_a_quorum_of_its_epoch_in_time():
    scene = Scene("candidate")
    election, vote = Election(scene), Stub(current_epoch=EPOCH + 1)
    election.step(True)
    election.voted(scene.other, vote)  # before the request
    assert (election.step(True), scene.current_epoch, scene.is_synced) == (Action.ASK, EPOCH + 1, True)
    election.voted(scene.other, Stub(current_epoch=EPOCH))
    for voter in (scene.sibling, ClusterNode(b"no slots", PRIMARY, 0), scene.voter, scene.voter):
        election.voted(voter, vote)
    assert election.step(True) == Action.NONE
    election.voted(scene.other, vote)
    scene.is_prepared = False
    assert (election.step(True), election.obstacle) == (Action.NONE, Obstacle.WAITING_MEMBERS)
    scene.is_prepared = True
    for waited, action in [
        (2 * TIMEOUT, Action.TAKE_OVER),
        (2 * TIMEOUT + 1, Action.NONE),
        (4 * TIMEOUT, Action.NONE),
        (4 * TIMEOUT + 1, Action.ANNOUNCE),
    ]:
        scene.now = NOW + waited
        assert election.step(True) == action
    assert election.epoch == EPOCH + 1
