"""The committed parts of the documentation that programs write are current."""

import importlib
import sys
from collections.abc import Callable, Iterator
from types import ModuleType

import pytest

from docs.blocks import ROOT
from docs.differences import COMMAND, PAGE, differences_page, escaped
from docs.pages import commands_page, problems_page
from miniredis.config.reference import reference_text

from oracle.differences import DIFFERENCES
from oracle.gaps import DIFFERENT, DIFFERENT_DIRECTIVES, WITHOUT_EFFECT


@pytest.fixture
def figures(monkeypatch: pytest.MonkeyPatch) -> Iterator[ModuleType]:
    """bench/figures.py; the bench is a folder of scripts that import each other by their bare names."""
    monkeypatch.syspath_prepend(ROOT / "bench")
    yield importlib.import_module("figures")
    del sys.modules["figures"], sys.modules["servers"]


def test_the_page_of_differences_is_current() -> None:
    assert PAGE.read_text() == differences_page(), f"run: {COMMAND}"


@pytest.mark.parametrize(
    ("name", "write"),
    [("commands.rst", commands_page), ("directives.rst", reference_text), ("problems.rst", problems_page)],
)
def test_the_lists_can_be_read_in_a_checkout(name: str, write: Callable[[], str]) -> None:
    assert (ROOT / "docs" / "reference" / name).read_text() == write(), "run: make pages"


def test_the_page_of_differences_has_every_reason() -> None:
    page = " ".join(differences_page().split())
    reasons = [*(each.reason for each in DIFFERENCES), *DIFFERENT, *DIFFERENT_DIRECTIVES, *WITHOUT_EFFECT]
    assert [reason for reason in reasons if " ".join(escaped(reason).split()) not in page] == []


def test_reasons_stay_plain_text() -> None:
    assert escaped("2**63, a|b and x_, not ``a*|b_``") == r"2\*\*63, a\|b and x\_, not ``a*|b_``"


def test_quoted_figures_are_those_of_the_benchmark(figures: ModuleType) -> None:
    for path, text in figures.quoting_pages(ROOT / "docs").items():
        assert path.read_text() == text, "run: python bench/figures.py"


def test_quotes_follow_the_benchmark_and_name_its_baseline(figures: ModuleType) -> None:
    report = (ROOT / "docs" / "benchmark.rst").read_text()
    other = (
        report.replace(figures.baseline(report, "usual commands"), "Redis 99").replace("0.", "7.").replace("1.", "8.")
    )
    assert "Redis 99" in figures.headline(other)
    assert figures.headline(other).splitlines()[3].split() != figures.headline(report).splitlines()[3].split()


def test_a_part_of_the_bench_replaces_only_its_own_figures(figures: ModuleType) -> None:
    report = (ROOT / "docs" / "benchmark.rst").read_text()
    other = figures.with_figures(report, "commands", "TABLE")
    assert figures.figures_of(other, "commands").strip() == "TABLE"
    assert other.replace("\nTABLE\n\n", figures.figures_of(report, "commands")) == report


@pytest.mark.parametrize(
    "script", ["search", "search_clients", "vectors", "search_cluster", "persistence", "slot_moves", "transfer"]
)
def test_a_script_of_the_bench_has_its_place_in_the_page(figures: ModuleType, script: str) -> None:
    text = figures.with_figures((ROOT / "docs" / "benchmark.rst").read_text(), f"bench/{script}.py", "TABLE")
    assert f".. figures: bench/{script}.py\n\nTABLE\n\n.. end of figures\n" in text


def test_no_other_page_has_figures_of_the_bench() -> None:
    pages = [path.name for path in (ROOT / "docs").glob("*.rst") if "\n.. figures:" in path.read_text()]
    assert pages == ["benchmark.rst"]
