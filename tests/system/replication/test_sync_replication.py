"""min-sync-replicas with real processes: under partitions and kills, and beside Redis and Valkey."""

import itertools
import shutil
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress

import pytest

import reference_servers
from history.checker import NEVER, Append, Seen, check_appends

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection
from system.conftest import Start
from system.networks import Networks
from system.nodes import kill, until
from system.replication.test_sentinel_partition import PORT, Hosted, Scene
from system.replication_load import ask, info

ON = ("--min-sync-replicas", "1", "--repl-diskless-sync-delay", "0")
ALWAYS = ("--appendonly", "yes", "--appendfsync", "always")
#: Between two operations of a client: the checker needs quadratic time.
PAUSE_S = 0.04


class Clients:
    """One client beside each server, which asks only that server, whatever its role and however deposed it is."""

    def __init__(self, networks: Networks) -> None:
        self.networks = networks
        self.appends: dict[int, Append] = {}
        self.reads: list[Seen] = []
        self.values = itertools.count()
        self.acknowledged = [0] * 4
        self.is_over = False
        self.threads = [threading.Thread(target=self._run, args=[number]) for number in (1, 2, 3)]
        for thread in self.threads:
            thread.start()

    def _run(self, number: int) -> None:
        self.networks.enter(number)
        while not self.is_over:
            with (
                suppress(OSError, AssertionError),
                closing(SocketConnection((self.networks.host(number), PORT))) as client,
            ):
                while not self.is_over:
                    time.sleep(PAUSE_S)
                    self._append_and_read(number, client)
            time.sleep(PAUSE_S)

    def _append_and_read(self, number: int, client: SocketConnection) -> None:
        value, began = next(self.values), time.monotonic()
        self.appends[value] = Append(number, value, began, NEVER)
        reply = client(b"RPUSH", b"log", b"%d" % value)
        if reply.startswith(b":"):
            self.appends[value] = Append(number, value, began, time.monotonic())
            self.acknowledged[number] += 1
        elif not reply.startswith(b"-UNCONFIRMED"):
            del self.appends[value]
        if value % 4 == 0:
            self.read(number, client)

    def read(self, number: int, client: SocketConnection) -> bool:
        began = time.monotonic()
        client.send(b"MULTI\r\nLRANGE log 0 -1\r\nROLE\r\nEXEC\r\n")
        values, is_primary, _ = client.frames(4)[3].partition(b"*3\r\n$6\r\nmaster")
        if not values.startswith(b"*2\r\n*"):
            return False
        seen = tuple(map(int, values.partition(b"*5\r\n$5\r\nslave")[0].split()[3::2]))
        self.reads.append(Seen(number, seen, began if is_primary else -NEVER, time.monotonic()))
        return bool(is_primary)

    def read_anew(self, number: int, server: Hosted) -> bool:
        """Read over a new connection, which a sentinel closes if it reconfigures that server."""
        with suppress(OSError, AssertionError), closing(server.connect()) as client:
            return self.read(number, client)
        return False

    def next_writer(self, *numbers: int) -> int:
        """Wait until one of these servers has acknowledged ten more writes."""
        before = list(self.acknowledged)
        until(lambda: any(self.acknowledged[each] >= before[each] + 10 for each in numbers), "no writes", 40)
        return max(numbers, key=lambda each: self.acknowledged[each] - before[each])

    def stop(self) -> None:
        self.is_over = True
        for thread in self.threads:
            thread.join()


def wait_for_all(scene: Scene, number: int) -> None:
    """Wait until every server and every sentinel follows this primary."""
    primary: Hosted = scene.data[number - 1]
    until(lambda: primary.ask("INFO", "replication").count("state=online") == 2, "replicas are missing")
    until(lambda: scene.primary() == scene.networks.host(number), "the sentinels disagree")


@pytest.mark.alone
def test_partitions_and_kills_lose_no_acknowledged_write(count: Callable[[str, int], None]) -> None:
    scene = Scene(*ON, *ALWAYS, "--sync-replication-timeout", "1000")
    clients = Clients(scene.networks)
    try:
        clients.next_writer(1)
        scene.networks.plug(1, 1)
        second = clients.next_writer(2, 3)
        scene.networks.plug(1, 0)
        wait_for_all(scene, second)

        # The primary loses its data, and is back before the sentinels notice.
        primary = scene.data[second - 1]
        kill(primary)
        shutil.rmtree(primary.folder / "appendonlydir")
        if "--replicaof" in primary.command:
            at = primary.command.index("--replicaof")
            del primary.command[at : at + 3]
        primary.start_again()
        wait_for_all(scene, clients.next_writer(1, 2, 3))

        until(lambda: all("aof_rewrite_in_progress:0" in each.ask("INFO") for each in scene.data), "no base")
        kill(*scene.data)
        for server in scene.data:
            server.start_again()
        last = clients.next_writer(1, 2, 3)
        clients.stop()
        until(lambda: clients.read_anew(last, scene.data[last - 1]), "no last read")
        assert all("Traceback" not in each.output for each in scene.processes)
    finally:
        clients.stop()
        scene.remove()
    count("kills", 4)
    print(f"{sum(clients.acknowledged)} writes acknowledged, {len(clients.reads)} reads")
    assert check_appends(list(clients.appends.values()), clients.reads) == []


@pytest.fixture
def group(start: Start) -> Iterator[Callable[..., list[ServerProcess]]]:
    """`group("redis8", "")` starts a primary, and a replica of each of these kinds; empty is miniredis."""
    servers: list[ServerProcess] = []

    def form(*kinds: str, words: tuple[str, ...] = ()) -> list[ServerProcess]:
        servers.append(start(*ON, *words))
        follow = ("--replicaof", "127.0.0.1", str(servers[0].port), *words)
        for kind in kinds:
            servers.append(start(*follow, command=reference_servers.command(kind)) if kind else start(*follow, *ON))
        until(lambda: info(servers[0], "sync_voters").count(",") == len(kinds), "the group does not form")
        return servers

    yield form
    for server in servers:
        if server.process.poll() is None:
            server.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize(("kind", "words"), [("redis8", ALWAYS), ("valkey", ALWAYS), ("redis8", ())])
def test_a_real_replica_counts(group: Callable[..., list[ServerProcess]], kind: str, words: tuple[str, ...]) -> None:
    primary, replica = group(kind, words=words)
    for number in range(1, 21):
        assert ask(primary, "INCR", "n") == b":%d\r\n" % number
        assert ask(replica, "GET", "n").endswith(b"\n%d\r\n" % number)
    ask(primary, "CONFIG", "SET", "sync-replication-timeout", 200)
    replica.process.send_signal(signal.SIGSTOP)
    assert ask(primary, "INCR", "n").startswith(b"-UNCONFIRMED")


def test_real_servers_load_the_files_of_a_member(group: Callable[..., list[ServerProcess]], start: Start) -> None:
    primary, _ = group("", words=ALWAYS)
    for _ in range(3):
        ask(primary, "INCR", "n")
    assert ask(primary, "SAVE") == b"+OK\r\n"
    kill(primary)
    assert b"sync-position" in (primary.folder / "dump.rdb").read_bytes()
    assert any(b"#SYNC:" in each.read_bytes() for each in primary.folder.glob("appendonlydir/*.incr.aof"))
    for kind, has_log in itertools.product(("redis8", "valkey"), ("yes", "no")):
        real = start("--dir", str(primary.folder), "--appendonly", has_log, command=reference_servers.command(kind))
        assert ask(real, "GET", "n") == b"$1\r\n3\r\n"
        kill(real)


@pytest.mark.parametrize("kind", ["redis8", "valkey"])
def test_a_takeover_fetches_a_write_that_only_a_real_replica_has(
    group: Callable[..., list[ServerProcess]], kind: str
) -> None:
    primary, real, ours = group(kind, "")
    until(lambda: info(ours, "sync_voters").count(",") == 2, "the roster does not arrive")
    until(lambda: info(ours, "sync_survivable_failures") == "1", "the real replica does not count", 60)
    assert ask(ours, "REPLICAOF", "127.0.0.1", 0) == b"+OK\r\n"
    assert ask(primary, "SET", "k", "v") == b"+OK\r\n"
    kill(primary)
    assert ask(ours, "REPLICAOF", "NO", "ONE") == b"+OK\r\n"
    until(lambda: ask(ours, "GET", "k") == b"$1\r\nv\r\n", "the write is lost")
    assert info(real, "master_port") == str(ours.port)
    assert "MASTER MODE" not in real.output and "PRIMARY MODE" not in real.output


def test_a_real_sentinel_promotes_a_lagging_replica_only_with_every_write(
    group: Callable[..., list[ServerProcess]], start: Start
) -> None:
    primary, ahead, behind = group("", "")
    ask(ahead, "CONFIG", "SET", "replica-priority", 0)
    lines = f"sentinel monitor m 127.0.0.1 {primary.port} 1\\nsentinel down-after-milliseconds m 500\\n"
    script = f"printf '{lines}' > {{dir}}/s.conf; exec redis-sentinel {{dir}}/s.conf --port {{port}} --bind 127.0.0.1"
    sentinel = start(command=["sh", "-c", script])
    until(lambda: ask(sentinel, "SENTINEL", "REPLICAS", "m").count(b"\r\nok\r\n") == 2, "no replicas")
    assert ask(behind, "REPLICAOF", "127.0.0.1", 0) == b"+OK\r\n"
    assert ask(primary, "SET", "k", "v") == b"+OK\r\n"
    kill(primary)
    # The sentinel disconnects all clients of the replica that it promotes, so ask that one only afterwards.
    promoted = b"\r\n%d\r\n" % behind.port
    until(lambda: ask(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m").endswith(promoted), "no promotion")
    until(lambda: info(behind, "sync_state") == "primary", "no failover")
    until(lambda: ask(behind, "GET", "k") == b"$1\r\nv\r\n", "the write is lost")
