"""`make plants`: measures the power of the simulation.  Each result is saved at once, and a later call skips it.

A plant counts as found if a seed fails with it, and passes without it.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from itertools import islice
from pathlib import Path

from mutants.subjects import HARMLESS, PROFILES, SUBJECTS
from simulation.findings import FINDINGS

ROOT = Path(__file__).resolve().parents[2]
#: New seeds are run and saved in so many at a time.
BATCH = 12
#: The share of a plant's time that each profile of one protocol gets.
PROFILE_SHARE = 0.15


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m mutants.power", description=__doc__)
    parser.add_argument(
        "steps",
        nargs="*",
        default=["named", "6:20", "new"],
        help="`named`, or the name of one such plant; SEED:COUNT for drawn plants; `new` for new seeds (%(default)s)",
    )
    parser.add_argument("--cpu-s", type=float, default=150, help="for each plant (%(default)s)")
    parser.add_argument("--new-s", type=float, default=600, help="for the new seeds of each build (%(default)s)")
    parser.add_argument("--first-new", type=int, default=100_000, help="the first new seed (%(default)s)")
    parser.add_argument("--again", action="store_true", help="repeat the plants that were missed, and failed seeds")
    parser.add_argument("--results", type=Path, default=ROOT / "build" / "plants.json", help="delete it to begin anew")
    parser.add_argument("--compiled", type=Path, default=ROOT / "build" / "compiled", help="the compiled package")
    return parser.parse_args()


def simulate(words: list[str], package: Path = ROOT) -> dict:
    variables = {"PYTHONPATH": f"{package}{os.pathsep}{ROOT / 'tests'}", "PYTHONHASHSEED": "0"}
    command = [sys.executable, "-P", "-m", "simulation", *words]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
    figures = re.search(r"(\d+) s of CPU time.*, (\w+)\n(\d+) seeds", done.stdout)
    if figures is None or (figures[2] == "interpreted") != (package == ROOT):
        sys.exit(f"{shlex.join(words)} does not run on {package}:\n{done.stderr[-3000:]}")
    return {
        "failures": re.findall(r"(?m)^Seed (\d+) fails\. (.{0,150})(?s:.*?)^To repeat it: (.*)", done.stdout),
        "has_run": "The plant has run 0 times" not in done.stdout,
        "cpu_s": int(figures[1]),
        "seeds": int(figures[3]),
    }


class Measurement:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.results = json.loads(options.results.read_text()) if options.results.exists() else {}

    def _save(self, key: str, result: dict) -> None:
        self.results[key] = result
        temporary = self.options.results.with_suffix(".tmp")
        temporary.write_text(json.dumps(self.results, indent=1))
        temporary.replace(self.options.results)

    def _seeds(self, words: list[str], package: Path = ROOT) -> dict:
        key = shlex.join([*words, "interpreted" if package == ROOT else "compiled"])
        if key not in self.results or (self.options.again and self.results[key]["failures"]):
            self._save(key, simulate(words, package))
        return self.results[key]

    def _search(self, choice: list[str], plant: list[str], cpu_s: float) -> dict:
        first, spent_s = 1, 0
        while True:
            result = simulate([f"{first}-2000", f"--cpu-s={cpu_s - spent_s}", *plant, *choice])
            spent_s = result["cpu_s"] = spent_s + result["cpu_s"]
            if not result["failures"] or not self._seeds([result["failures"][0][0], *choice])["failures"]:
                return result
            print(f"Seed {result['failures'][0][0]} with {shlex.join(choice)} fails without a plant")
            first = int(result["failures"][0][0]) + 1

    def _search_all(self, choice: list[str], plant: list[str], profiles) -> dict:
        share_s = self.options.cpu_s * PROFILE_SHARE
        result = self._search(choice, plant, self.options.cpu_s - share_s * len(profiles))
        for profile in profiles:
            if not result["failures"]:
                further = self._search([f"--profile={profile}"], plant, share_s)
                result |= {"failures": further["failures"], "cpu_s": result["cpu_s"] + further["cpu_s"]}
        return result

    def finds(self, name: str, choice: list[str], plant: list[str], profiles=()) -> bool:
        key = shlex.join(plant)
        if key not in self.results or (self.options.again and not self.results[key]["failures"]):
            self._save(key, self._search_all(choice, plant, profiles))
        result = self.results[key]
        if result["failures"]:
            print(f"found in {result['cpu_s']} s: {name}\n    {result['failures'][0][1]}", flush=True)
        else:
            print(f"MISSED, {'although it has' if result['has_run'] else 'and it has never'} run: {name}", flush=True)
        return bool(result["failures"])

    def named(self, names: list[str]) -> str:
        found = sum(self.finds(name, FINDINGS[name][0].split(), [f"--plant={name}"]) for name in names)
        return f"{found} of {len(names)} named plants were found"

    def drawn(self, seed: int, count: int) -> str:
        from mutants.plants import name_of, plants_of  # only this step needs Cosmic Ray

        harmless = {name for names in HARMLESS.values() for name in names}
        plants = islice((each for each in plants_of(seed) if name_of(each[1]) not in harmless), count)
        found = sum(
            self.finds(
                name_of(change),
                [f"--workloads={SUBJECTS[subject][1]}"],
                ["--change", *change],
                PROFILES.get(subject, ()),
            )
            for subject, change in plants
        )
        return f"{found} of {count} plants of the seed {seed} were found"

    def new_seeds(self) -> str:
        lines = []
        for number, package in enumerate([ROOT, self.options.compiled]):
            start = first = self.options.first_new + 10_000 * number
            spent_s = failed = 0
            while spent_s < self.options.new_s:
                result = self._seeds([f"{first}-{first + BATCH - 1}", "--keep-going"], package)
                first, spent_s, failed = first + BATCH, spent_s + result["cpu_s"], failed + len(result["failures"])
                for _, text, command in result["failures"]:
                    print(f"FAILS: {command}\n    {text}", flush=True)
            build = "compiled" if number else "interpreted"
            lines.append(f"{failed} of {first - start} new seeds have failed in {spent_s} s, {build}")
        return "\n".join(lines)

    def take(self, step: str) -> str:
        if step == "new":
            return self.new_seeds()
        if step == "named" or step in FINDINGS:
            return self.named(list(FINDINGS) if step == "named" else [step])
        if not re.fullmatch(r"\d+:\d+", step):
            sys.exit(f"There is no step {step!r}: see --help.")
        return self.drawn(*map(int, step.split(":")))


if __name__ == "__main__":
    measurement = Measurement(parse_options())
    print(*[measurement.take(step) for step in measurement.options.steps], sep="\n")
