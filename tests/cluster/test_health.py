"""The standing problems of cluster nodes, and `cluster_state` of a node that cannot vote."""

import shutil

import pytest

from cluster.bus.test_bus import Server, pair
from cluster.harness import formed, nodes_of


def listed(node) -> dict[str, str]:
    return {each.kind.name: f"{each.cause} {each.remedy}" for each in node.engine.problems.listed()}


def test_a_planned_failover_is_no_problem(joined):
    replica = nodes_of(joined)[3]
    replica.call("CLUSTER", "FAILOVER")
    joined.run(6)
    assert replica.view.myself.is_primary
    assert not any("Problem" in node.logged() for node in nodes_of(joined))


def test_a_meet_that_fails_is_listed_until_the_node_answers(wires, tmp_path):
    first = Server(wires, 7001, tmp_path).start()
    first.call("CLUSTER", "MEET", "127.0.0.1", "7002")
    wires.run(3)
    assert "The connection was refused" in listed(first)["cluster_meet_failed"]
    Server(wires, 7002, tmp_path).start()
    first.call("CLUSTER", "MEET", "127.0.0.1", "7002")
    wires.run(2)
    assert listed(first) == {}


@pytest.mark.parametrize("secrets", [("one-word", "two-words"), ("one-word", ""), ("", "two-words")])
def test_different_secrets_are_named_but_not_shown(wires, tmp_path, secrets):
    first, second = pair(wires, tmp_path, *secrets)
    assert "cluster-secret" in listed(first)["cluster_meet_failed"]
    # A caller without a secret closes the link at the other's greeting, and so is the one that refuses.
    assert "cluster-secret" in listed(second if secrets[0] else first)["cluster_peer_refused"]
    assert len(second.logged) < 12
    assert not any("-word" in line for line in first.logged + second.logged)


def test_a_node_that_does_not_answer_is_listed_until_it_is_forgotten(wires, tmp_path):
    first, second = pair(wires, tmp_path)
    second.edge.stopService()
    wires.run(1.5)
    assert listed(first) == {}
    wires.run(2)
    assert "The connection was refused" in listed(first)["cluster_link_failing"]
    first.call("CLUSTER", "FORGET", second.cluster.view.myself.id.decode())
    wires.run(1)
    assert listed(first) == {}


@pytest.mark.medium
def test_a_replica_that_gets_no_votes_says_so(first, second, third, replica, joined):
    first.is_down = second.disk_fails = third.disk_fails = True
    joined.run(15)
    assert "cluster_failover_stuck" in listed(replica)
    assert second.logged().count("could not be saved") == 1


def test_all_nodes_know_when_too_few_primaries_can_vote(first, second, third, joined):
    for node, state in ((second, b"ok"), (third, b"fail")):
        node.disk_fails = True
        node.participant.save_now()
        joined.run(3)
        assert b"cluster_state:" + state in first.call("CLUSTER", "INFO")
        assert list(listed(first)) == ["cluster_vote_missing"]
    for node in (second, third):
        node.disk_fails = False
        node.participant.save_now()
    joined.run(3)
    assert (b"cluster_state:ok" in first.call("CLUSTER", "INFO"), listed(first)) == (True, {})


def test_a_census_that_gets_no_answer_is_listed_while_slots_lack_an_owner():
    joined = formed(2)  # these nodes have no ports for clients
    first, second = nodes_of(joined)
    second.call("CLUSTER", "DELSLOTS", 16383)
    joined.run(25)
    assert "cluster_census_failing" in listed(first)
    second.call("CLUSTER", "ADDSLOTS", 16383)
    joined.run(3)
    assert listed(first) == {}


def test_a_node_that_cannot_save_serves_keys_but_is_not_ok(wires, tmp_path):
    (folder := tmp_path / "node").mkdir()
    server = Server(wires, 7001, folder).start()
    server.call("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
    wires.run(5)
    shutil.rmtree(folder)
    wires.run(2)
    assert b"cluster_state:fail" in server.call("CLUSTER", "INFO").text
    assert "No such file" in listed(server)["cluster_state_not_saved"]
    assert server.call("INCR", "k") == 1
    assert server.fatal == []
    folder.mkdir()
    wires.run(2)
    assert b"cluster_state:ok" in server.call("CLUSTER", "INFO").text
    assert listed(server) == {}
