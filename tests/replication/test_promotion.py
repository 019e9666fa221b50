"""A promoted replica has every whole transaction that it has received, and no replica serves half of one."""

import pytest

from miniredis.resp.encoder import encode_command
from replication.world import ServerNetwork
from stepping import replies, send

OK = b"+OK\r\n"
ORDERS = ["DEL 99", "MULTI", "RPUSH orders 1", "RPUSH orders 2", "EXEC", "RPUSH orders 3", "MULTI", "RPUSH orders 4"]
HALF = ["MULTI", "DECRBY ann 30", "XADD log 1-1 from ann", "SET bob 130 NEWOPTION", "EXEC"]


def pair(**options):
    world = ServerNetwork()
    primary = world.add(7001).start()
    replica = world.add_replica(primary, 7002, **options)
    primary.write("MSET", "ann", 100, "bob", 100)
    world.run(0.1)
    return world, primary, replica


def receive(replica, lines):
    replica.replication.primary_link.link_received(b"".join(encode_command(line.encode().split()) for line in lines))


def behind_a_query(world, primary, replica):
    primary.write("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
    for number in range(100):
        primary.write("HSET", number, "n", number)
    world.run(0.1)
    replica.engine.scheduler.budget_ns = -1
    send(reader := replica.connect(), "FT.SEARCH i * SORTBY n DESC LIMIT 0 1 NOCONTENT")
    return reader


def behind_the_disk(world, primary, replica):
    replica.engine.storage.is_behind = lambda: True


def with_waiting_orders(obstacle, **options):
    world, primary, replica = pair(**options)
    obstacle(world, primary, replica)
    primary.is_paused = True
    receive(replica, ORDERS)
    assert not replica.engine.keyspace.databases[0].table.contains(b"orders")
    return world, replica


@pytest.mark.medium_after_first
@pytest.mark.parametrize("obstacle", [behind_a_query, behind_the_disk])
@pytest.mark.parametrize(
    "lines", [["REPLICAOF NO ONE"], ["MULTI", "SLAVEOF NO ONE", "PING", "EXEC"], ["PSYNC {id} 1 FAILOVER"], []]
)
def test_promotion_applies_the_whole_transactions_that_wait(obstacle, lines):
    _, replica = with_waiting_orders(obstacle)
    if lines:
        send(replica.connect(), *(line.format(id=replica.replication.replication_id().decode()) for line in lines))
    else:
        assert replica.replication.promote() == ""  # as after an election
    assert replica.info("role") == "master"
    assert replica.call("LRANGE", "orders", 0, -1) == b"*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n"


def test_replica_of_a_promoted_replica_gets_the_waiting_writes_once():
    world, primary, replica = pair()
    below = world.add_replica(replica, 7003)
    behind_the_disk(world, primary, replica)
    receive(replica, ORDERS)
    send(replica.connect(), "MULTI", "REPLICAOF NO ONE", "EXEC")
    world.run(3)
    assert below.call("LLEN", "orders") == b":3\r\n"
    assert (below.info("role"), replica.info("sync_full", "stats")) == ("slave", "1")


@pytest.mark.parametrize("end", ["lost", "timeout"])
def test_end_of_the_link_applies_the_writes_that_wait(end):
    world, replica = with_waiting_orders(behind_the_disk, repl_timeout="2")
    if end == "lost":
        replica.replication.primary_link.link_lost("Connection reset by peer")
    world.run(2.5)
    assert (replica.is_in_step(), replica.call("LLEN", "orders")) == (False, b":3\r\n")


def test_other_commands_leave_the_stream_waiting():
    _, replica = with_waiting_orders(behind_the_disk)
    rehearsal = ["MULTI", "SLAVEOF NO ONE", "DISCARD"]
    send(client := replica.connect(), "MULTI", "CONFIG GET port", "EXEC", *rehearsal, "LLEN orders")
    assert replies(client)[-1] == 0


def test_promotion_within_a_script_is_refused_while_writes_wait():
    _, replica = with_waiting_orders(behind_the_disk)
    replica.engine.delivery.begin_block()
    assert "within a script" in replica.replication.promote()
    replica.engine.delivery.end_block()
    assert replica.info("role") == "slave"


@pytest.mark.parametrize("unknown", ["NEWCOMMAND bob", "INCRBY bob"])
def test_transaction_with_an_unknown_command_changes_nothing(unknown):
    _, _, replica = pair()
    receive(replica, ["MULTI", "DECRBY ann 30", unknown, "EXEC"])
    assert unknown.split()[0] in replica.info("master_link_problem")
    assert replica.call("GET", "ann") == b"$3\r\n100\r\n"
    assert replica.call("REPLICAOF", "NO", "ONE") == OK


@pytest.fixture
def torn():
    world, primary, replica = pair()
    send(reader := replica.connect(), "XREAD BLOCK 0 STREAMS log $")
    receive(replica, HALF)
    replica.run_woken()
    assert reader.received().startswith(b"-MASTERDOWN This replica has only a part of a transaction")
    return world, primary, replica


@pytest.mark.parametrize("line", ["GET ann", "SCAN 0", "SAVE", "EVAL return(1) 0"])
def test_torn_replica_serves_no_data_until_the_next_full_sync(torn, line):
    world, _, replica = torn
    assert replica.call(*line.split()).startswith(b"-MASTERDOWN This replica has only a part")
    world.run_until(replica.is_in_step, 70)
    assert replica.call("GET", "ann") == b"$3\r\n100\r\n"


def test_torn_replica_is_promoted_only_after_an_order_to_accept_its_data(torn):
    _, _, replica = torn
    assert b"set replica-ignore-command-errors to yes" in replica.call("REPLICAOF", "NO", "ONE")
    assert replica.call("CONFIG", "SET", "replica-ignore-command-errors", "yes") == OK
    assert replica.call("REPLICAOF", "NO", "ONE") == OK
    assert replica.call("GET", "ann") == b"$2\r\n70\r\n"


def test_transaction_that_fails_before_its_first_change_leaves_the_data_readable():
    _, _, replica = pair()
    receive(replica, ["MULTI", "SET bob 130 NEWOPTION", "DECRBY ann 30", "EXEC"])
    assert (replica.is_in_step(), replica.call("GET", "ann")) == (False, b"$3\r\n100\r\n")


def test_replica_that_has_deleted_its_data_ranks_last_until_it_has_new_data():
    world, primary, replica = pair(repl_diskless_load="flushdb")
    for number in range(50):
        primary.write("SET", number, "x" * 1000)
    world.run(0.1)
    replica.call("CONFIG", "SET", "key-load-delay", 20_000)
    primary.engine.failed_writes.resynchronise("a test")
    world.run_until(lambda: not replica.is_whole())
    assert (replica.replication.offset(), replica.info("slave_repl_offset")) == (0, "0")
    primary.is_up = False
    replica.replication.primary_link.retry("A test breaks the link")
    world.run(3)
    assert (replica.replication.offset(), replica.info("slave_repl_offset")) == (0, "0")
    primary = world.add(7001).start()
    world.run_until(replica.is_in_step)
    primary.write("SET", "k", "v")
    world.run(0.1)
    assert replica.replication.offset() == primary.replication.offset() > 0
