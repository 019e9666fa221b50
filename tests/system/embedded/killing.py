"""Kills the server of a database in the middle of a program's work."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import redis

import miniredis


def eventually(condition: Callable[[], object]) -> None:
    for _ in range(3000):
        if condition():
            return
        time.sleep(0.02)
    raise AssertionError("it did not happen")


def kill_server() -> None:
    """Returns when the next one answers."""
    with miniredis.open("data/app") as db:
        client = db.client()
        pid = client.info()["process_id"]
        os.kill(pid, signal.SIGKILL)

        def has_restarted() -> bool:
            with suppress(redis.ConnectionError):
                return bool(client.info()["process_id"] != pid)
            return False

        eventually(has_restarted)


@contextmanager
def running(*command: str) -> Iterator[subprocess.Popen[bytes]]:
    """A program with all its workers, which are killed afterwards.

    It writes to stderr: a worker in a process group of its own may still log after our last line.
    """
    with subprocess.Popen(command, stdout=sys.stderr, start_new_session=True) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
