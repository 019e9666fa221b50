"""Both clients of a database wait for the server after its kill, with any version of redis-py."""

import asyncio

from killing import kill_server

import miniredis


async def use(db: miniredis.Database) -> None:
    async with db.async_client(db=1) as client:
        assert await client.incr("counter") == 2
        await asyncio.to_thread(kill_server)
        assert await client.incr("counter") == 3


with miniredis.open("data/app", requirepass="secret") as db:
    client = db.client(db=1)
    client.incr("counter")
    asyncio.run(use(db))
    assert client.incr("counter") == 4
print("all well")
