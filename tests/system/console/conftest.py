"""One browser and one server with a console for the tests of a module."""

from contextlib import closing

import pytest

from oracle.servers import free_port
from system.browsers import Browser


@pytest.fixture(scope="module")
def chromium():
    browser = Browser()
    yield browser
    browser.driver.quit()


@pytest.fixture(scope="module")
def server_words():
    return ["--web-port", str(free_port())]


@pytest.fixture
def browser(chromium, server, server_words):
    """Whatever the browser complains about fails the test."""
    chromium.turn_to(int(server_words[1]))
    yield chromium
    assert chromium.leave() == []


@pytest.fixture
def client(empty):
    with closing(empty.connect()) as connection:
        yield connection
