"""INFO counts the entries that were freed in steps."""

import re

import pytest

from commands.conftest import CommandServer


def test_config_resetstat_resets_the_count_of_freed_objects() -> None:
    server = CommandServer()
    client = server.client()

    def freed() -> int:
        found = re.search(rb"lazyfreed_objects:(\d+)", client.run("INFO memory"))
        assert found is not None
        return int(found[1])

    client.run("SADD large " + " ".join(f"m{number}" for number in range(5000)))
    client.run("UNLINK large")
    while server.engine.keyspace.discarded.free(1000):
        pass
    assert freed() >= 5000
    client.run("CONFIG RESETSTAT")
    assert freed() == 0


@pytest.mark.parametrize(
    ("requests", "freed"),
    [("FLUSHALL SYNC", 3), ("FLUSHDB", 3), ("MULTI;FLUSHALL ASYNC;EXEC", 3), ("MULTI;FLUSHALL SYNC;EXEC", 0)],
)
def test_the_keys_of_a_flush_count_as_in_redis(requests: str, freed: int) -> None:
    server = CommandServer()
    client = server.client()
    server.engine.keyspace.discarded.free(1 << 30)
    for request in ["CONFIG RESETSTAT", "MSET a 1 b 2 c 3", *requests.split(";")]:
        client.run(request)
    assert b"lazyfreed_objects:%d\r\n" % freed in client.run("INFO memory")
