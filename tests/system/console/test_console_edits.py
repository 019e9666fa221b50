"""Edits in the console, in a real browser: each applies to what was shown or is refused, and keeps unedited bytes."""

from collections.abc import Callable

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from oracle.grammar import parse
from oracle.wire import SocketConnection
from system.browsers import Browser

type Run = Callable[..., object]
REFUSED = "Nothing was changed"
REMOVE_LAST = "(//button[@aria-label='Remove'])[last()]"
EDIT_VALUE = "//button[@class='editable' and not(contains(@title, 'expires'))]"
SUBMIT = "//dialog//button[not(@type)]"


@pytest.fixture
def run(client: SocketConnection) -> Run:
    """Another client of an empty server: `run("SET k", b"value")`; texts are split into words."""

    def call(*parts: str | bytes) -> object:
        words = [word for part in parts for word in ([part] if isinstance(part, bytes) else part.encode().split())]
        return parse(client(*words))

    return call


def type_into(browser: Browser, **fields: str) -> None:
    for name, text in fields.items():
        browser.field(name).send_keys(Keys.CONTROL, Keys.END, Keys.NULL, text)


@pytest.mark.parametrize(
    ("create", "meanwhile"),
    [
        ("RPUSH k a b", "LPUSH k first"),
        ("RPUSH k a a", "LPUSH k a first"),
        ("HSET k f old", "HSET k f new"),
        ("SADD k a", "SET k text"),
        ("ZADD k 1 a", "ZADD k 2 a"),
        ("ARSET k 5 old", "ARSET k 5 new"),
        ("XADD k 1-1 f v", "XDEL k 1-1"),
    ],
)
def test_an_element_is_removed_only_as_it_was_shown(browser: Browser, run: Run, create: str, meanwhile: str) -> None:
    run(create)
    browser.open("keys/0/k")
    browser.press(REMOVE_LAST)
    run(meanwhile)
    before = run("DEBUG DIGEST")
    browser.press(SUBMIT)
    browser.wait_for(REFUSED, "#toasts")
    assert run("DEBUG DIGEST") == before
    run("DEL k")
    run(create)
    before = run("DEBUG DIGEST")
    browser.open("keys/0/k")
    browser.press(REMOVE_LAST)
    browser.press(SUBMIT)
    browser.wait_for("Removed", "#toasts")
    assert run("DEBUG DIGEST") != before


@pytest.mark.parametrize(
    ("create", "meanwhile"),
    [
        ("RPUSH k 1 2", "LPOP k"),
        ("HSET k f 1", "HSET k f 2"),
        ("HSET k f 1", "HEXPIRE k 1000 FIELDS 1 f"),
        ("HSET k f 1", "DEL k"),
        ("ZADD k 1 a 0 b", "ZREM k a"),
        ("ARSET k 5 1", "ARSET k 5 2"),
    ],
)
def test_a_refused_change_keeps_what_was_typed(browser: Browser, run: Run, create: str, meanwhile: str) -> None:
    run(create)
    browser.open("keys/0/k")
    browser.press(EDIT_VALUE)
    control = browser.find("dialog [name]")
    control.send_keys(Keys.END, "7")
    run(meanwhile)
    before = run("DEBUG DIGEST")
    browser.press(SUBMIT)
    browser.wait_for(REFUSED, "dialog")
    assert control.get_property("value") == "17"
    assert run("DEBUG DIGEST") == before


@pytest.mark.parametrize("write", ["SET k", "JSON.SET k $"])
def test_a_whole_value_does_not_replace_a_newer_one(browser: Browser, run: Run, write: str) -> None:
    run(write, "1")
    browser.open("keys/0/k")
    browser.find(".detail textarea").send_keys("0")
    run(write, "2")
    before = run("DEBUG DIGEST")
    browser.button("Save").click()
    browser.wait_for(REFUSED, "#toasts")
    assert run("DEBUG DIGEST") == before


@pytest.mark.parametrize("write", ["SET k", "RPUSH k", "HSET k f", "XADD k * f", "TS.ADD k *"])
def test_a_key_that_has_changed_is_deleted_only_after_a_second_question(browser: Browser, run: Run, write: str) -> None:
    for is_changed in (False, True):
        run(write, "1")
        browser.open("keys/0/k")
        browser.find(".detail :is(textarea, td)")
        browser.button("Delete").click()
        if is_changed:
            run(write, "2")
        browser.press(SUBMIT)
        if is_changed:
            anyway = browser.button("Delete anyway")
            assert run("EXISTS k") == 1
            anyway.click()
        browser.wait(lambda: run("EXISTS k") == 0)


AWKWARD = [b"a\r\nb\r\n", b"a\r\nb\nc\rd", b"\xff\x00\\x41\\", "\ufeffé\\x41\x00\\\r".encode(), b"\n\\x41\t"]


@pytest.mark.parametrize("value", AWKWARD)
def test_unedited_bytes_of_a_string_stay(browser: Browser, run: Run, value: bytes) -> None:
    run("SET k", value, "EX 1000")
    browser.open("keys/0/k")
    browser.find(".detail textarea").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, "!")
    browser.button("Save").click()
    browser.wait_for("Saved", "#toasts")
    assert run("GET k") == value + b"!"
    assert run("TTL k") != -1


@pytest.mark.parametrize(
    ("write", "read"), [("RPUSH k", "LINDEX k 0"), ("HSET k f", "HGET k f"), ("ARSET k 0", "ARGET k 0")]
)
@pytest.mark.parametrize("value", AWKWARD[1:3])
def test_unedited_bytes_of_an_element_stay(browser: Browser, run: Run, write: str, read: str, value: bytes) -> None:
    run(write, value)
    browser.open("keys/0/k")
    browser.press(EDIT_VALUE)
    type_into(browser, value="!")
    browser.press(SUBMIT)
    browser.wait_for("Saved", "#toasts")
    assert run(read) == value + b"!"


def test_unedited_bytes_of_a_name_stay(browser: Browser, run: Run) -> None:
    run("SET", b"two\nlines\\x41", "v")
    browser.open("keys")
    browser.press("//ul[@class='keylist']//button")
    browser.button("Rename").click()
    type_into(browser, name="!")
    browser.press(SUBMIT)
    browser.wait_for("Renamed", "#toasts")
    assert run("KEYS *") == [b"two\nlines\\x41!"]


def test_formatting_json_changes_white_space_only(browser: Browser, run: Run) -> None:
    run("SET k", rb'{"b":1234567890123456789,"2":[1.0,1e400,{ }],"b":"\u00e9 \", [x]"}')
    browser.open("keys/0/k")
    browser.button("Format JSON").click()
    browser.button("Save").click()
    browser.wait_for("Saved", "#toasts")
    lines = ["{", '  "b": 1234567890123456789,', '  "2": [', "    1.0,", "    1e400,", "    {}", "  ],"]
    assert run("GET k") == "\n".join([*lines, r'  "b": "\u00e9 \", [x]"', "}"]).encode()


def test_an_edited_document_keeps_its_numbers_order_and_expiry(browser: Browser, run: Run) -> None:
    run("JSON.SET k $", rb'{"z":1234567890123456789,"1":[1.0,"a\r\n"]}')
    run("EXPIRE k 1000")
    browser.open("keys/0/k")
    browser.find(".detail textarea").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, Keys.BACKSPACE, ',"n":1}')
    browser.button("Save").click()
    browser.wait_for("Saved", "#toasts")
    assert run("JSON.GET k") == rb'{"z":1234567890123456789,"1":[1.0,"a\r\n"],"n":1}'
    assert run("TTL k") != -1


def test_an_unedited_or_zero_time_to_live_changes_nothing(browser: Browser, run: Run) -> None:
    run("SET k v PXAT 99999999999123")
    browser.open("keys/0/k")
    browser.button("TTL").click()
    browser.press(SUBMIT)
    browser.wait(lambda: not browser.shown(By.TAG_NAME, "dialog"))
    browser.button("TTL").click()
    browser.field("ttl").send_keys(Keys.CONTROL, "a", Keys.NULL, "0", Keys.ENTER)
    assert browser.field("ttl").get_property("validationMessage")
    assert run("PEXPIRETIME k") == 99999999999123


@pytest.mark.parametrize(
    ("create", "view", "button", "fields"),
    [
        ("HSET k f 1", "keys/0/k", "Add a field", {"field": "f", "value": "2"}),
        ("ZADD k 1 a", "keys/0/k", "Add a member", {"member": "a", "score": "2"}),
        ("ARSET k 0 1", "keys/0/k", "Add an element", {"index": "0", "value": "2"}),
        ("TS.ADD k 5 1 DUPLICATE_POLICY LAST", "keys/0/k", "Add a sample", {"time": "5", "value": "2"}),
        ("SET k 1", "keys", "New key", {"key": "k", "value": "2"}),
        ("PING", "users", "New user", {"name": "default", "rules": "-get"}),
    ],
)
def test_adding_begins_empty_and_replaces_nothing(
    browser: Browser, run: Run, create: str, view: str, button: str, fields: dict[str, str]
) -> None:
    run(create)
    before = run("DEBUG DIGEST"), run("ACL LIST")
    browser.open(view)
    browser.button(button).click()
    controls = browser.driver.find_elements(By.CSS_SELECTOR, "dialog input, dialog textarea")
    assert {control.get_property("value") for control in controls} == {""}
    type_into(browser, **fields)
    browser.press(SUBMIT)
    browser.wait_for("already", "dialog")
    assert (run("DEBUG DIGEST"), run("ACL LIST")) == before


def test_a_new_user_has_no_rights_and_no_password(browser: Browser, run: Run) -> None:
    browser.open("users")
    browser.button("New user").click()
    browser.field("name").send_keys("bob", Keys.ENTER)
    browser.wait_for("bob")
    run("ACL SETUSER plain")
    lines = run("ACL LIST")
    assert isinstance(lines, list)
    rules = {line.split()[1]: line.split()[2:] for line in lines}
    assert rules[b"bob"] == rules[b"plain"]
    run("ACL SETUSER bob +get")
    browser.press("//tr[td[1]='bob']//button[.='Delete']")
    browser.press(SUBMIT)
    browser.wait_for(REFUSED, "#toasts")
    assert run("ACL DELUSER bob plain") == 2


def test_a_directive_does_not_replace_a_newer_value(browser: Browser, run: Run) -> None:
    browser.open("slow")
    browser.button("Thresholds").click()
    type_into(browser, **{"slowlog-max-len": "0"})
    run("CONFIG SET latency-monitor-threshold 50")
    browser.press(SUBMIT)
    browser.wait_for("Changed", "#toasts")
    assert run("CONFIG GET latency-monitor-threshold") == [b"latency-monitor-threshold", b"50"]
    browser.open("config")
    browser.wait_for("slowlog-max-len")
    browser.find("[data-search]").send_keys("slowlog-max-len")
    browser.find("[aria-label=slowlog-max-len]").send_keys("0")
    run("CONFIG SET slowlog-max-len 7")
    browser.press("//button[.='Apply 1']")
    browser.wait_for(REFUSED, "#toasts")
    assert run("CONFIG GET slowlog-max-len") == [b"slowlog-max-len", b"7"]


def test_a_consumer_is_removed_only_with_the_pending_entries_that_were_shown(browser: Browser, run: Run) -> None:
    for command in (
        "XADD k 1-1 f v",
        "XADD k 2-1 f v",
        "XGROUP CREATE k g 0",
        "XREADGROUP GROUP g c COUNT 1 STREAMS k >",
    ):
        run(command)
    browser.open("streams/0/k")
    browser.button("Remove").click()
    run("XREADGROUP GROUP g c STREAMS k >")
    browser.press(SUBMIT)
    browser.wait_for(REFUSED, "#toasts")
    browser.open("streams/0/k")
    browser.button("Remove").click()
    browser.press(SUBMIT)
    browser.wait_for("0 pending")
    browser.button("Delete").click()
    browser.press(SUBMIT)
    browser.wait_for("No consumer group")


def test_the_command_line_stays_in_the_database_of_its_prompt(browser: Browser, run: Run) -> None:
    browser.open("line")
    line = browser.find(".ask input")
    line.send_keys("SELECT 3", Keys.ENTER)
    browser.wait_for("[3]", ".prompt")
    run("CLIENT KILL TYPE normal")
    line.send_keys(r'SET k "\\x41\xff"', Keys.ENTER)
    run("SELECT 3")
    browser.wait(lambda: run("GET k") == b"\\x41\xff")
