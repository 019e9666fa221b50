"""Sentinels of ours and of Redis, watching servers of ours and of Redis, in real processes."""

import itertools
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pytest
import redis
from redis.sentinel import Sentinel

from budget import nightly_except

from oracle.servers import ServerProcess
from system.conftest import ROOT, Start, program
from system.environments import node_environment
from system.nodes import printed, until
from system.programs import running

NAME = "mymaster"


class SentinelProcess(ServerProcess):
    """A sentinel with its file, which is written before the first start because it names the port and the folder."""

    def __init__(self, command: list[str], primary_port: int, quorum: int) -> None:
        self._monitored = f"127.0.0.1 {primary_port} {quorum}"
        super().__init__([*command, "{dir}/sentinel.conf"])

    def _run(self) -> subprocess.Popen[bytes]:
        file = self.folder / "sentinel.conf"
        if not file.exists():
            lines = [
                f"port {self.port}",
                f"dir {self.folder}",
                f"sentinel monitor {NAME} {self._monitored}",
                f"sentinel down-after-milliseconds {NAME} 1000",
                f"sentinel failover-timeout {NAME} 10000",
            ]
            file.write_text("\n".join(lines) + "\n")
        return super()._run()


class Watched:
    """A primary with two replicas, and three sentinels; each of a kind: "ours" or "redis"."""

    def __init__(self, serve: Start) -> None:
        self._serve = serve
        self.sentinels: list[ServerProcess] = []

    def serve_three(self, kinds: tuple[str, str, str]) -> ServerProcess:
        primary = self._serve(kinds[0])
        for kind in kinds[1:]:
            self._serve(kind, "--replicaof", "127.0.0.1", str(primary.port))
        client = redis.Redis(port=primary.port)
        until(lambda: client.info("replication")["connected_slaves"] == 2)
        return primary

    def watch(self, primary: ServerProcess, kinds: tuple[str, ...], quorum: int = 2) -> None:
        for kind in kinds:
            command = [program("miniredis-sentinel")] if kind == "ours" else ["redis-sentinel"]
            self.sentinels.append(SentinelProcess(command, primary.port, quorum))
        for sentinel in self.sentinels:
            sentinel.wait_ready()
        expected = len(kinds) - 1
        until(lambda: all(self.primary_of(each)["num-other-sentinels"] == expected for each in self.sentinels))
        until(lambda: all(self.primary_of(each)["num-slaves"] == 2 for each in self.sentinels))

    def primary_of(self, sentinel: ServerProcess) -> dict[str, object]:
        return redis.Redis(port=sentinel.port).sentinel_master(NAME)

    def address(self, sentinel: ServerProcess) -> int:
        return int(printed(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME).split()[1])

    def agreed(self, other_than: int) -> bool:
        ports = {self.address(each) for each in self.sentinels}
        return len(ports) == 1 and ports != {other_than}

    def client(self) -> Any:
        return Sentinel([("127.0.0.1", each.port) for each in self.sentinels], socket_timeout=1)


@pytest.fixture
def watched(serve: Start) -> Iterator[Watched]:
    scene = Watched(serve)
    try:
        yield scene
        for sentinel in scene.sentinels:
            assert "Traceback" not in sentinel.output, sentinel.output[-3000:]
    finally:
        for sentinel in scene.sentinels:
            sentinel.remove()


OURS = ("ours", "ours", "ours")
REDIS = ("redis", "redis", "redis")


@pytest.mark.parametrize(
    ("servers", "sentinels"),
    [(OURS, OURS), (REDIS, OURS), (OURS, REDIS), (("ours", "redis", "ours"), ("ours", "redis", "ours"))],
    ids=["ours by ours", "redis by ours", "ours by redis", "both by both"],
)
def test_a_killed_primary_is_replaced(
    servers: tuple[str, str, str], sentinels: tuple[str, ...], watched: Watched, count: Callable[[str, int], None]
) -> None:
    """Writes that WAIT 1 acknowledged are there after the primary is killed in the middle of them."""
    primary = watched.serve_three(servers)
    watched.watch(primary, sentinels)
    client = redis.Redis(port=primary.port, socket_timeout=20, retry=None)
    numbers, acknowledged = itertools.count(), 0
    with pytest.raises(redis.ConnectionError):
        while True:
            length = client.rpush("log", next(numbers))
            acknowledged = length if client.wait(1, 500) else acknowledged
            if acknowledged >= 300:
                primary.process.kill()
    count("kills", 1)
    until(lambda: watched.agreed(primary.port))
    client = watched.client().master_for(NAME)
    until(lambda: attempt(lambda: client.set("after", "2")))
    assert client.lrange("log", 0, acknowledged - 1) == [b"%d" % number for number in range(acknowledged)]
    # The other replica follows the new primary.
    new = watched.address(watched.sentinels[0])
    until(lambda: redis.Redis(port=new).info("replication")["connected_slaves"] == 1)


def attempt(call: Callable[[], object]) -> bool:
    try:
        call()
    except redis.RedisError:
        return False
    return True


@pytest.mark.alone
def test_the_old_primary_comes_back_as_a_replica(watched: Watched) -> None:
    primary = watched.serve_three(OURS)
    watched.watch(primary, OURS)
    primary.process.send_signal(signal.SIGSTOP)
    until(lambda: watched.agreed(primary.port))
    new = watched.address(watched.sentinels[0])
    primary.process.send_signal(signal.SIGCONT)
    old = redis.Redis(port=primary.port)
    until(lambda: old.info("replication")["role"] == "slave", "it is still a primary", 5)
    assert old.info("replication")["master_port"] == new


def test_a_failover_by_hand_loses_no_client(watched: Watched) -> None:
    primary = watched.serve_three(OURS)
    watched.watch(primary, OURS)
    client = watched.client().master_for(NAME)
    client.set("k", "1")
    assert redis.Redis(port=watched.sentinels[0].port).sentinel_failover(NAME)
    until(lambda: watched.agreed(primary.port))
    until(lambda: attempt(lambda: client.set("k", "2")))


@pytest.mark.parametrize("servers", [OURS, REDIS], ids=["ours", "redis"])
def test_a_coordinated_failover_loses_no_acknowledged_write(servers: tuple[str, str, str], watched: Watched) -> None:
    """Clients write all the while, without waiting for replicas."""
    primary = watched.serve_three(servers)
    watched.watch(primary, OURS)
    acknowledged: list[list[int]] = [[], [], []]
    is_over = Event()

    def write(number: int) -> None:
        client = watched.client().master_for(NAME, socket_timeout=5)
        value = 0
        while not is_over.is_set():
            value += 1
            if attempt(partial(client.rpush, f"written{number}", value)):
                acknowledged[number].append(value)

    writers = [Thread(target=write, args=[number]) for number in range(3)]
    for writer in writers:
        writer.start()
    try:
        until(lambda: min(map(len, acknowledged)) > 100)
        assert printed(watched.sentinels[0], "SENTINEL", "FAILOVER", NAME, "COORDINATED") == "OK\n"
        until(lambda: watched.agreed(primary.port))
        before = [len(each) for each in acknowledged]
        until(lambda: all(len(each) > size + 100 for each, size in zip(acknowledged, before, strict=True)))
    finally:
        is_over.set()
        for writer in writers:
            writer.join()
    new = redis.Redis(port=watched.address(watched.sentinels[0]))
    for number, values in enumerate(acknowledged):
        kept = set(map(int, new.lrange(f"written{number}", 0, -1)))
        assert kept >= set(values)


def test_the_file_goes_from_redis_to_us_and_back(watched: Watched) -> None:
    primary = watched.serve_three(OURS)
    watched.watch(primary, ("redis",), quorum=1)
    sentinel = watched.sentinels[0]
    my_id = printed(sentinel, "SENTINEL", "MYID").strip()
    assert len(my_id) == 40
    for command in ([program("miniredis-sentinel")], ["redis-sentinel"]):
        sentinel.stop()
        sentinel.command = [*command, "{dir}/sentinel.conf"]
        sentinel.start_again()
        sentinel.wait_ready()
        assert printed(sentinel, "SENTINEL", "MYID").strip() == my_id
        until(lambda: watched.primary_of(sentinel)["num-slaves"] == 2)


IOREDIS = """
const Redis = require('ioredis');
const sentinels = process.argv[1].split(',').map(port => ({host: '127.0.0.1', port: Number(port)}));
const client = new Redis({sentinels, name: 'mymaster', maxRetriesPerRequest: null});
client.on('error', () => {});
client.once('ready', () => console.log('ready'));
require('readline').createInterface({input: process.stdin}).on('line', async word => {
  await client.set('word', word);
  console.log(await client.get('word'));
});
"""

TXREDISAPI = """
import sys
from twisted.internet import defer, reactor, stdio, task
from twisted.protocols.basic import LineReceiver
from txredisapi import Sentinel

class Words(LineReceiver):
    delimiter = b"\\n"

    def lineReceived(self, line):
        defer.ensureDeferred(self.keep(line.decode()))

    async def keep(self, word):
        while True:
            try:
                await client.set("word", word)
                print(await client.get("word"), flush=True)
                return
            except Exception:
                await task.deferLater(reactor, 0.2)

sentinel = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1].split(",")])
client = sentinel.master_for("mymaster")
stdio.StandardIO(Words())
reactor.callWhenRunning(print, "ready", flush=True)
reactor.run()
"""


def client_command(client: str, ports: str) -> tuple[list[str], Path]:
    if client == "txredisapi":
        return [sys.executable, "-c", TXREDISAPI, ports], ROOT
    return ["node", "-e", IOREDIS, ports], node_environment()


@pytest.mark.timeout(300)
@pytest.mark.parametrize("client", nightly_except(["ioredis", "txredisapi"], "txredisapi"))
def test_other_clients_keep_working_through_a_failover(
    client: str, watched: Watched, count: Callable[[str, int], None]
) -> None:
    primary = watched.serve_three(OURS)
    watched.watch(primary, OURS)
    command, folder = client_command(client, ",".join(str(each.port) for each in watched.sentinels))
    with running(*command, cwd=folder) as process:
        assert process.stdout.readline() == "ready\n"
        process.stdin.write("before\n")
        assert process.stdout.readline() == "before\n"
        primary.process.kill()
        count("kills", 1)
        until(lambda: watched.agreed(primary.port))
        process.stdin.write("after\n")
        assert process.stdout.readline() == "after\n"
        assert redis.Redis(port=watched.address(watched.sentinels[0])).get("word") == b"after"
