"""Lists and streams that are larger than hot-memory: what they read, write and hold, and what damage does to them."""

import errno
import re
from random import Random
from unittest.mock import Mock

import pytest

from miniredis.data_folder.format_record import PENDING_PAGES, SEGMENTS, FormatRecord
from miniredis.engine_commands.info import render_info
from miniredis.formats.manifest import parse_manifest
from miniredis.keyspace.segments.account import resident_bytes
from miniredis.keyspace.segments.key_list import offset_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.persistence.loading import LoadError, Loading
from persistence.checkpoints.test_limits import MB, OK, SmallDisk, close, figure
from persistence.checkpoints.test_segment_repair import check

ITEMS = 1000
NOISE = Random(1).randbytes(2000 + ITEMS)
LIMIT = {"hot_memory": "1mb", "rdbcompression": "no"}
SIZE = 2000 * ITEMS
pytestmark = pytest.mark.medium


def item(number):
    return b"item-%05d" % number + NOISE[number : number + 1990]


def numbers_in(reply):
    return [int(each) for each in re.findall(rb"item-(\d{5})", reply)]


def fill(server, keys=("list", "stream")):
    client = server.client()
    for start in range(0, ITEMS, 50):
        if "list" in keys:
            client.call(b"RPUSH", b"list", *map(item, range(start, start + 50)))
        for number in range(start, start + 50) if "stream" in keys else ():
            client.call(b"XADD", b"stream", b"1-%d" % number, b"f", item(number))
        server.poll(0.01)
    client.run("XGROUP CREATE stream group 0")
    server.checkpoint()
    return server


def damage(server, key, after=()):
    """Changes a byte of a page in the middle, after some commands."""
    store, parts = server.persistence.checkpoints.store, server.engine.keyspace.databases[0].table.peek(key).parts()
    address = store.cache.addresses[parts[len(parts) // 2].extent().page.number]
    for line in after:
        server.client().run(line)
    with open(store.pages.segment_of(address).file.path, "r+b") as file:
        file.seek(offset_at(address, LOCATION) + 500)
        file.write(b"damage")


def test_a_backlog_is_written_twice_and_drained_in_order_after_a_kill(begin, tmp_path):
    disk = SmallDisk(tmp_path)
    server = fill(begin(disk=disk, **LIMIT))
    assert disk.written < 2.3 * 2 * SIZE
    assert figure(server, "hot_bytes") < MB < 2 * SIZE <= figure(server, "cold_bytes")
    assert int(server.client().run("MEMORY USAGE list")[1:]) > SIZE
    popped, read = [], []
    for turn in range(ITEMS // 20):
        if turn % 17 == 0:
            client = (server := begin(disk=disk, **LIMIT)).client()
        popped += numbers_in(client.run("LPOP list") + client.run("LPOP list 19"))
        read += numbers_in(client.run("XREADGROUP GROUP group worker COUNT 20 NOACK STREAMS stream >"))
        client.run(f"XTRIM stream MINID 1-{len(read)}")
        server.poll(1)
        assert figure(server, "hot_bytes") < MB
    assert popped == read == list(range(ITEMS))
    close(server)
    assert disk.used() < SIZE // 20 and disk.written < 3 * 2 * SIZE


def test_consumed_blocks_free_their_disk_space_while_the_server_runs(begin):
    server = fill(begin(**LIMIT), ["list"])
    server.client().run(f"LTRIM list {ITEMS * 9 // 10} -1")
    for _ in range(3):
        server.poll(3)
    assert sum(path.stat().st_size for path in server.folder.glob("*/*.aof")) < SIZE // 4


def test_a_small_change_reads_and_writes_little(begin):
    close(fill(begin(**LIMIT)))
    lines = """
        LPUSH list x; RPUSH list x; LPOP list 9; RPOP list 9; LSET list 500 x; LTRIM list 100 -100; LRANGE list 300 310
        LMOVE list list LEFT RIGHT; LREM list -1 y; COPY list twin; RENAME twin other; MOVE other 1; XADD stream * f v
        XREADGROUP GROUP group worker COUNT 3 STREAMS stream >; XACK stream group 1-1; XTRIM stream MAXLEN 0 ACKED
        XDEL stream 1-500; XTRIM stream MAXLEN 800; XRANGE stream 1-700 + COUNT 2; XINFO STREAM stream
    """
    for line in re.split(r";|\n", lines.strip()):
        client = (server := begin(**LIMIT)).client()
        client.run("RPUSH list y")
        assert not client.run(line).startswith(b"-"), line
        server.checkpoint()
        if figure(server, "aof_merges") == 0:
            assert figure(server, "disk_written_bytes") < 80_000, line
            assert figure(server, "disk_read_bytes") < 200_000, line


def test_lengths_and_empty_polls_read_no_block_and_write_nothing(begin, tmp_path):
    client = (server := fill(begin(**LIMIT))).client()
    poll = "XREADGROUP GROUP group worker STREAMS stream >"
    assert (client.run("XGROUP SETID stream group $"), client.run(poll)) == (OK, b"*-1\r\n")
    server.checkpoint()
    client = (server := begin(disk=(disk := SmallDisk(tmp_path)), **LIMIT)).client()
    assert [client.run(line) for line in ("LLEN list", "XLEN stream", poll)] == [b":1000\r\n"] * 2 + [b"*-1\r\n"]
    assert figure(server, "disk_read_bytes") < 200
    close(server)
    assert disk.written == 0


def test_slow_producers_do_not_leave_a_page_for_each_checkpoint(begin):
    client = (server := fill(begin(**LIMIT), ["stream"])).client()
    before = len(server.persistence.checkpoints.store.cache.addresses)
    for number in range(60):
        client.call(b"XADD", b"stream", b"*", b"f", item(number) * 2)
        server.checkpoint()
    assert len(server.persistence.checkpoints.store.cache.addresses) < before + 25


def test_a_snapshot_is_saved_and_loaded_a_few_pages_at_a_time(begin, tmp_path, monkeypatch):
    server = fill(begin(**LIMIT))
    assert server.client().run("SAVE") == OK and figure(server, "hot_bytes") < MB
    expected = server.digest()
    monkeypatch.setattr("miniredis.persistence.loading.CHUNK", 100_000)
    sizes, kind = [], type(server.persistence.checkpoints)
    while_loading = kind._while_loading

    def measure(self, keyspace, key, partial):
        sizes.append(resident_bytes(keyspace) + self.store.cache.memory() + (partial.memory() if partial else 0))
        while_loading(self, keyspace, key, partial)

    monkeypatch.setattr(kind, "_while_loading", measure)
    assert begin("copy", appenddirname="new", **LIMIT).digest() == expected
    assert MB // 4 < max(sizes) < MB


def test_a_snapshot_keeps_the_pages_of_a_deleted_queue(begin):
    server, random = fill(begin(**LIMIT)), Random(0)
    expected, client = server.digest(), server.stepwise().client()
    client.run("BGSAVE")
    client.run("FLUSHDB ASYNC")
    server.checkpoint()
    while server.persistence.snapshots.child is not None:
        server.step(random)
        server.persistence.snapshots.poll()
    assert begin("copy", appendonly="no", appenddirname="none").digest() == expected
    server.checkpoint()
    assert figure(server, "aof_segments") == 0


@pytest.mark.parametrize("line", ["LPOP list", "XREADGROUP GROUP group worker COUNT 1 STREAMS stream >"])
def test_a_consumer_gets_read_ahead_and_never_blocks_the_server(begin, tmp_path, line):
    close(fill(begin(**LIMIT)))
    disk, found = SmallDisk(tmp_path), []
    disk.read_cached = lambda *place: None
    client = (server := begin(disk=disk, **LIMIT).stepwise()).client()
    for number in range(300):
        before, reply = figure(server, "disk_read_bytes") if number % 10 == 0 else None, client.run(line)
        assert before in (None, server.persistence.checkpoints.segments.time.bytes)
        while not reply:
            server.step(Random(number * server.clock.seconds()))
            server.run_threads()
            reply = client.received()
        server.run_threads()
        found += numbers_in(reply)
    assert found == list(range(300))
    assert 1 <= figure(server, "disk_delayed_reads") <= 2


def test_a_damaged_page_of_a_list_is_named_and_can_be_passed(begin):
    damage(fill(begin(**LIMIT), ["list"]), b"list")
    client, found = (server := begin(**LIMIT)).client(), []
    first, last = map(
        int, re.search(rb"elements (\d+) to (\d+) of the key 'list'", client.run("LRANGE list 0 -1")).groups()
    )
    assert client.call(b"LREM", b"list", b"0", item(0)).startswith(b"-ERR the elements")
    assert client.run("SAVE").startswith(b"-") and server.said("of the key 'list' cannot be read")
    while not (reply := client.run("LPOP list")).startswith(b"-"):
        found += numbers_in(reply)
    assert reply.startswith(b"-ERR the elements 0 to %d of the key 'list' cannot be read from " % (last - first))
    assert client.run("LPUSH list new").startswith(b":") and client.run("LPOP list") == b"$3\r\nnew\r\n"
    assert client.run(f"LTRIM list {last - first + 1} -1") == OK
    assert begin("killed", **LIMIT).digest() == server.digest()
    assert found + numbers_in(client.run("LPOP list 9999")) == [*range(first), *range(last + 1, ITEMS)]


def test_a_damaged_page_of_a_stream_is_named_and_can_be_passed(begin):
    damage(fill(begin(**LIMIT), ["stream"]), b"stream")
    client = (server := begin(**LIMIT)).client()
    first, last = map(
        int, re.search(rb"entries 1-(\d+) to 1-(\d+) of the key 'stream'", client.run("XRANGE stream - +")).groups()
    )
    for line in ("XDEL stream", "XDELEX stream IDS 2"):
        assert client.run(f"{line} 1-{ITEMS - 1} 1-{first}").startswith(b"-ERR the entries")
    assert client.run(f"XADD stream MINID 1-{last} 2-0 f v") == b"$3\r\n2-0\r\n"
    assert client.run("XTRIM stream MAXLEN 0 DELREF") == b":%d\r\n" % first
    client.run("XADD other 1-1 f v")
    client.run("XGROUP CREATE other group 0")
    both = "XREADGROUP GROUP group worker NOACK STREAMS other stream > >"
    assert b"1-1" in client.run(both) and client.run(both).startswith(b"-ERR the entries")
    assert client.run(f"XTRIM stream MINID 1-{last + 1}") == b":%d\r\n" % (last - first + 1)
    assert numbers_in(client.run(both)) == list(range(last + 1, ITEMS))
    assert begin("killed", **LIMIT).digest() == server.digest()


@pytest.mark.parametrize("pop", ["LPOP", "RPOP"])
def test_a_start_repeats_pops_from_a_page_that_was_damaged_since(begin, pop):
    server = fill(begin(**LIMIT), ["list"])
    damage(server, b"list", [f"{pop} list 400", *[f"{pop} list", f"{pop} list 3"] * 50, "LSET list 300 changed"])
    assert (again := begin("killed", **LIMIT)).digest() == server.digest() and not again.said("CRITICAL")


@pytest.mark.parametrize("options", [LIMIT, {"aof_checkpoints": "no"}])
def test_a_repair_loses_only_the_damaged_pages_and_keeps_all_positions(begin, tmp_path, options):
    client = (server := fill(begin(**LIMIT))).client()
    damage(server, b"list")
    damage(server, b"stream")
    first, last = map(int, re.search(rb"elements (\d+) to (\d+)", client.run("LRANGE list 0 -1")).groups())
    assert client.run(f"LTRIM list {first + 3} -1") == OK
    server.checkpoint()
    assert client.run("LTRIM list 2 -1") == OK and client.run("LPOP list").startswith(b"-ERR the elements 0 to")
    assert server.persistence.stop(save=False)
    server.persistence.close()
    assert check(next(tmp_path.glob("data/*/*.seg.aof")), "--fix")[0] == 0
    client = (server := begin(**options)).client()
    assert client.run("LREM list 0 miniredis:lost") == b":%d\r\n" % (last - first - 4)
    assert numbers_in(client.run("LRANGE list 0 -1")) == list(range(last + 1, ITEMS))
    assert ITEMS - 40 < len(numbers_in(client.run("XRANGE stream - +"))) < ITEMS
    assert server.said("The key 'stream' has lost a part of its value")


def test_a_failed_checkpoint_keeps_the_sealed_blocks(begin, tmp_path):
    client = (server := fill(begin(disk=(disk := SmallDisk(tmp_path)), **LIMIT), ["list"])).client()
    client.call(b"RPUSH", b"list", *map(item, range(100)))
    disk.sync = Mock(side_effect=OSError(errno.EIO, "Input/output error"))
    server.persistence.checkpoints.spill(server.engine.keyspace)
    assert server.said("Values cannot be moved to disk")
    del disk.sync
    assert numbers_in(client.run("RPOP list 50")) == list(range(99, 49, -1))
    server.checkpoint()
    assert numbers_in(begin("killed", **LIMIT).client().run("LRANGE list 0 -1")) == [*range(ITEMS), *range(50)]


def test_the_limit_and_then_the_log_can_be_turned_off(begin):
    client = (server := fill(begin(**LIMIT))).client()
    assert client.run("CONFIG SET hot-memory 0") == OK
    client.run("LPOP list")
    server.checkpoint()
    client.run("MOVE list 3")
    expected = server.digest()
    assert client.run("CONFIG SET appendonly no") == OK
    assert server.digest() == expected and resident_bytes(server.engine.keyspace) > 1.9 * SIZE
    assert client.run("CONFIG SET appendonly yes hot-memory 1mb") == OK
    server.checkpoint()
    assert begin("killed", **LIMIT).digest() == expected


def test_a_server_without_a_log_caches_no_page_to_which_garbage_refers(begin):
    client = (server := fill(begin(**LIMIT))).client()
    server.checkpoint()
    store = server.persistence.checkpoints.store
    garbage = [stub.extent() for _, backing in store.current() for stub in backing.paged.recorded(b"list").stubs]
    client.run("LINDEX list 500")
    assert garbage and store.cache.cached_bytes > 0
    assert client.run("CONFIG SET hot-memory 0") == client.run("CONFIG SET appendonly no") == OK
    assert store.cache.memory() == 0


def test_maxdisk_counts_pages_and_sees_their_consumption_at_once(begin):
    client = fill(begin(**LIMIT)).client()
    client.run("CONFIG SET maxdisk 3mb")
    assert b"maxdisk" in client.run("RPUSH list x")
    client.run("LTRIM list 700 -1")
    assert client.run("RPUSH list x") == b":301\r\n"


def test_info_reads_no_queue_before_a_start_has_found_its_pages(begin, monkeypatch):
    fill(begin(**LIMIT))
    step = Loading.step

    def step_and_ask(loading):
        render_info(loading.engine, [b"keysizes"])
        return step(loading)

    monkeypatch.setattr(Loading, "step", step_and_ask)
    server = begin(**LIMIT)
    assert figure(server, "cold_errors") == 0
    assert b"lists_items:512=1" in server.client().run("INFO keysizes")


def test_debug_describes_a_list_on_disk_without_loading_it(begin):
    client = (server := fill(begin(**LIMIT), ["list"])).client()
    assert SIZE < int(re.search(rb"serializedlength:(\d+)", client.run("DEBUG OBJECT list"))[1]) < 1.01 * SIZE
    assert client.run("DEBUG QUICKLIST list").startswith(b"+") and server.said(": on disk, ")
    assert figure(server, "hot_bytes") < MB


def test_a_list_that_is_trimmed_to_one_small_block_on_disk_becomes_a_listpack(begin):
    client = (server := fill(begin(**LIMIT), ["list"])).client()
    client.call(b"RPUSH", b"list", bytes(100_000), item(ITEMS))
    server.checkpoint()
    client = begin(**LIMIT).client()
    assert client.run("LTRIM list -1 -1") == OK and b"listpack" in client.run("OBJECT ENCODING list")
    assert numbers_in(client.run("LRANGE list 0 -1")) == [ITEMS]


def test_the_copy_of_a_stream_on_disk_is_independent(begin):
    fill(begin(**LIMIT), ["stream"])
    client = (server := begin(**LIMIT)).client()
    assert client.run("COPY stream twin") == client.run("XDEL stream 1-500") == b":1\r\n"
    server.engine.keyspace.databases[0].table.peek(b"twin")._check()
    assert numbers_in(client.run("XRANGE twin - +")) == list(range(ITEMS))


def test_a_read_after_the_end_of_a_stream_fetches_no_page(begin):
    fill(begin(**LIMIT), ["stream"])
    client = (server := begin(**LIMIT).stepwise()).client()
    assert client.run("XREAD STREAMS stream 2-0") == client.run("XREAD STREAMS stream 2-0") == b"*-1\r\n"
    assert figure(server, "disk_read_bytes") < 200


def test_a_trim_of_acknowledged_entries_drops_an_empty_block_on_disk(begin):
    client = (server := fill(begin(**LIMIT), ["stream"])).client()
    client.run_all("XDEL stream 1-1", "XTRIM stream MINID 1-1", "XGROUP SETID stream group $")
    server.checkpoint()
    client = begin(**LIMIT).client()
    assert client.run(f"XTRIM stream MAXLEN {ITEMS - 4} ACKED") == b":2\r\n"
    assert b"radix-tree-keys\r\n:%d\r\n" % (ITEMS // 2 - 2) in client.run("XINFO STREAM stream")


def test_a_short_element_that_replaces_a_large_one_joins_the_next_block_on_disk(begin):
    (server := begin(**LIMIT)).client().call(b"RPUSH", b"list", bytes(2 * MB), b"b")
    server.checkpoint()
    client = begin(**LIMIT).client()
    assert client.run("LSET list 0 a") == OK and b"listpack" in client.run("OBJECT ENCODING list")
    assert client.run("LRANGE list 0 -1") == b"*2\r\n$1\r\na\r\n$1\r\nb\r\n"


def test_a_start_skips_no_command_of_a_value_whose_other_pages_it_would_serve(begin, tmp_path):
    """Without the removal, the later commands would hit other elements."""
    server = fill(begin(**LIMIT), ["list"])
    server.client().call(b"LREM", b"list", b"1", item(700))
    damage(server, b"list", ["LSET list 800 edited", "LTRIM list 0 899"])
    expected = server.client().run("LRANGE list 600 -1")
    server.persistence.stop(False)
    with pytest.raises(LoadError, match="--fix repairs the file"):
        begin("copy", **LIMIT)
    assert check(next(tmp_path.glob("data/*/*.manifest")), "--fix")[0] == 0
    assert begin(**LIMIT).client().run("LRANGE list 600 -1") == expected


@pytest.mark.parametrize("place", [0, 30, 400, -200, -70, -30, -1, None])
def test_a_damaged_file_of_swaps_is_written_anew(begin, tmp_path, place):
    server = fill(begin(**LIMIT), ["list"])
    for line in ("SET other 1", "SWAPDB 0 1"):
        server.checkpoint()
        (client := server.client()).run("SELECT 2")
        client.run(line)
    server.checkpoint()
    server.persistence.stop(False)
    expected, (path,) = begin("copy", **LIMIT).digest(), tmp_path.glob("data/*/*.swap.aof")
    data = bytearray(path.read_bytes())
    keeps_swaps = place is not None and place % len(data) < data.index(b"*3\r\n$6\r\nSWAPDB")
    if place is None:
        path.unlink()
    else:
        data[place] ^= 1
        path.write_bytes(data)
    with pytest.raises(LoadError, match="--fix --force .* keeps all keys"):
        begin("copy", **LIMIT)
    assert check(path, "--fix")[0] == 1 and "A repair keeps at most" in check(path)[1]
    status, text = check(path, "--fix", "--force")
    assert (status, check(path)[0], "SWAPDB" not in text) == (0, 0, keeps_swaps)
    for options in (LIMIT, {"aof_checkpoints": "no"}):
        again = begin("copy", **options)
        if not keeps_swaps:
            again.client().run("SWAPDB 0 1")
        assert again.digest() == expected


def test_a_manifest_that_was_written_anew_says_what_the_files_need(begin, tmp_path):
    fill(begin(**LIMIT), ["list"]).persistence.stop(False)
    (path,) = tmp_path.glob("data/*/*.manifest")
    record = parse_manifest(path.read_bytes()).record
    path.unlink()
    assert check(path, "--fix")[0] == 0 and parse_manifest(path.read_bytes()).record == record
    path.unlink()
    path.with_suffix(".spare").unlink()
    assert check(path, "--fix", "--force")[0] == 0
    assert parse_manifest(path.read_bytes()).record == FormatRecord(features=frozenset([SEGMENTS, PENDING_PAGES]))
