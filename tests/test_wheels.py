"""On each platform that the manual promises, pip finds a wheel of everything, so it needs no compiler.

These tests ask the package index for the newest versions, as a user's pip does: it takes a newer source archive rather
than an older wheel.  `make run` installs the pinned versions instead.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from requirements import TO_BUILD, requirements, supported_pythons

ROOT = Path(__file__).resolve().parent.parent
PYTHONS = supported_pythons()
PINS = ROOT / "tests" / "constraints.txt"
PLATFORMS = [
    f"{machine}-{system}"
    for machine in ("x86_64", "aarch64")
    for system in ("manylinux_2_28", "unknown-linux-musl", "apple-darwin", "pc-windows-msvc")
]
NEEDS_NO_WHEEL = {"zope-interface": "it installs as plain Python if its C code cannot be compiled"}


def resolve(wanted: list[str], python: str, platform: str, *options: str) -> list[str]:
    command = [sys.executable, "-m", "uv", "pip", "compile", "--quiet", "--no-header", "--no-annotate", *options]
    command += ["--python", sys.executable, "--no-python-downloads"]
    command += ["--python-version", python, "--python-platform", platform, "-"]
    environment = os.environ | {"MACOSX_DEPLOYMENT_TARGET": "14.0"}
    done = subprocess.run(command, input="\n".join(wanted), capture_output=True, text=True, env=environment)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


@pytest.mark.nightly
@pytest.mark.external
@pytest.mark.parametrize("python", PYTHONS)
@pytest.mark.parametrize("platform", PLATFORMS)
def test_each_requirement_has_a_wheel(platform: str, python: str) -> None:
    newest = resolve([*requirements([]), *TO_BUILD], python, platform)
    pinned = resolve([*requirements([]), *TO_BUILD], python, platform, "--constraints", str(PINS))
    for versions in {tuple(newest), tuple(pinned)}:
        wanted = [pin for pin in versions if pin.partition("==")[0] not in NEEDS_NO_WHEEL]
        assert resolve(wanted, python, platform, "--no-deps", "--only-binary", ":all:") == wanted


def test_the_manual_names_the_versions_of_python_that_are_tested() -> None:
    assert f"now {PYTHONS[0]} to {PYTHONS[-1]}" in " ".join((ROOT / "docs" / "manual.rst").read_text().split())
