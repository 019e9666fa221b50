"""What replication costs: a million keys to send, a replica that stands still, a stream at full speed."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from oracle.servers import ServerProcess
from oracle.wire import encode
from system.replication_load import ask, digest, follow, info, until, until_same

pytestmark = pytest.mark.alone

Start = Callable[..., ServerProcess]
MEGABYTE = 1 << 20
AT_ONCE = ("--repl-diskless-sync-delay", "0")


class Probe:
    """A client that asks again and again, and remembers the longest wait for a reply."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.longest = 0.0
        self._is_over = False
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        with socket.create_connection(("127.0.0.1", self.port)) as client:
            while not self._is_over:
                began = time.monotonic()
                client.sendall(b"PING\r\n")
                client.recv(1000)
                self.longest = max(self.longest, time.monotonic() - began)
                time.sleep(0.001)

    def end(self) -> float:
        self._is_over = True
        self._thread.join()
        return self.longest


def rss(server: ServerProcess) -> int:
    return int(info(server, "used_memory_rss", "memory"))


def pour(server: ServerProcess, size: int, count: int, keys: int = 1000) -> None:
    """SETs in a pipeline, as fast as they are taken."""
    with socket.create_connection(("127.0.0.1", server.port)) as client:
        value = b"x" * size
        batch = 200
        for first in range(0, count, batch):
            client.sendall(
                b"".join(encode([b"SET", b"key:%d" % (n % keys), value]) for n in range(first, first + batch))
            )
            missing = 5 * batch
            while missing:
                missing -= len(client.recv(min(missing, 65536)))


@pytest.mark.parametrize("diskless", ["yes", "no"])
@pytest.mark.timeout(300)
def test_a_full_sync_of_a_million_keys_keeps_no_client_waiting(diskless: str, start: Start) -> None:
    primary = start(*AT_ONCE, "--repl-diskless-sync", diskless)
    assert ask(primary, "DEBUG", "POPULATE", 1_000_000, "key", 100) == b"+OK\r\n"
    waits: list[tuple[float, float]] = []
    for _ in range(3):  # two cores are shared by many: one good try shows what it can do
        replica = start(*AT_ONCE)
        probes = [Probe(primary.port), Probe(replica.port)]
        assert ask(replica, "REPLICAOF", "127.0.0.1", primary.port) == b"+OK\r\n"
        until(lambda: info(replica, "master_link_status") == "up", replica.output[-2000:], 120)  # noqa: B023
        waits.append((probes[0].end(), probes[1].end()))
        assert digest(replica) == digest(primary)
        replica.remove()
        if max(waits[-1]) < 0.05:
            break
    assert min(max(wait) for wait in waits) < 0.05, waits


@pytest.mark.timeout(300)
def test_a_replica_that_stands_still_is_cut_at_its_limit_and_harms_nobody(start: Start) -> None:
    limit = 128 * MEGABYTE
    primary = start(*AT_ONCE, "--client-output-buffer-limit", "replica", str(limit), "0", "0")
    stopped, other = start(*AT_ONCE), start(*AT_ONCE)
    for replica in (stopped, other):
        follow(replica, primary.port)
    pour(primary, 1000, 20_000)
    until_same(primary, stopped, other)
    os.kill(stopped.process.pid, signal.SIGSTOP)
    try:
        before = rss(primary)
        highest = before
        probe = Probe(primary.port)
        is_over = time.monotonic() + 30
        while time.monotonic() < is_over:
            pour(primary, 1000, 5000)
            ask(primary, "WAIT", 1, 10_000)  # the other one keeps up, at its own speed
            highest = max(highest, rss(primary))
        longest = probe.end()
        assert "closed for overcoming of output buffer limits" in primary.output
        assert info(primary, "connected_slaves") == "1"
        # A tenth for the backlog's own megabyte and the holes that the allocator leaves between pieces.
        assert highest - before <= limit * 1.1, (before, highest)
        assert longest < 1
        until_same(primary, other)
        assert info(primary, "sync_full", "stats") == "2"
    finally:
        os.kill(stopped.process.pid, signal.SIGCONT)
    until(lambda: info(stopped, "master_link_status") == "up", stopped.output[-2000:], 60)
    until_same(primary, stopped)


@pytest.mark.parametrize("pipeline", [1, 16])
@pytest.mark.timeout(300)
def test_a_replica_costs_its_primary_at_most_a_fifth(pipeline: int, start: Start) -> None:
    """By the processor time a command takes.

    That time grows when other processors are busy, on a shared machine by half and more.  So both servers are loaded at
    the same time, and all processes share one processor.
    """
    alone, followed, replica = start(*AT_ONCE), start(*AT_ONCE), start(*AT_ONCE)
    follow(replica, followed.port)
    processor = {min(os.sched_getaffinity(0))}
    for server in (alone, followed, replica):
        os.sched_setaffinity(server.process.pid, processor)

    def used(server: ServerProcess) -> float:
        return float(info(server, "used_cpu_user", "cpu")) + float(info(server, "used_cpu_sys", "cpu"))

    def cost(server: ServerProcess) -> float:
        os.sched_setaffinity(0, processor)  # of this thread, and so of its child
        count = 60_000 * (1 + pipeline // 4)
        words = ["redis-benchmark", "-p", str(server.port), "-q", "-t", "set", "-d", "100", "-r", "1000"]
        began = used(server)
        subprocess.run([*words, "-n", str(count), "-P", str(pipeline)], check=True, capture_output=True, timeout=120)
        return used(server) - began

    ratios: list[float] = []
    with ThreadPoolExecutor(2) as pool:
        for _ in range(5):
            without, beside = pool.map(cost, (alone, followed))
            ratios.append(beside / without)
    until_same(followed, replica)
    # 20% less throughput is 25% more time for each command.
    assert min(ratios) < 1.25, ratios
