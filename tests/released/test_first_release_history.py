"""What the first release accepted gives the same data here: from its snapshot, its log and its replication stream."""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.formats.aof import checksum_line, checksum_record, encode_command
from miniredis.formats.first_release import FirstReleaseScan, is_first_release_base, is_first_release_file
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer
from released.history import DEEP, ITEMS, answers, words
from replication.world import Node, ServerNetwork

HISTORY = Path(__file__).with_name("history_214acce")
EXPECTED = json.loads((HISTORY / "answers.json").read_text())
INCREMENT = Path("appendonlydir", "appendonly.aof.1.incr.aof")


def loaded(folder: Path, **options: str) -> DiskServer:
    return DiskServer(folder, **{"appendonly": "yes", **options}).load()


def has_the_history(server: DiskServer | Node) -> bool:
    assert answers(server.connect().call) == EXPECTED
    return not server.said("CRITICAL")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return Path(shutil.copytree(HISTORY, tmp_path / "files"))


def test_the_snapshot_is_loaded_completely(folder: Path) -> None:
    assert has_the_history(loaded(folder, appendonly="no"))


@pytest.mark.parametrize("checksums", ["yes", "no"])
def test_the_log_is_replayed_by_the_old_rules_and_later_writes_by_the_new(folder: Path, checksums: str) -> None:
    if checksums == "no":
        log = folder / INCREMENT
        log.write_bytes(re.sub(rb"#CRC64:\w+:\d+\r\n", b"", log.read_bytes()))
    server = loaded(folder, aof_checksum=checksums)
    assert has_the_history(server)
    client = server.connect()
    for line in ("BF.RESERVE new 0.01 100", f"BF.MADD new {ITEMS}", "JSON.MERGE json0 $.a null"):
        client.call(*words(line))
    assert loaded(folder, aof_checksum=checksums).digest() == server.digest()


def test_a_log_that_starts_from_the_snapshot_follows_the_new_rules(folder: Path) -> None:
    shutil.rmtree(folder / "appendonlydir")
    server = loaded(folder)
    server.client().run("BF.ADD new item")
    assert loaded(folder).digest() == server.digest()


@pytest.mark.parametrize(("kind", "key"), [(b"BF", b"bloom"), (b"CF", b"cuckoo")])
def test_a_first_chunk_of_the_first_release_replaces_a_filter(folder: Path, kind: bytes, key: bytes) -> None:
    server = loaded(folder)
    client, digest = server.connect(), server.digest()
    chunks, position = [], b"0"
    while (reply := client.call(kind + b".SCANDUMP", key, position).split(b"\r\n", 3))[1] != b":0":
        position = reply[1][1:]
        chunks.append((position, reply[3][:-2]))
    client.session.replays_first_release = True
    assert client.call(kind + b".LOADCHUNK", key, b"1", b"damaged").startswith(b"-ERR")
    assert all(client.call(kind + b".LOADCHUNK", key, *chunk) == b"+OK\r\n" for chunk in chunks)
    assert server.digest() == digest


@pytest.mark.medium_after_first
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_the_data_survives_a_rewrite(folder: Path, preamble: str) -> None:
    server = loaded(folder, aof_use_rdb_preamble=preamble)
    server.client().run("BGREWRITEAOF")
    server.wait_for_child()
    assert has_the_history(loaded(folder))


def replica_of_the_recording(world: ServerNetwork) -> tuple[Node, LogBuffer]:
    """A replica that has received the recorded stream, and its own log."""
    primary, replica = world.add(7001).start(), world.add(7002).start()
    log = LogBuffer()
    primary_link = replica.replication.primary_link
    replica.engine.delivery.log_sinks.append(log)
    replica.engine.delivery.refresh_listening()
    world.delay = lambda: 0.1  # type: ignore[method-assign]
    replica.follow(primary)
    world.run_until(lambda: primary_link.handshake is not None)
    primary.is_paused = True  # the recording answers in its place
    primary_link.link_received(b"+PONG\r\n" + b"+OK\r\n" * 3 + (HISTORY / "stream").read_bytes())
    world.run_until(lambda: replica.call("EXISTS", "last") == b":1\r\n")
    return replica, log


@pytest.mark.medium
def test_a_replica_its_own_log_and_its_replicas_follow_the_first_release(tmp_path: Path) -> None:
    world = ServerNetwork()
    replica, log = replica_of_the_recording(world)
    assert has_the_history(replica) and replica.is_in_step()
    (tmp_path / "appendonly.aof").write_bytes(log.take())
    assert has_the_history(loaded(tmp_path))
    second = world.add(7003).start()
    second.follow(replica)
    world.run_until(second.is_in_step)
    assert second.replication.primary_link.follows_first_release
    # Its stream is then that of this release.
    replica.call("REPLICAOF", "NO", "ONE")
    replica.write("JSON.MERGE", "json0", "$.a", "null")
    world.run_until(lambda: second.is_in_step() and second.digest() == replica.digest())
    assert not second.replication.primary_link.follows_first_release


def test_snapshots_of_redis_with_the_same_version_number_are_told_apart() -> None:
    ours = {b"redis-ver": b"7.2.4", b"aof-base": b"0", b"repl-id": b"a" * 40, b"repl-offset": b"5"}
    assert is_first_release_file(ours) and not is_first_release_file(dict(reversed(ours.items())))
    base = {**ours, b"aof-base": b"1"}
    assert is_first_release_base(base, 10) and not is_first_release_base(base, 11)
    replica = ServerNetwork().add(7002, replicaof="127.0.0.1 7001")
    replica.replication.prepare()
    replica.replication.take_origin(ours)
    assert replica.replication.replication_id() != ours[b"repl-id"]


@pytest.mark.parametrize("size", [1, 7, 1000])
def test_the_end_of_the_old_commands_is_found_in_chunks_of_any_size(size: int) -> None:
    command = encode_command([b"SET", b"k", b"\r\n" + checksum_line(0, 5)])
    old = (command + checksum_line(0, len(command))) * 2
    text = old + command + checksum_record(0, len(command)) + command
    scan = FirstReleaseScan(0, True)
    assert any(scan.feed(text[at : at + size]) for at in range(0, len(text), size))
    assert scan.end == len(old) and not scan.is_open_ended


def replayed(folder: Path, *lines: str, **options: str) -> DiskServer:
    """A server that has loaded these commands from a log without any sign of its origin."""
    (folder / "appendonly.aof").write_bytes(b"".join(encode_command(words(line)) for line in lines))
    return loaded(folder, **options)


@pytest.mark.parametrize(
    "lines",
    [
        ["BF.RESERVE k 0.001 5000 EXPANSION 0"],
        ["CF.RESERVE k 1"],
        ["CF.RESERVE k 2 BUCKETSIZE 1", *["CF.INSERT k ITEMS a"] * 80],
        [f"JSON.SET k $ {DEEP}"],
        ["JSON.SET k $.created.path 1"],
        ["TS.ADD k 1 -inf"],
        ["TS.CREATE k RETENTION 0 CHUNK_SIZE 4096 ENCODING compressed LABELS retention a,b"],
        ["SETRANGE k 2000000 x", "APPEND k y", "SETBIT k 17000000 1"],
    ],
)
def test_limits_and_settings_for_clients_do_not_apply_to_a_log(tmp_path: Path, lines: list[str]) -> None:
    server = replayed(tmp_path, *lines, proto_max_bulk_len="1mb")
    assert not server.said("CRITICAL") and server.client().run("EXISTS k") == b":1\r\n"


def test_a_command_that_fails_in_the_log_is_reported(tmp_path: Path) -> None:
    server = replayed(tmp_path, "SET k word", *["INCR k"] * 30, "SET after 1")
    assert server.said("failed: INCR b'k': ERR value is not an integer")
    assert server.said("30 commands of the append only file failed")
    assert sum("CRITICAL" in text for _, text in server.logged) == 21
    assert b"unexpected_error_replies:30" in server.client().run("INFO stats")
    assert server.client().run("EXISTS after") == b":1\r\n"


def test_a_log_that_needs_more_databases_stops_the_start(tmp_path: Path) -> None:
    with pytest.raises(LoadError, match="SELECT b'20' fails"):
        replayed(tmp_path, "SELECT 20", "SET k v")
