"""A client waits for a stream that MIGRATE takes."""

import pytest

from replication.synchronous.machines import HOST, Client

from cluster.ownership.simulation import Shards, node_id

pytestmark = pytest.mark.medium


@pytest.mark.parametrize("needed", ["0", "1"])
def test_a_blocked_xreadgroup_is_redirected_once_the_deletion_is_committed(needed):
    world = Shards(min_sync_replicas=needed)
    source, replica = world.members(0)
    operator, of_one, of_two, of_other = (Client(source) for _ in range(4))
    for key in ("{06S}a", "{06S}b"):
        operator.call(f"XGROUP CREATE {key} g 0 MKSTREAM")
    for reader, streams in ((of_one, "{06S}a >"), (of_two, "{06S}a {06S}b > >"), (of_other, "{06S}b >")):
        reader.send(f"XREADGROUP GROUP g c BLOCK 0 STREAMS {streams}")
    Client(world.primary(1)).call(f"CLUSTER SETSLOT 0 IMPORTING {node_id(7001)}")
    operator.call(f"CLUSTER SETSLOT 0 MIGRATING {node_id(7011)}")
    left_at_replica = []
    of_one.port.on_output = lambda: left_at_replica.append(world.cluster(replica).world.keys_in(0))
    assert operator.call(f"MIGRATE {HOST} 7011 {{06S}}a 0 5000") == b"+OK\r\n"
    world.run(0.1)
    assert of_one.received() == f"-ASK 0 {HOST}:7011\r\n".encode()
    assert needed == "0" or left_at_replica == [1]
    assert of_two.received().startswith(b"-TRYAGAIN")
    assert of_other.received() == b""
