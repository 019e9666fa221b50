"""The requirements of this build: those of setup.cfg, and lupa if pip can compile it here.

lupa has no wheel for the newest Python, and a marker cannot ask for a compiler.  Celery and the locks of redis-py need
its Lua, so an installation should lack it only if it has no other choice.
"""

from __future__ import annotations

import configparser
import os
import shutil

from tools.compiler.commands import IS_WINDOWS, extensions
from tools.compiler.selection import ROOT


def _can_compile_lupa() -> bool:
    """lupa needs make for LuaJIT, and MSVC on Windows.  The wheels of a release go to machines without a compiler."""
    if IS_WINDOWS or os.environ.get("CIBUILDWHEEL") == "1":
        return False
    return shutil.which("make") is not None and bool(extensions())


def install_requires() -> list[str]:
    config = configparser.ConfigParser()
    config.read(ROOT / "setup.cfg", "utf-8")
    lines = config["options"]["install_requires"].strip().splitlines()
    return [line.partition(";")[0] if line.startswith("lupa") and _can_compile_lupa() else line for line in lines]
