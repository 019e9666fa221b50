"""The calls that differ between systems; tests/macos and tests/windows run whole servers with them."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import select
import socket

import pytest

from miniredis import operating_system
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


def test_a_keepalive_time_that_the_kernel_refuses_does_not_end_the_connection() -> None:
    with socket.socket() as client:
        operating_system.tune_client_socket(client, 86_400)
        assert client.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)


def test_the_events_of_the_hub_are_those_of_epoll() -> None:
    if operating_system.has_epoll():
        assert (select.EPOLLIN, select.EPOLLOUT, select.EPOLLERR | select.EPOLLHUP) == (READABLE, WRITABLE, BROKEN)
