"""`miniredis.open` in programs that patch Python, hold locks, or are about to end."""

from pathlib import Path

import pytest

from embedded.processes import is_served, run_python

from system.environments import python_environment

pytestmark = pytest.mark.slow

USES = Path(__file__).with_name("hosts") / "uses.py"


@pytest.mark.timeout(300)  # the first run installs
@pytest.mark.parametrize("host", ["plain", "gevent", "eventlet", "late gevent"])
def test_the_usual_uses(tmp_path: Path, host: str) -> None:
    packages = next(python_environment("freezegun").parent.glob("lib/python*/site-packages"))
    output = run_python(USES, host, folder=tmp_path, packages=packages)
    assert output.endswith("use_memory\nexit\n") and "Traceback" not in output, output
    assert not is_served(tmp_path / "data")
    assert b"before-the-exit" in (tmp_path / "data" / "dump.rdb").read_bytes()


STORE = """
import miniredis
def store():
    with miniredis.open("data") as db:
        db.client().set("stored", 1)
"""
PROGRAMS = {
    "with the lock of logging": """
import logging.config
def new_handler():
    store()
    return logging.NullHandler()
logging.config.dictConfig({"version": 1, "handlers": {"own": {"()": new_handler}}})
""",
    "with the lock of logging, and garbage that logs": """
import gc, logging.config, threading
class Garbage:
    def __del__(self):
        with handler.lock:
            logging.getLogger("shop")
handler = logging.StreamHandler()
def new_handler():
    store()
    return logging.NullHandler()
def renew(phase, info):
    garbage = Garbage()
    garbage.cycle = garbage
store()
gc.callbacks.append(renew)
gc.set_threshold(1)
gc.collect()
with handler.lock:
    store()
logging.config.dictConfig({"version": 1, "handlers": {"own": {"()": new_handler}}})
gc.callbacks.clear()
assert gc.isenabled()
""",
    "in a daemon that has closed all descriptors": """
import os, warnings
warnings.simplefilter("ignore")
with miniredis.open("data"):
    if not (child := os.fork()):
        os.closerange(3, 1024)
        files = [open(f"file{number}", "w") for number in range(8)]
        miniredis.open("data").client().set("stored", 1)
        os._exit(not all(os.path.samestat(os.fstat(each.fileno()), os.stat(each.name)) for each in files))
    assert os.waitpid(child, 0)[1] == 0
""",
    "with mocks": """
from contextlib import ExitStack
from unittest import mock
with ExitStack() as stack:
    names = "threading.Thread _thread.start_new_thread time.sleep select.poll socket.socket socket.socketpair"
    import redis
    mocks = [stack.enter_context(mock.patch(name)) for name in [*names.split(), "redis.Redis", "redis.Connection"]]
    with miniredis.open("data") as db:
        assert db.tcp_url
    assert not any(each.called for each in mocks)
store()
""",
    "after an open under a mock of redis-py": """
import sys
from unittest import mock
sys.modules["redis"] = sys.modules["redis.asyncio"] = mock.MagicMock()
with miniredis.open("data") as db:
    assert db.tcp_url
del sys.modules["redis"], sys.modules["redis.asyncio"]
store()
""",
    "after an open under mocks of the classes of redis-py": """
import redis
from unittest import mock
with mock.patch("redis.retry.Retry"), mock.patch("redis.connection.Connection"), miniredis.open("data") as db:
    assert db.tcp_url
store()
""",
    "after an open under a function in place of a class of redis-py": """
import redis
from unittest import mock
with mock.patch("redis.client.Redis", lambda: None), miniredis.open("data") as db:
    assert db.tcp_url
store()
""",
    "with a first client under patches of the classes of connections": """
import redis.asyncio
from unittest import mock
class Down(redis.UnixDomainSocketConnection):
    send_packed_command = None
with (
    mock.patch("redis.connection.UnixDomainSocketConnection", Down),
    mock.patch("redis.connection.Connection"),
    mock.patch("redis.asyncio.connection.Connection"),
    miniredis.open("data") as db,
):
    db.client()
store()
""",
    "and closes under a mock of os.path.exists or os.access": """
from unittest import mock
for answer in (False, True):
    db = miniredis.open("data")
    db.client().set("stored", 1)
    with mock.patch("os.path.exists", return_value=answer):
        db.close()
    db = miniredis.open("data")
    with mock.patch("os.access", return_value=answer):
        db.close()
""",
    "with a password, after a kill that only a child without a thread has outlived": """
import os, signal, subprocess, sys
APPLICATION = '''
import miniredis, os, sys, warnings
warnings.simplefilter("ignore")
server = miniredis.open("data", requirepass="sesame").client().info()["process_id"]
if not os.fork():
    sys.stdin.read()
    os._exit(0)
print(server, flush=True)
os._exit(0)
'''
with subprocess.Popen([sys.executable, "-c", APPLICATION], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as first:
    server = int(first.stdout.readline())
    first.wait()
    os.kill(server, signal.SIGKILL)
    with miniredis.open("data", requirepass="sesame") as db:
        db.client().set("stored", 1)
        first.stdin.close()
        first.stdout.read()
        db.client().save()
""",
    "with a mock of the file system": """
import os
from unittest import mock
with miniredis.open("data") as db:
    with mock.patch("os.fstat", return_value=os.stat("/")):
        assert db.tcp_url
    assert db.tcp_url
store()
""",
    "after the main thread": """
import threading
def work():
    threading.main_thread().join()
    store()
    from concurrent.futures import ThreadPoolExecutor
    try:
        ThreadPoolExecutor().submit(print, "a pool has started too late")
    except RuntimeError:
        pass
threading.Thread(target=work).start()
""",
    "in an exit handler": """
import atexit, threading
atexit.register(store)
""",
    "in a generator at the exit": """
def clients():
    with miniredis.open("data") as db:
        yield db.client()
source = clients()
next(source).set("stored", 1)
""",
    "in a destructor while a frozen thread is within a step": """
import threading
class Owner:
    def __del__(self):
        self.client.set("stored", 1)
        self.db.close()
owner = Owner()
owner.db = miniredis.open("data")
owner.client = owner.db.client()
owner.client.ping()
lock = owner.db._membership._lock
threading.Thread(target=lock.run, args=[threading.Event().wait], daemon=True).start()
while not lock._own().locked():
    pass
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_stores_its_key_and_ends_quietly(tmp_path: Path, name: str) -> None:
    assert run_python("-c", STORE + PROGRAMS[name], folder=tmp_path) == ""
    assert b"stored" in (tmp_path / "data" / "dump.rdb").read_bytes()


DAEMON = """
import gc, os, sys, warnings, miniredis
warnings.simplefilter("ignore")
old = [miniredis.open("data", maxmemory="100mb"), miniredis.open(":memory:"), miniredis.open("forgotten", hz=20)]
clients = [db.client() for db in old]
assert all(client.ping() for client in clients) and old[0].tcp_url
if sys.argv[1] == "forks" and (child := os.fork()):
    sys.exit(os.waitpid(child, 0)[1] != 0)
os.closerange(3, 1024)
files = [open(f"file{number}", "w") for number in range(40)]
with miniredis.open("data", maxmemory="100mb") as db:
    assert db.client().set("stored", 1)
for number in range(len(clients)):
    clients[number].cycle = [clients[number]]
old[0].close()
old[1].close()
sockets = [each._sock for client in clients for each in client.connection_pool._available_connections]
del old, clients
sockets.append(cycle := [gc.get_referrers(*sockets)])
gc.collect()  # this moves the connections behind their sockets, so the next collection finalizes the sockets first
del sockets, cycle
gc.collect()
for file in files:
    file.write(file.name)  # it is flushed at the exit
"""


@pytest.mark.parametrize("kind", ["forks", "stays"])
def test_a_daemon_that_has_closed_all_descriptors_keeps_its_new_files(tmp_path: Path, kind: str) -> None:
    assert "Traceback" not in run_python("-c", DAEMON, kind, folder=tmp_path)
    names = [f"file{number}" for number in range(40)]
    assert [(tmp_path / name).read_text() for name in names] == names
    assert b"stored" in (tmp_path / "data" / "dump.rdb").read_bytes()


FORKS_DURING_AN_OPEN = """
from gevent import monkey; monkey.patch_all()
import gevent, os, signal, warnings, miniredis
warnings.simplefilter("ignore")
db = miniredis.open("data")
os.kill(server := db.client().info()["process_id"], signal.SIGSTOP)
opening = gevent.spawn(miniredis.open, "data", hz=20)
gevent.sleep(0)
child = os.fork()
os.kill(server, signal.SIGCONT)
opening.get().client().incr("opens")
if child:
    os.waitpid(child, 0)
    print(db.client().get("opens"))
"""


@pytest.mark.timeout(300)
def test_a_greenlet_that_waits_for_its_open_at_a_fork_finishes_in_both_processes(tmp_path: Path) -> None:
    packages = next(python_environment("freezegun").parent.glob("lib/python*/site-packages"))
    assert run_python("-c", FORKS_DURING_AN_OPEN, folder=tmp_path, packages=packages) == "b'2'\n"
