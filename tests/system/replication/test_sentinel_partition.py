"""A primary cut off with a client: it is replaced in time, no promised write is lost, and it is put right at once."""

import time
from collections.abc import Callable, Iterator

import pytest

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection
from system.conftest import program
from system.networks import Networks
from system.nodes import printed, until

pytestmark = pytest.mark.alone

PARTITION_S = 13.0
FAILOVER_S = 4.0
FENCED_S = 2.0
#: With min-replicas-max-lag 2, what the cut-off primary can still acknowledge, seconds after the cut.
LOSS_WINDOW_S = 2.5
PORT, SENTINEL_PORT = 6379, 26379
SENTINEL_PASSWORD = "sesame"


class Hosted(ServerProcess):
    """A process on a host of its own."""

    def __init__(self, networks: Networks, number: int, port: int, command: list[str]) -> None:
        self.networks = networks
        self.number = number
        super().__init__([*networks.prefix(number), *command])
        self.port = port

    def connect(self) -> SocketConnection:
        connection = self.networks.connect(self.number, self.networks.host(self.number), self.port)
        if self.port == SENTINEL_PORT:
            connection(b"AUTH", SENTINEL_PASSWORD.encode())
        return connection

    def ask(self, *words: str) -> str:
        """What redis-cli prints on that host; empty when nobody answers."""
        return printed(self, *words, check=False)


class Scene:
    """A primary on host 1, replicas on 2 and 3, sentinels on 4 to 6."""

    def __init__(self, *words: str) -> None:
        self.networks = Networks(6)
        self.processes: list[Hosted] = []
        for number in (1, 2, 3):
            follow = ["--replicaof", self.networks.host(1), str(PORT)] if number > 1 else []
            self.serve(number, *follow, *words)
        until(lambda: self.data[0].ask("INFO", "replication").count("state=online") == 2, "no replicas")
        for number in (4, 5, 6):
            self.watch(number)
        for sentinel in self.sentinels:
            until(lambda s=sentinel: "slaves=2,sentinels=3" in s.ask("INFO", "sentinel"), "strangers")

    @property
    def data(self) -> list[Hosted]:
        return self.processes[:3]

    @property
    def sentinels(self) -> list[Hosted]:
        return self.processes[3:]

    def serve(self, number: int, *words: str) -> None:
        host = self.networks.host(number)
        command = [program("miniredis-server"), "--port", str(PORT), "--bind", host, "--dir", "{dir}", "--save", ""]
        command += ["--protected-mode", "no", "--repl-diskless-sync-delay", "0", *words]
        self.processes.append(Hosted(self.networks, number, PORT, command))

    def watch(self, number: int) -> None:
        host = self.networks.host(number)
        lines = f"port {SENTINEL_PORT}\\nbind {host}\\nsentinel monitor m {self.networks.host(1)} {PORT} 2\\n"
        lines += "sentinel down-after-milliseconds m 1000\\nsentinel failover-timeout m 10000\\n"
        lines += f"requirepass {SENTINEL_PASSWORD}\\n"
        write = f"printf '{lines}' > {{dir}}/sentinel.conf; exec {program('miniredis-sentinel')} {{dir}}/sentinel.conf"
        self.processes.append(Hosted(self.networks, number, SENTINEL_PORT, ["sh", "-c", write]))

    def primary(self) -> str:
        """Where the sentinels say the primary is; empty while they differ."""
        answers = {each.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m").split("\n")[0] for each in self.sentinels}
        return answers.pop() if len(answers) == 1 else ""

    def at(self, host: str) -> Hosted:
        return next(each for each in self.data if self.networks.host(each.number) == host)

    def remove(self) -> None:
        for process in self.processes:
            process.remove()
        self.networks.remove()


@pytest.fixture
def arrange() -> Iterator[Callable[..., Scene]]:
    scenes: list[Scene] = []

    def make(*words: str) -> Scene:
        scenes.append(Scene(*words))
        return scenes[-1]

    yield make
    for scene in scenes:
        scene.remove()


def cut_off(scene: Scene, inside: Callable[[int], bool]) -> tuple[float, list[tuple[int, float]]]:
    """Cut the primary off with its client for 13 s; when it was replaced, and what was acknowledged when."""
    begun = time.monotonic()
    scene.networks.plug(1, 1)
    replaced_s = 0.0
    acknowledged: list[tuple[int, float]] = []
    number = 1_000_000
    while time.monotonic() - begun < PARTITION_S:
        number += 1
        if inside(number):
            acknowledged.append((number, time.monotonic() - begun))
        if not replaced_s and scene.primary() not in ("", scene.networks.host(1)):
            replaced_s = time.monotonic() - begun
    return replaced_s, acknowledged


def heal(scene: Scene) -> float:
    """How long the old primary stays one after the partition."""
    begun = time.monotonic()
    scene.networks.plug(1, 0)
    until(lambda: "role:slave" in scene.data[0].ask("INFO", "replication"), "the old primary is still one")
    return time.monotonic() - begun


def kept(scene: Scene) -> set[int]:
    """What the new primary has of the log."""
    return {int(word) for word in scene.at(scene.primary()).ask("LRANGE", "log", "0", "-1").split()}


def test_a_cut_off_primary_is_replaced_and_no_promised_write_is_lost(
    arrange: Callable[..., Scene], count: Callable[[str, int], None]
) -> None:
    scene = arrange()
    client = scene.data[0].connect()
    promised: list[int] = []

    def write(number: int) -> bool:
        if client(b"RPUSH", b"log", b"%d" % number).startswith(b":"):
            if client(b"WAIT", b"1", b"200") >= b":1":
                promised.append(number)
            return True
        return False

    for number in range(300):
        write(number)
    replaced_s, _ = cut_off(scene, write)
    fenced_s = heal(scene)
    count("kills", 1)
    print(f"replaced after {replaced_s:.2f} s, the old one put right {fenced_s:.2f} s after the partition")
    assert len(promised) >= 290
    assert 0 < replaced_s < FAILOVER_S
    assert fenced_s < FENCED_S
    assert set(promised) <= kept(scene)


def test_with_a_bound_on_lag_only_the_last_seconds_can_be_lost(
    arrange: Callable[..., Scene], count: Callable[[str, int], None]
) -> None:
    scene = arrange("--min-replicas-to-write", "1", "--min-replicas-max-lag", "2")
    client = scene.data[0].connect()

    def write(number: int) -> bool:
        time.sleep(0.005)
        return client(b"RPUSH", b"log", b"%d" % number).startswith(b":")

    for number in range(300):
        assert write(number)
    # A reply can be sent before the write is replicated, so a cut at this moment could lose the last one.
    for replica in scene.data[1:]:
        until(lambda replica=replica: replica.ask("LLEN", "log") == "300\n", "the replica lacks writes")
    _, acknowledged = cut_off(scene, write)
    heal(scene)
    count("kills", 1)
    saved = kept(scene)
    lost = [(number, at_s) for number, at_s in acknowledged if number not in saved]
    print(f"{len(lost)} of {len(acknowledged)} lost, the last acknowledged {max(acknowledged)[1]:.2f} s after the cut")
    assert all(number in saved for number in range(300))
    # Once refused, never taken again: what is lost was acknowledged within the bound on lag.
    assert acknowledged[-1][1] < LOSS_WINDOW_S
