"""Small files of state are saved also where they cannot be replaced, as when a container mounts them alone."""

import errno
import os
from functools import partial

import pytest

from miniredis import operating_system
from miniredis.app.acl_file import keep_users_in_file
from miniredis.cluster.disk import NodesFile, NodesFileInUse
from miniredis.data_folder.disk import Disk
from miniredis.testing.memory import MemoryServer

OLD = b"epoch 9\nleader abc\n"
TEXTS = [b"epoch 10\n", b"epoch 8\nleader def\n", b"epoch 10\nleader abcdefghi\nmore\n"]


def refuse(number, *arguments):
    raise OSError(number, os.strerror(number))


def disk_refusing(operation, number):
    disk = Disk()
    setattr(disk, operation, partial(refuse, number))
    return disk


@pytest.fixture
def file(tmp_path):
    (tmp_path / "state.conf").write_bytes(OLD)
    return tmp_path / "state.conf"


@pytest.mark.parametrize(
    ("operation", "number"),
    [("rename", errno.EBUSY), ("rename", errno.EXDEV), ("open_new", errno.EACCES), ("open_new", errno.EROFS)],
)
def test_a_file_that_cannot_be_replaced_is_written_in_place(file, operation, number):
    disk, inode = disk_refusing(operation, number), file.stat().st_ino
    for save in (partial(disk.save_state, str(file)), partial(NodesFile(str(file), disk).save, sync=False)):
        for text in TEXTS:
            save(text)
            assert (file.read_bytes(), file.stat().st_ino) == (text, inode)
            assert list(file.parent.iterdir()) == [file]


def test_other_errors_and_missing_files_are_reported(file):
    with pytest.raises(OSError, match="No space"):
        disk_refusing("write", errno.ENOSPC).save_state(str(file), b"new\n")
    assert file.read_bytes() == OLD
    with pytest.raises(OSError, match="Read-only"):
        disk_refusing("open_new", errno.EROFS).save_state(f"{file}.missing", b"new\n")


@pytest.mark.parametrize("text", TEXTS)
def test_a_kill_between_two_calls_leaves_the_old_text_or_the_new_one(file, monkeypatch, text):
    seen = set()

    def watch(call, *arguments):
        result = call(*arguments)
        seen.add(file.read_bytes().rstrip(b"\n") + b"\n")
        return result

    with monkeypatch.context() as patch:
        for name in ("open", "write", "ftruncate"):
            patch.setattr(os, name, partial(watch, getattr(os, name)))
        operating_system.overwrite_text(str(file), text)
    assert seen == {OLD, text}


@pytest.mark.parametrize("failing", [1, 2], ids=["while it grows", "while it is overwritten"])
def test_a_full_disk_leaves_the_old_text(file, monkeypatch, failing):
    calls, write = [], os.write

    def write_a_part(descriptor, data):
        calls.append(data)
        if len(calls) == failing:
            write(descriptor, data[:7])
            refuse(errno.ENOSPC)
        return write(descriptor, data)

    with monkeypatch.context() as patch:
        patch.setattr(os, "write", write_a_part)
        with pytest.raises(OSError, match="No space"):
            operating_system.overwrite_text(str(file), TEXTS[-1])
    assert file.read_bytes() == OLD


def test_users_are_saved_to_a_mounted_file(file):
    file.write_bytes(b"")
    server = MemoryServer()
    keep_users_in_file(server.engine.acl, str(file), False, disk_refusing("rename", errno.EBUSY))
    client = server.connect()
    client.call(b"ACL", b"SETUSER", b"ann", b"on")
    assert client.call(b"ACL", b"SAVE") == b"+OK\r\n"
    assert b"user ann on" in file.read_bytes()


def test_a_nodes_file_in_a_read_only_folder_is_its_own_lock(file, monkeypatch):
    open_file = operating_system.open_file
    monkeypatch.setattr(
        operating_system,
        "open_file",
        lambda path, flags: refuse(errno.EROFS) if flags & os.O_CREAT else open_file(path, flags),
    )
    first = NodesFile(str(file))
    first.lock()
    with pytest.raises(NodesFileInUse):
        NodesFile(str(file)).lock()
    first.unlock()
    with pytest.raises(OSError, match="Read-only"):
        NodesFile(f"{file}.missing").lock()
