"""INFO counts the entries that were freed in steps."""

from __future__ import annotations

import re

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
