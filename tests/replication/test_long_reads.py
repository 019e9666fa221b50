"""The primary's writes wait for a long query on a replica, and none is lost for that."""

import pytest

from miniredis.resp.encoder import encode_command
from replication.world import ServerNetwork
from stepping import replies, send


@pytest.mark.parametrize("is_primary_lost", [False, True])
def test_a_write_that_waits_for_a_query_is_applied(is_primary_lost):
    world = ServerNetwork()
    primary, replica = world.add(7001).start(), world.add(7002).start()
    replica.follow(primary)
    world.run_until(replica.is_in_step)
    primary.write("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
    for number in range(100):
        primary.write("HSET", number, "n", number)
    world.run(0.1)
    replica.engine.scheduler.budget_ns = -1
    reader, link = replica.connect(), replica.replication.primary_link
    send(reader, "FT.SEARCH i * SORTBY n DESC LIMIT 0 1 NOCONTENT")
    link.link_received(encode_command([b"DEL", b"99"]))
    table = replica.engine.keyspace.databases[0].table
    assert table.contains(b"99")
    if is_primary_lost:
        primary.crash()
        link.link_lost("Connection reset by peer")
    world.run(0.1)
    assert not table.contains(b"99")
    assert replies(reader) == [[99, b"98"] if is_primary_lost else [100, b"99"]]
