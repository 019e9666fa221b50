"""Reads from the replicas of a cluster, over a network in memory."""

from typing import Any

import pytest

from miniredis.client.errors import AddressError, WrongType
from miniredis.client.reading import Reading
from miniredis.client.settings import Address

from client.test_client import outcome
from client.test_cluster import Node, ThreeNodes


@pytest.fixture
def three_nodes() -> ThreeNodes:
    three_nodes = ThreeNodes()
    three_nodes.add_replica(7102, 7002)
    return three_nodes


def reads(node: Node) -> int:
    return node.names().count(b"GET")


def client_that_reads(three_nodes: ThreeNodes, read_from: str, **changes: Any) -> Any:
    """A client that has read `a`, whose primary is 7002 and whose replica is 7102."""
    cluster = three_nodes.network.cluster(read_from=read_from, **changes)
    assert three_nodes.network.wait(cluster.set("a", 1)) == b"OK"
    return cluster


@pytest.fixture
def cluster(three_nodes):
    return client_that_reads(three_nodes, "replica")


def test_read_from_primary_reads_only_from_the_primary(three_nodes):
    cluster = client_that_reads(three_nodes, "primary")
    assert three_nodes.network.wait(cluster.get("a")) == b"1"
    assert (reads(three_nodes.nodes[7002]), reads(three_nodes.nodes[7102])) == (1, 0)


def test_read_from_replica_sends_readonly_and_leaves_writes_to_the_primary(three_nodes, cluster):
    for _ in range(5):
        assert three_nodes.network.wait(cluster.get("a")) == b"1"
    assert (reads(three_nodes.nodes[7002]), reads(three_nodes.nodes[7102])) == (0, 5)
    assert three_nodes.nodes[7102].names()[1:3] == [b"READONLY", b"GET"]
    three_nodes.network.wait(cluster.incr("a"))
    assert three_nodes.nodes[7002].names().count(b"INCR") == 1
    assert b"INCR" not in three_nodes.nodes[7102].names()


def test_read_from_any_uses_all_nodes_of_the_shard(three_nodes):
    cluster = client_that_reads(three_nodes, "any")
    for _ in range(60):
        three_nodes.network.wait(cluster.get("a"))
    assert reads(three_nodes.nodes[7002]) > 5
    assert reads(three_nodes.nodes[7102]) > 5


def test_read_from_nearest_uses_the_node_with_the_lowest_latency(three_nodes, monkeypatch):
    monkeypatch.setattr("miniredis.client.reading.EXPLORED", 0.0)
    cluster = client_that_reads(three_nodes, "nearest")

    def get(slow: int = 0, seconds: float = 0.0) -> None:
        """Read `a` while the node `slow` delays its reply by `seconds`."""
        three_nodes.network.frozen = {slow}
        found = outcome(cluster.get("a"))
        three_nodes.network.advance(seconds)
        three_nodes.network.frozen = set()
        three_nodes.network.pump()
        assert found == [b"1"]

    def reads_by_node(times: int) -> tuple[int, int]:
        before = reads(three_nodes.nodes[7002]), reads(three_nodes.nodes[7102])
        for _ in range(times):
            get()
        return reads(three_nodes.nodes[7002]) - before[0], reads(three_nodes.nodes[7102]) - before[1]

    # Each node is tried once; the second one is slow.
    get()
    get(slow=7102, seconds=0.2)
    assert reads_by_node(10) == (10, 0)
    # The latencies change.
    get(slow=7002, seconds=2.0)
    assert reads_by_node(10) == (0, 10)


def test_a_failed_node_is_avoided_for_a_while_and_removed_nodes_are_forgotten():
    primary, replica = Address(port=1), Address(port=2)
    reading = Reading("nearest")
    reading.answered(primary, 1.0)
    reading.answered(replica, 0.1)
    assert {reading.choose(primary, [replica], 0.0) for _ in range(5)} <= {primary, replica}
    reading.failed(replica, 0.0)
    assert {reading.choose(primary, [replica], 0.5) for _ in range(20)} == {primary}
    assert replica in {reading.choose(primary, [replica], 1.5) for _ in range(20)}
    reading.keep({primary})
    reading.answered(replica, 5.0)
    assert primary in {reading.choose(primary, [replica], 2.0) for _ in range(20)}


def test_a_read_of_several_slots_is_split_between_replicas(three_nodes, cluster):
    three_nodes.network.wait(cluster.set("b", 2))
    assert three_nodes.network.wait(cluster.mget("a", "b")) == [b"1", b"2"]
    assert b"MGET" in three_nodes.nodes[7102].names()
    assert b"MGET" in three_nodes.nodes[7000].names()


def test_blocking_commands_and_transactions_go_to_the_primary(three_nodes, cluster):

    async def work() -> Any:
        async with cluster.transaction() as tx:
            tx.get("a")
        return tx.results

    assert three_nodes.network.wait(work()) == [b"1"]
    assert b"GET" not in three_nodes.nodes[7102].names()


def test_reads_go_to_the_primary_while_the_replica_is_down(three_nodes, cluster):
    three_nodes.network.down.add(7102)
    three_nodes.network.cut(7102)
    assert three_nodes.network.wait(cluster.get("a"), 1) == b"1"
    attempts = three_nodes.network.attempts
    assert three_nodes.network.wait(cluster.get("a")) == b"1"
    assert three_nodes.network.attempts == attempts
    assert reads(three_nodes.nodes[7002]) == 2
    three_nodes.network.down.clear()
    three_nodes.network.advance(2)
    assert three_nodes.network.wait(cluster.get("a")) == b"1"
    assert reads(three_nodes.nodes[7102]) == 1


def test_a_read_lost_with_its_replica_is_repeated_on_the_primary(three_nodes, cluster):
    three_nodes.network.wait(cluster.get("a"))
    three_nodes.network.frozen.add(7102)
    found = outcome(cluster.get("a"))
    three_nodes.network.pump()
    assert not found
    three_nodes.network.cut(7102)
    three_nodes.network.advance(0.1)
    assert found == [b"1"]


@pytest.mark.parametrize(
    "refusal",
    [
        b"-MOVED 15495 127.0.0.1:7002",
        b"-CLUSTERDOWN the cluster is down",
        b"-LOADING it reads its data",
        b"-MASTERDOWN the link is down",
    ],
    ids=["moved", "cluster-down", "loading", "primary-down"],
)
def test_the_primary_is_read_when_the_replica_refuses(three_nodes, cluster, refusal):
    three_nodes.network.wait(cluster.get("a"))
    three_nodes.nodes[7102].refusals = [refusal + b"\r\n"]
    assert three_nodes.network.wait(cluster.get("a"), 1) == b"1"
    assert reads(three_nodes.nodes[7002]) == 1


def test_an_error_reply_of_a_replica_is_returned(three_nodes, cluster):
    with pytest.raises(WrongType):
        three_nodes.network.wait(cluster.llen("a"))
    assert b"LLEN" not in three_nodes.nodes[7002].names()


def test_the_connection_to_a_removed_replica_is_closed(three_nodes, cluster):
    three_nodes.network.wait(cluster.get("a"))
    assert three_nodes.network.alive(7102)
    three_nodes.replicas.clear()
    three_nodes.network.wait(cluster.refresh())
    three_nodes.network.pump()
    assert not three_nodes.network.alive(7102)
    assert three_nodes.network.wait(cluster.get("a")) == b"1"


def test_closing_the_client_closes_connections_to_replicas(three_nodes, cluster):
    three_nodes.network.wait(cluster.get("a"))
    cluster.close()
    three_nodes.network.pump()
    assert not three_nodes.network.alive()


def test_an_unknown_value_of_read_from_is_refused(three_nodes):
    with pytest.raises(AddressError):
        three_nodes.network.cluster(read_from="nobody")
