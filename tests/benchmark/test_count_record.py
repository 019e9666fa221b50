"""The comparison with bench/counts.txt; tests/system/server/test_counts.py runs the loads."""

from importlib import import_module
from pathlib import Path

import pytest

BENCH = Path(__file__).resolve().parents[2] / "bench"
TOOLS = "GCC 12.2.0, Python 3.11.7, x86_64"


@pytest.fixture
def records(monkeypatch):
    monkeypatch.syspath_prepend(BENCH)
    return import_module("count_record")


@pytest.fixture
def record(records):
    ours = {"GET, 1,000 connections": records.Counts(10_000, 2), "replay": records.Counts(500, 0.001)}
    references = {"redis8": {"replay": records.Counts(1_000, 0)}, "valkey": {"replay": records.Counts(250, 0)}}
    return records.record_text(TOOLS, ours, references)


def test_the_reference_is_the_server_with_the_fewest_instructions(record):
    assert record.splitlines()[-2].split() == ["replay", "500", "250", "2.00", "0.001", "0.000", "valkey"]


@pytest.mark.parametrize(
    ("load", "instructions", "calls", "excess"),
    [
        ("GET, 1,000 connections", 10_290, 2.05, ""),
        ("GET, 1,000 connections", 10_310, 1, "10,310 instructions instead of 10,000"),
        ("GET, 1,000 connections", 5_000, 2.07, "2.070 system calls instead of 2.000"),
        ("replay", 500, 0.005, ""),
        ("replay", 500, 0.02, "0.020 system calls instead of 0.001"),
        ("new", 1, 0, "not recorded"),
    ],
)
def test_three_percent_more_is_an_excess(records, record, load, instructions, calls, excess):
    assert records.excesses({load: records.Counts(instructions, calls)}, record) == [f"{load}: {excess}"] * bool(excess)


def test_counts_of_other_tools_are_refused(records, record):
    assert records.other_tools(TOOLS, record) == ""
    assert "say nothing about GCC 13" in records.other_tools(TOOLS.replace("12.2", "13.1"), record)


def test_the_nightly_workflow_has_the_python_of_the_recorded_counts():
    version = (BENCH / "counts.txt").read_text().split(", ")[1].removeprefix("Python ")
    assert f"image: python:{version}-" in (BENCH.parent / ".github" / "workflows" / "nightly.yml").read_text()
