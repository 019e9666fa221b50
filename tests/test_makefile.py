"""`make run` and `make test` work in any folder, and recover from an environment that does not."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.external

ROOT = Path(__file__).resolve().parent.parent


@pytest.fixture
def checkout(tmp_path):
    folder = tmp_path / "My Projects #1 (100%)"
    for name in ("Makefile", "setup.py", "setup.cfg", "pyproject.toml", "tests/constraints.txt"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    shutil.copytree(ROOT / "tools", folder / "tools")
    for name in ("miniredis", "twisted", "native"):
        (folder / name).mkdir()
    return folder


def make(folder, *words, **variables):
    own = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MINIREDIS_"))}
    return subprocess.run(["make", *words], cwd=folder, env=own | variables, capture_output=True, text=True)


def make_environment(folder):
    subprocess.run([sys.executable, "tools/environment.py", ".venv", "run"], cwd=folder, check=True)


def test_pip_finds_the_pinned_versions(checkout):
    rule = f"probe: ; @'{sys.executable}' -m pip install --dry-run --no-index pytest==0.1"
    done = make(checkout, "--eval", rule, "probe")
    assert "(constraint) pytest==" in done.stdout + done.stderr


def test_only_another_choice_of_the_compiler_or_another_place_installs_again(checkout):
    def installs(**variables):
        return "tools/install.py" in make(checkout, "-n", "run", **variables).stdout

    make_environment(checkout)
    (checkout / ".venv" / "installed-0").touch()
    assert [installs(), installs(MINIREDIS_COMPILE="0"), installs(MINIREDIS_COMPILE="1")] == [False, False, True]
    checkout = checkout.rename(checkout.with_name("moved"))
    assert installs()
    make_environment(checkout)
    assert not (checkout / ".venv" / "installed-0").exists()


@pytest.mark.parametrize("target", ["run", "test"])
def test_an_old_python_is_named_and_leaves_nothing(checkout, tmp_path, target):
    (checkout / "tests" / "requirements.py").touch()
    (tmp_path / "sitecustomize.py").write_text("import sys; sys.version_info = (3, 13, 0); sys.version = '3.13.0'")
    done = make(checkout, target, f"PYTHON={shlex.quote(sys.executable)}", PYTHONPATH=str(tmp_path))
    assert f"needs Python 3.14 or newer, not 3.13.0: make {target} PYTHON=" in done.stderr
    assert not (checkout / "build").exists() and not (checkout / ".venv").exists()


@pytest.mark.parametrize("sign", '${":')
def test_a_path_that_cannot_work_is_named(checkout, sign):
    words = [sys.executable, "tools/environment.py", f"a{sign}b/.venv", "run"]
    done = subprocess.run(words, cwd=checkout, capture_output=True, text=True)
    assert (done.returncode, f"a path with {sign} in it" in done.stderr) == (1, True)


def test_an_environment_of_an_old_python_is_replaced(checkout):
    make_environment(checkout)
    python = checkout / ".venv" / "bin" / "python"
    python.unlink()
    python.symlink_to(shutil.which("false"))
    make_environment(checkout)
    assert subprocess.run([python, "-c", ""]).returncode == 0
