"""An edit of the console runs only if the server still has what the page showed."""

from typing import Any

import pytest

from miniredis.web.conversation import BAD_MESSAGE
from miniredis.web.edits import CHANGED, MAX_ITEMS, matches
from web.consoles import ORIGIN, ConsoleUnderTest, WebSocket

REMOVE_SECOND = [["LSET", "list", "1", "mark"], ["LREM", "list", "1", "mark"]]
AS_SHOWN = [{"argv": ["LRANGE", "list", "0", "1"], "reply": ["a", "b"]}]


@pytest.fixture
def console() -> ConsoleUnderTest:
    return ConsoleUnderTest(requirepass="secret")


@pytest.fixture
def page(console: ConsoleUnderTest) -> WebSocket:
    page = console.open(console.cookie("secret"), Origin=ORIGIN)
    page.call("RPUSH", "list", "a", "b", "c")
    return page


def begin(page: WebSocket, commands: list[list[str]], **more: object) -> None:
    page.send({"id": 0, "edit": {"key": "list", "checks": AS_SHOWN, "commands": commands, **more}})


def edit(page: WebSocket, commands: list[list[str]], **more: object) -> Any:
    begin(page, commands, **more)
    (message,) = page.received()
    return message["reply"]


def page_of_user(console: ConsoleUnderTest, page: WebSocket, *rules: str) -> WebSocket:
    page.call("ACL", "SETUSER", "ann", "on", ">word", "~*", *rules)
    return console.open(console.cookie("word", "ann"), Origin=ORIGIN)


def elements(page: WebSocket) -> Any:
    return page.call("LRANGE", "list", "0", "-1")


def test_an_edit_applies_if_what_was_shown_is_still_there(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("RPUSH", "list", "d")
    assert edit(page, REMOVE_SECOND) == 1
    assert elements(page) == ["a", "c", "d"]
    assert len(console.server.engine.clients.sessions) == 1


@pytest.mark.parametrize("change", [["LPOP", "list"], ["DEL", "list"], ["SET", "list", "text"]])
def test_an_edit_is_refused_after_another_clients_change(page: WebSocket, change: list[str]) -> None:
    page.call(*change)
    before = page.call("DUMP", "list")
    assert edit(page, REMOVE_SECOND) == CHANGED
    assert page.call("DUMP", "list") == before


def test_a_check_can_have_its_own_error_text(page: WebSocket) -> None:
    check = {"argv": ["EXISTS", "list"], "reply": 0, "refusal": "It exists."}
    assert edit(page, [["SET", "list", "v"]], checks=[check]) == {"error": "It exists."}


def test_an_error_within_the_transaction_is_the_reply(page: WebSocket) -> None:
    assert edit(page, [["LSET", "list", "9", "v"], ["LLEN", "list"]]) == {"error": "ERR index out of range"}


@pytest.mark.parametrize(("write", "reply", "left"), [("LPOP", CHANGED, ["b", "c"]), ("RPOP", 1, ["a"])])
def test_a_write_while_the_edit_waits_makes_it_check_again(
    console: ConsoleUnderTest, page: WebSocket, write: str, reply: object, left: list[str]
) -> None:
    page.call("CLIENT", "PAUSE", "1000", "WRITE")
    page.send({"id": 9, "lane": "line", "argv": [write, "list"]})
    begin(page, REMOVE_SECOND)
    assert page.received() == []
    console.advance(1.5)
    assert {message["id"]: message["reply"] for message in page.received()}[0] == reply
    assert elements(page) == left


def test_a_waiting_edit_ends_with_its_page(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("CLIENT", "PAUSE", "1000", "WRITE")
    begin(page, REMOVE_SECOND)
    page.lose()
    console.advance(1.5)
    assert console.server.engine.clients.sessions == {}
    assert elements(console.open(console.cookie("secret"))) == ["a", "b", "c"]


def test_a_user_without_transactions_can_make_edits_of_one_command(console: ConsoleUnderTest, page: WebSocket) -> None:
    limited = page_of_user(console, page, "+@read", "+@write")
    assert edit(limited, REMOVE_SECOND)["error"].startswith("NOPERM")
    assert edit(limited, [["LSET", "list", "1", "new"]]) == {"ok": "OK"}
    assert edit(limited, [["LSET", "list", "1", "newer"]]) == CHANGED
    assert elements(page) == ["a", "new", "c"]


@pytest.mark.parametrize("missing", ["lrem", "lrange", "multi", "exec"])
def test_a_missing_right_leaves_no_part_of_an_edit(console: ConsoleUnderTest, page: WebSocket, missing: str) -> None:
    limited = page_of_user(console, page, "+@all", f"-{missing}")
    assert "NOPERM" in edit(limited, REMOVE_SECOND)["error"]
    assert elements(page) == ["a", "b", "c"]


def test_nothing_runs_in_another_database_than_the_named_one(page: WebSocket) -> None:
    assert "out of range" in edit(page, REMOVE_SECOND, db=99)["error"]
    for _ in range(2):
        assert "out of range" in page.call("DEL", "list", db=99)["error"]
    assert edit(page, REMOVE_SECOND, db=1) == CHANGED
    assert elements(page) == ["a", "b", "c"]


def test_has_matches_some_items_of_lists_and_maps() -> None:
    consumers = [{"map": [["name", name], ["pending", pending], ["idle", 7]]} for name, pending in (("a", 1), ("b", 2))]
    assert matches({"has": [{"has": [["name", "b"], ["pending", 2]]}]}, consumers)
    assert not matches({"has": [{"has": [["name", "b"], ["pending", 1]]}]}, consumers)
    assert not matches({"has": []}, {"error": "ERR"})


@pytest.mark.parametrize(
    "wrong",
    [
        {"commands": []},
        {"commands": [[]]},
        {"db": "1"},
        {"key": []},
        {"checks": [1]},
        {"checks": AS_SHOWN * (MAX_ITEMS + 1)},
    ],
)
def test_a_malformed_edit_closes_the_websocket(page: WebSocket, wrong: dict[str, object]) -> None:
    page.send({"id": 0, "edit": {"checks": [], "commands": [["PING"]], **wrong}})
    assert (page.received(), page.closed) == ([], BAD_MESSAGE)
