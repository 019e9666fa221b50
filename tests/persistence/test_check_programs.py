"""miniredis-check-rdb and miniredis-check-aof."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from miniredis import REDIS_VERSION, __version__
from miniredis.formats.aof import checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.persistence.checks import check_aof, check_rdb
from miniredis.persistence.loading import LoadError
from persistence.harness import Start, fill
from work import tracing_memory


def rdb(*words: str) -> tuple[int, str]:
    lines: list[str] = []
    return check_rdb.run(words, lines.append), "\n".join(lines)


def log(*words: str) -> tuple[int, str]:
    lines: list[str] = []
    return check_aof.run(words, lines.append), "\n".join(lines)


def test_check_rdb_describes_a_file_and_finds_damage(server, tmp_path):
    fill(server)
    server.client().run("SAVE")
    path = tmp_path / "dump.rdb"
    status, text = rdb(str(path))
    assert status == 0
    assert f"redis-ver = {REDIS_VERSION}" in text and "4 of type string" in text and "9 keys, 1 of them expire" in text
    path.write_bytes(path.read_bytes().replace(b"value", b"vAlue"))
    status, text = rdb(str(path))
    assert status == 1 and "Wrong RDB checksum" in text
    path.write_bytes(path.read_bytes()[:60])
    assert rdb(str(path))[0] == 1
    assert rdb(str(tmp_path / "none"))[0] == 1
    assert rdb() == (1, "Usage: miniredis-check-rdb <file.rdb | folder>")
    path.write_bytes(b"REDIS0003\xf5\x0c#!lua name=l\xff")
    assert "1 function libraries" in rdb(str(path))[1]


@pytest.mark.parametrize("zeros", [0, 1, 5000])
def test_check_aof_fix_cuts_an_incomplete_last_record(start: Start, tmp_path: Path, zeros: int) -> None:
    server = start(appendonly="yes")
    fill(server)
    folder = tmp_path / "appendonlydir"
    manifest = str(folder / "appendonly.aof.manifest")
    status, text = log(manifest)
    assert status == 0 and "base.rdb" in text and "as they were written" in text
    increment = folder / "appendonly.aof.1.incr.aof"
    good = increment.read_bytes()
    increment.write_bytes(good + encode_command([b"SET", b"torn", b"1"])[:-5] + bytes(zeros))
    assert log(manifest)[0] == 1
    status, text = log("--fix", manifest)
    assert status == 0 and "cut at offset" in text
    assert increment.read_bytes() == good
    assert start(appendonly="yes").digest() == server.digest()


def test_check_aof_needs_force_to_cut_other_damage(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes")
    client = server.client()
    client.run("SET a 1")
    assert server.persistence.log.flush()  # adds a checksum
    digest = server.digest()
    client.run("SET b 1")
    assert server.persistence.log.flush()
    path = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
    text = path.read_bytes()
    path.write_bytes(text.replace(b"\r\nb\r\n", b"\r\nz\r\n"))
    assert log("--fix", str(path))[0] == 1
    assert log("--fix", "--force", str(path))[0] == 0
    assert start(appendonly="yes").digest() == digest


def test_check_aof_truncates_a_log_to_a_timestamp(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes", aof_timestamp_enabled="yes")
    client = server.client()
    client.run("SET a 1")
    digest = server.digest()
    moment = server.engine.keyspace.now_ms // 1000
    server.advance(10)
    client.run("SET b 1")
    path = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
    manifest = str(tmp_path / "appendonlydir" / "appendonly.aof.manifest")
    assert log("--truncate-to-timestamp", str(moment + 100), manifest)[0] == 0
    status, text = log("--truncate-to-timestamp", str(moment + 5), manifest)
    assert status == 0 and "before what was written later" in text
    assert start(appendonly="yes").digest() == digest
    assert b"SET\r\n$1\r\nb" in path.with_name(path.name + ".unread-1").read_bytes()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("stamps", ["yes", "no"])
@pytest.mark.parametrize("named", ["appendonly.aof.manifest", "appendonly.aof.2.incr.aof"])
def test_check_aof_refuses_a_time_that_the_log_does_not_reach(
    start: Start, tmp_path: Path, preamble: str, stamps: str, named: str
) -> None:
    server = start(appendonly="yes", aof_timestamp_enabled=stamps, aof_use_rdb_preamble=preamble)
    moment = server.persistence.engine.keyspace.now_ms // 1000
    server.advance(10)
    server.finish("BGREWRITEAOF")
    server.advance(10)
    server.client().run("SET later 1")
    status, text = log("--truncate-to-timestamp", str(moment), str(tmp_path / "appendonlydir" / named))
    assert status == 1 and "Nothing was changed" in text
    assert start(appendonly="yes").digest() == server.digest()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("option", ["--fix", "--fix --force", "--renew-checksums"])
@pytest.mark.parametrize("is_last", [True, False])
def test_the_keys_return_when_flushall_is_deleted_from_the_log(
    start: Start, tmp_path: Path, option: str, is_last: bool
) -> None:
    server = start(appendonly="yes", save="3600 1")
    fill(server)
    server.client().run("FLUSHALL")
    if not is_last:
        server.client().run("BGREWRITEAOF")
        server.persistence.rewriter.cancel()
    server.client().run("SET later 1")
    assert server.persistence.stop(None)
    path = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
    edited = path.read_bytes().replace(encode_command([b"FLUSHALL"]), b"")
    path.write_bytes(edited)
    with pytest.raises(LoadError, match="miniredis-check-aof --fix"):
        start(appendonly="yes")
    assert log(*option.split(), str(path.with_name("appendonly.aof.manifest")))[0] == 0
    assert start(appendonly="yes").engine.keyspace.total_keys() == 10
    assert path.with_name(path.name + ".unread-1").read_bytes() == edited


def test_renewed_checksums_keep_the_form_of_the_first_release(tmp_path: Path) -> None:
    written = (
        Path(__file__).parents[1] / "released/files/214acce/appendonlydir/appendonly.aof.2.incr.aof"
    ).read_bytes()
    path = tmp_path / "log.aof"
    path.write_bytes(encode_command([b"PING"]) + written)
    assert log("--fix", str(path))[0] == 0 and log(str(path))[0] == 0
    assert path.read_bytes().count(b"\n#CRC64:") == written.count(b"\n#CRC64:") > 0
    assert b"PING\r\n$" not in path.read_bytes()


def test_check_aof_finds_an_incomplete_base(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes", aof_use_rdb_preamble="no")
    fill(server)
    server.finish("BGREWRITEAOF")
    folder = tmp_path / "appendonlydir"
    manifest = str(folder / "appendonly.aof.manifest")
    assert log(manifest)[0] == 0
    base = next(folder.glob("*.base.aof"))
    base.write_bytes(encode_command([b"SELECT", b"0"]))
    status, text = log("--fix", manifest)
    assert status == 1 and "bytes were written to it" in text
    (folder / "appendonly.aof.9.base.rdb").write_bytes(b"")
    status, text = log(str(folder / "appendonly.aof.9.base.rdb"))
    assert status == 1 and "unexpected end" in text


def test_check_aof_cuts_only_the_last_file(tmp_path: Path) -> None:
    stamped = b"#TS:100\r\n" + encode_command([b"SET", b"a", b"1"])
    (tmp_path / "one").write_bytes(stamped)
    (tmp_path / "two").write_bytes(stamped)
    manifest = tmp_path / "log.manifest"
    manifest.write_bytes(b"file one seq 1 type i\nfile two seq 2 type i\n")
    assert log("--truncate-to-timestamp", "50", str(manifest))[0] == 1
    (tmp_path / "one").write_bytes(stamped[:-3])
    assert log("--fix", str(manifest))[0] == 1


def test_check_aof_accepts_a_log_with_an_rdb_preamble(server, tmp_path):
    fill(server)
    server.client().run("SAVE")
    path = tmp_path / "log.aof"
    path.write_bytes((tmp_path / "dump.rdb").read_bytes() + encode_command([b"SET", b"a", b"1"]) + b"#note\r\n")
    status, text = log(str(path))
    assert status == 0 and "1 commands" in text


@pytest.mark.parametrize("words", [[], ["--foo", "x"], ["--truncate-to-timestamp", "x", "y"], ["a", "b"]])
def test_check_aof_shows_its_usage(words: list[str]) -> None:
    assert log(*words) == (1, check_aof.USAGE)


def test_check_aof_reports_unreadable_files(tmp_path: Path) -> None:
    assert log(str(tmp_path / "none"))[0] == 1
    (tmp_path / "bad.manifest").write_bytes(b"nonsense\n")
    assert log(str(tmp_path / "bad.manifest"))[0] == 1


@pytest.mark.parametrize("program", [check_rdb, check_aof])
def test_check_programs_exit_with_their_status(program: object, monkeypatch: pytest.MonkeyPatch) -> None:
    actions: dict[int, object] = {}
    monkeypatch.setattr(signal, "signal", actions.__setitem__)
    monkeypatch.setattr(sys, "argv", ["program"])
    with pytest.raises(SystemExit) as ended:
        program.main()  # type: ignore[attr-defined]
    assert ended.value.code == 1
    assert actions == {signal.SIGPIPE: signal.SIG_DFL, signal.SIGINT: signal.SIG_DFL}


@pytest.mark.parametrize(
    ("module", "name"), [("check_rdb", "miniredis-check-rdb"), ("check_aof", "miniredis-check-aof")]
)
@pytest.mark.slow
def test_check_programs_answer_help_and_version(module: str, name: str) -> None:
    def ask(*words: str) -> subprocess.CompletedProcess[str]:
        script = f"from miniredis.persistence.checks.{module} import main; main()"
        return subprocess.run([sys.executable, "-c", script, *words], capture_output=True, text=True, timeout=60)

    text = ask("--help")
    assert text.returncode == 0 and text.stdout.startswith(f"Usage: {name} ") and "--version" in text.stdout
    assert ask("--version").stdout == f"{name} {__version__}\n"
    wrong = ask("--nothing")
    assert (wrong.returncode, wrong.stdout) == (1, text.stdout.splitlines()[0] + "\n")


@pytest.mark.medium
@pytest.mark.parametrize("adding", ["RPUSH k", "XADD k * text"])
def test_check_rdb_holds_a_small_part_of_a_backlog(start: Start, tmp_path: Path, monkeypatch, adding: str) -> None:
    monkeypatch.setattr(check_rdb, "CHUNK", 1 << 16)
    client = start(rdbcompression="no").client()
    for _ in range(200):
        client.call(*adding.encode().split(), bytes(20_000))
    client.run_all("XDEL k 0-1", "XGROUP CREATE k all 0", "XREADGROUP GROUP all one COUNT 99 STREAMS k >", "SAVE")
    assert rdb(str(tmp_path / "dump.rdb"))[0] == 0  # this also imports all that the check needs
    with tracing_memory() as traced:
        assert "1 keys" in rdb(str(tmp_path / "dump.rdb"))[1]
        assert traced()[1] < 1_000_000


def log_with_long_value(tmp_path: Path) -> tuple[Path, bytes]:
    long = bytes(range(256)) * 8000
    text = encode_command([b"SET", b"a", b"1"]) + encode_command([b"HSET", b"k", b"page", long])
    text += encode_command([b"RESTORE", b"r", b"0", long, b"REPLACE", b"ABSTTL"])
    text += checksum_record(crc64(text), len(text)) + encode_command([b"SET", b"b", b"2"])
    (path := tmp_path / "long.aof").write_bytes(text)
    return path, text


def test_check_aof_holds_a_small_part_of_a_long_value(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(check_aof, "CHUNK", 50_001)
    path, text = log_with_long_value(tmp_path)
    with tracing_memory() as traced:
        assert log(str(path)) == (0, f"{path}: 4 commands, {len(text)} bytes, as they were written")
        assert traced()[1] < len(text) // 10


@pytest.mark.medium_after_first
@pytest.mark.parametrize("offset", [57, 99, 50_001, 1_000_000, 2_048_068, 2_048_069, *range(4_096_110, 4_096_140, 3)])
@pytest.mark.parametrize("is_cut", [False, True])
def test_check_aof_finds_the_same_damage_in_a_long_value(tmp_path: Path, monkeypatch, offset, is_cut) -> None:
    path, text = log_with_long_value(tmp_path)
    path.write_bytes(text[:offset] + (b"" if is_cut else b"1" + text[offset + 1 :]))
    monkeypatch.setattr(check_aof, "CHUNK", len(text))
    whole = vars(check_aof.check_aof(str(path)))
    monkeypatch.setattr(check_aof, "CHUNK", 50_001)
    assert vars(check_aof.check_aof(str(path))) == whole and whole["problem"]
