"""pydocket's worker takes tasks from before and after the kill of the server."""

import asyncio
from datetime import timedelta

from docket import Docket, Worker
from docket_tasks import db, greet, main
from killing import eventually, kill_server


async def with_kills() -> None:
    client = db.client()
    async with Docket(url=db.tcp_url) as docket:
        await docket.add(greet)("before")
        await asyncio.to_thread(kill_server)
        async with Worker(docket, reconnection_delay=timedelta(seconds=0.1)) as worker:
            working = asyncio.create_task(worker.run_forever())
            await asyncio.to_thread(eventually, lambda: client.sismember("greeted", "before"))
            await asyncio.to_thread(kill_server)
            await docket.add(greet)("after")
            await asyncio.to_thread(eventually, lambda: client.sismember("greeted", "after"))
            working.cancel()
            await asyncio.gather(working, return_exceptions=True)


asyncio.run(main(["Ann"]))
asyncio.run(with_kills())
assert db.client().scard("greeted") == 3
print("all well")
