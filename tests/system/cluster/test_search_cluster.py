"""Search in clusters of real processes: over TLS, with passwords, with nodes that die."""

import pytest
from redis.cluster import RedisCluster

from system.conftest import program
from system.nodes import NodeProcess, Nodes, kill, until
from system.tls import Secure, secure, secure_cluster

__all__ = ["secure"]  # a fixture
PASSWORD = "a secret of all nodes"


def total(reply: str) -> int:
    return int(reply.split("\n")[0])


def test_a_replica_answers_for_its_shard(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)
    secured = ["--requirepass", PASSWORD, "--masterauth", PASSWORD, "--cluster-secret", "of the nodes"]
    with Nodes([NodeProcess(*secured) for _ in range(6)], 1) as nodes:
        first, second, *_ = nodes.processes
        assert first.cli("FT.CREATE", "i", "PREFIX", "1", "d:", "SCHEMA", "n", "NUMERIC", "SORTABLE") == "OK\n"
        client = RedisCluster(host="127.0.0.1", port=first.port, password=PASSWORD, socket_timeout=10)
        for number in range(90):
            client.hset(f"d:{number}", "n", str(number))
        for replica in nodes.processes[3:]:
            until(lambda replica=replica: "\ni\n" in f"\n{replica.cli('FT._LIST')}", "no index")
        for node in nodes.processes:
            assert total(node.cli("FT.SEARCH", "i", "@n:[10 49]", "NOCONTENT")) == 40
            until(lambda node=node: total(node.cli("FT.SEARCH", "i", "*")) == 90, "documents are missing")
        until(lambda: sum(int(each.cli("DBSIZE")) for each in nodes.processes[3:]) == 90, "the replicas lag")
        until(lambda: first.cli("CLUSTER", "NODES").count("slave") == 3, "the replicas are not known")
        # Nobody has replaced the primary yet.
        kill(second)
        assert total(first.cli("FT.SEARCH", "i", "*", "LIMIT", "0", "0")) == 90
        summed = first.cli("FT.AGGREGATE", "i", "*", "GROUPBY", "0", "REDUCE", "SUM", "1", "@n", "AS", "s")
        assert summed.split() == ["1", "s", str(sum(range(90)))]


def test_nodes_ask_each_other_by_tls(secure: Secure) -> None:
    nodes = secure_cluster(secure, [[program("miniredis-server")]] * 3)
    assert nodes[0].cli("FT.CREATE", "i", "SCHEMA", "t", "TEXT") == "OK\n"
    for number in range(20):
        nodes[0].cli("-c", "HSET", f"k{number}", "t", "hello")
    assert [total(node.cli("FT.SEARCH", "i", "hello", "NOCONTENT")) for node in nodes] == [20, 20, 20]
