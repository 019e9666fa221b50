"""A thousand seeds for each thing that is distributed, with the package as it is installed."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable

import pytest

from system.conftest import ROOT, program

SEEDS = 1000
PROCESSES = 2
FIRST = 1000  # the short tier has those from 0 on
#: The function that runs one seed.
SIMULATIONS = {
    "cluster": ("cluster.simulation", "run_seed"),
    "replication": ("replication.simulation", "simulate"),
    "sentinel": ("sentinel.simulation", "run"),
}
CODE = """
import gc, importlib, sys
import miniredis
assert miniredis.__file__.startswith(sys.prefix), "this is the checkout, not the installed package"
run = getattr(importlib.import_module(sys.argv[1]), sys.argv[2])
gc.freeze()
gc.disable()  # one collection after each seed takes less time than many within it
for seed in range(int(sys.argv[3]), int(sys.argv[4])):
    run(seed)
    gc.collect()
print(int(sys.argv[4]) - int(sys.argv[3]), "seeds hold")
"""


@pytest.mark.timeout(3000)  # `make system` lets all other tests go first
@pytest.mark.parametrize("what", SIMULATIONS)
def test_no_seed_breaks_the_rules(what: str, count: Callable[[str, int], None]) -> None:
    module, function = SIMULATIONS[what]
    share = SEEDS // PROCESSES
    running = [
        subprocess.Popen(
            [program("python"), "-P", "-c", CODE, module, function, str(begin), str(begin + share)],
            env=os.environ | {"PYTHONPATH": str(ROOT / "tests")},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        for begin in range(FIRST, FIRST + SEEDS, share)
    ]
    for process in running:
        output, _ = process.communicate()
        assert process.returncode == 0, output[-5000:]
        assert output.endswith(f"{share} seeds hold\n")
    count("seeds", SEEDS)


SYNCHRONOUS_CPU_S = 60
SYNCHRONOUS_CODE = """
import gc, sys, time
from replication.synchronous.simulation import run_seed
gc.freeze()
gc.disable()
seed = first = int(sys.argv[1])
while time.process_time() < int(sys.argv[2]):
    run_seed(seed)
    gc.collect()
    seed += 1
print(seed - first)
"""


@pytest.mark.timeout(3000)
def test_no_seed_loses_a_write_of_min_sync_replicas(count: Callable[[str, int], None]) -> None:
    """As many seeds as fit in the time.  This Python runs them, as the simulated clients read replies with hiredis."""
    asked = [program("python"), "-c", "import sysconfig; print(sysconfig.get_path('platlib'))"]
    installed = subprocess.run(asked, capture_output=True, text=True, check=True).stdout.strip()
    done = subprocess.run(
        [sys.executable, "-P", "-c", SYNCHRONOUS_CODE, str(FIRST), str(SYNCHRONOUS_CPU_S)],
        env=os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT / "tests"), installed])},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stderr[-10000:]
    assert int(done.stdout) > 0
    count("seeds", int(done.stdout))
