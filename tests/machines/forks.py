"""Imports the server once, and forks for each test that plugin.py sends."""

import ast
import gc
import os
import pickle
import shutil
import sys
import tempfile
import traceback
import warnings
from functools import cache
from pathlib import Path

from _pytest.assertion.rewrite import rewrite_asserts
from twisted.logger import globalLogBeginner

from machines.servers import Site
from simulation import system
from simulation.disk import posix
from simulation.process import Ended
from simulation.story import shown
from simulation.whole import import_all
from simulation.world import World

#: A failure shows so many of the last commands and lines of logs.
STORY_LINES = 30


@cache
def names_in(path: Path) -> dict:
    """Execute a module of tests.  Its assertions show their values, as in pytest."""
    tree, names = ast.parse(source := path.read_bytes()), {"__name__": path.stem, "__file__": str(path)}
    rewrite_asserts(tree, source, str(path))
    exec(compile(tree, path, "exec"), names)
    return names


def failure_of(test, parameters: dict, folder: str) -> str:
    world = World(parameters.get("seed", 0), folder)
    site = Site(world)
    system.install(world)

    def observe(event: dict) -> None:
        is_running = world.process is None or world.process.is_alive
        if is_running and "log_failure" in event and not isinstance(event["log_failure"].value, Ended):
            site.report_defect("An exception is logged", event["log_failure"].value, world.process.machine)

    globalLogBeginner.beginLoggingTo([observe], redirectStandardIO=False)
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always", RuntimeWarning)
        world.run(test(site=site, **parameters))
    for each in warned:
        if each.filename == test.__code__.co_filename and "never awaited" in str(each.message):
            return f"{each.filename}:{each.lineno}: {each.message}"
    story = [f"{when:8.3f} {who}: {what if isinstance(what, str) else shown(what)}" for when, who, what in world.story]
    return world.failure and "\n".join([*story[-STORY_LINES:], world.failure])


def run_in_child(test, parameters: dict) -> str:
    folder, (reading, writing) = os.path.realpath(tempfile.mkdtemp()), os.pipe()
    if (pid := os.fork()) == 0:
        try:
            failure = failure_of(test, parameters, folder)
        except BaseException:  # also pytest's own outcomes; the child must not return
            failure = traceback.format_exc()
        posix.write(writing, failure.encode(errors="replace")[-60_000:])
        posix._exit(0)
    os.close(writing)
    with open(reading, errors="replace") as pipe:
        failure = pipe.read()
    status = os.waitpid(pid, 0)[1]
    shutil.rmtree(folder)
    return failure or f"Its process has ended with the status {status}" * (status != 0)


def main() -> None:
    results = open(os.dup(1), "wb")  # noqa: SIM115
    os.dup2(2, 1)
    import_all()
    while sys.stdin.buffer.peek(1):
        path, name, parameters = pickle.load(sys.stdin.buffer)
        test = names_in(path)[name]
        gc.freeze()
        pickle.dump(run_in_child(test, parameters), results)
        results.flush()


if __name__ == "__main__":
    main()
