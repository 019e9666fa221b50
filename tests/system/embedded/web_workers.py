"""A web server with two workers, of which one is killed, and then the database's server: no visit is lost."""

import json
import os
import signal
import socket
import sys
from contextlib import suppress
from http.client import HTTPException
from urllib.request import urlopen

from killing import eventually, kill_server, running

with socket.create_server(("127.0.0.1", 0)) as probe:
    PORT = probe.getsockname()[1]
counts: list[int] = []
workers: list[int] = []


def visit() -> bool:
    try:
        reply = json.load(urlopen(f"http://127.0.0.1:{PORT}/", timeout=30))
    except OSError, HTTPException:  # it starts, or a worker does
        return False
    counts.append(reply["visits"])
    workers.append(reply["worker"])
    return True


def visit_often() -> None:
    for _ in range(30):
        eventually(visit)


def kill_a_worker() -> bool:
    """A worker may have been recycled since its visit."""
    for worker in reversed(workers):
        with suppress(ProcessLookupError):
            os.kill(worker, signal.SIGKILL)
            return True
    return False


with running(sys.executable, "-m", *(word.format(port=PORT) for word in sys.argv[1:])):
    visit_often()
    assert kill_a_worker()
    visit_often()
    kill_server()
    visit_often()
assert counts == list(range(1, 91)), counts
assert len(set(workers)) > 1
print("all well")
