"""Makes a virtual environment without pip, unless a usable one is there: `environment.py FOLDER TARGET`.

`make TARGET` calls it.  Python 3.7 and later can run this file, so that they get the message about their version.
"""

from __future__ import annotations

import re
import subprocess
import sys
import venv
from pathlib import Path

OLDEST = (3, 14)
#: A file in the environment with its own path.  Its scripts have that path, and fail in a folder that was moved.
PLACE = "place"
#: setuptools takes `$name` and braces for variables, pip's scripts do not escape quotes, and venv refuses a colon.
UNFIT = re.compile(r'\$(?=[A-Za-z_])|[{}":]')


def demand_python(target: str) -> None:
    if sys.version_info < OLDEST:
        wanted = ".".join(map(str, OLDEST))
        sys.exit(
            f"miniredis needs Python {wanted} or newer, not {sys.version.split()[0]}: make {target} PYTHON=python3.15"
        )


def make_environment(folder: Path) -> Path:
    """Returns its Python.  One that was moved, is too old, or has lost its Python is replaced."""
    folder = folder.resolve()
    unfit = UNFIT.search(str(folder))
    if unfit:
        sys.exit(f"Python's tools cannot install into a path with {unfit[0]} in it: move {folder.parent}")
    python, place = folder / "bin" / "python", folder / PLACE
    is_moved = place.exists() and place.read_bytes() != bytes(folder)
    probe = f"import sys; sys.exit(sys.version_info < {OLDEST})"
    if is_moved or not python.exists() or subprocess.run([python, "-c", probe]).returncode:
        # `clear` would empty any folder of this name.
        venv.create(folder, clear=(folder / "pyvenv.cfg").exists(), symlinks=True)
    place.write_bytes(bytes(folder))
    return python


if __name__ == "__main__":
    demand_python(sys.argv[2])
    make_environment(Path(sys.argv[1]))
