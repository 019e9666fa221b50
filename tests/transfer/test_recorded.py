"""Scripts rely on the guesses of `import`, so its results for many files are recorded in recorded/.

Only a wrong stored value may change a guess.  To record a result anew, run its generator and review the difference:

    PYTHONPATH=.:tests python -m transfer.recorded.tables > tests/transfer/recorded/tables.jsonl

Likewise `searches` writes searches.jsonl, `layouts` writes layouts.txt, and `transfers` writes transfers.json.
"""

import json
from pathlib import Path

import pytest

from transfer.recorded import layouts, searches, tables, transfers

pytestmark = pytest.mark.slow

RECORDED = Path(__file__).parent / "recorded"
TRANSFERS = json.loads((RECORDED / "transfers.json").read_text())
TABLES = [*map(json.loads, (RECORDED / "tables.jsonl").read_text().splitlines())]
SEARCHES = [*map(json.loads, (RECORDED / "searches.jsonl").read_text().splitlines())]
LAYOUTS = "".join((RECORDED / "layouts.txt").read_text().split())
#: These tables have each layout in each format twice; the others run at night.
FIRST_TABLES = 110


def wrong_parts(result):
    return {part for part, summary in result.items() if summary.startswith("wrong")}


@pytest.mark.parametrize("name", transfers.CASES)
def test_a_command_line_gives_the_recorded_result(server, name):
    assert transfers.run_case(name, server) == TRANSFERS[name]


@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.nightly] * (seed >= FIRST_TABLES)) for seed in range(tables.COUNT)]
)
def test_a_table_is_found_by_its_values_or_the_output_names_an_option(server, seed):
    table = tables.Table(seed)
    result, output = tables.result_of(table, server)
    told = {each.name for each in table.columns if each.is_ambiguous and f"{each.name}=" in output}
    told |= {each.name for each in table.columns if f"{each.name}' has texts of only stop words" in output}
    assert wrong_parts(result) <= told, (table.title, output)
    assert result == TABLES[seed], table.title


@pytest.mark.parametrize(
    "seed",
    [
        # One table for each of the last columns; the others run at night.
        pytest.param(seed, marks=[pytest.mark.nightly] * (seed < searches.COUNT - 22 or seed % 2))
        for seed in range(searches.COUNT)
    ],
)
def test_queries_find_the_recorded_keys(server, seed):
    result, output = searches.result_of(seed, server)
    assert result == SEARCHES[seed]
    columns = searches.table(seed)
    told = {f"{each.name}/values" for each in columns if each.is_ambiguous and f"{each.name}=" in output}
    told |= {part for part in result if part.endswith(searches.ONLY_STOP_WORDS) and "--index-stop-words" in output}
    assert wrong_parts(result) <= told, output
    assert {part.partition("/")[0] for part in result} == {each.name for each in columns}


@pytest.mark.parametrize(
    "seeds", [range(500), pytest.param(range(500, layouts.COUNT), marks=pytest.mark.nightly)], ids=str
)
def test_a_header_is_found_in_the_recorded_line_and_no_row_is_lost_silently(seeds):
    for seed in seeds:
        verdict, told = layouts.verdict_of(seed)
        assert verdict == LAYOUTS[seed], layouts.layout(seed)
        assert verdict != layouts.TOO_LOW or "--header-line" in told, layouts.layout(seed)
