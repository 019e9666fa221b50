"""The fixture `run` starts programs in consoles of their own, as a user would, and kills what is left of them."""

import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import redis

#: Only a process that shares a console can press a key in it.
PRESS = """
import ctypes, signal, sys
kernel32 = ctypes.WinDLL("kernel32")
signal.signal(signal.SIGINT, lambda *_: None)
kernel32.FreeConsole()
assert kernel32.AttachConsole(int(sys.argv[1])) and kernel32.GenerateConsoleCtrlEvent(signal.CTRL_C_EVENT, 0)
"""


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


class Program:
    """A console script of the package; `entry` is its function in miniredis.app.main."""

    def __init__(self, entry: str, words: tuple[object, ...], folder: Path, output: Path) -> None:
        self._output = output
        command = [sys.executable, "-P", "-c", f"from miniredis.app.main import {entry}; {entry}()", *map(str, words)]
        with output.open("wb") as file:
            self.process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                cwd=folder,
                creationflags=subprocess.CREATE_NO_WINDOW,
            )

    @property
    def output(self) -> str:
        return self._output.read_text("utf-8", "replace")

    def client(self, port: int) -> redis.Redis:
        """A client, as soon as the server has loaded its data."""
        client = redis.Redis("127.0.0.1", port, retry=None, socket_timeout=60)

        def answers() -> bool:
            assert self.process.poll() is None, self.output
            try:
                return client.ping()
            except redis.ConnectionError:
                return False

        until(answers)
        return client

    def press_ctrl_c(self) -> int:
        """Return the exit status after that.  Wine cannot send Ctrl-Break."""
        subprocess.run([sys.executable, "-c", PRESS, str(self.process.pid)], capture_output=True)
        return self.process.wait(60)


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Callable[..., Program]]:
    programs: list[Program] = []

    def start(entry: str, *words: object) -> Program:
        programs.append(Program(entry, words, tmp_path, tmp_path / f"output-{len(programs)}"))
        return programs[-1]

    yield start
    for program in programs:
        program.process.kill()
        program.process.wait()
        assert "Traceback" not in program.output, program.output
