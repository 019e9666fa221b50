"""`make arm64`: the tests of the containers and vector kernels in C on aarch64, under qemu-user.

Debian's Python for arm64 is unpacked into build/arm64, not installed.  It names the cross compiler as its own, so the
tests build their modules as they do elsewhere.  Further words go to pytest.
"""

import os
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parent
FOLDER = TESTS.parent / "build" / "arm64"
SYSTEM, PACKAGES = FOLDER / "system", FOLDER / "packages"
PYTHON = ["qemu-aarch64", "-L", str(SYSTEM), str(SYSTEM / "usr/bin/python3")]
#: pip tests markers against its own Python, and redis-py needs this one before 3.11.3.
MORE = ["async-timeout"]


def unpack_python():
    for name in ("lists/partial", "archives/partial"):
        (FOLDER / name).mkdir(parents=True, exist_ok=True)
    settings = ["APT::Architecture=arm64", "APT::Architectures=arm64", "Dir::State::status=/dev/null"]
    settings += [f"Dir::State={FOLDER}", f"Dir::Cache={FOLDER}"]
    apt = ["apt-get", "-qq", *(f"-o{each}" for each in settings)]
    subprocess.run([*apt, "update"], check=False)  # a repository of another vendor may lack this architecture
    wanted = ["python3", "libpython3-dev", "libstdc++6"]
    subprocess.run([*apt, "install", "--download-only", "--no-install-recommends", *wanted], check=True)
    for package in (FOLDER / "archives").glob("*.deb"):
        subprocess.run(["dpkg", "-x", package, SYSTEM], check=True)
    if not (SYSTEM / "lib").exists():
        (SYSTEM / "lib").symlink_to("usr/lib")


def install_packages():
    version = subprocess.check_output([*PYTHON, "--version"], text=True).split()[1]
    wanted = subprocess.check_output([sys.executable, TESTS / "requirements.py", "quick"], text=True).splitlines()
    platforms = [f"--platform=manylinux{each}_aarch64" for each in ("2014", *(f"_2_{n}" for n in range(17, 35)))]
    pip = [sys.executable, "-m", "pip", "-q", "install", "--only-binary=:all:", "--no-compile", "--target", PACKAGES]
    subprocess.run([*pip, *platforms, "--python-version", version, *wanted, *MORE], check=True)


def main():
    if not PACKAGES.exists():
        unpack_python()
        install_packages()
    files = [path for path in sorted(TESTS.glob("datatypes/**/test_*.py")) if "build_native" in path.read_text()]
    variables = {"PYTHONPATH": f"{TESTS.parent}:{PACKAGES}", "C_INCLUDE_PATH": str(SYSTEM / "usr/include")}
    choice = ["--no-skips", "-q", "-p", "no:cacheprovider", "--timeout=1800", "--tier=extended", "--medium-is-quick"]
    command = [*PYTHON, "-P", "-m", "pytest", *choice, *files, *sys.argv[1:]]
    return subprocess.run(command, env=os.environ | variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
