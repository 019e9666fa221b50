"""`long_pipelines.py PORT`: our client and txredisapi each send 20 MB in one pipeline; prints `all well`."""

import sys
from typing import Any

import txredisapi
from twisted.internet.defer import Deferred, gatherResults
from twisted.internet.task import react

from miniredis.client import connect

VALUES = [f"{number}:" + "x" * 20_000 for number in range(1000)]


async def main(reactor: Any, port: int) -> None:
    async with connect(f"redis://127.0.0.1:{port}", decode_responses=True, connect_timeout=60) as client:
        assert await gatherResults([client.echo(value) for value in VALUES]) == VALUES
        pipeline = client.pipeline()
        for value in VALUES:
            pipeline.echo(value)
        assert await pipeline.execute_all() == VALUES
    other = await txredisapi.Connection("127.0.0.1", port, reconnect=False)
    pipeline = await other.pipeline()
    for value in VALUES:
        pipeline.execute_command("ECHO", value)
    assert await pipeline.execute_pipeline() == VALUES
    await other.disconnect()
    print("all well")


react(lambda reactor: Deferred.fromCoroutine(main(reactor, int(sys.argv[1]))))
