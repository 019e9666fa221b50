"""The committed parts of the documentation that programs write are current."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Iterator
from types import ModuleType

import pytest

from docs.blocks import ROOT
from docs.differences import COMMAND, PAGE, differences_page, escaped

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
    for quote, part in ((figures.headline, "usual commands"), (figures.tls, "tls")):
        other = report.replace(figures.baseline(report, part), "Redis 99").replace("0.", "7.").replace("1.", "8.")
        assert "Redis 99" in quote(other)
        assert quote(other).splitlines()[3].split() != quote(report).splitlines()[3].split()


def test_a_part_of_the_bench_replaces_only_its_own_figures(figures: ModuleType) -> None:
    report = (ROOT / "docs" / "benchmark.rst").read_text()
    other = figures.with_figures(report, "commands", "TABLE")
    assert figures.figures_of(other, "commands").strip() == "TABLE"
    assert other.replace("\nTABLE\n\n", figures.figures_of(report, "commands")) == report


@pytest.mark.parametrize(
    ("page", "script"),
    [
        ("search-reference.rst", "search.py"),
        ("search-reference.rst", "search_clients.py"),
        ("search-reference.rst", "vectors.py"),
        ("benchmark.rst", "search_cluster.py"),
        ("persistence.rst", "persistence.py"),
        ("cluster-reference.rst", "slot_moves.py"),
        ("import.rst", "transfer.py"),
    ],
)
def test_a_script_of_the_bench_has_its_place_in_a_page(figures: ModuleType, page: str, script: str) -> None:
    text = figures.with_figures((ROOT / "docs" / page).read_text(), f"bench/{script}", "TABLE")
    assert f".. figures: bench/{script}\n\nTABLE\n\n.. end of figures\n" in text
