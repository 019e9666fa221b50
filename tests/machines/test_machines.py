"""A test on simulated machines runs, and fails when it should."""

from pathlib import Path

import pytest

from machines.plugin import Forks
from simulation.process import End


@pytest.mark.parametrize(("policy", "value"), [("always", b"v"), ("no", None)])
async def test_only_a_synced_write_survives_a_power_cut(site, policy, value):
    server = await site.start(appendonly="yes", appendfsync=policy)
    await server.run("SET k v")
    server.kill(End.POWER)
    await server.boot()
    assert await server.run("GET k") == value


async def wrong_reply(site):
    server = await site.start()
    assert await server.run("PING") == b"PANG"


async def error_reply(site):
    await (await site.start()).run("GET", "PING")


async def no_reply(site):
    await (await site.start()).run("BLPOP list 0")


async def forgotten_await(site):
    assert (await site.start()).run("PING")


@pytest.mark.slow
def test_a_failure_reaches_pytest_with_its_values_and_story():
    forks, tests = Forks(), (wrong_reply, error_reply, no_reply, forgotten_await)
    try:
        texts = [forks.run(Path(__file__), each.__name__, {}) for each in tests]
    finally:
        forks.end()
    assert "assert b'PONG' == b'PANG'" in texts[0]
    assert "to m1: PING" in texts[0]
    assert 'GET gets b"ERR wrong number' in texts[1]
    assert "m1 has sent only [b'OK']" in texts[2]
    assert "never awaited" in texts[3]
