"""Builds the package: mypyc compiles the inner packages, or they stay plain Python if there is no C compiler.

MINIREDIS_COMPILE=0 builds plain Python; =1 fails if it cannot compile; unset, it compiles if a C compiler works.
MINIREDIS_OPT_LEVEL is the C compiler's -O level: 3 by default; 1 builds in half the time and runs a little slower.
Settings that need no code are in setup.cfg.
"""

from __future__ import annotations

import os
import subprocess
import sys
import sysconfig
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any

from setuptools import setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py

if TYPE_CHECKING:
    from setuptools import Extension

ROOT = Path(__file__).resolve().parent
#: These packages are compiled together, which makes calls between them direct.
INNER = (
    "resp",
    "config",
    "datatypes",
    "formats",
    "keyspace",
    "search",
    "commands",
    "dispatch",
    "server_commands",
    "scripting",
)
#: Files in these packages that are not compiled, because they use Twisted or have no code.
EDGE = {"service.py", "bus.py", "link.py", "__init__.py"}


def inner_modules() -> list[str]:
    """Paths of the modules to compile, relative to this folder: the inner packages and hot loops of other packages."""
    package = ROOT / "miniredis"
    found = [path for name in INNER for path in (package / name).rglob("*.py") if path.name not in EDGE]
    found += (package / "server").glob("*_loop.py")
    found += [package / "replication" / name for name in ("backlog.py", "follower.py", "stream.py")]
    found.append(package / "persistence" / "aof_log.py")  # it handles every write
    # The first of these handle every write to a key that a search index covers; the others run for each query or each
    # document of a reply.
    search = ["catalog", "following", "sources", "formatting", "row_loading", "row_writing"]
    search += ["index_access", "opening", "queries", "request", "search_replies", "searching", "slices"]
    found += [package / "modules" / "search" / f"{name}.py" for name in search]
    return sorted(str(path.relative_to(ROOT)) for path in found)


def why_not_compilable() -> str | None:
    """None if a C compiler and Python's headers work, otherwise a short description of what is missing."""
    try:
        import mypyc.build  # noqa: F401
    except ImportError:
        return "mypyc is not installed"
    compiler = os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc"
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "probe.c")
        source.write_text("#include <Python.h>\n")
        include = sysconfig.get_paths()["include"]
        command = [*compiler.split(), "-I", include, "-c", str(source), "-o", str(source.with_suffix(".o"))]
        try:
            done = subprocess.run(command, capture_output=True, check=False)
        except OSError:
            return f"there is no C compiler ({compiler})"
    return None if done.returncode == 0 else "the C compiler does not find Python.h"


class ParallelBuild(build_ext):
    """Builds extensions, and the C files of each, in parallel: mypyc creates one of both per module."""

    def build_extensions(self) -> None:
        compiler: Any = self.compiler

        def compile_all(
            sources: list[str],
            output_dir: str | None = None,
            macros: Any = None,
            include_dirs: Any = None,
            debug: bool = False,
            extra_preargs: Any = None,
            extra_postargs: Any = None,
            depends: Any = None,
        ) -> list[str]:
            _, objects, postargs, options, build = compiler._setup_compile(
                output_dir, macros, include_dirs, sources, depends, extra_postargs
            )
            arguments = compiler._get_cc_args(options, debug, extra_preargs)

            def compile_one(target: str) -> None:
                source, extension = build[target]
                compiler._compile(target, source, extension, arguments, postargs, options)

            with ThreadPoolExecutor(os.cpu_count() or 1) as pool:
                list(pool.map(compile_one, objects))
            return list(objects)

        compiler.compile = compile_all
        self.parallel = True
        super().build_extensions()


class BuildWithClient(build_py):
    """Generates files from the declarations of the commands, then copies all files."""

    def run(self) -> None:
        for tool in ("client_methods.py", "module_commands.py"):
            subprocess.run([sys.executable, str(ROOT / "tools" / tool)], check=True)
        super().run()


def extensions() -> list[Extension]:
    wanted = os.environ.get("MINIREDIS_COMPILE", "")
    if wanted not in ("", "0", "1"):
        sys.exit(f"miniredis: MINIREDIS_COMPILE is 0 or 1, not {wanted!r}")
    if wanted == "0":
        return []
    reason = why_not_compilable()
    if reason is not None:
        if wanted == "1":
            sys.exit(f"miniredis: MINIREDIS_COMPILE=1, but {reason}")
        print(f"miniredis: {reason}; installing plain Python, which is slower", file=sys.stderr)
        return []
    from mypyc.build import mypycify
    from setuptools import Extension

    # `make types` checks the types with all libraries installed; during a build, libraries may be missing.
    options = ["--config-file=", "--ignore-missing-imports", "--no-warn-unused-ignores", "--follow-imports=silent"]
    level = os.environ.get("MINIREDIS_OPT_LEVEL", "3")
    compiled: list[Extension] = mypycify(  # type: ignore[assignment]  # mypyc has its own alias for this class
        [*options, *inner_modules()], opt_level=level, debug_level="0", multi_file=True, group_name="miniredis"
    )
    # Let functions call each other directly, and not through a table that other libraries could change.
    # Round after each multiplication, as Python does: on Arm, compilers otherwise join it with an addition.
    flags = ["-fvisibility=hidden", "-fno-semantic-interposition", "-ffp-contract=off"]
    for extension in compiled:
        # All extensions of mypyc share one list of arguments.
        extension.extra_compile_args = [
            *extension.extra_compile_args,
            *flags,
            "-include",
            str(ROOT / "native" / "rare.h"),
        ]
    twins = {
        "miniredis.resp._bytework": "native/bytework.c",
        "miniredis.datatypes._shards": "native/shards.c",
        "miniredis.datatypes._entries": "native/entries.c",
        "miniredis.datatypes._bits": "native/bits.c",
        "miniredis.datatypes._positions": "native/positions.c",
        "miniredis.datatypes._sorting": "native/sorting.c",
        "miniredis.datatypes._vectors": "native/vectors.c",
        "miniredis.formats._lzf": "native/lzf.c",
        "miniredis.formats._rdb_items": "native/rdb_items.c",
        "miniredis.search._batches": "native/batches.c",
        "miniredis.search._marking": "native/marking.c",
        "miniredis.search._terms": "native/terms.c",
        "miniredis.scripting._lua_bridge": "native/lua_bridge.c",
        "miniredis.server._tls": "native/tls.c",
        "miniredis.app._growth": "native/growth.c",
        "miniredis.modules.vectors._filters": "native/filters.c",
        "miniredis.modules.timeseries._samples": "native/samples.c",
    }
    flags.append(f"-O{level}")
    headers = [str(path.relative_to(ROOT)) for path in (ROOT / "native").glob("*.h")]
    return [
        *compiled,
        *(Extension(name, [source], depends=headers, extra_compile_args=flags) for name, source in twins.items()),
    ]


# Reading the metadata (egg_info, sdist, --version) needs no compilation.
BUILDING = any(word.startswith(("build", "bdist", "install", "develop", "editable")) for word in sys.argv[1:])
setup(ext_modules=extensions() if BUILDING else [], cmdclass={"build_ext": ParallelBuild, "build_py": BuildWithClient})
