"""The pytest plugin, in separate runs of pytest: alone, with pytest-xdist, with pytest-twisted."""

import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from embedded.processes import LIBRARY, PYTEST, run_python
from machines.forked_python import forked_python

pytestmark = pytest.mark.slow


PLAIN = """
import pytest

@pytest.mark.parametrize("number", range(4))
def test_each_has_a_server_of_its_own(miniredis, number):
    client = miniredis.client()
    assert client.incr("counter") == 1
    assert miniredis.mode == "thread"

@pytest.mark.miniredis("memory", maxmemory="5mb", decode_responses=True)
def test_the_marker_tells_how(miniredis):
    assert miniredis.mode == "memory"
    assert miniredis.client().config_get("maxmemory") == {"maxmemory": str(5 << 20)}

@pytest.fixture
def filled(miniredis):
    miniredis.db[0]["key"] = "value"
    return miniredis

def test_fixtures_build_on_it(filled):
    assert filled.client().get("key") == b"value"
    filled.client().expire("key", 10)
    filled.fast_forward(11)
    assert "key" not in filled.db[0]
"""

TWISTED = """
import pytest
import pytest_twisted

@pytest_twisted.ensureDeferred
async def test_deferred_clients(miniredis):
    assert miniredis.mode == "reactor"
    client = miniredis.client()
    await client.set("key", "value")
    assert await client.get("key") == b"value"
    assert miniredis.db[0]["key"] == b"value"
    await client.expire("key", 60)
    await miniredis.fast_forward(61)
    assert await client.get("key") is None
    assert "EXPIRE" in miniredis.calls.names()

@pytest_twisted.ensureDeferred
async def test_waiting_ends_when_time_passes(miniredis):
    client = miniredis.client()
    waiting = client.blpop("queue", timeout=3600)
    await client_is_waiting(miniredis)
    await miniredis.fast_forward(3601)
    assert (await waiting) is None

@pytest_twisted.inlineCallbacks
def test_faults(miniredis):
    client = miniredis.client()
    miniredis.faults.error("OOM no room", "get")
    with pytest.raises(Exception, match="OOM no room"):
        yield client.get("key")
    assert (yield client.get("key")) is None

@pytest.mark.miniredis("memory")
def test_blocking_clients_need_no_reactor(miniredis):
    assert miniredis.client().incr("n") == 1

@pytest.mark.miniredis("thread")
def test_blocking_clients_may_have_a_thread(miniredis):
    assert miniredis.client().incr("n") == 1

async def client_is_waiting(server):
    from twisted.internet import reactor, task
    while not server.engine.clients.waiting.waiters:
        await task.deferLater(reactor, 0)
"""

TRIAL = """
from twisted.trial.unittest import TestCase
from miniredis.testing import MiniRedis

class WithTrial(TestCase):
    def setUp(self):
        self.server = MiniRedis().start()
        self.addCleanup(self.server.stop)

    async def test_expiry(self):
        assert self.server.mode == "reactor"
        client = self.server.client()
        await client.set("key", "value", ex=60)
        await self.server.fast_forward(61)
        assert await client.get("key") is None
"""

type Run = Callable[..., str]


@pytest.fixture
def run(tmp_path: Path) -> Run:
    """Run a program beside a file of tests and return its output; fails unless the program succeeds."""

    def program(text: str, *words: str, python: str = "") -> str:
        (tmp_path / "test_example.py").write_text(text)
        return run_python(*words, folder=tmp_path, python=python or forked_python())

    return program


def test_every_test_gets_a_server(run: Run):
    assert "6 passed" in run(PLAIN, *PYTEST, "--strict-markers")


def test_workers_of_xdist_have_separate_servers(run: Run):
    assert "6 passed" in run(PLAIN, *PYTEST, "-p", "xdist", "-n", "2")


def test_these_runs_leave_the_folders_of_other_runs_alone(run: Run, tmp_path_factory: pytest.TempPathFactory):
    text = "def test_folder(tmp_path):\n    print(tmp_path)\n"
    assert Path(run(text, *PYTEST, "-s").splitlines()[0]).is_relative_to(tmp_path_factory.getbasetemp())


def test_the_server_uses_the_reactor_of_pytest_twisted(run: Run):
    assert "5 passed" in run(TWISTED, *PYTEST, "-p", "pytest_twisted")


def test_a_disabled_plugin_is_not_mistaken_for_pytest_twisted(run: Run):
    assert "6 passed" in run(
        PLAIN, *PYTEST, "-p", "no:nothing_there", "-p", "no:pytest_twisted", "-p", "no:cacheprovider"
    )


def test_importing_pytest_twisted_without_its_plugin_starts_no_reactor(run: Run):
    assert "6 passed" in run("import pytest_twisted\n" + PLAIN, *PYTEST, "-p", "no:cacheprovider")


def test_a_blocking_test_gets_a_blocking_client_beside_pytest_twisted(run: Run):
    text = """
import pytest

@pytest.mark.parametrize("number", range(3))
def test_greeting(miniredis, number):
    assert miniredis.mode == "thread"
    assert miniredis.client().set("greeting", "hello", ex=600000) is True
    miniredis.fast_forward(61)
    assert miniredis.db[0]["greeting"] == b"hello"
"""
    assert "3 passed" in run(text, *PYTEST, "-p", "pytest_twisted")


def test_an_async_fixture_gets_a_server_under_the_reactor(run: Run):
    text = """
import pytest_twisted

@pytest_twisted.async_fixture
async def client(miniredis):
    client = miniredis.client()
    await client.set("key", "value")
    return client

def test_something(miniredis, client):
    assert miniredis.mode == "reactor"
    return client.get("key").addCallback(check)

def check(found):
    assert found == b"value"
"""
    assert "1 passed" in run(text, *PYTEST, "-p", "pytest_twisted")


def test_the_server_uses_the_reactor_of_trial(run: Run):
    assert "PASSED" in run(TRIAL, "-m", "twisted.trial", "test_example")


def test_the_installed_plugin_leaves_the_server_to_its_bytecode(run: Run, tmp_path: Path):
    installed = tmp_path / "example-1.dist-info"
    installed.mkdir()
    (installed / "METADATA").write_text("Name: example\nVersion: 1\n")
    (installed / "entry_points.txt").write_text("[pytest11]\nminiredis = miniredis.testing.plugin\n")
    (installed / "RECORD").write_text("miniredis/__init__.py,,\n")
    (tmp_path / "miniredis").symlink_to(Path(LIBRARY, "miniredis"))
    text = """
from miniredis.resp import errors
from miniredis.testing import plugin

def test_loaders():
    assert type(plugin.__loader__).__name__ == "AssertionRewritingHook"
    assert type(errors.__loader__).__name__ == "SourceFileLoader"
"""
    assert "1 passed" in run(text, "-m", "pytest", "-q", python=sys.executable)


def test_the_plugin_imports_the_server_on_first_use(run: Run):
    text = "import sys\ndef test_nothing():\n    assert 'miniredis.dispatch' not in sys.modules\n"
    assert "1 passed" in run(text, *PYTEST, python=sys.executable)
