"""Command lines of `miniredis import` and `export` give exactly what they gave in the releases."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from miniredis.testing import MiniRedis
from released import transfers

pytestmark = pytest.mark.slow

EARLIER, LATER = (
    json.loads((Path(__file__).parent / "files" / release / "transfers.json").read_text())
    for release in ("3299fbaa", "8f8a466b")
)
#: The cases in which the two releases differ, and in which parts.  The later result holds.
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


@pytest.fixture(scope="module")
def server():
    with MiniRedis("thread") as started:
        yield started


@pytest.mark.parametrize("name", transfers.CASES)
def test_a_released_command_line_gives_the_same_result(server, name):
    assert transfers.run_case(name, server) == LATER[name]


def test_the_releases_differ_only_in_the_listed_cases():
    assert (list(EARLIER), list(LATER)) == (list(transfers.FIRST_CASES), list(transfers.CASES))
    parts = {name: {part for part in old if old[part] != LATER[name][part]} for name, old in EARLIER.items()}
    assert {name: differing for name, differing in parts.items() if differing} == DIFFERENCES
