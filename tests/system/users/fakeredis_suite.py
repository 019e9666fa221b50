"""A suite for a FastAPI application as projects write them for fakeredis; it passes with fakeredis itself, too."""

import asyncio
from contextlib import asynccontextmanager

import fakeredis
import httpx
import pytest
import pytest_asyncio
import redis
from fakeredis.aioredis import FakeRedis
from fastapi import FastAPI
from fastapi.testclient import TestClient

server = fakeredis.FakeServer()
cache = FakeRedis(server=server, decode_responses=True)


async def work():
    while True:
        _, job = await cache.blpop("jobs", timeout=0)
        await cache.rpush("results", job.upper())


@asynccontextmanager
async def lifespan(app):
    worker = asyncio.create_task(work())
    yield
    worker.cancel()


app = FastAPI(lifespan=lifespan)


@app.get("/visits")
async def visits():
    try:
        return await cache.incr("visits")
    except redis.ConnectionError:
        return None


@pytest.fixture(autouse=True)
def empty_server():
    server.connected = True
    fakeredis.FakeRedis(server=server).flushall()


@pytest_asyncio.fixture
async def reader():
    await cache.set("session", "ann", ex=30)
    task = asyncio.create_task(FakeRedis(server=server).xread({"events": "$"}, block=60_000))
    yield task
    task.cancel()


def test_each_request_has_an_event_loop_of_its_own():
    client = TestClient(app)
    assert [client.get("/visits").json() for _ in range(3)] == [1, 2, 3]


def test_the_application_survives_an_outage():
    client = TestClient(app)
    assert client.get("/visits").json() == 1
    server.connected = False
    assert client.get("/visits").json() is None
    server.connected = True
    assert client.get("/visits").json() == 2


def test_a_worker_in_the_lifespan_gets_jobs_from_the_test():
    with TestClient(app):
        client = fakeredis.FakeRedis(server=server)
        client.rpush("jobs", "job")
        assert client.blpop("results", timeout=30)[1] == b"JOB"


@pytest.mark.asyncio
@pytest.mark.parametrize("number", range(2))
async def test_requests_run_at_the_same_time(number):
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as client:
        replies = await asyncio.gather(*[client.get("/visits") for _ in range(5)])
    assert sorted(reply.json() for reply in replies) == [1, 2, 3, 4, 5]


@pytest.mark.asyncio
async def test_a_task_of_a_fixture_is_still_waiting(reader):
    assert await cache.get("session") == "ann"
    assert not reader.done()
