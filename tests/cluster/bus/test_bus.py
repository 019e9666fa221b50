"""The cluster bus and its service, over connections in memory: real frames, signatures and files."""

import time
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest
from twisted.internet.protocol import Factory, Protocol

from miniredis.app.assembly import build_engine
from miniredis.app.checklist import Checklist
from miniredis.cluster.bus import binary_codec
from miniredis.cluster.bus.binary_codec import UNKNOWN, Dialect
from miniredis.cluster.bus.codec import encode
from miniredis.cluster.cluster import Cluster
from miniredis.cluster.protocol.messages import Gossip, Header, Message, Ping, PingKind, Publish
from miniredis.cluster.protocol.node import PRIMARY
from miniredis.cluster.service import ClusterFailed, ClusterService
from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.older_peers import TOO_OLD, UPGRADE

from cluster.frames import Frames
from cluster.wires import Wires

REDIS = Dialect(True)
VALKEY = Dialect(True, is_valkey=True)


class Server:
    """An engine in cluster mode whose connections use shared wires."""

    def __init__(self, wires: Wires, port: int, folder: Path, **directives: str) -> None:
        config = Config()
        config.assign("cluster-enabled", b"yes")
        config.assign("cluster-node-timeout", b"2000")
        config.assign("bind", b"127.0.0.1")
        config.assign("cluster-config-file", str(folder / f"nodes-{port}.conf").encode())
        for name, value in directives.items():
            config.assign(name.replace("_", "-"), value.encode())
        self.logged: list[str] = []
        self.fatal: list[str] = []
        source = TimeSource(
            lambda: 1_700_000_000_000_000 + int(wires.seconds() * 1e6),
            lambda: int((1000 + wires.seconds()) * 1e9),
            wires.callLater,
            time.sleep,
        )
        self.engine: Engine = build_engine(config, source, Random(port), lambda _, text: self.logged.append(text))
        self.edge = ClusterService(self.engine, wires, self.fatal.append, lambda: self.port)
        self.port = port

    def start(self) -> Server:
        self.edge.privilegedStartService()
        self.edge.startService()
        checklist = Checklist(self.engine.config, self.engine.problems)
        checklist.cluster = self.cluster.health
        self.edge.reactor.each_tick.append(checklist.tick)
        return self

    @property
    def cluster(self) -> Cluster:
        assert self.edge.cluster is not None
        return self.edge.cluster

    def call(self, *words: str) -> object:
        self.engine.begin_turn()
        return self.engine.execute(self.engine.own_session(ClientConnection()), [word.encode() for word in words])


def pair(wires: Wires, folder: Path, first: str = "", second: str = "") -> tuple[Server, Server]:
    servers = (
        Server(wires, 7001, folder, cluster_secret=first).start(),
        Server(wires, 7002, folder, cluster_secret=second).start(),
    )
    servers[0].call("CLUSTER", "MEET", "127.0.0.1", "7002")
    wires.run(3)
    return servers


@pytest.mark.parametrize("secret", ["", "our secret"])
def test_nodes_with_equal_secrets_or_without_one_meet(wires: Wires, tmp_path: Path, secret: str) -> None:
    first, second = pair(wires, tmp_path, secret, secret)
    assert len(first.cluster.view.nodes) == len(second.cluster.view.nodes) == 2
    assert first.cluster.view.myself.ip == b"127.0.0.1"
    assert not any("neither signed nor encrypted" in line for line in first.logged)


@pytest.mark.parametrize(("first", "second"), [("one", "two"), ("one", ""), ("", "two")])
def test_nodes_with_different_secrets_do_not_meet(wires: Wires, tmp_path: Path, first: str, second: str) -> None:
    servers = pair(wires, tmp_path, first, second)
    assert not any(node.id == servers[1].cluster.view.myself.id for node in servers[0].cluster.view.nodes.values())
    assert len(servers[1].cluster.view.nodes) == 1
    assert servers[0].edge.bus.refused + servers[1].edge.bus.refused > 0


def test_a_bus_that_anybody_can_join_is_logged(wires: Wires, tmp_path: Path) -> None:
    server = Server(wires, 7001, tmp_path, cluster_bus_port_protected_mode="no").start()
    assert sum("neither signed nor encrypted" in line for line in server.logged) == 1


class Stranger:
    """A client of the bus that sends the bytes of the test."""

    noisy = False

    def __init__(self) -> None:
        self.transport: Any = None
        self.received = b""
        self.is_lost = False

    def buildProtocol(self, addr: Any) -> Any:
        return self

    def makeConnection(self, transport: Any) -> None:
        self.transport = transport

    def dataReceived(self, data: bytes) -> None:
        self.received += data

    def connectionLost(self, reason: Any) -> None:
        self.is_lost = True

    def say(self, wires: Wires, data: bytes) -> None:
        self.transport.write(data)
        wires.flow()


@pytest.mark.parametrize("data", [b"\n", b"GET / HTTP/1.1\r\n\r\n", b"x" * 20_000, b"M1 PING " + b"a" * 300 + b"\n"])
def test_an_invalid_frame_ends_the_link_and_changes_nothing(wires: Wires, tmp_path: Path, data: bytes) -> None:
    server = Server(wires, 7001, tmp_path).start()
    before = server.cluster.view.nodes.copy()
    stranger = Stranger()
    wires.connectTCP("127.0.0.1", 17001, stranger)
    wires.flow()
    stranger.say(wires, data)
    assert stranger.is_lost
    assert server.edge.bus.refused == 1
    assert server.cluster.view.nodes == before


@pytest.mark.parametrize("is_binary", [False, True])
def test_frames_of_unknown_nodes_are_answered_and_change_nothing(wires: Wires, tmp_path: Path, is_binary: bool) -> None:
    first, _ = pair(wires, tmp_path)
    third = Server(wires, 7003, tmp_path).start()
    ping = Ping(third.cluster.participant.header(), PingKind.PING, [])
    stranger = Stranger()
    wires.connectTCP("127.0.0.1", 17001, stranger)
    wires.flow()
    stranger.say(wires, binary_codec.encode(ping, UNKNOWN, 0, False) if is_binary else encode(ping)[0] + b"\n")
    if is_binary:
        pong, _ = binary_codec.decode(stranger.received, 0, False)
        assert isinstance(pong, Ping)
        assert pong.kind == PingKind.PONG
    else:
        assert stranger.received.startswith(b"M1 PONG")
    assert len(first.cluster.view.nodes) == 2


@pytest.mark.parametrize("is_binary", [False, True])
def test_frames_behind_the_one_that_closes_a_link_are_ignored(wires: Wires, tmp_path: Path, is_binary: bool) -> None:
    server = Server(wires, 7001, tmp_path).start()
    ping = Ping(server.cluster.participant.header(), PingKind.PING, [])
    closed = []
    server.cluster.participant.receive = lambda link, message: closed.append(link.close())
    stranger = Stranger()
    wires.connectTCP("127.0.0.1", 17001, stranger)
    wires.flow()
    stranger.say(wires, 2 * (binary_codec.encode(ping, UNKNOWN, 0, False) if is_binary else encode(ping)[0] + b"\n"))
    assert len(closed) == 1


@pytest.mark.parametrize("is_binary", [False, True])
def test_an_older_miniredis_is_refused_and_logged_once(wires: Wires, tmp_path: Path, is_binary: bool) -> None:
    server, other = (Server(wires, port, tmp_path).start() for port in (7001, 7002))
    meet = Ping(replace(other.cluster.participant.header(), flags=PRIMARY), PingKind.MEET, [])
    frame = binary_codec.encode(meet, UNKNOWN, 0, False, tells_lines=True) if is_binary else encode(meet)[0] + b"\n"
    for _ in range(3):
        older = Stranger()
        wires.connectTCP("127.0.0.1", 17001, older)
        wires.flow()
        older.say(wires, frame)
        assert older.received == b""
    assert (len(server.cluster.view.nodes), server.edge.bus.refused) == (1, 3)
    assert sum(TOO_OLD in line and UPGRADE in line for line in server.logged) == 1


def test_a_stop_closes_the_links_in_the_order_of_their_arrival(wires: Wires, tmp_path: Path) -> None:
    """A seed of the simulation would not repeat otherwise."""
    server, closed = Server(wires, 7000, tmp_path).start(), []
    for _ in range(20):
        wires.connectTCP("127.0.0.1", 17000, Factory.forProtocol(Protocol))
    wires.flow()
    for end in wires.ends[::2]:
        end.protocol.connectionLost = lambda reason, end=end: closed.append(end)
    server.edge.bus.stop()
    wires.flow()
    assert closed == wires.ends[::2]


def test_miniredis_nodes_continue_with_lines(wires: Wires, tmp_path: Path) -> None:
    first, second = pair(wires, tmp_path)
    assert first.edge.bus.refused == second.edge.bus.refused == 0
    assert all(protocol.writes_lines for server in (first, second) for protocol in server.edge.bus.protocols)


def test_miniredis_nodes_exchange_zones_and_forgotten_nodes(wires: Wires, tmp_path: Path) -> None:
    """Lines have no fields for these."""
    first, second = (Server(wires, port, tmp_path, availability_zone=f"zone-{port}").start() for port in (7001, 7002))
    third = Server(wires, 7003, tmp_path).start()
    for server in (second, third):
        server.call("CLUSTER", "MEET", "127.0.0.1", "7001")
    wires.run(4)
    for server in (first, third):
        assert server.cluster.view.nodes[second.cluster.view.myself.id].zone == b"zone-7002"
    third.edge.stopService()
    name = third.cluster.view.myself.id
    first.call("CLUSTER", "FORGET", name.decode())
    wires.run(2)
    assert name not in second.cluster.view.nodes
    assert second.edge.bus.refused == 0


class RealNode(Stranger):
    """A client of the bus that behaves like a Valkey node; its id is 40 times `e`."""

    def __init__(self, wires: Wires, dialect: Dialect = VALKEY) -> None:
        super().__init__()
        self.wires = wires
        self.dialect = dialect
        wires.listeners[17009] = self

    def header(self) -> Header:
        return Header(b"e" * 40, 1, 7009, 0, 17009, b"127.0.0.1", b"", b"", b"5" * 40, b"", 1, 1, 0, (), True)

    def tell(self, message: Message) -> None:
        self.say(self.wires, binary_codec.encode(message, self.dialect, 0, False))

    def heard(self) -> list[Message | None]:
        frames = Frames().cut(self.received)
        self.received = b""
        return [binary_codec.decode(frame, 0, False)[0] for frame in frames]


@pytest.fixture
def met(wires: Wires, tmp_path: Path) -> tuple[Server, RealNode]:
    """A miniredis node that has met a Valkey node, over the link that the former opened."""
    server = Server(wires, 7001, tmp_path).start()
    real = RealNode(wires)
    server.call("CLUSTER", "MEET", "127.0.0.1", "7009")
    wires.run(0.3)
    (meeting,) = real.heard()
    assert isinstance(meeting, Ping)
    assert meeting.kind == PingKind.MEET
    real.tell(Ping(real.header(), PingKind.PONG, []))
    assert b"e" * 40 in server.cluster.view.nodes
    return server, real


def test_valkey_nodes_receive_published_messages_without_a_header(met: tuple[Server, RealNode]) -> None:
    server, real = met
    server.call("PUBLISH", "news", "hello")
    real.wires.flow()
    assert real.heard() == [Publish(None, b"news", b"hello", False)]


def test_a_message_without_a_header_belongs_to_the_last_sender_on_the_link(met: tuple[Server, RealNode]) -> None:
    server, real = met
    heard: list[bytes] = []
    server.cluster.world.published = lambda channel, message, _: heard.append(message)  # type: ignore[method-assign]
    caller = RealNode(real.wires)
    real.wires.connectTCP("127.0.0.1", 17001, caller)
    real.wires.flow()
    caller.tell(Publish(None, b"news", b"from a stranger", False))
    caller.tell(Ping(caller.header(), PingKind.PING, []))
    caller.tell(Publish(None, b"news", b"hello", False))
    caller.tell(Publish(caller.header(), b"news", b"hello again", True))
    assert heard == [b"hello", b"hello again"]
    assert not caller.is_lost


def test_nodes_tell_each_other_of_a_forgotten_node(met: tuple[Server, RealNode]) -> None:
    server, real = met
    view = server.cluster.view
    third = b"d" * 40
    gossip = Gossip(third, b"127.0.0.1", 7010, 0, 17010, 1, 0)
    real.tell(Ping(real.header(), PingKind.PONG, [gossip]))
    assert third in view.nodes
    real.tell(Ping(real.header(), PingKind.PONG, [], [(third, 60), (view.myself.id, 60)]))
    real.tell(Ping(real.header(), PingKind.PONG, [gossip]))
    assert third not in view.nodes
    assert view.myself.id in view.nodes
    real.heard()
    real.wires.run(1.5)
    pings = [message for message in real.heard() if isinstance(message, Ping)]
    assert pings[0].forgotten[0][0] == third


def test_a_forgotten_node_can_be_met_again(met: tuple[Server, RealNode]) -> None:
    server, real = met
    server.call("CLUSTER", "FORGET", "e" * 40)
    assert server.cluster.view.forgotten() == [(b"e" * 40, 60)]
    real.wires.run(5)
    server.call("CLUSTER", "MEET", "127.0.0.1", "7009")
    real.wires.run(0.3)
    real.tell(Ping(real.header(), PingKind.PONG, []))
    assert b"e" * 40 in server.cluster.view.nodes
    assert server.cluster.view.forgotten() == []
    # Other nodes still report it as forgotten for the rest of the minute.
    real.tell(Ping(real.header(), PingKind.PONG, [], [(b"e" * 40, 55)]))
    assert b"e" * 40 in server.cluster.view.nodes
    real.tell(Ping(real.header(), PingKind.PONG, [], [(b"e" * 40, 60)]))
    assert b"e" * 40 not in server.cluster.view.nodes


def test_redis_nodes_use_the_smallest_secret_of_the_cluster(wires: Wires, tmp_path: Path) -> None:
    server = Server(wires, 7001, tmp_path).start()
    view = server.cluster.view
    real = RealNode(wires, REDIS)
    server.call("CLUSTER", "MEET", "127.0.0.1", "7009")
    wires.run(0.3)
    for secret in (b"0" * 40, b"f" * 40):
        frame = binary_codec.encode(
            Ping(replace(real.header(), secret=secret), PingKind.PONG, []), real.dialect, 0, False
        )
        # Clear the flags that identify Valkey.
        real.say(wires, frame[:2250] + b"\0\x11" + frame[2252:])
        assert view.internal_secret == b"0" * 40


def test_cluster_secret_refuses_nodes_without_one(wires: Wires, tmp_path: Path) -> None:
    server = Server(wires, 7001, tmp_path, cluster_secret="our secret").start()
    caller = RealNode(wires)
    wires.connectTCP("127.0.0.1", 17001, caller)
    wires.flow()
    caller.tell(Ping(caller.header(), PingKind.MEET, []))
    assert caller.is_lost
    assert any("have no cluster-secret" in line for line in server.logged)
    assert len(server.cluster.view.nodes) == 1


@pytest.mark.parametrize("start", [b"RCmb\xff\xff\xff\xff", b"RCmb\0\0\0\0", b"RCmb\0\0\x08\xd0\0\x09"])
def test_an_invalid_binary_frame_ends_only_its_link(met: tuple[Server, RealNode], start: bytes) -> None:
    server, real = met
    before = server.cluster.view.nodes.copy()
    caller = RealNode(real.wires)
    real.wires.connectTCP("127.0.0.1", 17001, caller)
    real.wires.flow()
    caller.say(real.wires, start + bytes(2256 - len(start)))
    assert caller.is_lost
    assert server.edge.bus.refused == 1
    assert server.cluster.view.nodes == before
    assert not real.is_lost


def test_a_link_over_cluster_link_sendbuf_limit_is_closed(wires: Wires, tmp_path: Path) -> None:
    first, _ = pair(wires, tmp_path)
    first.call("CONFIG", "SET", "cluster-link-sendbuf-limit", "10000")
    for end in wires.ends:
        end.is_stuck = True
    first.call("PUBLISH", "news", "x" * 20_000)
    wires.flow()
    assert first.edge.bus.limit_exceeded > 0
    info = first.call("CLUSTER", "INFO")
    assert b"total_cluster_links_buffer_limit_exceeded:0" not in info.text  # type: ignore[attr-defined]


def test_a_stopped_node_is_marked_as_failed_until_it_returns(wires: Wires, tmp_path: Path) -> None:
    first, second = pair(wires, tmp_path)
    second.edge.stopService()
    wires.run(3)
    assert b"fail" in first.cluster.view.nodes[second.cluster.view.myself.id].flag_names()
    again = Server(wires, 7002, tmp_path).start()
    assert again.cluster.view.myself.id == second.cluster.view.myself.id
    wires.run(3)
    assert b"fail" not in first.cluster.view.nodes[second.cluster.view.myself.id].flag_names()
    first.edge.stopService()


def test_errors_that_stop_the_start_of_a_cluster_node(wires: Wires, tmp_path: Path) -> None:
    running = Server(wires, 7001, tmp_path).start()
    with pytest.raises(ClusterFailed, match="already used by a different server"):
        Server(wires, 7001, tmp_path).start()
    running.edge.stopService()
    (tmp_path / "nodes-7002.conf").write_bytes(b"nonsense\n")
    with pytest.raises(ClusterFailed, match="corrupted cluster config file"):
        Server(wires, 7002, tmp_path).start()
    with pytest.raises(ClusterFailed, match="No such file"):
        Server(wires, 7003, tmp_path / "missing").start()
    wires.used.add(17004)
    with pytest.raises(ClusterFailed, match="Failed listening on port 17004"):
        Server(wires, 7004, tmp_path).start()
    with pytest.raises(ClusterFailed, match="Failed listening"):
        Server(wires, 7004, tmp_path, bind="-127.0.0.9").start()
    with pytest.raises(ClusterFailed, match="too high"):
        Server(wires, 60000, tmp_path).start()


def test_a_full_disk_stops_the_server_unless_saving_is_best_effort(wires: Wires, tmp_path: Path) -> None:
    server = Server(wires, 7001, tmp_path).start()
    server.edge.file.path = str(tmp_path / "missing" / "nodes.conf")
    server.call("CLUSTER", "SAVECONFIG")
    assert server.fatal == ["Fatal: can't update cluster config file."]
    server.call("CONFIG", "SET", "cluster-config-save-behavior", "best-effort")
    server.call("CLUSTER", "SAVECONFIG")
    assert len(server.fatal) == 1


def test_an_exception_in_a_tick_is_logged_and_ticks_continue(wires: Wires, tmp_path: Path) -> None:
    server = Server(wires, 7001, tmp_path).start()
    ticks: list[int] = []

    def broken() -> None:
        ticks.append(1)
        raise ValueError("oh dear")

    server.cluster.participant.tick = broken  # type: ignore[method-assign]
    wires.run(0.5)
    assert len(ticks) == 5
    assert any("oh dear" in line for line in server.logged)
