"""A process that runs out of memory exits with a message, wherever that happens."""

import subprocess
import sys

import pytest

MODULE = """
from miniredis.modules.api import Module

def fail(*arguments):
    raise MemoryError

def start(server):
    engine = server.engine
    {}

module = Module("short", 1, start=start)
"""
PLACES = {
    "timer of the reactor": "engine.time.call_later(0, fail)",
    "timer of a module": "server.call_every(0.01, fail)",
    "log of the failure": "engine.time.call_later(0, lambda: fail(setattr(engine.log, 'write_event', fail)))",
}


@pytest.mark.slow
@pytest.mark.parametrize("place", PLACES)
def test_the_process_exits_with_a_message(tmp_path, place):
    (tmp_path / "short.py").write_text(MODULE.format(PLACES[place]))
    options = ["--dir", tmp_path, "--loadmodule", tmp_path / "short.py", "--appendonly", "yes"]
    command = [sys.executable, "-m", "miniredis", *options, "--port", "0", "--unixsocket", "s"]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 1
    assert "Out of memory." in ended.stdout and "out of memory" in ended.stderr
