"""FakeRedis and related classes: the documented behaviour of fakeredis, with the classes of redis-py and valkey-py."""

import os
import signal
import subprocess
import sys
import threading
import time
from typing import Any
from unittest.mock import patch

import pytest
import redis
import valkey
from redis.backoff import NoBackoff
from redis.retry import Retry

import miniredis.testing
from miniredis.testing import (
    FakeConnection,
    FakeRedis,
    FakeSentinel,
    FakeServer,
    FakeStrictRedis,
    FakeValkey,
    MiniRedis,
    TcpFakeServer,
)


@pytest.fixture
def client() -> Any:
    return FakeRedis(decode_responses=True)


def test_every_class_of_fakeredis_exists():
    for name in miniredis.testing.PLACES:
        assert getattr(miniredis.testing, name).__name__.lstrip("_")
    assert issubclass(FakeRedis, redis.Redis)
    assert issubclass(FakeValkey, valkey.Valkey)


def test_each_client_has_its_own_server_unless_one_is_given():
    assert FakeRedis().set("key", "mine")
    assert FakeRedis().get("key") is None
    server = FakeServer()
    FakeStrictRedis(server=server).set("key", "ours")
    assert FakeRedis(server=server).get("key") == b"ours"


def test_clients_with_the_same_address_share_a_server():
    FakeRedis.from_url("redis://:secret@shared-by-url:7000/2").set("key", "v")
    assert FakeRedis(host="shared-by-url", port=7000, db=2).get("key") == b"v"
    assert FakeRedis(host="shared-by-url", port=7000).get("key") is None
    assert FakeRedis(host="shared-by-url", port=7001, db=2).get("key") is None
    pool = redis.ConnectionPool(connection_class=FakeConnection, host="shared-by-url", port=7000, db=2)
    assert redis.Redis(connection_pool=pool).get("key") == b"v"


def test_connected_false_raises_connection_errors():
    server = FakeServer()
    client = FakeRedis(server=server)
    client.set("key", "v")
    server.connected = False
    for each in (client, FakeRedis(server=server)):
        with pytest.raises(redis.ConnectionError, match="emulating a connection error"):
            each.get("key")
    server.connected = True
    assert client.get("key") == b"v"
    with pytest.raises(redis.ConnectionError):
        FakeRedis(connected=False).ping()


def test_version_limits_the_available_commands():
    assert FakeRedis(version=(7,)).object("encoding", "none") is None
    FakeRedis(version=7).expiretime("key")
    with pytest.raises(redis.ResponseError, match="unknown command"):
        FakeRedis(version="6.2").expiretime("key")
    assert FakeServer(version="6.2").version == (6, 2)
    with pytest.raises(ValueError, match="valkey"):
        FakeServer(server_type="memcached")


def test_fakeredis_can_replace_the_class_of_redis_py():
    def code_under_test() -> Any:
        connection = redis.Redis(host="production.example", port=6379, password="secret", ssl=True)
        connection.set("key", "v")
        return connection.get("key")

    with patch("redis.Redis", FakeRedis):
        assert code_under_test() == b"v"


def test_a_server_with_requirepass_needs_a_password():
    server = FakeServer(config={b"requirepass": b"secret"})
    with pytest.raises(redis.AuthenticationError):
        FakeRedis(server=server).ping()
    assert FakeRedis(server=server, password="secret").ping()


def test_transactions_scripts_streams_and_documents_work(client: Any):
    with client.pipeline() as pipe:
        pipe.watch("n")
        client.set("n", 1)
        pipe.multi()
        pipe.incr("n")
        with pytest.raises(redis.WatchError):
            pipe.execute()
    assert client.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")(keys=["n"], args=[5]) == 6
    entry = client.xadd("stream", {"a": "1"})
    client.xgroup_create("stream", "group", id="0")
    assert client.xreadgroup("group", "me", {"stream": ">"}) == [["stream", [(entry, {"a": "1"})]]]
    client.json().set("doc", "$", {"a": [1, 2]})
    assert client.json().get("doc", "$.a[1]") == [2]
    assert client.bf().add("filter", "x") == 1
    with client.lock("lock", timeout=5):
        assert client.exists("lock")


def test_blocking_commands_wait_for_other_threads(client: Any):
    got: list[Any] = []
    waiting = threading.Thread(target=lambda: got.append(client.blpop("queue", timeout=60)))
    waiting.start()
    server = client.connection_pool.connection_kwargs["server"]
    while not server.call(lambda: server.engine.clients.waiting.waiters):
        time.sleep(0.001)
    client.rpush("queue", "job")
    waiting.join(30)
    assert got in ([("queue", "job")], [["queue", "job"]])


def test_pubsub_run_in_thread_receives_messages(client: Any):
    got: list[Any] = []
    is_there = threading.Event()

    def take(message: dict[str, Any]) -> None:
        got.append(message["data"])
        is_there.set()

    subscriber = client.pubsub()
    subscriber.subscribe(news=take)
    thread = subscriber.run_in_thread(sleep_time=0.01)
    client.publish("news", "hello")
    assert is_there.wait(30)
    thread.stop()
    thread.join(30)
    assert got == ["hello"]


@pytest.mark.parametrize("directives", [{}, {"maxmemory": "5mb"}])
def test_save_bgsave_and_wait_succeed(directives: dict[str, str]):
    client = FakeRedis(server=FakeServer(**directives))  # type: ignore[arg-type]
    assert client.bgsave()
    assert client.save()
    assert client.lastsave()
    assert client.wait(0, 10) == 0


def test_expired_keys_publish_events(client: Any):
    client.config_set("notify-keyspace-events", "Ex")
    subscriber = client.pubsub(ignore_subscribe_messages=True)
    subscriber.psubscribe("__keyevent@0__:expired")
    client.set("key", "v", ex=5)
    messages = [subscriber.get_message(timeout=10) for _ in range(2)]
    assert [message["data"] for message in messages if message] == ["key"]


def test_a_fake_server_supports_time_data_and_faults():
    server = FakeServer()
    client = FakeRedis(server=server, retry=Retry(NoBackoff(), 0))
    client.set("key", "v", ex=60)
    server.fast_forward(61)
    assert "key" not in server.db[0]
    server.faults.error("LOADING not yet", "GET")
    with pytest.raises(redis.BusyLoadingError):
        client.get("key")
    assert server.calls.names()[-1] == "SET"


def test_a_miniredis_in_memory_can_serve_fake_clients():
    with MiniRedis("memory") as server:
        FakeRedis(server=server).set("key", "v")
        assert server.db[0]["key"] == b"v"
    with MiniRedis("thread") as server, pytest.raises(TypeError, match="host and port"):
        FakeRedis(server=server).ping()
    with pytest.raises(TypeError, match="FakeServer"):
        FakeRedis(server="localhost").ping()  # type: ignore[arg-type]


def test_single_connection_client_keeps_its_connection():
    client = FakeRedis(single_connection_client=True)
    assert client.client_id() == client.client_id()
    assert FakeRedis.from_url("redis://single", single_connection_client=True).connection is not None


def test_the_valkey_client_raises_errors_of_valkey_py():
    client = FakeValkey()
    client.set("key", "v")
    assert client.get("key") == b"v"
    with pytest.raises(valkey.ResponseError):
        client.lpush("key", 1)
    assert FakeValkey.from_url("valkey://valkey-host").ping()


def test_a_fake_sentinel_returns_clients_of_its_primary():
    sentinel = FakeSentinel([("localhost", 26379)], socket_timeout=0.1)
    primary = sentinel.master_for("service")
    primary.set("key", "v")
    assert sentinel.slave_for("service").get("key") == b"v"
    assert FakeRedis(host=sentinel.discover_master("service")[0]).get("key") == b"v"
    sentinel.server("service").connected = False
    with pytest.raises(redis.ConnectionError):
        primary.get("key")
    with pytest.raises(redis.sentinel.MasterNotFoundError):
        sentinel.discover_master("service")
    sentinel.server("service").connected = True


def test_tcp_fake_server_listens_on_a_port():
    with TcpFakeServer(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=server.serve_forever, daemon=True)
        thread.start()
        client = redis.Redis(*server.server_address)
        assert client.set("key", "v")
        client.close()
        server.shutdown()
        thread.join(30)
        assert not thread.is_alive()


@pytest.mark.medium
def test_fake_clients_start_no_thread_and_import_no_reactor():
    code = (
        "import sys, threading; from miniredis.testing import FakeRedis; client = FakeRedis(); client.set('a', 1)\n"
        "assert threading.active_count() == 1\n"
        "unwanted = ('twisted.internet.base', 'twisted.web', 'lupa', 'miniredis.app.service')\n"
        "assert not [name for name in unwanted if name in sys.modules]"
    )
    subprocess.run([sys.executable, "-c", code], check=True)


def test_the_reply_of_an_interrupted_command_does_not_answer_the_next_one(monkeypatch) -> None:
    def interrupted(self, words):
        self.session.out.append(b"$3\r\nold\r\n")  # the command has run, and its turn has not ended
        raise KeyboardInterrupt

    client = FakeRedis()
    client.ping()
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr("miniredis.testing.memory.MemoryClient.run_in_turn", interrupted)
        client.echo("old")
    assert client.echo("new") == b"new"


@pytest.mark.filterwarnings("ignore:.*multi-threaded.*fork:DeprecationWarning")
def test_a_fork_waits_for_the_command_of_another_thread():
    server = FakeServer()
    client, has_begun, forks = FakeRedis(server=server), threading.Event(), threading.Event()

    def work():
        with server.stage.lock:
            has_begun.set()
            forks.wait()
            client.set("finished", 1)

    (thread := threading.Thread(target=work)).start()
    has_begun.wait()
    forks.set()
    if (child := os.fork()) == 0:
        signal.alarm(20)
        os._exit(FakeRedis(server=server).get("finished") != b"1")
    thread.join()
    assert (os.waitpid(child, 0)[1], client.get("finished")) == (0, b"1")
