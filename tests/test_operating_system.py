"""The calls that differ between systems; tests/macos and tests/windows run whole servers with them."""

import ctypes
import errno
import fcntl
import os
import select
import signal
import socket
import sys
from pathlib import Path

import pytest

from miniredis import operating_system
from miniredis.data_folder.disk import Disk
from miniredis.server.hub_loop import BROKEN, READABLE, WRITABLE


def fail_full_sync(monkeypatch: pytest.MonkeyPatch, number: int) -> list[int]:
    """Let F_FULLFSYNC fail with this error; the result collects the descriptors that fsync gets."""

    def refuse(descriptor: int, request: int) -> None:
        raise OSError(number, os.strerror(number))

    synced: list[int] = []
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", refuse)
    monkeypatch.setattr(os, "fsync", synced.append)
    return synced


def test_a_file_system_without_full_sync_gets_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    synced = fail_full_sync(monkeypatch, errno.ENOTSUP)
    operating_system.sync_file(7)
    assert synced == [7]


def test_a_failed_full_sync_is_not_hidden_by_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    synced = fail_full_sync(monkeypatch, errno.EIO)
    with pytest.raises(OSError, match="Input/output error"):
        operating_system.sync_file(7)
    assert synced == []


def test_resident_memory_is_read_from_the_task_info_of_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    def proc_pidinfo(pid: int, flavor: int, argument: object, found: ctypes.Array[ctypes.c_char], size: int) -> int:
        assert (pid, flavor, size) == (os.getpid(), 4, 96)
        found[:16] = bytes(ctypes.c_uint64(1 << 40)) + bytes(ctypes.c_uint64(12_345))
        return size

    monkeypatch.setattr(operating_system.resources, "_proc_pidinfo", proc_pidinfo)
    assert operating_system.resident_bytes() == 12_345


def test_resident_memory_is_the_peak_on_systems_without_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operating_system.resources, "MEMORY_FIGURES", "/proc/self/missing")
    assert operating_system.resident_bytes() > 1 << 20


def test_a_keepalive_time_that_the_kernel_refuses_does_not_end_the_connection() -> None:
    with socket.socket() as client:
        operating_system.tune_client_socket(client, 86_400)
        assert client.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)


def test_the_events_of_the_hub_are_those_of_epoll() -> None:
    if operating_system.has_epoll():
        assert (select.EPOLLIN, select.EPOLLOUT, select.EPOLLERR | select.EPOLLHUP) == (READABLE, WRITABLE, BROKEN)


def test_shared_locks_exclude_only_an_exclusive_one(tmp_path: Path) -> None:
    first, second, third = (operating_system.open_file(tmp_path / "lock", os.O_RDWR | os.O_CREAT) for _ in range(3))
    assert all(operating_system.try_lock(each, operating_system.LockMode.SHARED) for each in (first, second))
    operating_system.close_locked(first)
    assert not operating_system.try_lock(third)
    operating_system.close_locked(second)
    assert operating_system.try_lock(third)
    operating_system.close_locked(third)


WITHOUT_PRCTL = """
import signal
from miniredis import operating_system
operating_system.signals._prctl = None
operating_system.stop_with_parent()
signal.pause()
"""


def test_a_dependent_process_stops_at_the_end_of_its_pipe_where_the_kernel_cannot_tell() -> None:
    with operating_system.start_dependent([sys.executable, "-c", WITHOUT_PRCTL]) as process:
        assert operating_system.is_running(process.pid)
    assert process.returncode == -signal.SIGTERM
    assert not operating_system.is_running(process.pid)
    operating_system.kill(process.pid)


@pytest.mark.parametrize(("is_private", "mode"), [(False, 0o644), (True, 0o600)])
def test_a_written_file_is_synced_before_it_gets_its_name_and_its_folder_after(tmp_path, monkeypatch, is_private, mode):
    path, synced = tmp_path / "users.acl", []
    path.write_bytes(b"old")
    path.chmod(0o644)
    monkeypatch.setattr(
        "miniredis.operating_system.files.sync_file", lambda fd: synced.append((os.fstat(fd).st_ino, path.read_bytes()))
    )
    monkeypatch.delattr(os, "fdatasync", raising=False)
    Disk().replace(str(path), b"new", is_private=is_private)
    assert synced == [(path.stat().st_ino, b"old"), (tmp_path.stat().st_ino, b"new")]
    assert path.stat().st_mode & 0o777 == mode
