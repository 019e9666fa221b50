"""The commands of setuptools that build the package; setup.py describes the environment variables that steer them.

The build is in `tools/compiler`:

    selection.py       lists the compiled modules and those in C
    hot_functions.txt  the functions that get `-O2`; all others get `-Og`, which compiles in a third of the time
    profiling.py       `make profile` writes that file from the calls under loads.txt; run it after renaming one
    flags.py           the options of the C compiler on each system
    units.py           rearranges mypyc's C files, so that a change in one module compiles only a few of them again
    commands.py        the commands for setuptools, and the fallback to plain Python
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from collections import defaultdict
from concurrent.futures import Future, ThreadPoolExecutor, as_completed
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from setuptools import Extension
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.errors import CCompilerError, ExecError

from tools.compiler.flags import QUICKER_GCC, compiler_flags, linker_flags
from tools.compiler.objects import ObjectCache
from tools.compiler.selection import ROOT, compiled_modules, native_modules
from tools.compiler.units import importer

#: The extension module that has the code of all compiled Python modules.
LIBRARY = "miniredis__mypyc"
#: A package that should have been compiled has the reason in this file, and the server logs it.
REASON_FILE = Path("miniredis", "not_compiled.txt")

FLAGS = compiler_flags(sys.platform)
IS_WINDOWS = sys.platform == "win32"
RARE = Path("native", "common", "rare.h")
SHORTCUTS = [RARE.with_name(name) for name in ("shortcuts.h", "shortcut_calls.h", "digits.h")]
#: Warnings about generated code help nobody, but a missing declaration would give wrong code.
GENERATED_FLAGS = ["-Wno-all", "-Wno-cpp", "-Werror=implicit-function-declaration", "-include", str(RARE)]


def say(message: str) -> None:
    """`make run` shows the lines with this prefix; pip shows them with -v."""
    print(f"miniredis: {message}", file=sys.stderr, flush=True)


def _wanted() -> str:
    wanted = os.environ.get("MINIREDIS_COMPILE", "")
    if wanted not in ("", "0", "1"):
        sys.exit(f"miniredis: MINIREDIS_COMPILE is 0 or 1, not {wanted!r}")
    return wanted


@cache
def _missing_tool() -> str | None:
    """None if mypyc, a C compiler and Python's headers work, otherwise a short description of what is missing."""
    if sys.implementation.name != "cpython":
        return "only CPython loads the compiled modules"
    if sysconfig.get_config_var("Py_GIL_DISABLED"):
        return "the code in C needs the GIL, and this Python is free-threaded"
    if find_spec("mypyc") is None:
        return "mypyc is not installed"
    if IS_WINDOWS and sysconfig.get_platform() != "win-amd64":
        return "on Windows only x86-64 is compiled"
    return _problem_with(FLAGS)


def _problem_with(flags: list[str]) -> str | None:
    """None if the C compiler works with these options."""
    compiler = os.environ.get("CC") or sysconfig.get_config_var("CC") or ("gcc" if IS_WINDOWS else "cc")
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "probe.c")
        source.write_text("#include <Python.h>\n")
        include = sysconfig.get_paths()["include"]
        command = [*shlex.split(compiler), *flags, "-I", include, "-c", str(source), "-o", f"{source}.o"]
        try:
            done = subprocess.run(command, capture_output=True, check=False)
        except OSError:
            return f"there is no C compiler ({compiler})"
    return None if done.returncode == 0 else f"the C compiler ({compiler}) cannot compile Python.h"


def _fall_back(reason: str, build_lib: str) -> None:
    if _wanted() == "1":
        sys.exit(f"miniredis: MINIREDIS_COMPILE=1, but {reason}")
    say(f"{reason}; installing plain Python, which works the same but is slower")
    path = build_lib / REASON_FILE
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(reason, "utf-8")


def extensions() -> list[Extension]:
    """The extension modules of the package.  Only those written in C have sources before the build."""
    if _wanted() == "0" or _missing_tool() is not None:
        return []
    native = [Extension(name, [source]) for name, source in native_modules().items()]
    return [*native, *(Extension(name, []) for name in (LIBRARY, *compiled_modules()))]


class BuildPython(build_py):
    """Generates files from the declarations of the commands, then copies all files."""

    def run(self) -> None:
        # The wheel gets everything in this folder, also the files of an earlier build that no longer exist.
        shutil.rmtree(Path(self.build_lib, "miniredis"), ignore_errors=True)
        if _wanted() != "0" and (reason := _missing_tool()) is not None:
            _fall_back(reason, self.build_lib)
        commands = [
            [sys.executable, str(ROOT / "tools" / tool)] for tool in ("client_methods.py", "module_commands.py")
        ]
        with ThreadPoolExecutor() as pool:
            list(pool.map(subprocess.check_call, commands))
        super().run()


class BuildExtensions(build_ext):
    """Builds all extension modules on all cores, or none: the compiled modules and those in C depend on each other."""

    def initialize_options(self) -> None:
        super().initialize_options()
        if IS_WINDOWS:
            self.compiler = "mingw32"

    def build_extensions(self) -> None:
        self._objects = ObjectCache(self.compiler, Path(self.build_temp, "objects"))
        self._level = "-O" + os.environ.get("MINIREDIS_OPT_LEVEL", "2")
        self._generated = Path(self.build_temp, "generated")
        self._generated.mkdir(parents=True, exist_ok=True)
        pool = ThreadPoolExecutor(os.cpu_count())
        try:
            self._build_all(pool)
        except (CCompilerError, ExecError, OSError) as error:
            pool.shutdown(cancel_futures=True)
            for extension in self.extensions:
                Path(self.get_ext_fullpath(extension.name)).unlink(missing_ok=True)
            self.extensions = []
            # The message of a failed command has all its arguments; the compiler's own message is in the output.
            cause = str(error) if isinstance(error, ExecError) else "the C compiler or the linker failed"
            _fall_back(f"{cause} (`pip install -v` shows why)", self.build_lib)
        finally:
            pool.shutdown(cancel_futures=True)

    def _build_all(self, pool: ThreadPoolExecutor) -> None:
        say("compiling takes some minutes; with MINIREDIS_COMPILE=0, plain Python installs in under a minute")
        say("translating Python to C")
        translation = pool.submit(self._translate)
        others = [pool.submit(self._build_native, name, source) for name, source in native_modules().items()]
        packages = defaultdict(list)
        for module in compiled_modules():
            packages[module.rpartition(".")[0]].append(module)
        others += [pool.submit(self._build_importer, package, modules) for package, modules in packages.items()]
        translation.result()
        objects = self._compile_units(pool)
        for job in others:
            job.result()
        self._link(LIBRARY, objects)

    def _translate(self) -> None:
        command = [sys.executable, "-m", "tools.compiler.translate", str(self._generated)]
        # A fixed order of sets gives the same code for the same source.
        if subprocess.run(command, env={**os.environ, "PYTHONHASHSEED": "0"}, check=False).returncode:
            raise ExecError("mypyc failed")

    def _compile_units(self, pool: ThreadPoolExecutor) -> list[str]:
        listing = json.loads((self._generated / "units.json").read_text())
        units = []
        for name, is_hot in listing["units"].items():
            source = self._generated / f"{name}.c"
            # -Og still keeps values in registers, and takes hardly longer than no optimisation.
            units.append((source.stat().st_size * (3 if is_hot else 1), source, self._level if is_hot else "-Og"))
        jobs: dict[Future[str], int] = {}
        folders = [*listing["include_dirs"], str(RARE.parent)]
        quicker = [] if _problem_with([*FLAGS, *QUICKER_GCC, "-Werror"]) else QUICKER_GCC
        for work, source, level in sorted(units, reverse=True):  # the longest first, so that all cores end together
            flags = [*FLAGS, *GENERATED_FLAGS, *quicker, level]
            jobs[pool.submit(self._objects.compile, source, flags, [RARE, *SHORTCUTS], folders)] = work
        done, total, shown = 0, sum(jobs.values()), -1
        for job in as_completed(jobs):
            job.result()
            done += jobs[job]
            if (tenths := 10 * done // total) > shown:
                shown = tenths
                say(f"compiling C: {10 * tenths}%")
        return sorted(job.result() for job in jobs)

    def _build_native(self, name: str, source: str) -> None:
        headers = sorted((ROOT / "native").rglob("*.h"))
        self._link(name, [self._objects.compile(Path(source), [*FLAGS, "-O3"], headers, [])])

    def _build_importer(self, package: str, modules: list[str]) -> None:
        source = self._generated / f"{package.replace('.', '_')}_importer.c"
        source.write_text(importer(LIBRARY, modules))
        first = self._link(modules[0], [self._objects.compile(source, [*FLAGS, "-Og"], [], [])])
        for module in modules[1:]:
            shutil.copy(first, self.get_ext_fullpath(module))

    def _link(self, name: str, objects: list[str]) -> str:
        path: str = self.get_ext_fullpath(name)
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).unlink(missing_ok=True)
        libraries = self.get_libraries(Extension(name, []))
        self.compiler.link_shared_object(objects, path, libraries=libraries, extra_postargs=linker_flags(sys.platform))
        return path
