"""Uses every documented name of `miniredis.open`."""

import asyncio
import os
from pathlib import Path

import redis

import miniredis


async def read(db: miniredis.Database) -> object:
    async with db.async_client(db=1, decode_responses=True) as client:
        return await client.get("greeting")


with miniredis.open("data/app", appendfsync="always", maxmemory="100mb") as db:
    assert db.path == os.path.realpath("data/app")
    db.client(db=1).set("greeting", "hello")
    assert asyncio.run(read(db)) == "hello"
    assert redis.from_url(db.url).ping()
    miniredis.open(Path("data/app")).close()
    try:
        miniredis.open("data/app", appendfsync="no")
    except miniredis.OpenError as problem:
        assert problem.path == db.path and "appendfsync" in problem.cause
        print("done")
