"""A compaction rule gives the same samples whether or not its series was saved and loaded in between."""

from random import Random

import pytest

from miniredis.formats.dump import dump_value
from miniredis.modules.timeseries.aggregates import NAMES
from miniredis.testing.memory import MemoryServer
from modules.servers import call


@pytest.mark.medium_after_first
@pytest.mark.parametrize("aggregate", [name.decode() for name in NAMES])
def test_reloading_the_source_changes_no_aggregate(aggregate):
    server, random = MemoryServer(), Random(aggregate)
    client, keyspace = server.connect(), server.engine.keyspace
    for _ in range(10):
        lines = [f"TS.ADD t {random.randrange(25) * 10} {random.randrange(9)} ON_DUPLICATE last" for _ in range(6)]
        lines.insert(random.randint(1, 2), f"TS.CREATERULE t u AGGREGATION {aggregate} 100")
        found = []
        for reloads in (False, True):
            call(client, "DEL t u")
            call(client, "TS.CREATE u")
            for line in lines:
                call(client, line)
                if reloads:
                    payload = dump_value(keyspace.values, keyspace.databases[0].peek(b"t"))
                    assert client.call(b"RESTORE", b"t", b"0", payload, b"REPLACE") == b"+OK\r\n"
            found.append(call(client, "TS.RANGE u - + LATEST"))
        assert found[0] == found[1], lines
