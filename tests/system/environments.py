"""Environments with packages of others: many do not resolve together, so each gets one of its own.

They stand in build/clients and are kept for the next run, as long as the same versions are asked for: those in
clients/, which `make pins` writes.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from docs.models import MODEL_PACKAGES
from requirements import requirements

from system.conftest import ROOT

PINS = Path(__file__).with_name("clients")
CLIENTS = ROOT / "build" / "clients"


def python_environment(name: str) -> Path:
    """The bin folder of the virtual environment that clients/NAME.txt describes."""
    pins = PINS / f"{name}.txt"
    # The constraints of our own tools do not hold here.
    environment = {word: value for word, value in os.environ.items() if word != "PIP_CONSTRAINT"}

    def install(folder: Path) -> None:
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(folder)], check=True)
        # The list is complete.  Python compiles what is imported; all of it would take longer than the installation.
        command = [sys.executable, "-m", "pip", "--python", str(folder / "bin" / "python"), "install", "-qq"]
        command += ["--disable-pip-version-check", "--no-deps", "--no-compile", "-r", str(pins)]
        subprocess.run(command, check=True, env=environment)

    return _made(name, pins.read_text(), install) / "bin"


def redis_py(version: str) -> Path:
    """A folder for PYTHONPATH with this version of redis-py."""
    wanted = [f"redis=={version}", "async-timeout==5.0.1", "pyjwt==2.15.1"]  # some versions need these
    environment = {word: value for word, value in os.environ.items() if word != "PIP_CONSTRAINT"}

    def install(folder: Path) -> None:
        command = [sys.executable, "-m", "pip", "install", "-qq", "--disable-pip-version-check", "--no-deps"]
        subprocess.run([*command, "--no-compile", "--target", str(folder), *wanted], check=True, env=environment)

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


def wheels() -> Path:
    """The folder with wheels of all that pages of the documentation install, and of what builds the package."""
    with (ROOT / "pyproject.toml").open("rb") as file:
        building: list[str] = tomllib.load(file)["build-system"]["requires"]
    wanted = [*requirements([]), *building, "pytest", "redis", "valkey", *MODEL_PACKAGES]
    pins = ROOT / "tests" / "constraints.txt"

    def gather(folder: Path) -> None:
        command = [sys.executable, "-m", "pip", "wheel", "-qq", "-c", str(pins), "-w", str(folder), *wanted]
        subprocess.run(command, check=True)

    return _made("wheels", "\n".join(wanted) + pins.read_text(), gather)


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
