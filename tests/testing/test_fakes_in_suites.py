"""What suites for fakeredis do besides commands: patches, several event loops, options, attributes, its own name."""

import asyncio
import gc
import logging
import socket
import threading
import time
import warnings
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pytest
import redis
import redis.asyncio

import miniredis.testing
from embedded.processes import PYTEST, run_python
from miniredis.testing import FakeAsyncRedis, FakeConnection, FakeRedis, FakeServer, FakeValkey, TcpFakeServer, aioredis

# -- event loops


@pytest.mark.parametrize("options", [{}, {"single_connection_client": True}, {"socket_timeout": 60}])
def test_one_client_serves_several_event_loops(options: dict[str, Any]):
    client = FakeAsyncRedis(**options)
    asyncio.run(client.set("key", "v"))
    assert asyncio.run(client.get("key")) == b"v"
    assert [asyncio.run(client.blpop("queue", timeout=0.01)) for _ in range(2)] == [None, None]
    asyncio.run(client.aclose())


def test_a_subscription_outlives_its_event_loop():
    client = FakeAsyncRedis()
    subscriber = client.pubsub()
    asyncio.run(subscriber.subscribe("news"))
    assert asyncio.run(client.publish("news", "hello")) == 1
    assert [asyncio.run(subscriber.get_message(timeout=60))["data"] for _ in range(2)] == [1, b"hello"]


def test_tasks_take_turns_between_commands():
    client = FakeAsyncRedis()

    async def push(name: str) -> None:
        for _ in range(2):
            await client.rpush("order", name)

    async def work() -> Any:
        await asyncio.gather(push("a"), push("b"))
        await asyncio.gather(*[client.ping() for _ in range(150)])  # more than the default limit of a pool
        return await client.lrange("order", 0, -1)

    assert asyncio.run(work()) == [b"a", b"b", b"a", b"b"]


def test_a_client_that_is_never_closed_causes_no_warning():
    server = FakeServer()
    gc.collect()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        asyncio.run(FakeAsyncRedis(server=server).ping())
        gc.collect()
    assert caught == []
    assert not server.engine.clients.sessions


def test_a_waiting_task_can_be_cancelled_after_its_client_was_closed():
    async def work() -> None:
        server = FakeServer()
        client = FakeAsyncRedis(server=server)
        task = asyncio.create_task(client.blpop("queue"))
        while server.engine.clients.waiting.is_empty():
            await asyncio.sleep(0)
        await asyncio.sleep(0)
        await client.aclose()
        for _ in range(10):
            await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(work())


def test_a_connection_can_be_collected_while_a_command_runs():
    server = FakeServer()
    client = FakeRedis(server=server, single_connection_client=True)
    server.call(lambda: [client.connection.disconnect() for _ in server.engine.clients.sessions.values()])
    assert server.call(lambda: len(server.engine.clients.sessions)) == 0


# -- outages


def test_subscribers_notice_an_outage():
    server = FakeServer()
    blocking, awaited = FakeRedis(server=server).pubsub(), FakeAsyncRedis(server=server).pubsub()
    blocking.subscribe("news")
    asyncio.run(awaited.subscribe("news"))
    server.connected = False
    for get_message in (blocking.get_message, lambda: asyncio.run(awaited.get_message())):
        assert get_message()["type"] == "subscribe"  # it had arrived before
        with pytest.raises(redis.ConnectionError, match="emulating"):
            get_message()


def test_an_outage_ends_a_wait():
    async def work() -> None:
        server = FakeServer()
        asyncio.get_running_loop().call_later(0.01, setattr, server, "connected", False)
        await FakeAsyncRedis(server=server).blpop("queue")

    with pytest.raises(redis.ConnectionError, match="emulating"):
        asyncio.run(work())


# -- patches and options


def test_from_url_can_replace_that_of_redis_py():
    with patch("redis.Redis.from_url", FakeRedis.from_url):
        assert redis.from_url("redis://patched").set("key", "v")
    with patch("redis.asyncio.Redis.from_url", FakeAsyncRedis.from_url):
        assert asyncio.run(redis.asyncio.from_url("redis://patched").get("key")) == b"v"


@pytest.mark.medium
@pytest.mark.parametrize("name", ["threading.Thread", "threading.Thread.start", "threading.Event"])
def test_the_first_server_may_start_while_threads_are_mocked(tmp_path: Path, name: str):
    code = (
        "from miniredis.testing import MiniRedis; from unittest.mock import patch\n"
        f"with patch('{name}') as mock, MiniRedis() as server:\n"
        "    assert server.client().incr('n') == 1 and not mock.called\n"
        "with MiniRedis(appendonly='yes', appendfsync='always', dir='.') as server:\n"
        "    assert server.client().incr('n') == 1"
    )
    run_python("-c", code, folder=tmp_path)


@pytest.mark.medium
def test_the_first_use_may_happen_while_redis_py_is_patched(tmp_path: Path):
    code = (
        "import asyncio, miniredis.testing as fakeredis; from unittest.mock import patch\n"
        "with patch('redis.Redis'), patch('redis.asyncio.Redis'), patch('redis.ConnectionPool'):\n"
        "    assert fakeredis.FakeRedis.from_url('redis://cache').incr('n') == 1\n"
        "    assert asyncio.run(fakeredis.aioredis.FakeRedis().incr('n')) == 1"
    )
    run_python("-c", code, folder=tmp_path)


def test_options_that_redis_py_does_not_know_are_ignored():
    options: dict[str, Any] = {"charset": "utf-8", "client_class": redis.Redis, "connection_class": redis.SSLConnection}
    assert FakeRedis(**options).ping()
    assert asyncio.run(FakeAsyncRedis(**options).ping())


def test_the_classes_of_the_pool_and_its_connections_can_be_chosen():
    class Spy(FakeConnection):
        """A subclass, as tests write them to count calls."""

    options: dict[str, Any] = {"connection_class": Spy, "connection_pool_class": redis.BlockingConnectionPool}
    for client in (
        FakeRedis(max_connections=3, **options),
        FakeRedis.from_url("redis://x?max_connections=3", **options),
    ):
        pool = client.connection_pool
        assert client.ping()
        assert (type(pool), pool.connection_class, pool.max_connections) == (redis.BlockingConnectionPool, Spy, 3)


def test_the_server_knows_the_name_of_the_library():
    assert FakeRedis().client_info()["lib-name"] == "redis-py"
    assert asyncio.run(FakeAsyncRedis().client_info())["lib-ver"] == redis.__version__


def test_info_and_hello_name_the_version_and_type():
    assert FakeRedis(version=6).info()["redis_version"] == "6.0.0"
    assert FakeRedis(version="7.2", protocol=3).execute_command("HELLO")[b"version"] == b"7.2.0"
    assert FakeRedis(version=6).info("clients")["connected_clients"] == 1
    info = FakeValkey(version=(8, 1)).info("server")
    assert (info["server_name"], info["valkey_version"], info["redis_version"]) == ("valkey", "8.1.0", "7.2.4")


def test_clients_of_one_major_version_share_the_server_of_an_address():
    FakeRedis(host="by-version").set("key", "v")
    assert [FakeRedis(host="by-version", version=each).exists("key") for each in (7, (7, 2), 6)] == [1, 1, 0]


@pytest.mark.parametrize("words", ["BGSAVE now", "BGSAVE SCHEDULE now", "BGSAVE CANCEL", "WAIT x 0", "WAIT 0 -1"])
def test_commands_without_a_disk_check_their_arguments(words: str):
    with pytest.raises(redis.ResponseError):
        FakeRedis().execute_command(*words.split())


def test_suites_can_reset_servers_by_the_attributes_of_fakeredis():
    server = FakeServer(config={"maxmemory": "5mb"})
    FakeRedis(server=server).set("key", "v")
    server.dbs.clear()
    assert len(server.dbs[0]) == 0
    FakeRedis(host="forgotten").set("key", "v")
    FakeServer._servers_map.clear()
    assert FakeRedis(host="forgotten").get("key") is None


# -- scans


def test_scans_return_sorted_pages():
    client = FakeRedis(decode_responses=True)
    names = [f"name{number}" for number in range(200, 0, -1)]
    client.mset(dict.fromkeys(names, 1))
    client.hset("hash", mapping=dict.fromkeys(names, 1))
    client.sadd("set", *names)
    client.zadd("scores", dict.fromkeys(names, 1))
    names.sort()
    assert client.scan(0, match="name*", count=2) == (2, names[:2])
    assert client.scan(2, match="name*", count=3) == (5, names[2:5])
    assert list(client.scan_iter(_type="string")) == list(client.sscan_iter("set")) == names
    assert list(client.hscan_iter("hash", no_values=True)) == names
    assert list(client.hscan_iter("hash")) == [(name, "1") for name in names]
    assert list(client.zscan_iter("scores")) == [(name, 1.0) for name in names]
    assert client.sscan("none") == (0, [])


@pytest.mark.medium
def test_a_scan_misses_no_key_while_keys_are_deleted_and_others_scan():
    client = FakeRedis()
    client.mset(dict.fromkeys(range(100), 1))
    for key in client.scan_iter():
        client.delete(key)
        list(client.scan_iter())
    assert client.dbsize() == 0


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("scan", "add", "remove"),
    [
        ("SCAN", "SET {} 1", "DEL {}"),
        ("HSCAN k", "HSET k {} 1", "HDEL k {}"),
        ("SSCAN k", "SADD k {}", "SREM k {}"),
        ("ZSCAN k", "ZADD k 1 {}", "ZREM k {}"),
    ],
)
def test_overlapping_scans_return_once_what_exists_throughout_and_nothing_that_is_gone(scan, add, remove):
    client, random = FakeRedis(decode_responses=True), Random(scan)
    present = {f"n{number}" for number in range(40)}
    for name in present:
        client.execute_command(*add.format(name).split())
    scans: list[tuple[int, set[str], set[str]]] = []  # the cursor, what is still due, and what was returned
    ended = 0
    for _ in range(400):
        is_new = not scans or random.random() < 0.2
        cursor, due, seen = (0, set(present), set()) if is_new else scans.pop(random.randrange(len(scans)))
        cursor, page = client.execute_command(*scan.split(), cursor)
        names = set(dict(page) if scan.startswith("Z") else page)
        assert names <= present - seen
        if cursor:
            scans.append((cursor, due - names, seen | names))
        else:
            assert due <= names
            ended += 1
        name = f"n{random.randrange(80)}"
        client.execute_command(*(remove if name in present else add).format(name).split())
        present ^= {name}
        for _, due, _ in scans:
            due.discard(name)
    assert ended > 50


def test_a_scan_returns_present_values_and_counts_as_one_hit():
    client = FakeRedis(decode_responses=True)
    client.hset("hash", mapping={"a": 1, "b": 1})
    cursor, _ = client.hscan("hash", count=1)
    client.hset("hash", "b", 2)
    assert client.hscan("hash", cursor) == (0, {"b": "2"})
    assert client.info()["keyspace_hits"] == 2


@pytest.mark.parametrize("config", [{}, {"databases": "2"}])
def test_what_a_script_logs_reaches_pythons_logging(caplog, config):
    with caplog.at_level(logging.DEBUG):
        script = "redis.log(redis.LOG_DEBUG, '100%', 2) redis.log(redis.LOG_WARNING, 'late')"
        FakeRedis(server=FakeServer(config=config)).eval(script, 0)
    lines = [each[1:] for each in caplog.record_tuples if each[0] == "fakeredis"]
    assert lines == [(logging.DEBUG, "100% 2"), (logging.WARNING, "late")]


# -- the server on a port


def test_the_tcp_server_has_the_attributes_of_fakeredis():
    with TcpFakeServer(("localhost", 0), server_version=(6, 2)) as server:
        assert (server.socket.getsockname(), server.socket.fileno()) == (server.server_address, server.fileno())
        with redis.Redis(*server.server_address, retry=None) as client:
            client.set("key", "v", ex=600)
            assert client.info()["redis_version"] == "6.2.0"
            assert FakeRedis(server=server.fake_server).get("key") == b"v"
            server.fake_server.connected = False
            with pytest.raises(redis.ConnectionError):
                client.ping()
            server.fake_server.connected = True
            with patch("time.time", return_value=time.time() + 601):
                assert client.get("key") is None


def test_the_port_of_a_tcp_server_is_free_after_it_was_shut_down_and_dropped():
    server = TcpFakeServer(("127.0.0.1", 0))
    address = server.server_address
    with pytest.raises(OSError, match="in use"):
        TcpFakeServer(address)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    server.shutdown()
    thread.join()
    del server
    with TcpFakeServer(address), socket.create_connection(address):
        pass


# -- names


def test_the_package_has_the_names_of_fakeredis():
    assert (aioredis.FakeRedis, aioredis.FakeServer) == (FakeAsyncRedis, FakeServer)
    assert issubclass(aioredis.FakeConnection, redis.asyncio.Connection)
    assert miniredis.testing.__version__ == miniredis.testing.FAKEREDIS_VERSION
    assert "FakeRedis" in dir(miniredis.testing)


def test_all_lists_no_class_whose_library_is_missing(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setitem(miniredis.testing.LIBRARIES, "fakes.fake_valkey", "not_installed")
    assert [name for name in miniredis.testing.__all__ if "Valkey" in name] == []


CONFTEST = """
import fakeredis.aioredis
from fakeredis.aioredis import FakeRedis
"""
SUITE = """
from pkgutil import resolve_name
import fakeredis, miniredis.testing

def test_names():
    assert fakeredis.aioredis.FakeRedis is miniredis.testing.FakeAsyncRedis
    assert resolve_name("fakeredis.FakeConnection") is miniredis.testing.FakeConnection
"""


@pytest.mark.medium
def test_a_setting_of_pytest_lets_the_name_fakeredis_mean_this_package(tmp_path: Path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nreplace_fakeredis = true\n")
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_names.py").write_text(SUITE)
    run_python(*PYTEST, folder=tmp_path)
