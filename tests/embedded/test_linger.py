"""`linger=` keeps the server after the last close."""

import os
from pathlib import Path

import pytest

import miniredis
from embedded.processes import eventually, is_served, output_of, server_pid
from miniredis.data_folder.folder import Folder
from miniredis.operating_system import LockMode

WITHOUT_CLOSE = "import sys, miniredis; print(miniredis.open(sys.argv[1]).client().info()['process_id'])"


@pytest.mark.medium
def test_the_next_open_finds_the_server_unless_its_keywords_differ(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, linger=100, hz=20) as db:
        db.client().set("key", 1)
        pid = server_pid(db)
    assert int(output_of(WITHOUT_CLOSE, tmp_path)) == pid
    with miniredis.open(tmp_path, linger=100, hz=20) as db:
        assert server_pid(db) == pid
    with miniredis.open(tmp_path, linger=100, databases=20) as db:
        assert db.client().config_get("hz", "databases") == {"hz": "10", "databases": "20"}
        db.client().rename("key", "renamed")
    assert is_served(tmp_path)
    miniredis.open(tmp_path, linger=0, databases=20).close()
    assert not is_served(tmp_path)
    assert b"renamed" in (tmp_path / "dump.rdb").read_bytes()


def test_the_server_saves_and_ends_when_the_time_is_over(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, linger=0.05) as db:
        db.client().set("written", 1)
    eventually(lambda: not is_served(tmp_path))
    assert b"written" in (tmp_path / "dump.rdb").read_bytes()


@pytest.mark.parametrize("linger", [True, "5", -1, float("nan"), float("inf")])
def test_linger_is_a_number_of_seconds(tmp_path: Path, linger: float) -> None:
    with pytest.raises((TypeError, ValueError), match="linger must be"):
        miniredis.open(tmp_path, linger=linger)


def test_a_server_that_ends_between_two_looks_is_not_taken_for_a_user(tmp_path: Path) -> None:
    class Ending(Folder):
        def lock_users(self, mode: LockMode) -> int | None:
            found = super().lock_users(mode)
            while held:
                os.close(held.pop())
            return found

    folder = Folder(str(tmp_path))
    folder.create()
    held = [folder.lock_users(LockMode.EXCLUSIVE)]
    assert not Ending(str(tmp_path)).has_users()
    held.append(folder.lock_users(LockMode.SHARED))
    assert folder.has_users()
    os.close(held.pop())
