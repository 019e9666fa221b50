"""Command lines of `miniredis import` and `export` give exactly what they gave in the releases."""

from __future__ import annotations

import json
from copy import deepcopy
from pathlib import Path

import pytest

from released import transfers

pytestmark = pytest.mark.slow

EARLIER, LATER, *NEWEST, LATEST = (
    json.loads((Path(__file__).parent / "files" / release / "transfers.json").read_text())
    for release in ("3299fbaa", "8f8a466b", "d5e0b395", "1ebbb7c0", "541c549a", "92397c53")
)
#: The cases in which 0.3 and 0.4 differ, and in which parts.  The later result holds; --like 0.3 gives the other.
DIFFERENCES = {
    "no IDs beside other records": {"steps", "messages", "keys"},
    "replace without IDs": {"steps", "messages", "keys"},
    "repeated id beside a unique sku": {"steps", "messages", "keys"},
    "one text among numbers": {"steps", "messages", "indexes"},
    "IDs of MongoDB": {"messages", "keys"},
    "export hashes as JSON Lines": {"steps"},
    "export to .json": {"files"},
    "export an empty field": {"messages", "files"},
    "folder": {"messages"},
    "title and decimal comma": {"messages"},
    "numbers and codes": {"messages"},
    "unclear decimal mark": {"messages"},
    "given decimal mark": {"messages"},
    "unclosed quote": {"messages"},
    "documents as hashes": {"messages"},
    "vectors": {"messages"},
    "export documents as a table": {"messages"},
}
EXPORT_NOTES = tuple(f"With --like 0.3, {start}" for start in ("the records have no", "a .json", "the table has no"))
#: Here the later release only stopped, so the earlier result holds.
STOPPED = ("replace without IDs", "repeated id beside a unique sku")


@pytest.mark.parametrize("name", transfers.CASES)
def test_a_released_command_line_gives_the_same_result(server, name):
    result = transfers.run_case(name, server)
    assert result == LATEST[name]
    # Since 0.8, --replace says what it drops, --index shows a second query, and an export no longer names the files
    # of 0.3.
    remove_notes(result, ("Dropped:", "  1: the field 'old'; --update", "For any text: FT.SEARCH "))
    expected = deepcopy([each[name] for each in NEWEST])
    former_notes = max(remove_notes(each, EXPORT_NOTES) for each in expected)
    assert [result] * len(NEWEST) == expected
    if name in STOPPED:
        remove_notes(result, "'id' does not give the keys")
        assert result == EARLIER[name]
    elif name in LATER:
        notes = former_notes + remove_notes(result, "With --like 0.3, ")
        assert name not in EARLIER or notes == bool(DIFFERENCES.get(name, set()) - {"messages"})
        assert result == LATER[name]


def remove_notes(result, start):
    """Returns how many lines began so."""
    outputs = [lines for message in result["messages"] for lines in message.values()]
    found = [(lines, line) for lines in outputs for line in lines if line.startswith(start)]
    for lines, line in found:
        lines.remove(line)
    return len(found)


@pytest.mark.parametrize("name", transfers.FIRST_CASES)
def test_an_option_gives_the_earlier_result_in_all_but_its_wording(server, name):
    assert transfers.run_case(name, server, "--like", "0.3") | {"messages": []} == EARLIER[name] | {"messages": []}


@pytest.mark.nightly
@pytest.mark.parametrize("name", [name for name in LATER if name not in STOPPED])
def test_an_option_gives_the_result_of_0_4(server, name):
    assert transfers.run_case(name, server, "--like", "0.4") | {"messages": []} == LATER[name] | {"messages": []}


def test_the_releases_differ_only_in_the_listed_cases():
    assert list(EARLIER) == list(transfers.FIRST_CASES)
    assert list(LATER) == [*transfers.FIRST_CASES, *transfers.LATER_CASES]
    assert all(list(each) == list(transfers.CASES) for each in NEWEST)
    parts = {name: {part for part in old if old[part] != LATER[name][part]} for name, old in EARLIER.items()}
    assert {name: differing for name, differing in parts.items() if differing} == DIFFERENCES
