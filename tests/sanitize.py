"""`make sanitize`: runs the tests of the C code and the fuzz targets with AddressSanitizer and UBSan.

It builds all of native/ into a copy of the package, in build/sanitized.  The build also counts calls, and the run fails
if a C function was never called: a test that compares Python with itself cannot pass for a test of C.

Python is several times slower under the sanitizers.  So the tests of the tier `compiled` take their side in Python from
the compiled wheel, and only `make sanitize NIGHTLY=1` runs all examples and the largest sizes.

With --whole (`make sanitize-whole`) it builds the compiled wheel in that way, mypyc's code too, runs the quick tests of
the inner packages and modules on it, and looks for leaks at their end.  Further words go to pytest.
"""

import atexit
import ctypes
import json
import math
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from hypothesis import settings

import budget
import tiers
from native_build import COMPILER, compile_native
from tools.compiler.selection import ROOT, native_modules

FOLDER = ROOT / "build" / "sanitized"
WHEEL = ROOT / "build" / "compiled"
WHOLE = ROOT / "build" / "sanitized-whole"
SANITIZERS = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-fno-omit-frame-pointer"]
#: Optimising would take longer than it saves: most time of these tests is spent in Python.
FLAGS = ["-O0", "-g1", *SANITIZERS, "--coverage"]
TESTS = ROOT / "tests"
#: These tests count the pages of glibc's allocator, which AddressSanitizer replaces.
ABOUT_THE_ALLOCATOR = ("without_being_copied", "large_values_is_reused", "leaves_the_process", "that_of_glibc")
#: In these cases Python does the work of the module in C.
WITHOUT_C = ("every_probe_is_contained and False", "[Python", "-Python")
#: Elements of 256 MB.
LARGEST = "after_a_long_element and 26843545"
IS_NIGHTLY = bool(os.environ.get("NIGHTLY"))
#: In CI, a test runs one of so many examples.
SHARE = 1 if IS_NIGHTLY else 4


def build_module(module: str, source: str) -> None:
    library = compile_native(Path(source).stem, FOLDER / "native", FLAGS)
    shutil.copy(library, FOLDER.joinpath(*module.split(".")[:-1]))


def build() -> None:
    shutil.rmtree(FOLDER, ignore_errors=True)
    shutil.copytree(ROOT / "miniredis", FOLDER / "miniredis")
    (FOLDER / "native").mkdir()
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(build_module, *zip(*native_modules().items(), strict=True)))


def build_whole() -> Path:
    """The folder with the unpacked wheel.  It is built from a copy, to keep its object files apart from the usual."""
    source, package = WHOLE / "source", WHOLE / "package"
    for name in ("miniredis", "native", "tools", "twisted"):
        shutil.rmtree(source / name, ignore_errors=True)
        shutil.copytree(ROOT / name, source / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("LICENSE", "README.rst", "pyproject.toml", "setup.cfg", "setup.py"):
        shutil.copy(ROOT / name, source)
    variables = {"MINIREDIS_COMPILE": "1", "MINIREDIS_OPT_LEVEL": "g", "CFLAGS": " ".join(["-fwrapv", *SANITIZERS])}
    shutil.rmtree(package, ignore_errors=True)
    pip = [sys.executable, "-m", "pip", "-q", "install", "--no-deps", "--no-build-isolation", "--target", package]
    subprocess.run([*pip, source], env=os.environ | variables, check=True)
    return package


def is_whole() -> bool:
    return "detect_leaks=0" not in os.environ["ASAN_OPTIONS"]


def pytest_configure() -> None:
    """This file is a plugin of the pytest that it starts."""
    if is_whole():
        # Look for leaks before Python takes itself apart, which leaves many objects behind.
        atexit.register(lambda: ctypes.CDLL(None).__lsan_do_recoverable_leak_check() and os._exit(1))
        ctypes.CDLL(None).__lsan_disable()  # libraries lose a few bytes once, when they are imported
    else:
        budget.examples = lambda usual: math.ceil(usual / SHARE)
        settings.register_profile("share", settings.default, max_examples=settings.default.max_examples // SHARE)
        settings.load_profile("share")


def pytest_collection_finish() -> None:
    if is_whole():
        ctypes.CDLL(None).__lsan_enable()


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    """Of the files of `tests_of_c`, keep the tests that build C: each runs on one form of the package."""

    def is_wanted(item: pytest.Function) -> bool:
        is_of_this_form = ("compiled" in tiers.tiers_of(item)) == tiers.is_compiled()
        return tiers.place_of(item).startswith("fuzz/") or (tiers.is_external(item) and is_of_this_form)

    if not is_whole():
        items[:] = filter(is_wanted, items)


def tests_of_c(on_wheel: bool) -> list[str]:
    """The files that may have tests for this form of the package, and the cases to leave out."""
    files = []
    for path in sorted(TESTS.rglob("test_*.py")):
        text, is_inner = path.read_text(), path.relative_to(TESTS).as_posix().startswith(tiers.COMPILED)
        is_for_this_form = is_inner if on_wheel else not is_inner or "mark.interpreted" in text
        if is_for_this_form and re.search("import .*build_native|lua_bridge:", text):
            files.append(str(path))
    left_out = " or ".join([*ABOUT_THE_ALLOCATOR, *WITHOUT_C, *([] if IS_NIGHTLY else [LARGEST])])
    return [*files, "-k", f"not ({left_out})", *(["-m", "nightly or not nightly"] if IS_NIGHTLY else [])]


def run_tests(package: Path, words: list[str], *, finds_leaks: bool = False) -> int:
    runtime = subprocess.check_output([*COMPILER, "-print-file-name=libasan.so"], text=True).strip()
    environment = {
        **os.environ,
        # The plugin is this file, with its imports.
        "PYTHONPATH": os.pathsep.join(map(str, [package, TESTS, ROOT])),
        "MINIREDIS_NATIVE_FOLDER": str(FOLDER / "native"),
        # Python itself is not built with the sanitizers.  Libraries in C++ need their runtime loaded as early.
        "LD_PRELOAD": f"{runtime} libstdc++.so.6",
        # Each object gets an allocation of its own, so that its bounds are checked.
        "PYTHONMALLOC": "malloc",
        # Python frees little at its exit, and tests ask for more memory than there is.
        "ASAN_OPTIONS": "allocator_may_return_null=1:"
        + ("leak_check_at_exit=0:malloc_context_size=8" if finds_leaks else "detect_leaks=0:malloc_context_size=0"),
        "UBSAN_OPTIONS": "print_stacktrace=1",
    }
    # A report ends the process, so pytest must not capture it.
    command = [sys.executable, "-P", "-m", "pytest", "--capture=sys", "-p", "no:cacheprovider", "-p", "sanitize"]
    return subprocess.run([*command, *words], env=environment, check=False).returncode


def calls() -> dict[str, int]:
    """How often each function of native/ was called, in all modules that include it."""
    found: dict[str, int] = {}
    for notes in (FOLDER / "native").glob("*.gcno"):
        report = subprocess.run(["gcov", "--json-format", "--stdout", notes], capture_output=True, check=True)
        for entry in json.loads(report.stdout)["files"]:
            path = Path(entry["file"]).resolve()
            for function in entry["functions"] if path.is_relative_to(ROOT / "native") else ():
                name = f"{path.name}:{function['name']}"
                found[name] = found.get(name, 0) + function["execution_count"]
    return found


def run_whole(words: list[str]) -> int:
    folders = [str(TESTS / name) for name in (*tiers.COMPILED, "fuzz") if name not in tiers.ONLY_COMPILED]
    choice = ["--tier", "quick", "--medium-is-quick", "--compiled", "--timeout=1200", *folders]
    return run_tests(build_whole(), [*choice, *words], finds_leaks=True)


def main() -> int:
    if sys.argv[1:2] == ["--whole"]:
        return run_whole(sys.argv[2:])
    build()
    with ThreadPoolExecutor() as pool:
        on_wheel = pool.submit(run_tests, WHEEL, [*tests_of_c(on_wheel=True), "--compiled", *sys.argv[1:]])
        on_copy = pool.submit(run_tests, FOLDER, [*tests_of_c(on_wheel=False), str(TESTS / "fuzz"), *sys.argv[1:]])
    status = on_wheel.result() or on_copy.result()
    counts = calls()
    missed = sorted(name for name, count in counts.items() if not count)
    print(f"{sum(map(bool, counts.values()))} of {len(counts)} C functions were called")
    if missed:
        print("no test calls:", *missed, sep="\n  ")
    return status or int(bool(missed) or not counts)


if __name__ == "__main__":
    sys.exit(main())
