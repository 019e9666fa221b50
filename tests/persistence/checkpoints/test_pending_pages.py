"""With hot-memory, a long pending list is in pages."""

import errno
import tracemalloc
from random import Random
from unittest.mock import Mock

import pytest

from miniredis.datatypes.streams.pending_pages import PendingBlock
from miniredis.formats.errors import FormatError
from miniredis.keyspace.segments.key_list import offset_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.persistence.checks.check_rdb import check_rdb
from miniredis.testing.memory import MemoryServer
from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_format_record import record_of, set_record
from persistence.checkpoints.test_limits import SmallDisk
from persistence.checkpoints.test_segment_repair import check
from persistence.harness import DiskClient

LIMIT = {"hot_memory": "100mb"}
NOW_MS = 1_800_000_000_000
ROWS = "miniredis.datatypes.streams.pending_pages.PAGE_ROWS"
FULL = "XINFO STREAM k FULL COUNT 0"
FILL = b"""for n = 1, ARGV[1] do redis.call('XADD', 'k', n, 'f', 'v') end
redis.call('XGROUP', 'CREATE', 'k', 'g', 0)
for n = 1, ARGV[1] / 5 do redis.call('XREADGROUP', 'GROUP', 'g', n % 7, 'COUNT', 5, 'STREAMS', 'k', '>') end"""


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 200)
    monkeypatch.setattr("miniredis.keyspace.snapshot.STEP_KEYS", 3)
    monkeypatch.setattr("miniredis.formats.large_values.MAX_COPIED_ENTRIES", 4)
    monkeypatch.setattr(ROWS, 8)


def filled(server, count=100):
    server.client().call(b"EVAL", FILL, b"0", b"%d" % count)
    server.checkpoint()
    return server


def group_of(server):
    return server.engine.keyspace.databases[0].table.peek(b"k").groups[b"g"]


def random_line(random, last):
    pick = random.choice
    group, consumer, count, idle = pick("ggh"), pick("abcde"), pick([1, 3, 20]), pick([0, 1, 5, 30])
    first = random.randint(1, last)
    ids = " ".join(str(pick([first, first + 1, random.randint(1, last)])) for _ in range(4))
    read, references = f"XREADGROUP GROUP {group} {consumer} COUNT {count}", pick(["KEEPREF", "DELREF", "ACKED"])
    usual = f"""{read} STREAMS k >; {read} STREAMS k >; {read} STREAMS k {first}; {read} CLAIM {idle} STREAMS k >
        XACK k {group} {ids}; XACKDEL k {group} {references} IDS 4 {ids}; XDELEX k {references} IDS 4 {ids}
        XCLAIM k {group} {consumer} {idle} {ids} {pick(["", "FORCE", "JUSTID", "IDLE 9", f"RETRYCOUNT {2**62}"])}
        XAUTOCLAIM k {group} {consumer} {idle} {first} COUNT {count}; XNACK k {group} SILENT IDS 1 {first} FORCE
        XPENDING k {group}; XPENDING k {group} IDLE {idle} {first} {pick(["+", first + 20])} {count} {consumer}
        XPENDING k {group} IDLE {idle} ({first} + {count}; XINFO CONSUMERS k {group}; XINFO GROUPS k"""
    rare = f"""XGROUP DELCONSUMER k {group} {consumer}; XGROUP SETID k {group} {first}; DUMP k; {FULL}
        XTRIM k MINID {first // 3} {references}; COPY k twin & RENAME twin k
        XGROUP DESTROY k h & XGROUP CREATE k h 0; XINFO STREAM k FULL COUNT {count}"""
    return pick((usual if random.random() < 0.9 else rare).replace("\n", ";").split(";"))


@pytest.mark.medium
@pytest.mark.parametrize("seed", [0, *[pytest.param(seed, marks=pytest.mark.nightly) for seed in range(1, 12)]])
def test_replies_equal_those_of_a_server_without_pages(begin, monkeypatch, seed):
    monkeypatch.setattr(ROWS, [8, 2, 20][seed % 3])
    random, server, plain = Random(seed), begin(**LIMIT), MemoryServer()
    now_ms, cold_steps, model = NOW_MS, 0, DiskClient(plain)

    def compare(lines):
        for line in lines.split("&"):
            server.set_wall_ms(now_ms)
            plain.set_wall_ms(now_ms)
            assert run(server, line) == model.run(line), line

    compare("XGROUP CREATE k g 0 MKSTREAM & XGROUP CREATE k h 0")
    for last in range(1, 601):
        now_ms += random.random() < 0.2
        compare(f"XADD k {last} f v & {random_line(random, last)}")
        cold_steps += group_of(server).cold is not None
        if last % 15 == 0:
            server.checkpoint()
            (group := group_of(server))._check()
            assert all(each.stub.stored.count < 4 * each.count for each in (group.cold.ranges if group.cold else ()))
        if last % 210 == 0:
            server.persistence.stop(save=False)
            server = begin(**LIMIT)
            model.run("COPY k twin")  # as a restart, a copy forgets the order of deliveries within a millisecond
            model.run("RENAME twin k")
    assert cold_steps > 300
    assert run(begin("copy", aof_checkpoints="no"), "DUMP k") == model.run("DUMP k")


@pytest.mark.medium
def test_a_long_list_leaves_memory_and_a_small_change_writes_little(begin, monkeypatch):
    monkeypatch.setattr(ROWS, 500)
    server = filled(begin(**LIMIT), 5000)
    segments = server.persistence.checkpoints.segments
    before = segments.written_bytes
    assert run(server, "XACK k g " + " ".join(map(str, range(1, 5000, 100)))) == b":50\r\n"
    run(server, "XCLAIM k g other 0 77 2222 4444")
    server.checkpoint()
    assert segments.written_bytes - before < 4000
    assert group_of(server).memory() < 12_000 and group_of(begin("copy", **LIMIT)).memory() < 12_000


@pytest.mark.medium
@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("line", "method", "most"),
    [
        ("XTRIM k MAXLEN 1 ACKED", "index_of", 20),
        ("XTRIM k MAXLEN 1 DELREF", "index_of", 20),
        ("XINFO STREAM k FULL COUNT 0", "column", 4),
        ("XREADGROUP GROUP g new COUNT 100 CLAIM 0 STREAMS k >", "by_age", 8),
    ],
)
def test_a_command_on_many_entries_does_not_search_a_page_for_each(begin, monkeypatch, line, method, most):
    monkeypatch.setattr(ROWS, 100)
    server, calls, real = filled(begin(**LIMIT), 400), [], getattr(PendingBlock, method)
    monkeypatch.setattr(PendingBlock, method, lambda *arguments: calls.append(1) or real(*arguments))
    assert not run(server, line).startswith(b"-")
    assert 0 < len(calls) <= most


@pytest.mark.medium
def test_a_payload_takes_little_more_memory_than_its_bytes(begin, monkeypatch):
    monkeypatch.setattr(ROWS, 500)
    server = filled(begin(**LIMIT), 4000)
    run(server, "XTRIM k MAXLEN 0")
    tracemalloc.start()
    size, (_, peak) = len(run(server, "DUMP k")), tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak < 5 * size


@pytest.mark.medium
def test_a_snapshot_is_loaded_into_pages(begin, monkeypatch):
    monkeypatch.setattr(ROWS, 20)
    server = filled(begin(**LIMIT), 2500)
    run(server, "XNACK k g FAIL IDS 3 2400 1 1500")
    expected = run(server, FULL)
    assert run(server, "DEBUG RELOAD") == b"+OK\r\n"
    assert group_of(server).cold.count > 1400
    assert run(server, FULL) == expected


@pytest.mark.medium
@pytest.mark.parametrize("wrong_id", [1399, 9999])
def test_a_snapshot_whose_consumer_has_a_wrong_id_is_refused(begin, monkeypatch, wrong_id):
    monkeypatch.setattr("miniredis.persistence.checks.check_rdb.CHUNK", 1000)
    server = filled(begin(**LIMIT), 1400)
    run(server, "XNACK k g FAIL IDS 1 1300")
    run(server, "SAVE")
    assert check_rdb(str(path := server.folder / "dump.rdb")).keys == 1
    before, _, after = path.read_bytes().rpartition((1400 << 64).to_bytes(16, "big"))
    path.write_bytes(before + (wrong_id << 64).to_bytes(16, "big") + after[:-8] + bytes(8))
    with pytest.raises(FormatError, match="not pending in its group"):
        check_rdb(str(path))
    assert run(server, "DEBUG RELOAD NOSAVE").startswith(b"-") and server.said("not pending in its group")


@pytest.fixture
def damaged(begin):
    """The page with the entries 41 to 48 is damaged."""
    server = filled(begin(**LIMIT))
    store = server.persistence.checkpoints.store
    address = store.cache.addresses[group_of(server).cold.ranges[5].stub.stored.page.number]
    with open(store.pages.segment_of(address).file.path, "r+b") as file:
        file.seek(offset_at(address, LOCATION) + 9)
        file.write(b"damage")
    return server


def test_a_command_that_needs_a_damaged_page_changes_nothing(damaged):
    lines = """XACK k g 1 44; XACKDEL k g IDS 2 1 44; XDELEX k DELREF IDS 2 1 44; XCLAIM k g new 0 1 44; DUMP k
        XNACK k g FAIL IDS 2 1 44; XGROUP DELCONSUMER k g 2; XAUTOCLAIM k g new 0 39; XPENDING k g - + 99
        XREADGROUP GROUP g 2 STREAMS k 0; XREADGROUP GROUP g 2 STREAMS k >; XTRIM k MINID 45 DELREF"""
    run(damaged, "XGROUP SETID k g 30")
    reads = ["XPENDING k g", "XPENDING k g - + 40", "XPENDING k g 49 + 99", "XINFO GROUPS k", "XLEN k"]
    before = [run(damaged, each) for each in reads]
    assert not any(reply.startswith(b"-") for reply in before)
    for line in lines.replace("\n", ";").split(";"):
        assert run(damaged, line).startswith(b"-ERR the pending entries 41-0 to 48-0 of the key 'k' cannot be"), line
        assert [run(damaged, each) for each in reads] == before, line


def test_a_repair_drops_only_the_damaged_page(begin, damaged):
    expected = filled(begin("whole", appenddirname="other", **LIMIT))
    run(expected, "XACK k g 41 42 43 44 45 46 47 48")
    damaged.persistence.stop(save=False)
    assert check(next(damaged.folder.glob("*/*.manifest")), "--fix")[0] == 0
    assert "pending-pages" in record_of(damaged.folder).features
    for again in begin("copy", **LIMIT), begin("plain", aof_checkpoints="no"):
        assert run(again, FULL) == run(expected, FULL) and again.said("has lost a part")


def test_a_failed_checkpoint_and_lost_key_lists_lose_nothing(begin, tmp_path):
    server = filled(begin(disk=SmallDisk(tmp_path), **LIMIT))
    run(server, "XAUTOCLAIM k g other 0 20 COUNT 30")
    server.disk.sync = Mock(side_effect=OSError(errno.EIO, "Input/output error"))
    server.persistence.checkpoints.spill(server.engine.keyspace)
    assert server.said("Values cannot be moved to disk")
    del server.disk.sync
    assert run(server, "XACK k g 7 33") == b":2\r\n"
    server.checkpoint()
    for path in server.folder.glob("*/*.keys"):
        path.unlink()
    assert run(begin("copy", **LIMIT), FULL) == run(server, FULL)


@pytest.mark.parametrize("limit", ["maxmemory", "maxdisk", "disk"])
def test_workers_acknowledge_at_a_limit(begin, limit):
    server = filled(begin(**LIMIT))
    if limit == "disk":
        server.persistence.checkpoints.room.on_write_error(OSError(errno.ENOSPC, "No space left on device"))
    else:
        run(server, f"CONFIG SET {limit} 1")
    assert run(server, "XADD k * f v").startswith(b"-OOM")
    assert {run(server, f"XACK k g {number * 37 % 100 + 1}") for number in range(100)} == {b":1\r\n"}


def test_only_a_folder_with_such_pages_names_the_feature(begin):
    server = filled(begin(**LIMIT))
    assert record_of(server.folder).text() == "7 pending-pages segments"
    set_record(server.folder, None)
    assert record_of(begin("copy", **LIMIT).folder).text() == "7 pending-pages segments"
    run(server, "XGROUP DESTROY k g")
    for _ in range(2):
        run(server, "BGREWRITEAOF")
        server.wait_for_child()
        server.poll(1)
    assert record_of(server.folder).text() == "7 segments"
