"""Debian's prometheus-redis-exporter reads true figures from INFO, CLIENT LIST and CLUSTER INFO."""

import re
import subprocess
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

from oracle.servers import ServerProcess, free_port
from system.conftest import Start
from system.crowds import figure
from system.nodes import until
from system.programs import running

type Scrape = Callable[[ServerProcess], dict[str, float]]


@pytest.fixture(scope="module")
def scrape() -> Iterator[Scrape]:
    address = f"127.0.0.1:{free_port()}"
    words = ["prometheus-redis-exporter", "-web.listen-address", address, "-redis.addr", "", "-export-client-list"]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def is_up() -> bool:
        with suppress(OSError), opener.open(f"http://{address}/health", timeout=30):
            return True
        return False

    def figures(server: ServerProcess) -> dict[str, float]:
        with opener.open(f"http://{address}/scrape?target=127.0.0.1:{server.port}", timeout=30) as reply:
            lines = re.findall(r"(?m)^redis_(.*) (\S+)$", reply.read().decode())
        return {name: float(value) for name, value in lines}

    with running(*words, stderr=subprocess.DEVNULL):
        until(is_up, "the exporter")
        yield figures


def labelled(figures: dict[str, float], name: str, label: str) -> list[float]:
    return [value for line, value in figures.items() if line.startswith(name + "{") and label in line]


def test_the_figures_of_a_primary_and_its_replica_are_true(start: Start, scrape: Scrape) -> None:
    primary = start("--maxmemory", "100mb", "--repl-diskless-sync-delay", "0")
    replica = start("--replicaof", "127.0.0.1", str(primary.port))
    client = primary.connect()
    until(lambda: b"state=online" in client(b"INFO", b"replication"), "no sync")  # the writes must be in its stream
    script = """CLIENT SETNAME shop; MSET a 1 b 2 c 3; SET d 4 EX 1000; HSET h f v; HEXPIRE h 1000 FIELDS 1 f
        GET a; GET a; GET missing; INCR h; SELECT 3; SET e 5"""
    for line in re.split(r"[;\n]", script):
        client(*line.encode().split())
    assert client(b"WAIT", b"1", b"30000") == b":1\r\n"
    found = scrape(primary)
    expected = {
        "up": 1,
        'exporter_last_scrape_error{err=""}': 0,
        'db_keys{db="db0"}': 5,
        'db_keys_expiring{db="db0"}': 1,
        'db_keys{db="db3"}': 1,
        'db_keys{db="db1"}': 0,
        "keyspace_hits_total": 2,
        "keyspace_misses_total": 1,
        'commands_total{cmd="get"}': 3,
        'commands_failed_calls_total{cmd="incr"}': 1,
        'errors_total{err="WRONGTYPE"}': 1,
        "connected_clients": 2,
        "connected_slaves": 1,
        "memory_max_bytes": 100 << 20,
    }
    assert {name: found.get(name) for name in expected} == expected
    assert found["memory_used_bytes"] == pytest.approx(figure(client, b"memory", b"used_memory"), rel=0.5)
    offsets = labelled(found, "connected_slave_offset_bytes", f'slave_port="{replica.port}"')
    assert len(offsets) == 1 and 0 < offsets[0] <= found["master_repl_offset"]
    assert labelled(found, "connected_clients_details", 'name="shop"') == [1]
    found = scrape(replica)
    assert found['db_keys{db="db0"}'] == 5
    assert labelled(found, "master_link_up", f'master_port="{primary.port}"') == [1]


def test_the_figures_of_a_cluster_are_true(start: Start, scrape: Scrape) -> None:
    node = start("--cluster-enabled", "yes", "--cluster-port", str(free_port()))
    client = node.connect()
    client(b"CLUSTER", b"ADDSLOTSRANGE", b"0", b"16383")
    until(lambda: client(b"SET", b"a", b"1") == b"+OK\r\n", "the cluster")
    found = scrape(node)
    expected = {"cluster_state": 1, "cluster_slots_ok": 16384, "cluster_known_nodes": 1, 'db_keys{db="db0"}': 1}
    assert {name: found.get(name) for name in expected} == expected
