"""One server at a time writes the append-only files of one name."""

import os
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from miniredis.data_folder.log_lock import LogInUse, LogLock, is_locked
from miniredis.formats.aof import encode_command
from miniredis.persistence.checks import check_aof
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, Start, follow_remedy


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """As the usual fixture, but the servers lock their files, and are named "server 1", "server 2" and so on."""
    servers: list[DiskServer] = []

    def begin(**options: str) -> DiskServer:
        server = DiskServer(tmp_path, **options)
        servers.append(server)
        name = f"server {len(servers)}"
        server.persistence.files.lock = LogLock(lambda: name)
        return server.load()

    yield begin
    for server in servers:
        kill(server)


def kill(server: DiskServer) -> None:
    """End the server as the system does after kill -9: its descriptors are closed, its files stay."""
    server.persistence.rewriter.cancel()
    server.persistence.files.lock.close()


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def fix(*words: object) -> tuple[int, str]:
    lines: list[str] = []
    return check_aof.run([str(word) for word in words], lines.append), "\n".join(lines)


def test_a_second_server_refuses_to_start_and_names_the_first(start: Start, tmp_path: Path) -> None:
    start(appendonly="yes").client().run("SET a 1")
    before = contents(tmp_path)
    with pytest.raises(LoadError, match=r"appendonly\.aof\.\* are in use by server 1"):
        start(appendonly="yes")
    assert contents(tmp_path) == before


@pytest.mark.parametrize("command", ["CONFIG SET appendonly yes", "BGREWRITEAOF"])
def test_a_running_server_cannot_take_the_log_of_another(start: Start, tmp_path: Path, command: str) -> None:
    start(appendonly="yes").client().run("SET a 1")
    second = start()
    before = contents(tmp_path)
    assert second.client().run(command).startswith(b"-ERR")
    assert second.said("in use by server 1")
    assert contents(tmp_path) == before


def test_the_lock_ends_with_the_log(start: Start) -> None:
    first = start(appendonly="yes")
    first.client().run("CONFIG SET appendonly no")
    second = start(appendonly="yes")
    second.client().run("SET a 1")
    kill(second)
    assert start(appendonly="yes").client().run("GET a") == b"$1\r\n1\r\n"


def test_a_rewrite_without_a_log_holds_the_lock_until_it_ends(start: Start) -> None:
    server = start()
    server.client().run("BGREWRITEAOF")
    assert is_locked(server.persistence.files.lock_path())
    server.wait_for_child()
    assert not os.path.exists(server.persistence.files.lock_path())


def test_a_forked_process_does_not_keep_the_lock_of_a_killed_server(start: Start) -> None:
    server = start(appendonly="yes")
    (started, starts), (ended, ends) = os.pipe(), os.pipe()
    pid = os.fork()
    if pid == 0:
        os.write(starts, b"x")
        os.read(ended, 1)
        os._exit(0)
    try:
        os.read(started, 1)
        assert is_locked(server.persistence.files.lock_path())
        kill(server)
        start(appendonly="yes")
    finally:
        os.write(ends, b"x")
        os.waitpid(pid, 0)
        for descriptor in (started, starts, ended, ends):
            os.close(descriptor)


def test_the_lock_stays_when_unread_files_are_set_aside(start: Start, tmp_path: Path) -> None:
    first = start(appendonly="yes")
    first.client().run("SET a 1")
    kill(first)
    assert start().client().run("CONFIG SET appendonly yes") == b"+OK\r\n"
    assert (tmp_path / "appendonlydir.unread-1" / "appendonly.aof.manifest").exists()
    with pytest.raises(LoadError, match="server 2"):
        start(appendonly="yes")


def test_logs_with_different_names_share_a_directory(start: Start, tmp_path: Path) -> None:
    first, second = start(appendonly="yes", appendfilename="a.aof"), start(appendonly="yes", appendfilename="b.aof")
    first.client().run("SET first 1")
    second.client().run("SET second 1")
    kill(second)
    rewritten = tmp_path / "appendonlydir" / "temp-rewriteaof-bg-1.aof"
    rewritten.write_bytes(b"a base of the first server")
    third = start(appendfilename="b.aof")
    third.client().run("CONFIG SET appendonly yes")
    third.wait_for_child()
    kill(third)
    assert start(appendonly="yes", appendfilename="b.aof").client().run("DBSIZE") == b":0\r\n"
    assert rewritten.exists()
    assert sorted(os.listdir(tmp_path / "appendonlydir.unread-1")) == [
        "b.aof.1.base.rdb",
        "b.aof.1.incr.aof",
        "b.aof.manifest",
    ]
    kill(first)
    assert start(appendonly="yes", appendfilename="a.aof").digest() == first.digest()


def test_a_server_without_a_log_neither_cuts_nor_outdates_one_in_use(start: Start) -> None:
    first = start(appendonly="yes")
    first.client().run("SET a 1")
    record = encode_command([b"SET", b"b", b"2"])
    with open(first.persistence.log.path, "ab", 0) as log:
        log.write(record[:9])
        second = start(save="3600 1")
        log.write(record[9:])
    assert second.persistence.stop(None)
    kill(first)
    with pytest.raises(LoadError) as refusal:
        DiskServer(first.folder, appendonly="yes").load()
    follow_remedy(refusal.value, "load the append-only file")
    assert start(appendonly="yes").client().run("EXISTS a b") == b":2\r\n"


def test_a_file_system_without_locks_gets_a_warning(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.operating_system.try_lock", Mock(side_effect=OSError(37, "No locks available")))
    assert start(appendonly="yes").said("against a second server: No locks available")


def test_a_lock_is_given_up_if_its_file_cannot_be_examined(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.operating_system.is_at", Mock(side_effect=[False] * 1000))
    with pytest.raises(OSError, match="cannot be examined"):
        LogLock(str).acquire(str(tmp_path / "x.lock"))


def test_the_text_of_a_lock_file_cannot_forge_log_lines(tmp_path: Path) -> None:
    path = str(tmp_path / "x.lock")
    first = LogLock(lambda: "one\nline more")
    first.acquire(path)
    with pytest.raises(LogInUse, match="in use by another server$"):
        LogLock(str).acquire(path)
    first.release()


@pytest.mark.parametrize("name", ["appendonly.aof.manifest", "appendonly.aof.1.incr.aof"])
@pytest.mark.parametrize("options", ["--fix", "--fix --force", "--truncate-to-timestamp 1"])
def test_check_aof_does_not_change_a_log_in_use(start: Start, tmp_path: Path, name: str, options: str) -> None:
    server = start(appendonly="yes", aof_timestamp_enabled="yes")
    server.client().run("SET a 1")
    with open(server.persistence.log.path, "ab") as log:
        log.write(b"*3\r\n$3\r\nSE")
    before = contents(tmp_path)
    status, text = fix(*options.split(), tmp_path / "appendonlydir" / name)
    assert status == 1 and "in use by server 1" in text
    assert contents(tmp_path) == before


def test_check_aof_does_not_cut_a_file_to_nothing(start: Start, tmp_path: Path) -> None:
    server = start(appendonly="yes")
    server.client().run("SET a 1")
    server.persistence.stop(False)
    kill(server)
    for name in ("appendonly.aof.1.incr.aof", "appendonly.aof.1.base.rdb"):
        path = tmp_path / "appendonlydir" / name
        damaged = path.read_bytes().replace(b"SET", b"GET").replace(b"redis-ver", b"redis-VER")
        path.write_bytes(damaged)
        status, text = fix("--fix", "--force", path)
        assert status == 1 and "nothing would be left" in text
        assert path.read_bytes() == damaged


def test_check_aof_keeps_the_commands_before_damage_and_a_copy_of_the_rest(tmp_path: Path) -> None:
    good, rest = encode_command([b"SET", b"a", b"1"]), b"garbage\r\n" + encode_command([b"SET", b"b", b"2"])
    path = tmp_path / "appendonly.aof"
    path.write_bytes(good + rest)
    assert fix("--fix", "--force", path)[0] == 0
    assert contents(tmp_path) == {path: good, tmp_path / "appendonly.aof.unread-1": rest}
