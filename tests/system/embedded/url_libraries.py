"""Unmodified libraries on `db.tcp_url`: `url_libraries.py NAME...` calls these functions, of which each uses one."""

import asyncio
import inspect
import operator
import sys
from typing import Annotated, TypedDict

import miniredis

db = miniredis.open("data/app")
URL = db.tcp_url  # before any library is imported


def add(a, b):
    return a + b


def redis_py():
    import redis

    for protocol in (2, 3):
        assert redis.from_url(URL, protocol=protocol).set("key", 1)


async def redis_py_async():
    import redis.asyncio

    async with redis.asyncio.from_url(URL) as client:
        assert await client.set("key", 1)


def pydantic():
    import redis
    from pydantic import RedisDsn, TypeAdapter

    assert redis.from_url(str(TypeAdapter(RedisDsn).validate_python(URL))).set("key", 1)


# -- caches and limits


def django():
    _use_cache_of_django("django.core.cache.backends.redis.RedisCache")


def django_redis():
    _use_cache_of_django("django_redis.cache.RedisCache")


def _use_cache_of_django(backend):
    from django.conf import settings
    from django.core.cache import cache

    settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": URL + "?db=1"}})
    cache.set("key", {"a": 1})
    assert cache.get("key") == {"a": 1} and db.client(db=1).dbsize() == 1


def dogpile():
    from dogpile.cache import make_region

    region = make_region().configure("dogpile.cache.redis", arguments={"url": URL})
    assert [region.get_or_create("key", lambda each=each: each) for each in (1, 2)] == [1, 1]


async def cashews():
    from cashews import Cache

    cache = Cache()
    cache.setup(URL, suppress=False, socket_timeout=None)
    await cache.set("key", [1])
    assert await cache.get("key") == [1]
    await cache.close()


async def aiocache():
    from aiocache import Cache

    async with Cache.from_url(URL) as cache:
        await cache.set("key", [1])
        assert await cache.get("key") == [1]


def limits():
    from limits import parse, storage, strategies

    limiter = strategies.MovingWindowRateLimiter(storage.storage_from_string(URL))
    assert [limiter.hit(parse("1/hour"), "ann") for _ in range(2)] == [True, False]


async def limits_async():
    from limits import parse, storage
    from limits.aio import strategies

    limiter = strategies.MovingWindowRateLimiter(storage.storage_from_string(f"async+{URL}", implementation="redispy"))
    assert [await limiter.hit(parse("1/hour"), "ann") for _ in range(2)] == [True, False]


def walrus():
    from walrus import Database

    Database.from_url(URL).Hash("user").update(name="Ann")


# -- queues and messages


def celery():
    from celery import Celery
    from celery.contrib.testing.worker import start_worker

    app = Celery(broker=URL, backend=URL)
    task = app.task(add)
    with start_worker(app, perform_ping_check=False, shutdown_timeout=60):
        assert task.delay(2, 3).get(timeout=60) == 5


def kombu():
    from kombu import Connection

    with Connection(URL) as connection, connection.SimpleQueue("orders") as queue:
        queue.put({"id": 7})
        assert queue.get(timeout=60).payload == {"id": 7}


def rq():
    from redis import Redis
    from rq import Queue, SimpleWorker

    queue = Queue(connection=Redis.from_url(URL))
    job = queue.enqueue("math.factorial", 5)
    SimpleWorker([queue], connection=queue.connection).work(burst=True, logging_level="ERROR")
    assert job.return_value() == 120


def huey():
    from huey import RedisHuey

    queue = RedisHuey(url=URL)
    result = queue.task()(add)(2, 3)
    queue.execute(queue.dequeue())
    assert result.get(preserve=True) == 5


def dramatiq():
    from dramatiq import Worker, actor
    from dramatiq.brokers.redis import RedisBroker

    broker, seen = RedisBroker(url=URL), []
    actor(lambda word: seen.append(word), actor_name="note", broker=broker).send("hello")
    worker = Worker(broker, worker_timeout=100, worker_threads=1)
    worker.start()
    broker.join("default", timeout=60_000)
    worker.stop()
    assert seen == ["hello"]


async def add_in_job(context, a, b):
    return a + b


async def arq():
    from arq import Worker, create_pool
    from arq.connections import RedisSettings

    pool = await create_pool(RedisSettings.from_dsn(URL))
    job = await pool.enqueue_job("add_in_job", 2, 3)
    await Worker([add_in_job], redis_pool=pool, burst=True, poll_delay=0.01).main()
    assert await job.result(timeout=60) == 5
    await pool.aclose()


async def saq():
    from saq import Queue, Worker

    queue = Queue.from_url(URL)
    job = await queue.enqueue("add_in_job", a=2, b=3)
    await Worker(queue, [add_in_job]).process()
    await job.refresh()
    assert job.result == 5
    await queue.disconnect()


async def docket():
    from docket import Docket, Worker

    async def note(word):
        db.client().set("noted", word)

    async with Docket(url=URL) as tasks, Worker(tasks) as worker:
        await tasks.add(note)("hello")
        await worker.run_until_finished()
    assert db.client().get("noted") == b"hello"


async def channels():
    from channels_redis.core import RedisChannelLayer

    layer = RedisChannelLayer(hosts=[URL])
    channel = await layer.new_channel()
    await layer.group_add("room", channel)
    await layer.group_send("room", {"type": "hello"})
    assert await layer.receive(channel) == {"type": "hello"}
    await layer.close_pools()


# -- search and agents

VECTOR = {"dims": 2, "distance_metric": "l2", "algorithm": "flat"}
SCHEMA = {
    "index": {"name": "films", "prefix": "film", "storage_type": "json"},
    "fields": [{"name": "title", "type": "text"}, {"name": "vector", "type": "vector", "attrs": VECTOR}],
}
FILMS = [{"title": "Alien", "vector": [1, 0]}, {"title": "Heat", "vector": [0, 1]}]


def redisvl():
    from redisvl.index import SearchIndex
    from redisvl.query import VectorQuery

    index = SearchIndex.from_dict(SCHEMA, redis_url=URL)
    index.create()
    index.load(FILMS)
    assert index.query(VectorQuery([0.1, 0.9], "vector", ["title"]))[0]["title"] == "Heat"


async def redisvl_async():
    from redisvl.index import AsyncSearchIndex
    from redisvl.query import VectorQuery

    async with AsyncSearchIndex.from_dict(SCHEMA, redis_url=URL) as index:
        await index.create()
        await index.load(FILMS)
        assert (await index.query(VectorQuery([0.1, 0.9], "vector", ["title"])))[0]["title"] == "Heat"


class State(TypedDict):
    notes: Annotated[list[str], operator.add]


THREAD = {"configurable": {"thread_id": "1"}}


def _graph(saver):
    from langgraph.graph import START, StateGraph

    return StateGraph(State).add_node("keep", lambda state: {}).add_edge(START, "keep").compile(checkpointer=saver)


def langgraph():
    from langgraph.checkpoint.redis import RedisSaver

    with RedisSaver.from_conn_string(URL) as saver:
        saver.setup()
        assert [_graph(saver).invoke({"notes": [each]}, THREAD) for each in "ab"][-1] == {"notes": ["a", "b"]}


async def langgraph_async():
    from langgraph.checkpoint.redis.aio import AsyncRedisSaver

    async with AsyncRedisSaver.from_conn_string(URL) as saver:
        assert [await _graph(saver).ainvoke({"notes": [each]}, THREAD) for each in "ab"][-1] == {"notes": ["a", "b"]}


def langchain():
    from langchain_redis import RedisChatMessageHistory

    history = RedisChatMessageHistory("ann", redis_url=URL)
    history.add_user_message("hello")
    assert [each.content for each in history.messages] == ["hello"]


for name in sys.argv[1:]:
    db.client().flushall()
    use = globals()[name]
    asyncio.run(use()) if inspect.iscoroutinefunction(use) else use()
    assert db.client().info("keyspace"), f"{name} has stored nothing in the folder"
print("all well")
