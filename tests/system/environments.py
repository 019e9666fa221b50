"""Environments with packages of others: many do not resolve together, so each gets one of its own.

They stand in build/clients and are kept for the next run, as long as the same versions are asked for: those in
clients/, which `make pins` writes.
"""

import fcntl
import shutil
import subprocess
import sys
import venv
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from requirements import TO_BUILD, requirements

from system.conftest import ROOT

PINS = Path(__file__).with_name("clients")
CONSTRAINTS = ROOT / "tests" / "constraints.txt"
CLIENTS = ROOT / "build" / "clients"


def _install(*words: str | Path) -> None:
    """Exactly these packages, with uv: pip takes half a second to read the list of files of each one."""
    subprocess.run([sys.executable, "-m", "uv", "pip", "install", "-q", "--no-deps", *words], check=True)


def new_environment(folder: Path, *words: str | Path) -> None:
    venv.create(folder, symlinks=True)
    _install("--python", folder, *words)


def python_environment(name: str) -> Path:
    """The bin folder of the virtual environment that clients/NAME.txt describes."""
    pins = PINS / f"{name}.txt"
    own = f"{name}-{sys.implementation.cache_tag}"  # CI runs two versions of Python
    return _made(own, pins.read_text(), lambda folder: new_environment(folder, "-r", pins)) / "bin"


def site_packages(name: str) -> Path:
    """A folder for PYTHONPATH with the packages of that environment."""
    return next(python_environment(name).parent.glob("lib/python*/site-packages"))


def redis_py(version: str) -> Path:
    """A folder for PYTHONPATH with this version of redis-py."""
    wanted = [f"redis=={version}", "async-timeout==5.0.1", "pyjwt==2.15.1"]  # some versions need these
    install = partial(_install, "--python", sys.executable, *wanted, "--target")
    return _made(f"redis-py-{version}", " ".join(wanted), install)


def node_environment() -> Path:
    """The folder with node_modules that clients/package.json describes."""
    files = [PINS / "package.json", PINS / "package-lock.json"]

    def install(folder: Path) -> None:
        folder.mkdir()
        for path in files:
            shutil.copy(path, folder)
        subprocess.run(["npm", "ci", "--silent"], check=True, cwd=folder)

    return _made("node", files[1].read_text(), install)


def offline_pip(*more: str) -> dict[str, str]:
    """The variables with which pip takes wheels from a folder: those that build and run the package, and `more`."""
    wanted = [*requirements([]), *TO_BUILD, *more]

    def gather(folder: Path) -> None:
        command = [sys.executable, "-m", "pip", "wheel", "-qq", "-c", CONSTRAINTS, "-w", str(folder), *wanted]
        subprocess.run(command, check=True)

    folder = _made("-".join(["wheels", *more]), "\n".join(wanted) + CONSTRAINTS.read_text(), gather)
    return {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(folder), "PIP_COMPILE": "0"}  # Python compiles what it imports


def _made(name: str, wanted: str, install: Callable[[Path], None]) -> Path:
    folder = CLIENTS / name
    stamp = folder / "made"
    CLIENTS.mkdir(parents=True, exist_ok=True)
    with (CLIENTS / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # runs beside each other make it once
        if not (stamp.exists() and stamp.read_text() == wanted):
            with suppress(FileNotFoundError):
                shutil.rmtree(folder)
            install(folder)
            stamp.write_text(wanted)
    return folder
