"""Installs the project into a virtual environment and shows the progress of the build: `install.py FOLDER`.

`make run` calls it.  It does what `pip install .` does, but keeps the build tools in the environment, so that the next
build need not install them again.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from tools.environment import demand_python, make_environment

ROOT = Path(__file__).resolve().parent.parent
LOG = ROOT / "build" / "install.log"
#: The build begins its messages with this (tools/compiler/commands.py).
PREFIX = "miniredis: "
STARTED = time.monotonic()


def say(message: str) -> None:
    minutes, seconds = divmod(int(time.monotonic() - STARTED), 60)
    print(f"[{minutes}:{seconds:02}] {message}", flush=True)


def requirements() -> list[str]:
    """What the build and the server need."""
    import configparser

    import tomllib  # here, so that an older Python gets as far as the message about its version

    config = configparser.ConfigParser()
    config.read(ROOT / "setup.cfg")
    build: list[str] = tomllib.loads((ROOT / "pyproject.toml").read_text())["build-system"]["requires"]
    return build + config["options"]["install_requires"].strip().splitlines()


def pip_install(python: Path, *words: str) -> None:
    """Show only the messages of the build, and the end of pip's output if it fails."""
    command = [str(python), "-m", "pip", "--disable-pip-version-check", "install", *words]
    lines = []
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", cwd=ROOT
    ) as pip:
        for line in pip.stdout or ():
            lines.append(line)
            if line.lstrip().startswith(PREFIX):
                say(line.strip().removeprefix(PREFIX).replace("`pip install -v`", str(LOG.relative_to(ROOT))))
    LOG.parent.mkdir(exist_ok=True)
    LOG.write_text("".join(lines), "utf-8")
    if pip.returncode:
        sys.exit("".join(lines[-40:]) + f"The installation failed; all output is in {LOG}")


def main(folder: Path) -> None:
    demand_python("run")
    if os.environ.get("MINIREDIS_COMPILE") == "0":
        say("installing plain Python, which takes under a minute")
    else:
        say("the first build takes about six minutes; `MINIREDIS_COMPILE=0 make run` skips the compiler and takes one")
    python = make_environment(folder)
    lacks_pip = subprocess.run([python, "-m", "pip", "--version"], capture_output=True).returncode
    if lacks_pip and subprocess.run([python, "-m", "ensurepip", "--default-pip"], stdout=subprocess.DEVNULL).returncode:
        sys.exit("This Python cannot install pip.  On Debian and Ubuntu, install python3-venv, and try again.")
    say("installing the libraries")
    # Most of their modules are never imported, so byte code is written only for those that are, below.
    pip_install(python, "--no-compile", *requirements())
    say("building miniredis")
    pip_install(python, "-v", "--no-build-isolation", "--no-deps", ".")
    subprocess.run([python, "-P", "-c", "import miniredis.app.process"], check=True)
    say("installed")


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]))
    except KeyboardInterrupt:
        sys.exit(130)
