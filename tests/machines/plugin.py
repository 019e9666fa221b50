"""Hands each test with the argument `site` to forks.py, and reports its failure."""

import os
import pickle
import subprocess
import sys
from importlib.util import find_spec
from inspect import iscoroutinefunction
from pathlib import Path

import pytest


class Forks:
    """One process of forks.py.  It has a fixed hash seed, so that a test repeats exactly."""

    def __init__(self) -> None:
        self._process = None

    def run(self, path: Path, name: str, parameters: dict) -> str:
        if self._process is None:
            places = [Path(__file__).parents[1], Path(find_spec("miniredis").origin).parents[1]]
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", "machines.forks"],
                env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, places)), "PYTHONHASHSEED": "0"},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                start_new_session=True,
            )
        try:
            pickle.dump((path, name, parameters), self._process.stdin)
            self._process.stdin.flush()
            return pickle.load(self._process.stdout)
        except BaseException:  # after a timeout, the next test would get the result of this one
            self.end()
            raise

    def end(self) -> None:
        if self._process is not None:
            with self._process:
                os.killpg(self._process.pid, 9)
            self._process = None


@pytest.fixture(scope="session", name="site")
def forks():
    """The test itself gets a `Site` of servers.py."""
    yield (made := Forks())
    made.end()


def is_on_machines(item: pytest.Function) -> bool:
    return iscoroutinefunction(item.obj) and "site" in item.fixturenames


def pytest_itemcollected(item: pytest.Function) -> None:
    if is_on_machines(item):
        item.add_marker("slow")
        item.add_marker("interpreted")


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    if not is_on_machines(pyfuncitem):
        return None
    parameters = pyfuncitem.callspec.params if hasattr(pyfuncitem, "callspec") else {}
    if failure := pyfuncitem.funcargs["site"].run(pyfuncitem.path, pyfuncitem.originalname, parameters):
        pytest.fail(failure, pytrace=False)
    return True
