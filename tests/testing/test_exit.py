"""The last destructors of a program do not wait for threads, which Python has frozen by then."""

import pytest

from embedded.processes import run_python

OWNER = """
import os, threading
from miniredis.testing import FakeRedis, MiniRedis, TcpFakeServer
class Owner:
    def __init__(self, *calls):
        self.calls = calls
    def __del__(self, write=os.write):
        for call in self.calls:
            try:
                call()
                write(1, b"done ")
            except RuntimeError:
                write(1, b"refused ")
"""
IN_A_THREAD = """
server, fake = MiniRedis("thread").start(), TcpFakeServer(("127.0.0.1", 0))
client = server.client(socket_timeout=None)
client.ping()
owner = Owner(client.ping, server.time, server.stop, fake.server_close)
"""
IN_MEMORY = """
server = MiniRedis("memory").start()
client = server.client()
client.ping()
threading.Thread(target=server.call, args=[threading.Event().wait], daemon=True).start()
while server.stage.lock.acquire(blocking=False):
    server.stage.lock.release()
owner = Owner(client.ping, server.time, client.close, server.stop)
"""


@pytest.mark.slow
@pytest.mark.parametrize("program", [IN_A_THREAD, IN_MEMORY], ids=["thread", "memory"])
def test_commands_are_refused_and_the_server_can_be_stopped(program: str) -> None:
    assert run_python("-c", OWNER + program) == "refused refused done done "


IN_A_CHILD = """
import sys, warnings
warnings.simplefilter("ignore")
server = MiniRedis("thread").start()
client = server.client()
if child := os.fork():
    os.waitpid(child, 0)
else:
    client.ping()
    sys.kept = client  # so its connection outlives the owner; a new one would import, which fails by then
    owner = Owner(client.ping)
"""


@pytest.mark.slow
def test_the_server_of_the_parent_answers_the_last_destructors_of_a_child() -> None:
    assert run_python("-c", OWNER + IN_A_CHILD) == "done "
