"""Clusters with a password: how they start, get a secret, take nodes of other servers, and are backed up."""

from pathlib import Path

import pytest
from redis import RedisCluster

from system.conftest import program
from system.nodes import NodeProcess, Nodes, free_node_ports, run_cli, until
from system.programs import local_cluster, output_of
from system.tls import Secure, keywords, secure, secure_cluster

__all__ = ["secure"]  # a fixture
PASSWORD = "sesame"
LOGINS = ["--requirepass", PASSWORD, "--masterauth", PASSWORD]
OPEN_BUS = ["--cluster-bus-port-protected-mode", "no"]
KEYS = [b"key%d" % number for number in range(200)]


@pytest.fixture(autouse=True)
def password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)


def fill(port: int) -> None:
    with RedisCluster("127.0.0.1", port, password=PASSWORD) as client:
        for key in KEYS:
            client.set(key, key)


def has_keys(port: int) -> bool:
    with RedisCluster("127.0.0.1", port, password=PASSWORD) as client:
        return [client.get(key) for key in KEYS] == KEYS


@pytest.mark.parametrize(
    "kinds", [("", "", ""), ("redis8", "redis8", ""), ("valkey", "", "valkey")], ids=["ours", "redis8", "valkey"]
)
def test_a_backup_starts_as_a_local_cluster(tmp_path: Path, kinds: tuple[str, ...]) -> None:
    with Nodes([NodeProcess(*LOGINS, *([] if kind else OPEN_BUS), reference=kind) for kind in kinds], 0) as nodes:
        fill(nodes.processes[0].port)
        assert "Keys: 200;" in output_of(program("miniredis"), "backup", nodes.processes[0].address, tmp_path / "copy")
    port = free_node_ports(4)
    words = ["--dir", str(tmp_path / "copy"), "--port", str(port), "--bind", "127.0.0.1", "--requirepass", PASSWORD]
    for _ in range(2):  # the second start finds a cluster
        with local_cluster("4", *words, "--repl-diskless-sync-delay", "0"):
            assert has_keys(port)
            until(lambda: "link_status:up" in run_cli("-p", str(port + 3), "INFO", "replication"))
            assert run_cli("-p", str(port + 3), "DBSIZE") == run_cli("-p", str(port), "DBSIZE")


def test_a_cluster_with_tls_takes_a_password_and_is_backed_up(secure: Secure, files: Path, tmp_path: Path) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("REDISCLI_AUTH")
        nodes = secure_cluster(secure, [[program("miniredis-server")]] * 3)
        nodes[0].cli("-c", "SET", "key", "value")
        assert [node.cli("CONFIG", "SET", "requirepass", PASSWORD) for node in nodes] == ["OK\n"] * 3
    query = "&".join(f"{name}={path}" for name, path in keywords(files).items() if name.startswith("ssl_"))
    said = output_of(program("miniredis"), "backup", f"rediss://{nodes[0].address}?{query}", tmp_path / "copy")
    assert "Keys: 1;" in said and "shards: 3" in said


def test_a_cluster_with_an_open_bus_restarts_node_by_node_and_then_gets_a_secret() -> None:
    """These are the steps of an upgrade from a release whose bus was open by default."""
    with Nodes([NodeProcess(*LOGINS, *OPEN_BUS, "--appendonly", "yes") for _ in range(3)], 0) as nodes:
        fill(nodes.processes[0].port)
        for node in nodes.processes:
            node.process.terminate()
            node.process.wait()
            node.start_again()
            node.wait_ready()
            nodes.wait_ok()
        for node in nodes.processes:
            assert node.cli("CONFIG", "SET", "cluster-secret", "s", "cluster-bus-port-protected-mode", "yes") == "OK\n"
        for node in nodes.processes:
            until(lambda node=node: node.cli("CLUSTER", "NODES").count(" connected") == 3)
        assert has_keys(nodes.processes[0].port)
