"""Counts what a run did (tests, Hypothesis examples, seeds, kills, inputs, skips) and prints it at the end.

A test adds to a counter with the `count` fixture: `count("seeds", 100)`.  `--no-skips` makes a skipped test fail the
run.  Counters of pytest-xdist's workers are added up.
"""

import gc
import os
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from pkgutil import walk_packages
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.statistics import collector

import process_state

# A plain `pytest FILE` tests this checkout, unless a package is installed or on the path.
CHECKOUT = "" if find_spec("miniredis") else os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
if CHECKOUT:
    sys.path.insert(0, CHECKOUT)

pytest_plugins = ["tiers", "bench_rows", "global_reactor", "times", "machines.plugin"]

settings.register_profile(
    "default", deadline=None, print_blob=True, suppress_health_check=[HealthCheck.too_slow], derandomize=True
)
settings.register_profile("soak", parent=settings.get_profile("default"), derandomize=False, max_examples=5000)
settings.load_profile(os.environ.get("MINIREDIS_HYPOTHESIS", "default"))

#: The counters that are always printed, in this order; others follow.
ALWAYS = ("tests", "examples", "seeds", "kills", "inputs", "skips")
COUNTS = pytest.StashKey[Counter[str]]()
#: With more objects than this, a test has filled a cache, and few of them are garbage.
MANY_OBJECTS = 500_000
#: Most engines of tests are garbage when the collector first sees them.  Each module begins with a full collection.
GC_THRESHOLDS = (30_000, 10, 200)
#: These test the installed package, or what the server of a folder inherits from its application.
SPAWNING = ("tests/system/", "tests/embedded/test_surroundings.py")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-skips", action="store_true", help="a skipped test fails the run")


def pytest_configure(config: pytest.Config) -> None:
    if CHECKOUT and not config.getoption("--tier"):  # the processes of a tier run the installed wheel
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [CHECKOUT, os.environ.get("PYTHONPATH")]))
    config.stash[COUNTS] = Counter()


def pytest_sessionstart(session: pytest.Session) -> None:
    """Import all modules: Hypothesis draws constants from imported ones, so that each run draws the same.

    Tests of an installed package have no source package to import, and those for Windows do not use Hypothesis.  The
    process that leads the workers of pytest-xdist runs no test.
    """
    package = find_spec("miniredis")
    if package is not None and sys.platform != "win32" and not session.config.pluginmanager.has_plugin("dsession"):
        gc.disable()  # until the end of the collection
        with one_worker_at_a_time(Path(__file__), session.config):  # the first one writes the byte code
            for module in walk_packages(package.submodule_search_locations, "miniredis."):
                if not module.name.startswith("miniredis.operating_system.win"):  # they load only on Windows
                    import_module(module.name)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[object]:
    """Nearly all objects that are made here stay, so looking for garbage among them would be lost time."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@contextmanager
def one_worker_at_a_time(path: Path, config: pytest.Config) -> Iterator[None]:
    if not hasattr(config, "workerinput") or sys.platform == "win32":
        yield
        return
    import fcntl

    with path.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[object]:
    """Rewriting assertions is half of a first collection.  One worker does it, and the others read its cache."""
    with one_worker_at_a_time(collector.path, collector.config) if collector.path.is_file() else nullcontext():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config) -> Iterator[None]:
    """Hypothesis parses all modules for their constants here, and has a cache too."""
    with one_worker_at_a_time(Path(__file__), config):
        return (yield)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Once trial is imported, pytest reads Twisted's version from disk for each test, which takes longer than most."""
    plugin = session.config.pluginmanager.get_plugin("unittest")
    if hasattr(plugin, "_get_twisted_version"):
        plugin._get_twisted_version = cache(plugin._get_twisted_version)


@pytest.fixture(scope="session", autouse=True)
def _inner_runs_stay_in_our_folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """A pytest that a test starts would delete the folders of earlier runs at its exit, which can take minutes."""
    with pytest.MonkeyPatch.context() as patched:
        patched.setenv("PYTEST_DEBUG_TEMPROOT", str(tmp_path_factory.getbasetemp()))
        yield


@pytest.fixture(scope="module", autouse=True)
def _servers_of_folders_are_forked(request: pytest.FixtureRequest) -> Iterator[None]:
    """Not if the lines that servers run are recorded."""
    is_measured = request.config.getoption("cov_source", None)
    with pytest.MonkeyPatch.context() as patched:
        if sys.platform == "linux" and not is_measured and not request.node.nodeid.startswith(SPAWNING):
            patched.setattr(
                "miniredis.operating_system.orphans._spawn", import_module("embedded.forked_servers").forker()
            )
        yield


@pytest.fixture(scope="module", autouse=True)
def _old_objects_are_not_examined() -> None:
    """A full garbage collection would take a second each time with the objects of pytest and of all modules."""
    if len(gc.get_objects()) < MANY_OBJECTS:
        gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True)
def _process_stays_as_it_was() -> Iterator[None]:
    """A test that leaves the process changed fails, not a later one."""
    gc.set_threshold(*GC_THRESHOLDS)  # a server sets its own
    before = process_state.read()
    yield
    changed = process_state.restore(before)
    assert not changed, f"the test has left changed: {', '.join(changed)}"


@pytest.fixture(scope="session")
def count(request: pytest.FixtureRequest) -> Callable[[str, int], None]:
    """`count(name, n)` adds n to a counter of the run."""
    counts = request.config.stash[COUNTS]

    def add(name: str, amount: int = 1) -> None:
        counts[name] += amount

    return add


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    counts = item.config.stash[COUNTS]

    def note(statistics: dict[str, Any]) -> None:
        for phase in ("reuse-phase", "generate-phase", "shrink-phase"):
            counts["examples"] += len(statistics.get(phase, {}).get("test-cases", ()))

    # Hypothesis's own plugin has set its collector around ours, so pass the data on to it.
    before = collector.value

    def both(statistics: dict[str, Any]) -> None:
        note(statistics)
        if before is not None:
            before(statistics)

    with collector.with_value(both):  # type: ignore[arg-type]
        return (yield)


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    output = getattr(session.config, "workeroutput", None)
    if output is not None:
        counts = session.config.stash[COUNTS]
        output["counts"] = dict(counts)
        return
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter is not None and session.config.getoption("--no-skips") and reporter.stats.get("skipped"):
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any, error: object) -> None:
    """Add the counters of a pytest-xdist worker that has ended."""
    counts: Counter[str] = node.config.stash[COUNTS]
    counts.update(getattr(node, "workeroutput", {}).get("counts", {}))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    stats = terminalreporter.stats
    counts = config.stash[COUNTS]
    counts["tests"] = sum(len(stats.get(outcome, ())) for outcome in ("passed", "failed", "xfailed", "xpassed"))
    counts["skips"] = len(stats.get("skipped", ()))
    names = [*ALWAYS, *sorted(set(counts) - set(ALWAYS))]
    terminalreporter.write_line("counts: " + ", ".join(f"{name} {counts[name]:,}" for name in names))
    if counts["skips"] and config.getoption("--no-skips"):
        for report in stats["skipped"]:
            reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
            terminalreporter.write_line(f"skipped, and a skip fails this run: {report.nodeid} ({reason})", red=True)
