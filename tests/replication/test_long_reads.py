"""The primary's writes wait for a long query on a replica, and none is lost for that."""

import pytest

from miniredis.resp.encoder import encode_command
from replication.test_promotion import behind_a_query, pair
from stepping import replies


@pytest.mark.parametrize("is_primary_lost", [False, True])
def test_a_write_that_waits_for_a_query_is_applied(is_primary_lost):
    world, primary, replica = pair()
    reader, link = behind_a_query(world, primary, replica), replica.replication.primary_link
    link.link_received(encode_command([b"DEL", b"99"]))
    table = replica.engine.keyspace.databases[0].table
    assert table.contains(b"99")
    if is_primary_lost:
        primary.crash()
        link.link_lost("Connection reset by peer")
    world.run(0.1)
    assert not table.contains(b"99")
    assert replies(reader) == [[99, b"98"] if is_primary_lost else [100, b"99"]]
