"""`miniredis.open` under the real gunicorn and uWSGI, which fork their workers from the process that has called it."""

import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

import pytest

from embedded.processes import LIBRARY, eventually, has_ended, is_served

from system.environments import python_environment, site_packages

GUNICORN = "python -m gunicorn shop --bind fd://{fd} --workers 2"
UWSGI = f"uwsgi --module shop --http-socket fd://{{fd}} --home {sys.prefix} --need-app --die-on-term"
COMMANDS = {
    "gunicorn with gevent": f"{GUNICORN} --worker-class gevent",
    "gunicorn with gevent and preload": f"{GUNICORN} --worker-class gevent --preload",
    "uWSGI with a master": f"{UWSGI} --master --processes 2",
    "uWSGI as its own worker": UWSGI,
}


@pytest.mark.timeout(400)  # the first run compiles uWSGI
@pytest.mark.parametrize("name", COMMANDS)
def test_workers_that_have_only_the_url_outlive_a_killed_server(tmp_path: Path, name: str) -> None:
    programs = {"python": sys.executable, "uwsgi": python_environment("web-servers") / "uwsgi"}
    path = os.pathsep.join(map(str, [LIBRARY, Path(__file__).with_name("hosts"), site_packages("web-servers")]))
    replies = []

    def visit() -> bool:
        """The first request of a worker after the kill may fail."""
        with suppress(OSError, HTTPException), urlopen(url, timeout=60) as reply:
            replies.append(json.load(reply))
            return True
        return False

    with socket.create_server(("127.0.0.1", 0)) as listening:
        url, descriptor = f"http://127.0.0.1:{listening.getsockname()[1]}/", listening.fileno()
        program, *words = COMMANDS[name].replace("{fd}", str(descriptor)).split()
        environment = {**os.environ, "PYTHONPATH": path, "HOME": str(tmp_path)}
        options = {"cwd": tmp_path, "env": environment, "pass_fds": [descriptor], "start_new_session": True}
        host = subprocess.Popen([programs[program], *words], stdin=subprocess.DEVNULL, **options)
    try:
        for _ in range(10):
            assert visit()
        os.kill(first := replies[-1]["server"], signal.SIGKILL)
        eventually(lambda: has_ended(first))
        for _ in range(10):
            eventually(visit)
        host.terminate()
        host.wait(60)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(host.pid, signal.SIGKILL)
        host.wait()
    assert [each["visits"] for each in replies] == list(range(1, 21))
    assert (tmp_path / "orders").read_text() == "x" * 20
    if program == "uwsgi":  # a thread that waits for the interpreter's lock at a fork in C hangs the child
        assert all((each["threads"], each["hooks"]) == (1, ["ran"]) for each in replies), replies
    eventually(lambda: not is_served(tmp_path / "data"))
    assert b"visits" in (tmp_path / "data" / "dump.rdb").read_bytes()
