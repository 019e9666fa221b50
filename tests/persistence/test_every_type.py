"""Every registered type of value, small and large, through every form of file and both ways to write it."""

import time
from collections.abc import Callable
from pathlib import Path

import pytest

from keyspace.views import contents, load_rdb, run_all
from miniredis.dispatch.forkless import POLL_S
from miniredis.formats import rdb_versions
from miniredis.formats.large_values import STEP_ELEMENTS
from miniredis.modules.builtin import BUILT_IN
from miniredis.persistence.child import start_silent_child
from miniredis.replication.interfaces import SnapshotRequest, SnapshotState
from miniredis.replication.service import ForkedSource, PolicySource
from miniredis.testing.memory import MemoryServer
from persistence.harness import DiskServer

from commands.replies import parsed

LATER = 4102444800
#: The commands that create a key.  One with `{n}` is repeated for each element.
SAMPLES = {
    "text": ["SET {key} first"],
    "appended": ["APPEND {key} " + "x" * 300 + "{n}"],
    "bitmap": ["SETBIT {key} {n}001 1"],
    "visitors": ["PFADD {key} {n}"],
    "list": ["RPUSH {key} e{n}"],
    "numbers": ["SADD {key} {n}"],
    "set": ["SADD {key} m{n}"],
    "expiring set": ["SADD {key} m{n}", f"SEXPIREAT {{key}} {LATER} MEMBERS 1 m1"],
    "sorted set": ["ZADD {key} {n}.5 m{n}"],
    "expiring sorted set": ["ZADD {key} {n} m{n}", f"ZEXPIREAT {{key}} {LATER} MEMBERS 1 m1"],
    "hash": ["HSET {key} f{n} v{n}"],
    "expiring hash": ["HSET {key} f{n} v", f"HEXPIREAT {{key}} {LATER} FIELDS 1 f1"],
    "path hash": ["PHSET {key} p{n} FIELDS 2 f v g {n}"],
    "stream": ["XADD {key} {n}-1 f v", "XGROUP CREATE {key} g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS {key} >"],
    "array": ["ARSET {key} {n}00 v{n}"],
    "document": ['JSON.SET {key} $ {{"list":[]}}', "JSON.ARRAPPEND {key} $.list {n}.25"],
    "bloom": ["BF.ADD {key} {n}"],
    "cuckoo": ["CF.ADD {key} {n}"],
    "count-min": ["CMS.INITBYDIM {key} 50 3", "CMS.INCRBY {key} {n} 2"],
    "wide count-min": ["CMS.INITBYDIM {key} 50 3 CELL_SIZE 8", "CMS.INCRBY {key} {n} 2"],
    "top-k": ["TOPK.RESERVE {key} 3", "TOPK.ADD {key} {n}"],
    "t-digest": ["TDIGEST.CREATE {key}", "TDIGEST.ADD {key} {n}", "TDIGEST.QUANTILE {key} 0.5"],
    "series": ["TS.CREATE {key} LABELS room hall", "TS.ADD {key} {n}000 {n}.5"],
    "suggestions": ["FT.SUGADD {key} word{n} {n}"],
    "vectors": ["VADD {key} VALUES 2 {n} 1 e{n} EF 4 M 4", 'VSETATTR {key} e1 {{"year":1999}}'],
}
#: No command creates the filters of the first release any more.
FIRST_RELEASE = Path(__file__).parents[1] / "released" / "files" / "214acce" / "dump.rdb"
OLD_FILTERS = [b"bloom", b"cuckoo"]
BESIDE_KEYS = [
    "FT.CREATE words ON HASH PREFIX 1 hash SCHEMA f1 TEXT f2 TAG",
    "FT.CREATE numbers ON JSON SCHEMA $.list[*] AS number NUMERIC",
    "FT.ALIASADD alias words",
    "FT.SYNUPDATE words group v1 one",
    "FT.DICTADD dictionary word",
    [b"FUNCTION", b"LOAD", b"#!lua name=library\nredis.register_function('one', function() return 1 end)"],
    "SELECT 5",
    "SET elsewhere 1",
]
QUESTIONS = [
    "FT.SEARCH alias one NOCONTENT",
    "FT.SEARCH numbers @number:[1,2] LIMIT 0 0",
    "FCALL one 0",
    "XINFO GROUPS stream",
    "XINFO STREAM stream",
    "XPENDING stream g",
    "VSIM vectors VALUES 2 1 1 WITHSCORES WITHATTRIBS COUNT 3",
]
#: Their payloads also have when a consumer was last seen, and the links of a graph in the order of memory.
UNSTABLE_PAYLOADS = (b"stream", b"vectors")
POLICIES = ["require-fork", "prefer-forkless"]


def payload(server: MemoryServer, key: bytes) -> bytes:
    return parsed(server.connect().call(b"DUMP", key))


def write_samples(server: DiskServer, elements: int) -> None:
    client = server.client()
    for name, lines in SAMPLES.items():
        key = name.replace(" ", "-")
        for line in lines:
            run_all(client, [line.format(key=key, n=n) for n in range(1, elements + 1 if "{n}" in line else 2)])
        run_all(client, [f"COPY {key} {key}:2", f"EXPIREAT {key}:2 {LATER}", f"BLESS SET {key}:2 NO-EVICT"])
    old = load_rdb(FIRST_RELEASE.read_bytes(), server.wall_ms())
    run_all(client, [[b"RESTORE", b"old-" + key, b"0", payload(old, key)] for key in OLD_FILTERS])
    run_all(client, BESIDE_KEYS)


def stored(server: DiskServer) -> dict[object, object]:
    return {
        place: parts[:-1] if isinstance(place, tuple) and place[1].startswith(UNSTABLE_PAYLOADS) else parts
        for place, parts in contents(server).items()
    }


def everything(server: DiskServer) -> dict[object, object]:
    server.advance(1)
    return {**stored(server), **{line: server.connect().call(*line.encode().split()) for line in QUESTIONS}}


@pytest.fixture(scope="module", params=[3, pytest.param(STEP_ELEMENTS + 300, marks=pytest.mark.nightly)])
def source(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> DiskServer:
    """Its log has the commands that wrote the samples, in the folder `commands`."""
    server = DiskServer(tmp_path_factory.mktemp("samples"), None, appendonly="yes", appenddirname="commands").load()
    write_samples(server, request.param)
    run_all(server.client(), ["CONFIG SET appendonly no"])
    return server


def test_every_registered_type_has_a_sample(source: DiskServer) -> None:
    keyspace = source.engine.keyspace
    for module in BUILT_IN:
        for name in module.types:
            keyspace.values.import_type(name)
    sampled = {type(value) for _, value in keyspace.databases[0].table.items()}
    assert set(keyspace.values.classes()) - sampled == set()
    assert [name for name, aux in keyspace.values.module_aux.items() if not aux.save()] == []


def through_rdb(server: DiskServer, folder: Path) -> DiskServer:
    run_all(server.client(), ["BGSAVE"])
    server.wait_for_child()
    return DiskServer(folder).load()


def through_rewrite(server: DiskServer, folder: Path) -> DiskServer:
    run_all(server.client(), ["BGREWRITEAOF"])
    server.wait_for_child()
    assert server.persistence.rewriter.last_ok, server.logged[-1]
    return DiskServer(folder, None, appendonly="yes", appenddirname="commands").load()


def through_full_sync(server: DiskServer, folder: Path) -> DiskServer:
    forked = ForkedSource(server.engine, start_silent_child, lambda size: True)
    request = SnapshotRequest([], 0, is_streamed=False, has_keys=True, has_functions=True)
    snapshot = PolicySource(forked, server.persistence.snapshots.writers).begin(request)
    while snapshot.poll() is SnapshotState.RUNNING:
        server.advance(POLL_S)
        time.sleep(0.001)
    assert snapshot.poll() is SnapshotState.READY, snapshot.message
    data = snapshot.read(0, snapshot.size)
    snapshot.close()
    return load_rdb(data, server.wall_ms())


FORMS: dict[str, tuple[Callable[[DiskServer, Path], DiskServer], dict[str, str]]] = {
    "rdb": (through_rdb, {}),
    "log with preamble": (through_rewrite, {}),
    "plain log": (through_rewrite, {"aof-use-rdb-preamble": "no"}),
    "full sync": (through_full_sync, {}),
}
OF_OTHER_SERVERS = {
    name.decode(): (through_rdb, {"rdb-format": name.decode()}) for name, number in rdb_versions.FORMS.items() if number
}


@pytest.mark.medium_after_first
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("form", [*FORMS, *[pytest.param(name, marks=pytest.mark.slow) for name in OF_OTHER_SERVERS]])
def test_a_snapshot_has_every_type(source: DiskServer, tmp_path: Path, form: str, policy: str) -> None:
    through, settings = (FORMS | OF_OTHER_SERVERS)[form]
    defaults = {"rdb-format": "auto", "aof-use-rdb-preamble": "yes", "dir": str(tmp_path)}
    for name, value in {**defaults, **settings, "forkless-policy": policy}.items():
        source.engine.config.assign(name, value.encode())
    loaded = through(source, tmp_path)
    assert everything(loaded) == everything(source)
    assert [line for level, line in loaded.logged if level == "warning"] == []


def test_the_logged_commands_create_every_type(source: DiskServer) -> None:
    loaded = DiskServer(source.folder, None, appendonly="yes", appenddirname="commands").load()
    loaded.persistence.close()
    assert everything(loaded) == everything(source)


def test_dump_and_restore_keep_every_type(source: DiskServer, tmp_path: Path) -> None:
    target = DiskServer(tmp_path).load()
    source.engine.config.assign("rdb-format", b"auto")
    keys = [key for key, _ in source.engine.keyspace.databases[0].table.items() if not key.endswith(b":2")]
    run_all(target.client(), [[b"RESTORE", key, b"0", payload(source, key)] for key in keys])
    restored, expected = stored(target), stored(source)
    assert {key: restored[0, key] for key in keys} == {key: expected[0, key] for key in keys}
