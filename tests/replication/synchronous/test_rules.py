"""Each rule of group.py's argument at its boundaries, without a network.  `make mutants` checks these tests.

Servers are letters, and we are "a".  "x" has no ID.
"""

from dataclasses import replace
from random import Random
from types import SimpleNamespace as Stub

import pytest

from miniredis.dispatch.gates import GATE_BUSY
from miniredis.replication.replica import Replica
from miniredis.replication.synchronous import peers
from miniredis.replication.synchronous.commits import Commits
from miniredis.replication.synchronous.members import RELEASED, Roster
from miniredis.replication.synchronous.takeover import Motive, Phase, Takeover, Verdict
from miniredis.replication.synchronous.terms import TIE_BITS, Position, Reign, next_term, position_of
from miniredis.resp.errors import ReplyError
from replication.synchronous.machines import Files, Server
from replication.world import ServerNetwork

GROUP, TERM = 9, 5
HERE = Position(TERM, 100)


def name(letter):
    return b"x:1" if letter == "x" else letter.encode() * 16


def names(letters):
    return frozenset(map(name, letters))


def places(letters):
    return {name(each): each.encode() + b":1" for each in letters}


def roster(voters, needed=1, tolerated=0, others="", author="a"):
    return Roster((TERM, 0), name(author), needed, tolerated or needed, places(voters + others), names(voters))


@pytest.fixture
def server():
    return Server(ServerNetwork(), 1, Files(primary=2), {"min_sync_replicas": "1", "replica_announce_ip": "a"})


def member(server, of, position=HERE, **facts):
    """The server's group, as member "a" of this roster."""
    group = server.replication.group
    ledger = group.ledger
    server.storage.is_full = False
    ledger.join(GROUP, TERM, name("a"))
    vars(ledger).update(roster=of, address=b"a:1", _known=position, _saved=b"")
    vars(ledger).update(facts)
    return group


def leader(server, of, acked, **facts):
    """`acked`: the offset of each replica; those from 10 on count, and each has one byte less on disk."""
    group = member(server, of, **facts)
    commits = Commits(group.primary, group.ledger, Stub(committed=0), TERM, lambda: 25)
    commits._is_voter = of is not None and name("a") in of.voters
    commits._read_config()
    for letter, offset in acked.items():
        replica = Replica(server.client.session)
        replica.acked_offset, replica.synced_offset = offset, offset - 1
        commits._counted[replica] = name(letter[0]), 10
    commits._present = places(acked)
    return commits


def answers(letters, **facts):
    said = replace(peers.Testimony(TERM, HERE, 100, False, None, held=HERE), **facts)
    return {each: (Stub(address=at, is_foreign=each == at), said) for each, at in places(letters).items()}


def test_quorums():
    for rule, enough, too_few in [
        (roster("abc").is_majority, "bc", "ad"),
        (roster("abcd").is_majority, "bcd", "ab"),
        (roster("abcde").is_majority, "abc", "ab"),
        (roster("ab").is_majority, "a", "b"),
        (roster("ab", author="c").is_majority, "ab", "ac"),
        (roster("abc").meets_every_commit, "ab", "ad"),
        (roster("abc", others="d").meets_every_commit, "abd", "ab"),
        (roster("abcde", 2, 1).meets_every_commit, "abcd", "abc"),
        (roster("ab", 2).meets_every_commit, "a", "c"),
        (roster("abcd").can_go_on, "ab", "ae"),
        (roster("abcd", 3).can_go_on, "abc", "ab"),
        (roster("abx", 2).can_go_on, "abx", "ab"),
    ]:
        assert rule(names(enough)) and not rule(names(too_few)), rule
    assert [roster("abcde", 2).is_full_strength(count) for count in (4, 5)] == [False, True]


def test_the_margin_is_that_of_the_worst_candidate(server):
    health = server.replication.group.diagnosis.health
    for of, ours, theirs, margin in [
        (roster("ab"), "", "", 0),
        (roster("abcde"), "f", "", 1),
        (roster("abcde"), "b", "", 0),
        (roster("abcde", 2), "", "", 2),
        (roster("abcde", 2), "", "c", 1),
        (roster("abcde", 2), "d", "c", 0),
        (roster("abcde", 3), "bc", "", 0),
        (roster("abc"), None, "", 0),
        (roster("abc"), "", None, 0),
    ]:
        health._roster, health.reports = of, {name("b"): None if theirs is None else names(theirs)}
        assert health.survivable(None if ours is None else names(ours)) == margin, (of, ours, theirs)


def test_steps_that_let_a_takeover_do_with_fewer_servers_need_a_commit():
    for before, wanted, number, after, needs_commit in [
        (roster("ab"), "abc", 1, roster("ab", others="c"), False),
        (roster("ab", others="cd"), "abcd", 1, roster("abc", others="d"), False),
        (roster("abc", 2), "abc", 1, roster("abc", 2, 1), False),
        (roster("abc", 2, 1), "abc", 1, roster("abc"), False),
        (roster("abc"), "abc", 2, roster("abc", 2, 1), True),
        (roster("abc", 2, 1), "abc", 2, roster("abc", 2), True),
        (roster("abc"), "a", 1, roster("ac", others="b"), True),
        (roster("ab", others="c"), "ab", 1, roster("ab"), True),
        (roster("ab"), "a", 1, None, True),
        (roster("ab"), "ab", 2, None, True),
        (roster("abc"), "abc", 1, None, True),
    ]:
        expected = after and replace(after, version=(TERM, 1))
        assert before.step_toward(places(wanted), number, is_committed=True) == expected
        assert before.step_toward(places(wanted), number, is_committed=False) == (None if needs_commit else expected)


def test_terms_and_positions():
    old, new = Reign(1, 5, 0).replication_id(), Reign(1, 6, 100).replication_id()
    assert [position_of(1, new, old, at).term for at in (99, 100, 101)] == [5, 6, 6]
    assert position_of(2, new, old, 100) is position_of(1, b"0" * 40, old, 100) is None
    drawn = [divmod(next_term((3 << TIE_BITS) + 7, Random(seed)), 1 << TIE_BITS) for seed in range(20)]
    assert {high for high, _ in drawn} == {4}
    assert max(low for _, low in drawn).bit_length() == TIE_BITS - 1  # the upper half is left for handovers


def test_an_offset_is_committed_when_enough_voters_have_it(server):
    for of, acked, in_memory, on_disk in [
        (roster("abc"), {"b": 20, "c": 15}, 20, 19),
        (roster("abcd", 2), {"b": 20, "c": 15, "d": 30}, 20, 19),
        (roster("abcd"), {"b": 20, "c": 15, "d": 30}, 30, 25),
        (roster("abc", 2), {"b": 20, "b again": 20}, 0, 0),
        (roster("abc"), {"b": 20, "b again": 15}, 20, 19),
        (roster("abc"), {"b": 10}, 10, 0),
        (roster("ab", others="c"), {"c": 20}, 0, 0),
        (roster("bc"), {"b": 20}, 0, 0),
        (roster("bc"), {"b": 20, "c": 15}, 15, 14),
        (replace(roster("ab"), version=(TERM - 1, 0)), {"b": 20}, 0, 0),
        (None, {"b": 20}, 0, 0),
    ]:
        commits = leader(server, of, acked)
        assert commits._confirmed_offset() == in_memory, (of, acked)
        commits._is_durable = True
        assert commits._confirmed_offset() == on_disk, (of, acked)


def test_only_a_voter_of_a_pair_reads_without_a_round(server):
    rosters = [roster("ab"), roster("ab", others="c"), roster("bc"), None]
    assert [leader(server, each, {})._may_be_stale for each in rosters] == [False, True, True, True]


def test_the_primary_outvotes_with_a_majority_or_an_unrivalled_casting_vote(server):
    for of, replicas, facts, may in [
        (roster("abc"), "b", {}, True),
        (roster("abc"), "", {}, False),
        (roster("abx"), "b", {}, False),
        (roster("ab"), "b", {}, True),
        (roster("ab"), "", {}, False),
        (roster("ab"), "", {"is_unrivalled": True}, True),
        (roster("ab"), "", {"is_unrivalled": True, "address": b"moved:1"}, False),
        (None, "b", {}, False),
    ]:
        assert leader(server, of, {}, **facts).can_outvote(names(replicas)) == may, (of, replicas, facts)


def test_the_primary_takes_a_step_only_from_a_settled_roster(server):
    """The roster ends at offset 20."""
    for of, acked, committed, after in [
        (None, {}, 0, None),
        (None, {"b": 10}, 0, roster("ab")),
        (roster("abc"), {"b": 19, "d": 20}, 19, None),
        (roster("abc"), {"b": 20, "d": 20}, 19, roster("abc", others="d")),
        (roster("ab", others="c"), {"b": 20}, 19, None),
        (roster("ab", others="c"), {"b": 20}, 20, roster("ab")),
        (roster("abx", others="d"), {"x": 20}, 20, roster("abx")),
    ]:
        commits, installed = leader(server, of, acked), []
        commits._install, commits._roster_end, commits.barrier.committed = installed.append, 20, committed
        commits._review_roster(0)
        assert installed == ([replace(after, version=(TERM, int(of is not None)))] if after else []), (of, acked)
        assert commits.ledger.is_unrivalled == (committed == 20 and len(of.voters) == 2)


def test_an_upgraded_member_gets_its_id_and_an_absent_one_its_timeout(server):
    commits, installed = leader(server, roster("abx"), {"x": 20}), []
    commits._install = installed.append
    for now_ms in (0, 60_000, 60_001):
        commits._review_roster(now_ms)
    next(iter(commits._counted)).member_id = name("c")
    commits._review_roster(0)
    assert [each.voters for each in installed] == [names("ax"), names("abc")]


def test_verdicts(server):
    intact = {"position": None, "is_intact": True}
    ours_intact, wiped = {**intact, "_loaded": HERE}, {"position": None, "address": b"c:1"}
    for of, said, facts, verdict in [
        (roster("abc"), answers("b"), {}, Verdict.QUORUM),
        (roster("abc"), {}, {}, Verdict.NO_WITNESSES),
        (roster("abc"), answers("bc", position=None), {}, Verdict.NO_WITNESSES),
        (roster("abc"), answers("bc", **intact), {}, Verdict.QUORUM),
        (roster("abc"), answers("b", **intact), {}, Verdict.NO_WITNESSES),
        (roster("abc"), answers("b"), ours_intact, Verdict.NO_WITNESSES),
        (roster("ab"), answers("b", position=None), ours_intact, Verdict.QUORUM),
        (roster("ab", author="b"), {}, {}, Verdict.NO_MAJORITY),
        (roster("abc"), {}, {"forgotten": names("b")}, Verdict.NO_WITNESSES),
        (roster("abc"), {}, {"forgotten": names("bc")}, Verdict.NEW_GROUP),
        (roster("bc"), {}, {"forgotten": names("bc")}, Verdict.NO_WITNESSES),
        (roster("bc", author="c"), answers("b"), wiped, Verdict.NEW_GROUP),
        (roster("bc", others="a", author="b"), answers("b"), {"address": b"c:1"}, Verdict.NEW_GROUP),
        (roster("bc", others="d", author="c"), answers("bd"), wiped, Verdict.NO_MAJORITY),
        (roster("ac", author="c"), {}, {"address": b"c:1"}, Verdict.NO_MAJORITY),
        (None, answers("b"), {}, Verdict.NO_WITNESSES),
    ]:
        group = member(server, of, **facts)
        assert Takeover(group, None, Motive.OWN)._judge(said) == verdict, (of, said, facts)
        forced = verdict if verdict == Verdict.QUORUM else Verdict.NEW_GROUP
        assert Takeover(group, None, Motive.FORCED)._judge(said) == forced
    assert Takeover(member(server, roster("ab")), None, Motive.OWN)._judge({}) == Verdict.QUORUM


def test_a_member_is_loyal_to_another_primary_that_may_be_serving(server):
    for author, others, loyal in [
        ("b", answers("d", is_attached=False), "c"),
        ("a", {}, ""),
        ("b", answers("b", is_leading=True, is_attached=True), "bc"),
        ("b", answers("b", is_leading=True, is_attached=False), ""),
    ]:
        takeover = Takeover(member(server, roster("abcd", author=author)), None, Motive.OWN)
        assert set(takeover._loyal(answers("c", is_attached=True) | others, may_be_copy=False)) == names(loyal)
        assert set(takeover._loyal(answers("c", is_attached=True), may_be_copy=True)) == names("c")


def test_the_candidate_fetches_the_best_data_of_those_who_have_promised(server, monkeypatch):
    ahead, sources = Position(TERM, 101), []
    monkeypatch.setattr(server.replication.group, "borrow", lambda host, port: sources.append(host))
    for motive, said, phase, source, released in [
        (Motive.OWN, answers("b"), Phase.READY, "", ""),
        (Motive.OWN, {}, Phase.FAILED, "", ""),
        (Motive.OWN, answers("b", promised=TERM + 1), Phase.FAILED, "", ""),
        (Motive.OWN, answers("xb", position=ahead), Phase.CATCH_UP, "b", ""),
        (Motive.OWN, answers("x") | answers("b", position=None, held=ahead), Phase.READY, "", ""),
        (Motive.FORCED, answers("b", position=None, held=ahead), Phase.CATCH_UP, "b", "abx"),
        (Motive.OWN, answers("d"), Phase.READY, "", "bdx"),
    ]:
        sources.clear()
        group = member(server, roster("abx"), forgotten=names("bx" if released else ""))
        takeover = Takeover(group, lambda: None, motive)
        takeover.term, takeover.phase, takeover._answers = TERM, Phase.FENCE, said.copy
        takeover._count_promises()
        assert (takeover.phase, "".join(sources), set(takeover.released)) == (phase, source, names(released))


def test_a_witness_testifies_only_with_its_promise_on_disk(server, monkeypatch):
    group = member(server, roster("ab"), is_unrivalled=True)
    said = group.testify(GROUP, TERM)
    assert (said.promised, said.position, said.is_leading, group.ledger.is_unrivalled) == (TERM, HERE, False, True)
    group.takeover = Takeover(group, None, Motive.OWN)
    assert group.testify(GROUP, TERM + 1).promised == TERM + 1
    assert b"promised 6\n" in server.storage.state
    assert not group.ledger.is_unrivalled and group.takeover is None
    assert group._next_attempt_ms >= group.primary.now_ms() + 3000
    server.storage.is_full = True
    for asked in [(GROUP, TERM + 2), (GROUP, TERM + 2), (GROUP + 1, 0)]:
        with pytest.raises(ReplyError):
            group.testify(*asked)
    monkeypatch.setattr(group.link, "incoming", Stub(has_begun=True))
    assert group.testify(GROUP, 0).position is None
    monkeypatch.setattr(server.engine.admission, "gates", GATE_BUSY)
    with pytest.raises(ReplyError):
        group.testify(GROUP, 0)


def test_failover_needs_the_whole_stream_and_a_saved_promise(server):
    pair = roster("ab")
    for of, position, offset, is_full in [
        (None, HERE, 100, False),
        (pair, None, 100, False),
        (pair, HERE, 101, False),
        (pair, HERE, 100, True),
    ]:
        group = member(server, of, position)
        server.storage.is_full = is_full
        with pytest.raises(ReplyError):
            group.accept_handover(offset)
    member(server, None, group=0).accept_handover(100)
    member(server, pair).accept_handover(100)
    assert group.ledger.promised == TERM + 1


def test_a_replica_follows_no_earlier_term_and_keeps_its_data_from_other_groups(server):
    for reign, greeting, is_full, state in [
        ((GROUP, TERM - 1), b"", False, None),
        ((GROUP, TERM), b"", True, (GROUP, TERM, HERE)),
        ((GROUP, TERM + 1), b"", True, (GROUP, TERM + 1, HERE)),
        ((1, 2), b"", True, None),
        ((1, 2), RELEASED, True, (1, 2, None)),
        ((1, 2), b"", False, (1, 2, Position(0, 0))),
        (None, b"", False, (0, 0, None)),
    ]:
        link = member(server, roster("ab"), is_unrivalled=True).member_link
        ledger, offered = link.ledger, Reign(*reign, 0).replication_id() if reign else b"0" * 40
        link._keeps_data, link.fetches_for = True, TERM
        assert link.check_primary(offered, greeting, is_full=is_full) == ""
        link.fetches_for = 0
        assert bool(link.check_primary(offered, greeting, is_full=is_full)) == ledger.is_unrivalled == (state is None)
        assert (ledger.group, ledger.promised, ledger.position()) == (state or (GROUP, TERM, HERE))
