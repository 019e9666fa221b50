"""Search in clusters of real processes: over TLS, with passwords, with nodes that die."""

from __future__ import annotations

from pathlib import Path

import pytest
from redis.cluster import RedisCluster

from system.conftest import program
from system.nodes import NodeProcess, Nodes, free_node_port, until
from system.server.test_tls import TlsProcess

PASSWORD = "a secret of all nodes"


def total(reply: str) -> int:
    return int(reply.split("\n")[0])


def test_a_replica_answers_for_its_shard(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)
    secured = ["--requirepass", PASSWORD, "--masterauth", PASSWORD]
    nodes = Nodes([NodeProcess(*secured) for _ in range(6)], 1)
    try:
        first, second, *_ = nodes.processes
        assert first.cli("FT.CREATE", "i", "PREFIX", "1", "d:", "SCHEMA", "n", "NUMERIC", "SORTABLE") == "OK\n"
        client = RedisCluster(host="127.0.0.1", port=first.port, password=PASSWORD, socket_timeout=10)
        for number in range(90):
            client.hset(f"d:{number}", "n", str(number))
        for replica in nodes.processes[3:]:
            until(lambda replica=replica: "\ni\n" in f"\n{replica.cli('FT._LIST')}", "no index")  # type: ignore[misc]
        for node in nodes.processes:
            assert total(node.cli("FT.SEARCH", "i", "@n:[10 49]", "NOCONTENT")) == 40
            until(lambda node=node: total(node.cli("FT.SEARCH", "i", "*")) == 90, "documents are missing")  # type: ignore[misc]
        until(lambda: sum(int(each.cli("DBSIZE")) for each in nodes.processes[3:]) == 90, "the replicas lag")
        until(lambda: first.cli("CLUSTER", "NODES").count("slave") == 3, "the replicas are not known")
        # Nobody has replaced the primary yet.
        second.kill()
        assert total(first.cli("FT.SEARCH", "i", "*", "LIMIT", "0", "0")) == 90
        summed = first.cli("FT.AGGREGATE", "i", "*", "GROUPBY", "0", "REDUCE", "SUM", "1", "@n", "AS", "s")
        assert summed.split() == ["1", "s", str(sum(range(90)))]
    finally:
        nodes.remove()


def test_nodes_ask_each_other_by_tls(files: Path) -> None:
    cluster = ["--save", "", "--cluster-enabled", "yes", "--tls-cluster", "yes", "--tls-replication", "yes"]
    nodes: list[TlsProcess] = []
    try:
        for _ in range(3):
            nodes.append(TlsProcess(files, [program("miniredis-server")], *cluster, port=free_node_port()))
        for node in nodes:
            node.wait_ready()
        addresses = [f"127.0.0.1:{node.tls_port}" for node in nodes]
        assert "slots covered" in nodes[0].cli("--cluster", "create", *addresses, "--cluster-yes")
        until(lambda: all("cluster_state:ok" in node.cli("CLUSTER", "INFO") for node in nodes), "no cluster")
        assert nodes[0].cli("FT.CREATE", "i", "SCHEMA", "t", "TEXT") == "OK\n"
        for number in range(20):
            nodes[0].cli("-c", "HSET", f"k{number}", "t", "hello")
        assert [total(node.cli("FT.SEARCH", "i", "hello", "NOCONTENT")) for node in nodes] == [20, 20, 20]
    finally:
        for node in nodes:
            assert "Traceback" not in node.output, node.output[-3000:]
            node.remove()
