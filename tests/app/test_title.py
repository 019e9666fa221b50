"""The title of a server's process replaces its arguments, which may have passwords."""

import subprocess
import sys
from pathlib import Path

import pytest

import miniredis
from app.test_main import SCRIPT, WORDS
from app.test_main import serve as serve
from embedded.processes import RUN_TWISTD, server_pid
from miniredis import operating_system
from miniredis.app.tap import Options, makeService
from miniredis.app.title import title_of
from miniredis.config.config import Config
from miniredis.config.reader import read_lines
from miniredis.operating_system.other_processes import server_in

SECRET = ["--masterauth", "sesame"]
ALL = '"{{{title}} {port} {tls-port} {unixsocket} {config-file}"'


def shown(pid: int, column: str = "args") -> str:
    return subprocess.check_output(["ps", "-ww", "-o", f"{column}=", "-p", str(pid)], text=True).strip()


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("bind * -::*", "miniredis-server *:6379"),
        ("bind ::1 127.0.0.1\nport 0\ntls-port 7\ncluster-enabled yes", "miniredis-server ::1:7 [cluster]"),
        ("port 0\nunixsocket /run/socket", "miniredis-server unixsocket:/run/socket"),
        ("cluster-local 3", "miniredis-cluster"),
        (f"unixsocket {{port}}\nproc-title-template {ALL}", "{miniredis-server} 6379 0 {port} -"),
    ],
)
def test_the_template_is_filled_in(text: str, title: str) -> None:
    (config := Config()).load(read_lines(text.encode()))
    assert title_of(config, "") == title


@pytest.mark.medium
@pytest.mark.parametrize("program", [SCRIPT, [sys.executable, "-c", RUN_TWISTD, "-n", "--pidfile=", "miniredis"]])
def test_a_title_replaces_the_arguments_and_follows_the_configuration(serve, program: list[str]) -> None:
    server = serve([*program, *WORDS, *SECRET])
    pid = server.process.pid
    assert shown(pid) == f"miniredis-server 127.0.0.1:{server.port}"
    if sys.platform == "linux":
        assert shown(pid, "comm") == Path(sys.executable).name
        assert server_in(str(server.folder)) == (pid, "miniredis-server", f"127.0.0.1:{server.port}")
    assert server.connect()(b"CONFIG", b"SET", b"proc-title-template", b"shop \xff {port}") == b"+OK\r\n"
    assert shown(pid) == f"shop \\udcff {server.port}"


@pytest.mark.medium
def test_a_sentinel_has_a_title_and_is_not_taken_for_a_server_with_data(serve, tmp_path: Path) -> None:
    (path := tmp_path / "sentinel.conf").touch()
    server = serve([*SCRIPT, str(path), "--sentinel", *WORDS])
    assert shown(server.process.pid) == f"miniredis-sentinel 127.0.0.1:{server.port} [sentinel]"
    assert server_in(str(server.folder)) is None


@pytest.mark.medium
def test_the_arguments_stay_if_that_is_wanted(serve) -> None:
    server = serve([*SCRIPT, *WORDS, *SECRET, "--set-proc-title", "no"])
    server.connect()(b"CONFIG", b"SET", b"proc-title-template", b"shop")
    assert "sesame" in shown(server.process.pid)


@pytest.mark.medium
def test_the_server_of_a_folder_shows_its_folder(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        assert shown(server_pid(db)) == f"miniredis.open {tmp_path.resolve()}"


def test_a_service_in_an_application_leaves_its_title_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(operating_system, "set_title", pytest.fail)
    (options := Options()).parseOptions(["--port", "0"])
    makeService(options)
