"""Test servers while destructors, signal handlers, forks and endless scripts get in their way."""

import gc
import socket
from collections.abc import Callable
from pathlib import Path
from threading import Event
from typing import Any
from unittest.mock import patch

import pytest

from embedded.processes import run_python
from miniredis.persistence.service import Worker
from miniredis.scripting.runner import ScriptRunner
from miniredis.testing import FakeRedis, FakeServer, MiniRedis
from miniredis.testing.background import Background, background

type Start = Callable[..., MiniRedis]


class Lease:
    """Garbage that only the collector frees."""

    def __init__(self, release: Callable[[], object]) -> None:
        self.release, self.cycle = release, self

    def __del__(self) -> None:
        self.release()


def test_a_destructor_that_is_due_during_the_start_of_a_fake_gets_its_reply():
    replies: list[object] = []

    class Littering(FakeServer):
        def _new_stage(self, config: Any) -> Any:
            Lease(lambda: replies.append(FakeRedis(server=self).incr("n")))
            _ = [[] for _ in range(2 * gc.get_threshold()[0])]
            return super()._new_stage(config)

    client = FakeRedis(server=Littering())
    assert client.ping()
    gc.collect()
    assert replies == [1] and client.get("n") == b"1" and gc.isenabled()


def test_a_use_that_interrupts_the_start_of_a_fake_is_refused():
    class Interrupted(FakeServer):
        def _new_stage(self, config: Any) -> Any:
            with pytest.raises(RuntimeError, match="interrupted the start"):
                self.command("PING")
            return super()._new_stage(config)

    assert FakeRedis(server=Interrupted()).ping()


def test_a_command_in_the_thread_for_files_is_refused(start: Start):
    client, worker, outcomes = start("thread").client(), Worker("files"), []

    def release() -> None:
        with pytest.raises(RuntimeError, match="own thread"):
            client.ping()
        outcomes.append("refused")

    worker.run(release)
    worker.stop()
    assert outcomes == ["refused"] and client.ping()


def test_a_unix_socket_needs_no_port(tmp_path: Path):
    with MiniRedis(unixsocket=str(tmp_path / "s")) as server, socket.socket(socket.AF_UNIX) as local:
        local.connect(str(tmp_path / "s"))
        assert server.client().ping()


def test_a_command_in_the_thread_of_the_server_is_refused_and_spoils_no_connection(start: Start):
    server = start("thread")
    client = server.client(db=3)
    for count in (1, 2):  # without a connection, and with one
        with pytest.raises(RuntimeError, match="own thread"):
            server.call(client.ping)
        client.incr("n")
        assert server.db[3]["n"] == b"%d" % count


def is_listening(port: int) -> bool:
    background().call(int)  # the earlier calls have run by then
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def test_a_server_can_be_stopped_in_its_own_thread(start: Start):
    server = start("thread")
    port = server.port
    server.call(server.stop)
    assert not is_listening(port)


def test_an_interrupted_start_leaves_no_server():
    server, call, ports = MiniRedis("thread"), Background.call, []

    def interrupted(self: Background, function: Any) -> None:
        call(self, function)
        ports.append(function.func.__self__.port)
        raise KeyboardInterrupt

    with patch.object(Background, "call", interrupted), pytest.raises(KeyboardInterrupt):
        server.start()
    assert not is_listening(ports[0])


@pytest.mark.parametrize("frozen", [False, True])
def test_a_stop_ends_an_endless_script(start: Start, frozen: bool):
    server, has_begun = start("thread", frozen=frozen, busy_reply_threshold=10), Event()
    server.command("EVAL", "return 1", 0)
    server.engine.parts.get(ScriptRunner).on_log = lambda level, text: has_begun.set()
    with socket.create_connection((server.host, server.port)) as client:
        client.sendall(b"""EVAL "redis.call('SET', 'k', 1) redis.log(3, 'begun') while true do end" 0\r\n""")
        assert has_begun.wait(30)
        server.stop()
    assert start("thread").client().ping()


def test_the_server_answers_while_the_module_os_is_faked(start: Start):
    server = start("thread")
    with patch("os.read", side_effect=OSError), patch("os.write", side_effect=OSError):
        assert server.client().set("key", "v") and server.db[0]["key"] == b"v"


IDLE_CHILD = r"""
import os, socket, warnings
from miniredis.testing import MiniRedis
warnings.simplefilter("ignore")
server = MiniRedis().start()
address = server.host, server.port
client = socket.create_connection(address, 10)
client.sendall(b"PING\r\n")
client.recv(7)
local = socket.socket(socket.AF_UNIX)
replica = MiniRedis(replicaof=address, unixsocket=os.path.abspath("s")).start()
local.connect("s")
local.settimeout(10)
local.sendall(b"PING\r\n")
local.recv(7)
assert (writer := server.client()).set("k", 1) and writer.wait(1, 20_000) == 1
parent, child = socket.socketpair()
socket.setdefaulttimeout(30)
if not os.fork():
    parent.close()
    child.send(b"%d" % (os.get_blocking(child.fileno()) and server.client().ping()))
    child.recv(1)
    os._exit(0)
assert parent.recv(1) == b"1"
replica.stop()
assert local.recv(1) == b""
assert any(not server.client().info()["connected_slaves"] for _ in range(2000))
server.stop()
assert client.recv(1) == b"" and socket.socket().connect_ex(address)
"""
FORK_IN_A_START = """
import os
from miniredis.testing import FakeRedis, FakeServer
class Forking(FakeServer):
    def _new_stage(self, config):
        self.child = os.fork()  # as a signal handler may
        return super()._new_stage(config)
assert FakeRedis(server=(server := Forking())).ping()
assert not server.child or os.waitpid(server.child, 0)[1] == 0
"""


@pytest.mark.slow
@pytest.mark.parametrize("program", [IDLE_CHILD, FORK_IN_A_START], ids=["idle child", "in a start"])
def test_a_fork_makes_nobody_wait(tmp_path: Path, program: str):
    assert run_python("-c", program, folder=tmp_path) == ""
