"""Test servers together with packages that change the process: frozen clocks, greenlets, other pytest plugins.

Each test runs in a process of its own, with packages from an environment that nothing else uses.
"""

import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from embedded.processes import PYTEST, run_python
from machines.forked_python import forked_python

from system.environments import python_environment

type Run = Callable[..., str]

USE = """
from miniredis.testing import FakeRedis, MiniRedis

def use(mode):
    with MiniRedis(mode) as server:
        client = server.client()
        assert client.set("key", "v", ex=60)
        assert client.get("key") == b"v"
        assert 55 <= client.ttl("key") <= 60
        server.fast_forward(30)
        assert client.get("key") == b"v"
        server.fast_forward(31)
        assert client.get("key") is None
"""

FROZEN = (
    USE
    + """
import datetime, time
import pytest, time_machine
from freezegun import freeze_time

FREEZERS = [
    lambda year: freeze_time(f"{year}-01-01"),
    lambda year: time_machine.travel(datetime.datetime(year, 1, 1), tick=False),
]

@pytest.mark.parametrize("mode", ["memory", "thread"])
@pytest.mark.parametrize("year", [2001, 2050])
@pytest.mark.parametrize("freeze", FREEZERS)
def test_a_server_keeps_its_own_time(mode, year, freeze):
    with freeze(year):
        use(mode)
    with MiniRedis(mode) as server:
        client = server.client()
        client.set("key", "v", ex=600)
        with freeze(year):
            assert client.get("key") == b"v"
        assert client.get("key") == b"v"

@pytest.mark.parametrize("year", [2001, 2050])
def test_fake_redis_has_the_time_of_the_program(year):
    client = FakeRedis()
    with freeze_time(f"{year}-01-01") as clock:
        client.set("key", "v", exat=int(time.time()) + 60)
        assert client.ttl("key") == 60
        clock.tick(61)
        assert client.get("key") is None
        assert client.blpop("queue", timeout=1) is None

def test_the_fixture_in_a_frozen_test(miniredis, freezer_of_this_test):
    client = miniredis.client()
    client.set("key", "v", ex=60)
    assert client.get("key") == b"v"

@pytest.fixture
def freezer_of_this_test():
    with freeze_time("2001-01-01"):
        yield
"""
)

GREENLETS = (
    USE
    + """
client = FakeRedis()
assert client.set("key", "v")
waiting = spawn(lambda: client.blpop("queue", timeout=30))
pause(0.01)
client.rpush("queue", "job")
assert list(result(waiting)) == [b"queue", b"job"]
use("memory")
use("thread")
with MiniRedis() as server:
    waiting = spawn(lambda: server.client(socket_timeout=30).blpop("queue", timeout=20))
    pause(0.05)
    server.client().rpush("queue", "job")
    assert list(result(waiting)) == [b"queue", b"job"]
print("all passed")
"""
)
GEVENT = """
from gevent import monkey; monkey.patch_all()
from gevent import sleep as pause, spawn
result = lambda greenlet: greenlet.get()
"""
EVENTLET = """
import eventlet; eventlet.monkey_patch()
from eventlet import sleep as pause, spawn
result = lambda greenlet: greenlet.wait()
"""
EARLY = "import miniredis.testing.stages\n"

ASYNCIO = """
import pytest, pytest_asyncio
from miniredis.testing import FakeAsyncRedis

@pytest_asyncio.fixture
async def client():
    async with FakeAsyncRedis(decode_responses=True) as client:
        yield client

@pytest.mark.asyncio
async def test_a_client_from_a_fixture(client):
    await client.set("key", "v")
    assert await client.get("key") == "v"

@pytest.mark.asyncio
@pytest.mark.parametrize("number", range(4))
async def test_the_fixture_of_miniredis(miniredis, number):
    async with miniredis.async_client() as client:
        assert await client.incr("n") == 1
"""


@pytest.fixture
def run(tmp_path: Path) -> Run:
    """Run a program, or pytest on it with some plugins, and return its output; fails unless it succeeds."""
    folder = python_environment("freezegun").parent
    packages = next(folder.glob("lib/python*/site-packages"))

    def program(text: str, *words: str, python: str = sys.executable) -> str:
        (tmp_path / "test_example.py").write_text(text)
        return run_python(*words, "test_example.py", folder=tmp_path, python=python, packages=packages)

    return program


def test_the_server_works_while_tests_freeze_the_clock(run: Run):
    assert "11 passed" in run(FROZEN, *PYTEST)


@pytest.mark.parametrize("patch", [GEVENT, EVENTLET, EARLY + GEVENT, EARLY + EVENTLET])
def test_the_server_works_with_greenlets_instead_of_threads(run: Run, patch: str):
    assert "all passed" in run(patch + GREENLETS)


#: Without redis-py, which itself fails if eventlet removes `select.poll` after its import.
PLAIN_SOCKETS = r"""
import socket
from miniredis.testing import MiniRedis
for _ in range(5):
    with MiniRedis() as server, socket.create_connection((server.host, server.port)) as client:
        client.sendall(b"INCR n\r\n")
        assert client.recv(9) == b":1\r\n" and server.db[0]["n"] == b"1"
"""


@pytest.mark.parametrize("start", [GEVENT.replace("patch_all()", "patch_all(thread=False)"), PLAIN_SOCKETS + EVENTLET])
def test_the_server_works_after_a_partial_or_late_patch(run: Run, start: str):
    assert "all passed" in run(start + PLAIN_SOCKETS + "print('all passed')")


SYNCED = r"""
import socket
from miniredis.testing import MiniRedis
def write(server):
    with socket.create_connection((server.host, server.port)) as client:
        client.sendall(b"SET n 1\r\n")
        assert client.recv(9) == b"+OK\r\n"
    server.command("BGSAVE")
    server.stop()
earlier = MiniRedis(appendonly="yes", appendfsync="always").start()
%s
write(earlier)
write(MiniRedis(appendonly="yes", appendfsync="always").start())
print("all passed")
"""


@pytest.mark.parametrize("patch", [GEVENT, EVENTLET], ids=["gevent", "eventlet"])
def test_the_threads_for_files_work_after_a_late_patch(run: Run, patch: str):
    assert "all passed" in run(SYNCED % patch)


def test_a_server_leaves_the_sleep_of_greenlets_to_folders(run: Run):
    check = "assert threads.time.sleep.__module__ == 'gevent.hub'; print('all passed')"
    assert "all passed" in run(GEVENT + "from miniredis.embedded import threads" + PLAIN_SOCKETS + check)


def test_the_fixture_works_with_pytest_asyncio(run: Run):
    for others in ([], ["-p", "pytest_twisted"]):
        assert "5 passed" in run(ASYNCIO, *PYTEST, "-p", "pytest_asyncio.plugin", *others, python=forked_python())
