"""The usual uses of `miniredis.open`, one after the other: `uses.py HOST` in an empty folder.

The host patches Python before the import of miniredis, or with "late" after the first `open`, as `gunicorn --preload`
does.  Each use prints its name when it has passed.  Miniredis must import nothing in its threads meanwhile.
"""

import faulthandler
import os
import signal
import subprocess
import sys
import threading
import time
import warnings
from contextlib import suppress
from pathlib import Path

HOST = sys.argv[1]
faulthandler.dump_traceback_later(100, exit=True)
warnings.simplefilter("ignore")  # of a late patch, and of a fork with threads


def patch():
    if HOST.endswith("gevent"):
        __import__("gevent.monkey").monkey.patch_all()
    elif HOST.endswith("eventlet"):
        __import__("eventlet").monkey_patch()


def spawn(job):
    """Start a thread, or a greenlet that has not run yet; return the function that waits for it."""
    if HOST.endswith("gevent"):
        return sys.modules["gevent"].spawn(job).get
    if HOST.endswith("eventlet"):
        return sys.modules["eventlet"].spawn(job).wait
    (thread := threading.Thread(target=job)).start()
    return thread.join


def until(condition):
    while not condition():
        time.sleep(0.005)


def kill_server(pid):
    os.kill(pid, signal.SIGKILL)
    until(lambda: not os.path.exists(f"/proc/{pid}/fd/0"))


def server_at(url):
    """The ID of the server's process, from a client that cannot start one."""
    while True:
        with suppress(redis.ConnectionError), redis.from_url(url, socket_timeout=None) as client:
            return client.info()["process_id"]


def open_twice():
    def use():
        with miniredis.open("data", hz=20) as second:
            second.client().incr("opens")

    for wait in [spawn(use) for _ in range(3)]:
        wait()
    assert db.client().get("opens") == b"3"


def other_jobs_run_during_an_open():
    def resume():
        until(lambda: began)
        os.kill(pid, signal.SIGCONT)

    began = []
    os.kill(pid := server_at(db.tcp_url), signal.SIGSTOP)
    wait = spawn(resume)
    began.append(True)
    miniredis.open("data", hz=30).close()
    wait()


def run_subprocesses():
    def job():
        with open("jobs", "a") as file:
            file.write("x")

    for _ in range(5):
        wait = spawn(job)
        subprocess.run([sys.executable, "-S", "-c", ""], check=True, preexec_fn=os.getpid)  # so Python forks
        wait()
    assert Path("jobs").read_text() == "x" * 5


def fork():
    client, url = db.client(), db.tcp_url
    client.set("forks", 1)
    if not (child := os.fork()):
        is_right = len(os.listdir("/proc/self/task")) == 1 and client.incr("forks") == 2 and db.tcp_url == url
        db.close()
        os._exit(not is_right)
    assert os.waitpid(child, 0)[1] == 0 and client.get("forks") == b"2"


def survive_a_killed_server():
    url = db.tcp_url
    kill_server(first := server_at(url))
    assert server_at(url) != first and db.client().get("forks") == b"2"


def close_in_a_signal_handler():
    def close(*_):
        other.close()
        saved.append(Path("other/dump.rdb").read_bytes())

    saved, other = [], miniredis.open("other")
    other.client().set("before-the-signal", 1)
    signal.signal(signal.SIGALRM, close)
    signal.setitimer(signal.ITIMER_REAL, 0.02)  # so it mostly arrives in the event loop's greenlet
    until(lambda: saved)
    assert b"before-the-signal" in saved[0]


def use_memory():
    with miniredis.open(":memory:") as memory:
        assert memory.client().incr("key") == 1


class Owner:
    """It closes the database while Python ends."""

    def __init__(self, database):
        self.database = database

    def __del__(self, write=os.write):
        self.database.close()
        write(1, b"exit\n")


if not HOST.startswith("late"):
    patch()
import redis  # noqa: E402
from thread_imports import imported  # noqa: E402

import miniredis  # noqa: E402

db = miniredis.open("data")
if HOST.startswith("late"):
    patch()
for use in (
    *(open_twice, other_jobs_run_during_an_open, run_subprocesses, fork, survive_a_killed_server),
    *(close_in_a_signal_handler, use_memory),
):
    use()
    assert not imported, imported
    print(use.__name__, flush=True)
db.client().set("before-the-exit", 1)
owner = Owner(db)
