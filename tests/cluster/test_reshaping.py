"""Nodes leave and join again, and slots change their owner one by one."""

from random import Random

from miniredis.cluster.protocol.node import PRIMARY, ClusterNode
from miniredis.cluster.protocol.ranges import ranges_of

from cluster.harness import formed, nodes_of


def test_a_removed_node_joins_all_others_at_once_after_its_reset():
    joined = formed(2, 1)
    *others, removed = nodes_of(joined)
    for node in others:
        node.call("CLUSTER", "FORGET", removed.id)
    removed.call("CLUSTER", "RESET", "SOFT")
    removed.call("CLUSTER", "MEET", "127.0.0.1", others[0].port)
    joined.run(0.5)
    others[0].participant.membership.forget(removed.id, 60)  # the old news of another node, rounded up
    joined.run(3)
    assert all(node.view.find(removed.id) for node in others)


def test_the_ranges_of_a_node_follow_single_slots():
    node, random = ClusterNode(b"a" * 40, PRIMARY, 0), Random(1)
    for _ in range(500):
        random.choice([node.take_slot, node.lose_slot])(random.randrange(12))
        assert node.ranges == ranges_of(node.slots)


def test_the_cluster_stays_up_when_one_of_two_primaries_gets_all_slots():
    joined = formed(2)
    for node in nodes_of(joined):
        node.view.assign_range(0, 16383, node.view.nodes[joined.nodes[7002].id])
        node.view.update_state()
        assert node.view.is_up
