"""Replication with real files, processes and sockets: snapshots by forked children, unnamed files, TCP links."""

import os
import select
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from twisted.internet.pollreactor import PollReactor
from twisted.protocols.wire import Echo

from keyspace.saving import feed_whole
from miniredis.keyspace.snapshot import SnapshotLoader
from miniredis.persistence.child import start_silent_child
from miniredis.replication.interfaces import ConnectionUser, Snapshot, SnapshotRequest, SnapshotState
from miniredis.replication.link import TcpNetwork
from miniredis.replication.service import FileStorage, ForkedSource, ReplicationService
from miniredis.testing.memory import MemoryServer
from server.test_endpoint import Made


@pytest.fixture
def server(tmp_path: Path) -> MemoryServer:
    server = MemoryServer()
    server.engine.config.assign("dir", str(tmp_path).encode())
    client = server.connect()
    for number in range(200):
        client.call(b"SET", b"key%d" % number, b"v" * 1000)
    return server


@pytest.fixture
def source(server: MemoryServer) -> ForkedSource:
    return ForkedSource(
        server.engine, lambda work, now_s, kept: start_silent_child(work, now_s, kept), lambda size: True
    )


def request(is_streamed: bool, has_keys: bool = True) -> SnapshotRequest:
    return SnapshotRequest([(b"repl-id", b"a" * 40)], 0, is_streamed, has_keys, True)


def collect(snapshot: Snapshot, is_streamed: bool) -> tuple[int, bytes]:
    data = b""
    deadline = time.monotonic() + 20
    while (state := snapshot.poll()) == SnapshotState.RUNNING:
        assert time.monotonic() < deadline
        if is_streamed:
            data += snapshot.read(0, 100_000)
    if not is_streamed and state == SnapshotState.READY:
        while len(data) < snapshot.size:
            data += snapshot.read(len(data), 10_000)
    return state, data


def load(data: bytes) -> SnapshotLoader:
    return feed_whole(SnapshotLoader(MemoryServer().engine.keyspace, False), data)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("is_streamed", [True, False])
def test_a_child_process_writes_a_snapshot_of_the_data_at_its_start(
    is_streamed: bool, source: ForkedSource, server: MemoryServer, tmp_path: Path
):
    snapshot = source.begin(request(is_streamed))
    server.connect().call(b"FLUSHALL")
    state, data = collect(snapshot, is_streamed)
    snapshot.close()
    assert state == SnapshotState.READY, snapshot.message
    loader = load(data)
    assert loader.keys == 200
    assert loader.aux[b"repl-id"] == b"a" * 40
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("is_streamed", [True, False])
def test_a_closed_snapshot_leaves_no_file(is_streamed: bool, source: ForkedSource, tmp_path: Path):
    snapshot = source.begin(request(is_streamed))
    snapshot.close()
    snapshot.close()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.medium
def test_a_snapshot_can_contain_only_functions(source: ForkedSource):
    state, data = collect(source.begin(request(True, has_keys=False)), True)
    assert (state, load(data).keys) == (SnapshotState.READY, 0)


def test_a_missing_directory_fails_the_snapshot(source: ForkedSource, server: MemoryServer, tmp_path: Path):
    server.engine.config.assign("dir", bytes(tmp_path / "missing"))
    snapshot = source.begin(request(False))
    state, _ = collect(snapshot, False)
    assert state == SnapshotState.FAILED
    assert "No such file" in snapshot.message


@pytest.mark.medium
def test_a_missing_snapshot_file_fails_the_snapshot(source: ForkedSource, tmp_path: Path):
    snapshot = source.begin(request(False))
    snapshot.path = lambda label: str(tmp_path / "elsewhere")  # type: ignore[attr-defined]
    assert collect(snapshot, False)[0] == SnapshotState.FAILED


@pytest.mark.parametrize("is_streamed", [True, False])
def test_a_snapshot_fails_without_memory_for_a_child(is_streamed: bool, server: MemoryServer):
    def no_child(work: Callable[[], None], now_s: int, kept: int) -> object:
        raise OSError(11, "Resource temporarily unavailable")

    before = set(os.listdir("/proc/self/fd"))
    with pytest.raises(OSError, match="not enough memory"):
        ForkedSource(server.engine, start_silent_child, lambda size: False).begin(request(is_streamed))
    with pytest.raises(OSError, match="temporarily"):
        ForkedSource(server.engine, no_child, lambda size: True).begin(request(is_streamed))
    assert set(os.listdir("/proc/self/fd")) == before


def test_file_storage_has_no_name_in_the_directory(server: MemoryServer, tmp_path: Path):
    store = FileStorage(server.engine.config).open()
    assert list(tmp_path.iterdir()) == []
    store.write(b"abc" * 1000)
    store.write(b"d")
    assert store.read(2000) + store.read(2000) == b"abc" * 1000 + b"d"
    assert store.read(10) == b""
    store.close()
    store.close()


# -- links


@pytest.fixture
def reactor() -> Iterator[PollReactor]:
    reactor = PollReactor()
    yield reactor
    reactor.removeAll()


class User(ConnectionUser):
    """Records the events of its link."""

    def __init__(self) -> None:
        self.reported: list[str] = []
        self.fails = False

    def link_made(self) -> None:
        self.reported.append("made")

    def link_received(self, data: bytes) -> None:
        if self.fails:
            raise ValueError("a defect")
        self.reported.append(data.decode())

    def link_lost(self, reason: str) -> None:
        self.reported.append("lost: " + reason)


def turn(reactor: PollReactor, until: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 20
    while not until():
        assert time.monotonic() < deadline
        reactor.iterate(0.01)


def echo(reactor: PollReactor) -> tuple[int, list[object]]:
    factory = Made(Echo)
    return reactor.listenTCP(0, factory, interface="127.0.0.1").getHost().port, factory.made


def linked(reactor: PollReactor, port: int, server: MemoryServer | None = None):
    user = User()
    engine = (server or MemoryServer()).engine
    link = TcpNetwork(engine.config, engine.log, reactor).connect("127.0.0.1", port, user, 5)
    turn(reactor, lambda: user.reported == ["made"])
    return link, user


def test_a_tcp_link_carries_bytes_and_reports_its_end(reactor: PollReactor):
    engine = MemoryServer().engine
    port, made = echo(reactor)
    user = User()
    link = TcpNetwork(engine.config, engine.log, reactor).connect("127.0.0.1", port, user, 5)
    link.send(b"too early")
    turn(reactor, lambda: user.reported == ["made"])
    assert link.peer == b"127.0.0.1:%d" % port
    assert link.local.startswith(b"127.0.0.1:")
    link.send(b"hello")
    turn(reactor, lambda: "hello" in user.reported)
    link.pause()
    link.send(b"later")
    reactor.iterate(0.05)
    assert "later" not in user.reported
    link.resume()
    turn(reactor, lambda: "later" in user.reported)
    made[0].transport.loseConnection()
    turn(reactor, lambda: user.reported[-1].startswith("lost"))
    link.close()
    link.pause()
    link.resume()


def test_a_link_sends_at_once_and_keeps_the_order_when_the_kernel_is_full(reactor: PollReactor):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        link, user = linked(reactor, listener.getsockname()[1])
        with listener.accept()[0] as peer:
            peer.settimeout(30)
            link.send(b"ack")
            assert peer.recv(3) == b"ack"  # without a turn of the reactor
            pieces = [bytes(range(251)) * 4000, b"last"]
            for piece in pieces:
                link.send(piece)
            received = bytearray()
            peer.settimeout(0)

            def has_all() -> bool:
                with suppress(BlockingIOError):
                    received.extend(peer.recv(1 << 20))
                return len(received) >= sum(map(len, pieces))

            turn(reactor, has_all)
            assert received == b"".join(pieces)
        link.close()


def test_a_paused_link_reads_what_the_system_has_received_on_demand(reactor: PollReactor):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        link, user = linked(reactor, listener.getsockname()[1])
        link.pause()
        with listener.accept()[0] as peer:
            peer.sendall(b"last words")
        assert select.select([link.transport], [], [], 30)[0]
        link.read_pending()
        assert user.reported == ["made", "last words"]
        link.resume()
        turn(reactor, lambda: user.reported[-1].startswith("lost"))


def test_a_closed_link_reports_nothing(reactor: PollReactor):
    port, _ = echo(reactor)
    first, second = User(), User()
    engine = MemoryServer().engine
    network = TcpNetwork(engine.config, engine.log, reactor)
    link = network.connect("127.0.0.1", port, first, 5)
    turn(reactor, lambda: first.reported == ["made"])
    link.send(b"hello")
    link.close()
    network.connect("127.0.0.1", port, second, 5).close()
    for _ in range(10):
        reactor.iterate(0.01)
    assert (first.reported, second.reported) == (["made"], [])


def test_a_refused_connection_is_reported_as_lost(reactor: PollReactor):
    engine = MemoryServer().engine
    engine.config.assign("bind-source-addr", b"127.0.0.1")
    user = User()
    TcpNetwork(engine.config, engine.log, reactor).connect("127.0.0.1", 1, user, 5)
    turn(reactor, lambda: len(user.reported) == 1)
    assert "refused" in user.reported[0]


def test_an_exception_in_a_handler_closes_only_its_link(reactor: PollReactor):
    server = MemoryServer()
    port, _ = echo(reactor)
    link, user = linked(reactor, port, server)
    user.fails = True
    link.send(b"x")
    turn(reactor, lambda: len(user.reported) == 2)
    assert user.reported[1] == "lost: a defect of this server"
    assert any("a defect" in text for _, text in server.logged)


def test_a_replica_follows_its_primary_over_real_sockets(reactor: PollReactor, tmp_path: Path):
    from miniredis.config.config import Config
    from miniredis.server.protocol import SessionFactory

    servers = []
    for name in ("a", "b"):
        folder = tmp_path / name
        folder.mkdir()
        config = Config()
        config.assign("dir", str(folder).encode())
        config.assign("repl-diskless-sync-delay", b"0")
        server = MemoryServer(config)
        edge = ReplicationService(server.engine, reactor, start_silent_child, lambda size: True)
        factory = SessionFactory(server.engine, lambda call: reactor.callLater(0, call))
        port = reactor.listenTCP(0, factory, interface="127.0.0.1").getHost().port
        config.assign("port", b"%d" % port)
        servers.append((server, edge, port))
    (primary, first, port), (replica, second, _) = servers
    replica.engine.config.assign("replicaof", b"127.0.0.1 %d" % port)
    client = primary.connect()
    client.call(b"SET", b"k", b"x" * 100_000)
    for _, edge, _ in servers:
        edge.privilegedStartService()
        edge.startService()
    watcher = replica.connect()

    def is_there() -> bool:
        for server, edge, _ in servers:
            server.advance(0.01)
            edge.tick()
        return watcher.call(b"GET", b"later") == b"$1\r\n1\r\n"

    turn(reactor, lambda: second.replication.is_link_up() or is_there())
    client.call(b"SET", b"later", b"1")
    turn(reactor, is_there)
    assert watcher.call(b"STRLEN", b"k") == b":100000\r\n"
    for _, edge, _ in servers:
        edge.stopService()
    assert first.replication.replicas() != []


def test_the_state_of_min_sync_replicas_is_a_file_for_each_port(tmp_path: Path):
    server = MemoryServer()
    server.engine.config.assign("dir", bytes(tmp_path))
    storage = FileStorage(server.engine.config)
    storage.save_state(b"")
    assert storage.load_state() == b""
    storage.save_state(b"group 000001\n")
    assert [path.name for path in tmp_path.iterdir()] == ["sync-6379.state"]
    assert storage.load_state() == b"group 000001\n"
    storage.save_state(b"")
    assert not list(tmp_path.iterdir())
