"""Builds the package: mypyc compiles the modules that run for requests, or they stay plain Python if that fails.

MINIREDIS_COMPILE=0 builds plain Python; =1 fails if it cannot compile; unset, it compiles if it can.
MINIREDIS_OPT_LEVEL is the C compiler's -O level for hot functions: 2 by default.
Settings that need no code are in setup.cfg, and the steps of the build in tools/compiler.
"""

import sys
from pathlib import Path

from setuptools import setup

# Build tools run this file without its folder on the path.
sys.path.insert(0, str(Path(__file__).resolve().parent))

from tools.compiler.commands import BuildExtensions, BuildPython, extensions

setup(ext_modules=extensions(), cmdclass={"build_ext": BuildExtensions, "build_py": BuildPython})
