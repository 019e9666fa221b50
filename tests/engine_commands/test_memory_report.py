"""The figures of INFO memory and MEMORY STATS add up for any size of the process."""

import pytest

from config.building import config_with
from miniredis.datatypes.records import IS_FLAT
from miniredis.dispatch.stats.memory_usage import EMPTY_BYTES
from miniredis.testing.memory import MemoryServer

MB = 1 << 20


def memory_figures(server: MemoryServer) -> dict[str, float]:
    """The figures of INFO memory."""
    text = server.connect().call(b"INFO", b"memory").decode()
    pairs = (line.partition(":")[::2] for line in text.splitlines() if ":" in line)
    return {
        name: float(value.removesuffix("%")) for name, value in pairs if value.replace(".", "").rstrip("%").isdigit()
    }


@pytest.mark.medium_after_first
@pytest.mark.parametrize("rss", [30 * MB, 50 * MB, 51 * MB, 500 * MB])
@pytest.mark.parametrize("keys", [0, 4215])
def test_used_memory_is_the_sum_of_dataset_and_overhead(rss, keys, server):
    server.engine.memory.at_start = 50 * MB
    server.engine.platform.rss_bytes = lambda: rss
    client = server.connect()
    for number in range(keys):
        client.call(b"SET", b"%d" % number, b"v")
    fields = memory_figures(server)
    assert fields["used_memory"] < MB < rss == fields["used_memory_rss"]
    assert fields["used_memory_overhead"] + fields["used_memory_dataset"] == fields["used_memory"]
    assert fields["used_memory_startup"] <= fields["used_memory_overhead"] <= fields["used_memory"]
    assert (fields["used_memory_dataset"] >= keys * (5 if IS_FLAT else 35)) and 0 <= fields[
        "used_memory_dataset_perc"
    ] <= 100
    assert fields["allocator_allocated"] + fields["allocator_frag_bytes"] == fields["allocator_active"]
    assert fields["used_memory_peak"] >= fields["used_memory"] and fields["used_memory_peak_time"] > 0


def test_used_memory_leaves_out_the_program_itself() -> None:
    server = MemoryServer(config_with(maxmemory=b"100mb"))
    server.engine.memory.at_start = 50 * MB
    server.engine.platform.rss_bytes = lambda: 52 * MB
    server.connect().call(b"SET", b"k", bytes(MB))
    fields = memory_figures(server)
    assert MB < fields["used_memory"] < 2 * MB
    assert fields["used_memory_startup"] == EMPTY_BYTES
    assert fields["used_memory_overhead"] + fields["used_memory_dataset"] == fields["used_memory"]
    assert fields["mem_fragmentation_ratio"] == pytest.approx(1.02, abs=0.01)


def test_memory_stats_agrees_with_info(server):
    server.engine.memory.at_start = 50 * MB
    server.engine.platform.rss_bytes = lambda: 60 * MB
    client = server.connect()
    client.call(b"SET", b"k", b"v")
    reply = client.call(b"MEMORY", b"STATS").split(b"\r\n")

    def value(name: bytes) -> int:
        return int(reply[reply.index(name) + 1][1:])

    client.disconnect()
    fields = memory_figures(server)
    assert value(b"overhead.total") == fields["used_memory_overhead"]
    assert value(b"dataset.bytes") == fields["used_memory_dataset"]
    assert value(b"startup.allocated") == EMPTY_BYTES == fields["used_memory_startup"]
    assert value(b"total.allocated") == value(b"overhead.total") + value(b"dataset.bytes")


@pytest.mark.parametrize("command", [b"SET k 1", b"SETEX k 100 x", b"MSET k 1", b"SET k 12345"])
def test_storing_the_same_string_again_counts_no_more_memory(command, server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory", b"100mb")
    client.call(*command.split())
    used = server.engine.keyspace.keys_memory()
    client.call(*command.split())
    assert server.engine.keyspace.keys_memory() == used > 0
