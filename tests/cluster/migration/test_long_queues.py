"""MIGRATE sends a list or a stream that is mostly on disk in pieces."""

import pytest

from miniredis.cluster.migration.long_queues import _staging_key
from miniredis.keyspace.slots import key_slot
from miniredis.testing.memory import MemoryServer
from persistence.checkpoints.test_paged_queues import LIMIT, damage, fill
from persistence.harness import DiskClient, DiskServer

from cluster.migration.test_moving import OK, MemoryLinks

pytestmark = pytest.mark.medium


class Pair:
    def __init__(self, folder):
        self.source = fill(DiskServer(folder, appendonly="yes", appendfsync="no", **LIMIT).load())
        self.links = MemoryLinks(MemoryServer())
        self.source.engine.parts.add(self.links)
        self.here, self.there = self.source.client(), DiskClient(self.links.remote)
        self.largest = 0

    def migrate(self, options, requests=999):
        reply = self.here.call(b"MIGRATE", b"host", b"1", b"", *f"0 1000 {options}".encode().split())
        for _ in range(requests):
            if self.links.asked:
                self.largest = max(
                    self.largest, sum(len(word) for argv in self.links.asked[0].pending[0] for word in argv)
                )
                self.links.answer()
        self.source.run_woken()
        return reply + self.here.received()


@pytest.fixture
def pair(tmp_path, monkeypatch):
    monkeypatch.setattr("miniredis.cluster.migration.long_queues.LONG_BYTES", 100_000)
    pair = Pair(tmp_path)
    yield pair
    pair.source.persistence.close()


def test_long_queues_arrive_whole_beside_other_keys(pair):
    for line in ("SET small 1", "EXPIRE list 999", "XREADGROUP GROUP group worker COUNT 5 STREAMS stream >"):
        pair.here.run(line)
    questions = ["LRANGE list 0 -1", "XRANGE stream - +", "XPENDING stream group", "TTL list", "TTL stream", "DBSIZE"]
    expected = list(map(pair.here.run, questions))
    pair.there.run("SET list taken")
    assert b"BUSYKEY" in pair.migrate("KEYS list stream small")
    assert pair.here.run("KEYS *") == b"*1\r\n$4\r\nlist\r\n"
    assert pair.migrate("REPLACE KEYS list") == OK
    assert list(map(pair.there.run, questions)) == expected
    assert pair.here.run("DBSIZE") == b":0\r\n" and pair.largest < 300_000


@pytest.mark.parametrize("mishap", ["lost connection", "eviction"])
def test_a_transfer_that_fails_keeps_the_key_and_leaves_nothing_behind(pair, mishap):
    assert pair.migrate("KEYS list", requests=4) == b""
    assert pair.there.run("DBSIZE") == b":1\r\n" and pair.there.run("EXISTS list") == b":0\r\n"
    if mishap == "eviction":
        pair.there.run("FLUSHALL")
    else:
        pair.links.asked.pop().fail()
    while pair.links.asked:
        pair.links.answer()
    pair.source.run_woken()
    assert pair.here.received().startswith(b"-") and pair.here.run("RPUSH list x") == b":1001\r\n"
    pair.links.remote.advance(61)
    assert pair.there.run("KEYS *") == b"*0\r\n"


def test_a_user_who_may_only_restore_gets_the_whole_value(pair):
    pair.there.run("ACL SETUSER mover on >secret ~* +restore +select")
    assert pair.migrate("AUTH2 mover secret KEYS list") == OK
    assert pair.there.run("LLEN list") == b":1000\r\n"


@pytest.mark.parametrize("long_bytes", [100_000, 1 << 30])
def test_a_damaged_page_ends_the_command_and_its_lock(pair, monkeypatch, long_bytes):
    monkeypatch.setattr("miniredis.cluster.migration.long_queues.LONG_BYTES", long_bytes)
    damage(pair.source, b"list")
    assert pair.migrate("KEYS list").startswith(b"-ERR the elements")
    assert pair.here.run("RPUSH list x") == b":1001\r\n"


@pytest.mark.parametrize("key", [b"jobs", b"{a}jobs", b"odd}{", b"{}", b""])
def test_the_staging_key_is_in_the_slot_of_its_key(key):
    assert key_slot(_staging_key(key, 1)) == key_slot(key)
