"""A small change of a large value costs a small write: patches, retimings, and values that stay in memory."""

import json
from random import Random
from unittest.mock import Mock

import pytest

from miniredis.persistence.loading import LoadError
from miniredis.resp.encoder import encode_command
from persistence.checkpoints.test_limits import MB, OK, VALUE, close, figure, store

LIMIT = {"hot_memory": "1mb"}
TEXTS = [Random(number).randbytes(500).hex() for number in range(100)]
PAIRS = " ".join(f"{number} {text}" for number, text in enumerate(TEXTS))
SAMPLES = " ".join(f"k {number} {Random(number).random()}" for number in range(1, 2500))
#: Commands that make a large value, and small changes of it.
TYPES = {
    "hash": (f"HSET k {PAIRS}", "HINCRBYFLOAT k n 0.1; HDEL k 7; EXPIRE k 999; HSET k a b"),
    "fields": (f"HSET k {PAIRS}; HEXPIRE k 999 FIELDS 1 0", "HINCRBY k n 1; HPEXPIRE k 1 FIELDS 1 n"),
    "set": (f"SADD k {PAIRS}", "SPOP k; SADD k a; SMOVE k other a; SMOVE other k a"),
    "sorted set": (f"ZADD k {PAIRS}", "ZINCRBY k 1 a; BZPOPMAX k 0; ZMPOP 1 k MAX; GEOADD k 1 1 place"),
    "string": (f"SET k {''.join(TEXTS)}", "APPEND k x; SETRANGE k 5 y; BITFIELD k INCRBY u8 0 1"),
    "array": (f"ARSET k 0 {PAIRS}", "ARINSERT k x; ARDEL k 50"),
    "JSON": (
        f"JSON.SET k $ {json.dumps(TEXTS).replace(' ', '')}",
        "JSON.ARRAPPEND k $ 1; JSON.MSET k $[0] 1 other $ 2",
    ),
    "filter": ("BF.RESERVE k 0.001 100000", "BF.ADD k a; BF.MADD k b c"),
    "sketch": ("CMS.INITBYDIM k 9999 5", "CMS.INCRBY k a 1"),
    "series": (f"TS.CREATE k LABELS a b; TS.MADD {SAMPLES}", "TS.ADD k * 1; TS.INCRBY k 1; TS.DEL k 5 9"),
    "vectors": ("; ".join(f"VADD k VALUES 2 1 {at} {text}" for at, text in enumerate(TEXTS)), "VADD k VALUES 2 3 1 a"),
}


@pytest.fixture
def small_pages(monkeypatch):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 1000)


def run(server, lines):
    client = server.client()
    for line in lines.split(";"):
        assert not client.run(line).startswith(b"-"), line[:99]


@pytest.mark.medium
@pytest.mark.parametrize("name", TYPES)
def test_changes_are_written_as_patches(begin, small_pages, name):
    creation, changes = TYPES[name]
    options = {**LIMIT, "rdbcompression": "no"}
    run(server := begin(**options), creation)
    server.checkpoint()
    for turn, way in enumerate(["client", "transaction", "replay"], 1):
        (server := begin(**options)).poll(turn)
        run(server, f"MULTI; {changes}; EXEC" if way == "transaction" else changes)
        expected = server.digest()
        if way == "replay":
            server = begin(**options)
        server.checkpoint()
        assert figure(server, "disk_written_bytes") < 2000, way
        for others in (options, {"aof_checkpoints": "no"}):
            assert (copy := begin("copy", **others)).digest() == expected
            assert not copy.said("CRITICAL")


@pytest.mark.medium_after_first
@pytest.mark.parametrize("lines", ["SUNIONSTORE k k other", "RENAME k b; SADD b x; RENAME b k", "SMOVE other k timed"])
def test_a_change_that_depends_on_another_key_writes_the_value(begin, small_pages, lines):
    run(server := begin(**LIMIT), f"SADD k {PAIRS}; SADD other a timed; SEXPIRE other 999 MEMBERS 1 timed")
    server.checkpoint()
    run(server, f"SADD k before; {lines}; SADD k after; DEL other")
    server.checkpoint()
    assert begin("copy", **LIMIT).digest() == server.digest()


def test_a_value_that_is_replaced_from_another_database_is_written(begin, small_pages):
    run(server := begin(**LIMIT), f"SADD k {PAIRS}; SELECT 1; SADD k other {PAIRS}")
    server.checkpoint()
    run(server, "MOVE k 1 REPLACE")
    server.checkpoint()
    assert begin("copy", **LIMIT).digest() == server.digest()


def test_a_command_that_reads_undeclared_keys_writes_the_value(begin, small_pages):
    run(server := begin(**LIMIT), "CMS.INITBYDIM k 9999 5; CMS.INITBYDIM other 9999 5; CMS.INCRBY other a 7")
    server.checkpoint()
    run(server, "CMS.MERGE k 1 other")
    server.checkpoint()
    assert begin("copy", **LIMIT).digest() == server.digest()


USERS = json.dumps({"users": [{"name": text} for text in TEXTS]}).replace(" ", "")


def stored_as(server, command):
    """Add a command to the patch of the key `k`, as an earlier release or a defect would."""
    paged = server.engine.keyspace.databases[0].table.backing.paged
    paged.add_command(paged.by_key[b"k"], encode_command(command.encode().split()))
    server.checkpoint()


@pytest.mark.parametrize("others", [LIMIT, {"aof_checkpoints": "no"}])
def test_a_patch_does_not_depend_on_the_settings_of_its_reader(begin, small_pages, others):
    run(server := begin(**LIMIT), f"JSON.SET k $ {USERS}; JSON.SET k $.users[0].n 1")
    server.checkpoint()
    run(server, "JSON.NUMINCRBY k $.users[*].n 1")
    server.checkpoint()
    assert server.engine.keyspace.databases[0].table.backing.paged.recorded(b"k").patches
    assert begin("copy", json_auto_create_deep_paths="yes", **others).digest() == server.digest()


def test_a_patch_of_release_0_6_creates_the_paths_that_it_needs(begin, small_pages):
    run(server := begin(**LIMIT), f"JSON.SET k $ {USERS}")
    server.checkpoint()
    run(server, "JSON.SET k $.visits 1")
    stored_as(server, "json.set k $.users[*].prefs.mail true")
    assert begin("copy", **LIMIT).client().run("JSON.GET k $.users[*].prefs.mail").count(b"true") == len(TEXTS)


def test_a_patch_that_fails_is_damage(begin, small_pages):
    run(server := begin(**LIMIT), f"HSET k {PAIRS}")
    server.checkpoint()
    run(server, "HSET k a b")
    stored_as(server, "hincrby k a 1")
    client = begin("copy", **LIMIT).client()
    reply = client.run("HGET k a")
    assert reply.startswith(b"-ERR") and b"a stored HINCRBY for the key 'k' fails: ERR hash value is not" in reply
    assert client.run("DEL k") == b":1\r\n"
    with pytest.raises(LoadError, match="a stored HINCRBY for the key 'k' fails"):
        begin("copy", aof_checkpoints="no")


@pytest.mark.medium
def test_a_value_is_written_again_when_its_patches_have_paid_for_that(begin, small_pages):
    run(server := begin(**LIMIT), f"HSET k {PAIRS}")
    backing, counts = None, []
    for _ in range(9):
        server.checkpoint()
        backing = server.engine.keyspace.databases[0].table.backing
        counts.append(len(backing.paged.recorded(b"k").patches))
        run(server, ";".join(f"HSET k 0 {text}" for text in TEXTS[:14]))
    assert counts == [0, 1, 2, 3, 0, 1, 2, 3, 0]


@pytest.mark.parametrize("options", [{}, LIMIT])
def test_an_expiry_changes_without_reading_or_writing_the_value(begin, options):
    store(server := begin(**options), range(20))
    close(server)
    run(server := begin(**options), ";".join(f"EXPIREAT k{number} {1_900_000_000 + number}" for number in range(20)))
    server.checkpoint()
    assert figure(server, "disk_read_bytes") == 0 and figure(server, "disk_written_bytes") < 20 * 150
    run(server, "GET k1; PERSIST k1; SET k2 new; EXPIREAT k3 1900000099; SAVE")
    server.checkpoint()
    assert figure(server, "disk_written_bytes") < len(VALUE)

    def expiries(server):
        return [int(server.client().run(f"EXPIRETIME k{number}")[1:]) for number in range(4)]

    expected = [1_900_000_000, -1, -1, 1_900_000_099]
    for others in (options, {"aof_checkpoints": "no"}, {"appendonly": "no", "appenddirname": "none"}):
        assert expiries(begin("copy", **others)) == expected
    run(server := begin(**options), "BGREWRITEAOF")
    close(server)
    assert expiries(begin(**options)) == expected


def large_hashes(begin, count):
    client = (server := begin(rdbcompression="no", **LIMIT)).client()
    for number in range(count):
        client.call(b"HSET", b"h%d" % number, *[word for at in range(60) for word in (b"%d" % at, VALUE)])
        server.poll()
    close(server)
    return begin(**LIMIT)


@pytest.mark.medium
@pytest.mark.parametrize("in_transaction", [False, True])
def test_large_values_in_use_stay_and_are_counted(begin, in_transaction):
    client = (server := large_hashes(begin, 3)).client()
    assert not in_transaction or client.run("MULTI") == OK
    for number in range(45):
        client.run(f"HINCRBY h{number % 3} count 1")
        server.poll(7)
    client.run("EXEC")
    server.poll()
    assert figure(server, "cold_hits") <= 6 and figure(server, "disk_written_bytes") < 20_000
    assert figure(server, "hot_excess_bytes") > 2 * MB and server.said("stay in memory: 3 of them")
    for _ in range(3):
        server.poll(600)
    assert figure(server, "hot_excess_bytes") == 0 and figure(server, "hot_bytes") < MB
    assert client.run("HGET h2 count") == b"$2\r\n15\r\n"


def test_changed_values_do_not_take_the_room_of_unchanged_pinned_ones(begin):
    server = large_hashes(begin, 2)
    for number in range(6):
        run(server, f"HLEN h{number % 2}")
        server.poll(7)
    run(server, "CONFIG SET hot-memory 100kb")
    store(server, range(20))
    for _ in range(3):
        server.poll()
    assert figure(server, "hot_bytes") <= figure(server, "hot_memory") + figure(server, "hot_excess_bytes") > 2 * MB


@pytest.mark.medium
def test_a_step_of_the_wall_clock_releases_no_pinned_value(begin):
    server = large_hashes(begin, 2)
    for number in range(6):
        run(server, f"HLEN h{number % 2}")
        server.poll(7)
    server.set_wall_ms(server.wall_ms() + 86_400_000)
    for _ in range(3):
        server.poll()
    assert figure(server, "hot_bytes") > 2 * MB


@pytest.mark.medium
def test_passes_over_many_large_values_pin_only_a_few(begin):
    client = (server := large_hashes(begin, 9)).client()
    for most in (2 * MB, 7 * MB, 7 * MB):
        for number in range(9):
            client.run(f"HLEN h{number}")
            server.poll()
            server.poll()
            assert figure(server, "hot_bytes") < most


@pytest.mark.medium
def test_pinned_values_leave_when_another_finds_no_memory(begin, monkeypatch):
    client = (server := large_hashes(begin, 2)).client()
    client.run("HLEN h0")
    with monkeypatch.context() as patch:
        patch.setattr(server.disk, "read_at", Mock(side_effect=MemoryError))
        assert client.run("HLEN h1").startswith(b"-OOM")
    server.poll()
    server.poll()
    assert figure(server, "hot_bytes") < MB
