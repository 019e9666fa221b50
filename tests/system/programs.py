"""Other programs that tests run: to their end, or beside a block."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from oracle.servers import die_with_parent
from system.conftest import program


def output_of(*command: str | Path, folder: Path | None = None, **variables: str) -> str:
    """What a program prints; it must succeed."""
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, timeout=200)
    assert done.returncode == 0, done.stdout[-5000:] + done.stderr[-5000:]
    return done.stdout


@contextmanager
def running(*command: str, **options: object) -> Iterator[subprocess.Popen[str]]:
    """A program with pipes for lines of input and output.  It is killed at the end of the block."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
    with subprocess.Popen(command, **pipes | options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def local_cluster(*words: str) -> Iterator[str]:
    """miniredis-cluster, which must end well; yields the line by which it says that it is ready."""
    options = {"stderr": subprocess.STDOUT, "preexec_fn": die_with_parent}
    with TemporaryDirectory() as folder, running(program("miniredis-cluster"), *words, cwd=folder, **options) as parent:
        yield next(line for line in parent.stdout if "The cluster is ready" in line)
        parent.send_signal(signal.SIGTERM)
        assert parent.wait(30) == 0
