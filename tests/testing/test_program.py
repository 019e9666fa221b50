"""`miniredis --test` and its CLOCK command."""

import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis

from embedded.processes import ENVIRONMENT, eventually
from miniredis.testing import program


@pytest.fixture
def client() -> Iterator[redis.Redis]:
    with program.start(threading.Event(), frozen=True) as server:
        yield server.client()


def test_advance_expires_keys_and_ends_timeouts(client: redis.Redis) -> None:
    client.set("session", "ann", ex=1800)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(client.blpop, "jobs", 1000)
        eventually(lambda: client.info("clients")["blocked_clients"])
        assert client.execute_command("CLOCK", "ADVANCE", 1799.5) == b"OK"
        assert waiting.result(30) is None
    assert client.pttl("session") == 500
    assert client.pipeline(transaction=False).execute_command("CLOCK ADVANCE 1").get("session").execute()[1] is None


def test_advances_of_several_clients_add_up(client: redis.Redis) -> None:
    client.execute_command("CLOCK", "SET", 1_000_000_000)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: client.execute_command("CLOCK", "ADVANCE", 10), range(4)))
    assert client.time()[0] == 1_000_000_040


def test_the_clock_resumes_where_it_stood(client: redis.Redis) -> None:
    client.execute_command("CLOCK", "SET", 1_000_000_000)
    assert client.time() == (1_000_000_000, 0)
    client.execute_command("CLOCK", "RESUME")
    eventually(lambda: client.time() > (1_000_000_000, 0))
    client.execute_command("CLOCK", "FREEZE")
    assert client.time() == client.time() < (1_000_000_100, 0)


@pytest.mark.parametrize("words", ["ADVANCE -1", "ADVANCE nan", "ADVANCE 1e30", "SET soon", "SET", "FREEZE 1", "BACK"])
def test_wrong_arguments_leave_the_clock(client: redis.Redis, words: str) -> None:
    before = client.time()
    with pytest.raises(redis.ResponseError, match=r"seconds must be|syntax error"):
        client.execute_command("CLOCK", *words.split())
    assert client.time() == before


def test_options_and_directives_are_told_apart() -> None:
    options, directives = program.parse_options(["--port", "0", "--frozen", "--save", "60", "1", "--seed", "7"])
    assert (options.frozen, options.seed, directives) == (True, 7, {"save": [[b"60", b"1"]]})
    for words in (["redis.conf"], ["-q"], ["--mode", "memory"]):
        with pytest.raises(SystemExit):
            program.parse_options(words)


def test_a_repeated_directive_adds_up() -> None:
    directives = program.parse_options(["--user", "ann", "on", "--user", "bob", "off"])[1]
    with program.start(threading.Event(), **directives) as server:
        assert server.client().acl_users() == ["ann", "bob", "default"]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["input", "signal", "SHUTDOWN"])
def test_the_program_prints_its_url_and_leaves_nothing(end: str, tmp_path: Path) -> None:
    command = [sys.executable, "-P", "-m", "miniredis", "--test", "--stop-with-stdin", "--requirepass", "secret"]
    environment = {**ENVIRONMENT, "TMPDIR": str(tmp_path)}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment, cwd=tmp_path) as server:
        with redis.Redis.from_url(server.stdout.readline().strip()) as client:
            client.execute_command("FAULT", "ADD", "ERROR", "ERR broken", "COMMAND", "GET")
            with pytest.raises(redis.ResponseError, match="broken"):
                client.get("key")
            client.save()
            {"input": server.stdin.close, "signal": server.terminate, "SHUTDOWN": client.shutdown}[end]()
        assert server.wait(30) == 0
        assert server.stdout.read() == ""
    assert os.listdir(tmp_path) == []
