"""Cluster clients of other makers, each in an environment of its own: they follow a slot that moves."""

import subprocess
from contextlib import AbstractContextManager

import pytest

from budget import nightly_except

from system.environments import node_environment, python_environment
from system.nodes import Nodes, wait_agreed
from system.programs import running

GLIDE = """
import asyncio, sys
from glide import GlideClusterClient, GlideClusterClientConfiguration, NodeAddress
async def main():
    where = [NodeAddress('127.0.0.1', int(sys.argv[1]))]
    client = await GlideClusterClient.create(GlideClusterClientConfiguration(where, request_timeout=10000))
    print('ready', flush=True)
    for turn in sys.stdin:
        for number in range(200):
            assert await client.set(f'glide{number}', turn + str(number)) == 'OK'
        for number in range(200):
            assert await client.get(f'glide{number}') == (turn + str(number)).encode()
        await client.mset({f'many{number}': str(number) for number in range(50)})
        assert await client.mget(['many1', 'many2']) == [b'1', b'2']
        print('done', flush=True)
    await client.close()
asyncio.run(main())
"""

IOREDIS = """
const Redis = require('ioredis');
const client = new Redis.Cluster([{host: '127.0.0.1', port: Number(process.argv[1])}]);
const lines = require('readline').createInterface({input: process.stdin});
client.on('ready', () => console.log('ready'));
(async () => {
  for await (const turn of lines) {
    for (let n = 0; n < 200; n++) await client.set('node' + n, turn + n);
    for (let n = 0; n < 200; n++) if (await client.get('node' + n) !== turn + n) throw new Error('another value');
    const pipeline = client.pipeline();
    for (let n = 0; n < 10; n++) pipeline.incr('{tag}' + n);
    for (const [problem] of await pipeline.exec()) if (problem) throw problem;
    console.log('done');
  }
  client.disconnect();
})();
"""


def expect(process: subprocess.Popen[str], word: str) -> None:
    """Read up to a line with this word; clients log there what they were told of slots that moved."""
    lines: list[str] = []
    for line in process.stdout:
        if line == word + "\n":
            return
        lines.append(line)
    raise AssertionError("".join(lines))


def started(client: str, port: int) -> AbstractContextManager[subprocess.Popen[str]]:
    if client == "valkey-glide":
        return running(str(python_environment(client) / "python"), "-c", GLIDE, str(port))
    return running("node", "-e", IOREDIS, str(port), cwd=node_environment())


@pytest.mark.timeout(300)
@pytest.mark.parametrize("client", nightly_except(["valkey-glide", "ioredis"], "ioredis"))
def test_a_client_follows_slots_that_move(nodes: Nodes, client: str) -> None:
    first, second, _ = nodes.processes
    with started(client, first.port) as process:
        expect(process, "ready")
        for turn in range(2):
            process.stdin.write(f"turn {turn} \n")
            expect(process, "done")
            source, target = (first, second) if turn == 0 else (second, first)
            wait_agreed(first.address)
            first.reshard(source.id(), target, 50)
        process.stdin.write("last turn \n")
        expect(process, "done")
        process.stdin.close()
        assert process.wait(30) == 0
