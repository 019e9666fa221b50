"""A reused server in memory is indistinguishable from a new one."""

import gc
import types
from collections import deque
from random import Random
from typing import Any

import pytest

from miniredis.dispatch.stats.command_log import SLOW
from miniredis.testing import FakeRedis, FakeServer
from miniredis.testing.in_memory import spare_servers

#: Attributes that depend on the time, or that say that a command was copied for this server.
OF_THE_MOMENT = {
    "now_ms", "mark_ns", "_from_s", "started_ms", "active_ms", "connected_ms", "is_shared", "by_name", "_by_name",
    "_uncalled", "run_id", "import_commands", "_sampled_ms", "_stage", "argv", "_found", "generation", "_latest",
    "_now_ms", "_now_object", "steady_ms", "started_steady_ms",
}  # fmt: skip
PLAIN = (int, float, str, bytes, bool, type(None), set, frozenset, bytearray)


@pytest.fixture(autouse=True)
def no_spare_servers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Begin without spare servers.

    Servers of earlier tests that the garbage collector frees are added before the test, not during it.
    """
    gc.collect()
    monkeypatch.setattr(spare_servers, "_spare", [])
    monkeypatch.setattr(spare_servers, "_spare_with_lua", [])


def differences(one: Any, other: Any, path: str = "", seen: set[int] | None = None) -> list[str]:
    """The paths of attributes in which two graphs of objects differ."""
    seen = set() if seen is None else seen
    if type(one) is not type(other):
        return [f"{path}: {one!r:.60} {other!r:.60}"]
    if isinstance(one, PLAIN):
        return [] if one == other else [f"{path}: {one!r:.60} {other!r:.60}"]
    if id(one) in seen or isinstance(one, types.ModuleType | type | types.BuiltinFunctionType):
        return []
    seen.add(id(one))
    if isinstance(one, Random):
        return [] if one.getstate() == other.getstate() else [f"{path}: other chances"]
    pairs: list[tuple[str, Any, Any]] = []
    found: list[str] = []
    if isinstance(one, types.FunctionType):
        cells = zip(one.__closure__ or (), other.__closure__ or (), strict=True)
        pairs = [("closure", first.cell_contents, second.cell_contents) for first, second in cells]
    elif isinstance(one, types.MethodType):
        pairs = [("self", one.__self__, other.__self__)]
    elif isinstance(one, dict):
        found = [f"{path}: only one has {key!r:.60}" for key in one.keys() ^ other.keys() if isinstance(key, PLAIN)]
        pairs = [(f"[{key!r:.20}]", value, other[key]) for key, value in one.items() if key in other]
    elif isinstance(one, list | tuple | deque):
        found = [f"{path}: {len(one)} and {len(other)}"] if len(one) != len(other) else []
        pairs = [(f"[{at}]", first, second) for at, (first, second) in enumerate(zip(one, other, strict=False))]
    else:
        slots = [name for kind in type(one).__mro__ for name in getattr(kind, "__slots__", ())]
        names = {*getattr(one, "__dict__", {}), *slots} - OF_THE_MOMENT
        pairs = [(name, getattr(one, name, None), getattr(other, name, None)) for name in sorted(names)]
    for name, first, second in pairs:
        found += differences(first, second, f"{path}.{name}", seen)
    return found


def use(client: Any) -> None:
    """Run some ordinary commands of each kind."""
    client.set("string", 1, ex=100)
    client.incr("string")
    client.getrange("string", 0, -1)
    client.hset("hash", mapping={"a": 1, "b": 2})
    client.hgetall("hash")
    client.rpush("list", *range(500))
    client.lrange("list", 0, -1)
    client.sadd("set", *range(200))
    client.spop("set")
    client.srandmember("set")
    client.zadd("scores", {"a": 1, "b": 2})
    client.zrange("scores", 0, -1, withscores=True)
    client.xadd("stream", {"a": 1})
    client.xrange("stream")
    client.pfadd("counter", "a", "b")
    client.setbit("bits", 7, 1)
    client.geoadd("places", (13.4, 52.5, "berlin"))
    client.expire("hash", 100)
    client.rename("list", "other")
    client.delete("set")
    list(client.scan_iter())
    with pytest.raises(Exception, match="WRONGTYPE"):
        client.lpush("string", 1)
    with client.pipeline() as pipe:
        pipe.watch("string")
        pipe.multi()
        pipe.set("string", 2)
        pipe.execute()


def log_slow_call(server: Any) -> None:
    (session,) = server.engine.clients.sessions.values()
    server.engine.stats.command_log.note(SLOW, session, session.last_command, [b"GET", b"key"], 20_000)


def test_a_reused_server_equals_a_new_one():
    client = FakeRedis()
    use(client)
    log_slow_call(client.connection_pool.connection_kwargs["server"])
    before = id(client.connection_pool.connection_kwargs["server"].stage.server)
    del client
    gc.collect()
    assert len(spare_servers._spare) == 1
    again = FakeServer()
    assert id(again.stage.server) == before  # type: ignore[attr-defined]
    new = FakeServer()
    assert differences(again.stage.server, new.stage.server) == []  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    "words",
    [
        ["CONFIG", "SET", "maxmemory", "5mb"],
        ["ACL", "SETUSER", "ann", "on"],
        ["EVAL", "return redis.call('PUBLISH', 'news', 'hello')", "0"],
        ["FUNCTION", "FLUSH"],
        ["CLIENT", "PAUSE", "10"],
        ["FAULT", "ADD", "DROP"],
        ["JSON.SET", "key", "$", "1"],
        ["SLOWLOG", "GET"],
        ["PUBLISH", "news", "hello"],
    ],
)
def test_a_server_is_not_reused_after_commands_with_lasting_effects(words: list[str]):
    client = FakeRedis()
    client.execute_command(*words)
    del client
    gc.collect()
    assert spare_servers._spare == spare_servers._spare_with_lua == []


def test_a_server_is_not_reused_while_its_data_or_calls_are_referenced():
    server = FakeServer()
    FakeRedis(server=server).set("key", "v")
    database, calls = server.db[0], server.calls
    del server
    gc.collect()
    FakeRedis().set("key", "other")
    assert database["key"] == b"v"
    assert calls.names()[-1] == "SET"


def test_a_server_with_a_changed_clock_is_not_reused():
    server = FakeServer()
    server.fast_forward(10)
    del server
    gc.collect()
    assert spare_servers._spare == []


def test_a_server_that_ran_scripts_is_reused_without_their_traces():
    script = "redis.call('SET', 'key', 1) return math.random(1000000)"
    client = FakeRedis(version=7)
    drawn = client.register_script(script)()
    before = client.connection_pool.connection_kwargs["server"].stage.server
    del client
    gc.collect()
    assert FakeServer(version=6).stage.server is not before  # type: ignore[attr-defined]
    server = FakeServer(version=7)
    assert server.stage.server is before  # type: ignore[attr-defined]
    client = FakeRedis(server=server)
    assert client.info("commandstats").keys() <= {"cmdstat_hello"}
    assert (client.dbsize(), client.info("memory")["number_of_cached_scripts"]) == (0, 0)
    assert client.eval(script, 0) == drawn
