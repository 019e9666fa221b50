"""The console's surveys and removals of all keys of a pattern."""

from typing import Any

import pytest

from miniredis.web import local_client, scans
from miniredis.web.conversation import BAD_MESSAGE
from web.consoles import ConsoleUnderTest, WebSocket


@pytest.fixture
def console() -> ConsoleUnderTest:
    return ConsoleUnderTest()


@pytest.fixture
def page(console: ConsoleUnderTest) -> WebSocket:
    return console.open(console.cookie())


def store(page: WebSocket, *keys: object, db: int = 0) -> None:
    assert page.call("MSET", *[word for key in keys for word in (key, "v")], db=db) == {"ok": "OK"}


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix}{number}" for number in range(count)]


def listed(state: Any) -> list[tuple[object, int]]:
    return [(each["label"], each.get("keys", 1)) for each in state["entries"]]


def calls(page: WebSocket, command: str) -> int:
    stats = page.call("INFO", "commandstats")["text"]
    return int(stats.partition(f"cmdstat_{command}:calls=")[2].partition(",")[0] or 0)


def as_user(console: ConsoleUnderTest, page: WebSocket, rules: str) -> WebSocket:
    assert page.call("ACL", "SETUSER", "ann", "on", ">pw", *rules.split()) == {"ok": "OK"}
    return console.open(console.cookie("pw", "ann"))


def test_a_survey_has_folders_with_their_counts_and_memory_and_the_largest_keys(page: WebSocket) -> None:
    store(page, *numbered("user:", 700), "alone:here", "top")
    page.call("SET", "user:3", "x" * 5000)
    state = page.scan()
    assert listed(state) == [("alone:here", 1), ("top", 1), ("user:", 700)]
    assert state["entries"][2]["size"] == sum(page.call("MEMORY", "USAGE", key) for key in numbered("user:", 700))
    assert state["size"] == sum(each["size"] for each in state["entries"])
    assert state["largest"][0] == {"key": "user:3", "size": page.call("MEMORY", "USAGE", "user:3")}
    assert (state["keys"], state["others"], state["unmeasured"], state["problems"]) == (702, 0, 0, [])


def test_a_folder_lists_its_first_keys_and_counts_the_others(page: WebSocket) -> None:
    store(page, *numbered("user:", 30), "users")
    state = page.scan(prefix="user:", most=3)
    assert [each["key"] for each in state["entries"]] == ["user:0", "user:1", "user:2"]
    assert state["others"] == 27


def test_pattern_type_prefix_and_database_select_together(page: WebSocket) -> None:
    store(page, "a:1:x", "a:2:x", "a:2:y", "b:1:x", db=2)
    page.call("SADD", "a:3:x", "m", db=2)
    assert listed(page.scan(db=2, pattern="*x", prefix="a:", type="string")) == [("1:x", 1), ("2:x", 1)]
    assert listed(page.scan(db=2, pattern="a:2*", flat=True)) == [("a:2:x", 1), ("a:2:y", 1)]
    assert page.scan()["keys"] == 0
    assert page.scan(db=99)["problems"] == ["ERR DB index is out of range"]


@pytest.mark.parametrize("prefix", ["a*:", "a?:", "[ab]:", "a\\:", "<b>:", "é:"])
def test_the_name_of_a_folder_is_not_a_pattern(page: WebSocket, prefix: str) -> None:
    store(page, f"{prefix}1", f"{prefix}2", "ab:1", "a:1")
    assert listed(page.scan(prefix=prefix)) == [("1", 1), ("2", 1)]


def test_binary_names_keep_their_bytes(page: WebSocket) -> None:
    store(page, {"b64": "/zox"}, {"b64": "/zoy"})  # \xff:1, \xff:2
    (folder,) = page.scan()["entries"]
    assert [each["key"] for each in page.scan(prefix=folder["folder"])["entries"]] == [{"b64": "/zox"}, {"b64": "/zoy"}]


def test_a_survey_works_in_batches_and_only_while_the_page_asks(
    console: ConsoleUnderTest, page: WebSocket, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scans, "MAX_ROUNDS", 2)
    store(page, *numbered("k", 1000))
    page.send({"id": 0, "survey": {"name": 1}})
    assert 0 < calls(page, "memory|usage") <= scans.BATCH
    console.advance(5)
    state = page.received()[0]["reply"]
    assert not state["done"]
    assert 0 < state["progress"] < 1
    assert calls(page, "memory|usage") == state["keys"] < 1000
    assert page.scan(name=1)["keys"] == calls(page, "memory|usage") == 1000


def test_a_scan_rests_while_other_clients_are_active(console: ConsoleUnderTest, page: WebSocket) -> None:
    store(page, *numbered("k", 1000))
    page.send({"id": 0, "survey": {"name": 1}})
    measured = calls(page, "memory|usage")
    console.server.clock.advance(0)
    assert calls(page, "memory|usage") == measured
    console.server.clock.advance(scans.REST_S)
    assert page.received()[0]["reply"]["keys"] == 1000


def test_a_scan_ends_with_its_page(console: ConsoleUnderTest, page: WebSocket) -> None:
    store(page, *numbered("k", 1000))
    page.send({"id": 0, "remove": {"name": 1, "pattern": "*"}})
    page.lose()
    console.advance(1)
    assert console.server.engine.clients.sessions == {}
    assert int(console.server.connect().call(b"DBSIZE")[1:]) > 800


def test_folders_of_a_small_result_open_without_another_scan(page: WebSocket) -> None:
    store(page, "a:1", "a:2", "b:1")
    page.scan(name=1)
    scanned = calls(page, "scan")
    for name in range(2, 2 + 2 * scans.MAX_SCANS):
        assert listed(page.scan(name=name, within=1, prefix="a:")) == [("1", 1), ("2", 1)]
    assert calls(page, "scan") == scanned


def test_folders_of_a_large_result_are_scanned(page: WebSocket, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scans, "FEW_KEYS", 5)
    store(page, *numbered("a:", 9))
    page.scan(name=1)
    assert page.scan(name=2, within=1, prefix="a:")["keys"] == 9


def test_long_names_are_counted_but_not_all_sent(page: WebSocket, monkeypatch: pytest.MonkeyPatch) -> None:
    store(page, *numbered("k" * 1000, 40))
    monkeypatch.setattr(local_client, "MAX_REPLY_BYTES", 10_000)
    monkeypatch.setattr(scans, "MAX_NAME_BYTES", 3500)
    state = page.scan()
    assert (state["keys"], len(state["entries"]), len(state["largest"]), state["problems"]) == (40, 3, 3, [])


def test_keys_that_the_user_may_not_read_are_not_measured(console: ConsoleUnderTest, page: WebSocket) -> None:
    store(page, "app:1", "app:2", "other:1", "other:2")
    state = as_user(console, page, "~app:* +@read").scan()
    assert [bool(each["size"]) for each in state["entries"]] == [True, False]
    assert (state["keys"], state["unmeasured"], len(state["largest"])) == (4, 2, 2)
    assert page.call("ACL", "LOG") == []


def test_a_user_who_may_not_scan_sees_no_key(console: ConsoleUnderTest, page: WebSocket) -> None:
    store(page, "k")
    state = as_user(console, page, "~* +get").scan()
    assert (state["keys"], state["progress"]) == (0, None)
    assert state["problems"][0].startswith("NOPERM")


def test_a_removal_deletes_the_keys_of_its_pattern_and_type(page: WebSocket) -> None:
    store(page, *numbered("old:", 300), "new:1")
    page.call("SADD", "old:set", "m")
    assert page.scan("remove", pattern="old:*", type="string") == {"done": True, "problems": [], "deleted": 300}
    assert sorted(page.call("KEYS", "*")) == ["new:1", "old:set"]


@pytest.mark.parametrize(("rules", "left"), [("~a:* %R~b:* +@all", ["b:1"]), ("~* +@read", ["a:1", "b:1"])])
def test_a_removal_has_the_rights_of_the_user(
    console: ConsoleUnderTest, page: WebSocket, rules: str, left: list[str]
) -> None:
    store(page, "a:1", "b:1")
    state = as_user(console, page, rules).scan("remove", pattern="*")
    assert sorted(page.call("KEYS", "*")) == left
    assert (state["deleted"], len(state["problems"])) == (2 - len(left), len(left) - 1)


@pytest.mark.parametrize("scan", [{}, {"pattern": "*", "prefix": "a:"}])
def test_a_removal_without_a_whole_pattern_is_refused(page: WebSocket, scan: dict[str, str]) -> None:
    store(page, "k")
    assert "needs a pattern" in page.scan("remove", **scan)["error"]
    assert page.call("DBSIZE") == 1


@pytest.mark.parametrize("scan", [None, [], {}, {"name": 1, "pattern": []}, {"name": 1, "most": "all"}])
def test_a_malformed_scan_closes_the_socket(page: WebSocket, scan: object) -> None:
    page.send({"id": 1, "survey": scan})
    assert (page.received(), page.closed) == ([], BAD_MESSAGE)


def test_no_command_runs_as_the_default_user_when_the_login_is_refused(
    console: ConsoleUnderTest, page: WebSocket
) -> None:
    anns = as_user(console, page, "+get")
    page.call("ACL", "DELUSER", "ann")
    anns.send({"id": 1, "lane": "line", "argv": ["SET", "k", "v"]})
    assert page.call("GET", "k") is None
