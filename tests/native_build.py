"""Build the C modules for tests from their source, with every warning an error."""

import hashlib
import importlib.util
import os
import shutil
import subprocess
import sysconfig
import tempfile
from collections.abc import Sequence
from pathlib import Path
from types import ModuleType

SOURCES = Path(__file__).resolve().parent.parent / "native"
KEPT = SOURCES.parent / "build" / "native-for-tests"
COMPILER = (os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc").split()


def _file_name(name: str) -> str:
    return f"_{name}{sysconfig.get_config_var('EXT_SUFFIX')}"


def compile_native(name: str, folder: Path, more_flags: Sequence[str] = ()) -> Path:
    """Compile NAME.c to an extension module in `folder`."""
    library = folder / _file_name(name)
    flags = ["-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Wno-unused-parameter", "-Wno-cast-function-type"]
    flags += [
        "-Wno-missing-field-initializers",
        "-Werror",
        "-ffp-contract=off",
        "-I",
        sysconfig.get_paths()["include"],
        *more_flags,
    ]
    (source,) = SOURCES.glob(f"*/{name}.c")
    subprocess.run([*COMPILER, *flags, str(source), "-o", str(library)], check=True)
    return library


def _kept_library(name: str) -> Path:
    """NAME.c is compiled once for all tests and tiers, until a file in C or this one changes."""
    sources = [Path(__file__), *sorted(SOURCES.rglob("*.[ch]"))]
    kept = KEPT / hashlib.sha256(b"".join(path.read_bytes() for path in sources)).hexdigest()[:16]
    library = kept / _file_name(name)
    if not library.exists():
        kept.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=kept) as folder:  # another worker may compile it at the same time
            compile_native(name, Path(folder)).replace(library)
    return library


def build_native(name: str, folder: Path) -> ModuleType:
    """Import a new copy of NAME.c from `folder`; `make sanitize` has built it already."""
    built = os.environ.get("MINIREDIS_NATIVE_FOLDER")
    library = Path(built, _file_name(name)) if built else _kept_library(name)
    return import_file(Path(shutil.copy(library, folder)))


def import_file(path: Path) -> ModuleType:
    """Import a compiled extension module or a script."""
    spec = importlib.util.spec_from_file_location(path.name.partition(".")[0], path)
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
