"""Seeds of each profile of the simulation, with the compiled package as it is installed, and interpreted.

CI has fixed seeds, so that it fails only by a change of the code.  Each night has its own seeds; MINIREDIS_FIRST_SEED
repeats those of another night.
"""

import os
import re
import shlex
import subprocess
import sys
from datetime import date

import pytest

from budget import nightly_except
from simulation.findings import FINDINGS
from simulation.workloads import ORDER

from system.conftest import ROOT, program

#: For a profile and whether it runs compiled: the number of fixed seeds, and that of a night.
SEEDS = {
    ("whole", True): (len(ORDER), 400),
    ("whole", False): (len(ORDER), 160),
    ("gossip", True): (25, 1000),
    ("histories", True): (25, 1000),
    ("votes", True): (25, 1000),
    ("takeovers", True): (20, 500),
    ("handovers", True): (8, 540),
}
FIRST_FIXED = 1000  # the interpreted tests of the protocols have those from 0 on
FIRST_WHOLE, FIRST_MARKED = 1002, 1300
#: The further seeds that may run until each mark is reached, since any change of the code changes what a seed reaches.
FURTHER = 12 * len(ORDER)

pytestmark = pytest.mark.timeout(3000)  # all other tests go first


def simulate(seeds: str, profile: str, *options: str, is_compiled: bool = True) -> subprocess.CompletedProcess:
    """This Python runs them with the installed package, as simulated clients read replies with hiredis."""
    asked = ["-c", "import sysconfig; print(sysconfig.get_path('platlib'))"]
    package = subprocess.check_output([program("python"), *asked], text=True).strip() if is_compiled else str(ROOT)
    done = subprocess.run(
        [sys.executable, "-P", "-m", "simulation", seeds, "--profile", profile, *options],
        env=os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT / "tests"), package]), "PYTHONHASHSEED": "0"},
        capture_output=True,
        text=True,
    )
    assert f"second, {'compiled' if is_compiled else 'interpreted'}\n" in done.stdout, done.stderr[-10000:]
    return done


def run_seeds(profile: str, first: int, seeds: int, is_compiled: bool = True) -> str:
    """Returns the last line."""
    done = simulate(f"{first}-{first + seeds - 1}", profile, is_compiled=is_compiled)
    assert done.returncode == 0, done.stdout[-20000:]
    assert done.stdout.splitlines()[-1].startswith(f"{seeds} seeds, 0 failed")
    return done.stdout.splitlines()[-1]


@pytest.mark.parametrize("profile", [profile for profile, is_compiled in SEEDS if is_compiled])
def test_fixed_seeds_keep_the_rules(profile, count) -> None:
    seeds, _ = SEEDS[profile, True]
    run_seeds(profile, FIRST_WHOLE if profile == "whole" else FIRST_FIXED, seeds)
    count("seeds", seeds)


@pytest.mark.interpreted
def test_fixed_seeds_reach_each_mark(count) -> None:
    """They run interpreted, since the marks of compiled modules do not count."""
    last = FIRST_MARKED + SEEDS["whole", False][0] - 1
    done = simulate(f"{FIRST_MARKED}-{last}", "whole", f"--all-marks={FURTHER}", is_compiled=False)
    assert done.returncode == 0, done.stdout[-20000:]
    assert re.search(r"^(\d+) of \1 marks were reached", done.stdout, re.MULTILINE)
    count("seeds", int(done.stdout.splitlines()[-1].split()[0]))


@pytest.mark.interpreted
def test_a_mark_that_is_not_reached_fails_the_run() -> None:
    done = simulate("1", "single", "--workloads=eviction", "--actions=kill", "--all-marks=1", is_compiled=False)
    assert done.returncode == 1
    assert re.search(r"Never reached: .*a page is thawed.*\n.*\n2 seeds, 0 failed", done.stdout), done.stdout


@pytest.mark.parametrize(
    ("profile", "last"), [("cluster", 2), ("votes", 2), pytest.param("whole", 40, marks=pytest.mark.nightly)]
)
def test_a_seed_repeats_exactly_in_any_order(profile: str, last: int) -> None:
    orders = f"1-{last}", ",".join(map(str, range(last, 0, -1)))
    runs = [simulate(each, profile, "--digests") for each in orders]
    assert runs[0].returncode == 0, runs[0].stdout[-20000:]
    first, again = (re.findall("has the digest (.+)", run.stdout) for run in runs)
    assert first == again[::-1]
    assert len(set(first)) == last


@pytest.mark.parametrize("bug", nightly_except(FINDINGS, "evicted-after-persist", "unlogged-pops"))
def test_a_planted_bug_is_found(bug: str) -> None:
    choice, finding = FINDINGS[bug]
    done = simulate("1-1000", "whole", "--plant", bug, "--minutes", "30", *choice.split(), is_compiled=False)
    assert done.returncode == 1
    assert re.search(rf"Seed \d+ fails.*({finding})", done.stdout), done.stdout
    [command] = re.findall("To repeat it: (make simulate SEEDS=.*)", done.stdout)
    words = [word for part in shlex.split(command) for word in part.removeprefix("ARGS=").split()]
    assert {f"--plant={bug}", *[each for each in choice.split() if each.startswith(("--workloads", "--actions"))]} <= {
        *words
    }


@pytest.mark.nightly
@pytest.mark.parametrize(("profile", "is_compiled"), SEEDS)
def test_fresh_seeds_keep_the_rules(profile, is_compiled, count) -> None:
    _, seeds = SEEDS[profile, is_compiled]
    first = int(os.environ.get("MINIREDIS_FIRST_SEED") or date.today().toordinal() * 1000)
    run_seeds(profile, first if is_compiled else first + 500, seeds, is_compiled)
    count("seeds", seeds)
