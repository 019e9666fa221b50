"""Waits and expiry in a FakeServer: a skipped wait must not change what a test sees."""

import asyncio
import threading
import time
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

import pytest
import redis
import tqdm

from miniredis.testing import FakeAsyncRedis, FakeRedis, FakeServer, MiniRedis
from miniredis.testing.fakes.fake_stage import FakeStage

pytestmark = pytest.mark.usefixtures("no_other_threads")


@pytest.fixture
def pauses() -> Iterator[Any]:
    """Counts how often a blocking client really waits."""
    with patch.object(FakeStage, "_pause", autospec=True, side_effect=FakeStage._pause) as pause:
        yield pause


def later(seconds: float) -> Any:
    """Freeze the program's clock at a later time."""
    return patch("time.time", return_value=time.time() + seconds)


@pytest.fixture
def client():
    return FakeRedis()


def test_a_lone_wait_takes_no_time_and_leaves_the_clock_alone(pauses, client):
    assert client.blpop("queue", timeout=3600) is None
    client.set("key", "v", exat=int(time.time()) + 600)
    assert client.get("key") == b"v"
    assert abs(client.time()[0] - time.time()) < 600
    assert pauses.call_count == 0


def test_the_thread_that_a_progress_bar_leaves_does_not_make_waits_real(pauses: Any):
    pauses.side_effect = AssertionError("the client waits")
    monitor = tqdm.TMonitor(tqdm.tqdm, 3600)
    monitor.name = "tqdm_monitor"  # old versions of tqdm give it no name
    try:
        assert FakeRedis().blpop("queue", timeout=3600) is None
    finally:
        monitor.exit()


def test_polling_does_not_expire_keys(pauses, client):
    client.set("key", "v", ex=600)
    subscriber = client.pubsub()
    subscriber.subscribe("news")
    for _ in range(400):
        subscriber.get_message(timeout=2)
    assert client.get("key") == b"v"
    assert pauses.call_count == 0


def test_keys_and_fields_expire_during_a_skipped_wait(client):
    client.set("short", "v", ex=600)
    client.set("long", "v", ex=7200)
    client.hset("hash", mapping={"short": 1, "long": 2})
    client.hexpire("hash", 600, "short")
    assert client.blpop("queue", timeout=3600) is None
    assert (client.exists("short"), client.exists("long"), client.hkeys("hash")) == (0, 1, [b"long"])


def test_a_skipped_wait_ends_with_the_first_expiry_event(client):
    client.config_set("notify-keyspace-events", "Ex")
    subscriber = client.pubsub()
    subscriber.subscribe("__keyevent@0__:expired")
    subscriber.get_message()
    client.set("second", "v", ex=1200)
    client.set("first", "v", ex=600)
    assert subscriber.get_message(timeout=3600)["data"] == b"first"
    assert client.exists("second")


def test_nothing_expires_during_a_wait_while_the_clock_is_frozen(client):
    with later(0):
        client.set("key", "v", ex=60)
        assert client.blpop("queue", timeout=3600) is None
        assert client.get("key") == b"v"


def test_short_waits_add_up_for_a_key_that_is_about_to_expire(client):
    client.set("key", "v", px=50)
    for _ in range(3):
        client.blpop("queue", timeout=0.02)
    assert client.get("key") is None


def test_pending_entries_grow_idle_during_a_short_wait(client):
    client.xadd("stream", {"a": 1})
    client.xgroup_create("stream", "group", 0)
    client.xreadgroup("group", "one", {"stream": ">"})
    client.xreadgroup("group", "one", {"stream": ">"}, block=60)
    assert len(client.xautoclaim("stream", "group", "other", 50)[1]) == 1


def test_skipping_can_be_turned_off(pauses: Any, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(FakeServer, "skips_waits", False)
    assert FakeRedis().blpop("queue", timeout=0.2) is None
    assert pauses.call_count > 0


def test_a_wait_that_nothing_can_end_fails():
    with pytest.raises(redis.TimeoutError):
        FakeRedis().blpop("queue")


def test_a_near_alarm_ends_a_wait():
    def interrupt(*_: object) -> None:
        raise KeyError

    client = FakeRedis()
    client.ping()
    near_alarm = patch("signal.getitimer", return_value=(1.0, 0.0))
    with near_alarm, patch.object(FakeStage, "_pause", interrupt), pytest.raises(KeyError):
        client.blpop("queue")


def test_a_thread_that_waits_itself_may_still_send_something():
    server = FakeServer()
    client = FakeRedis(server=server)
    thread = threading.Thread(target=lambda: (client.blpop("other", timeout=0.1), client.rpush("queue", "job")))
    thread.start()
    while thread.is_alive() and server.call(server.engine.clients.waiting.is_empty):
        time.sleep(0.001)
    assert client.blpop("queue", timeout=60)[1] == b"job"
    thread.join()


def test_only_a_timeout_that_the_test_sets_ends_a_blocking_command():
    assert FakeRedis().blpop("queue", timeout=600) is None
    assert FakeRedis(socket_timeout=700).blpop("queue", timeout=600) is None
    for seconds in (1, 5):  # redis-py's default is 5
        with pytest.raises(redis.TimeoutError):
            FakeRedis(socket_timeout=seconds).blpop("queue", timeout=600)
    with pytest.raises(redis.TimeoutError):
        asyncio.run(FakeAsyncRedis(socket_timeout=0.05).blpop("queue", timeout=600))


def test_a_listener_outlasts_the_timeout_of_the_socket():
    client = FakeRedis(socket_timeout=0.01)
    subscription = client.pubsub(ignore_subscribe_messages=True)
    subscription.subscribe("orders")
    sender = threading.Timer(0.1, client.publish, ["orders", "paid"])
    sender.start()
    try:
        if redis.VERSION >= (8,):
            assert next(subscription.listen())["data"] == b"paid"
        else:  # as on a socket
            with pytest.raises(redis.TimeoutError):
                next(subscription.listen())
    finally:
        sender.join()


def test_a_delayed_reply_still_causes_a_timeout():
    server = FakeServer()
    server.faults.delay(600, "BLPOP")
    with pytest.raises(redis.TimeoutError):
        FakeRedis(server=server, socket_timeout=1).blpop("queue", timeout=1)


def test_expired_keys_and_fields_vanish_although_nobody_reads_them(client):
    client.config_set("notify-keyspace-events", "Ex")
    subscriber = client.pubsub()
    subscriber.subscribe("__keyevent@0__:expired")
    subscriber.get_message()
    for number in range(300):
        client.set(number, "v", ex=600 if number == 77 else 7200)
    client.hset("hash", "field", 1)
    client.hexpire("hash", 600, "field")
    with later(601):
        assert subscriber.get_message()["data"] == b"77"
        assert (client.dbsize(), client.exists("hash")) == (299, 0)


def test_fast_forward_in_memory_deletes_every_expired_key():
    with MiniRedis("memory") as server:
        client = server.client()
        for number in range(300):
            client.set(number, "v", ex=60 if number % 10 == 0 else 7200)
        server.fast_forward(61)
        assert client.dbsize() == 270


def test_lastsave_tells_the_time_of_the_last_save(client):
    client.ping()
    for seconds, save in ((1000, client.save), (2000, client.bgsave)):
        with later(seconds):
            save()
            assert client.lastsave().timestamp() == client.info()["rdb_last_save_time"] == int(time.time())


# -- asyncio


def test_a_timer_of_the_loop_can_end_a_wait():
    async def work() -> Any:
        server = FakeServer()
        asyncio.get_running_loop().call_later(0.02, FakeRedis(server=server).rpush, "queue", "job")
        return await FakeAsyncRedis(server=server).blpop("queue", timeout=60)

    assert asyncio.run(work())[1] == b"job"


def test_asyncio_timeout_ends_a_wait():
    async def work() -> None:
        async with asyncio.timeout(0.02):
            await FakeAsyncRedis().blpop("queue", timeout=60)

    with pytest.raises(TimeoutError):
        asyncio.run(work())


def test_a_task_in_the_background_goes_on_waiting():
    client = FakeAsyncRedis()
    with asyncio.Runner() as runner:
        runner.run(client.set("key", "v", ex=600))
        loop = runner.get_loop()
        task = loop.create_task(client.xread({"stream": "$"}, block=3_600_000))
        for _ in range(20):  # it is the only task
            loop.call_soon(loop.stop)
            loop.run_forever()
        assert runner.run(client.get("key")) == b"v"
        assert not task.done()


def test_an_asyncio_subscriber_gets_expiry_events():
    async def work() -> Any:
        client = FakeAsyncRedis()
        await client.config_set("notify-keyspace-events", "Ex")
        subscriber = client.pubsub()
        await subscriber.subscribe("__keyevent@0__:expired")
        await subscriber.get_message(timeout=60)
        await client.set("key", "v", px=20)
        return await subscriber.get_message(timeout=60)

    assert asyncio.run(work())["data"] == b"key"


def test_a_miniredis_in_memory_keeps_its_virtual_time():
    with MiniRedis("memory") as server:
        before = server.time()
        assert server.client().blpop("queue", timeout=600) is None
        assert server.time() - before == 600
        assert asyncio.run(server.async_client().blpop("queue", timeout=600)) is None
        assert server.time() - before == pytest.approx(1200)
