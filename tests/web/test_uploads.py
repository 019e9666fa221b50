"""Files that a page uploads, and the import that the console runs on them."""

from __future__ import annotations

import json
import tempfile

import pytest
import redis

from miniredis.config.config import Config
from miniredis.testing import MiniRedis
from miniredis.web import uploads
from miniredis.web.logins import Login
from miniredis.web.uploads import UploadError, own_url, words_of
from web.consoles import ConsoleUnderTest


class Page:
    def __init__(self, console, cookie):
        self.console, self.cookie, self.token = console, cookie, console.token(cookie)

    def upload(self, piece, offset=0):
        answer = self.console.fetch(
            f"/api/upload?offset={offset}", "POST", piece, cookie=self.cookie, x_token=self.token
        )
        return json.loads(answer.text).get("error", "")

    def start(self, **options):
        login = self.console.console.logins.find(self.cookie.partition("=")[2])
        results = []
        self.console.console.uploads.run(login, "shop.csv", {"prefix": "shop:", **options}).addBoth(results.append)
        return results

    def result(self, results):
        for process in self.console.processes:
            process.wait()
        self.console.advance(0.1)
        return results[0]


@pytest.fixture
def console(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    made = ConsoleUnderTest(port="0")
    made.processes = []
    start = uploads.subprocess.Popen

    def started(*words, **settings):
        made.processes.append(start(*words, **settings))
        return made.processes[-1]

    monkeypatch.setattr(uploads.subprocess, "Popen", started)
    yield made
    made.console.close()
    assert list(tmp_path.glob("miniredis-upload-*")) == []


@pytest.mark.parametrize("path", ["/api/upload?offset=0", "/api/import"])
def test_uploads_need_a_login_and_its_token(console, path):
    assert console.fetch(path, "POST", b"a").code == 401
    assert console.fetch(path, "POST", b"a", cookie=console.cookie()).code == 403


def test_pieces_must_follow_each_other_and_stay_below_the_limit(console, monkeypatch, tmp_path):
    monkeypatch.setattr(uploads, "MAX_FILE_MB", 1)
    page = Page(console, console.cookie())
    assert "no longer has the file" in page.upload(b"a", 5)
    assert page.upload(b"a" * 600_000) == ""
    assert "is missing" in page.upload(b"a", 5)
    assert "up to 1 MB" in page.upload(b"a" * 600_000, 600_000)
    assert list(tmp_path.iterdir()) == []


def test_few_files_are_kept_and_not_for_long(console, tmp_path):
    for _ in range(uploads.MAX_UPLOADS + 1):
        page = Page(console, console.cookie())
        assert page.upload(b"a") == page.upload(b"b") == ""
    assert len(list(tmp_path.iterdir())) == uploads.MAX_UPLOADS
    console.server.clock.advance(uploads.KEPT_S)
    assert list(tmp_path.iterdir()) == []


def test_a_page_sets_only_known_options_and_its_values_stay_values(console):
    options = {"index": True, "replace": False, "prefix": "--help", "type": ["a=text", "b=tag"]}
    assert words_of(options) == ["--index", "--prefix=--help", "--type=a=text", "--type=b=tag"]
    for wrong in ({"max-size": "9999"}, {"prefix": 5}):
        with pytest.raises(UploadError, match="no option"):
            words_of(wrong)
    page = Page(console, console.cookie())
    page.upload(b"a")
    for body, text in [(b"[]", "Invalid import"), (b'{"name": "a", "options": {}}', "neither is open")]:
        assert text in console.fetch("/api/import", "POST", body, cookie=page.cookie, x_token=page.token).text


@pytest.mark.parametrize(
    ("directives", "url"),
    [
        ({}, "redis://a%40b@127.0.0.1:6379"),
        ({"bind": "-10.0.0.1 ::1"}, "redis://a%40b@[::1]:6379"),
        ({"port": "0", "unixsocket": "/run/a b.sock"}, "unix://a%40b@/run/a%20b.sock"),
    ],
)
def test_the_import_goes_to_the_servers_own_address(directives, url):
    config = Config()
    for name, value in directives.items():
        config.assign(name, value.encode())
    assert own_url(config, Login("a@b", "secret", 0)) == url


@pytest.mark.slow
def test_the_import_has_the_permissions_of_the_user_and_ends_with_the_login(console):
    rules = ["ACL", "SETUSER", "ann", "on", ">secret", "~shop:1", "+@all"]
    with MiniRedis("thread") as server, redis.Redis(server.host, server.port, protocol=2) as client:
        client.execute_command(*rules)
        console.server.connect().call(*(word.encode() for word in rules))
        console.server.engine.config.assign("port", b"%d" % server.port)
        page = Page(console, console.cookie("secret", "ann"))
        page.upload(b"id,name\n1,ann\n")
        running = page.start()
        assert "still being read" in page.upload(b"a")
        assert page.result(running)["keys"] == ["shop:1"]
        assert "NOPERM" in page.result(page.start(prefix="other:"))["error"]
        assert client.keys() == [b"shop:1"]
        running = page.start()
        console.console.logins.end_all()
        assert "the login has ended" in page.result(running)["error"]
