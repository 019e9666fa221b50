"""The pytest plugin: the fixture `miniredis` is a server for one test.

    def test_something(miniredis):
        client = miniredis.client()

    @pytest.mark.miniredis(mode="memory", seed=7, maxmemory="1mb")
    def test_something_else(miniredis): ...

The marker has the arguments of `MiniRedis`.  The default mode is "reactor" for tests that pytest-twisted runs in its
reactor (`inlineCallbacks`, `ensureDeferred`, or a fixture of that kind), otherwise "thread".  Each process of
pytest-xdist has its own servers, on ports that the system chooses.

With `--replace-fakeredis`, or `replace_fakeredis = true` in pytest's configuration, `fakeredis` is `miniredis.testing`.
"""

from __future__ import annotations

import sys
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING

import pytest

from miniredis import real_time  # noqa: F401 (before a test can patch the clocks)
from miniredis.private_names import stop_rewriting_asserts
from miniredis.testing import replace_fakeredis

if TYPE_CHECKING:
    from miniredis.testing.server import MiniRedis

MARKER = "miniredis(mode=None, *, seed=0, frozen=False, **directives): how to start the server; as MiniRedis()"

#: The attribute that pytest-twisted sets on functions whose Deferreds it waits for.
TWISTED_MARK = "_pytest_twisted_mark"


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    stop_rewriting_asserts(pluginmanager, "miniredis")  # in the first hook, before other plugins can import the server
    meaning = "let `import fakeredis` give miniredis.testing"
    parser.getgroup("miniredis").addoption("--replace-fakeredis", action="store_true", help=meaning)
    parser.addini("replace_fakeredis", meaning, type="bool", default=False)


@pytest.hookimpl(hookwrapper=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> Generator[None]:
    """Replace fakeredis before conftest.py is imported, and before pytest-django reads the settings."""
    if early_config.known_args_namespace.replace_fakeredis or early_config.getini("replace_fakeredis"):
        replace_fakeredis()
    yield


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", MARKER)


@pytest.fixture
def miniredis(request: pytest.FixtureRequest) -> Iterator[MiniRedis]:
    """A Redis-compatible server inside this process, started for this test."""
    from miniredis.testing.server import MiniRedis

    marker = request.node.get_closest_marker("miniredis")
    positional = marker.args if marker is not None else ()
    options = dict(marker.kwargs) if marker is not None else {}
    if not positional and has_pytest_twisted(request.config):
        # The reactor of pytest-twisted runs from the first test on, even for blocking tests.
        options.setdefault("mode", "reactor" if asks_for_reactor(request) else "thread")
    with MiniRedis(*positional, **options) as server:
        yield server


def has_pytest_twisted(config: pytest.Config) -> bool:
    plugin = sys.modules.get("pytest_twisted")
    # pytest registers a plugin as None if `-p no:name` disables it, so do not ask whether None is registered.
    return plugin is not None and config.pluginmanager.is_registered(plugin)


def asks_for_reactor(request: pytest.FixtureRequest) -> bool:
    """Whether pytest-twisted waits for the Deferreds of this test, or of a fixture that it uses.

    It is not enough to check for the plugin: a blocking test would get Deferreds that nothing waits for.
    """
    known = getattr(request.node, "_fixtureinfo", None)  # pytest has no public API for the functions of fixtures
    fixtures = [each.func for found in known.name2fixturedefs.values() for each in found] if known is not None else []
    return any(getattr(code, TWISTED_MARK, None) is not None for code in (request.function, *fixtures))
