"""Compiles C files to object files, and reuses those of an earlier build whose code and options were the same."""

import hashlib
import os
import sys
import sysconfig
from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path
from typing import Any

from tools.compiler.selection import ROOT

#: The environment variables by which setuptools chooses the C compiler and its options.
_VARIABLES = ("CC", "CFLAGS", "CPPFLAGS", "ARCHFLAGS", "MACOSX_DEPLOYMENT_TARGET")


class ObjectCache:
    """Compares contents, not times: pip installs mypyc's headers anew, in another folder, for each build."""

    def __init__(self, compiler: Any, folder: Path) -> None:
        self._compiler = compiler
        self._folder = str(folder)
        tools = [sys.version, version("mypy"), sysconfig.get_config_var("CFLAGS"), *map(os.environ.get, _VARIABLES)]
        self._tools = repr(tools).encode()

    def compile(self, source: Path, flags: list[str], headers: Sequence[Path], include_dirs: list[str]) -> str:
        """The path of the object file.  `headers` are those of this project that the source may include."""
        (target,) = self._compiler.object_filenames([str(source)], output_dir=self._folder)
        digest = hashlib.sha256(self._tools + repr(flags).encode())
        for path in (source, *headers):
            digest.update((ROOT / path).read_bytes())
        record = Path(f"{target}.sha256")
        if not (os.path.exists(target) and record.exists() and record.read_text() == digest.hexdigest()):
            record.unlink(missing_ok=True)
            self._compiler.compile([str(source)], self._folder, include_dirs=include_dirs, extra_postargs=flags)
            record.write_text(digest.hexdigest())
        return str(target)
