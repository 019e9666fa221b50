"""`make arm64`: the tests of the containers and vector kernels in C on aarch64, under qemu-user.

conda-forge's newest Python for aarch64 is installed into build/arm64.  It runs with the C library of Debian's cross
compiler, with which the tests build their modules.  Further words go to pytest.
"""

import os
import subprocess
import sys
from pathlib import Path

from reference_servers import conda_create
from requirements import requirements, supported_pythons

TESTS = Path(__file__).resolve().parent
FOLDER = TESTS.parent / "build" / "arm64"
PREFIX, PACKAGES = FOLDER / "python", FOLDER / "packages"
VERSION = supported_pythons()[-1]
QEMU = ["qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", "-E", f"LD_LIBRARY_PATH={PREFIX / 'lib'}"]
PYTHON = [*QEMU, str(PREFIX / "bin" / f"python{VERSION}")]


def install_packages():
    platforms = [f"--platform=manylinux{each}_aarch64" for each in ("2014", *(f"_2_{n}" for n in range(17, 35)))]
    pip = [sys.executable, "-m", "pip", "-q", "install", "--only-binary=:all:", "--no-compile", "--target", PACKAGES]
    subprocess.run([*pip, *platforms, "--python-version", VERSION, *requirements(["quick"])], check=True)


def main():
    if not PACKAGES.exists():
        conda_create(PREFIX, f"python={VERSION}", "--platform", "linux-aarch64")
        install_packages()
    files = [path for path in sorted(TESTS.glob("datatypes/**/test_*.py")) if "build_native" in path.read_text()]
    variables = {"PYTHONPATH": f"{TESTS.parent}:{PACKAGES}", "CC": "aarch64-linux-gnu-gcc"}
    choice = ["--no-skips", "-q", "-p", "no:cacheprovider", "--timeout=1800", "--tier=extended", "--medium-is-quick"]
    command = [*PYTHON, "-P", "-m", "pytest", *choice, *files, *sys.argv[1:]]
    return subprocess.run(command, env=os.environ | variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
