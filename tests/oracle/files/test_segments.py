"""Redis and Valkey load a folder of checkpoints, and the snapshot that is copied from it."""

from functools import partial

import pytest

from miniredis.keyspace.segments.pages.page_format import HEADS_KEY, PAGES_KEY
from persistence.harness import FILL, DiskServer

from oracle.servers import redis8_server, redis_server, reference_server, valkey_server

LIBRARY = b"#!lua name=lib\nredis.register_function('one', function() return 1 end)"
ROUNDS = [
    [*FILL, "SET long " + "text" * 999, "XADD stream 1 f v", "XGROUP CREATE stream group 0"],
    ["DEL number", "RPUSH list more", "APPEND string s", "PEXPIREAT expiring 9000000000000", "SWAPDB 0 3"],
    ["SWAPDB 3 5", "SET number again", "EXPIREAT stream 9000000000"],
]


@pytest.fixture
def disk_server(tmp_path, request):
    def load(**options):
        server = DiskServer(tmp_path, appendonly="yes", **options).load()
        request.addfinalizer(server.persistence.close)
        return server

    return load


@pytest.mark.parametrize("appendonly", ["yes", "no"])
@pytest.mark.parametrize("make", [redis_server, redis8_server, valkey_server])
def test_a_real_server_has_the_same_data(tmp_path, disk_server, start, make, appendonly):
    ours = disk_server(maxdisk="1gb")
    ours.client().call(b"FUNCTION", b"LOAD", LIBRARY)
    for lines in ROUNDS:
        client = ours.client()
        assert not any(client.run(line).startswith(b"-") for line in lines)
        ours.checkpoint()
    assert [client.run(line) for line in ("SET tail 1", "SAVE")] == [b"+OK\r\n"] * 2
    assert len(list(tmp_path.glob("appendonlydir/*.swap.aof"))) == 1

    server = start(make, "--appendonly", appendonly, "--enable-debug-command", "yes")
    server.load(tmp_path)
    server.wait_ready()
    theirs = server.connect()
    assert theirs(b"DEBUG", b"DIGEST") == ours.digest()
    assert theirs(b"FCALL", b"one", b"0") == b":1\r\n"


SERVERS = {
    "7.0": redis_server,
    "8": redis8_server,
    "valkey": valkey_server,
    **{name: partial(reference_server, name) for name in ("search", "series")},
}
EXPIRING = "HSETEX {} EX 9999 FIELDS 1 field value"


@pytest.mark.parametrize(
    ("lines", "loading", "refusing"),
    [
        (EXPIRING.format("k"), "8", "7.0 valkey"),
        (f"CONFIG SET rdb-format valkey-9; {EXPIRING.format('k')}", "valkey", "7.0 8"),
        (f"{EXPIRING.format('k')}; CONFIG SET rdb-format valkey-9; {EXPIRING.format('other')}", "", "8 valkey"),
        (f"{EXPIRING.format('k')}; SET k plain", "7.0 valkey", ""),
        ("XGROUP CREATE k group 0 MKSTREAM", "8 valkey", "7.0"),
        ("ARSET k 0 item", "8", "valkey"),
        ("VADD k VALUES 2 1 2 item", "8", "valkey"),
        ("JSON.SET k $ 1; FT.SUGADD words word 1", "search", "8 valkey"),
        ("TS.ADD k 1 1", "series", "8"),
        ("BF.ADD k item; CMS.INITBYDIM sketch 5 5", "search", "8"),
    ],
)
def test_a_real_server_loads_all_keys_or_refuses_the_folder(tmp_path, disk_server, start, lines, loading, refusing):
    ours = disk_server(hot_memory="1gb")
    for line in lines.split(";"):
        assert not ours.client().run(line).startswith(b"-")
        ours.checkpoint()
    for name in f"{loading} {refusing}".split():
        server = start(SERVERS[name], "--appendonly", "yes")
        server.load(tmp_path)
        if name in refusing.split():
            assert server.process.wait(20) == 1, name
        else:
            server.wait_ready()
            assert server.connect()(b"DBSIZE") == ours.client().run("DBSIZE"), name


MANY = " ".join(map(str, range(1000)))
PAGED_ROUNDS = [
    [f"RPUSH list {MANY} {'x' * 9000}", f"HSET hash {MANY}", f"ZADD scores {MANY}", f"SET text {'x' * 9000} EX 999"],
    [
        *(f"XADD stream 1-{number} f{number % 7} v" for number in range(300)),
        "XGROUP CREATE stream group 0",
        "COPY list gone",
    ],
    ["XREADGROUP GROUP group worker COUNT 9 STREAMS stream >", "XDEL stream 1-5 1-150 1-299", "XTRIM stream MINID 1-3"],
    [
        "LPUSH list first",
        "LSET list 500 middle",
        "HINCRBY hash 0 5",
        "ZPOPMIN scores",
        "APPEND text y",
        "SET gone small",
    ],
    ["LTRIM list 77 -1", "COPY list twin DB 3", "PERSIST text", "PEXPIREAT hash 9000000000000", "SWAPDB 3 5"],
    [f"HSET wide a {'x' * 999_999}"],
    [f"HSET wide {' '.join(map(str, range(9000)))}"],
]


@pytest.mark.parametrize("make", [redis8_server, valkey_server])
def test_a_real_server_makes_values_of_pages(tmp_path, disk_server, start, monkeypatch, make):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 200)
    blocks = {"list_max_listpack_size": "8", "stream_node_max_entries": "4"}
    ours = disk_server(hot_memory="1gb", rdbcompression="no", **blocks)
    client = ours.client()
    for lines in PAGED_ROUNDS:
        assert not any(client.run(line).startswith(b"-") for line in lines)
        ours.checkpoint()
    heads = [paged.recorded.text() for paged in ours.engine.keyspace.databases[0].table.backing.paged.by_key.values()]
    assert {word[0] for head in heads for word in head.split()} == set(b"vsqpxc")
    client.run("LPOP list")

    server = start(make, "--appendonly", "yes", "--enable-debug-command", "yes", "--busy-reply-threshold", "1")
    server.load(tmp_path)
    server.wait_ready()
    theirs = server.connect()
    for line in (
        "DEBUG DIGEST",
        "PEXPIRETIME hash",
        "XPENDING stream group",
        "XINFO GROUPS stream",
        "XADD stream 1-* f v",
    ):
        assert theirs(*line.encode().split()) == client.run(line), line


PENDING_ROUNDS = [
    [f"XADD k {2**63 + number * 99}-{number} f v" for number in range(300)],
    [f"XGROUP CREATE k {name} 0" for name in ("short", "70000", "g" * 70)],
    [f"XREADGROUP GROUP 70000 {number % 7} COUNT 5 STREAMS k >" for number in range(58)],
    [f"XREADGROUP GROUP {'g' * 70} all STREAMS k >", "XREADGROUP GROUP short one COUNT 3 STREAMS k >"],
    [f"XCLAIM k 70000 3 0 {2**63 + number * 99}-{number} RETRYCOUNT {2**number - 1}" for number in range(64)],
    ["XGROUP DELCONSUMER k 70000 1", "XAUTOCLAIM k 70000 late 0 0 COUNT 2", "XTRIM k MAXLEN 200"],
]


@pytest.mark.parametrize("make", [redis8_server, valkey_server])
def test_a_real_server_joins_the_pages_of_pending_entries(tmp_path, disk_server, start, monkeypatch, make):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 200)
    monkeypatch.setattr("miniredis.datatypes.streams.pending_pages.PAGE_ROWS", 20)
    ours = disk_server(hot_memory="1gb")
    client = ours.client()
    releases = [f"XNACK k 70000 FAIL IDS 1 {2**63 + 990}-10"] if make is redis8_server else []
    for lines in [*PENDING_ROUNDS, releases]:
        assert not any(client.run(line).startswith(b"-") for line in lines)
        ours.checkpoint()
        ours.poll(1)
    assert b"pending-pages" in next(tmp_path.glob("*/*.manifest")).read_bytes()
    server = start(make, "--appendonly", "yes")
    server.load(tmp_path)
    server.wait_ready()
    theirs, line = server.connect(), "XINFO STREAM k FULL COUNT 0"
    assert theirs(b"DBSIZE") == b":1\r\n"
    payload = theirs(b"DUMP", b"k").partition(b"\n")[2][:-2]
    expected = client.run(line).partition(b"groups")[2]
    assert client.call(b"RESTORE", b"k", b"0", payload, b"REPLACE") == b"+OK\r\n"
    assert client.run(line).partition(b"groups")[2] == expected


def test_redis_keeps_a_field_whose_old_expiry_has_passed(tmp_path, disk_server, start, monkeypatch):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 200)
    ours = disk_server(hot_memory="1gb")
    ours.set_wall_ms(1_000_000)
    for line in (
        f"HSET k {MANY} long {'x' * 9999}",
        "HEXPIRE k 99 FIELDS 2 0 2",
        "HPERSIST k FIELDS 1 0",
        "HEXPIREAT k 9000000000 FIELDS 1 2",
    ):
        ours.client().run(line)
        ours.checkpoint()
    assert len(ours.engine.keyspace.databases[0].table.backing.paged.recorded(b"k").patches) == 2
    server = start(redis8_server, "--appendonly", "yes")
    server.load(tmp_path)
    server.wait_ready()
    assert server.connect()(*b"HEXPIRETIME k FIELDS 2 0 2".split()) == b"*2\r\n:-1\r\n:9000000000\r\n"


@pytest.mark.parametrize(
    ("make", "hindrance"),
    [
        (redis8_server, "--user default off"),
        (valkey_server, "--min-replicas-to-write 1"),
        (valkey_server, "--user default on nopass ~* +@all -rpush"),
    ],
)
def test_a_real_server_that_cannot_join_pages_keeps_them(tmp_path, disk_server, start, monkeypatch, make, hindrance):
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 200)
    ours = disk_server(hot_memory="1gb", list_max_listpack_size="8")
    ours.client().call(b"RPUSH", b"list", *[b"%0300d" % number for number in range(40)])
    ours.checkpoint()
    server = start(make, "--appendonly", "yes")
    server.command += ["--user", "app", "on", ">secret", "~*", "+@all", *hindrance.split()]
    server.load(tmp_path)
    server.wait_ready()
    theirs = server.connect()
    theirs(b"AUTH", b"app", b"secret")
    while (found := theirs(b"EXISTS", PAGES_KEY, HEADS_KEY)).startswith(b"-LOADING"):
        pass
    assert (found, theirs(b"TYPE", b"list")) == (b":2\r\n", b"+string\r\n")
    assert "The pages are kept" in server.output
