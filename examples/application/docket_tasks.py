"""Tasks of pydocket that outlast the program: `python docket_tasks.py`."""

import asyncio

from docket import Docket, Worker

import miniredis

db = miniredis.open("data/app", override=True)


async def greet(name: str) -> None:
    async with db.async_client() as redis:
        await redis.sadd("greeted", name)


async def main(names: list[str]) -> None:
    async with Docket(url=db.tcp_url) as docket:
        for name in names:
            await docket.add(greet)(name)
        async with Worker(docket) as worker:
            await worker.run_until_finished()


if __name__ == "__main__":
    asyncio.run(main(["Ann", "Bob"]))
    print(db.client().scard("greeted"), "greeted")
