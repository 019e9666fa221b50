"""Whatever threads, forks, Ctrl-C and kills do: no acknowledged key is missing, nobody hangs, and no server is left.

`interleavings/__init__.py` describes the parts.  MINIREDIS_FIRST_SEED repeats the seeds of a night.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack, nullcontext, suppress
from datetime import date
from pathlib import Path

import pytest

import miniredis
from budget import nightly_except
from embedded.interleavings.plan import Plan
from embedded.processes import ENVIRONMENT, LIBRARY, eventually

pytestmark = pytest.mark.slow

PATH = os.pathsep.join([LIBRARY, str(Path(__file__).parents[1])])
FIRST_SEED = int(os.environ.get("MINIREDIS_FIRST_SEED") or date.today().toordinal() * 1000)
#: Overrides of all names with `linger`; eight threads that meet; forks and kills beside `:memory:`.
SEEDS = (18, 252, 56)
#: A seed whose plan has a log, all names of files, and no linger.
SWEEP_SEED = 15


def play(plan: Plan, actors: list[list[object]], patience_s: int) -> None:
    """Run the actors until they and all their children have ended."""
    with ExitStack() as stack:
        programs = []
        for words in actors:
            command = [sys.executable, "-P", "-m", "embedded.interleavings.actor", plan.root, plan.seed, *words]
            environment = {**ENVIRONMENT, "PYTHONPATH": PATH, "TMPDIR": str(plan.root)}
            program = subprocess.Popen(
                list(map(str, command)), stderr=subprocess.PIPE, env=environment, process_group=0
            )
            stack.enter_context(program)
            stack.callback(signal_group, program.pid, signal.SIGKILL)
            programs.append(program)
        for program in programs:
            try:
                told = program.communicate(timeout=patience_s)[1].decode()
            except subprocess.TimeoutExpired:
                signal_group(program.pid, signal.SIGUSR1)
                with suppress(subprocess.TimeoutExpired):
                    program.communicate(timeout=1)
                signal_group(program.pid, signal.SIGKILL)
                pytest.fail(
                    f"an actor hangs: {plan}\n{plan.notes('faults')[-20:]}\n{program.communicate()[1].decode()}"
                )
            assert "Traceback" not in told and program.returncode in (0, -signal.SIGKILL), told
    assert not plan.notes("failures"), "\n".join([str(plan), *plan.notes("faults")[-20:], *plan.notes("failures")])


def signal_group(group: int, number: int) -> None:
    with suppress(ProcessLookupError):
        os.killpg(group, number)


def check_at_rest(plan: Plan) -> None:
    eventually(lambda: not plan.servers(with_temporary=True))
    with miniredis.open(plan.folder, **plan.keywords()) as db, db.client() as client:
        plan.check(client)
    assert len(list(plan.folder.glob("*/*.manifest"))) == plan.has_log
    assert "Traceback" not in (plan.folder / "miniredis.log").read_text()


@pytest.mark.timeout(400)
@pytest.mark.parametrize("seed", nightly_except([*SEEDS, *range(FIRST_SEED, FIRST_SEED + 40)], *SEEDS))
def test_threads_and_processes_of_a_seed(tmp_path: Path, seed: int, count: Callable[[str, int], None]) -> None:
    plan = Plan(tmp_path, seed)
    with miniredis.open(plan.folder, **plan.keywords()) if plan.stays_open else nullcontext():
        play(plan, [[number] for number in range(1, plan.processes + 1)], patience_s=240)
    check_at_rest(plan)
    count("seeds", 1)


@pytest.mark.timeout(400)
@pytest.mark.parametrize("fault", nightly_except(["interrupt", "fork", "fork in C"], "interrupt"))
def test_a_fault_at_each_step_of_opening_a_running_database(tmp_path: Path, fault: str) -> None:
    plan = Plan(tmp_path, SWEEP_SEED)
    with miniredis.open(plan.folder) as db:
        assert db.tcp_url
        play(plan, [["sweep", fault, "keyword"]], patience_s=240)
    assert len(plan.notes("faults")) > 100
    check_at_rest(plan)


@pytest.mark.nightly
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("fault", ["interrupt", "kill server", "kill next server", "fork in C"])
def test_a_fault_at_each_step_of_an_override(tmp_path: Path, fault: str) -> None:
    plan = Plan(tmp_path, SWEEP_SEED)
    assert plan.has_log and len(plan.names) == 3 and plan.linger is None
    play(plan, [["sweep", fault, "override"]], patience_s=3000)
    assert len(plan.notes("faults")) > 20
    check_at_rest(plan)
