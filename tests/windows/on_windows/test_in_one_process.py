"""Test servers, stored files and the modules in C on Windows."""

import asyncio
import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from miniredis import operating_system
from miniredis.app.service import ListenFailed
from miniredis.native import MODULES
from miniredis.testing import FakeAsyncRedis, FakeRedis, MiniRedis
from native_build import build_native
from released import content, queries
from windows import exchange
from windows.on_windows.conftest import until

from oracle.servers import free_port

RELEASED = Path(content.__file__).parent / "files" / "82fc7e96"


def use(client) -> None:
    assert client.eval("return redis.call('SET', KEYS[1], ARGV[1])", 1, "key", "value") == b"OK"
    assert client.info()["connected_clients"] == 1
    client.hset("book", "title", "running dogs")
    client.execute_command("FT.CREATE", "books", "SCHEMA", "title", "TEXT")
    until(lambda: client.ft("books").search("run").total == 1)


@pytest.mark.parametrize("mode", ["memory", "thread"])
def test_a_test_server_runs_scripts_and_searches(mode: str) -> None:
    with MiniRedis(mode) as server:
        use(server.client())


IN_THE_REACTOR = """
from twisted.internet.task import react
from miniredis.client import connect
from miniredis.testing import MiniRedis

async def main(reactor):
    with MiniRedis("reactor") as server:
        print(await connect(server.url).eval("return 2^40"))

react(main)
"""


def test_a_test_server_runs_in_the_default_reactor_of_twisted() -> None:
    done = subprocess.run([sys.executable, "-P", "-c", IN_THE_REACTOR], input="", capture_output=True, text=True)
    assert (done.stdout, done.stderr) == (f"{1 << 40}\n", "")


def test_fake_clients_run_scripts_and_searches() -> None:
    async def block() -> object:
        client = FakeAsyncRedis()
        return (await asyncio.gather(client.blpop("list"), client.rpush("list", "item")))[0]

    use(FakeRedis())
    assert tuple(asyncio.run(block())) == (b"list", b"item")


def test_the_folder_of_a_test_server_is_deleted() -> None:
    with MiniRedis("thread", appendonly="yes", cluster_enabled="yes") as server:
        folder = server.client().config_get("dir")["dir"]
    assert not os.path.exists(folder)


def test_a_port_is_taken_once_moves_and_is_free_after_the_stop() -> None:
    with MiniRedis("thread") as first:
        port, client = first.port, first.client()
        with pytest.raises(ListenFailed):
            MiniRedis("thread", port=port).start()
        assert client.config_set("bind", "127.0.0.1 -::1")
        socket.create_connection(("127.0.0.1", port)).close()
    with MiniRedis("thread", port=port) as second:
        assert second.client().ping()


def test_a_replica_notices_that_its_primary_refuses_and_connects_later() -> None:
    port = free_port()
    with MiniRedis("thread", replicaof=f"127.0.0.1 {port}") as replica:
        reader = replica.client()
        with MiniRedis("thread", port=port, repl_diskless_sync_delay=0) as primary:
            primary.client().set("key", "value")
            until(lambda: reader.info()["master_link_status"] == "up" and reader.get("key") == b"value")


def test_a_server_with_nothing_but_a_unix_socket_does_not_start() -> None:
    with pytest.raises(ListenFailed, match="this system has none"):
        MiniRedis("thread", port=0, unixsocket="redis.sock").start()


def test_a_batch_file_gets_no_argument_that_cmd_would_run() -> None:
    with pytest.raises(OSError, match="would run parts"):
        operating_system.start_script([b"tell.BAT", b"+sdown", b"host&echo"])


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_files_from_linux_are_loaded(tmp_path: Path, appendonly: str) -> None:
    folder = Path(shutil.copytree(RELEASED, tmp_path / "stored"))
    answers = json.loads((folder / "answers.json").read_text("utf-8"))
    with MiniRedis("thread", dir=str(folder), appendonly=appendonly) as server:
        call = exchange.caller(server)
        assert queries.answers(call, [query for query in answers if query != "indexes"]) == answers
        assert content.read(call) == json.loads((folder / "contents.json").read_text("utf-8"))


def test_files_from_windows_are_loaded(tmp_path: Path) -> None:
    """`make windows` loads them on Linux too."""
    folder = Path(os.environ.get("MINIREDIS_EXCHANGE_FOLDER", tmp_path))
    exchange.write(folder)
    exchange.check(folder)


if "MINIREDIS_NATIVE_FOLDER" in os.environ:

    @pytest.mark.parametrize("name", MODULES)
    def test_a_module_in_c_loads(name: str, tmp_path: Path) -> None:
        assert build_native(name, tmp_path).__name__ == f"_{name}"
