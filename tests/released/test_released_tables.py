"""The guesses of `import` do not change: a result may differ from a release's only if the old value was wrong.

Where two releases contradict each other, the latest one usually holds, and `--like` gives each.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from released import layouts
from released.tables import COUNT, Table, result_of

COMMITS = {"0.3": "3299fbaa", "0.4": "8f8a466b", "0.5": "d5e0b395", "0.6": "1ebbb7c0", "0.7": "541c549a"}
RESULTS = {
    release: [*map(json.loads, (Path(__file__).parent / "files" / commit / "tables.jsonl").read_text().splitlines())]
    for release, commit in COMMITS.items()
}
#: The last release with other guesses, and the first with the final ones.
LATEST, FINAL = "0.6", "0.7"
#: These tables have each layout in each format twice; the others run at night.
FIRST = 110


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.nightly] * (seed >= FIRST)) for seed in range(COUNT)]
)
def test_a_table_is_found_by_its_values_as_in_each_release_that_was_right(server, seed):
    table = Table(seed)
    result, output = result_of(table, server)
    told = {each.name for each in table.columns if each.is_ambiguous and f"{each.name}=" in output}
    # Release 0.6 found a text of only stop words, at the price of other queries of 0.5 (searches.py).
    lost = {each.name for each in table.columns if f"{each.name}' has texts of only stop words" in output}
    assert {part for part, summary in result.items() if summary.startswith("wrong")} <= told | lost, (
        table.title,
        output,
    )
    assert result == RESULTS[FINAL][seed], table.title
    for release, results in RESULTS.items():
        right = {part: summary for part, summary in results[seed].items() if summary.startswith("right")}
        if changed := {part for part in right if result[part] != right[part]}:
            assert release != LATEST or changed <= lost, (table.title, changed)
            latest = RESULTS[LATEST][seed]
            assert all(result[part] == latest[part] for part in changed - lost if latest["rows"].startswith("right"))
            assert right.items() <= result_of(table, server, "--like", release)[0].items(), (table.title, release)


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds", [range(500), pytest.param(range(500, layouts.COUNT), marks=pytest.mark.nightly)], ids=str
)
def test_a_header_is_found_where_a_release_found_it_and_no_row_is_lost_silently(seeds):
    of_0_4, of_0_5, of_0_6, of_0_7 = (
        "".join((Path(__file__).parent / "files" / commit / "layouts.txt").read_text().split())
        for commit in ("8f8a466b", "d5e0b395", "1ebbb7c0", "541c549a")
    )
    for seed in seeds:
        verdict, told = layouts.verdict_of(seed)
        if verdict != layouts.RIGHT:
            assert layouts.RIGHT not in (of_0_5[seed], of_0_6[seed], of_0_7[seed]), layouts.layout(seed)
        if verdict == layouts.TOO_LOW:
            assert "--header-line" in told and of_0_5[seed] == layouts.TOO_LOW, layouts.layout(seed)
        if of_0_4[seed] == layouts.RIGHT:
            assert layouts.verdict_of(seed, like_0_4=True)[0] == layouts.RIGHT, layouts.layout(seed)


@pytest.mark.parametrize("name", ["tables.jsonl", "searches.jsonl", "layouts.txt"])
def test_release_0_8_has_the_final_guesses(name):
    """So the tests that compare with release 0.7 also compare with this one."""
    files = Path(__file__).parent / "files"
    assert (files / "92397c53" / name).read_bytes() == (files / COMMITS[FINAL] / name).read_bytes()
