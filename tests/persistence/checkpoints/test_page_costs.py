"""Lists and streams whose pages have many blocks: their replies, and what they read, write and keep in memory."""

import pytest

from miniredis.persistence.checks import check_aof
from miniredis.testing.memory import MemoryServer
from persistence.checkpoints.metered import IN_MEMORY, PAGE_BYTES, words
from stepping import ask

pytestmark = pytest.mark.medium
ITEM_BYTES = 200
#: `at` is a place in the queue, `few` a small count, and `item` an item that the list may have several times.
EDITS = [
    *("LPUSH k {item} {item}", "RPUSH k {item} {item}", "LPOP k {few}", "RPOP k {few}", "LPOP k", "RPOP k"),
    *("LSET k {at} {item}", "LSET k -{at} {item}", "LINSERT k BEFORE {item} new", "LINSERT k AFTER {item} {item}"),
    *("LREM k 1 {item}", "LREM k -1 {item}", "LREM k -2 {item}", "LREM k 2 {item}", "LMOVE k k LEFT RIGHT"),
    *("LTRIM k {few} -1", "LTRIM k 0 -{few}", "LTRIM k 1 -2", "LINDEX k {at}", "LRANGE k {at} -{at}"),
    *("LPOS k {item} RANK -{few} COUNT 2", "LPOS k {item} COUNT {few}", "COPY k copy REPLACE", "RPOP copy {few}"),
    *("XADD s 1-* f {item}", "XDEL s 1-{at}", "XTRIM s MINID 1-{few}", "XRANGE s 1-{at} + COUNT {few}"),
    *("XREVRANGE s 1-{at} - COUNT {few}", "XACK s g 1-{at}", "XPENDING s g", "XCLAIM s g two 0 1-{at}"),
    *("XREADGROUP GROUP g one COUNT {few} STREAMS s >", "XREADGROUP GROUP g one COUNT 2 STREAMS s 1-{at}"),
]


def new_stream(items):
    script = "for _, item in ipairs(ARGV) do redis.call('XADD', 's', '1-*', 'f', item) end"
    return ["EVAL", script, 0, *items], "XGROUP CREATE s g 0"


def test_edits_reply_as_without_pages_and_bring_few_blocks_into_memory(folder):
    server, plain = folder.start(), MemoryServer().connect()
    random = server.random
    items = [each.hex() for each in server.items(20, 50) + server.items(3, 300)]

    def compare(*commands):
        for command in commands:
            expected = ask(plain, words(command))
            assert server.order(command) == [getattr(expected, "text", expected)], command

    def thawed():
        return sum(part.extent() is None for part in server.table.resident(b"k").parts())

    compare(
        "CONFIG SET list-max-listpack-size 3 stream-node-max-entries 3", ["RPUSH", "k", *random.choices(items, k=900)]
    )
    compare(*new_stream(server.items(300)), "XREADGROUP GROUP g one COUNT 150 STREAMS s >")
    for turn, edit in enumerate(random.sample(EDITS * 3, 3 * len(EDITS))):
        if turn % 4 == 0:
            server.checkpoint()
        before = thawed()
        compare(
            edit.format(at=random.randrange(250), few=random.choice([1, 2, 3, 4, 9, 25]), item=random.choice(items))
        )
        assert thawed() - before <= 7, edit
    server.check_at_rest()
    server = folder.restart_cold()
    compare("LRANGE k 0 -1", "LRANGE copy 0 -1", "XRANGE s - +", "XPENDING s g")
    server.check_at_rest()


@pytest.mark.parametrize("command", ["LPOP k 399", "LREM k 0 " + "x" * 200], ids=["LPOP", "LREM"])
def test_a_list_whose_last_block_is_on_disk_becomes_a_listpack(folder, command):
    server = folder.start()
    server.order(["RPUSH", "k", *["x" * 200] * 399, "end"])
    server.checkpoint()
    assert server.order(command, "OBJECT ENCODING k", "LRANGE k 0 -1")[1:] == [b"listpack", [b"end"]]


@pytest.mark.parametrize(
    "command",
    [
        *("LPOP k 7", "RPOP k 7", "LRANGE k {} {}", "LTRIM k 7 -1", "LTRIM k 0 -8", "RPOP k;" * 6 + "RPOP k"),
        "XREADGROUP GROUP g one COUNT 7 NOACK STREAMS s >",
    ],
    ids=lambda command: command[:12],
)
def test_each_kind_of_consumer_reads_a_page_once_and_ahead(folder, command):
    server = folder.start()
    server.order(*new_stream(server.items(400)) if command[0] == "X" else [["RPUSH", "k", *server.items(400)]])
    server = folder.restart_cold()
    for first, end in [(0, 42), (42, 168)]:  # the first part starts the read-ahead
        with server.measured() as costs:
            for at in range(first, end, 7):
                server.order(*command.format(at, at + 6).split(";"))
                server.turn()
    assert costs["blocking_reads"] == costs["disk_delayed_reads"] == 0
    assert 0.7 <= costs["read_bytes"] / (126 * ITEM_BYTES) <= 1.5 and 1 <= len(server.store.cache._reads) <= 3
    if "POP" in command or "TRIM" in command:
        assert 0.9 <= -costs["disk_data_bytes"] / (126 * ITEM_BYTES) <= 1.2


def test_the_pages_that_were_used_last_stay_cached_within_hot_memory(folder):
    server = folder.start()
    server.order(["RPUSH", "k", *server.items(900)])
    server = folder.restart_cold(hot_memory=60_000)
    used = server.figure("used_memory")
    server.order("LLEN k")
    with server.measured() as costs:
        for at in range(100, 900, 40):
            server.order("LINDEX k 50", f"LINDEX k {at}")
    assert (costs["cold_hits"], costs["disk_delayed_reads"], costs["blocking_reads"]) == (21, 21, 0)
    assert 17 * PAGE_BYTES <= costs["read_bytes"] == costs["disk_read_bytes"] <= 26 * PAGE_BYTES
    server.rest()
    assert 1 <= (server.figure("used_memory") - used) / server.resident_bytes() <= 2
    server.order("DUMP k", "SAVE")  # a pass over the whole value leaves the cache as it is
    with server.measured() as costs:
        server.order("LINDEX k 50", *[f"LINDEX k {at}" for at in range(700, 900, 40)])
    assert costs["read_bytes"] == 0
    for command in ["LPOS k none", *[f"LRANGE k {at} {at + 25}" for at in range(0, 900, 100)]]:
        server.order(command)
        assert 30_000 <= server.resident_bytes() <= 60_000
    for limit, most_read_ahead in [(60_000, 36_000), (20_000, 19_000), (2000, 0)]:
        server.order(f"CONFIG SET hot-memory {limit}")
        server.rest()
        assert server.resident_bytes() <= limit
        assert sum(each.size for each in server.store.cache._reads.values()) <= most_read_ahead


@pytest.mark.parametrize(("is_cached", "pushes"), [(True, 20), (False, 4)])
@pytest.mark.parametrize("push", ["LPUSH", "RPUSH"])
def test_a_checkpoint_after_each_push_makes_few_pages_and_small_writes(folder, push, is_cached, pushes):
    server = folder.start()
    server.order(["RPUSH", "k", *server.items(360)])
    server.checkpoint()
    counts = [each.item_count() for each in server.head(b"k").stubs]
    assert counts[0] == counts[-1] == 3 and 1 <= len(counts) * PAGE_BYTES / (360 * ITEM_BYTES) <= 1.3
    server.disk.is_cached, written = is_cached, 0
    with server.measured() as costs:
        for _ in range(pushes):
            last = server.store.cache.last_number
            server.order([push, "k", *server.items(3, 30)])
            server.checkpoint()
            written += sum(each.extent().size for each in server.head(b"k").stubs if each.extent().page.number > last)
    assert 1 <= len(server.head(b"k").stubs) - len(counts) <= 5
    assert written <= 12_000 and costs["blocking_reads"] == 0
    server.order(f"{push[0]}POP k")
    server.checkpoint()
    blocks = server.table.resident(b"k").block_count()
    server.order(f"{push} k x")  # a block on disk takes further items
    assert server.table.resident(b"k").block_count() == blocks
    server.check_at_rest()


def test_a_push_reads_no_large_neighbour_and_pages_are_compressed(folder):
    server = folder.start(rdbcompression="yes")
    server.order(["RPUSH", "k", *server.items(3, 70_000)], ["RPUSH", "zeros", *[bytes(900)] * 100])
    server = folder.restart_cold()
    assert 210_000 <= server.segment_bytes() <= 225_000
    with server.measured() as costs:
        assert server.order("LPUSH k x", "RPUSH k x", "LLEN zeros") == [4, 5, 100]
    assert costs["read_bytes"] == 0 and server.resident_bytes() <= 3000
    server.check_at_rest()


@pytest.fixture
def with_pending(folder):
    """1200 pending entries are on disk.  Twenty of them belong to the consumer `new`."""
    server = folder.start()
    server.order(*new_stream(server.items(1200, 10)), "XREADGROUP GROUP g one STREAMS s >")
    server.order(["XCLAIM", "s", "g", "new", 0, *[f"1-{at}" for at in range(270, 290)], "JUSTID"])
    server = folder.restart_cold()
    server.order("XLEN s")
    return server


def test_an_acknowledgement_waits_for_one_page_and_its_checkpoint_rewrites_none(with_pending):
    server, last = with_pending, with_pending.store.cache.last_number
    with server.measured() as costs:
        assert server.order(*[f"XACK s g 1-{at}" for at in (100, 500, 900)]) == [1, 1, 1]
    assert (costs["disk_delayed_reads"], costs["blocking_reads"]) == (3, 0)
    server.check_at_rest()
    assert server.store.cache.last_number - last <= 2


def test_a_search_for_pending_entries_skips_the_pages_without_a_match(with_pending):
    with with_pending.measured() as costs:
        found = with_pending.order("XPENDING s g - + 99 new", "XPENDING s g IDLE 9000000 - + 99")
    assert [*map(len, found)] == [20, 0] and costs["cold_hits"] <= 4


@pytest.fixture
def with_queues(folder):
    server = folder.start()
    items = server.items(400)
    server.order(["RPUSH", "old", *items], *new_stream(items))
    server.checkpoint()
    server.order("RENAME old k")
    return folder.restart_cold(), items


def test_commands_change_nothing_while_pages_cannot_be_read(with_queues):
    server, items = with_queues
    commands = ["LSET k 200 x", "LREM k 0 x", "LPOP k 200", "LTRIM k 0 200", "LRANGE k 0 -1", "DUMP k", "SORT k ALPHA"]
    server.order("LRANGE k 0 24")
    server.disk.failing = "read".__eq__
    with server.measured() as costs:
        for command in commands:
            assert b"of the key 'k'" in (error := server.error(command)) and error.endswith(b"Input/output error")
    assert costs["cold_errors"] == len(commands)
    assert server.order("LRANGE k 0 24", "LLEN k") == [items[:25], 400]
    server.disk.failing = lambda kind: False
    assert server.call("LRANGE k 0 -1") == items


@pytest.mark.parametrize("options", [{}, IN_MEMORY], ids=["hot-memory", "in memory"])
def test_a_repair_drops_a_stream_whose_first_page_is_damaged(folder, with_queues, options):
    server, items = with_queues
    server.damage(server.store.cache.addresses[server.head(b"s").base.number])
    assert server.error("XLEN s").endswith(b"its checksum is wrong")
    folder.kill()
    assert check_aof.run(["--fix", str(next(folder.path.glob("*/*.manifest")))], print) == 0
    assert folder.start(**options).order("EXISTS s", "LRANGE k 0 -1") == [0, items]
