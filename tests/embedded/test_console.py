"""`miniredis console PATH`."""

import os
import re
import signal
import socket
import subprocess
import sys
from http.cookiejar import CookieJar
from pathlib import Path
from urllib.error import HTTPError, URLError
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

import pytest

import miniredis
from embedded.processes import ENVIRONMENT, eventually, kill_server, server_pid

CONSOLE = [sys.executable, "-P", "-m", "miniredis", "console"]


class Browser:
    def __init__(self) -> None:
        self._opener = build_opener(ProxyHandler({}), HTTPCookieProcessor(CookieJar()))

    def get(self, url: str, form: bytes | None = None) -> tuple[int, str]:
        """The status is 0 if the port is closed."""
        try:
            with self._opener.open(url, form, timeout=60) as response:
                return response.status, response.read().decode()
        except HTTPError as refusal:
            with refusal:
                return refusal.code, refusal.read().decode()
        except URLError, ConnectionError:
            return 0, ""


@pytest.mark.slow
def test_only_the_link_opens_the_console_of_a_folder_in_use(tmp_path: Path) -> None:
    with miniredis.open(tmp_path) as db:
        pid = server_pid(db)
        db.client().execute_command("ACL SETUSER guest on nopass +@all")
        with subprocess.Popen([*CONSOLE, tmp_path], stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as program:
            try:
                program.stdout.readline()
                link = program.stdout.readline().strip()
                home, secret = re.fullmatch(r"(http://127\.0\.0\.1:\d+)/login\?secret=(\w+)", link).groups()
                owner, stranger = Browser(), Browser()
                assert "Open the link" in stranger.get(home)[1]
                assert stranger.get(f"{home}/login?secret=guess")[0] == 401
                assert stranger.get(f"{home}/login", b"user=guest&password=any")[0] == 401
                assert stranger.get(f"{home}/api/status")[0] == 401
                assert owner.get(link)[0] == 200
                assert f'"process_id": "{pid}"' in owner.get(f"{home}/api/status")[1]
                kill_server(db)
                assert "started again" in program.stdout.readline()
                assert owner.get(link)[0] == owner.get(f"{home}/api/status")[0] == 200
            finally:
                program.send_signal(signal.SIGTERM)
        assert program.returncode == 0
        eventually(lambda: owner.get(link)[0] == 0)
        assert db.client().ping() and secret not in (tmp_path / "miniredis.log").read_text()


@pytest.mark.slow
def test_mistakes_are_named_and_make_no_folder(shared: miniredis.Database, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for words, cause in (
            (["missing"], "there is no folder missing"),
            (["."], "there is no database in ."),
            (["redis://:secret@localhost:1"], "started with --web-port"),
            ([shared.path, "--port", str(taken.getsockname()[1])], "already in use"),
        ):
            done = subprocess.run([*CONSOLE, *words], capture_output=True, text=True, env=ENVIRONMENT, cwd=tmp_path)
            assert done.returncode == 1 and cause in done.stderr and "secret" not in done.stderr
    assert not os.listdir(tmp_path)
