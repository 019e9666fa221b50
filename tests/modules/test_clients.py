"""redis-py's classes for the modules of Redis, used with a server process in both protocols."""

import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import redis
from redis.commands.json.path import Path as JsonPath

from oracle.ours import our_server
from oracle.servers import ServerProcess, free_port, redis_server, until

pytestmark = pytest.mark.slow

SHIPPED = ("bloom", "json", "timeseries", "ratelimit")
OPTIONS = ["--appendonly", "yes", "--enable-debug-command", "yes", "--rdbcompression", "no"]
OPTIONS += [word for name in SHIPPED for word in ("--loadmodule", f"miniredis.modules.{name}")]
OPTIONS += ["--loadmodule", "modules.sample", "--repl-diskless-sync-delay", "0"]


@pytest.fixture(scope="module")
def server() -> Iterator[ServerProcess]:
    with our_server(*OPTIONS) as started:
        yield started


@pytest.fixture(params=[None, 2, 3], ids=["default", "RESP2", "RESP3"])
def client(server: ServerProcess, request: pytest.FixtureRequest) -> Iterator[redis.Redis]:
    chosen = {} if request.param is None else {"protocol": request.param}
    with redis.Redis(port=server.port, decode_responses=True, **chosen) as connected:
        connected.flushall()
        yield connected


def field(info: Any, attribute: str, title: str) -> object:
    """A field of an INFO reply: an attribute of an object, or in RESP3 an entry of a map."""
    return info[title] if isinstance(info, dict) else info.get(attribute)


def plain(reply: Any) -> object:
    """redis-py returns different types for the two protocols; convert them, since the content must be the same."""
    if isinstance(reply, dict):
        return [[key, plain(value)] for key, value in reply.items()]
    if isinstance(reply, list) and reply and all(isinstance(each, dict) for each in reply):
        return [pair for each in reply for pair in plain(each)]  # type: ignore[attr-defined]
    return [plain(each) for each in reply] if isinstance(reply, (list, tuple)) else reply


def test_redis_py_json_commands_work(client: redis.Redis):
    documents = client.json()
    assert documents.set("d", JsonPath.root_path(), {"name": "x", "list": [1, 2.5], "on": True})
    assert documents.get("d") == {"name": "x", "list": [1, 2.5], "on": True}
    assert documents.get("d", "$.list[*]") == [1, 2.5]
    assert documents.get("d", "$.name", "$.on") == {"$.name": ["x"], "$.on": [True]}
    assert documents.mget(["d", "none"], "$.name") == [["x"], None]
    assert documents.numincrby("d", "$.list[0]", 4) == [5]
    assert documents.numincrby("d", ".list[0]", 1) in (6, [6])  # in RESP3 it is always a list
    assert documents.arrappend("d", "$.list", 7, {"k": None}) == [4]
    assert documents.arrlen("d", ".list") == 4
    assert documents.arrindex("d", ".list", 7) == 2
    assert documents.arrpop("d", ".list") == {"k": None}
    assert documents.arrpop("d", "$.list", 0) == ["6"]
    assert documents.arrinsert("d", "$.list", 0, "first") == [3]
    assert documents.arrtrim("d", "$.list", 0, 0) == [1]
    assert documents.strlen("d", "$.name") == [1]
    assert documents.strappend("d", "yz", "$.name") == [3]
    assert documents.toggle("d", "$.on") == [0]
    assert documents.objlen("d", ".") == 3
    assert documents.objkeys("d", ".") == ["name", "list", "on"]
    assert documents.type("d", ".name") in ("string", ["string"])
    assert documents.merge("d", "$", {"on": None, "more": 1})
    assert documents.set("d", "$.more", 2, nx=True) is None
    assert documents.clear("d", "$.list") == 1
    assert documents.delete("d", "$.more") == 1
    assert documents.get("d", ".") == {"name": "xyz", "list": []}
    assert documents.delete("d") == 1
    assert documents.get("d") is None
    with pytest.raises(redis.ResponseError):
        documents.set("new", "$.a", 1)
    assert client.type("none") == "none"


def test_redis_py_bloom_filter_commands_work(client: redis.Redis):
    filters = client.bf()
    assert filters.create("b", 0.01, 1000)
    assert filters.add("b", "x") == 1
    assert filters.add("b", "x") == 0
    assert filters.madd("b", "x", "y") == [0, 1]
    assert filters.insert("c", ["a", "b"], capacity=100, error=0.001) == [1, 1]
    assert filters.exists("b", "x") == 1
    assert filters.mexists("b", "x", "z") == [1, 0]
    assert filters.card("b") == 2
    info = filters.info("b")
    assert field(info, "insertedNum", "Number of items inserted") == 2
    assert field(info, "capacity", "Capacity") == 1000
    assert filters.create("fixed", 0.01, 10, noScale=True)


def test_redis_py_cuckoo_filter_commands_work(client: redis.Redis):
    filters = client.cf()
    assert filters.create("f", 1000, bucket_size=4)
    assert filters.add("f", "x") == 1
    assert filters.addnx("f", "x") == 0
    assert filters.insert("f", ["y", "z"]) == [1, 1]
    assert filters.insertnx("f", ["y", "w"]) == [0, 1]
    assert filters.exists("f", "x") == 1
    assert filters.count("f", "x") == 1
    assert filters.delete("f", "x") == 1
    assert filters.mexists("f", "x", "y") == [0, 1]
    info = filters.info("f")
    assert field(info, "insertedNum", "Number of items inserted") == 3
    assert field(info, "deletedNum", "Number of items deleted") == 1
    assert field(info, "bucketSize", "Bucket size") == 4


def test_redis_py_scandump_and_loadchunk_copy_a_filter(server: ServerProcess):
    with redis.Redis(port=server.port) as client:
        client.flushall()
        filters = client.bf()
        filters.madd("from", *range(300))
        iterator, chunk = filters.scandump("from", 0)
        while iterator:
            filters.loadchunk("to", iterator, chunk)
            iterator, chunk = filters.scandump("from", iterator)
        assert filters.mexists("to", *range(300)) == [1] * 300


def test_redis_py_time_series_commands_work(client: redis.Redis):
    series = client.ts()
    assert series.create("t", retention_msecs=0, labels={"kind": "x"}, duplicate_policy="last")
    assert series.create("hourly", labels={"kind": "y"})
    assert series.createrule("t", "hourly", "avg", 10)
    assert [series.add("t", time, time / 2) for time in (1, 5, 11)] == [1, 5, 11]
    assert series.madd([("t", 12, 3), ("t", 25, 4.5)]) == [12, 25]
    assert [tuple(sample) for sample in series.range("t", "-", "+", count=2)] == [(1, 0.5), (5, 2.5)]
    assert [tuple(sample) for sample in series.revrange("t", 0, 12, count=1)] == [(12, 3.0)]
    assert [tuple(sample) for sample in series.range("hourly", "-", "+")] == [(0, 1.5), (10, 4.25)]
    assert [tuple(each) for each in series.range("t", 0, 99, aggregation_type="max", bucket_size_msec=100)] == [
        (0, 5.5)
    ]
    assert plain(series.get("t")) == [25, 4.5]
    assert series.incrby("up", 3, timestamp=1) == 1
    assert series.decrby("up", 1, timestamp=2) == 2
    assert list(series.queryindex(["kind=x"])) == ["t"]
    assert plain(series.mget(["kind=x"], with_labels=True)) in (
        [["t", [[["kind", "x"]], 25, 4.5]]],
        [["t", [[["kind", "x"]], [25, 4.5]]]],
    )
    assert plain(series.mrange(20, 30, ["kind=x"], with_labels=True)) in (
        [["t", [[["kind", "x"]], [[25, 4.5]]]]],
        [["t", [[["kind", "x"]], [["aggregators", []]], [[25, 4.5]]]]],
    )
    grouped = series.mrange(
        0, 99, ["kind=(x,y)"], aggregation_type="count", bucket_size_msec=1000, groupby="kind", reduce="sum"
    )
    assert [name for name, _ in plain(grouped)] == ["kind=x", "kind=y"]  # type: ignore[attr-defined]
    info = series.info("t")
    assert field(info, "total_samples", "totalSamples") == 5
    assert field(info, "labels", "labels") == {"kind": "x"}
    assert field(info, "duplicate_policy", "duplicatePolicy") == "last"
    assert series.delete("t", 1, 5) == 2
    assert series.alter("t", retention_msecs=5)
    assert series.deleterule("t", "hourly")


def test_cl_throttle_limits_a_client(client: redis.Redis):
    replies = [client.execute_command("CL.THROTTLE", "user", 1, 1, 60) for _ in range(3)]
    assert [reply[0] for reply in replies] == [0, 0, 1]


def test_commands_of_a_user_module_work_over_a_connection(client: redis.Redis):
    assert client.execute_command("TALLY.LATER", "0.01") == "later"
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(client.execute_command, "TALLY.WAIT", "k", 3)
        while client.info("clients")["blocked_clients"] == 0:
            assert not waiting.done()
        client.execute_command("TALLY.ADD", "k", 3)
        assert waiting.result(10) == 3
    with pytest.raises(redis.ResponseError, match="internal error"):
        client.execute_command("TALLY.BREAK", "exit")
    assert client.ping()


@pytest.mark.external
def test_redis_names_the_module_type_it_cannot_load(server: ServerProcess):
    with redis.Redis(port=server.port) as client:
        client.flushall()
        client.bf().add("b", "x")
        payload = client.dump("b")
        client.save()
    with redis_server() as theirs:
        with redis.Redis(port=theirs.port) as client, pytest.raises(redis.ResponseError, match="Bad data format"):
            client.restore("b", 0, payload)
        theirs.stop()
        shutil.copy(server.folder / "dump.rdb", theirs.folder / "dump.rdb")
        theirs.start_again()
        theirs.process.wait(20)
        assert "no matching module type 'MBbloom--'" in theirs.output


def test_module_values_are_replicated(server: ServerProcess):
    with redis.Redis(port=server.port, decode_responses=True) as primary:
        primary.flushall()
        primary.json().set("before", "$", [1])
        primary.ts().add("t", 1, 2)
        with our_server(*OPTIONS, "--replicaof", f"127.0.0.1 {server.port}") as replica:
            primary.json().set("after", "$", [2])
            primary.bf().add("b", "x")
            primary.cf().add("f", "x")
            primary.execute_command("CL.THROTTLE", "user", 1, 1, 60)
            primary.ts().add("t", "*", 3)
            with redis.Redis(port=replica.port, decode_responses=True) as follower:
                until(lambda: follower.info("replication")["master_link_status"] == "up")
                primary.set("last", 1)
                assert primary.wait(1, 20000) == 1
                assert primary.execute_command("DEBUG", "DIGEST") == follower.execute_command("DEBUG", "DIGEST")
                assert follower.json().get("after") == [2] and follower.json().get("before") == [1]
                with pytest.raises(redis.exceptions.ReadOnlyError):
                    follower.json().set("no", "$", 1)


def test_module_values_are_restored_from_the_append_only_file(server: ServerProcess):
    with redis.Redis(port=server.port, decode_responses=True) as client:
        client.flushall()
        client.json().set("d", "$", {"a": [1]})
        client.bf().add("b", "x")
        client.cf().add("f", "x")
        client.ts().add("t", 1, 2.5, labels={"k": "v"})
        client.cms().initbydim("c", 10, 3)
        client.cms().incrby("c", ["x"], [5])
        client.topk().reserve("k", 2, 8, 3, 1)
        client.topk().add("k", "x", "x", "y")
        client.tdigest().create("q")
        client.tdigest().add("q", [1, 2, 3])
        client.bgrewriteaof()
        client.json().arrappend("d", "$.a", 2)
        client.bf().add("b", "y")
        client.ts().add("t", 2, 3.5)
        client.cms().incrby("c", ["x"], [2])
        client.topk().add("k", "y", "y")
        client.tdigest().add("q", [9])
    assert server.stop() == 0
    server.start_again()
    server.wait_ready()
    with redis.Redis(port=server.port, decode_responses=True) as client:
        assert client.json().get("d") == {"a": [1, 2]}
        assert client.bf().mexists("b", "x", "y", "z") == [1, 1, 0]
        assert client.cf().count("f", "x") == 1
        assert [tuple(sample) for sample in client.ts().range("t", "-", "+")] == [(1, 2.5), (2, 3.5)]
        assert client.cms().query("c", "x") == [7]
        assert client.topk().list("k", withcount=True) == ["y", 3, "x", 2]
        assert client.tdigest().max("q") == 9


def test_module_commands_in_a_cluster_need_keys_of_one_slot():
    options = ["--cluster-enabled", "yes", "--cluster-port", str(free_port())]
    with our_server(*OPTIONS, *options) as node, redis.Redis(port=node.port, protocol=2) as client:
        with pytest.raises(redis.exceptions.ClusterDownError):
            client.execute_command("JSON.SET", "a", "$", "1")
        client.execute_command("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
        until(lambda: b"cluster_state:ok" in client.execute_command("CLUSTER", "INFO"))
        assert client.execute_command("JSON.SET", "a", "$", "1") == b"OK"
        for words in (("JSON.MGET", "a", "b", "$"), ("TS.CREATERULE", "a", "b", "AGGREGATION", "avg", 1)):
            with pytest.raises(redis.exceptions.ResponseError, match="hash to the same slot"):
                client.execute_command(*words)
        assert client.execute_command("JSON.MGET", "{a}1", "{a}2", "$") == [None, None]
