"""The bus already works while a node loads its data."""

from miniredis.cluster.cluster import Cluster

from cluster.harness import MemoryCluster


def test_a_node_follows_a_new_primary_only_after_it_has_loaded_its_data(monkeypatch):
    """Otherwise the rest of its own log would change the data of the full sync."""
    joined = MemoryCluster()
    primary = joined.add()
    with monkeypatch.context() as patch:
        patch.setattr(Cluster, "begin", lambda self: None)
        node = joined.add()
    primary.call("CLUSTER", "MEET", "127.0.0.1", node.port)
    joined.run(2)
    node.view.follow(node.view.find(primary.id))
    replication = node.engine.role.replication
    assert not replication.is_following()
    node.cluster.begin()
    assert replication.primary_address() == ("127.0.0.1", primary.port)
