"""What tests do with real processes, above all those of `miniredis.open`."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

import miniredis
from miniredis.data_folder.folder import Folder
from miniredis.operating_system import unpatched

#: The folder with the package under test.
LIBRARY = str(Path(miniredis.__file__).parent.parent)
ENVIRONMENT = {**os.environ, "PYTHONPATH": LIBRARY}
ROOT = Path(__file__).resolve().parents[2]
#: Programs for `python -c`.
RUN_SERVER = "from miniredis.app.main import server; server()"
RUN_TWISTD = (
    f"import twisted.plugins as p; p.__path__.append({str(ROOT / 'twisted' / 'plugins')!r}); "
    "from twisted.scripts.twistd import run; run()"
)
#: Only our plugin is loaded, as in an environment with no other package.
PYTEST = ["-m", "pytest", "-q", "--disable-plugin-autoload", "-p", "miniredis.testing.plugin"]
#: Keeps a database open until it reads a line.
HOLDER = """
import sys, miniredis
miniredis.open(sys.argv[1], **dict(word.split("=") for word in sys.argv[2:]))
print(flush=True)
input()
"""


def eventually(condition: Callable[[], object]) -> None:
    for _ in range(6000):
        if condition():
            return
        time.sleep(0.01)
    raise AssertionError("it did not happen")


def pass_on_thread_hooks(patched: Callable[[object, str, object], None] = setattr) -> None:
    """Let the threads of miniredis run the hooks of `threading`, by which coverage and `Steps` see their code."""
    start = unpatched.thread.start_new_thread

    def run(work: Callable[..., object], arguments: tuple[object, ...]) -> None:
        sys.settrace(threading.gettrace())
        sys.setprofile(threading.getprofile())
        work(*arguments)

    patched(unpatched.thread, "start_new_thread", lambda *call: start(run, call))


def thread_count() -> int:
    """Also of threads that `threading` does not know."""
    return len(sys._current_frames())


def server_pid(db: miniredis.Database) -> int:
    with db.client() as client:
        return int(client.info("server")["process_id"])


def has_ended(pid: int) -> bool:
    """An orphan may stay a zombie for a while."""
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True).stdout
    return not state.strip() or (state.strip().startswith("Z") and "l" not in state)


def kill_server(db: miniredis.Database) -> int:
    pid = server_pid(db)
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: has_ended(pid))
    return pid


def is_served(path: Path) -> bool:
    return Folder(str(path)).has_server()


def start_program(text: str, *arguments: object) -> subprocess.Popen[str]:
    """A Python program with pipes for its input and output."""
    command = [sys.executable, "-P", "-c", text, *map(str, arguments)]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)


def output_of(text: str, *arguments: object) -> str:
    with start_program(text, *arguments) as program:
        output, _ = program.communicate(timeout=100)
    assert program.returncode == 0, output
    return output


def run_python(*words: object, folder: Path | None = None, python: str = sys.executable, packages: object = "") -> str:
    """All output of a program that must succeed.  `packages` is a further folder of modules."""
    path = f"{LIBRARY}{os.pathsep}{packages}".rstrip(os.pathsep)
    environment = {**os.environ, "PYTHONPATH": path, "PYTEST_ADDOPTS": ""}
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 110}
    done = subprocess.run([python, *map(str, words)], cwd=folder, env=environment, **options)
    assert done.returncode == 0, done.stdout
    return done.stdout
