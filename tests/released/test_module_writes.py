"""Writes that are now refused or give another result replay as they ran: from a log of 0.7, and from Redis."""

import json
import shutil
from pathlib import Path

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.own_commands import begin_replay
from miniredis.formats.aof import encode_command, release_line
from miniredis.formats.dialects import Dialect, dialect_after
from miniredis.testing.memory import MemoryServer
from modules.servers import call
from persistence.harness import DiskServer
from released.module_writes import answers, writes
from replication.world import Node, ServerNetwork

RECORDED = Path(__file__).with_name("module_writes_541c549a")
EXPECTED = json.loads((RECORDED / "answers.json").read_text())


def replayed(folder: Path) -> DiskServer:
    server = DiskServer(folder, appendonly="yes").load()
    assert not server.said("CRITICAL")
    return server


def test_the_log_of_0_7_gives_its_data_and_later_writes_follow_the_new_rules(tmp_path: Path) -> None:
    shutil.copy(RECORDED / "appendonly.aof", tmp_path)
    server = replayed(tmp_path)
    client = server.connect()
    assert answers(client.call) == EXPECTED
    call(client, "FLUSHALL")
    for command in writes():
        client.call(*command)
    now = answers(client.call)
    assert sum(now[question] != EXPECTED[question] for question in EXPECTED) > 50
    assert answers(replayed(tmp_path).connect().call) == now


ADDS_TO_ARRAY = [b"JSON.NUMINCRBY", b"a", b"$..[?(@>10)]", b"1"]


@pytest.mark.parametrize(
    ("marks", "document", "is_converted"),
    [([], b"[22]", True), ([release_line()], b"[21]", False), ([release_line(), release_line("")], b"[22]", True)],
)
def test_only_commands_without_a_release_follow_the_earlier_rules_and_are_converted(
    tmp_path: Path, marks: list[bytes], document: bytes, is_converted: bool
) -> None:
    commands = map(encode_command, [[b"JSON.SET", b"a", b"$", b"[20]"], ADDS_TO_ARRAY])
    (tmp_path / "appendonly.aof").write_bytes(b"".join([*marks, *commands]))
    server = replayed(tmp_path)
    assert call(server.connect(), "JSON.GET a").split()[1] == document
    assert server.persistence.rewriter.is_scheduled == is_converted


@pytest.mark.parametrize(
    ("lines", "options"),
    [
        (["SET a 1"], {}),
        (["JSON.SET a $ 1"], {"auto_aof_rewrite_percentage": "0"}),
        (["JSON.SET a $ 1", "INCR a"], {}),
    ],
)
def test_an_older_log_stays_if_a_rewrite_is_needless_unwanted_or_would_hide_a_failure(
    tmp_path: Path, lines: list[str], options: dict[str, str]
) -> None:
    (tmp_path / "appendonly.aof").write_bytes(b"".join(encode_command(line.encode().split()) for line in lines))
    assert not DiskServer(tmp_path, appendonly="yes", **options).load().persistence.rewriter.is_scheduled


@pytest.mark.parametrize(
    ("older", "options", "marks"),
    [([], {}, 0), ([], {"aof_use_rdb_preamble": "no"}, 0), ([], {"hot_memory": "1mb"}, 0), ([b"DEL", b"a"], {}, 1)],
)
def test_a_log_names_its_release_in_its_base_or_once_after_older_commands(
    tmp_path: Path, older: list[bytes], options: dict[str, str], marks: int
) -> None:
    if older:
        (tmp_path / "appendonly.aof").write_bytes(encode_command(older))
    for command, has_written in [("GET a", False), ("JSON.SET a $ 1", True), ("JSON.SET a $ 2", True)]:
        server = DiskServer(tmp_path, appendonly="yes", **options).load()
        assert not server.persistence.startup.loaded.older.has_module_commands
        server.client().run(command)
        assert server.persistence.stop(save=False)
        logged = b"".join(path.read_bytes() for path in tmp_path.glob("appendonlydir/*.incr.aof"))
        assert logged.count(release_line()) == marks * has_written


def test_json_mset_as_redis_and_0_6_log_it_stores_the_values_that_have_a_place() -> None:
    client = MemoryServer().connect()
    begin_replay(client.session)
    client.session.dialect = Dialect.EARLIER
    call(client, 'JSON.SET d $ {"o":{"x":1}}')
    assert call(client, "JSON.MSET d $.o {} d $.o.x 2 d $.no.x 3 d $.new 4,5 d $.new 6") == b"+OK\r\n"
    assert call(client, "JSON.GET d").split()[1] == b'{"o":{},"new":4}'


def replica_of(world: ServerNetwork, version: bytes, commands: list[list[bytes]]) -> tuple[Node, LogBuffer]:
    """A replica that has received the commands after an empty snapshot of Redis, and its own log."""
    aux = {b"redis-ver": version, b"used-mem": b"900000", b"repl-id": b"a" * 40, b"aof-base": b"0"}
    fields = [b"\xfa%c%b%c%b" % (len(name), name, len(value), value) for name, value in aux.items()]
    snapshot = b"REDIS0011" + b"".join(fields) + b"\xff" + bytes(8)
    primary, replica, log = world.add(7001).start(), world.add(7002).start(), LogBuffer()
    replica.engine.replying.log_buffer = log
    replica.engine.delivery.log_sinks.append(log)
    log.settle = lambda: log.release(log.appended)
    replica.engine.delivery.refresh_listening()
    world.delay = lambda: 0.1  # type: ignore[method-assign]
    replica.follow(primary)
    link = replica.replication.primary_link
    world.run_until(lambda: link.handshake is not None)
    primary.is_paused = True  # the test answers in its place
    start = b"+PONG\r\n" + b"+OK\r\n" * 5 + b"+FULLRESYNC %b 0\r\n$%d\r\n" % (b"a" * 40, len(snapshot))
    link.link_received(start + snapshot + b"".join(map(encode_command, [*commands, [b"SET", b"last", b"1"]])))
    world.run_until(lambda: replica.call("EXISTS", "last") == b":1\r\n")
    return replica, log


STREAM = """JSON.SET a $ [20,5]; JSON.NUMINCRBY a $..[?(@>10)] 1; JSON.NUMINCRBY a $[1,1] 1
    JSON.SET b $ {"x":1}; JSON.DEL b $.x; JSON.SET c $ [[1,2],[3,4]]; JSON.ARRINSERT c $..* 0 0"""


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("version", "documents"),
    [(b"8.10.0", [b"[21,7]", b"[[0,1,2],[0,3,4]]"]), (b"7.4.2", [b"[22,7]", b"{}", b"[[0,1,2],[0,3,4]]"])],
)
def test_a_replica_its_log_and_its_replicas_have_the_data_of_a_redis(
    tmp_path: Path, version: bytes, documents: list[bytes]
) -> None:
    world = ServerNetwork()
    replica, log = replica_of(world, version, [line.encode().split() for line in STREAM.replace("\n", ";").split(";")])
    (tmp_path / "appendonly.aof").write_bytes(release_line() + log.take())
    for server in (replica, replayed(tmp_path)):
        reply = server.connect().call(b"JSON.MGET", b"a", b"b", b"c", b".")
        assert [line for line in reply.split()[1:] if not line.startswith(b"$")] == documents
    second = world.add(7003).start()
    second.follow(replica)
    world.run_until(lambda: second.call("EXISTS", "last") == b":1\r\n")
    dialect = Dialect.NEWER_REDIS if version == b"8.10.0" else Dialect.EARLIER
    assert second.replication.primary_link.dialect is dialect


def test_a_snapshot_of_miniredis_is_not_taken_for_one_of_redis() -> None:
    for aux in ({b"used-mem": b"0", b"repl-id": b"", b"aof-base": b"0"}, {b"aof-base": b"0", b"repl-id": b""}):
        assert dialect_after({b"redis-ver": b"8.10.0", **aux}) is Dialect.OWN


@pytest.mark.medium
def test_replicas_of_miniredis_keep_its_dialect_through_a_failover() -> None:
    world = ServerNetwork()
    primary, first, second = [world.add(port).start() for port in (7001, 7002, 7003)]
    for replica in (first, second):
        replica.follow(primary)
        world.run_until(replica.is_in_step)
    primary.write("SET", "a", "1")
    world.run_until(lambda: first.digest() == second.digest() == primary.digest())
    first.call("REPLICAOF", "NO", "ONE")
    second.follow(first)
    world.run_until(lambda: second.said("replication ID changed"))
    assert not second.replication.primary_link.stream.session.follows_earlier_rules()
