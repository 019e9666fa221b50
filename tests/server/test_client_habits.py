"""Every transport x every habit of clients x everything that makes requests wait: the same requests run as in Redis."""

import fcntl
import socket
import ssl
import termios
import zlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field
from itertools import chain, product
from pathlib import Path
from typing import Any

import pytest
import redis

from embedded.processes import eventually, output_of
from miniredis.resp.encoder import encode_command
from server.transports import PATIENCE_S, WAYS, Servers, Transport, Way, connected

from oracle.servers import redis8_server

#: More than a kernel buffers for a client that does not read.
BITMAP_BYTES = 5_000_000
#: More than one turn runs.
COUNT = 600
BATCH = 100
DEFAULTS = {
    "appendfsync": "no",
    "forkless-policy": "prefer-fork",
    "client-output-buffer-limit": "normal 0 0 0",
    "client-query-buffer-limit": "1gb",
}


@dataclass
class Circumstance:
    """A client sends `request` before its pipeline.  With a `release`, it is blocked until another sends that."""

    request: bytes = b""
    reply: bytes = b""
    directives: dict[str, str] = field(default_factory=dict)
    release: str = ""
    needs_files: bool = False
    #: A field of INFO that shows that it has happened.
    counter: str = ""


SAVING = b"+Background saving started\r\n"
CIRCUMSTANCES = {
    "plain": Circumstance(),
    "fork": Circumstance(b"BGSAVE\r\n", SAVING, needs_files=True, counter="total_forks"),
    "forkless": Circumstance(
        b"BGSAVE\r\nSETBIT bits 0 0\r\n",
        SAVING + b":0\r\n",
        {"forkless-policy": "prefer-forkless"},
        needs_files=True,
        counter="forkless_delayed_commands",
    ),
    "always": Circumstance(directives={"appendfsync": "always"}, needs_files=True),
    "pause": Circumstance(b"CLIENT PAUSE 600000 WRITE\r\nSET k v\r\n", b"+OK\r\n+OK\r\n", release="CLIENT UNPAUSE"),
    "blocked": Circumstance(b"BLPOP jobs 0\r\n", b"*2\r\n$4\r\njobs\r\n$1\r\na\r\n", release="RPUSH jobs a"),
    "drawn": Circumstance(b"SRANDMEMBER set -6000\r\n", b"*6000\r\n" + (b"$1000\r\n" + b"m" * 1000 + b"\r\n") * 6000),
}


class Scene:
    """One client in one circumstance.  Its pipeline counts in the key `n`, with an ECHO of `size` bytes each time."""

    def __init__(self, transport: Transport, circumstance: Circumstance, count: int = COUNT, size: int = 2000) -> None:
        self.transport, self.circumstance, self.count, self.size = transport, circumstance, count, size
        admin = self.admin = transport.admin
        self.is_blocked = bool(circumstance.release)
        admin.client_unpause()
        directives = {**DEFAULTS, **circumstance.directives}
        if "forkless_delayed_commands" not in (before := admin.info()):
            del directives["forkless-policy"]
        admin.config_set(*chain(*directives.items()))
        admin.pipeline().delete("n", "jobs").setbit("bits", BITMAP_BYTES * 8 - 1, 0).sadd("set", "m" * 1000).execute()
        self._counter_before = before.get(circumstance.counter)
        self.client = transport.connect()
        self.sent = 0
        self.write(b"CLIENT ID\r\n")
        self.id = int(self.client.recv(100)[1:])

    def write(self, data: bytes) -> None:
        self.client.sendall(data)
        self.sent += len(data)

    def send(self, with_bitmap: bool = True) -> None:
        self.write(self.circumstance.request + b"GET bits\r\n" * with_bitmap)
        pair = b"INCR n\r\n" + encode_command([b"ECHO", b"x" * self.size])
        for _ in range(self.count // BATCH):
            self.write(pair * BATCH)

    def replies(self) -> Iterator[bytes]:
        yield self.circumstance.reply
        yield b"$%d\r\n%b\r\n" % (BITMAP_BYTES, bytes(BITMAP_BYTES))
        for number in range(1, self.count + 1):
            yield b":%d\r\n$%d\r\n%b\r\n" % (number, self.size, b"x" * self.size)

    def received(self, most: float = float("inf")) -> Iterator[bytes]:
        with suppress(ConnectionResetError):
            while most > 0 and (data := self.client.recv(1 << 20)):
                most -= len(data)
                yield data

    def release(self) -> None:
        if self.is_blocked:
            eventually(lambda: all("b" in each["flags"] for each in self.listed()))
            assert self.counted() == 0
            self.admin.execute_command(self.circumstance.release)

    def listed(self) -> list[dict[str, str]]:
        return self.admin.client_list(client_id=[str(self.id)])

    def counted(self) -> int:
        return int(self.admin.get("n") or 0)

    def expect_end(self) -> None:
        """After the end of its input all requests of a client run, unless it is blocked."""
        eventually(lambda: not self.listed())
        self.release()
        assert self.counted() == (0 if self.is_blocked else self.count)
        if self.circumstance is CIRCUMSTANCES["blocked"]:
            assert self.admin.llen("jobs") == 1

    def expect_disconnection(self, reason: str) -> None:
        eventually(lambda: not self.listed())
        log = self.transport.log
        eventually(lambda: any(f"id={self.id} " in line and reason in line for line in log().splitlines()))

    def close(self) -> None:
        self.client.close()
        eventually(lambda: not self.admin.info("persistence").get("rdb_bgsave_in_progress"))

    def has_happened(self) -> bool:
        counter = self.circumstance.counter
        return not counter or self.admin.info()[counter] > self._counter_before


def digest(chunks: Iterable[bytes]) -> tuple[int, int]:
    size = checksum = 0
    for chunk in chunks:
        size, checksum = size + len(chunk), zlib.crc32(chunk, checksum)
    return size, checksum


def reads_after_sending(scene: Scene) -> None:
    scene.send()
    scene.release()
    expected = digest(scene.replies())
    assert digest(scene.received(expected[0])) == expected


def never_reads(scene: Scene) -> None:
    scene.send()
    scene.release()
    eventually(lambda: scene.counted() == scene.count)
    scene.client.close()
    eventually(lambda: not scene.listed())


def half_closes(scene: Scene) -> None:
    scene.send()
    socket.socket.shutdown(scene.client, socket.SHUT_WR)  # the method of a TLS socket would stop decrypting
    received = digest(scene.received())
    assert scene.is_blocked or received == digest(scene.replies())
    scene.expect_end()


def closes(scene: Scene) -> None:
    scene.size = 100
    scene.send(with_bitmap=False)
    if isinstance(scene.client, socket.socket) and scene.client.family == socket.AF_INET:
        # A close with unread replies resets the connection, and the client's kernel drops what it has not sent.
        eventually(lambda: fcntl.ioctl(scene.client, termios.TIOCOUTQ, bytes(4)) == bytes(4))
    if isinstance(scene.client, ssl.SSLSocket) and scene.admin.info("server")["multiplexing_api"] == "epoll":
        # OpenSSL reads nothing after a failed write, and a reset may come right after the hub has tested for one.
        eventually(lambda: int(scene.listed()[0]["tot-net-in"]) >= scene.sent)
    scene.client.close()
    scene.expect_end()


def quits_and_goes_on_sending(scene: Scene) -> None:
    scene.send()
    scene.release()
    with suppress(BrokenPipeError):  # in memory all replies have arrived, so the connection is closed at once
        scene.client.sendall(b"QUIT\r\n" + b"INCR n\r\n" * 200_000)
    expected = digest([*scene.replies(), b"+OK\r\n"])
    # A reset, which is due to the unread input, may overtake the last replies.
    assert digest(scene.received())[0] <= expected[0]
    eventually(lambda: not scene.listed())
    assert scene.counted() == scene.count


def exceeds_the_output_limit(scene: Scene) -> None:
    scene.admin.config_set("client-output-buffer-limit", "normal 1mb 0 0")
    scene.client.sendall(scene.circumstance.request + b"GET bits\r\n" * 2)
    scene.release()
    scene.expect_disconnection("output buffer limits")


def exceeds_the_query_limit(scene: Scene) -> None:
    scene.admin.config_set("client-query-buffer-limit", "1mb")
    waiting = b"PING\r\n" * 400_000 if scene.is_blocked else b"*2\r\n$4\r\nECHO\r\n$9000000\r\n" + bytes(2_000_000)
    with suppress(ConnectionError, ssl.SSLEOFError):
        scene.client.sendall(scene.circumstance.request + waiting)
    scene.expect_disconnection("max query buffer length")


type Habit = Callable[[Scene], None]
HABITS: list[Habit] = [
    *(reads_after_sending, never_reads, half_closes, closes),
    *(quits_and_goes_on_sending, exceeds_the_output_limit, exceeds_the_query_limit),
]


def is_possible(way: Way, habit: Habit, name: str) -> bool:
    return way.server != "memory" or not (CIRCUMSTANCES[name].needs_files or habit is half_closes)


def cases() -> Iterator[Any]:
    """The whole product.  CI has each habit in each circumstance on the hub, on Twisted and in memory."""
    pairs = list(product(HABITS, CIRCUMSTANCES))
    families = [
        [way for way in WAYS if way.server in servers]
        for servers in (("hub", "open"), ("twisted", "open_without_epoll"), ("memory",))
    ]
    assert sum(map(len, families)) == len(WAYS)
    for way, (at, (habit, name)) in product(WAYS, enumerate(pairs)):
        if is_possible(way, habit, name):
            is_in_ci = any(way == family[at % len(family)] for family in families)
            mark = pytest.mark.slow if is_in_ci else pytest.mark.nightly
            yield pytest.param(way, habit, name, marks=mark, id=f"{way}-{habit.__name__}-{name}")


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    with ExitStack() as stack:
        yield Servers(tmp_path_factory.mktemp("habits"), stack)


@pytest.mark.parametrize(("way", "habit", "circumstance"), list(cases()))
def test_habit(servers: Servers, way: Way, habit: Habit, circumstance: str) -> None:
    with closing(Scene(servers.transport(way), CIRCUMSTANCES[circumstance])) as scene:
        habit(scene)
        assert scene.has_happened()


@pytest.mark.slow
@pytest.mark.parametrize("way", [way for way in WAYS if not way.server.startswith("open")], ids=str)
def test_a_client_cannot_fill_the_memory_with_errors_before_auth(servers: Servers, way: Way) -> None:
    transport = servers.transport(way)
    transport.admin.config_set("client-output-buffer-limit", "normal 0 0 0", "requirepass", "secret")
    try:
        before = transport.log().count("output buffer limits")
        with closing(transport.connect()) as client, pytest.raises((ConnectionError, ssl.SSLEOFError)):
            for _ in range(1000):
                client.sendall(b"x%b %b\r\n" % (b"x" * 120, b"y" * 120) * 500)  # each error repeats the request
        eventually(lambda: transport.log().count("output buffer limits") > before)
    finally:
        transport.admin.config_set("requirepass", "")


@pytest.mark.nightly
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("way", "circumstance"),
    [*((way, "plain") for way in WAYS), *((way, "blocked") for way in WAYS if way.socket in ("tcp", "memory"))],
    ids=str,
)
def test_500_megabytes_are_sent_before_the_first_read(servers: Servers, way: Way, circumstance: str) -> None:
    with closing(Scene(servers.transport(way), CIRCUMSTANCES[circumstance], count=5 * COUNT, size=170_000)) as scene:
        reads_after_sending(scene)


@pytest.mark.parametrize(
    "server", [pytest.param("hub", marks=pytest.mark.slow), pytest.param("twisted", marks=pytest.mark.nightly)]
)
def test_clients_for_twisted_send_long_pipelines(servers: Servers, server: str) -> None:
    program = Path(__file__).with_name("long_pipelines.py").read_text()
    assert output_of(program, servers.transport(Way(server, "tcp")).port).strip() == "all well"


@pytest.mark.nightly
def test_redis_does_what_these_tests_expect() -> None:
    """Except that it drops unsent replies at a half-close, and unread requests once it cannot send."""
    with ExitStack() as stack:
        process = redis8_server()
        stack.callback(process.remove)
        admin = stack.enter_context(redis.Redis("127.0.0.1", process.port, socket_timeout=PATIENCE_S))
        transport = Transport(lambda: connected(("127.0.0.1", process.port)), admin, lambda: process.output)
        for habit, (name, circumstance) in product(HABITS, CIRCUMSTANCES.items()):
            if name != "forkless" and (circumstance.release or habit not in (half_closes, closes)):
                with closing(Scene(transport, circumstance)) as scene:
                    habit(scene)
