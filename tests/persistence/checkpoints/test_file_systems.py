"""File systems that answer differently from ext4."""

import errno
import os
import stat

import pytest

from miniredis.data_folder.disk import Disk


@pytest.mark.parametrize(("code", "reply"), [(errno.EINVAL, b"+OK\r\n"), (errno.EIO, b"-ERR\r\n")])
def test_a_folder_that_cannot_be_synced_differs_from_a_failed_sync(begin, monkeypatch, code, reply):
    def sync(descriptor):
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise OSError(code, os.strerror(code))

    server = begin()
    monkeypatch.setattr("miniredis.operating_system.files.sync_file", sync)
    assert server.client().run("SAVE") == reply


def test_short_reads_are_no_damage(begin, monkeypatch):
    server = begin()
    server.client().run("SET stored " + "x" * 100)
    server.checkpoint()
    server.client().run("APPEND stored y")
    read, pread = os.read, os.pread
    monkeypatch.setattr(os, "read", lambda descriptor, size: read(descriptor, min(size, 3)))
    monkeypatch.setattr(os, "pread", lambda descriptor, size, offset: pread(descriptor, min(size, 3), offset))
    monkeypatch.setattr(Disk, "read_cached", lambda *place: None)
    assert begin("copy").digest() == server.digest()
