"""What replication costs: a million keys to send, and a replica that stands still."""

import os
import signal
import socket
import threading
import time

import pytest

from bench_rows import Row
from budget import nightly_except

from oracle.servers import ServerProcess
from oracle.wire import encode
from system.conftest import AT_ONCE, Start
from system.nodes import until
from system.replication_load import ask, digest, follow, info, until_same

MEGABYTE = 1 << 20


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


@pytest.mark.parametrize("diskless", nightly_except(["yes", "no"], "yes"))
@pytest.mark.parametrize("keys", nightly_except([200_000, 1_000_000], 200_000))
@pytest.mark.timeout(300)
def test_a_replica_gets_many_keys_while_both_serve_clients(
    keys: int, diskless: str, start: Start, bench_row: Row
) -> None:
    primary = start(*AT_ONCE, "--repl-diskless-sync", diskless)
    assert ask(primary, "DEBUG", "POPULATE", keys, "key", 100) == b"+OK\r\n"
    replica = start(*AT_ONCE)
    probes = [Probe(primary.port), Probe(replica.port)]
    assert ask(replica, "REPLICAOF", "127.0.0.1", primary.port) == b"+OK\r\n"
    until(lambda: info(replica, "master_link_status") == "up", replica.output[-2000:], 120)
    longest = max(probe.end() for probe in probes)
    assert digest(replica) == digest(primary)
    bench_row(f"longest wait in ms during a full sync of {keys:,} keys, diskless {diskless}", longest * 1000, 50)
    assert longest < 1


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
        for _ in range(2 * limit // (1000 * 5000)):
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
