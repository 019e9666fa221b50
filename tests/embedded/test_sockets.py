"""The sockets of a database are outside of its folder, unless a process cannot reach them there."""

import shutil
import socket
import tempfile
from pathlib import Path

import pytest
import redis

import miniredis
from embedded.processes import eventually, kill_server, server_pid
from miniredis.embedded import handles
from miniredis.operating_system import sharing


def sockets_in(folder: Path) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_socket()]


def become_another_process(monkeypatch: pytest.MonkeyPatch, temporary_folder: str) -> None:
    """The next `open` shares nothing with the earlier ones."""
    monkeypatch.setattr(sharing, "folders_for_sockets", lambda: [temporary_folder])
    monkeypatch.setattr(handles, "_memberships", {})


@pytest.mark.medium
def test_a_process_with_another_temporary_folder_shares_the_database(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with tempfile.TemporaryDirectory(dir="/tmp") as other_tmp:
        with miniredis.open(tmp_path) as first:
            assert not sockets_in(tmp_path)
            become_another_process(monkeypatch, other_tmp)
            with miniredis.open(tmp_path, hz=50) as second:
                assert other_tmp in second.url
                assert server_pid(first) == server_pid(second)
                kill_server(first)
                assert server_pid(first) == server_pid(second)
        assert not sockets_in(tmp_path)


@pytest.mark.medium
def test_a_process_that_looks_only_inside_gets_in(monkeypatch: pytest.MonkeyPatch) -> None:
    """It has no temporary folder that it can write."""
    with tempfile.TemporaryDirectory(dir="/tmp") as short, miniredis.open(short, hz=100) as first:
        become_another_process(monkeypatch, f"{first.path}/miniredis.log/below")
        with miniredis.open(short) as second, redis.Redis.from_url(second.url) as client:
            assert second.url == f"unix://{first.path}/.miniredis/redis.sock"
            assert client.info()["process_id"] == server_pid(first)


def test_the_url_survives_a_cleaning_of_the_temporary_folder(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        path = Path(db.url.removeprefix("unix://"))
        shutil.rmtree(path.parent, ignore_errors=True)
        with socket.socket(socket.AF_UNIX) as probe:
            eventually(lambda: probe.connect_ex(str(path)) == 0)
        assert db.client().ping()
