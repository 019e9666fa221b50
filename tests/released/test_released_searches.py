"""After an import, queries find what they found in each release.  `--like` gives a release that another contradicts.

The guesses are final: from now on only a wrong stored value may change one, so `CHANGED` does not grow for a query.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from released.searches import COUNT, ONLY_STOP_WORDS, WITH_STOP_WORDS, result_of, table

COMMITS = {"0.3": "3299fbaa", "0.4": "8f8a466b", "0.5": "d5e0b395", "0.6": "1ebbb7c0", "0.7": "541c549a"}
RESULTS = {
    release: [*map(json.loads, (Path(__file__).parent / "files" / commit / "searches.jsonl").read_text().splitlines())]
    for release, commit in COMMITS.items()
}
#: The last release with other guesses, and the first with the final ones.
LATEST, FINAL = "0.6", "0.7"
#: The columns in which the default differs from release 0.6, beside texts of only stop words.
CHANGED = {"months", "season", "routes", "room", "country", "Labor Force"}
#: One table for each of the last columns; the others run at night.
SEEDS = [pytest.param(seed, marks=[pytest.mark.nightly] * (seed < COUNT - 22 or seed % 2)) for seed in range(COUNT)]

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", SEEDS)
def test_the_default_finds_what_any_release_found_rightly(server, seed):
    result, output = result_of(seed, server)
    assert result == RESULTS[FINAL][seed]
    # These contradict each other, so the output names an option.
    told = {f"{each.name}/values" for each in table(seed) if each.is_ambiguous and f"{each.name}=" in output}
    told |= {part for part in result if part.endswith(ONLY_STOP_WORDS) and "--like 0.6" in output}
    assert {part for part, summary in result.items() if summary.startswith("wrong")} <= told, output
    assert {part.partition("/")[0] for part in result} == {each.name for each in table(seed)}
    for part, summary in RESULTS[LATEST][seed].items():
        name, _, kind = part.partition("/")
        if name not in CHANGED and kind not in (ONLY_STOP_WORDS, WITH_STOP_WORDS):
            assert result[part] == summary, part


@pytest.mark.parametrize("seed", SEEDS)
def test_an_option_gives_the_results_of_each_release(server, seed):
    for release, results in RESULTS.items():
        assert result_of(seed, server, "--like", release)[0] == results[seed], release
