"""The console's WebSocket: commands on several connections, events, samples, and reasons for closing it."""

import gc
from typing import Any
from unittest.mock import Mock

import pytest
from twisted.logger import capturedLogs
from wsproto.events import BytesMessage, CloseConnection, Pong

from miniredis.resp.errors import ReplyError
from miniredis.web.conversation import BAD_MESSAGE, LOGGED_OUT, MAX_EVENTS, MAX_WAITING
from web.consoles import ORIGIN, ConsoleUnderTest, WebSocket


@pytest.fixture
def console() -> ConsoleUnderTest:
    return ConsoleUnderTest(requirepass="secret")


@pytest.fixture
def page(console: ConsoleUnderTest) -> WebSocket:
    return console.open(console.cookie("secret"), Origin=ORIGIN)


def test_the_websocket_needs_a_login(console: ConsoleUnderTest) -> None:
    assert console.open("").refusal.code == 401
    assert console.open("miniredis-8081=x").refusal.code == 401
    assert console.open(console.cookie("secret")).is_open


def test_commands_get_their_replies_as_json(page: WebSocket) -> None:
    assert page.call("SET", "k", "v") == {"ok": "OK"}
    assert page.call("GET", "k") == "v"
    assert page.call("LPUSH", "k", "v")["error"].startswith("WRONGTYPE")
    assert page.call("SET", {"b64": "//4="}, 12) == {"ok": "OK"}
    assert page.call("KEYS", "*") == ["k", {"b64": "//4="}]


def test_nothing_is_sent_between_the_close_frame_of_the_page_and_the_end_of_the_connection(page: WebSocket) -> None:
    page.send({"id": 1, "lane": "line", "argv": ["BLPOP", "list", "1"]})
    page.send_event(CloseConnection(1001))
    gc.collect()
    with capturedLogs() as events:
        for _ in range(10):
            page.under_test.advance(15)
        gc.collect()
    assert not [each for each in events if "log_failure" in each]
    assert page.received() == [] and page.closed == 1001


def test_a_command_can_select_its_database(page: WebSocket) -> None:
    assert page.call("SET", "k", "v", db=2) == {"ok": "OK"}
    assert page.call("GET", "k", db=0) is None
    assert page.call("GET", "k", db=2) == "v"


def test_each_lane_has_its_own_connection_state(page: WebSocket) -> None:
    page.call("MULTI", lane="line")
    assert page.call("SET", "k", "v", lane="line") == {"ok": "QUEUED"}
    assert page.call("GET", "k") is None
    assert page.call("EXEC", lane="line") == [{"ok": "OK"}]
    assert page.call("GET", "k") == "v"


def test_each_lane_is_an_ordinary_client_of_the_server(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("PING")
    (session,) = console.server.engine.clients.sessions.values()
    assert (session.name, session.user_name, session.connection.peer) == (b"console", b"default", b"127.0.0.1:50001")
    page.lose()
    assert console.server.engine.clients.sessions == {}


def test_a_blocked_command_does_not_delay_other_lanes(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.send({"id": 1, "lane": "line", "argv": ["BLPOP", "list", "0"]})
    assert page.received() == []
    page.send({"id": 2, "lane": "page", "argv": ["RPUSH", "list", "v"]})
    console.advance(0.1)
    assert {message["id"]: message["reply"] for message in page.received()} == {1: ["list", "v"], 2: 1}


def test_pubsub_messages_are_sent_in_batches(console: ConsoleUnderTest, page: WebSocket) -> None:
    assert page.call("PSUBSCRIBE", "news.*", lane="feed") == {"ok": "OK"}
    page.call("PUBLISH", "news.a", "one")
    page.call("PUBLISH", "news.a", "two")
    console.advance(0.2)
    (message,) = page.received()
    assert message["lane"] == "feed"
    assert [event["push"] for event in message["events"]] == [
        ["psubscribe", "news.*", 1],
        ["pmessage", "news.*", "news.a", "one"],
        ["pmessage", "news.*", "news.a", "two"],
    ]
    assert message["skipped"] == 0


def test_events_over_the_limit_are_counted_and_skipped(console: ConsoleUnderTest, page: WebSocket) -> None:
    assert page.call("MONITOR", lane="feed") == {"ok": "OK"}
    client = console.server.connect()
    client.call(b"AUTH", b"secret")
    for _ in range(MAX_EVENTS + 50):
        client.call(b"PING")
    console.advance(0.2)
    events = skipped = 0
    for message in page.received():
        events += len(message["events"])
        skipped += message["skipped"]
    assert events <= 3 * MAX_EVENTS
    assert events + skipped >= MAX_EVENTS + 50


@pytest.mark.medium
def test_a_page_that_does_not_read_receives_no_events_or_replies(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("SUBSCRIBE", "c", lane="feed")
    console.advance(0.2)
    page.received()
    conversation: Any = page.visit.transport.producer
    conversation.pauseProducing()
    console.server.engine.pubsub.publish(b"c", b"m")
    console.advance(0.2)
    assert page.received() == []
    for number in range(MAX_WAITING):
        page.send({"id": number, "lane": "page", "argv": ["INCR", "n"]})
    assert page.received() == []
    assert "too many pending commands" in page.call("PING")["error"]
    conversation.resumeProducing()
    assert page.received() == [{"id": number, "reply": number + 1} for number in range(MAX_WAITING)]
    conversation.stopProducing()
    page.send({"id": 1, "lane": "page", "argv": ["PING"]})
    assert page.received() == []


def test_samples_are_sent_while_the_page_watches(console: ConsoleUnderTest, page: WebSocket) -> None:
    assert not console.console.live.is_running()
    page.send({"watch": True})
    assert console.console.live.is_running()
    console.advance(1.05)
    (message,) = page.received()
    assert message["sample"]["keys"] == []
    page.send({"watch": False})
    assert not console.console.live.is_running()
    console.advance(3)
    assert page.received() == []


def test_disconnecting_stops_the_samples(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.send({"watch": True})
    page.lose()
    assert not console.console.live.is_running()
    assert console.server.engine.clients.sessions == {}


def test_a_user_without_permission_for_info_gets_no_samples(console: ConsoleUnderTest, page: WebSocket) -> None:
    console.server.engine.commands.by_name[b"info"].run = Mock(side_effect=ReplyError(b"NOPERM no"))
    page.send({"watch": True})
    console.advance(1.05)
    (message,) = page.received()
    assert message == {"refused": "NOPERM no"}


def test_a_page_is_logged_out_if_its_password_is_no_longer_valid(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("PING")
    client = console.server.connect()
    client.call(b"AUTH", b"secret")
    client.call(b"CONFIG", b"SET", b"requirepass", b"other")
    console.advance(1)
    page.received()
    assert page.closed == LOGGED_OUT
    assert len(console.console.logins) == 0


@pytest.mark.parametrize(
    ("user", "change", "file"),
    [
        ("default", "CONFIG SET requirepass other", ""),
        ("default", "ACL SETUSER default resetpass >other", ""),
        ("default", "ACL LOAD", "user default on >other ~* +@all"),
        ("ann", "ACL SETUSER ann >other <secret", ""),
        ("ann", "ACL SETUSER ann nopass", ""),
        ("ann", "ACL SETUSER ann off", ""),
        ("ann", "ACL DELUSER ann", ""),
        ("ann", "ACL LOAD", "user ann on >other ~* +@all"),
        ("ann", "ACL LOAD", ""),
    ],
)
def test_a_changed_password_ends_a_page_with_open_connections(
    console: ConsoleUnderTest, user: str, change: str, file: str
) -> None:
    console.server.engine.acl.read_file = file.encode
    client = console.server.connect()
    client.call(b"AUTH", b"secret")
    client.call(*b"ACL SETUSER ann on >secret ~* +@all".split())
    cookie = console.cookie("secret", user)
    page = console.open(cookie)
    page.call("PING")
    page.send({"id": 7, "lane": "line", "argv": ["BLPOP", "jobs", "0"]})
    assert not client.call(*change.encode().split()).startswith(b"-")
    console.server.clock.advance(0)
    page.send({"id": 8, "lane": "page", "argv": ["SET", "k", "v"]})
    page.received()
    assert page.closed == LOGGED_OUT
    assert console.fetch("/api/directives", cookie=cookie).code == 401
    client.call(b"RPUSH", b"jobs", b"one")
    assert client.call(b"EXISTS", b"jobs") == b":1\r\n" and client.call(b"EXISTS", b"k") == b":0\r\n"


@pytest.mark.parametrize(
    "change", ["ACL SETUSER default >second", "ACL SETUSER default -flushall", "ACL SETUSER ann off", "ACL LOAD"]
)
def test_a_page_stays_while_its_user_loses_no_password(console: ConsoleUnderTest, page: WebSocket, change: str) -> None:
    console.server.engine.acl.read_file = lambda: b"user default on >secret ~* +@all"
    page.call("ACL", "SETUSER", "ann", "on", ">secret")
    page.call(*change.split())
    console.advance(1)
    assert page.call("PING") == {"ok": "PONG"}


def test_the_first_password_ends_the_page_that_sets_it_after_the_reply() -> None:
    console = ConsoleUnderTest()
    page = console.open(console.cookie())
    assert page.call("CONFIG", "SET", "requirepass", "secret") == {"ok": "OK"}
    console.server.clock.advance(0)
    page.received()
    assert page.closed == LOGGED_OUT


def test_a_changed_password_ends_a_page_that_gave_it_to_auth(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("ACL", "SETUSER", "ann", "on", ">hers", "+@all")
    page.call("AUTH", "ann", "hers", lane="line")
    page.call("ACL", "SETUSER", "ann", "resetpass")
    console.server.clock.advance(0)
    page.received()
    assert page.closed == LOGGED_OUT


def test_a_killed_connection_is_reopened(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.call("PING")
    client = console.server.connect()
    client.call(b"AUTH", b"secret")
    client.call(b"CLIENT", b"KILL", b"TYPE", b"normal", b"SKIPME", b"yes")
    console.advance(1)
    assert page.received() == []
    assert [session.name for session in console.server.engine.clients.sessions.values()] == [b"", b"console"]
    client.call(b"CLIENT", b"KILL", b"TYPE", b"normal", b"SKIPME", b"yes")
    console.advance(0.1)
    page.lose()
    assert console.server.clock.getDelayedCalls() == []


def test_a_logout_closes_the_websocket(console: ConsoleUnderTest) -> None:
    cookie = console.cookie("secret")
    page = console.open(cookie)
    login = console.console.logins.find(cookie.partition("=")[2])
    assert login
    console.console.logins.end(login)
    page.received()
    assert page.closed == LOGGED_OUT
    assert login.password is None


def test_stopping_the_server_closes_the_websocket(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.send({"watch": True})
    console.console.close()
    page.received()
    assert page.closed == LOGGED_OUT
    assert not console.console.live.is_running()


@pytest.mark.parametrize(
    "text",
    [
        "no json",
        "[]",
        "1",
        "{}",
        '{"id": 1}',
        '{"id": 1, "lane": "x", "argv": ["PING"]}',
        '{"id": 1, "lane": "page", "argv": []}',
        '{"id": 1, "lane": "page", "argv": [null]}',
        '{"id": 1, "lane": "page", "argv": ["PING"], "db": "0"}',
        '{"id": "x", "lane": "page", "argv": ["PING"]}',
    ],
)
def test_an_invalid_message_closes_the_websocket(page: WebSocket, text: str) -> None:
    page.send_text(text)
    page.received()
    assert page.closed == BAD_MESSAGE


def test_messages_after_closing_are_ignored(page: WebSocket) -> None:
    for _ in range(2):
        page.send_text("no message")
    page.send_event(BytesMessage(b"x"))
    page.received()
    assert page.closed == BAD_MESSAGE


def test_a_binary_message_closes_the_websocket(page: WebSocket) -> None:
    page.send_event(BytesMessage(b"x"))
    page.received()
    assert page.closed == BAD_MESSAGE


def test_a_page_that_does_not_answer_pings_is_disconnected(console: ConsoleUnderTest, page: WebSocket) -> None:
    console.advance(20.1)
    page.received()
    assert page.pings == 1
    page.send_event(Pong(b""))
    console.advance(20.1)
    page.received()
    assert (page.pings, page.closed) == (2, None)
    console.advance(20.1)
    page.received()
    assert page.closed == 1001


def test_a_lane_is_reopened_after_quit(console: ConsoleUnderTest, page: WebSocket) -> None:
    assert page.call("QUIT", lane="line") == {"ok": "OK"}
    assert page.call("PING", lane="line") == {"ok": "PONG"}


def test_killing_a_lane_gives_its_pending_command_an_error(console: ConsoleUnderTest, page: WebSocket) -> None:
    page.send({"id": 1, "lane": "line", "argv": ["BLPOP", "list", "0"]})
    page.send({"id": 2, "lane": "page", "argv": ["CLIENT", "KILL", "TYPE", "normal"]})
    console.advance(0.1)
    replies = {message["id"]: message["reply"] for message in page.received()}
    assert replies[2] == 1
    assert "closed this connection" in replies[1]["error"]


def test_client_reply_off_is_refused(page: WebSocket) -> None:
    assert "needs an answer" in page.call("CLIENT", "REPLY", "OFF")["error"]


def test_a_reply_that_the_server_writes_in_pieces_arrives_whole(page: WebSocket) -> None:
    page.call("RPUSH", "list", *["x" * 20_000] * 10)
    assert page.call("LRANGE", "list", 0, -1) == ["x" * 20_000] * 10


def test_a_reply_over_2_mb_is_replaced_by_an_error(page: WebSocket) -> None:
    page.call("SETRANGE", "k", 3_000_000, "x")
    assert "larger than 2 MB" in page.call("GET", "k")["error"]
    assert page.call("STRLEN", "k") == 3_000_001


def test_a_large_element_is_read_and_checked_on_a_lane_of_its_own(page: WebSocket, monkeypatch) -> None:
    monkeypatch.setattr("miniredis.web.local_client.MAX_REPLY_BYTES", 1000)
    monkeypatch.setattr("miniredis.web.local_client.MAX_ELEMENT_BYTES", 3000)
    page.call("SET", "k", "x" * 2000)
    assert page.call("GET", "k", lane="large") == "x" * 2000
    checks = [{"argv": ["GET", "k"], "reply": "x" * 2000}]
    assert page.request(edit={"key": "k", "checks": checks, "commands": [["APPEND", "k", "y" * 2000]]})["reply"] == 4000
    assert "larger than 16 MB" in page.call("GET", "k", lane="large")["error"]


@pytest.mark.parametrize("words", ["RESET", "AUTH default any", "HELLO 3 AUTH default any"])
def test_other_machines_cannot_become_a_default_user_without_a_password(words: str) -> None:
    console = ConsoleUnderTest()
    console.server.connect().call(*b"ACL SETUSER ann on >pw +get ~*".split())
    page = console.open(console.cookie("pw", "ann"), Forwarded="for=192.0.2.1")
    assert "cannot change their user" in page.call(*words.split(), lane="line")["error"]
    assert page.call("SET", "k", "v", lane="line")["error"].startswith("NOPERM")
    page.send({"id": 9, "edit": {"checks": [], "commands": [words.split(), ["SET", "k", "v"]]}})
    assert (page.received(), page.closed) == ([], BAD_MESSAGE)
