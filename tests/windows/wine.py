"""Runs the tests for Windows on Linux, under Wine: `wine.py [--set-up | WORDS FOR PYTEST]`.

It installs into build/wine what is missing there: conda-forge's Python for Windows, of this Python's version, and the
wheels for Windows; on Debian as root also Wine and MinGW-w64.  Then it installs the pure wheel of this checkout, builds
all modules in `native` for Windows, and runs the tests that suite.txt and `TESTS_OF_C` list.

`make windows` runs tests/windows/suite.txt under Wine 8, with the pure wheel and Microsoft's C runtime:

- a server with the paths of docs/windows.rst, 1,100 clients, Lua, search, the console, TLS, BGSAVE, BGREWRITEAOF and
  Ctrl-C;
- a replica, a failover by a sentinel, and a local cluster;
- `miniredis.open` from two processes, `MiniRedis` in all modes, and the `Fake` clients;
- its saved indexes, checkpoints, `readonly`, `backup`, `linger`, `snapshot=False`, history and restore;
- a kill after BGSAVE and BGREWRITEAOF; opening a database again after it was closed;
- kills under load and logs that are cut off or have gaps;
- files from Linux on Windows, and from Windows on Linux;
- all modules in C, built by MinGW-w64, are loaded, and the containers are compared with their twins in Python.

Wine allows more with open files than Windows does, so tests/windows/test_file_rules.py runs servers on Linux under
Microsoft's rules.  mypy checks the source for Windows.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
TESTS, ROOT = HERE.parent, HERE.parent.parent
sys.path[:0] = [str(ROOT), str(TESTS)]

from reference_servers import conda_create  # noqa: E402
from requirements import requirements  # noqa: E402
from tools.compiler.flags import compiler_flags, linker_flags  # noqa: E402
from tools.compiler.selection import native_modules  # noqa: E402

FOLDER = ROOT / "build" / "wine"
PREFIX, PYTHON, NATIVE = FOLDER / "prefix", FOLDER / "python", FOLDER / "native"
PACKAGES = PYTHON / "Lib" / "site-packages"
VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
ABI = VERSION.replace(".", "")
COMPILER = "x86_64-w64-mingw32-gcc"
DEBIAN_PACKAGES = ("wine", "wine64", "gcc-mingw-w64-x86-64-win32")
#: pip chooses dependencies for the system that it runs on, so it would miss colorama.
TEST_PACKAGES = ("colorama", "hiredis", "hypothesis", "pyhamcrest", "pytest", "pytest-timeout", "redis", "valkey")
#: The mistakes of code that takes `long` for 64 bits, or calls a function of POSIX.
ERRORS = (
    *("implicit-function-declaration", "incompatible-pointer-types", "int-to-pointer-cast", "pointer-to-int-cast"),
    *("overflow", "shift-count-overflow"),
)
#: They compare the containers in C with their twins.  suite.txt lacks them, since it must run without a compiler.
TESTS_OF_C = (
    *("datatypes/test_records_in_c.py", "datatypes/test_item_packs.py", "datatypes/lists/test_list_packs.py"),
    *("datatypes/sorted_sets/test_score_packs.py", "datatypes/streams/test_stream_entries.py"),
    "formats/test_record_files_in_c.py",
)
#: Each build writes these anew.
GENERATED = {ROOT / "miniredis" / name for name in ("client/methods.py", "client/table.py", "modules/commands.json")}
PIP = (sys.executable, "-m", "pip", "--disable-pip-version-check", "-q")


def run(*words: object, environment: dict[str, str] | None = None) -> None:
    """Run a program, whose output is shown if it fails."""
    command = [str(word) for word in words]
    with tempfile.TemporaryFile() as output:  # Wine's services would keep a pipe open
        if subprocess.call(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment):
            output.seek(0)
            raise SystemExit(f"{' '.join(command)} failed:\n{output.read().decode(errors='replace')}")


def on_drive(path: Path) -> str:
    """The name of a file under Wine."""
    return "Z:" + str(path).replace("/", "\\")


def wine_environment() -> dict[str, str]:
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PIP_", "COVERAGE"))}
    kept.pop("PWD", None)
    rounds = {"MINIREDIS_CRASH_ROUNDS": "2", "MINIREDIS_TORN_STARTS": "2"}  # a start takes seconds here
    return (
        rounds
        | kept
        | {
            "LC_ALL": "C.UTF-8",  # for the names of files
            "WINEPREFIX": str(PREFIX),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",  # or pytest would rewrite the assertions of our whole package
            "WINEDEBUG": "-all",
            # Microsoft's own C runtime, which comes with this Python: Wine's lacks functions that numpy calls.
            "WINEDLLOVERRIDES": "ucrtbase=n,b;mscoree,mshtml,winemenubuilder.exe,winedbg.exe=",
            "WINEPATH": on_drive(PYTHON / "Library" / "bin"),
            "MINIREDIS_NATIVE_FOLDER": on_drive(NATIVE),
            "MINIREDIS_EXCHANGE_FOLDER": on_drive(FOLDER / "exchange"),
        }
    )


@contextmanager
def wine_session() -> Iterator[None]:
    """Ends all programs of this Wine afterwards, and takes its links out of the project: one leads to all files."""
    drive = PREFIX / "dosdevices" / "z:"
    if drive.parent.exists() and not drive.is_symlink():
        drive.symlink_to("/")
    try:
        yield
    finally:
        subprocess.run(["wineserver", "-k"], env=wine_environment(), check=False)
        subprocess.run(["wineserver", "-w"], env=wine_environment(), check=False)
        for link in [*drive.parent.iterdir(), *PREFIX.glob("drive_c/users/*/*")]:
            if link.is_symlink() and link.name != "c:":
                link.unlink()


def run_python(*words: str) -> None:
    """Run Python for Windows in the project's folder; under Wine it starts only if its standard streams are pipes."""
    command = ["wine", str(PYTHON / "python.exe"), "-P", *words]
    pipe = subprocess.PIPE
    python = subprocess.Popen(
        command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, env=wine_environment(), cwd=ROOT
    )
    with python:
        assert python.stdin is not None and python.stdout is not None
        python.stdin.close()
        while text := os.read(python.stdout.fileno(), 1 << 16):
            sys.stdout.buffer.write(text)
            sys.stdout.flush()
    if python.returncode:
        raise SystemExit(f"Python for Windows ended with status {python.returncode}")


def install_wine() -> None:
    run("sh", TESTS / "debian_packages.sh", *DEBIAN_PACKAGES)
    if not (shutil.which("wine") and shutil.which(COMPILER)):
        raise SystemExit(f"please install Wine and MinGW-w64; on Debian: {' '.join(DEBIAN_PACKAGES)}")
    library = PREFIX / "drive_c" / "windows" / "system32" / "bcryptprimitives.dll"
    if not (ready := FOLDER / "wine.ready").exists():
        with wine_session():
            run("wine", "winecfg", "-v", "win10", environment=wine_environment())
        if not library.exists():
            run(COMPILER, "-shared", HERE / "random_bytes.c", "-o", library)
        ready.touch()


def install_python() -> None:
    ready, constraints = FOLDER / "python.ready", TESTS / "constraints.txt"
    wanted = [*requirements([]), *TEST_PACKAGES]
    state = repr((VERSION, wanted, constraints.read_text()))
    if not (ready.exists() and ready.read_text() == state):
        shutil.rmtree(PYTHON, ignore_errors=True)
        conda_create(PYTHON, f"python={VERSION}", "--platform", "win-64")
        for_windows = ["--platform", "win_amd64", "--only-binary", ":all:", "--no-compile", "--upgrade"]
        run(*PIP, "install", *for_windows, "-c", constraints, "--target", PACKAGES, *wanted)
        ready.write_text(state)
    shutil.copy(HERE / "site" / "sitecustomize.py", PACKAGES)


def install_pure_wheel() -> None:
    """From a copy of the source, since setuptools would share the folder build with other builds."""
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder)
        for name in ("miniredis", "tools", "twisted"):
            shutil.copytree(ROOT / name, source / name, ignore=shutil.ignore_patterns("__pycache__"))
        for name in ("LICENSE", "README.rst", "pyproject.toml", "setup.cfg", "setup.py"):
            shutil.copy(ROOT / name, source)
        run(*PIP, "wheel", "--no-deps", "-w", source, source, environment=os.environ | {"MINIREDIS_COMPILE": "0"})
        (wheel,) = source.glob("*.whl")
        for old in PACKAGES.glob("miniredis*"):
            shutil.rmtree(old)
        shutil.unpack_archive(wheel, PACKAGES, "zip")


def build_native_modules() -> None:
    """With the options of the real build, but without optimisation, which saves most of the time."""
    shutil.rmtree(NATIVE, ignore_errors=True)
    NATIVE.mkdir()
    flags = [*compiler_flags("win32"), "-O0", *(f"-Werror={name}" for name in ERRORS), "-I", PYTHON / "include"]
    for name, source in native_modules().items():
        target = NATIVE / f"{name.rpartition('.')[2]}.cp{ABI}-win_amd64.pyd"
        libraries = [PYTHON / "libs" / f"python{ABI}.lib", *linker_flags("win32")]
        run(COMPILER, "-shared", *flags, ROOT / source, *libraries, "-o", target)


def when_changed(step: Callable[[], None], *names: str) -> None:
    """Run a step unless it ran after the last change of these files or folders, and of Python."""
    ready = FOLDER / f"{step.__name__}.ready"
    sources = [Path(__file__), FOLDER / "python.ready"]
    for path in (ROOT / name for name in names):
        sources += [each for each in (path, *path.rglob("*")) if each.is_file() and each.suffix != ".pyc"]
    if not ready.exists() or any(each.stat().st_mtime > ready.stat().st_mtime for each in set(sources) - GENERATED):
        step()
        ready.touch()


def set_up() -> None:
    FOLDER.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor() as pool:
        wine = pool.submit(install_wine)
        install_python()
        when_changed(install_pure_wheel, "miniredis", "tools", "twisted", "setup.cfg")
        wine.result()
    when_changed(build_native_modules, "native", "tools/compiler/flags.py")


def main(words: Sequence[str]) -> None:
    set_up()
    if list(words) != ["--set-up"]:
        with wine_session():
            run("wine", "cmd", "/c", "exit", environment=wine_environment())  # starts Wine's services without our pipes
            chosen = words or ["@tests/windows/suite.txt", *(f"tests/{name}" for name in TESTS_OF_C)]
            run_python("-m", "pytest", "--no-skips", "-q", "-p", "no:cacheprovider", "-p", "pytest_timeout", *chosen)


if __name__ == "__main__":
    main(sys.argv[1:])
