"""The classes that replace fakeredis, with old and new versions of redis-py, and under pytest-asyncio and FastAPI."""

import os
from pathlib import Path

import hiredis
import pytest

from budget import nightly_except

from system.conftest import program
from system.environments import site_packages
from system.programs import output_of

USERS = Path(__file__).parent.with_name("users")


def run(environment: str, folder: Path, *words: str) -> str:
    """Run the Python in which the wheel is installed, with the packages of an environment; return its output."""
    path = f"{site_packages(environment)}{os.pathsep}{folder / 'packages'}"
    return output_of(program("python"), "-P", *words, folder=folder, PYTHONPATH=path, PYTEST_ADDOPTS="")


@pytest.mark.parametrize("environment", nightly_except(["redis-5", "redis-6", "redis-7", "redis"], "redis-5", "redis"))
def test_servers_in_memory_work_with_each_major_version_of_redis_py(environment: str, tmp_path: Path) -> None:
    version = run(environment, tmp_path, str(USERS / "fake_clients.py"))
    assert version.startswith(environment.partition("-")[2])


def test_they_work_with_an_old_version_beside_hiredis(tmp_path: Path) -> None:
    (tmp_path / "packages").mkdir()
    (tmp_path / "packages" / "hiredis").symlink_to(Path(hiredis.__file__).parent)
    assert run("redis-5", tmp_path, str(USERS / "fake_clients.py")).startswith("5")


def test_a_suite_for_fakeredis_passes_without_a_change(tmp_path: Path) -> None:
    (tmp_path / "test_app.py").write_text((USERS / "fakeredis_suite.py").read_text())
    assert "6 passed" in run("fastapi", tmp_path, "-m", "pytest", "-q", "--replace-fakeredis")
