"""Seeds of each profile of the simulation, with the compiled package as it is installed, and interpreted.

CI has fixed seeds, so that it fails only by a change of the code.  Each night has its own seeds; MINIREDIS_FIRST_SEED
repeats those of another night.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from datetime import date

import pytest

from budget import nightly_except

from system.conftest import ROOT, program

#: For a profile and whether it runs compiled: the number of fixed seeds, and that of a night.
SEEDS = {
    ("whole", True): (32, 400),
    ("whole", False): (8, 160),
    ("gossip", True): (50, 1000),
    ("histories", True): (50, 1000),
    ("votes", True): (50, 1000),
    ("takeovers", True): (40, 500),
    ("handovers", True): (15, 540),
}
FIRST_FIXED = 1000  # the interpreted tests of the protocols have those from 0 on
#: For each planted bug: a profile that finds it with the features and acts that it needs, and what it may say.
FINDINGS = {
    "unlogged-pops": ("single", "lost data on disk|log of m1 differs|never was|not whole"),
    "no-sync": ("single", "lost data on disk|exits without a fault"),
    "unreplicated-pops": ("replicas", "never was|replica m. differs|unexpected error"),
    "unconfirmed-replies": ("group", "no replica has|acknowledged write is lost"),
    "lost-wake-up": ("single", "does not answer"),
    "greedy-eviction": ("single", "evicts more than it must"),
    "no-eviction": ("single", "above max"),
    "padded-log": ("single log", "has written"),
    "stale-index": ("single doc doc", "Wrong reply"),
    "unlocked-searches": ("single", "Wrong reply"),
    "waiting-times-out": ("single doc doc tiny", "Wrong reply|Timeout"),
    "unlocked-rows": ("single doc doc tiny", "Wrong reply"),
    "unmoved-acks": ("cluster stream stream --acts=reshard", "never was|acknowledged write is lost"),
    "orphaned-slots": ("cluster --acts=reshard,fail_over_late", "No progress"),
    "deleted-only-copies": ("cluster log --acts=reshard,restore_all", "only copies"),
    "forgotten-documents": ("single doc doc hot-memory --acts=fail_late_in_start", "Wrong reply"),
    "failed-by-cancel": ("single hot-memory tiny", "MISCONF"),
}

pytestmark = pytest.mark.timeout(3000)  # all other tests go first


def simulate(seeds: str, profile: str, *options: str, is_compiled: bool = True) -> subprocess.CompletedProcess:
    """This Python runs them with the installed package, as simulated clients read replies with hiredis."""
    asked = [program("python"), "-c", "import sysconfig; print(sysconfig.get_path('platlib'))"]
    package = subprocess.check_output(asked, text=True).strip() if is_compiled else str(ROOT)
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


@pytest.mark.parametrize(("profile", "is_compiled"), SEEDS)
def test_fixed_seeds_keep_the_rules(profile, is_compiled, count) -> None:
    seeds, _ = SEEDS[profile, is_compiled]
    run_seeds(profile, FIRST_FIXED, seeds, is_compiled)
    count("seeds", seeds)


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


@pytest.mark.parametrize("bug", nightly_except(FINDINGS, "unlogged-pops", "stale-index"))
def test_a_planted_bug_is_found(bug: str) -> None:
    plan, finding = FINDINGS[bug]
    profile, *features = plan.split()
    done = simulate("1-1000", profile, "--plant", bug, "--minutes", "30", "--having", *features, is_compiled=False)
    assert done.returncode == 1
    assert re.search(rf"Seed \d+ fails.*({finding})", done.stdout), done.stdout
    further = shlex.quote(" ".join([f"--plant={bug}", *[each for each in features if each.startswith("--")]]))
    assert re.search(rf"To repeat it: make simulate SEEDS=\d+ PROFILE={profile} ARGS={further}\n", done.stdout)


def test_a_member_is_replaced_during_a_blackout() -> None:
    run_seeds("takeovers", 739_980_410, 1)


def test_a_newcomer_to_the_old_group_joins_the_new_one_after_syncgroup_leave() -> None:
    run_seeds("takeovers", 739_981_156, 1)


@pytest.mark.nightly
@pytest.mark.parametrize(("profile", "is_compiled"), SEEDS)
def test_fresh_seeds_keep_the_rules(profile, is_compiled, count) -> None:
    _, seeds = SEEDS[profile, is_compiled]
    first = int(os.environ.get("MINIREDIS_FIRST_SEED") or date.today().toordinal() * 1000)
    run_seeds(profile, first if is_compiled else first + 500, seeds, is_compiled)
    count("seeds", seeds)
