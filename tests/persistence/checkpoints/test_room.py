"""The policy for room: what is evicted, what is refused, and what only leaves memory."""

import errno
import os
from random import Random

import pytest

from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_limits import MB, OK, VALUE, SmallDisk, close, figure, store

pytestmark = pytest.mark.medium
LRU = {"maxmemory_policy": "allkeys-lru"}


def keys(server):
    return int(run(server, "DBSIZE")[1:])


def settle(server):
    for _ in range(5):
        server.poll_and_wait()
        keys(server)


def add_small(server, count, size=5):
    client = server.client()
    for first in range(0, count, 100):
        client.call(b"MSET", *[word for n in range(first, first + 100) for word in (b"s%d" % n, b"v" * size)])
        server.poll()
    client.disconnect()


@pytest.mark.parametrize("hot_memory", ["300kb", "9mb"])
def test_values_leave_memory_before_keys_are_evicted(begin, hot_memory):
    client = (server := begin(hot_memory=hot_memory, maxmemory="1mb", rdbcompression="no", **LRU)).client()
    names = [b"%d" % number for number in range(100)]
    for name in names:
        client.call(b"SADD", name, VALUE)
        server.poll()
    assert client.call(b"SINTERCARD", b"100", *names) == b":1\r\n"
    client.run("MULTI")
    for _ in range(100):  # a client's buffers are a passing peak too
        client.call(b"ECHO", VALUE)
    client.run("DISCARD")
    settle(server)
    assert keys(server) == 100
    assert server.engine.memory.used() <= MB


def test_keys_are_evicted_when_their_names_fill_maxmemory(begin):
    add_small(server := begin(hot_memory="1mb", maxmemory="30000", **LRU), 900)
    settle(server)
    assert 90 < keys(server) < 750


def test_a_change_of_a_compressed_value_evicts_nothing(begin):
    server = begin(maxdisk="1mb", **LRU)
    run(server, "SETBIT bits 9000000 1")
    store(server, range(50))
    server.checkpoint()
    run(server, "SETBIT bits 5 1")
    settle(server)
    assert keys(server) == 51


@pytest.mark.parametrize("limit", ["maxdisk", "maxmemory"])
@pytest.mark.parametrize("command", [b"SET", b"RPUSH"])
def test_a_value_that_can_never_fit_is_refused(begin, limit, command):
    store(server := begin(hot_memory="100kb", **{limit: "300kb"}, **LRU), range(9))
    words = [VALUE * 20] if command == b"SET" else [VALUE] * 20
    assert f"its value > '{limit}'".encode() in server.client().call(command, b"large", *words)
    assert keys(server) == 9


def test_a_value_fits_maxdisk_as_it_is_compressed(begin):
    assert begin(maxdisk="100kb").client().call(b"SET", b"zeros", bytes(200_000)) == OK


def test_one_value_cannot_outgrow_maxmemory(begin):
    client = (server := begin(hot_memory="100kb", maxmemory="300kb", **LRU)).client()
    assert b"OOM" in [client.call(b"RPUSH", b"list", VALUE) for _ in range(20)][-1]
    assert VALUE in run(server, "LPOP list")


@pytest.mark.parametrize(("policy", "left"), [("allkeys-lru", 9), ("volatile-lru", 10)])
def test_no_other_key_is_evicted_for_a_record_above_maxdisk(begin, policy, left):
    store(server := begin(maxdisk="300kb", maxmemory_policy=policy, rdbcompression="no"), range(9))
    run(server, "EXPIRE k1 999")
    server.advance(9)
    run(server, "SETRANGE large 400000 x")
    settle(server)
    assert keys(server) == left


def test_a_closed_folder_keeps_maxdisk(begin, tmp_path):
    server = begin(maxdisk="8mb", rdbcompression="no", save="3600 1", **LRU)
    store(server, range(9))
    server.wait_for_child()
    assert run(server, "SAVE") == OK
    store(server, Random(1).choices(range(600), k=1000))
    server.persistence.rewriter.finish_checkpoints()
    assert server.persistence.stop(save=None)
    assert server.said("is not kept current")
    assert 7.5 * MB < sum(each.stat().st_size for each in tmp_path.rglob("*")) < 8.5 * MB


def test_the_lists_of_keys_count_and_values_leave_memory_for_them(begin):
    add_small(server := begin(**LRU), 1000, size=600)
    before = server.engine.keyspace.keys_memory()
    server.checkpoint()
    assert server.engine.keyspace.keys_memory() > before + 30_000
    client = server.client()
    client.run(f"CONFIG SET maxmemory {server.engine.memory.used() - 20_000}")
    server.poll()
    server.poll()
    assert client.run("DBSIZE") == b":1000\r\n"
    assert server.engine.memory.used() <= server.engine.memory_limit.limit


@pytest.mark.parametrize("has_segments", [False, True])
def test_small_keys_do_without_segments_until_values_are_larger(begin, monkeypatch, has_segments):
    monkeypatch.setattr("miniredis.persistence.checkpoints.small_keys.MANY_KEYS", 500)
    if has_segments:
        run(server := begin(), "RPUSH list a; TS.ADD series 1 1 LABELS a b")
        server.checkpoint()
    add_small(server := begin(), 1000)
    settle(server)
    assert not server.persistence.checkpoints.is_on()
    assert not list(server.folder.glob("appendonlydir/*.seg.*"))
    assert (b"series" in run(server, "TS.QUERYINDEX a=b")) == has_segments
    assert begin("copy").digest() == server.digest()
    store(server, range(9))
    close(server)
    assert list(server.folder.glob("appendonlydir/*.seg.*"))
    assert begin("copy").digest() == server.digest()


def test_sizes_and_idle_times_read_no_value(begin):
    store(server := begin(), range(9))
    close(server)
    run(server := begin(hot_memory="1mb"), "MEMORY USAGE k1; OBJECT IDLETIME k2; OBJECT REFCOUNT k3")
    assert figure(server, "disk_read_bytes") == 0


def test_where_the_cache_cannot_be_asked_only_a_slow_disk_needs_threads(begin, tmp_path):
    class BlindDisk(SmallDisk):
        seconds = 0

        def read_cached(self, *place):
            raise NotImplementedError

        def read_at(self, *place):
            server.clock.moved_s += self.seconds
            return super().read_at(*place)

    store(server := begin(), range(9))
    close(server)
    server = begin(disk=(disk := BlindDisk(tmp_path)), hot_memory="1mb").stepwise()
    assert VALUE in run(server, "GET k0")
    disk.seconds = 0.01
    assert VALUE in run(server, "GET k1; GET k4")
    assert run(server, "GET k2") == b""
    disk.seconds = 0
    server.advance(2)
    assert VALUE in run(server, "GET k3")


@pytest.mark.parametrize("error", [errno.EBADF, errno.EOPNOTSUPP, errno.EIO])
def test_the_reserve_needs_no_fallocate_and_outlasts_an_error(begin, monkeypatch, error):
    def refuse(*_):
        raise OSError(error, "")

    monkeypatch.setattr(os, "posix_fallocate", refuse, raising=False)
    store(server := begin(hot_memory="1mb"), range(2))
    error = errno.EBADF
    server.poll(2)
    assert (server.folder / "appendonlydir/appendonly.aof.reserve").stat().st_size >= MB // 4


def test_segments_take_only_descriptors_that_clients_can_spare(begin):
    server = begin(hot_memory="1")
    server.engine.storage.reserve_descriptors = lambda count: False
    store(server, [0])
    server.checkpoint()
    (segment,) = server.persistence.checkpoints.store.segments.values()
    assert VALUE in run(server, "GET k0") and segment.file.descriptor < 0
    server.engine.storage.reserve_descriptors = bool
    server.poll()
    assert segment.file.descriptor >= 0


@pytest.mark.parametrize("options", [{}, {"hot_memory": "1mb"}], ids=len)
@pytest.mark.parametrize("is_closed", [False, True])
def test_flushing_and_closing_free_a_full_disk(begin, tmp_path, options, is_closed):
    options = {"disk": (disk := SmallDisk(tmp_path)), "rdbcompression": "no", **options}
    store(server := begin(**options), range(250))
    server.checkpoint()
    server.poll()
    if is_closed:
        close(server)
    disk.room = disk.used()
    if is_closed:
        server = begin(**options)
    assert run(server, "FLUSHALL") == OK
    close(server)
    assert disk.used() < len(VALUE)
    assert keys(begin()) == 0


def test_a_close_frees_a_full_disk_although_a_checkpoint_of_the_flushed_keys_fails(begin, tmp_path):
    server, random = begin(disk=(disk := SmallDisk(tmp_path)), maxdisk="1gb").stepwise(), Random(1)
    server.client().call(b"SET", b"k", random.randbytes(MB))
    server.persistence.rewriter.begin()
    server.persistence.rewriter.settle()
    assert run(server, "FLUSHALL") == OK
    disk.room = disk.used() + MB // 8
    close(server)
    assert server.said("No space left")
    assert disk.used() < len(VALUE)


def test_no_other_key_is_evicted_for_a_value_whose_record_just_passes_maxdisk(begin):
    store(server := begin(maxdisk="300000", rdbcompression="no", **LRU), range(9))
    server.advance(9)
    server.client().call(b"SET", b"large", bytes(300_000 - 20))
    settle(server)
    assert keys(server) == 9


@pytest.mark.parametrize("removal", ["DEL large", "FLUSHALL", "SET large x"])
def test_other_values_do_not_get_the_room_of_an_oversized_one(begin, removal):
    server = begin(hot_memory="1mb", rdbcompression="no")
    server.client().call(b"RPUSH", b"large", *[VALUE] * 150)
    server.checkpoint()
    run(server, removal)
    store(server, range(120))
    settle(server)
    assert figure(server, "hot_bytes") <= MB


def test_a_checkpoint_leaves_the_log_some_room_of_the_spent_reserve(begin, tmp_path):
    class FillingDisk(SmallDisk):
        """As on a real disk, a write that does not fit takes all the room that is left."""

        least_free = MB

        def write(self, descriptor, data):
            count = super().write(descriptor, data[: max(self.free_bytes(), 1)])
            self.least_free = min(self.least_free, self.free_bytes())
            return count

    store(server := begin(disk=(disk := FillingDisk(tmp_path)), rdbcompression="no"), range(220))
    server.checkpoint()
    server.poll()
    store(server, range(220, 250))
    disk.room = disk.used()
    assert run(server, "DEL k0") == b":1\r\n"
    server.checkpoint()
    assert disk.least_free > len(VALUE)
    assert run(server, "FLUSHALL") == OK
    close(server)
    assert disk.used() < len(VALUE)


@pytest.mark.parametrize("middle", [b"", VALUE], ids=len)
def test_a_long_string_is_compressed_whatever_was_saved_before_it(begin, middle):
    client = (server := begin(maxdisk="1mb", **LRU)).client()
    small = [word for number in range(200) for word in (b"%d" % number, VALUE[:300])]
    large = [word for name in (b"a", b"b", b"c") for word in (name, bytes(300_000) + middle + bytes(300_000))]
    assert client.call(b"MSET", *small, *large) == OK
    server.checkpoint()
    assert keys(server) == 203
    assert figure(server, "disk_data_bytes") < 300_000


def test_a_stop_keeps_a_snapshot_current_that_is_too_large_for_a_save_point(begin):
    store(server := begin(maxdisk="300kb", rdbcompression="no", save="3600 1"), range(9))
    server.checkpoint()
    server.wait_for_child()
    assert run(server, "SAVE") == run(server, "SET later 1") == OK
    assert server.persistence.stop(save=None)
    assert b"later" in (server.folder / "dump.rdb").read_bytes()
