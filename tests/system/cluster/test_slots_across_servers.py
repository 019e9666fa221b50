"""Slots move with all their keys between miniredis, Redis 8 and Valkey 9 while clients write."""

from collections.abc import Iterator

import pytest

from system.cluster.test_cluster import unharmed_load
from system.nodes import NodeProcess, Nodes, run_cli, until, wait_agreed, wait_in_step

#: Keys of slot 0, of every type that all three have.
TYPES = """
SET {06S}string value
SET {06S}expiring value PX 100000
RPUSH {06S}list a b c
SADD {06S}set a b
SADD {06S}numbers 1 2 3
HSET {06S}hash f v g w
HSET {06S}fields f v g w
HPEXPIREAT {06S}fields 4000000000000 FIELDS 1 f
ZADD {06S}sorted 1 a 2.5 b
XADD {06S}stream 1-1 f v
XGROUP CREATE {06S}stream readers 0
XREADGROUP GROUP readers one STREAMS {06S}stream >
PFADD {06S}count a b c
"""


class Mixed(Nodes):
    """A miniredis, one of theirs, and another miniredis."""

    def __init__(self, theirs: str) -> None:
        self.theirs = theirs
        super().__init__([NodeProcess(reference=kind) for kind in ("", theirs, "")], 0)
        self.ours, self.other, _ = self.processes

    def move(self, source: NodeProcess, target: NodeProcess, *slots: int, is_asked_for: bool) -> None:
        """By the command of the one or of the other node, as far as they have it."""
        words = [str(slot) for slot in slots]
        if is_asked_for:
            target.cli("CLUSTER", "MIGRATION", "IMPORT", *words)
        else:
            assert source.cli("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *words, "NODE", target.id()).strip() == "OK"
        key = KEYS_OF[slots[0]]
        for node in self.processes:
            is_owner = node is target
            until(lambda node=node, is_owner=is_owner: node.serves(key) == is_owner, reported(source, target))


#: A key of each slot with which a range begins here.
KEYS_OF = {0: "{06S}", 100: "5fc9"}


def reported(*nodes: NodeProcess) -> str:
    commands = ("GETSLOTMIGRATIONS", "MIGRATION STATUS ALL")
    return "\n".join(node.cli("CLUSTER", *words.split(), check=False) for node in nodes for words in commands)


@pytest.fixture(scope="module", params=["redis8", "valkey"])
def mixed(request: pytest.FixtureRequest) -> Iterator[Mixed]:
    with Mixed(request.param) as running:
        yield running


def digests(node: NodeProcess) -> dict[str, str]:
    keys = sorted({word for word in TYPES.split() if word.startswith("{06S}")})
    keys.remove("{06S}fields")  # of which Valkey has a digest of its own
    return {key: node.cli("DEBUG", "DIGEST-VALUE", key).strip() for key in keys}


@pytest.mark.parametrize("is_asked_for", [False, True], ids=["sent", "fetched"])
def test_values_of_all_types_go_and_come_back(mixed: Mixed, is_asked_for: bool) -> None:
    ours, other = mixed.ours, mixed.other
    for line in TYPES.strip().split("\n"):
        ours.cli(*line.split())
    before = digests(ours)
    assert len(set(before.values())) == len(before)
    # A Valkey only sends, a Redis only fetches: the other node's command is one of ours then.
    mixed.move(ours, other, 0, 10, is_asked_for=is_asked_for and mixed.theirs == "redis8")
    assert digests(other) == before
    assert 0 < int(other.cli("PTTL", "{06S}expiring")) <= 100_000
    assert other.cli("HPEXPIRETIME", "{06S}fields", "FIELDS", "2", "f", "g").split() == ["4000000000000", "-1"]
    assert other.cli("XPENDING", "{06S}stream", "readers").split()[0] == "1"
    mixed.move(other, ours, 0, 10, is_asked_for=is_asked_for or mixed.theirs == "redis8")
    assert digests(ours) == before
    assert sorted(ours.cli("HGETALL", "{06S}fields").split()) == ["f", "g", "v", "w"]
    ours.cli("DEL", "{06S}fields", *before)


def test_what_the_target_cannot_hold_stays(mixed: Mixed) -> None:
    ours, other = mixed.ours, mixed.other
    if mixed.theirs == "redis8":
        ours.cli("JSON.SET", "{06S}key", "$", "1")
    else:
        ours.cli("ARSET", "{06S}key", "0", "a")
    ours.cli("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "10", "NODE", other.id())
    until(lambda: "failed" in ours.cli("CLUSTER", "GETSLOTMIGRATIONS").split("EXPORT")[1], "it does not end")
    if mixed.theirs == "redis8":
        until(lambda: "canceled" in other.cli("CLUSTER", "MIGRATION", "STATUS", "ALL"), "Redis would try again")
    assert ours.cli("SET", "{06S}key", "v").strip() == "OK"
    assert ours.cli("DEL", "{06S}key").strip() == "1"


def test_replicas_of_the_other_kind_get_what_comes_and_goes(mixed: Mixed) -> None:
    ours, other = mixed.ours, mixed.other
    replicas = [NodeProcess(reference=mixed.theirs), NodeProcess()]
    try:
        for replica, primary in zip(replicas, (ours, other), strict=True):
            replica.wait_ready()
            run_cli("--cluster", "add-node", replica.address, primary.address, "--cluster-slave",
                    "--cluster-master-id", primary.id())  # fmt: skip
            wait_in_step(replica)
        assert ours.cli("HSET", "{06S}hash", "f", "v").strip() == "1"
        for source, target in ((ours, other), (other, ours)):
            mixed.move(source, target, 0, 10, is_asked_for=target is ours or mixed.theirs == "redis8")
            target.cli("SET", "{06S}string", str(target.port))
            connection = target.connect()
            assert connection(b"SET", b"{06S}last", b"v") == b"+OK\r\n"
            assert connection(b"WAIT", b"1", b"20000") == b":1\r\n"
            connection.close()
            reading = replicas[0 if target is ours else 1].connect()
            reading(b"READONLY")
            # WAIT confirms the data.  The replica learns of the slot's new owner by the bus.
            until(lambda reading=reading: not reading(b"EXISTS", b"{06S}").startswith(b"-MOVED"), "it redirects")
            assert reading(b"HGET", b"{06S}hash", b"f") == b"$1\r\nv\r\n"
            assert reading(b"GET", b"{06S}string") == b"$5\r\n%d\r\n" % target.port
            reading.close()
        ours.cli("DEL", "{06S}hash", "{06S}string", "{06S}last")
    finally:
        for replica in replicas:
            run_cli("--cluster", "del-node", ours.address, replica.id(), check=False)
            replica.remove()


def test_slots_move_at_once_under_load(mixed: Mixed) -> None:
    ours, other = mixed.ours, mixed.other
    is_redis = mixed.theirs == "redis8"
    with unharmed_load(mixed, clients=3):
        mixed.move(ours, other, 100, 3000, is_asked_for=is_redis)
        mixed.move(other, ours, 100, 3000, is_asked_for=True)
    assert "All 16384 slots covered" in mixed.check()


def test_redis_cli_reshards_under_load(mixed: Mixed) -> None:
    ours, other = mixed.ours, mixed.other
    with unharmed_load(mixed):
        for source, target in ((ours, other), (other, ours)):
            ours.reshard(source.id(), target, 30)
            wait_agreed(ours.address)
        run_cli("--cluster", "rebalance", ours.address, "--cluster-threshold", "1")


@pytest.mark.nightly
@pytest.mark.parametrize("kinds", [("", "valkey"), ("valkey", "")], ids=["to valkey", "from valkey"])
def test_setslot_reaches_a_replica_of_the_other_kind(kinds: tuple[str, str]) -> None:
    nodes = Nodes([NodeProcess(reference=kind) for kind in (kinds[0], "", "")], 0)
    source, target, _ = nodes.processes
    heir = NodeProcess(reference=kinds[1])
    nodes.processes.append(heir)
    try:
        heir.wait_ready()
        run_cli(
            "--cluster", "add-node", heir.address, source.address, "--cluster-slave", "--cluster-master-id", source.id()
        )
        until(lambda: "state=online" in source.cli("INFO", "replication"), "no sync")
        until(lambda: all("slave" in node.cli("CLUSTER", "NODES") for node in nodes.processes), "no replica")
        assert target.cli("CLUSTER", "SETSLOT", "0", "IMPORTING", source.id()).strip() == "OK"
        assert source.cli("CLUSTER", "SETSLOT", "0", "MIGRATING", target.id()).strip() == "OK"
        assert heir.cli("CLUSTER", "FAILOVER").strip() == "OK"
        until(lambda: heir.cli("GET", "{06S}moved").strip() == f"ASK 0 {target.address}", "no redirection", 20)
    finally:
        nodes.remove()
