"""Partitions of a real network: an isolated primary stops in time, the majority goes on, no promised write is lost."""

import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from oracle.wire import SocketConnection
from system.networks import Networks
from system.nodes import TIMEOUT_MS, NodeProcess, shared_view, until, wait_in_step

pytestmark = pytest.mark.alone

#: What an isolated primary may take longer than a node timeout.
GRACE_S = 0.6
OURS = ""


class HostedNode(NodeProcess):
    """A node in a network of its own."""

    def __init__(self, networks: Networks, number: int, reference: str) -> None:
        self.networks = networks
        self.number = number
        words = () if reference else ("--cluster-bus-port-protected-mode", "no")
        super().__init__(*words, host=networks.host(number), prefix=networks.prefix(number), reference=reference)

    def connect(self) -> SocketConnection:
        return self.networks.connect(self.number, self.host, self.port)

    def wait_ready(self) -> None:
        until(lambda: self.cli("PING") == "PONG\n", "no answer")

    def cli(self, *words: str) -> str:
        return super().cli(*words, check=False)


@pytest.fixture
def hosts(request: pytest.FixtureRequest) -> Iterator[list[HostedNode]]:
    """Three primaries on hosts 1 to 3, their replicas on 4 to 6.  The parameter names the server of each group."""
    primaries, replicas = getattr(request, "param", (OURS, OURS))
    networks = Networks(6)
    nodes: list[HostedNode] = []
    try:
        nodes += [HostedNode(networks, number, primaries if number <= 3 else replicas) for number in range(1, 7)]
        for node in nodes:
            node.wait_ready()
        command = ["redis-cli", "--cluster", "create", *[node.address for node in nodes], "--cluster-replicas", "1",
                   "--cluster-yes"]  # fmt: skip
        subprocess.run([*networks.prefix(1), *command], check=True, capture_output=True, timeout=120)
        until(lambda: all(node.state() == "ok" for node in nodes), "not ok")
        wait_in_step(*nodes[3:])
        yield nodes
    finally:
        for node in nodes:
            node.remove()
        networks.remove()


def tag_of(node: HostedNode) -> bytes:
    """Something that hashes to a slot of this node."""
    for number in range(10_000):
        if node.cli("EXISTS", f"{{{number}}}").strip() == "0":
            return b"{%d}" % number
    raise AssertionError("it has no slots")


def replica_of(primary: HostedNode, nodes: list[HostedNode]) -> HostedNode:
    (replica,) = (node for node in nodes if node.cli("ROLE").split()[:2] == ["slave", primary.host])
    return replica


def test_an_isolated_primary_stops_and_its_replica_goes_on(
    hosts: list[HostedNode], count: Callable[[str, int], None]
) -> None:
    networks = hosts[0].networks
    victim = hosts[0]
    tag = tag_of(victim)
    inside, outside = victim.connect(), replica_of(victim, hosts).connect()
    acknowledged: list[bytes] = []
    number = 0

    def write() -> bytes:
        nonlocal number
        number += 1
        return inside(b"SET", tag + b"%d" % number, b"%d" % number)

    for _ in range(200):
        assert write() == b"+OK\r\n"
        if inside(b"WAIT", b"1", b"1000") == b":1\r\n":
            acknowledged.append(tag + b"%d" % number)
    assert len(acknowledged) > 150
    networks.plug(victim.number, 1)
    cut = time.monotonic()
    last_write_s = 0.0
    back_s = 0.0
    while time.monotonic() - cut < 15 and not (back_s and time.monotonic() - cut > 2 * TIMEOUT_MS / 1000):
        if write() == b"+OK\r\n":
            last_write_s = time.monotonic() - cut
        if not back_s and outside(b"SET", tag, b"v") == b"+OK\r\n":
            back_s = time.monotonic() - cut
        time.sleep(0.005)
    count("kills", 1)
    print(f"isolated primary stopped after {last_write_s:.2f} s, its replica served after {back_s:.2f} s")
    assert last_write_s < TIMEOUT_MS / 1000 + GRACE_S
    assert 0 < back_s < 2 * TIMEOUT_MS / 1000
    assert last_write_s < back_s, "both took writes"
    networks.plug(victim.number, 0)
    until(lambda: "myself,slave" in victim.cli("CLUSTER", "NODES"), "it does not follow")
    for node in hosts:
        until(lambda node=node: node.state() == "ok", "not ok")
    lost = [key for key in acknowledged if outside(b"EXISTS", key) != b":1\r\n"]
    assert lost == []


@pytest.mark.parametrize(
    ("hosts", "partitions"),
    [((OURS, "redis8"), 1), (("valkey", OURS), 2)],
    indirect=["hosts"],
    ids=["redis8", "valkey"],
)
def test_partitions_of_a_mixed_cluster_lose_no_write_that_wait_has_confirmed(
    hosts: list[HostedNode], partitions: int, count: Callable[[str, int], None]
) -> None:
    """A primary is isolated, and then the replica that has replaced it: so each kind of server replaces the other.

    Redis 8.8 is not isolated: delayed messages can make it hang, as the test of a frozen primary describes.
    """
    pair = hosts[0], replica_of(hosts[0], hosts)
    tag = tag_of(hosts[0])
    confirmed: list[bytes] = []
    for primary, replica in (pair, pair[::-1])[:partitions]:
        client = primary.connect()
        for _ in range(100):
            confirmed.append(tag + b"%d" % len(confirmed))
            assert client(b"SET", confirmed[-1], b"v") == b"+OK\r\n"
            assert client(b"WAIT", b"1", b"5000") == b":1\r\n"
        primary.networks.plug(primary.number, 1)
        assert client(b"SET", tag, b"v") == b"+OK\r\n"
        assert client(b"WAIT", b"1", b"100") == b":0\r\n"
        client.close()
        wait_replaced(primary, replica, hosts)
        count("kills", 1)
        assert replica.cli("EXISTS", *map(bytes.decode, confirmed)) == f"{len(confirmed)}\n"
        assert primary.cli("DEBUG", "DIGEST") == replica.cli("DEBUG", "DIGEST")


def wait_replaced(isolated: HostedNode, replica: HostedNode, nodes: list[HostedNode]) -> None:
    """Wait for the failover, end the partition, and wait until all nodes agree."""
    until(lambda: replica.cli("ROLE").startswith("master"), "the replica does not take over")
    isolated.networks.plug(isolated.number, 0)
    until(lambda: "link_status:up" in isolated.cli("INFO", "replication"), "the old primary does not follow")
    until(lambda: all(node.state() == "ok" for node in nodes), "not ok")
    until(lambda: len({shared_view(node.cli("CLUSTER", "NODES")) for node in nodes}) == 1, "the nodes do not agree")
