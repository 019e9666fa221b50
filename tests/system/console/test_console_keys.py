"""The console on many keys, vectors, long series and a cluster, in a real browser."""

import base64
import pickle
import struct
import zlib
from pathlib import Path

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from oracle.wire import SocketConnection
from system.browsers import Browser
from system.nodes import free_node_ports
from system.programs import local_cluster

#: Makes the page hold back its requests for surveys until `release()`.
HOLD_SURVEYS = """
    const send = WebSocket.prototype.send;
    const held = [];
    WebSocket.prototype.send = function (text) {
      if (text.includes('"survey"')) held.push(() => send.call(this, text));
      else send.call(this, text);
    };
    window.release = () => { WebSocket.prototype.send = send; held.forEach((each) => each()); };
"""


def texts(browser: Browser, selector: str) -> list[str]:
    script = "return [...document.querySelectorAll(arguments[0])].map((each) => each.textContent)"
    return list(browser.driver.execute_script(script, selector))


def test_a_whole_name_is_found_without_a_scan_which_can_be_stopped(browser: Browser, client: SocketConnection) -> None:
    client(b"DEBUG", b"POPULATE", b"20000", b"user")
    client(b"SET", b"a[1]*\xff", b"<b>found</b>")
    browser.open()
    browser.driver.execute_script(HOLD_SURVEYS + "location.hash = '#/keys'")
    browser.find("[data-search]").send_keys("a[1]*\\xff", Keys.ENTER)
    assert browser.find(".detail textarea").get_property("value") == "<b>found</b>"
    browser.find("[data-search]").send_keys(Keys.CONTROL, "a", Keys.NULL, "*:1999?", Keys.ENTER)
    browser.button("Stop").click()
    browser.wait_for("stopped", ".scanning")
    browser.button("Continue").click()
    browser.driver.execute_script("release()")
    browser.wait(lambda: texts(browser, ".keylist .name") == ["user:", *(f"1999{digit}" for digit in range(10))])


def test_a_page_that_waits_for_the_server_shows_a_bar(browser: Browser) -> None:
    browser.open()
    browser.find("#view .card")
    browser.driver.execute_script(HOLD_SURVEYS.replace('"survey"', '"argv"') + "location.hash = '#/clients'")
    browser.find("body.busy[data-view=clients]")
    browser.driver.execute_script("release()")
    browser.wait_for("Last command")
    browser.find("body:not(.busy)")


def test_a_folder_is_counted_and_deleted_after_a_preview(browser: Browser, client: SocketConnection) -> None:
    for prefix, count in ((b"<i>*", b"3000"), (b"<i>kept", b"5"), (b"b", b"5"), (b"c", b"5")):
        client(b"DEBUG", b"POPULATE", count, prefix)
    client(b"SET", b"b:large", b"x" * 100_000)
    browser.open("keys")
    browser.wait_for("3,000", ".keylist")
    browser.wait(lambda: texts(browser, ".summary .link")[:1] == ["b:large"])
    browser.press("//button[.//*[@title='<i>*:']]")
    browser.wait_for("2,800 more", ".keylist")
    browser.button("Delete these keys").click()
    browser.wait_for("<i>*:0\n<i>*:1\n", "dialog")
    browser.field("pattern").send_keys(Keys.ENTER)
    assert client(b"DBSIZE") == b":3016\r\n"
    browser.press("//button[text()='Delete 3,000 keys']")
    browser.wait_for("Deleted 3,000 keys", "#toasts")
    assert client(b"DBSIZE") == b":16\r\n"


def test_only_a_small_folder_starts_open(browser: Browser, client: SocketConnection) -> None:
    client(b"DEBUG", b"POPULATE", b"800", b"job")
    client(b"MSET", b"user:1", b"Ann", b"user:2", b"Bob")
    browser.open("keys")
    browser.wait_for("802 keys", ".scanning")
    browser.wait(lambda: len(texts(browser, ".keylist .name")) > 2)
    assert texts(browser, ".keylist .name") == ["job:", "user:", "1", "2"]


def test_pickles_are_readable_and_stay_text(browser: Browser, client: SocketConnection) -> None:
    stored = zlib.compress(pickle.dumps({"note": "<img src=x>"}))
    client(b"SET", b"string", stored)
    client(b"HSET", b"hash", b"data", stored)
    for key in ("string", "hash"):
        browser.open(f"keys/0/{key}")
        browser.wait(lambda: texts(browser, ".readable") == ["{'note': '<img src=x>'}"])
        assert texts(browser, ".layers .badge") == ["zlib", "pickle"] and not texts(browser, ".detail img")
    browser.find(".editable").click()
    assert browser.field("value").get_property("value").startswith("x\\x9c")
    client(b"HSET", b"short", b"result", base64.b64encode(pickle.dumps(1)))
    browser.open("keys/0/short")
    browser.wait(lambda: texts(browser, ".readable") == ["1"])


#: The start of a command that adds an element, which follows it.
ADDERS = ["RPUSH k", "HSET k {}", "SADD k", "ZADD k {}", "XADD k * f", "ARSET k {}"]


@pytest.mark.parametrize("adder", [*ADDERS, "SET k"])
def test_an_element_opens_whole_in_each_format(browser: Browser, client: SocketConnection, adder: str) -> None:
    traceback = "Traceback\n" + "  a frame\n" * 300 + "ValueError: <b>no address</b>"
    stored = base64.b64encode(zlib.compress(traceback.encode()))
    client(*adder.format(1).encode().split(), stored)
    browser.open("keys/0/k")
    if adder != "SET k":
        browser.find("[aria-label=Open]").click()
    for name, start in (("Automatic", traceback), ("Text", stored.decode()), ("Hex", "00000000  65 4a")):
        browser.press(f"//option[text()='{name}']")
        browser.wait(lambda start=start: "".join(texts(browser, ".viewer pre")).startswith(start))
    browser.press("//option[text()='pickle']")
    browser.wait_for("cannot be read as pickle", ".viewer")


@pytest.mark.parametrize("adder", ADDERS)
def test_pages_of_long_elements_show_each_once(browser: Browser, client: SocketConnection, adder: str) -> None:
    # Lists and arrays begin with short ones, so that a read asks for too many.
    sizes = [1] * 11 + [100_000] * 24 + [2_200_000]
    for number, size in enumerate(sizes):
        client(*adder.format(number).encode().split(), b"%02d:" % number + b"x" * size + b"end")
    browser.open("keys/0/k")
    browser.find(".element")
    if browser.shown(By.XPATH, "//button[text()='More']"):
        browser.button("More").click()
    browser.wait_for("36 of 36", ".detail")
    assert sorted(each[:2] for each in texts(browser, ".element")) == [f"{number:02d}" for number in range(36)]
    # Selenium would scroll the button below the bar at the top.
    largest = browser.driver.find_element(
        By.XPATH, "//*[@class='element'][starts-with(., '35:')]/*[@aria-label='Open']"
    )
    browser.driver.execute_script("arguments[0].click()", largest)
    browser.wait(lambda: texts(browser, ".viewer pre") == ["35:" + "x" * sizes[-1] + "end"])


def test_characters_that_a_browser_hides_are_shown(browser: Browser, client: SocketConnection) -> None:
    client(b"RPUSH", b"k", b"a\rb\x00")
    browser.open("keys/0/k")
    browser.wait_for(r"a\x0db\x00", ".element")
    browser.find("[aria-label=Open]").click()
    browser.wait_for(r"a\x0db\x00", ".viewer")


def test_an_element_beyond_the_limit_hides_no_other(browser: Browser, client: SocketConnection) -> None:
    client(b"RPUSH", b"list", b"x" * (17 << 20), b"short")
    client(b"HSET", b"hash", b"long", b"x" * (17 << 20), b"other", b"short")
    for key in ("list", "hash"):
        browser.open(f"keys/0/{key}")
        browser.wait_for("Larger than 16 MB", ".detail")
        if "short" not in browser.text(".detail"):
            browser.button("More").click()
        browser.wait_for("short", ".detail")


def test_similar_documents_and_elements_are_found(browser: Browser, client: SocketConnection) -> None:
    client(*b"FT.CREATE docs PREFIX 1 doc: SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2".split())
    for name, vector in ((b"a", (1, 0)), (b"far", (0, 9)), (b"near", (2, 1))):
        client(b"HSET", b"doc:" + name, b"v", struct.pack("<2f", *vector))
        client(b"VADD", b"set", b"FP32", struct.pack("<2f", *vector), name)
    for view, prefix in (("keys/0/doc:a", "doc:"), ("search/docs/*", "doc:"), ("keys/0/set", "")):
        browser.open(view)
        browser.press("//button[text()='Similar']")
        browser.wait_for(f"Similar to {prefix}a")
        assert texts(browser, ".similar td:first-child") == [f"{prefix}near", f"{prefix}far"]


def test_a_long_series_keeps_its_peak_and_lists_its_samples(browser: Browser, client: SocketConnection) -> None:
    samples = {second * 1000: 800 if second == 1234 else second % 7 for second in range(5000)}
    client(b"TS.CREATE", b"s")
    client(b"TS.MADD", *[word for time, value in samples.items() for word in (b"s", b"%d" % time, b"%d" % value)])
    browser.open()
    browser.driver.execute_async_script("""
        import('/static/chart.js').then(({ Chart }) => {
          const fill = Chart.prototype.fill;
          Chart.prototype.fill = function (points) { window.points = points; fill.call(this, points); };
          location.hash = '#/keys/0/s';
        }).then(arguments[0]);
    """)
    browser.wait_for("100 of 5,000, newest first", ".detail")
    assert browser.driver.execute_script("return Math.max(...points.map((each) => each.values[0]))") == 800
    assert texts(browser, ".detail td.num")[:4] == ["4999000", "1", "4998000", "0"]


def test_the_console_of_a_local_cluster_has_the_keys_of_all_nodes(browser: Browser, files: Path) -> None:
    port, tls_port, web_port = (free_node_ports(3) for _ in range(3))
    words = f"3 --bind 127.0.0.1 --port {port} --tls-port {tls_port} --web-port {web_port} --requirepass secret".split()
    for name, file in (("cert", "redis.crt"), ("key", "redis.key"), ("ca-cert", "ca.crt")):
        words += [f"--tls-{name}-file", str(files / file)]
    with local_cluster(*words, "--tls-cluster", "yes"):
        browser.driver.get(f"http://127.0.0.1:{web_port + 1}/")
        browser.find("[name=password]").send_keys("secret", Keys.ENTER)
        browser.press("//nav/a[text()='Command line']")
        for key in "abc":
            browser.find(".ask input").send_keys(f"SET {key} old", Keys.ENTER)
        browser.wait(lambda: browser.text(".out").count("OK") == 3)
        assert f"→ 127.0.0.1:{tls_port + 2}" in browser.text(".out")
        browser.press("//nav/a[text()='Keys']")
        browser.wait(lambda: texts(browser, ".keylist .name") == ["a", "b", "c"])
        browser.press("//button[.//*[@title='a']]")
        browser.find(".detail textarea").send_keys("er")
        browser.button("Save").click()
        browser.wait_for("5 B", ".detail")
        browser.button("Delete keys").click()
        browser.field("pattern").send_keys("*")
        browser.press("//button[text()='Delete 3 keys']")
        browser.wait_for("There is no key.", ".keylist")
        assert browser.shown(By.CSS_SELECTOR, ".problem") == []
        browser.driver.get("about:blank")
