"""What the first release accepted gives the same data here: from its snapshot, its log and that of a replica."""

import json
import re
import shutil
from pathlib import Path

import pytest

from miniredis.data_folder.old_formats.older_log import FIRST_FORMAT, OlderLog, checksum_line
from miniredis.formats.aof import checksum_record, encode_command, release_line
from miniredis.persistence.loading import LoadError
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import OK
from persistence.harness import DiskServer
from released.history import DEEP, ITEMS, answers, words

HISTORY = Path(__file__).with_name("history_214acce")
EXPECTED = json.loads((HISTORY / "answers.json").read_text())
INCREMENT = Path("appendonlydir", "appendonly.aof.1.incr.aof")


def loaded(folder: Path, **options: str) -> DiskServer:
    return DiskServer(folder, **{"appendonly": "yes", **options}).load()


def has_the_history(server: DiskServer) -> bool:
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

    def load_chunk(*chunk: bytes) -> object:
        return server.engine.storage.run_older(
            client.session.context, [kind + b".LOADCHUNK", key, *chunk], FIRST_FORMAT
        )

    assert isinstance(load_chunk(b"1", b"damaged"), ReplyError)
    assert all(load_chunk(*chunk) is OK for chunk in chunks)
    assert server.digest() == digest


@pytest.mark.medium_after_first
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_the_data_survives_a_rewrite(folder: Path, preamble: str) -> None:
    server = loaded(folder, aof_use_rdb_preamble=preamble)
    server.client().run("BGREWRITEAOF")
    server.wait_for_child()
    assert has_the_history(loaded(folder))


def test_the_log_of_a_replica_of_the_first_release_is_replayed_by_the_old_rules(tmp_path: Path) -> None:
    shutil.copy(HISTORY / "replica.aof", tmp_path / "appendonly.aof")
    assert has_the_history(loaded(tmp_path))


@pytest.mark.medium_after_first
@pytest.mark.parametrize("options", [{}, {"aof_use_rdb_preamble": "no"}, {"hot_memory": "1mb"}], ids=str)
def test_the_first_start_converts_the_log(folder: Path, options: dict[str, str]) -> None:
    server = loaded(folder, **options)
    server.poll_and_wait()
    server.persistence.rewriter.finish()
    assert server.persistence.stop(save=False) and not (folder / INCREMENT).exists()
    server = loaded(folder, **options)
    assert has_the_history(server) and not server.persistence.rewriter.is_scheduled


@pytest.mark.parametrize(("rdb_version", "number"), [(10, 1), (11, 0)])
def test_a_base_of_redis_with_the_same_version_number_is_told_apart(rdb_version: int, number: int) -> None:
    older = OlderLog()
    older.note_base({b"redis-ver": b"7.2.4", b"aof-base": b"1"}, rdb_version)
    list(older.scan([b"some commands"], 0))
    assert older.format_of([b"JSON.SET"], 13) == number


COMMAND = encode_command([b"JSON.SET", b"k", b"\r\n" + checksum_line(0, 5)])


@pytest.mark.parametrize("size", [1, 7, 1000])
@pytest.mark.parametrize(
    ("old", "later"),
    [
        ((COMMAND + checksum_line(0, len(COMMAND))) * 2, COMMAND + checksum_record(0, len(COMMAND))),
        (COMMAND + checksum_line(0, len(COMMAND)), COMMAND + release_line()),
        (COMMAND * 2, encode_command([b"PING", b"#END:miniredis-0.1"])),
        (COMMAND * 2, release_line()),
    ],
)
def test_the_end_of_the_old_commands_is_found_in_chunks_of_any_size(old: bytes, later: bytes, size: int) -> None:
    older, text = OlderLog(), old + later + COMMAND
    older.note_base({b"redis-ver": b"7.2.4", b"aof-base": b"1"}, 10)
    list(older.scan([text[at : at + size] for at in range(0, len(text), size)], 0))
    assert [older.format_of([b"JSON.SET"], end) for end in (len(old), len(old) + 1)] == [1, 0]
    list(older.scan([COMMAND], 0))
    assert older.format_of([b"JSON.SET"], len(COMMAND)) == 0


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
