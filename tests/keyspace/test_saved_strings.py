"""A checkpoint writes short strings in batches.  In the compiled build C does that, with the same results."""

from random import Random

import pytest

from miniredis.keyspace.segments.key_list import KeyList
from miniredis.keyspace.segments.text import list_keys
from persistence.harness import DiskServer

KEYS = [b"session:%d" % number for number in range(700)]


@pytest.fixture
def start(tmp_path):
    servers = []

    def started(**options):
        options = {"appendonly": "yes", "appendfsync": "no", "aof_checkpoints": "yes", **options}
        servers.append(DiskServer(tmp_path, **options).load())
        # Less data would be rewritten whole.
        servers[-1].connect().call(b"SET", b"large", Random(0).randbytes(1 << 20))
        return servers[-1]

    yield started
    for server in servers:
        server.persistence.checkpoints.segments.close()


def change(client, random, key):
    value = random.randbytes(random.choice([5, 99, 100, 150, 150, 150, 256, 257]))
    requests = [[b"SET", key, value], [b"SET", key, value, b"EX", b"9999"]] * 3
    requests += [[b"DEL", key], [b"EXPIRE", key, b"7777"], [b"APPEND", key, b"x"], [b"HSET", key + b"h", b"f", value]]
    client.call(*random.choice(requests))


def check_counts(backing, table):
    """The sums of a backing are those of its keys."""
    addresses = [backing.address_of(table, key) for key in table.compare(backing.changed, wanted=False)]
    assert backing.live_bytes == sum(backing.segment_of(each).bytes_of(each) for each in addresses)
    former = [address for _, address in backing.changed.items() if address]
    assert backing.changed_bytes == sum(backing.segment_of(each).bytes_of(each) for each in former)


def places(data, size):
    keys = KeyList(data, size)
    entries = [entry for block in keys.blocks() for entry in keys.entries(block)]
    return [(each.key, each.expiry_ms, each.size and each.offset, each.size, each.checksum) for each in entries]


@pytest.mark.medium
@pytest.mark.parametrize("options", [{}, {"maxmemory_policy": "allkeys-lru", "hot_memory": "100mb"}], ids=["", "lru"])
def test_keys_that_change_during_checkpoints_are_saved_and_counted(start, options):
    server, random = start(**options), Random(1)
    client, rewriter = server.connect(), server.persistence.rewriter
    table = server.engine.keyspace.databases[0].table
    server.stepwise()
    for _ in range(3):
        for key in KEYS:
            change(client, random, key)
        assert rewriter.begin()
        while rewriter.is_running():
            change(client, random, random.choice(KEYS))
            server.step(random)
        check_counts(table.backing, table)
    server.keeps_threads = False
    server.checkpoint()
    for file in [segment.file for segment in table.backing.segments]:
        made_again = list_keys(file.read, file.size, file.number, server.engine.keyspace.values)
        assert places(made_again, file.size) == places(file.read_key_list(), file.size)
    server.persistence.log.flush()
    assert start(**options).digest() == server.digest()


def test_only_tiny_strings_leave_memory_when_they_are_saved(start):
    server = start()
    for at, key in enumerate(KEYS):
        server.connect().call(b"SET", key, b"x" * (99 + at % 2))
    server.checkpoint()
    table = server.engine.keyspace.databases[0].table
    assert [key for key in KEYS if table.address(key)] == KEYS[::2]
