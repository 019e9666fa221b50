"""Sorts the tests into tiers: `pytest --tier NAME` runs one, and .ci/run runs all.

A test needs no entry here.  It is quick unless it is in tests/system, is marked `slow` or `medium`, or needs more than
the packages of the extra `quick`: that is known from its folder, from the functions that it and its fixtures call, or
from the marker `external`.

Tests that are marked `nightly` run only if `-m` names that marker, as `make nightly` does.
"""

import os
import shutil
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from functools import cache, partial
from importlib.util import find_spec
from inspect import unwrap
from pathlib import Path
from types import CodeType, FunctionType

import pytest

TESTS = Path(__file__).resolve().parent
SYSTEM_TIERS = ("marks", "simulations", "processes", "alone")
TIERS = ("quick", "extended", "compiled", *SYSTEM_TIERS)
MARKERS = {
    "alone": "has a deadline or measures a stall, so only work of low priority runs beside it",
    "external": "needs a C compiler, a program of Redis or Valkey, or a download",
    "interpreted": "does what only plain Python can, such as replacing a method or counting lines",
    "medium": "takes a quarter of a second or more: like `slow`, except with --medium-is-quick",
    "medium_after_first": "the first case of its parameters is quick, and the others are `medium`",
    "nightly": "a large size, fresh seeds or a rarer client: runs in `make nightly`, or with `-m nightly`",
    "only_compiled": "is about the compiled build, so it does not run on plain Python",
    "slow": "takes seconds, or repeats a quick test with many more seeds",
}
#: Bytes in, bytes out.  Of the extended tests only these count for coverage: tracing more than doubles the time.
INNER = ("resp/", "config/", "datatypes/", "formats/", "keyspace/", "commands/", "dispatch/", "engine_commands/")
#: These run on the compiled build too, which checks declared types at run time.
COMPILED = (*INNER, "scripting/", "modules/", "oracle/")
#: Of these only the extended tests do.  That halves their time, and they replace nothing in a compiled module.
LONG_ONES_COMPILED = (
    *(f"persistence/checkpoints/test_{name}.py" for name in ("cold_start", "full_queue", "limits", "random_histories")),
    *(f"persistence/test_{name}.py" for name in ("crash_steps", "damage", "every_type", "faults")),
    *("released/test_released_files.py", "released/test_released_folders.py", "client/test_replies.py"),
    *("replication/test_simulation.py", "replication/synchronous/test_histories.py"),
    *(f"persistence/checkpoints/test_{name}.py" for name in ("paged_queues", "room", "small_writes", "whole_backups")),
    *("persistence/power/", "persistence/test_append_only.py", "persistence/test_folder_states.py"),
    *(f"replication/test_{name}.py" for name in ("rare_cases", "retry_delays", "roles")),
    *("cluster/migration/test_long_queues.py", "app/test_backup_program.py", "server/test_client_habits.py"),
)
#: The comparisons with real servers find most on the compiled build, and other tests cover their lines.
ONLY_COMPILED = ("oracle/",)
#: These run the same lines again and again, or processes that are not traced: coverage would only make them slow.
UNTRACED = (
    *("docs/", "test_architecture.py", "test_packaging.py", "commands/test_growth.py", "fuzz/test_fuzz.py"),
    *("cluster/test_simulation.py", "replication/test_simulation.py", "sentinel/test_simulation.py"),
    *("hardening/test_mistakes.py", "hardening/test_past_vulnerabilities.py"),
    *("persistence/test_crash.py", "persistence/test_crash_steps.py", "persistence/test_faults.py"),
    *("testing/test_comparison.py", "testing/test_surroundings.py", "macos/"),
)
#: Functions of the tests that compile C, start a real server or download something.
EXTERNAL_FUNCTIONS = {
    *("build_native", "python_environment", "node_environment", "downloaded_models"),
    *("redis_server", "redis8_server", "valkey_server", "valkey_binary", "reference_server"),
}
#: Programs that a quick test must not start.
EXTERNAL_PROGRAMS = {
    *("redis-server", "redis-cli", "redis-sentinel", "redis-benchmark", "redis-check-aof", "redis-check-rdb"),
    *("cc", "gcc", "clang", Path((sysconfig.get_config_var("CC") or "cc").split()[0]).name),
}


@cache
def calls_external(function: FunctionType) -> bool:
    """Whether a function names one of EXTERNAL_FUNCTIONS, itself or in a function of its module that it names."""
    function = unwrap(function)
    waiting, seen = [function.__code__], set()
    while waiting:
        code = waiting.pop()
        if code in seen:
            continue
        seen.add(code)
        if not EXTERNAL_FUNCTIONS.isdisjoint(code.co_names):
            return True
        waiting += [constant for constant in code.co_consts if isinstance(constant, CodeType)]
        for named in map(function.__globals__.get, code.co_names):
            if isinstance(named, FunctionType) and named.__globals__ is function.__globals__:
                waiting.append(named.__code__)
    return False


def place_of(item: pytest.Item) -> str:
    return item.nodeid.removeprefix("tests/")


def is_external(item: pytest.Function) -> bool:
    if place_of(item).startswith("oracle/") or item.get_closest_marker("external"):
        return True
    test = getattr(getattr(item.function, "hypothesis", None), "inner_test", item.function)
    fixtures = [definitions[-1].func for definitions in item._fixtureinfo.name2fixturedefs.values()]
    return any(calls_external(function) for function in (test, *fixtures))


def is_medium(item: pytest.Function) -> bool:
    if item.get_closest_marker("medium_after_first"):
        return any(item.callspec.indices.values())
    return item.get_closest_marker("medium") is not None


def tiers_of(item: pytest.Function) -> list[str]:
    """One tier, and "compiled" for a test that runs in both forms."""
    place = place_of(item)
    if place.startswith("system/test_simulations.py"):
        return ["marks" if item.get_closest_marker("interpreted") else "simulations"]
    if place.startswith("system/"):
        return ["alone" if item.get_closest_marker("alone") else "processes"]
    is_slow = item.get_closest_marker("slow") or item.get_closest_marker("nightly")
    is_slow = is_slow or (is_medium(item) and not item.config.getoption("--medium-is-quick"))
    first = "extended" if is_slow or is_external(item) else "quick"
    compiled = COMPILED if first == "quick" else COMPILED + LONG_ONES_COMPILED
    if item.get_closest_marker("interpreted") or not place.startswith(compiled):
        return [first]
    is_long_module_test = place.startswith("modules/") and first == "extended" and not is_external(item)
    return ["compiled"] if place.startswith(ONLY_COMPILED) or is_long_module_test else [first, "compiled"]


@cache
def is_compiled() -> bool:
    place = find_spec("miniredis") and find_spec("miniredis.datatypes.table")
    return place is not None and place.origin is not None and place.origin.endswith((".so", ".pyd"))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="run only the tests of this tier")
    parser.addoption("--without-tier", choices=TIERS, help="leave out the tests that this tier runs too")
    parser.addoption("--medium-is-quick", action="store_true", help="sort the medium tests into the quick tier")
    parser.addoption("--compiled", action="store_true", help="refuse to test anything but the compiled build")


def pytest_configure(config: pytest.Config) -> None:
    for name, meaning in MARKERS.items():
        config.addinivalue_line("markers", f"{name}: {meaning}")
    if config.getoption("--compiled") and not is_compiled():
        raise pytest.UsageError("--compiled, but the package is plain Python")
    if config.getoption("--tier") == "quick" and not hasattr(config, "workerinput"):
        hide_external_programs(config)


def hide_external_programs(config: pytest.Config) -> None:
    """Make a quick test fail here too if it would fail on a machine without these programs."""
    folder = tempfile.mkdtemp(prefix="quick-tier-")
    config.add_cleanup(partial(shutil.rmtree, folder))
    for name in EXTERNAL_PROGRAMS:
        program = Path(folder, name)
        program.write_text(f'#!/bin/sh\necho "a test that starts {name} needs pytest.mark.external" >&2\nexit 127\n')
        program.chmod(0o755)
    os.environ["PATH"] = folder + os.pathsep + os.environ["PATH"]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import folders without a test of the tier: it takes time, and their packages may be missing."""
    tier = config.getoption("--tier")
    if tier is None or TESTS not in collection_path.parents:
        return None
    name = collection_path.relative_to(TESTS).as_posix() + "/" * collection_path.is_dir()
    if tier in SYSTEM_TIERS:
        return not name.startswith("system/") or None
    if tier == "compiled":
        return not any(name.startswith(each) or each.startswith(name) for each in COMPILED + LONG_ONES_COMPILED) or None
    return name == "system/" or (tier == "quick" and name == "oracle/") or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    tier, without = config.getoption("--tier"), config.getoption("--without-tier")
    unwanted = {"interpreted"} if is_compiled() else {"only_compiled"}
    if "nightly" not in config.getoption("-m"):
        unwanted.add("nightly")
    kept, left_out = [], []
    for item in items:
        own = tiers_of(item) if tier else [None]
        is_wanted = tier in own and not (without and without in own) and not any(map(item.get_closest_marker, unwanted))
        (kept if is_wanted else left_out).append(item)
    config.hook.pytest_deselected(items=left_out)
    items[:] = kept


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Do not trace the tests that do not count for coverage, their fixtures and the processes that they start.

    Stopping coverage itself would end the tracing of threads that later tests use.
    """
    place = place_of(item)
    is_untraced = place.startswith(UNTRACED) or (
        item.config.getoption("--tier") == "extended" and not place.startswith(INNER)
    )
    if not item.config.getoption("cov_source", None) or not is_untraced:
        return (yield)
    tracer = sys.gettrace()
    sys.settrace(None)
    try:
        with pytest.MonkeyPatch.context() as patched:
            patched.delenv("COVERAGE_PROCESS_CONFIG", raising=False)
            return (yield)
    finally:
        sys.settrace(tracer)
