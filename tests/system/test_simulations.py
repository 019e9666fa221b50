"""More seeds for each thing that is distributed, with the package as it is installed.

CI has fixed seeds, so that it fails only by a change of the code.  Each night has its own seeds; MINIREDIS_FIRST_SEED
repeats those of another night.  A seed that has failed becomes a test beside its simulation.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from datetime import date

import pytest

from system.conftest import ROOT, program

#: The function that runs one seed, the number of fixed seeds, and that of a night.
SIMULATIONS = {
    "cluster": ("cluster.simulation", "run_seed", 50, 1000),
    "replication": ("replication.simulation", "simulate", 50, 1000),
    "sentinel": ("sentinel.simulation", "run", 50, 1000),
    "min-sync-replicas": ("replication.synchronous.simulation", "run_seed", 40, 500),
    "slots": ("cluster.ownership.simulation", "run_seed", 15, 540),
}
FIRST_FIXED = 1000  # the interpreted tests have those from 0 on
CODE = """
import gc, importlib, sys
import miniredis
assert miniredis.__file__.startswith(sys.argv[5]), "this is the checkout, not the installed package"
run = getattr(importlib.import_module(sys.argv[1]), sys.argv[2])
gc.freeze()
gc.disable()  # one collection after each seed takes less time than many within it
for seed in range(int(sys.argv[3]), int(sys.argv[4])):
    print("seed", seed, flush=True)
    run(seed)
    gc.collect()
"""

pytestmark = pytest.mark.timeout(3000)  # all other tests go first


def run_seeds(module: str, function: str, first: int, seeds: int) -> None:
    """This Python runs them with the installed package, as simulated clients read replies with hiredis."""
    asked = [program("python"), "-c", "import sysconfig; print(sysconfig.get_path('platlib'))"]
    installed = subprocess.run(asked, capture_output=True, text=True, check=True).stdout.strip()
    done = subprocess.run(
        [sys.executable, "-P", "-c", CODE, module, function, str(first), str(first + seeds), installed],
        env=os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT / "tests"), installed])},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout[-100:] + done.stderr[-10000:]
    assert done.stdout.endswith(f"seed {first + seeds - 1}\n")


@pytest.mark.parametrize("what", SIMULATIONS)
def test_fixed_seeds_keep_the_rules(what: str, count: Callable[[str, int], None]) -> None:
    module, function, seeds, _ = SIMULATIONS[what]
    run_seeds(module, function, FIRST_FIXED, seeds)
    count("seeds", seeds)


def test_a_member_is_replaced_during_a_blackout() -> None:
    module, function, _, _ = SIMULATIONS["min-sync-replicas"]
    run_seeds(module, function, 739_980_410, 1)


def test_a_newcomer_to_the_old_group_joins_the_new_one_after_syncgroup_leave() -> None:
    module, function, _, _ = SIMULATIONS["min-sync-replicas"]
    run_seeds(module, function, 739_981_156, 1)


@pytest.mark.nightly
@pytest.mark.parametrize("what", SIMULATIONS)
def test_fresh_seeds_keep_the_rules(what: str, count: Callable[[str, int], None]) -> None:
    module, function, _, seeds = SIMULATIONS[what]
    first = int(os.environ.get("MINIREDIS_FIRST_SEED") or date.today().toordinal() * 1000)
    run_seeds(module, function, first, seeds)
    count("seeds", seeds)
