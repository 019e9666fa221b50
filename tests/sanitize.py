"""`make sanitize`: runs the tests of the C code and the fuzz targets with AddressSanitizer and UBSan.

It builds all of native/ into a copy of the package, in build/sanitized.  The build also counts calls, and the run fails
if a C function was never called: a test that compares Python with itself cannot pass for a test of C.

With --whole (`make sanitize-whole`) it builds the compiled wheel in that way, mypyc's code too, runs the quick tests of
the inner packages and modules on it, and looks for leaks at their end.  Further words go to pytest.
"""

from __future__ import annotations

import atexit
import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tiers
from native_build import COMPILER, compile_native
from tools.compiler.selection import ROOT, native_modules

FOLDER = ROOT / "build" / "sanitized"
WHOLE = ROOT / "build" / "sanitized-whole"
SANITIZERS = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-fno-omit-frame-pointer"]
#: Optimising would take longer than it saves: most time of these tests is spent in Python.
FLAGS = ["-O0", "-g1", *SANITIZERS, "--coverage"]
TESTS = ROOT / "tests"
#: These tests count the pages of glibc's allocator, which AddressSanitizer replaces.
ABOUT_THE_ALLOCATOR = ("without_being_copied", "large_values_is_reused", "leaves_the_process", "that_of_glibc")
#: These cases load no module in C.
WITHOUT_C = "every_probe_is_contained and False"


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


def pytest_configure() -> None:
    """As a plugin of pytest: look for leaks before Python takes itself apart, which leaves many objects behind."""
    atexit.register(lambda: ctypes.CDLL(None).__lsan_do_recoverable_leak_check() and os._exit(1))
    ctypes.CDLL(None).__lsan_disable()  # libraries lose a few bytes once, when they are imported


def pytest_collection_finish() -> None:
    ctypes.CDLL(None).__lsan_enable()


def tests_of_c() -> list[str]:
    """The files with tests that build a module in C.  Those tests are in the tier `extended`."""
    files = [
        path
        for path in sorted(TESTS.rglob("test_*.py"))
        if re.search("import .*build_native|lua_bridge:", path.read_text())
    ]
    left_out = " or ".join([*ABOUT_THE_ALLOCATOR, WITHOUT_C])
    return [*map(str, files), "--tier=extended", "--medium-is-quick", "-k", f"not ({left_out})"]


def run_tests(package: Path, words: list[str], *, finds_leaks: bool = False) -> int:
    runtime = subprocess.check_output([*COMPILER, "-print-file-name=libasan.so"], text=True).strip()
    environment = {
        **os.environ,
        # The plugin for leaks is this file, with its imports.
        "PYTHONPATH": os.pathsep.join(map(str, [package, TESTS, ROOT] if finds_leaks else [package])),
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
    command = [sys.executable, "-P", "-m", "pytest", "--capture=sys", "-p", "no:cacheprovider", *words]
    return subprocess.run(command, env=environment, check=False).returncode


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
    choice = ["-p", "sanitize", "--tier", "quick", "--medium-is-quick", "--compiled", "--timeout=1200", *folders]
    return run_tests(build_whole(), [*choice, *words], finds_leaks=True)


def main() -> int:
    if sys.argv[1:2] == ["--whole"]:
        return run_whole(sys.argv[2:])
    build()
    with ThreadPoolExecutor() as pool:
        # These tests compare C with the package's own Python; the fuzz targets need the package that uses C.
        compared = pool.submit(run_tests, ROOT, [*tests_of_c(), *sys.argv[1:]])
        fuzzed = pool.submit(run_tests, FOLDER, [str(TESTS / "fuzz"), *sys.argv[1:]])
    status = compared.result() or fuzzed.result()
    counts = calls()
    missed = sorted(name for name, count in counts.items() if not count)
    print(f"{sum(map(bool, counts.values()))} of {len(counts)} C functions were called")
    if missed:
        print("no test calls:", *missed, sep="\n  ")
    return status or int(bool(missed) or not counts)


if __name__ == "__main__":
    sys.exit(main())
