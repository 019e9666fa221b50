"""XREADGROUP with CLAIM, XNACK, and limits that count the entries of all keys."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.streams.streams import StreamValue

from commands.conftest import CommandClient, CommandServer, ServerClock, replay
from commands.recording import Record
from commands.streams.test_streams import fill

MOST = b"9223372036854775807"


def entry(entry_id: bytes, idle_ms: int = -1, deliveries: int = 0) -> bytes:
    """An entry `f v` in the reply of a read, with idle time and deliveries where CLAIM adds them."""
    head = b"*2" if idle_ms < 0 else b"*4"
    tail = b"" if idle_ms < 0 else b":%d\r\n:%d\r\n" % (idle_ms, deliveries)
    return head + b"\r\n$%d\r\n%b\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n" % (len(entry_id), entry_id) + tail


def read(*entries: bytes, key: bytes = b"k") -> bytes:
    """The reply of a read from one stream."""
    return b"*1\r\n*2\r\n$%d\r\n%b\r\n*%d\r\n" % (len(key), key, len(entries)) + b"".join(entries)


def pending(*rows: tuple[bytes, bytes, int, bytes]) -> bytes:
    """The reply to XPENDING with a range."""
    return b"*%d\r\n" % len(rows) + b"".join(
        b"*4\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n:%d\r\n:%b\r\n" % (len(each[0]), each[0], len(each[1]), *each[1:])
        for each in rows
    )


@pytest.fixture
def given_out(client: CommandClient, clock: ServerClock) -> CommandClient:
    """A group with five entries: alice has held two for two seconds and bob one for one second."""
    fill(client, *[f"XADD k {number}-1 f v" for number in range(1, 6)], "XGROUP CREATE k g 0")
    fill(client, "XREADGROUP GROUP g alice COUNT 2 STREAMS k >")
    clock.advance(1)
    fill(client, "XREADGROUP GROUP g bob COUNT 1 STREAMS k >")
    clock.advance(1)
    return client


def test_xreadgroup_claim_returns_idle_entries_before_new_ones(given_out: CommandClient) -> None:
    reply = given_out.run("XREADGROUP GROUP g carol CLAIM 1000 STREAMS k >")
    assert reply == read(
        entry(b"1-1", 2000, 1), entry(b"2-1", 2000, 1), entry(b"3-1", 1000, 1), entry(b"4-1", 0), entry(b"5-1", 0)
    )
    assert given_out.run("XREADGROUP GROUP g carol CLAIM 1000 STREAMS k >") == b"*-1\r\n"
    assert given_out.run("XPENDING k g").endswith(b"*1\r\n*2\r\n$5\r\ncarol\r\n$1\r\n5\r\n")


def test_xreadgroup_claim_starts_with_the_longest_idle_entry(given_out: CommandClient, clock: ServerClock) -> None:
    assert given_out.run("XREADGROUP GROUP g carol COUNT 1 CLAIM 1000 STREAMS k >") == read(entry(b"1-1", 2000, 1))
    assert given_out.run("XREADGROUP GROUP g carol COUNT 1 CLAIM 2000 STREAMS k >") == read(entry(b"2-1", 2000, 1))
    clock.advance(3)
    expected = read(entry(b"3-1", 4000, 1), entry(b"1-1", 3000, 2), entry(b"2-1", 3000, 2))
    assert given_out.run("XREADGROUP GROUP g dave CLAIM 0 COUNT 3 STREAMS k >") == expected


def test_xreadgroup_claim_skips_deleted_entries(given_out: CommandClient) -> None:
    fill(given_out, "XDEL k 1-1 3-1")
    reply = given_out.run("XREADGROUP GROUP g carol COUNT 2 NOACK CLAIM 0 STREAMS k >")
    assert reply == read(entry(b"2-1", 2000, 1), entry(b"4-1", 0))
    rows = (b"1-1", b"alice", 2000, b"1"), (b"2-1", b"carol", 0, b"2"), (b"3-1", b"bob", 1000, b"1")
    assert given_out.run("XPENDING k g - + 9") == pending(*rows)


def test_xreadgroup_claim_is_ignored_when_reading_the_history_of_a_consumer(given_out: CommandClient) -> None:
    assert given_out.run("XREADGROUP GROUP g bob CLAIM 0 STREAMS k 0") == read(entry(b"3-1"))
    assert given_out.run("XREAD CLAIM 0 STREAMS k 0").startswith(b"-ERR The CLAIM option is only supported by")
    assert given_out.run("XREADGROUP GROUP g bob CLAIM x STREAMS k >") == (
        b"-ERR min-idle-time is not an integer or out of range\r\n"
    )
    assert given_out.run("XREADGROUP GROUP g bob CLAIM -1 STREAMS k >") == (
        b"-ERR min-idle-time must be a positive integer\r\n"
    )


def test_a_blocked_xreadgroup_claim_waits_until_an_entry_is_idle(
    server: CommandServer, given_out: CommandClient, clock: ServerClock
) -> None:
    fill(given_out, "XREADGROUP GROUP g bob STREAMS k >", "XACK k g 1-1 2-1")
    waiting, late = server.client(), server.client()
    waiting.run("XREADGROUP GROUP g carol BLOCK 0 CLAIM 1500 STREAMS k >")
    late.run("XREADGROUP GROUP g dave BLOCK 400 CLAIM 9000 STREAMS k >")
    clock.advance(0.4)
    assert [waiting.drain(), late.drain()] == [[], [b"*-1\r\n"]]
    clock.advance(0.2)
    assert waiting.drain() == [read(entry(b"3-1", 1600, 1))]
    clock.advance(10)
    assert waiting.drain() == []


def test_a_blocked_xreadgroup_claim_returns_entries_delivered_meanwhile(
    server: CommandServer, clock: ServerClock
) -> None:
    client, waiting = server.client(), server.client()
    fill(client, "XGROUP CREATE k g 0 MKSTREAM")
    waiting.run("XREADGROUP GROUP g carol BLOCK 0 CLAIM 300 STREAMS k >")
    fill(client, "MULTI", "XADD k 1-1 f v", "XREADGROUP GROUP g alice STREAMS k >", "EXEC")
    clock.advance(0.25)
    assert waiting.drain() == []
    clock.advance(0.4)
    assert waiting.drain()[0].startswith(b"*1\r\n*2\r\n$1\r\nk\r\n*1\r\n*4\r\n$3\r\n1-1\r\n")


def test_xnack_releases_entries_without_an_owner(given_out: CommandClient) -> None:
    assert given_out.run("XNACK k g FAIL IDS 3 2-1 9-9 1-1") == b":2\r\n"
    rows = (b"1-1", b"", -1, b"1"), (b"2-1", b"", -1, b"1"), (b"3-1", b"bob", 1000, b"1")
    assert given_out.run("XPENDING k g - + 9") == pending(*rows)
    assert given_out.run("XPENDING k g IDLE 5000 - + 9") == pending(*rows[:2])
    assert (
        given_out.run("XPENDING k g") == b"*4\r\n:3\r\n$3\r\n1-1\r\n$3\r\n3-1\r\n*1\r\n*2\r\n$3\r\nbob\r\n$1\r\n1\r\n"
    )
    full = given_out.run("XINFO STREAM k FULL")
    assert b"$9\r\npel-count\r\n:3\r\n$12\r\nnacked-count\r\n:2\r\n$7\r\npending\r\n*3\r\n" in full
    assert b"*4\r\n$3\r\n1-1\r\n$0\r\n\r\n:0\r\n:1\r\n" in full
    assert given_out.run("XGROUP DELCONSUMER k g alice") == b":0\r\n"
    assert given_out.run("XACK k g 1-1 2-1") == b":2\r\n"


def test_released_entries_are_claimed_in_the_order_of_their_release(
    given_out: CommandClient, clock: ServerClock
) -> None:
    fill(given_out, "XNACK k g FAIL IDS 2 2-1 1-1", "XNACK k g FAIL IDS 1 2-1")
    now_ms = clock.now_ms
    reply = given_out.run("XREADGROUP GROUP g carol COUNT 2 CLAIM 999999 STREAMS k >")
    assert reply == read(entry(b"1-1", now_ms, 1), entry(b"2-1", now_ms, 1))
    fill(given_out, "XNACK k g FAIL IDS 2 1-1 2-1")
    assert given_out.run("XCLAIM k g bob 99999 1-1 JUSTID") == b"*1\r\n$3\r\n1-1\r\n"
    assert given_out.run("XAUTOCLAIM k g bob 99999 0 JUSTID") == b"*3\r\n$3\r\n0-0\r\n*1\r\n$3\r\n2-1\r\n*0\r\n"


def test_xnack_modes_set_the_delivery_count(given_out: CommandClient) -> None:
    fill(given_out, "XNACK k g SILENT IDS 1 1-1", "XNACK k g FATAL IDS 1 2-1", "XNACK k g FAIL IDS 1 3-1 RETRYCOUNT 7")
    rows = (b"1-1", b"", -1, b"0"), (b"2-1", b"", -1, MOST), (b"3-1", b"", -1, b"7")
    assert given_out.run("XPENDING k g - + 9") == pending(*rows)
    fill(given_out, "XNACK k g SILENT IDS 1 1-1", "XCLAIM k g bob 0 1-1 2-1")
    assert given_out.run("XPENDING k g - + 2") == pending((b"1-1", b"bob", 0, b"1"), (b"2-1", b"bob", 0, MOST))


def test_xnack_force_releases_entries_that_are_not_pending(given_out: CommandClient) -> None:
    assert given_out.run("XNACK k g FAIL IDS 3 4-1 5-1 9-9") == b":0\r\n"
    assert given_out.run("XNACK k g FAIL IDS 2 4-1 9-9 FORCE") == b":1\r\n"
    assert given_out.run("XNACK k g FATAL FORCE IDS 1 5-1 RETRYCOUNT 3") == b":1\r\n"
    assert given_out.run("XPENDING k g 4 + 9") == pending((b"4-1", b"", -1, b"0"), (b"5-1", b"", -1, b"3"))


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ("BAD IDS 1 1-1", "mode must be SILENT, FAIL, or FATAL"),
        ("FAIL IDS 0 1-1", "numids must be a positive integer"),
        ("FAIL IDS 2 1-1", "number of IDs doesn't match numids"),
        ("FAIL IDS 1 x", "Invalid stream ID specified as stream command argument"),
        ("FAIL IDS 1 1-1 RETRYCOUNT -1", "Invalid RETRYCOUNT value, must be >= 0"),
        ("FAIL IDS 1 1-1 RETRYCOUNT", "Unrecognized XNACK option 'RETRYCOUNT'"),
        ("FAIL FORCE FORCE FORCE", "syntax error, expected IDS keyword"),
    ],
)
def test_xnack_refuses_invalid_arguments(given_out: CommandClient, arguments: str, problem: str) -> None:
    assert given_out.run(f"XNACK k g {arguments}") == f"-ERR {problem}\r\n".encode()
    assert given_out.run(f"XNACK k none {arguments}").startswith(b"-NOGROUP No such key 'k' or consumer group 'none'")


def test_xnack_unblocks_clients_that_claim(server: CommandServer, given_out: CommandClient) -> None:
    fill(given_out, "XREADGROUP GROUP g bob STREAMS k >")
    waiting = server.client()
    waiting.run("XREADGROUP GROUP g carol BLOCK 0 CLAIM 60000 STREAMS k >")
    fill(given_out, "XNACK k g FAIL IDS 1 4-1")
    assert b"$3\r\n4-1\r\n" in waiting.drain()[0]


def test_maxcount_limits_the_entries_of_all_keys_together(client: CommandClient) -> None:
    for key in ("a", "b", "c"):
        fill(client, *[f"XADD {key} {number}-1 f v" for number in (1, 2, 3)], f"XGROUP CREATE {key} g 0")
    two = b"*2\r\n" + entry(b"1-1") + entry(b"2-1")
    both = b"*2\r\n*2\r\n$1\r\na\r\n" + two + b"*2\r\n$1\r\nb\r\n"
    assert client.run("XREAD COUNT 2 MAXCOUNT 3 STREAMS a b c 0 0 0") == both + b"*1\r\n" + entry(b"1-1")
    assert client.run("XREAD MAXCOUNT 2 STREAMS a b 0 0") == b"*1\r\n*2\r\n$1\r\na\r\n" + two
    assert client.run("XREADGROUP GROUP g x COUNT 2 MAXCOUNT 4 STREAMS a b c > > >") == both + two
    assert client.run("XPENDING c g").startswith(b"*4\r\n:0\r\n")
    assert client.run("XREADGROUP GROUP g x MAXCOUNT 2 STREAMS a b 0 0") == b"*1\r\n*2\r\n$1\r\na\r\n" + two


def test_maxsize_ends_a_reply_after_its_first_entry(client: CommandClient) -> None:
    fill(client, *[f"XADD {key} {number}-1 f v" for key in "ab" for number in (1, 2, 3)], "XGROUP CREATE a g 0")
    whole = client.run("XREAD STREAMS a b 0 0")
    one = read(entry(b"1-1"), key=b"a")
    assert client.run("XREAD MAXSIZE 1 STREAMS a b 0 0") == one
    assert client.run(f"XREAD MAXSIZE {len(whole)} STREAMS a b 0 0") == whole
    sizes = [len(client.run(f"XREAD MAXSIZE {size} STREAMS a b 0 0")) for size in range(1, len(whole), 10)]
    assert sizes == sorted(sizes) and len(set(sizes)) == 6
    # The entries that did not fit are still new to the group.
    assert client.run("XREADGROUP GROUP g x MAXSIZE 5 STREAMS a >") == one
    assert client.run("XREADGROUP GROUP g x MAXSIZE 5 STREAMS a >") == read(entry(b"2-1"), key=b"a")
    assert client.run("XREADGROUP GROUP g x MAXSIZE 5 STREAMS a 0") == one


def test_maxcount_and_maxsize_refuse_invalid_values(client: CommandClient) -> None:
    assert client.run("XREAD MAXCOUNT 0 STREAMS k 0") == b"-ERR MAXCOUNT must be a positive integer\r\n"
    assert client.run("XREAD MAXSIZE -5 STREAMS k 0") == b"-ERR MAXSIZE must be a positive integer\r\n"
    assert client.run("XREAD MAXSIZE x STREAMS k 0") == b"-ERR value is not an integer or out of range\r\n"
    assert client.run("XREAD COUNT 3 MAXCOUNT 2 STREAMS k 0") == (
        b"-ERR MAXCOUNT must be greater than or equal to COUNT\r\n"
    )


IDS = st.integers(1, 12)
NAMES = st.sampled_from(["alice", "bob"])
COUNTS = st.integers(1, 4)
COMMANDS = st.one_of(
    st.builds("XADD k {}-1 a b".format, IDS),
    st.builds("XDEL k {}-1".format, IDS),
    st.builds("XREADGROUP GROUP g {} COUNT {} STREAMS k >".format, NAMES, COUNTS),
    st.builds("XREADGROUP GROUP g {} COUNT {} CLAIM {} STREAMS k >".format, NAMES, COUNTS, st.integers(0, 2000)),
    st.builds("XREADGROUP GROUP g {} BLOCK 900 CLAIM {} STREAMS k >".format, NAMES, st.integers(0, 1500)),
    st.builds("XREADGROUP GROUP g {} STREAMS k 0".format, NAMES),
    st.builds("XNACK k g {} IDS 1 {}-1 FORCE".format, st.sampled_from(["SILENT", "FAIL", "FATAL"]), IDS),
    st.builds("XACK k g {}-1".format, IDS),
    st.builds("XACKDEL k g {} IDS 1 {}-1".format, st.sampled_from(["KEEPREF", "DELREF", "ACKED"]), IDS),
    st.builds("XDELEX k {} IDS 1 {}-1".format, st.sampled_from(["KEEPREF", "DELREF", "ACKED"]), IDS),
    st.builds("XTRIM k MAXLEN ~ {} {}".format, COUNTS, st.sampled_from(["KEEPREF", "DELREF", "ACKED"])),
    st.builds("XADD k MINID ~ {} {} {}-* a b".format, IDS, st.sampled_from(["DELREF", "ACKED"]), IDS),
    st.builds("XCLAIM k g {} 500 {}-1 FORCE JUSTID".format, NAMES, IDS),
    st.builds("XGROUP DELCONSUMER k g {}".format, NAMES),
)


def shown(client: CommandClient) -> list[bytes]:
    return [client.run(command) for command in ("XRANGE k - +", "XINFO GROUPS k")]


@pytest.mark.medium
@settings(max_examples=examples(60), deadline=None)
@given(st.lists(st.tuples(st.integers(0, 2), COMMANDS), max_size=50))
def test_replicated_claims_give_the_same_pending_entries(steps: list[tuple[int, str]]) -> None:
    server = CommandServer()
    record = Record(server)
    clients = [server.client() for _ in range(3)]
    clients[0].run("CONFIG SET stream-node-max-entries 3")
    clients[0].run("XGROUP CREATE k g 0 MKSTREAM")
    for number, command in steps:
        clients[number].run(command)
        server.advance(0.3)
    server.advance(5)
    other = CommandServer()
    other.advance(server.wall_ms() / 1000 - other.wall_ms() / 1000)
    twin = replay(other, record.log.commands)
    assert shown(twin) == shown(server.client())
    found = []
    for each in (server, other):
        stream = each.engine.keyspace.databases[0].peek(b"k")
        assert isinstance(stream, StreamValue)
        stream._check()
        group = stream.groups[b"g"]
        rows = [(row.id, row.consumer and row.consumer.name) for row in group.pending.all()]
        found.append((rows, list(group.released), [row.deliveries for row in group.released.values()]))
    assert found[0] == found[1]


@pytest.mark.parametrize("options", ["ACKED", "KEEPREF", "ACKED MAXLEN 1", "DELREF MINID 2"])
def test_an_entry_is_replicated_without_options_that_a_replica_may_lack(record, server, options: str) -> None:
    fill(server.client(), "XADD k 1 f v", f"XADD k {options} 2 f v")
    assert str([b"XADD", b"k", b"2-0", b"f", b"v"]) in str(record.log.commands)
    assert shown(replay(CommandServer(), record.log.commands)) == shown(server.client())


def test_a_trim_with_delref_stops_before_the_block_that_would_exceed_its_limit(client):
    for number in range(1, 251):
        client.run(f"XADD long {number}-0 f v")
    assert client.run("XTRIM long MAXLEN ~ 0 LIMIT 150 DELREF") == b":100\r\n"
