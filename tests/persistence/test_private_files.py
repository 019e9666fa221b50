"""New files are for their owner alone, and those that the owner has opened to a group stay so."""

import errno
import os
from pathlib import Path

import pytest

from miniredis.data_folder.disk import Disk

LOG = {"appendonly": "yes"}
KINDS = [LOG, {**LOG, "aof_history_seconds": "1000"}, {**LOG, "hot_memory": "1mb", "maxmemory_policy": "allkeys-lru"}]
#: A group that this user can give a file; another one than that of new files, if there is one.
GROUP = 65534 if os.getuid() == 0 else max([os.getgid(), *os.getgroups()], key=lambda each: each != os.getgid())


@pytest.fixture(autouse=True)
def open_umask():
    before = os.umask(0)
    yield
    os.umask(before)


def rights(path: Path) -> tuple[int, int]:
    return path.stat().st_mode & 0o777, path.stat().st_gid


def share(path: Path, mode: int) -> None:
    os.chown(path, -1, GROUP)
    path.chmod(mode)


def write_everything(server) -> None:
    client = server.client()
    for number in range(40):
        client.call(b"SET", b"%d" % number, os.urandom(50_000))
    client.run("SAVE")
    server.finish("BGREWRITEAOF")
    client.run("SET later 1")
    assert server.persistence.stop(save=True)


def data_in(folder: Path) -> list[Path]:
    """A lock has only the ID of a process, and servers of other users must be able to test it."""
    return [path for path in folder.rglob("*") if path.suffix != ".lock"]


@pytest.mark.parametrize("options", KINDS, ids=str)
def test_new_files_and_folders_are_private(start, tmp_path, options):
    write_everything(start(**options))
    modes = {(path.is_dir(), rights(path)[0]) for path in data_in(tmp_path)}
    assert modes == {(True, 0o700), (False, 0o600)}


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o444])
@pytest.mark.parametrize("command", ["SAVE", "BGSAVE"])
def test_a_snapshot_keeps_its_mode_and_its_group(start, tmp_path, command, mode):
    server = start(appendonly="no")
    server.client().run("SAVE")
    share(path := tmp_path / "dump.rdb", mode)
    server.client().run_all("SET new value", command)
    server.wait_for_child()
    assert b"value" in path.read_bytes() and rights(path) == (mode, GROUP)


@pytest.mark.parametrize("options", KINDS, ids=str)
def test_a_log_that_was_opened_to_a_group_stays_so(start, tmp_path, options):
    server, folder = start(**options), tmp_path / "appendonlydir"
    for path in (old := data_in(folder)):
        share(path, 0o640)
    write_everything(server)
    assert set(data_in(folder)) - set(old)
    assert {path.name: rights(path) for path in data_in(folder) if rights(path) != (0o640, GROUP)} == {}


def test_a_log_with_a_read_only_manifest_gets_files_that_can_be_written(start, tmp_path):
    server = start(**LOG)
    (tmp_path / "appendonlydir/appendonly.aof.manifest").chmod(0o400)
    server.finish("BGREWRITEAOF")
    assert [rights(path)[0] for path in tmp_path.rglob("*.incr.aof")] == [0o600]


def test_the_rights_of_a_group_do_not_pass_to_another(tmp_path, monkeypatch):
    def refuse(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    (path := tmp_path / "file").touch(0o640)
    monkeypatch.setattr(os, "chown", refuse)
    Disk().replace(str(path), b"new")
    assert rights(path)[0] == 0o600


def test_a_device_gives_no_rights(tmp_path):
    (path := tmp_path / "file").symlink_to(os.devnull)
    Disk().replace(str(path), b"new")
    assert rights(path)[0] == 0o600
