"""Every test is in a tier, and .ci/run and `make nightly` together run every test."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

import tiers

ROOT = tiers.TESTS.parent
#: Programs that tests run in other environments.
PROGRAMS = tiers.TESTS / "system" / "users"
SAMPLE = """
import pytest
import yaml
from hypothesis import given, strategies

def build_native(): ...
def indirectly(): return lambda: build_native()

@pytest.fixture
def native(): indirectly()

def test_plain(): ...
def test_fixture(native): ...
@given(strategies.none())
def test_property(nothing): indirectly()
@pytest.mark.external
def test_external(): ...
@pytest.mark.slow
def test_slow(): ...
@pytest.mark.interpreted
def test_interpreted(): ...
@pytest.mark.alone
def test_alone(): ...
@pytest.mark.nightly
def test_nightly(): ...
"""
MEDIUM_SAMPLE = """
import pytest
import yaml

@pytest.mark.medium
def test_whole(): ...
@pytest.mark.medium_after_first
@pytest.mark.parametrize("inner", ["x", "y"])
@pytest.mark.parametrize("outer", ["a", "b"])
def test_cases(outer, inner): ...
"""
NAMES = set(re.findall(r"def test_(\w+)", SAMPLE)) - {"nightly"}


def commands_of(call: str) -> str:
    environment = {"PATH": os.environ["PATH"]}  # without the variables of the make that runs this test
    return subprocess.check_output(["make", "-n", *call.split()], cwd=ROOT, env=environment, text=True)


def test_ci_runs_each_tier_once() -> None:
    shown = "".join(map(commands_of, re.findall(r"^make (.*)", (ROOT / ".ci" / "run").read_text(), re.MULTILINE)))
    assert sorted(re.findall(r"--tier (\w+)", shown)) == sorted(tiers.TIERS)
    assert "-m nightly" not in shown


def test_make_nightly_runs_the_coverage_gates_and_the_nightly_tests_of_each_tier() -> None:
    shown = commands_of("nightly")
    assert re.findall(r"--tier (\w+).*--cov ", shown) == ["quick", "extended"]
    assert "tests/coverage_gate.py" in shown and "tests/windows/wine.py" in shown and "--platform darwin" in shown
    assert {*re.findall(r"--tier (\w+).*-m nightly", shown)} == {*tiers.TIERS} - {"quick"}  # none of them is quick


def test_the_scheduled_workflow_runs_each_part_of_make_nightly_and_the_mutants() -> None:
    job = yaml.safe_load((ROOT / ".github" / "workflows" / "nightly.yml").read_text())["jobs"]["nightly"]
    (parts,) = re.findall(r"\nnightly:\n\t@\$\(MAKE\) -k (.*)\n\n", (ROOT / "Makefile").read_text())
    assert job["strategy"]["matrix"]["target"] == [*parts.split(), "mutants"]
    assert job["steps"][-1] == {"run": "make ${{ matrix.target }}"}


def test_pytest_finds_every_file_with_tests() -> None:
    paths = [
        path for path in tiers.TESTS.rglob("*.py") if not path.name.startswith("test_") and path.parent != PROGRAMS
    ]
    assert [path for path in paths if re.search(r"^(async )?def test_", path.read_text(), re.MULTILINE)] == []


@pytest.mark.parametrize("place", [*tiers.COMPILED, *tiers.LONG_ONES_COMPILED, *tiers.ONLY_COMPILED, *tiers.UNTRACED])
def test_listed_places_exist(place: str) -> None:
    assert (tiers.TESTS / place.partition("::")[0]).exists()


@pytest.mark.slow
def test_tests_are_sorted_by_folder_fixture_and_marker(tmp_path: Path) -> None:
    files = ["app/test_a", "resp/test_a", "oracle/test_a", "modules/test_a"]
    files += ["client/test_replies", "client/test_a", "system/test_a", "system/test_simulations"]
    for name in files:
        path = tmp_path / "tests" / f"{name}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(SAMPLE)
    (tmp_path / "tests" / "conftest.py").write_text(Path(tiers.__file__).read_text())
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "--import-mode=importlib", "--co", "-q"]
    found: dict[str, dict[str, set[str]]] = {name: {} for name in files}
    for tier in tiers.TIERS:
        shown = subprocess.check_output([*command, "--tier", tier], cwd=tmp_path, text=True)
        for name, test in re.findall(r"^tests/(\S+)\.py::test_(\w+)", shown, re.MULTILINE):
            found[name].setdefault(tier, set()).add(test)
    quick = {"plain", "interpreted", "alone"}
    compiled = NAMES - {"interpreted"}
    assert found == {
        "app/test_a": {"quick": quick, "extended": NAMES - quick},
        "client/test_a": {"quick": quick, "extended": NAMES - quick},
        "client/test_replies": {"quick": quick, "extended": NAMES - quick, "compiled": NAMES - quick},
        "resp/test_a": {"quick": quick, "extended": NAMES - quick, "compiled": compiled},
        "oracle/test_a": {"extended": {"interpreted"}, "compiled": compiled},
        "modules/test_a": {"quick": quick, "extended": NAMES - quick - {"slow"}, "compiled": compiled},
        "system/test_a": {"processes": NAMES - {"alone"}, "alone": {"alone"}},
        "system/test_simulations": {"marks": {"interpreted"}, "simulations": compiled},
    }
    shown = subprocess.check_output([*command, "--tier=extended", "--without-tier=compiled"], cwd=tmp_path, text=True)
    assert "tests/app/test_a.py::test_slow" in shown and "tests/resp/" not in shown
    shown = subprocess.check_output([*command, "-m", "nightly"], cwd=tmp_path, text=True)
    assert sorted(re.findall(r"^tests/(\S+)\.py::test_(\w+)", shown, re.MULTILINE)) == [
        (name, "nightly") for name in sorted(files)
    ]


@pytest.mark.slow
def test_medium_tests_are_extended_unless_an_option_makes_them_quick(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text(Path(tiers.__file__).read_text())
    (tmp_path / "test_a.py").write_text(MEDIUM_SAMPLE)
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "--co", "-q", "--tier"]

    def chosen(*words: str) -> set[str]:
        return set(re.findall(r"::test_(\S+)", subprocess.check_output([*command, *words], cwd=tmp_path, text=True)))

    medium = {"whole", "cases[a-y]", "cases[b-x]", "cases[b-y]"}
    assert chosen("quick") == {"cases[a-x]"}
    assert chosen("extended") == medium
    assert chosen("quick", "--medium-is-quick") == {"cases[a-x]", *medium}
