"""A page that cannot be read, for a while or for good, costs a queue nothing but the items of that page."""

from contextlib import contextmanager
from random import Random

import pytest

from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_limits import OK
from persistence.checkpoints.test_paged_queues import ITEMS, LIMIT, fill, numbers_in
from persistence.checkpoints.test_passing_errors import MoodyDisk

pytestmark = pytest.mark.medium
EVENTS = "CONFIG SET stream-keyspace-events A stream-keyspace-events-key stream"


class BadDisk(MoodyDisk):
    error = 0
    is_damaged = False

    def read_at(self, descriptor, offset, size):
        data = super().read_at(descriptor, offset, size)
        return data.replace(b"item-", b"ITEM-") if self.is_damaged else data

    def read_cached(self, *place):
        return None

    @contextmanager
    def failing(self):
        self.error = MoodyDisk.error
        yield
        self.error = 0


@pytest.fixture
def disk():
    return BadDisk()


@pytest.fixture
def cold(begin, disk):
    """Starts a server that has read none of the items of a queue.  `before` runs ahead of the last checkpoint."""

    def start(key, before="PING"):
        run(server := fill(begin(**LIMIT), [key]), before)
        server.checkpoint()
        run(server := begin(disk=disk, **LIMIT), "LLEN list; XLEN stream")
        return server

    return start


@pytest.mark.parametrize(
    ("key", "line"), [("list", "LTRIM list 501 -1"), ("stream", "XTRIM stream MAXLEN 1 DELREF")], ids=["list", "stream"]
)
def test_a_trim_changes_nothing_while_reads_fail(cold, disk, begin, key, line):
    server = cold(key)
    expected = begin("copy", **LIMIT).digest()
    with disk.failing():
        assert b"not now" in run(server, line)
    assert server.digest() == expected


def test_the_rest_of_a_page_that_was_trimmed_while_damaged_gives_no_wrong_items(cold, disk):
    server = cold("list")
    disk.is_damaged = True
    assert run(server, "LTRIM list 501 -1") == OK
    disk.is_damaged = False
    assert run(server, "LPOP list").startswith(b"-ERR the elements 0 to")
    assert numbers_in(run(server, "RPOP list")) == [ITEMS - 1]


def test_xadd_goes_on_after_a_damaged_last_page(cold, disk):
    server = cold("stream")
    disk.is_damaged = True
    assert run(server, "XADD stream 2-0 f new") == b"$3\r\n2-0\r\n"
    assert b"new" in run(server, "XRANGE stream 2-0 +")
    assert run(server, "XREVRANGE stream + - COUNT 2").startswith(b"-ERR the entries")


def test_a_background_save_names_the_damaged_file(cold, disk):
    server, random = cold("list").stepwise(), Random(0)
    disk.is_damaged = True
    run(server, "BGSAVE")
    while server.persistence.snapshots.child is not None:
        server.step(random)
        server.persistence.snapshots.poll()
    assert server.said("of the key cannot be read from") and not (server.folder / "dump.rdb").exists()


def test_a_write_succeeds_while_the_stream_of_its_events_cannot_be_read(cold, disk):
    run(server := cold("stream"), f"{EVENTS} stream-keyspace-events-maxlen 5000")
    with disk.failing():
        assert run(server, "SET a 1") == OK
    assert server.said("Keyspace events are dropped")
    assert run(server, "SET b 1; XLEN stream") == b":%d\r\n" % (ITEMS + 1)


@pytest.mark.parametrize("limit", ["stream-keyspace-events-maxlen 500", "maxmemory 5mb"])
def test_a_stream_of_events_grows_while_it_cannot_be_trimmed(cold, disk, begin, limit):
    server = cold("stream", "SELECT 1; XADD stream 1-1 f v")
    run(server, f"XADD stream 2-0 f {'v' * 600_000}; {EVENTS} {limit}")
    with disk.failing():
        assert run(server, "SET a 1; XLEN stream") == b":%d\r\n" % (ITEMS + 2)
    assert begin("killed", **LIMIT).digest() == server.digest()
