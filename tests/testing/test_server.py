"""The class MiniRedis: modes, starts, clients, recorded calls, random numbers."""

import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest
import redis

import miniredis.testing
from miniredis.app.service import ListenFailed
from miniredis.config.reader import ConfigError
from miniredis.testing import MiniRedis
from miniredis.testing.background import Background, background, new_reactor
from miniredis.testing.memory import MemoryServer
from miniredis.testing.server import running_mode
from work import counting_lines, executed_lines

type Start = Callable[..., MiniRedis]


def test_without_a_reactor_the_server_runs_in_a_thread():
    assert running_mode() == "thread"
    with MiniRedis() as server:
        assert server.mode == "thread"
        assert server.url == f"redis://127.0.0.1:{server.port}/0"
        assert redis.Redis.from_url(server.url).ping()


def test_an_unknown_mode_is_refused():
    with pytest.raises(ValueError, match="memory"):
        MiniRedis("cloud")


def test_a_server_in_memory_has_no_address():
    with MiniRedis("memory") as server:
        assert server.port == 0
        with pytest.raises(RuntimeError, match="client"):
            _ = server.url


def test_a_server_can_be_restarted_without_its_data(server: MiniRedis):
    server.db[0]["key"] = "v"
    assert server.start() is server
    server.stop()
    server.stop()
    with pytest.raises(RuntimeError, match="not been started"):
        server.fast_forward(1)
    server.start()
    assert "key" not in server.db[0]


def test_an_invalid_directive_is_refused():
    with pytest.raises(ConfigError):
        MiniRedis("memory", no_such="1").start()
    with pytest.raises(ConfigError):
        MiniRedis("thread", rename_command=["nosuch", "other"]).start()


def test_keyword_arguments_set_directives(start: Start):
    client = start(maxmemory="1mb", hz=50, appendonly=False, save=b"").client()
    assert client.config_get("maxmemory", "hz") == {"maxmemory": "1048576", "hz": "50"}


def test_the_same_seed_gives_the_same_random_results():
    chosen = []
    for _ in range(2):
        with MiniRedis("memory", seed=11) as server:
            client = server.client()
            client.sadd("set", *range(100))
            chosen.append([client.spop("set") for _ in range(10)])
    assert chosen[0] == chosen[1]


def test_clients_and_pools_work(server: MiniRedis):
    pool = server.connection_pool(max_connections=3)
    assert redis.Redis(connection_pool=pool).ping()
    with server.client(protocol=3).pipeline() as pipe:
        pipe.set("a", 1).incr("a").get("a")
        assert pipe.execute() == [True, 2, b"2"]


def test_a_subscriber_receives_messages(server: MiniRedis):
    client = server.client()
    subscriber = client.pubsub()
    subscriber.subscribe("news")
    assert subscriber.get_message(timeout=5)["type"] == "subscribe"
    client.publish("news", "hello")
    assert subscriber.get_message(timeout=5)["data"] == b"hello"
    assert subscriber.get_message(timeout=0) is None
    subscriber.close()


def test_disconnect_clients_closes_all_connections(server: MiniRedis):
    client = server.client()
    first = client.client_id()
    subscriber = client.pubsub()
    subscriber.subscribe("news")
    server.disconnect_clients()
    assert server.command("CLIENT", "LIST") == b""
    assert client.client_id() > first
    subscriber.close()


def test_a_connection_in_memory_has_the_methods_of_a_socket():
    with MiniRedis("memory") as server:
        connection = server.connection_pool().get_connection()
        assert "memory" in repr(connection)
        assert connection._sock.getpeername() == connection._sock.getsockname()
        assert connection._sock.gettimeout() is None


def test_calls_of_clients_are_recorded(server: MiniRedis):
    client = server.client(client_name="me", db=2)
    client.set("key", "v")
    client.config_get("hz")
    server.db[0]["other"] = "not recorded"
    with pytest.raises(redis.ResponseError):
        client.execute_command("GET")
    (call,) = server.calls.of("set")
    assert (call.name, call.args, call.db, call.client_name) == ("SET", (b"key", b"v"), 2, b"me")
    assert [call.args for call in server.calls.of("CONFIG GET")] == [(b"hz",)]
    assert server.calls.names()[-2:] == ["SET", "CONFIG GET"]
    assert len(list(server.calls)) == len(server.calls)
    server.calls.clear()
    assert len(server.calls) == 0


def test_the_temporary_folder_is_deleted_with_the_server(start: Start):
    server = start(appendonly="yes")
    server.client().set("key", "v")
    folder = server.command("CONFIG", "GET", "dir")[b"dir"]
    assert os.listdir(folder) == [b"appendonlydir"]
    server.stop()
    assert not os.path.exists(folder)


def test_a_given_folder_is_kept(tmp_path: Any):
    for _ in range(2):
        with MiniRedis("thread", dir=tmp_path, appendonly="yes") as server:
            client = server.client()
            count = client.incr("starts")
    assert count == 2


def test_a_given_port_in_use_is_an_error(start: Start):
    port = start().port
    with pytest.raises(Exception, match="Failed listening"):
        start(port=port)


@pytest.mark.interpreted
def test_starting_a_server_is_little_more_work_than_creating_its_engine(monkeypatch: pytest.MonkeyPatch):
    """Many tests start a server, so a start must not sleep, start a process or import a module again."""
    MiniRedis("thread").start().stop()
    modules = set(sys.modules)
    for name in ("time.sleep", "os.fork", "subprocess.Popen"):
        monkeypatch.delattr(name)
    with counting_lines(background().call) as in_background:
        in_caller = executed_lines(lambda: MiniRedis("thread").start().stop())
    assert in_caller + in_background.lines <= 4 * executed_lines(MemoryServer)
    assert set(sys.modules) <= modules


def test_the_background_thread_is_shared_and_refuses_to_wait_for_itself():
    assert background() is background()
    with pytest.raises(RuntimeError, match="wait forever"):
        background().call(lambda: background().call(lambda: None))
    with pytest.raises(TimeoutError):
        background().call(lambda: time.sleep(0.2), timeout_s=0.01)
    with pytest.raises(ZeroDivisionError):
        background().call(lambda: 1 // 0)


def test_a_forked_child_gets_its_own_background_thread(monkeypatch: pytest.MonkeyPatch):
    before = background()
    monkeypatch.setattr(before, "process_id", -1)
    monkeypatch.setattr("miniredis.testing.background._background", before)
    after = background()
    assert isinstance(after, Background) and after is not before
    assert after.call(threading.current_thread) is after.thread
    after.reactor.callFromThread(after.reactor.stop)
    after.thread.join(10)


@pytest.mark.parametrize(("missing", "used"), [("epoll kq", "PollReactor"), ("epoll kq poll", "SelectorReactor")])
def test_the_best_reactor_that_can_be_imported_is_used(monkeypatch: pytest.MonkeyPatch, missing: str, used: str):
    for name in missing.split():
        monkeypatch.setitem(sys.modules, f"twisted.internet.{name}reactor", None)  # its import then fails
    reactor = new_reactor()
    assert type(reactor).__name__ == used
    for waker in reactor.removeAll():
        waker.connectionLost(None)


def test_the_port_of_a_cluster_node_leaves_room_for_its_bus_port(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("miniredis.testing.stages.HIGHEST_NODE_PORT", 40_000)
    with MiniRedis("thread", cluster_enabled=True) as server:
        assert server.port <= 40_000
        assert server.client().cluster("info")["cluster_known_nodes"] == "1"


def test_miniredis_testing_exports_only_the_documented_names():
    assert miniredis.testing.__all__ == [*miniredis.testing.PLACES, "replace_fakeredis"]
    with pytest.raises(AttributeError):
        _ = miniredis.testing.nothing


def test_a_directive_given_with_its_default_value_is_obeyed(monkeypatch: pytest.MonkeyPatch, tmp_path: Any):
    monkeypatch.chdir(tmp_path)
    with MiniRedis("thread", dir=".") as server:
        assert server.command("CONFIG", "GET", "dir") == {b"dir": b"."}
    try:
        with MiniRedis("thread", port=6379) as server:
            assert server.port == 6379
    except ListenFailed as problem:  # another server on this machine uses the port
        assert "6379" in str(problem)


@pytest.mark.parametrize("mode", ["memory", "thread"])
def test_starts_at_sets_the_clock_and_its_default_is_now(mode: str):
    with MiniRedis(mode) as server:
        client = server.client()
        client.set("key", 1, exat=int(time.time()) + 600)
        assert 500 < client.ttl("key") <= 601
    with MiniRedis(mode, starts_at=2_000_000_000) as server:
        assert abs(server.client().time()[0] - 2_000_000_000) < 100


@pytest.mark.parametrize("mode", ["memory", "thread"])
def test_clients_of_a_test_server_send_its_password(mode: str):
    with MiniRedis(mode, requirepass="p:w/@ d") as server:
        assert server.client().ping()
        assert redis.Redis(connection_pool=server.connection_pool()).ping()
        if mode == "thread":
            assert redis.Redis.from_url(server.url).ping()


def test_a_misspelt_directive_is_named():
    with pytest.raises(ConfigError, match="maxmemry"):
        MiniRedis("memory", maxmemry="5mb").start()
    with pytest.raises(ConfigError, match="maxmemory-policy nosuch"):
        MiniRedis("memory", maxmemory_policy="nosuch").start()
