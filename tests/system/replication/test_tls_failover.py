"""Failovers where every connection is TLS: a cluster's nodes and its bus; sentinels, what they watch and each other."""

import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
import redis
from redis.cluster import RedisCluster

import reference_servers
from budget import nightly_except

from system.conftest import program
from system.nodes import kill, own_slots, until, wait_in_step
from system.tls import NAME, SECURE, Secure, TlsProcess, keywords, secure, secure_cluster, sentinel_file, wait_whole

__all__ = ["secure"]  # a fixture


def cluster_client(node: TlsProcess) -> RedisCluster:
    return RedisCluster(host="127.0.0.1", port=node.port, **keywords(node.files))


def primary_client(*sentinels: TlsProcess) -> redis.Redis:
    given = keywords(sentinels[0].files)
    return redis.Sentinel([("127.0.0.1", each.port) for each in sentinels], sentinel_kwargs=given, **given).master_for(
        NAME
    )


def role_of(node: TlsProcess) -> str:
    return node.cli("ROLE").splitlines()[0]


def test_a_cluster_replaces_a_killed_primary(secure: Secure, count: Callable[[str, int], None]) -> None:
    nodes = secure_cluster(secure, [[program("miniredis-server")]] * 6, replicas=1)
    client = cluster_client(nodes[1])
    for number in range(300):
        client.set(f"k{number}", number)
    for primary in nodes[:3]:
        assert primary.cli("WAIT", "1", "20000") == "1\n"

    # Slots move, one way and the other.
    first, second = (node.cli("CLUSTER", "MYID").strip() for node in nodes[:2])
    nodes[0].cli("--cluster", "reshard", nodes[0].address, "--cluster-from", first, "--cluster-to", second,
                 "--cluster-slots", "20", "--cluster-yes")  # fmt: skip
    low, high = own_slots(nodes[0])[0].split("-")
    assert nodes[0].cli("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", low, str(int(low) + 50), "NODE", second) == "OK\n"
    until(lambda: "success" in nodes[0].cli("CLUSTER", "GETSLOTMIGRATIONS"), "slots do not move")
    assert int(low) + 50 < int(high)

    with socket.create_connection(("127.0.0.1", nodes[1].port + 10_000)) as stranger:
        stranger.sendall(b"no greeting of TLS\n")
        stranger.settimeout(20)
        assert b"M1" not in stranger.recv(4096)  # an alert at most, and no frame

    kill(nodes[0])
    count("kills", 1)
    until(lambda: [role_of(node) for node in nodes[3:]].count("master") == 1, "nobody was promoted")
    wait_whole(nodes[1:])
    client = cluster_client(nodes[1])
    assert [int(client.get(f"k{number}")) for number in range(300)] == list(range(300))
    assert client.set("after", "v")
    assert "All 16384 slots covered" in nodes[1].cli("--cluster", "check", nodes[1].address)


@pytest.mark.parametrize("theirs", nightly_except(["redis8", "valkey"], "redis8"))
def test_nodes_of_redis_and_valkey_are_met_by_tls(secure: Secure, theirs: str) -> None:
    nodes = secure_cluster(secure, [reference_servers.command(theirs), *[[program("miniredis-server")]] * 2])
    for node in nodes:
        assert all(f"{each.address}@" in node.cli("CLUSTER", "NODES") for each in nodes)
    client = cluster_client(nodes[1])
    for number in range(100):
        client.set(f"k{number}", number)
    assert all(node.cli("DBSIZE") != "0\n" for node in nodes)


def seen(sentinel: TlsProcess) -> dict[str, Any]:
    return sentinel.kept_client.sentinel_master(NAME)


@pytest.mark.parametrize("kind", nightly_except(["miniredis-sentinel", "redis-sentinel"], "miniredis-sentinel"))
def test_sentinels_replace_a_killed_primary(
    secure: Secure, tmp_path: Path, kind: str, count: Callable[[str, int], None]
) -> None:
    server = program("miniredis-server")
    primary = secure([server], *SECURE)
    replica = secure([server], *SECURE, "--replicaof", "127.0.0.1", str(primary.port))
    wait_in_step(replica)
    sentinels = []
    for number in range(3):
        settings = "down-after-milliseconds 1000", "failover-timeout 10000"
        config = sentinel_file(tmp_path / f"sentinel{number}.conf", primary, 2, *settings)
        command = program(kind) if kind == "miniredis-sentinel" else kind
        sentinels.append(secure([command, config], "--tls-replication", "yes"))
    until(lambda: all(seen(each)["num-other-sentinels"] == 2 for each in sentinels), "they do not meet")
    until(lambda: all(seen(each)["num-slaves"] == 1 for each in sentinels), "the replica is not found")
    assert primary.cli("SET", "k", "v") == "OK\n"
    assert primary.cli("WAIT", "1", "20000") == "1\n"

    kill(primary)
    count("kills", 1)
    until(lambda: all(seen(each)["port"] == replica.port for each in sentinels), "no failover")
    until(lambda: role_of(replica) == "master", "it was not promoted")
    client = replica.client()
    assert client.get("k") == b"v"
    assert client.set("after", "v")


class Writer(Thread):
    """Increments a counter on the primary that the sentinels name, until `is_stopped`."""

    def __init__(self, sentinels: list[TlsProcess]) -> None:
        super().__init__(daemon=True)
        self.client = primary_client(*sentinels)
        self.acknowledged = 0
        self.is_stopped = False

    def run(self) -> None:
        while not self.is_stopped:
            with suppress(redis.RedisError):
                self.client.incr("counter")
                self.acknowledged += 1

    def wait_for_writes(self) -> None:
        goal = self.acknowledged + 200
        until(lambda: self.acknowledged >= goal, "the writes have stopped")


@pytest.mark.alone
def test_twistd_servers_fail_over_under_load_without_a_problem(
    secure: Secure, tmp_path: Path, count: Callable[[str, int], None]
) -> None:
    twistd = [program("twistd"), "-n", "--pidfile=", "miniredis"]
    primary = secure(twistd, *SECURE)
    follow = ["--replicaof", "127.0.0.1", str(primary.port)]
    servers = [primary, *[secure(twistd, *SECURE, *follow, wait=False) for _ in range(2)]]
    until(lambda: primary.cli("INFO", "replication").count("state=online") == 2, "no sync")
    sentinels = []
    for number in range(3):
        settings = "down-after-milliseconds 2000", "failover-timeout 4000", "parallel-syncs 2"
        config = sentinel_file(tmp_path / f"sentinel{number}.conf", primary, 2, *settings)
        sentinels.append(secure([*twistd, config, "--sentinel"], "--tls-replication", "yes", wait=False))
    for sentinel in sentinels:
        sentinel.wait_ready()
        assert sentinel.cli("SENTINEL", "DEBUG", "info-period", "1000", "publish-period", "500") == "OK\n"
    clients = {each: each.client() for each in servers + sentinels}

    def agreed_primary(old: TlsProcess | None, replicas: int) -> TlsProcess:
        def candidates() -> list[TlsProcess]:
            ports = {clients[each].sentinel_master(NAME)["port"] for each in sentinels}
            return [each for each in servers if ports == {each.port} and each is not old]

        until(lambda: bool(candidates()), "the sentinels do not agree")
        new = candidates()[0]
        until(lambda: new.cli("INFO", "replication").count("state=online") == replicas, "the replicas do not follow")
        return new

    for sentinel in sentinels:
        until(lambda each=sentinel: "OK 3 usable" in each.cli("SENTINEL", "CKQUORUM", NAME), "they do not meet")
    writer = Writer(sentinels)
    writer.start()
    try:
        writer.wait_for_writes()
        assert sentinels[0].cli("SENTINEL", "FAILOVER", NAME, "COORDINATED") == "OK\n"
        second = agreed_primary(primary, 2)
        writer.wait_for_writes()
        acknowledged = writer.acknowledged
        assert int(clients[second].get("counter")) >= acknowledged
        for each, client in clients.items():
            assert client.info("problems") == {"problems": 0}
            assert "Problem " not in each.output  # the log has each problem that was ever listed

        for sentinel in sentinels:
            until(
                lambda each=sentinel: (
                    [replica["master-port"] for replica in clients[each].sentinel_slaves(NAME)] == [second.port] * 2
                ),
                "the replicas are not seen",
            )
        kill(second)
        count("kills", 1)
        third = agreed_primary(second, 1)
        writer.wait_for_writes()
        assert int(clients[third].get("counter")) > acknowledged
    finally:
        writer.is_stopped = True
        writer.join()


def test_a_client_finds_the_primary_by_tls_sentinels(secure: Secure, tmp_path: Path) -> None:
    primary = secure([program("miniredis-server")], *SECURE)
    config = sentinel_file(tmp_path / "sentinel.conf", primary, 1)
    sentinel = secure([program("miniredis-sentinel"), config], "--tls-replication", "yes")
    until(lambda: seen(sentinel)["runid"] != "", "it is not seen")
    assert primary_client(sentinel).set("k", "v")


@pytest.mark.nightly
def test_a_group_reports_a_certificate_that_only_a_takeover_checks(secure: Secure) -> None:
    server, words = [program("miniredis-server")], [*SECURE, "--min-sync-replicas", "1"]
    primary = secure(server, *words)
    for _ in range(2):
        secure(server, *words, "--replicaof", "127.0.0.1", str(primary.port), "--replica-announce-ip", "localhost")
    until(lambda: "sync_survivable_failures:1" in primary.cli("INFO", "replication"), "the group is not healthy")
    primary.cli("CONFIG", "SET", "tls-expected-peer-name", "other.example")
    until(lambda: "status=tls-failed" in primary.cli("INFO", "replication"), "no warning")
    assert "sync_survivable_failures:0" in primary.cli("INFO", "replication")
