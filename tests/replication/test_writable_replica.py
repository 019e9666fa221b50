"""A replica with `replica-read-only no`: its clients' keys expire, and their writes do not stop replication."""

import pytest

from replication.world import Node, ServerNetwork


@pytest.fixture
def replica(world: ServerNetwork, primary: Node) -> Node:
    return world.add_replica(primary, 7002, replica_read_only="no")


@pytest.mark.parametrize(
    ("first", "expiry", "write", "read", "expected"),
    [
        ("SET k 5", "PEXPIRE k 1", "INCR k", "GET k", b"$1\r\n1\r\n"),
        ("RPUSH k a", "PEXPIRE k 1", "RPUSH k b", "LLEN k", b":1\r\n"),
        ("SET k 5", "PEXPIRE k 1", "SET k 6 KEEPTTL", "TTL k", b":-1\r\n"),
        ("HSET k f 5 g 1", "HPEXPIRE k 1 FIELDS 1 f", "HINCRBY k f 1", "HGET k f", b"$1\r\n1\r\n"),
        ("HSET k f 5", "HPEXPIRE k 1 FIELDS 1 f", "HINCRBY k f 1", "HGET k f", b"$1\r\n1\r\n"),
    ],
)
def test_a_write_to_an_expired_key_starts_anew(
    world: ServerNetwork, replica: Node, first: str, expiry: str, write: str, read: str, expected: bytes
):
    replica.engine.active_expiry.enabled = False
    replica.call(*first.split())
    replica.call(*expiry.split())
    world.run(0.3)
    replica.call(*write.split())
    assert replica.call(*read.split()) == expected


def test_only_the_keys_of_clients_are_deleted_without_the_primary(world, primary: Node, replica: Node):
    primary.engine.active_expiry.enabled = False
    replica.call("SET", "taken-over", "v", "PX", "500")
    for key in ("taken-over", "of-the-primary"):
        primary.write("SET", key, "v", "PX", "500")
    for number in range(500):
        replica.call("SET", f"scratch{number}", "v", "PX", "100")
    replica.call("HSETEX", "hash", "PX", "100", "FIELDS", "1", "f", "v")
    replica.call("SET", "lasting", "v", "PX", "100000")
    replica.call("CONFIG", "SET", "replica-read-only", "yes")
    world.run(1)
    stored = sorted(key for key, _ in replica.engine.keyspace.databases[0].table.items())
    assert stored == [b"lasting", b"of-the-primary", b"taken-over"]


def test_a_key_expires_after_swapdb(world, replica: Node):
    replica.call("SET", "k", "v", "PX", "100")
    replica.call("SWAPDB", "0", "1")
    world.run(0.5)
    assert replica.engine.keyspace.total_keys() == 0


@pytest.mark.parametrize("read_only", ["no", "yes"])
def test_a_command_that_fails_on_a_key_of_a_client_is_counted(
    world: ServerNetwork, primary: Node, replica: Node, read_only: str
):
    replica.call("SET", "n", "word")
    replica.call("CONFIG", "SET", "replica-read-only", read_only)
    primary.write("INCR", "n")
    primary.write("SET", "after", "1")
    world.run(0.5)
    assert replica.call("EXISTS", "after") == b":1\r\n"
    assert replica.info("master_link_status") == "up"
    assert replica.info("unexpected_error_replies", "stats") == "1"
    assert replica.said("cannot execute what its primary sent")


@pytest.mark.parametrize("command", ["DEBUG SET-ACTIVE-EXPIRE 0", "CLIENT PAUSE 9000 WRITE", "PERSIST k"])
def test_a_key_of_a_client_is_not_deleted_while_expiry_is_off(world, replica: Node, command: str):
    replica.call("SET", "k", "v", "PX", "100")
    replica.call(*command.split())
    world.run(0.5)
    assert replica.engine.keyspace.total_keys() == 1
