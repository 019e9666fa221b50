"""Clusters in which some nodes are miniredis and the others Redis 8 or Valkey 9, managed by redis-cli."""

import signal
from collections.abc import Iterator

import pytest
from redis import Redis
from redis.cluster import RedisCluster

from budget import nightly_except

from oracle.wire import SocketConnection
from system.nodes import NodeProcess, Nodes, kill, own_slots, run_cli, shared_view, until, wait_in_step

OURS = ""


class MixedNodes(Nodes):
    """Three primaries (theirs, ours, ours), then the replica of each (ours, theirs, theirs)."""

    def __init__(self, theirs: str) -> None:
        self.theirs = theirs
        kinds = (theirs, OURS, OURS, OURS, theirs, theirs)
        super().__init__([NodeProcess("--cluster-node-timeout", "1000", reference=kind) for kind in kinds], 1)
        # redis-cli chooses the pairs at random.
        pairs = list(zip(self.processes[:3], self.processes[3:], strict=True))
        for primary, replica in pairs:
            assert replica.cli("CLUSTER", "REPLICATE", primary.id()) == "OK\n"
        wait_in_step(*self.processes[3:])
        self.wait_same()

    def pictures(self) -> set[str]:
        """What the nodes believe, as far as all must believe the same."""
        return {shared_view(process.cli("CLUSTER", "NODES", check=False)) for process in self.alive()}

    def wait_same(self) -> None:
        until(lambda: len(self.pictures()) == 1, "the nodes do not believe the same")
        self.wait_ok()


@pytest.fixture(scope="module", params=nightly_except(["redis8", "valkey"], "redis8"))
def mixed(request: pytest.FixtureRequest) -> Iterator[MixedNodes]:
    with MixedNodes(request.param) as running:
        yield running


def fill(nodes: Nodes, count: int = 300) -> RedisCluster:
    """Some keys everywhere, through a client that starts at one node and follows MOVED to the others."""
    cluster = RedisCluster(host="127.0.0.1", port=nodes.alive()[0].port, socket_timeout=10)
    for number in range(count):
        cluster.set(f"key{number}", number)
    return cluster


def assert_whole(cluster: RedisCluster, count: int = 300) -> None:
    assert [int(cluster.get(f"key{number}") or -1) for number in range(count)] == list(range(count))


def test_all_nodes_show_the_same_cluster(mixed: MixedNodes) -> None:
    assert "All 16384 slots covered" in mixed.check()
    assert_whole(fill(mixed))
    for command in ("CLUSTER SLOTS", "CLUSTER SHARDS"):
        until(lambda command=command: len({_shown(process, command) for process in mixed.processes}) == 1, command)


def _shown(process: NodeProcess, command: str) -> str:
    """Ranges of slots, each with the names, addresses and roles of its nodes, in one order."""
    with Redis(port=process.port, protocol=3) as client:
        reply = client.execute_command(command)
    if command == "CLUSTER SLOTS":
        return repr(sorted([*row[:2], row[2][:3], sorted(node[:3] for node in row[3:])] for row in reply))
    reported = [b"id", b"ip", b"port", b"role", b"health"]
    shards = [
        [shard[b"slots"], sorted([node[name] for name in reported] for node in shard[b"nodes"])] for shard in reply
    ]
    return repr(sorted(shards))


def test_published_messages_reach_clients_of_all_nodes(mixed: MixedNodes) -> None:
    listening = [process.connect() for process in mixed.processes]
    for connection in listening:
        connection(b"SUBSCRIBE", b"news")
    for process in mixed.processes:
        process.cli("PUBLISH", "news", str(process.port))
    sent = {b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\n%d\r\n" % process.port for process in mixed.processes}
    for connection in listening:
        assert set(connection.frames(len(sent))) == sent
        connection.close()


def test_messages_of_a_shard_reach_its_replica(mixed: MixedNodes) -> None:
    for primary, replica in zip(mixed.processes[:3], mixed.processes[3:], strict=True):
        channel = next(name for name in map(str, range(1000)) if primary.serves(name))
        listening = replica.connect()
        listening(b"READONLY")
        listening(b"SSUBSCRIBE", channel.encode())
        primary.cli("SPUBLISH", channel, "hello")
        assert b"hello" in listening.frames(1)[0]
        listening.close()


def test_primaries_and_replicas_change_places(mixed: MixedNodes) -> None:
    cluster = fill(mixed)
    for primary, replica in zip(mixed.processes[:2], mixed.processes[3:5], strict=True):
        for new in (replica, primary):
            wait_in_step(new)
            assert new.cli("CLUSTER", "FAILOVER").strip() == "OK"
            until(lambda new=new: new.cli("ROLE").startswith("master"), "it did not take over", 20)
            mixed.wait_same()
    assert_whole(cluster)


def test_a_frozen_or_killed_primary_is_replaced_by_a_replica_of_the_other_kind(mixed: MixedNodes) -> None:
    """The frozen one wakes up in a cluster that has gone on without it; the killed one starts anew.

    Redis 8.8 is not the frozen one: an old message of its replica, received after the new configuration, makes it
    search for the primary of its primary for ever.
    """
    cluster = fill(mixed)
    frozen = mixed.processes[1 if mixed.theirs == "redis8" else 0]
    for primary, replica in zip(mixed.processes[:2], mixed.processes[3:5], strict=True):
        until(lambda pair=(primary, replica): _is_in_step(*pair), "writes are on their way")
        is_frozen = primary is frozen
        if is_frozen:
            primary.process.send_signal(signal.SIGSTOP)
        else:
            kill(primary)
        until(lambda replica=replica: replica.cli("ROLE").startswith("master"), "nobody took over", 30)
        if is_frozen:
            primary.process.send_signal(signal.SIGCONT)
        else:
            primary.start_again()
        primary.wait_ready()
        wait_in_step(primary)
        mixed.wait_same()
    assert_whole(cluster)


def _is_in_step(primary: NodeProcess, replica: NodeProcess) -> bool:
    offsets = [process.cli("INFO", "replication").split("master_repl_offset:")[1].split()[0]
               for process in (primary, replica)]  # fmt: skip
    return offsets[0] == offsets[1]


def test_redis_cli_moves_slots_and_nodes(mixed: MixedNodes) -> None:
    cluster = fill(mixed)
    first = mixed.alive()[0]
    extra = NodeProcess()
    try:
        extra.wait_ready()
        run_cli("--cluster", "add-node", extra.address, first.address)
        mixed.processes.append(extra)
        mixed.wait_same()
        first.reshard("all", extra, 15)
        mixed.wait_same()
        assert len(own_slots(extra)) == 3
        assert_whole(cluster)
        run_cli("--cluster", "rebalance", first.address, "--cluster-weight", f"{extra.id()}=0")
        mixed.wait_same()
        mixed.processes.remove(extra)
        run_cli("--cluster", "del-node", first.address, extra.id())
        until(lambda: not any(extra.id() in text for text in mixed.pictures()), "it was not forgotten")
    finally:
        extra.remove()
        if extra in mixed.processes:
            mixed.processes.remove(extra)
    mixed.wait_same()
    assert_whole(cluster)


def test_a_slot_left_open_is_fixed(mixed: MixedNodes) -> None:
    theirs, ours = (
        next(process for process in mixed.processes if _is_owner(process, is_ours)) for is_ours in (False, True)
    )
    slot = own_slots(theirs)[0].split("-")[0]
    assert theirs.cli("CLUSTER", "SETSLOT", slot, "MIGRATING", ours.id()).strip() == "OK"
    assert ours.cli("CLUSTER", "SETSLOT", slot, "IMPORTING", theirs.id()).strip() == "OK"
    run_cli("--cluster", "fix", ours.address, "--cluster-yes")
    check = mixed.check()
    assert "All 16384 slots covered" in check
    assert "[WARNING]" not in check


def _is_owner(process: NodeProcess, is_ours: bool) -> bool:
    return _is_miniredis(process) == is_ours and _has_role(process, "master")


def _is_miniredis(process: NodeProcess) -> bool:
    return "miniredis_version" in process.cli("INFO", "server")


def _has_role(process: NodeProcess, role: str) -> bool:
    return process.cli("ROLE").startswith(role)


def test_a_connection_is_told_where_a_key_is(mixed: MixedNodes) -> None:
    """Redirections name the same address, whichever node gives them."""
    reported: set[bytes] = set()
    for process in mixed.processes:
        connection: SocketConnection = process.connect()
        reply = connection(b"GET", b"key1")
        if reply.startswith(b"-MOVED"):
            reported.add(reply)
        connection.close()
    assert len(reported) == 1


@pytest.mark.parametrize("is_ours", [False, True], ids=["of theirs", "of ours"])
def test_a_replica_moves_to_a_primary_of_the_other_kind_that_has_none(mixed: MixedNodes, is_ours: bool) -> None:
    cluster = fill(mixed)
    if is_ours:
        spare = NodeProcess("--cluster-node-timeout", "1000")
        mixed.processes.append(spare)
        spare.wait_ready()
        run_cli("--cluster", "add-node", spare.address, mixed.processes[0].address, "--cluster-slave")
        mixed.wait_same()
    orphan = next(process for process in mixed.processes if _is_owner(process, not is_ours))
    giving, third = (process for process in mixed.processes if _has_role(process, "master") and process is not orphan)
    replicas = [process for process in mixed.processes if _has_role(process, "slave")]
    movable = [process for process in replicas if _is_miniredis(process) == is_ours]
    last, *others = (process for process in replicas if process not in movable)
    primaries = dict.fromkeys(movable, giving) | dict.fromkeys(others, third) | {last: orphan}
    for replica, primary in primaries.items():
        assert replica.cli("CLUSTER", "REPLICATE", primary.id()) == "OK\n"
    mixed.wait_same()
    assert len(movable) == 2
    kill(last)
    until(lambda: any(_follows(process, orphan) for process in movable), "none has moved")
    last.start_again()
    last.wait_ready()
    mixed.wait_same()
    assert_whole(cluster)


def _follows(replica: NodeProcess, primary: NodeProcess) -> bool:
    return replica.cli("ROLE").split("\n")[:3] == ["slave", primary.host, str(primary.port)]
