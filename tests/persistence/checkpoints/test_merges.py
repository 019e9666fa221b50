"""When checkpoints and merges run, what they free, and what they leave after a fault."""

import re
import shutil
from itertools import count

import pytest

from miniredis.persistence.checks import check_aof
from miniredis.persistence.loading import LoadError
from persistence.checkpoints.metered import UNLIMITED, VALUE_BYTES, flip, some_keys

pytestmark = pytest.mark.medium
OVERWRITES = [["SET", "k0", bytes(VALUE_BYTES)]] * 12
with_and_without_limit = pytest.mark.parametrize("options", [{}, UNLIMITED], ids=["hot-memory", "no limit"])


@with_and_without_limit
def test_merges_bound_the_waste_and_their_own_writes(folder, options):
    server, keys = folder.filled(200, **options), some_keys(200)
    random = server.random
    assert 5 <= len(server.segment_files()) <= 6
    with server.measured() as costs:
        for _ in range(12):
            server.order(["DEL", *random.sample(keys, 2)])
            server.fill(random.sample(keys[:150], 20))
            for key in keys[::20]:
                server.order(random.choice([["EXPIRE", key, random.randrange(999, 9999)], ["PERSIST", key]]))
            server.checkpoint()
            server.rest()
            assert 1 <= server.segment_bytes() / server.figure("disk_data_bytes") <= 1.5
    assert 1 <= costs["disk_written_bytes"] / (240 * VALUE_BYTES) <= 2.3
    assert costs["aof_checkpoints"] == 12 and 1 <= costs["aof_merges"] <= 10
    server.check_at_rest()
    server = folder.recover()
    server.rewrite()
    server.check_at_rest()
    assert 1 <= server.segment_bytes() / server.figure("disk_data_bytes") <= 1.01


def test_tiny_segments_are_merged_with_their_tombstones(folder):
    server = folder.filled(200)
    for key in some_keys(20):
        server.order(["DEL", key], "INCR n")
        server.checkpoint()
    server.rest()
    assert sum(path.stat().st_size < 1000 for path in server.segment_files()) <= 15
    assert folder.recover().call("DBSIZE") == 181


def test_the_tombstones_of_small_keys_leave_the_folder(folder):
    server = folder.start()
    server.fill(keys := some_keys(400), 120)
    server.check_at_rest()
    server.order(["DEL", *keys])
    server.check_at_rest()
    assert server.segment_bytes() <= 4000


@with_and_without_limit
def test_a_checkpoint_begins_when_it_frees_more_than_it_writes(folder, options):
    server, keys = folder.filled(100, **options), some_keys(100)

    def checkpoints(*commands, idle_s=3):
        with server.measured() as costs:
            server.order(*commands)
            for _ in range(3):  # the log gets a checksum after its last command
                server.rest(idle_s)
        return costs["aof_checkpoints"]

    assert checkpoints("SET n 1") == 0
    assert (checkpoints(*OVERWRITES, idle_s=0.1), checkpoints()) == (0, 1)
    assert checkpoints(["DEL", *keys[:30]]) == 1
    assert checkpoints(*[["APPEND", key, bytes(200)] for key in keys[30:60]]) == 0
    assert checkpoints("BGREWRITEAOF", idle_s=0.1) == 1
    assert checkpoints("CONFIG SET auto-aof-rewrite-min-size 50000", *OVERWRITES * 3, idle_s=0.1) == 0
    assert checkpoints(*OVERWRITES * 2, idle_s=0.1) == 1
    assert checkpoints("FLUSHALL") == 1


def test_a_merge_that_meets_damage_is_tried_once_a_minute_until_the_key_is_replaced(folder):
    folder.filled(30)
    server = folder.restart_cold()
    addresses = [server.table.address(key) for key in (b"k0", b"k1")]
    server.order("GET k0")
    for address in addresses:
        server.damage(address)
    assert server.error("SAVE") and b"checksum is wrong" in server.error("GET k1")
    server.order(["DEL", *some_keys(30)[10:]])
    for _ in range(3):
        server.checkpoint()
        server.rest(2)
    assert server.problems() >= {"segments", "damaged_value"}
    for idle_s, tries_again in [(2, False), (62, True)]:
        with server.measured() as costs:
            server.rest(idle_s)
        assert (costs["read_bytes"] > 0) == tries_again
    server.order("SET k1 new")
    for _ in range(2):
        server.checkpoint()
        server.rest(2)
    server.check_at_rest()
    assert not server.problems() & {"segments", "damaged_value"}
    folder.recover()


@pytest.mark.parametrize("failing", ["open", "write", "read"])
def test_a_checkpoint_or_merge_that_fails_leaves_nothing_behind(folder, failing):
    server, keys, failures = folder.filled(150), some_keys(150), []
    rewriter = server.persistence.rewriter

    def fails(kind):
        failures.append(kind == failing and rewriter.phase.name == "WRITING" and next(calls) == spared)
        return failures[-1]

    for spared in range(4):
        server.order("DEL list", ["RPUSH", "list", *[bytes(3000)] * 24])
        server.fill(server.random.sample(keys, 120))
        server.disk.failing, calls = fails, count()
        server.checkpoint()
        server.rest()
        server.disk.failing = lambda kind: False
        server.order("LPOP list" if spared % 2 else "DEL list")
        server.rest(2)
    assert any(failures)
    server.rest(70)
    server.order("DEL list")
    server.fill(keys)  # a segment may lack its key list until the next start
    server.rewrite()
    server.check_at_rest()
    folder.recover()


def test_writes_that_add_data_are_refused_while_no_value_can_leave_memory(folder):
    server = folder.filled(30, hot_memory=20_000)
    server.disk.failing = lambda kind: kind == "open" and server.persistence.rewriter.phase.name == "WRITING"
    server.fill(some_keys(30))
    for _ in range(20):
        server.turn(0.1)
    assert server.error("SET late x").startswith(b"MISCONF")
    server.order("DEL k0", "GET k1")
    server.disk.failing = lambda kind: False
    server.rest(70)
    server.order("SET late x")
    folder.recover()


def test_small_keys_leave_their_segments_in_steps_once_a_quarter_is_in_use(folder):
    server, keys = folder.start(**UNLIMITED), some_keys(200)
    server.fill(keys, 20)
    server.rewrite()
    assert not server.segment_files()
    server.fill(["large"], 50_000)
    server.checkpoint()
    assert server.cold_among([*keys, b"large"]) == keys
    server.order("DEL large", ["MGET", *keys[:40]])
    server.rest()
    assert server.segment_files()
    server.order(["MGET", *keys[:60]])
    cold_counts = []
    for _ in range(300):
        server.turn()
        cold_counts.append(len(server.cold_among(keys)))
    assert not server.segment_files() and any(0 < each < 140 for each in cold_counts)
    folder.recover()


def test_the_last_close_leaves_a_short_log_and_no_reserve(folder):
    server = folder.filled(200, **UNLIMITED, maxmemory_policy="allkeys-random")
    for _ in range(2):
        server.fill(some_keys(200)[::5])
    server.order("CONFIG SET maxdisk 220000")
    server.persistence.rewriter.finish_checkpoints()
    folder.stop()
    assert sum(path.stat().st_size for path in folder.path.glob("*/*.incr.aof")) <= 1000
    assert 200_000 <= server.segment_bytes() <= 220_000 * 1.04 and not [*folder.path.glob("*/*.reserve")]


def test_a_start_without_a_database_of_its_segments_is_refused(folder):
    folder.filled(9).order("MOVE k0 1")
    folder.restart_cold()
    with pytest.raises(LoadError, match="database 1"):
        folder.start(databases=1)


@pytest.mark.parametrize("harm", ["flipped", "cut", "deleted"])
@pytest.mark.parametrize("pattern", ["*.manifest", "*.base.rdb", "*.seg.aof", "*.incr.aof"])
def test_a_start_on_a_damaged_file_has_right_values_or_changes_nothing_and_names_a_remedy(folder, pattern, harm):
    server, keys = folder.filled(9), some_keys(9)
    server.order("SET late x")
    values = server.order(*[["GET", key] for key in keys])
    folder.stop()
    path = max(folder.path.glob(f"*/{pattern}"))
    middle = path.stat().st_size // 2
    if harm == "flipped":
        flip(path, middle)
    else:
        path.unlink() if harm == "deleted" else path.write_bytes(path.read_bytes()[:middle])

    def contents():
        return {each: each.read_bytes() for each in path.parent.iterdir() if each.suffix != ".keys"}

    before = contents()
    try:
        server, refusal = folder.start(), ""
    except LoadError as problem:
        refusal = str(problem)
    if not refusal:
        for key, value in zip(keys, values, strict=True):
            assert (reply := server.call(["GET", key])) == value or b"cannot be read" in reply.message
        return
    assert contents() == before and "appendonlydir" in refusal
    if repairs := re.findall(r"`miniredis-check-aof (--fix[^`]*)`", refusal):
        assert check_aof.run(repairs[-1].split(), print) == 0
    else:
        assert f"move {path.parent} away" in refusal
        shutil.rmtree(path.parent)
    folder.start().order("SET after 1")
    folder.recover()
