"""Files that a page uploads, and the import that the console runs on them."""

import json
import tempfile
from queue import SimpleQueue

import pytest

from miniredis.web import uploads
from miniredis.web.uploads import UploadError, words_of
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
        self.console.console.uploads.run(login, "shop.csv", {"prefix": "shop:", **options}, (None, None)).addBoth(
            results.append
        )
        return results

    def result(self, results):
        while not results:
            work, *arguments = self.console.from_threads.get(timeout=60)
            work(*arguments)
            self.console.advance(0.1)
        return results[0]


@pytest.fixture
def console(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    made = ConsoleUnderTest(port="0")
    made.from_threads = SimpleQueue()
    made.console.reactor.callFromThread = lambda *call: made.from_threads.put(call)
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
    for body, text in [(b"[]", "Invalid import"), (b'{"name": "a", "options": {"file": "b"}}', "no option")]:
        assert text in console.fetch("/api/import", "POST", body, cookie=page.cookie, x_token=page.token).text


@pytest.mark.slow
def test_the_import_needs_no_port_has_the_permissions_of_the_user_and_ends_with_the_login(console):
    client = console.server.connect()
    client.call(*b"ACL SETUSER ann on >secret ~shop:1 +@all".split())
    page = Page(console, console.cookie("secret", "ann"))
    page.upload(b"id,name\n1," + b"n" * 300_000)
    running = page.start()
    assert "still being read" in page.upload(b"a")
    assert page.result(running)["keys"] == ["shop:1"]
    assert "NOPERM" in page.result(page.start(prefix="other:"))["error"]
    assert console.open(console.cookie()).call("KEYS", "*") == ["shop:1"]
    running = page.start()
    client.call(*b"ACL SETUSER ann resetpass >another".split())
    console.advance(0.1)
    assert "the login has ended" in page.result(running)["error"]
