"""Primaries whose data or commands a replica cannot load: its own data stays, the reason is shown, the pauses grow."""

from unittest.mock import Mock

import pytest

from miniredis.datatypes.table import UnreadableValue
from miniredis.formats import rdb_file
from miniredis.replication.incoming import Incoming, Payload
from miniredis.replication.service import FileStorage
from miniredis.testing.memory import MemoryServer
from replication.world import Node, ServerNetwork


def unreadable(primary: Node) -> None:
    """Let the primary send data of an unknown future version."""
    begin = primary.source.begin

    def begin_newer(wish):
        snapshot = begin(wish)
        snapshot.data = b"REDIS0079" + snapshot.data[9:]
        return snapshot

    primary.source.begin = begin_newer


@pytest.mark.medium_after_first
@pytest.mark.parametrize("mode", ["disabled", "on-empty-db", "swapdb", "flush-before-load"])
def test_an_unreadable_snapshot_keeps_the_old_data_and_delays_the_next_sync(world, mode: str):
    primary, replica = world.add(7001).start(), world.add(7002, repl_diskless_load=mode).start()
    replica.call("SET", "own", "1")
    unreadable(primary)
    replica.follow(primary)
    world.run(130)
    assert replica.call("GET", "own") == b"$1\r\n1\r\n"
    assert replica.is_whole()
    reported = [text for _, text in replica.logged if "Not following" in text]
    assert len(reported) == len(primary.source.begun) == 5  # after 5, 10, 20, 40 and 80 seconds
    assert "Can't handle RDB format version 79" in reported[0]
    assert replica.info("master_link_status") == "down"
    assert "version 79" in replica.info("master_link_problem")
    assert int(replica.info("master_link_next_try_seconds")) > 10
    assert replica.info("slave_priority") == "0"
    primary.source.begin = type(primary.source).begin.__get__(primary.source)
    assert replica.call("REPLICAOF", "10.0.0.1", 7001) == b"+OK\r\n"
    world.run_until(replica.is_in_step, 2)
    assert replica.digest() == primary.digest()
    assert replica.info("master_link_problem") == ""
    assert replica.info("slave_priority") == "100"


def test_the_old_data_is_served_while_new_data_loads(world):
    primary, replica = world.add(7001).start(), world.add(7002, key_load_delay="100000").start()
    for number in range(50):
        primary.call("SET", f"key{number}", "new")
    replica.call("SET", "key1", "old")
    replica.follow(primary)
    world.run(2)
    assert replica.replication.is_async_loading()
    assert replica.call("GET", "key1") == b"$3\r\nold\r\n"
    replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
    assert replica.call("GET", "key1").startswith(b"-MASTERDOWN")
    world.run_until(replica.is_in_step)
    assert replica.call("GET", "key1") == b"$3\r\nnew\r\n"


def test_loading_waits_for_more_bytes_of_a_snapshot():
    node = ServerNetwork().add(7001, repl_diskless_load="flush-before-load").start()
    data = node.save()
    incoming = Incoming(node.engine, Payload(len(data), b""), node.storage)
    incoming.feed(data[:5])
    assert incoming.may_step() and not incoming.step()
    assert not incoming.may_step()
    incoming.feed(data[5:])
    assert incoming.may_step()
    while not incoming.step():
        pass
    incoming.put_in_place()


@pytest.mark.medium
@pytest.mark.interpreted
def test_new_data_is_checked_first_when_memory_cannot_hold_both(world, primary, replica, monkeypatch):
    primary.fill(20000, 10)
    replica.call("SET", "own", "1")
    replica.storage.is_short = True
    replica.sync_with(primary)
    assert replica.said("the new data is checked first")
    assert replica.digest() == primary.digest()
    replica.call("REPLICAOF", "NO", "ONE")
    replica.call("SET", "own", "2")
    monkeypatch.setattr(rdb_file, "crc64", lambda data, before=0: 1)
    replica.follow(primary)
    world.run_until(lambda: replica.said("Wrong RDB checksum"))
    assert replica.call("GET", "own") == b"$1\r\n2\r\n"
    assert replica.call("DBSIZE") == b":20001\r\n"


@pytest.mark.medium
def test_a_sync_without_memory_and_without_a_file_is_ended(world):
    primary, replica = world.add(7001).start(), world.add(7002, repl_diskless_load="swapdb").start()
    primary.fill(20000, 10)
    replica.call("SET", "own", "1")
    replica.storage.is_short = True
    replica.follow(primary)
    world.run_until(lambda: replica.said("not enough memory for the new data beside our own"))
    assert replica.call("GET", "own") == b"$1\r\n1\r\n"


def test_a_replica_stops_at_a_command_it_cannot_run_and_reports_it(world, primary):
    replica = world.add_replica(primary, 7002)
    below = world.add_replica(replica, 7003)
    replica.engine.commands.rename(b"setrange", b"")
    replica.engine.commands.hidden.clear()  # now it is unknown to the stream too, as a command of a newer server
    primary.call("SET", "a", "1")
    primary.call("SETRANGE", "a", "1", "x")
    primary.call("SET", "b", "1")
    world.run(5)
    assert replica.said("the primary's command 'SETRANGE' fails here: ERR unknown command")
    assert replica.info("master_link_status") == "down"
    assert replica.info("master_link_problem").startswith("the primary's command 'SETRANGE'")
    assert replica.info("slave_priority") == "0"
    assert replica.call("MGET", "a", "b") == b"*2\r\n$1\r\n1\r\n$-1\r\n"
    assert not replica.is_whole()
    assert below.info("master_link_status") == "down"
    assert b"connect" in replica.call("ROLE")
    world.run(60)  # then a full sync brings the result of the command
    assert replica.is_in_step()
    world.run_until(below.is_in_step)
    assert below.digest() == replica.digest() == primary.digest()
    primary.call("SETRANGE", "a", "1", "y")
    world.run(70)
    assert not replica.is_in_step()
    assert replica.call("REPLICAOF", "10.0.0.1", 7001) == b"+OK\r\n"
    world.run_until(replica.is_in_step, 2)


def test_a_replica_with_fewer_databases_stops_at_select(world, primary):
    replica = world.add_replica(primary, 7002, databases="2")
    primary.call("SELECT", 5)
    primary.call("SET", "a", "1")
    world.run(1)
    assert "'SELECT' fails here: ERR DB index is out of range" in replica.info("master_link_problem")
    assert replica.call("DBSIZE") == b":0\r\n"


def test_file_storage_compares_free_memory_with_the_data():
    engine = MemoryServer().engine
    for left, is_short in ((-1, False), (1 << 20, True), (1 << 30, False)):
        assert FileStorage(engine.config, lambda left=left: left).is_memory_short() == is_short
    assert not FileStorage(engine.config).is_memory_short()


def test_a_replica_that_could_not_read_its_disk_tries_again_soon(world, primary):
    replica = world.add_replica(primary, 7002)
    replica.engine.commands.find([b"INCR"]).run = Mock(side_effect=UnreadableValue(b"ERR not now"))
    primary.call("INCR", "a")
    world.run_until(lambda: replica.said("not now"))
    world.run_until(replica.is_in_step, 10)
    assert replica.digest() == primary.digest()
