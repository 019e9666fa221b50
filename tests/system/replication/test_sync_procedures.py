"""The procedures of synchronous groups in docs/replication.rst, with real processes."""

import shutil
import signal
import urllib.request
from contextlib import suppress

import pytest

from oracle.servers import ServerProcess, free_port
from system.conftest import Start
from system.nodes import until
from system.replication_load import ask, info

ON = ("--min-sync-replicas", "1", "--repl-diskless-sync-delay", "0", "--appendonly", "yes")
OK = b"+OK\r\n"


def attach(start: Start, primary: ServerProcess, *words: str) -> ServerProcess:
    return start(*ON, "--replicaof", "127.0.0.1", str(primary.port), *words)


def end(server: ServerProcess, how: signal.Signals = signal.SIGKILL) -> None:
    server.process.send_signal(how)
    server.process.wait()


def start_again(*servers: ServerProcess) -> None:
    def answers(server: ServerProcess) -> bool:
        with suppress(OSError):
            return info(server, "sync_state") != ""
        return False

    for server in servers:
        server.start_again()
    until(lambda: all(map(answers, servers)), "a server does not start")


def wait_for_group(*servers: ServerProcess) -> None:
    """Wait until these servers are the whole group, and the first takes a write; none of the earlier ones is lost."""
    ports = sorted(each.port for each in servers)

    def is_whole() -> bool:
        lists = [info(each, name) for each in servers for name in ("sync_members", "sync_voters")]
        return all(sorted(int(word.rpartition(":")[2]) for word in each.split(",") if word) == ports for each in lists)

    until(is_whole, "the group is not whole", 30)
    until(lambda: ask(servers[0], "SETNX", "probe", 1).startswith(b":"), "the primary does not serve")


def has_order(*servers: ServerProcess) -> bool:
    wait_for_group(*servers)
    until(lambda: all(ask(each, "GET", "order") == b"$4\r\npaid\r\n" for each in servers), "the write is lost")
    healthy = [str(len(servers) - 2), ""]
    fields = ("sync_survivable_failures", "sync_problem")
    until(lambda: [info(servers[0], name) for name in fields] == healthy, "the group is not healthy", 60)
    return True


def form(start: Start, count: int, *words_of_primary: str) -> list[ServerProcess]:
    primary = start(*ON, *words_of_primary)
    servers = [primary, *(attach(start, primary) for _ in range(count - 1))]
    wait_for_group(*servers)
    until(lambda: all("aof_rewrite_in_progress:0" in ask(each, "INFO").decode() for each in servers), "no base")
    assert ask(primary, "SET", "order", "paid") == OK
    return servers


def refusal(server: ServerProcess, part: bytes) -> bytes:
    until(lambda: part in ask(server, "SETNX", "probe", 1), f"no error with {part!r}")
    return ask(server, "SETNX", "probe", 1)


def test_maintenance(start: Start) -> None:
    first, dead = form(start, 2)
    # Replace a replica.
    end(dead)
    second = attach(start, first)
    until(lambda: ask(first, "SYNCGROUP", "FORGET", f"127.0.0.1:{dead.port}") == OK, "not forgotten")
    assert has_order(first, second)
    # Add a server; raise and lower N.
    third = attach(start, first)
    assert has_order(first, second, third)
    for number in ("2", "1"):
        for each in (first, second, third):
            assert ask(each, "CONFIG", "SET", "min-sync-replicas", number) == OK
        until(lambda: info(third, "sync_tolerated_failures") == info(third, "min_sync_replicas") == number, "old N")  # noqa: B023
    # Move a server.
    member_id = info(third, "sync_id")
    end(third, signal.SIGTERM)
    moved = attach(start, first, "--dir", str(third.folder))
    assert has_order(first, second, moved)
    assert info(moved, "sync_id") == member_id
    # Replace the primary, and remove it as a replica.
    assert ask(first, "FAILOVER", "TO", "127.0.0.1", second.port) == OK
    assert has_order(second, first, moved)
    member_id = info(first, "sync_id")
    end(first, signal.SIGTERM)
    until(lambda: ask(second, "SYNCGROUP", "FORGET", member_id) == OK, "not forgotten")
    assert has_order(second, moved)


def test_restarts(start: Start) -> None:
    first, second, third = servers = form(start, 3, "--replica-announce-ip", "localhost")
    end(first, signal.SIGTERM)
    start_again(first)
    assert has_order(*servers)
    assert all(b"sync_full:0" in ask(each, "INFO", "stats") for each in servers)
    end(first)
    end(second)
    start_again(first, second)
    assert has_order(*servers)
    end(first)
    shutil.rmtree(first.folder)
    first.folder.mkdir()
    start_again(first)
    assert has_order(*servers)


def test_a_pair_whose_primary_is_gone_for_good(start: Start) -> None:
    old = start(*ON)
    metrics_port = free_port()
    new = attach(start, old, "--metrics-port", str(metrics_port))
    wait_for_group(old, new)
    assert ask(old, "SET", "order", "paid") == OK
    end(old)
    assert ask(new, "REPLICAOF", "NO", "ONE") == OK
    fresh = attach(start, new)
    assert b"127.0.0.1:%d (no answer)" % old.port in refusal(new, b"SYNCGROUP FORCE")
    with urllib.request.urlopen(f"http://127.0.0.1:{metrics_port}/metrics") as page:
        metrics = page.read().decode()
    assert "miniredis_sync_available 0.0" in metrics
    assert f'address="127.0.0.1:{old.port}",has_newest_data="0"' in metrics
    assert "miniredis_sync_survivable_failures 0.0" in metrics
    assert 'status="unreachable"' in metrics
    assert ask(new, "SYNCGROUP", "FORCE") == OK
    assert has_order(new, fresh)


@pytest.mark.nightly
def test_settings_that_stop_a_group_and_a_replica_of_another(start: Start) -> None:
    primary, replica = form(start, 2)
    ask(replica, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
    ask(replica, "CLIENT", "KILL", "TYPE", "master")
    refusal(primary, b"does not follow this server")
    assert "Unable to AUTH" in info(replica, "sync_problem")
    ask(replica, "CONFIG", "SET", "masteruser", "", "masterauth", "", "appendonly", "no")
    ask(primary, "CONFIG", "SET", "appendfsync", "always")
    refusal(primary, b"has no append-only file")
    ask(replica, "CONFIG", "SET", "appendonly", "yes")
    assert has_order(primary, replica)

    other, its_replica = form(start, 2)
    end(primary)
    until(lambda: info(replica, "master_link_status") == "down", "still connected")
    assert ask(replica, "REPLICAOF", "127.0.0.1", other.port) == OK
    until(lambda: "SYNCGROUP LEAVE" in info(replica, "sync_problem"), "no advice")
    assert ask(replica, "SYNCGROUP", "LEAVE") == OK
    assert has_order(other, its_replica, replica)


@pytest.mark.nightly
def test_a_shard_of_two_replaces_its_replica_and_its_primary(start: Start) -> None:
    def node(primary: ServerProcess | None = None) -> ServerProcess:
        bus_port = str(free_port())
        server = start(*ON, "--cluster-enabled", "yes", "--cluster-node-timeout", "1000", "--cluster-port", bus_port)
        if primary is not None:
            ask(primary, "CLUSTER", "MEET", "127.0.0.1", server.port, bus_port)
            until(lambda: ask(server, "CLUSTER", "REPLICATE", name(primary)) == OK, "unknown primary")
        return server

    def name(server: ServerProcess) -> str:
        return ask(server, "CLUSTER", "MYID").split()[1].decode()

    first = node()
    ask(first, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    dead = node(first)
    wait_for_group(first, dead)
    assert ask(first, "SET", "order", "paid") == OK
    dead_name, first_name = name(dead), name(first)
    end(dead)
    until(lambda: b"cluster_sync_missing_members:1" in ask(first, "CLUSTER", "INFO"), "nobody is missing")
    assert ask(first, "CLUSTER", "FORGET", dead_name) == OK
    second = node(first)
    wait_for_group(first, second)
    end(first)
    assert ask(second, "CLUSTER", "FAILOVER", "TAKEOVER") == OK
    third = node(second)
    until(lambda: b"SYNCGROUP FORCE" in ask(second, "CLUSTER", "INFO"), "no advice")
    assert ask(second, "CLUSTER", "FORGET", first_name) == OK
    wait_for_group(second, third)
    assert ask(second, "GET", "order") == b"$4\r\npaid\r\n"
