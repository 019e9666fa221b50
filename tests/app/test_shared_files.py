"""A file that several containers mount is written by none of their servers."""

import errno
import os

import pytest

from app.configured import site as site
from miniredis import operating_system
from miniredis.cluster.disk import NodesFile, NodesFileInUse
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.file_claim import REMEDY, FileClaim

SENTINEL = "sentinel monitor shop 127.0.0.1 1 2\n"


@pytest.fixture(autouse=True)
def mounted(monkeypatch):
    def refuse(*arguments):
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(Disk, "rename", refuse)


@pytest.mark.parametrize(("file", "command"), [("main", "CONFIG REWRITE"), ("users", "ACL SAVE")])
def test_a_shared_file_is_left_alone_until_the_server_has_its_own(site, file, command):
    site.write(main="aclfile users\n", users="user ann on\n")
    before = site.read(file)
    first = site.start()
    second = site.start("--replicaof", "127.0.0.1", "1")
    assert site.run(command).startswith("ERR") and site.read(file) == before
    [problem] = second.engine.problems.listed()
    assert "another server uses it too" in problem.cause and problem.remedy == REMEDY
    first.server._check_claims()
    for claim in second.server.claims:
        claim.release()
    site.started.reverse()
    assert site.run(command).startswith("ERR"), "the other server may start again"
    site.stop_all()
    site.start("--maxmemory", "1gb")
    site.run(command)
    assert site.read(file) != before and site.problems() == []


def test_sentinels_with_one_file_keep_their_own_ids_and_may_vote(site):
    site.write(main=SENTINEL + f"sentinel known-sentinel shop 127.0.0.1 2 {'a' * 40}\n")
    first = site.start("--sentinel").server.sentinel.sentinel
    assert first.save() and first.my_id.decode() in site.read()
    saved = site.read()
    second = site.start("--sentinel").server.sentinel.sentinel
    assert second.my_id != first.my_id and not second.primaries["shop"].sentinels
    assert second.save() and first.save() and site.read() == saved
    assert site.problems() == ["sentinel_file_shared"] and "Failed to save" in site.run("SENTINEL FLUSHCONFIG")
    site.stop_all()
    alone = site.start("--sentinel").server.sentinel.sentinel
    assert alone.my_id == first.my_id and alone.save() and site.problems() == []


def test_a_server_whose_start_has_not_succeeded_does_not_count_as_a_user_of_the_file(site, monkeypatch):
    site.write(main="")
    first = site.start()
    monkeypatch.setattr(type(first.server), "hold_claims", lambda self: None)  # as if its port were in use
    site.start()
    first.server._check_claims()
    site.started.reverse()
    assert not str(site.run("CONFIG REWRITE")).startswith("ERR")


def test_a_shared_file_is_noticed_where_an_exclusive_lock_needs_the_right_to_write(tmp_path, monkeypatch):
    def lock_as_nfs(descriptor, mode, try_lock=operating_system.try_lock):
        if mode is operating_system.LockMode.EXCLUSIVE:
            os.write(descriptor, b"")
        return try_lock(descriptor, mode)

    monkeypatch.setattr(operating_system, "try_lock", lock_as_nfs)
    (path := tmp_path / "sentinel.conf").touch()
    first, second = FileClaim(str(path)), FileClaim(str(path))
    first.hold()
    assert not first.is_shared
    second.hold()
    assert second.is_shared
    first.release()
    second.release()


def test_a_nodes_file_that_is_mounted_twice_serves_one_node(tmp_path):
    (tmp_path / "one.conf").write_text("")
    (tmp_path / "two.conf").hardlink_to(tmp_path / "one.conf")
    first, second = NodesFile(str(tmp_path / "one.conf")), NodesFile(str(tmp_path / "two.conf"))
    first.lock()
    with pytest.raises(NodesFileInUse):
        second.lock()
    first.unlock()
    second.lock()
    second.unlock()
