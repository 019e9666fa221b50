"""Loading the base on demand: it must be invisible, except in time."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random

import pytest

from miniredis.dispatch.gates import GATE_ON_DEMAND
from miniredis.persistence.disk import Disk
from miniredis.persistence.loading import LoadError
from miniredis.persistence.on_demand import key_map, loader, mapping, partial_base
from persistence.harness import Crash, CrashingDisk, DiskClient, DiskServer, FaultyDisk, only_the

KEYS = 25
LIBRARY = b"#!lua name=lib\nredis.register_function('read', function(keys, args) return redis.call('GET', args[1]) end)"
FILL = [
    "SET s{0} value-{0}",
    "SET e{0} soon PX 1{0}00",
    "RPUSH l{0} s1 s2 {0}",
    "HSET h{0} f {0} g x",
    "SADD t{0} a {0}",
    "ZADD z{0} 1 a {0} b",
    "XADD x{0} 1-1 f {0}",
    "GEOADD g{0} 1 1 here",
    "JSON.SET j{0} $ [{0}]",
    "BF.ADD b{0} {0}",
]
#: Commands that leave the other keys on disk.
WITH_KEYS = [
    "GET s{0}",
    "GET missing{0}",
    "SET s{0} new NX",
    "SET s{0} new",
    "APPEND s{0} x",
    "MGET s{0} e{1} s{1}",
    "MSETNX s{0} a n{1} b",
    "DEL s{0} l{1} h{0}",
    "PTTL e{0}",
    "PERSIST e{0}",
    "RENAMENX s{0} s{1}",
    "MOVE s{0} 3",
    "COPY h{0} h{1} DB 3",
    "SELECT 3",
    "SELECT 0",
    "LMOVE l{0} l{1} LEFT RIGHT",
    "HINCRBY h{0} f 1",
    "SINTERSTORE t{0} t{1} t2",
    "ZUNION 2 z{0} z{1} WITHSCORES",
    "XREAD STREAMS x{0} x{1} 0 0",
    "GEORADIUS g{0} 1 1 5 km STORE s{1} STORE h{1}",
    "JSON.ARRAPPEND j{0} $ 1",
    "BF.EXISTS b{0} {0}",
    "OBJECT ENCODING h{0}",
    "BLESS GET s{0}",
    "FCALL read 0 s{0}",
    "EVAL return(redis.call('GETDEL','s{0}')) 0",
    "MULTI; SELECT 3; STRLEN s{0}; SELECT 0; LPOP l{1}; EXEC",
    "WATCH s{0}; GET h{1}; MULTI; GET s{1}; EXEC",
    "DBSIZE",
    "PING",
]
WITH_ALL_KEYS = [
    "SORT l1 BY nosort GET *",
    "KEYS s17",
    "SWAPDB 0 3",
    "FLUSHDB",
    "MULTI; GET s1; KEYS h2; EXEC",
    "EVAL return(#redis.call('KEYS','*')) 0",
    "FT.CREATE index PREFIX 1 h SCHEMA f NUMERIC",
    "CONFIG SET maxmemory 1gb",
    "SAVE",
]

Start = Callable[..., DiskServer]


@pytest.fixture(autouse=True)
def small_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loader, "MIN_BASE_BYTES", 0)
    monkeypatch.setattr(mapping, "RANGE_KEYS", 3)
    monkeypatch.setattr(mapping, "CHUNK", 1000)
    monkeypatch.setattr(key_map, "KEYS_A_BUCKET", 16)
    monkeypatch.setattr(partial_base, "RUN_BYTES", 500)


@pytest.fixture
def begin(tmp_path: Path) -> Iterator[Start]:
    """Starts a server in a folder, or in a copy of it with the name `copy`."""
    servers: list[DiskServer] = []

    def start(copy: str = "", is_wanted: bool = True, disk: Disk | None = None, **options: str) -> DiskServer:
        folder = tmp_path / (copy or "data")
        if copy:
            shutil.rmtree(folder, ignore_errors=True)
            shutil.copytree(tmp_path / "data", folder)
        folder.mkdir(exist_ok=True)
        server = DiskServer(folder, disk, **{"appendonly": "yes", "appendfsync": "no", **options})
        server.set_wall_ms(1_800_000_000_000)
        server.persistence.on_demand.is_wanted = is_wanted
        servers.append(server)
        return server.load()

    yield start
    for server in servers:
        server.persistence.on_demand.close()


def run(client: DiskClient, lines: str) -> list[bytes]:
    return [client.run(line) for line in lines.split("; ")]


def digest(server: DiskServer) -> bytes:
    (reply,) = run(server.client(), "DEBUG DIGEST")
    assert reply.startswith(b"+")
    return reply


def is_partial(server: DiskServer) -> bool:
    return bool(server.engine.admission.gates & GATE_ON_DEMAND)


def rewrite(server: DiskServer) -> None:
    assert server.persistence.begin_rewrite()
    server.wait_for_child()


def stop(server: DiskServer) -> None:
    server.persistence.write_key_map()
    assert server.persistence.stop(save=False)


def filled(begin: Start, **options: str) -> DiskServer:
    server = begin(**options)
    client = server.client()
    for number in range(KEYS):
        for line in FILL:
            assert not client.run(line.format(number)).startswith(b"-"), line
    client.call(b"FUNCTION", b"LOAD", LIBRARY)
    client.call(b"SET", b"large", Random(1).randbytes(2 * mapping.RANGE_BYTES))
    run(client, "BLESS SET s1 NO-EVICT; SELECT 3; MSET s1 other s2 other h3 other")
    rewrite(server)
    return server


def map_of(server: DiskServer) -> Path:
    return Path(server.persistence.files.key_map_path())


def base_of(server: DiskServer) -> Path:
    (path,) = server.folder.glob("appendonlydir/*.base.rdb")
    return path


def flip(path: Path, at: int) -> None:
    data = bytearray(path.read_bytes())
    data[at] ^= 1 << at % 8
    path.write_bytes(data)


@pytest.mark.medium
@pytest.mark.parametrize(("seed", "policy"), [(1, "prefer-fork"), (2, "prefer-forkless")])
def test_replies_and_files_are_those_of_a_fully_loaded_server(begin: Start, seed: int, policy: str) -> None:
    random = Random(seed)
    stop(filled(begin, forkless_policy=policy))
    for _ in range(3):  # each start replays what the earlier servers wrote; they end as by a kill
        whole, server = begin("whole", is_wanted=False), begin()
        clients = [whole.client(), server.client()]
        for each in whole, server:
            each.set_wall_ms(1_800_000_010_000)
        for _ in range(50):
            lines = random.choice(WITH_KEYS).format(random.randrange(KEYS), random.randrange(KEYS))
            expected, found = [run(client, lines) for client in clients]
            assert found == expected, lines
        assert is_partial(server)
        assert server.persistence.is_log_current()
        assert server.persistence.snapshots.save()
        assert is_partial(server)
        assert digest(begin("snapshot", appendonly="no")) == digest(begin("log", is_wanted=False))
        assert digest(server) == digest(whole)
        assert not is_partial(server)


@pytest.mark.medium
def test_commands_that_need_all_keys_load_them_first(begin: Start) -> None:
    stop(filled(begin))
    for lines in WITH_ALL_KEYS:
        whole, server = begin("whole", is_wanted=False), begin("partial")
        assert run(server.client(), lines) == run(whole.client(), lines), lines
        assert not is_partial(server), lines
        assert digest(server) == digest(whole), lines


@pytest.mark.medium
def test_a_log_that_needs_all_keys_loads_them_at_the_start(begin: Start) -> None:
    server = filled(begin)
    run(server.client(), "SET s1 new; SWAPDB 0 3; DEL s2")
    expected = digest(server)
    stop(server)
    server = begin()
    assert not is_partial(server)
    assert digest(server) == expected


def test_a_get_loads_only_its_range_and_a_large_value_has_its_own(begin: Start) -> None:
    stop(filled(begin))
    server = begin()
    keyspace = server.engine.keyspace
    assert keyspace.total_keys() == 0
    assert server.client().run("STRLEN large") == b":%d\r\n" % (2 * mapping.RANGE_BYTES)
    assert keyspace.total_keys() == 1
    assert server.client().run("GET s7") == b"$7\r\nvalue-7\r\n"
    assert keyspace.total_keys() <= 1 + mapping.RANGE_KEYS


def test_the_rest_is_loaded_in_slices_and_without_events(begin: Start) -> None:
    stop(filled(begin))
    server = begin(notify_keyspace_events="KEAn")
    server.engine.scheduler.budget_ns = 0
    listener, client = server.client(), server.client()
    listener.run("PSUBSCRIBE *")
    size = client.run("DBSIZE")
    client.run("GET s1")
    server.advance(loader.BACKGROUND_AFTER_S)
    assert not is_partial(server)
    assert client.run("DBSIZE") == size
    assert server.persistence.snapshots.changes() == 0
    assert listener.received() == b""


@pytest.mark.medium
def test_a_writer_in_the_background_gets_all_keys(begin: Start) -> None:
    server = filled(begin)
    expected = digest(server)
    stop(server)
    rewrite(begin())
    server = begin()
    assert server.said("does not belong to")
    assert digest(server) == expected


@pytest.mark.medium
def test_a_snapshot_in_another_version_loads_all_keys(begin: Start) -> None:
    server = filled(begin)
    run(server.client(), "HPEXPIRE h1 100000 FIELDS 1 f")
    rewrite(server)
    expected = digest(server)
    stop(server)
    assert begin().persistence.snapshots.save()
    assert digest(begin("snapshot", appendonly="no")) == expected


@pytest.mark.medium
def test_a_memory_limit_needs_all_keys(begin: Start) -> None:
    stop(filled(begin))
    assert not is_partial(begin("limited", maxmemory="1000000000"))
    server = begin()
    server.engine.config.set_many([(b"maxmemory", b"1gb")], local=True)
    assert not is_partial(server)


def test_clients_are_served_while_one_waits_for_all_keys(begin: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    stop(filled(begin))
    server = begin()
    call_later = server.engine.time.call_later
    monkeypatch.setattr(server.engine.time, "call_later", lambda delay_s, call: call_later(0.1, call))
    waiting, gone, other = server.client(), server.client(), server.client()
    assert waiting.run("KEYS s7") == b""
    assert gone.run("FLUSHALL") == b""
    gone.disconnect()
    assert other.run("DEL s7") == b":1\r\n"
    assert b"redis_version" in other.run("INFO Server")
    server.advance(0.1)
    assert waiting.received() == b"*0\r\n"
    assert other.run("DBSIZE") == b":0\r\n", "a request still runs after its client's input has ended"


@pytest.mark.medium
def test_a_command_finishes_a_value_that_a_slice_has_begun(begin: Start) -> None:
    server = begin()
    server.client().call(b"SADD", b"large", *[b"m%d" % number for number in range(10_000)])
    rewrite(server)
    stop(server)
    server = begin()
    server.persistence.on_demand._step()
    assert server.engine.keyspace.total_keys() == 0
    assert server.client().run("SCARD large") == b":10000\r\n"


@pytest.mark.medium
def test_a_base_with_an_index_gets_no_map(begin: Start) -> None:
    server = filled(begin)
    server.persistence.write_key_map()
    run(server.client(), "FT.CREATE index PREFIX 1 h SCHEMA f NUMERIC")
    rewrite(server)
    server.persistence.write_key_map()
    assert not map_of(server).exists()
    run(server.client(), "FT.DROPINDEX index")
    stop(server)
    assert server.said("gets no key map: it has data of modules")


@pytest.mark.medium
def test_a_torn_or_damaged_map_only_costs_time(begin: Start) -> None:
    server = filled(begin)
    expected = digest(server)
    stop(server)
    path = map_of(server)
    whole = path.read_bytes()
    random = Random(4)
    names = [line.split()[1].format(number) for line in FILL for number in range(KEYS)]
    for at in [0, 17, 21, 45, 50, len(whole) - 1, *random.sample(range(len(whole)), 3)]:
        for is_torn in (False, True):
            path.write_bytes(whole[:at] if is_torn else whole)
            if not is_torn:
                flip(path, at)
            server = begin()
            assert server.client().run("EXISTS large " + " ".join(names)) == b":%d\r\n" % (len(names) + 1)
            assert server.said("All keys are loaded now, without"), at
            assert digest(server) == expected
    stop(server)
    assert path.read_bytes() == whole


@pytest.mark.medium
def test_damage_in_the_base_gives_errors_and_nothing_is_saved(begin: Start) -> None:
    server = filled(begin)
    assert server.persistence.snapshots.save()
    stop(server)
    base, snapshot = base_of(server), (server.folder / "dump.rdb").read_bytes()
    whole = base.read_bytes()
    (server.folder / "map").write_bytes(map_of(server).read_bytes())
    in_large = whole.index(Random(1).randbytes(16)) + mapping.RANGE_BYTES
    flip(base, in_large)
    for first in ("GET large", "KEYS *", "save", "background"):
        shutil.copy(server.folder / "map", map_of(server))
        server = begin()
        client = server.client()
        assert client.run("SET s1 new") == b"+OK\r\n"
        if first == "save":
            assert not server.persistence.snapshots.save()
        elif first == "background":
            server.advance(loader.BACKGROUND_AFTER_S)
        else:
            assert b"base.rdb cannot be loaded: wrong checksum" in run(client, first)[0]
        for reply in run(client, "SET s2 x; DEL large; SAVE; BGSAVE; BGREWRITEAOF; PSYNC ? -1"):
            assert b"base.rdb cannot be loaded: wrong checksum" in reply
        server.persistence.begin_rewrite()
        server.wait_for_child()
        assert not server.persistence.stop(save=True)
        stop(server)
        assert (server.folder / "dump.rdb").read_bytes() == snapshot
        with pytest.raises(LoadError, match="Wrong RDB checksum"):
            begin()
    assert base_of(server) == base
    base.write_bytes(whole)
    server = begin()
    assert run(server.client(), "GET s1; EXISTS large") == [b"$3\r\nnew\r\n", b":1\r\n"]


@pytest.mark.medium
def test_damage_that_the_log_meets_refuses_the_start(begin: Start) -> None:
    server = filled(begin)
    server.client().run("APPEND large x")
    stop(server)
    flip(base_of(server), base_of(server).read_bytes().index(Random(1).randbytes(16)) + mapping.RANGE_BYTES)
    with pytest.raises(LoadError, match="cannot be loaded: wrong checksum"):
        begin()


@pytest.mark.medium
@pytest.mark.parametrize("kills", [False, True])
def test_a_kill_or_a_full_disk_while_the_map_is_written_loses_nothing(begin: Start, kills: bool) -> None:
    server = filled(begin)
    expected = digest(server)
    assert server.persistence.stop(save=False)
    for step in range(1, 7):
        map_of(server).unlink(missing_ok=True)
        disk = CrashingDisk(1 << 30) if kills else FaultyDisk()
        server = begin(disk=disk)
        if isinstance(disk, CrashingDisk):
            disk.last = disk.operations + step
            with pytest.raises(Crash):
                server.persistence.write_key_map()
        else:
            disk.fails = only_the(disk.operations + step)
            server.persistence.write_key_map()
        assert digest(begin()) == expected


@pytest.mark.parametrize(
    ("before", "change", "question"),
    [
        ("CMS.INITBYDIM a 9 2; CMS.INITBYDIM b 9 2; CMS.INCRBY a x 7", "CMS.MERGE b 1 a", "CMS.QUERY b x"),
        ("TDIGEST.CREATE a; TDIGEST.ADD a 7", "TDIGEST.MERGE b 1 a", "TDIGEST.MAX b"),
        ("JSON.SET a $ [1]; JSON.SET b $ [1]", "JSON.MSET a $[0] 2 b $[0] 7", "JSON.GET b"),
        (
            "TS.CREATE a; TS.CREATE b; TS.CREATERULE a b AGGREGATION sum 5",
            "RENAME a c",
            "TS.MADD c 1 7 c 9 1; TS.GET b",
        ),
        (
            "TS.CREATE a; TS.CREATE b; TS.CREATERULE a b AGGREGATION sum 5",
            "RENAME b c",
            "TS.MADD a 1 7 a 9 1; TS.GET c",
        ),
    ],
)
def test_a_write_finds_the_keys_that_it_does_not_declare(begin, monkeypatch, before, change, question):
    monkeypatch.setattr(mapping, "RANGE_KEYS", 1)
    server = begin()
    run(server.client(), before)
    rewrite(server)
    stop(server)
    server = begin()
    assert run(server.client(), change) == [b"+OK\r\n"] and is_partial(server)
    for each in (begin("replayed"), server):
        assert b"7" in run(each.client(), question)[-1]
