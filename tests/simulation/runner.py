"""Runs seeds of the simulation; docs/development.rst describes it.  The last line has a digest of all runs."""

import argparse
import fcntl
import gc
import math
import os
import pickle
import re
import resource
import shlex
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections import Counter, deque
from contextlib import contextmanager
from hashlib import sha1
from inspect import iscoroutinefunction

from miniredis.app.platform import is_compiled
from miniredis.operating_system import is_at
from simulation import planted, profiles, story
from simulation.calls import KINDS
from simulation.disk import posix
from simulation.marks import Marks
from simulation.plan import FEATURES, Plan
from simulation.source import PLANT
from simulation.whole import ACTIONS
from simulation.workloads import WORKLOADS, may_reach
from simulation.world import World

#: A seed that needs more CPU time is in an endless loop.
MAX_CPU_S, MAX_PLANTED_CPU_S = 400, 60


def seeds_in(text: str) -> list[int]:
    if not re.fullmatch(r"\d+([-,]\d+)*", text):
        raise argparse.ArgumentTypeError("write them as 1-200 or 7,31")
    ranges = [part.split("-") for part in text.split(",")]
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def actions_in(text: str) -> list[str]:
    names = {name for module in ACTIONS for name, each in vars(module).items() if iscoroutinefunction(each)}
    if unknown := {*text.split(",")} - names:
        known = ",".join(sorted(name for name in names if name[0] != "_"))
        raise argparse.ArgumentTypeError(f"no operation or fault has the name {min(unknown)!r}; there are {known}")
    return text.split(",")


def workloads_in(text: str) -> list[str]:
    if unknown := {*text.split(",")} - {*WORKLOADS}:
        raise argparse.ArgumentTypeError(f"no workload has the name {min(unknown)!r}")
    return text.split(",")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m simulation", description=__doc__, allow_abbrev=False)
    parser.add_argument("seeds", type=seeds_in, help="such as 1-200 or 7,31")
    parser.add_argument("--profile", choices=profiles.NAMES, default="whole")
    parser.add_argument(
        "--having",
        nargs="*",
        choices=[*FEATURES, "bulk", *KINDS],
        metavar="NAME",
        help="only seeds with these features or kinds of data: %(choices)s",
    )
    parser.add_argument(
        "--actions",
        type=actions_in,
        default=[],
        help="of operations, and of faults, only these where any fits: reshard,cut_power",
    )
    parser.add_argument(
        "--workloads", type=workloads_in, default=[], help=f"only these workloads, of {','.join(WORKLOADS)}"
    )
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--minutes", type=float, help="begin no seed after this time")
    parser.add_argument("--cpu-s", type=float, default=math.inf, help="the same for the CPU time of the seeds")
    parser.add_argument("--keep-going", action="store_true", help="go on after a failure")
    parser.add_argument("--story", action="store_true", help="print the whole story of a failure")
    parser.add_argument("--digests", action="store_true", help="print the digest of each seed")
    parser.add_argument("--counts", action="store_true", help="print how often each command and rare path ran")
    parser.add_argument(
        "--all-marks",
        type=int,
        metavar="MORE",
        help="fail unless each mark is reached, with those of so many further seeds that are made for it",
    )
    planted.add_options(parser)
    parser.add_argument("--coverage", metavar="FILE", help="record the branches of each seed in FILE.SEED")
    return parser.parse_args()


class Run:
    """One seed in a forked process, so that nothing of an earlier seed can change it."""

    def __init__(self, simulate, seed: int, options: argparse.Namespace) -> None:
        self.seed = seed
        # The name is the same each time, since it has an effect on the order of sets of paths.
        parent = "/dev/shm" if os.access("/dev/shm", os.W_OK) else os.path.realpath(tempfile.gettempdir())
        self._folder = os.path.join(parent, f"miniredis-simulation-{options.profile}-{seed}")
        self._lock = lock_empty_folder(self._folder)
        self._result = os.path.join(self._folder, "result")
        self.pid = os.fork()
        if self.pid == 0:
            try:
                with open(self._result, "wb") as file, branches_recorded(options.coverage, seed):
                    pickle.dump(self._run(simulate, options), file)
            finally:
                posix._exit(0)

    def _run(self, simulate, options: argparse.Namespace) -> tuple:
        world = World(self.seed, self._folder)
        most_s = MAX_PLANTED_CPU_S if options.plant or options.change else MAX_CPU_S

        def give_up(number, frame) -> None:
            world.fail(f"The run takes over {most_s} s\n{''.join(traceback.format_stack(frame))}")
            raise KeyboardInterrupt

        signal.signal(signal.SIGPROF, give_up)
        signal.setitimer(signal.ITIMER_PROF, most_s, 1)
        try:
            simulate(world)
        except BaseException:
            world.fail(traceback.format_exc())
        world.process = None
        lines = story.lines_of(world, options.story) if world.failure else []
        return world.failure, lines, world.counts, world.digest.digest()

    def result(self, status: int) -> tuple:
        with open(self._result, "rb") as file:
            result = pickle.load(file) if status == 0 else (f"The process ends with status {status}", [], {}, b"")
        shutil.rmtree(self._folder)
        fcntl.flock(self._lock, fcntl.LOCK_UN)
        os.close(self._lock)
        return result


def lock_empty_folder(path: str) -> int:
    """Wait for another run of the same seed, or delete what a killed one has left."""
    while True:
        os.makedirs(path, 0o700, exist_ok=True)
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        if is_at(descriptor, path):
            if not os.listdir(path):
                return descriptor
            shutil.rmtree(path)
        os.close(descriptor)


@contextmanager
def branches_recorded(path: str | None, seed: int):
    if path is None:
        yield
        return
    from coverage import Coverage

    recorder = Coverage(os.path.abspath(f"{path}.{seed}"), branch=True, source_pkgs=["miniredis"], config_file=False)
    with recorder.collect():
        yield
    recorder.save()


def cpu_s() -> float:
    return os.times().children_user + os.times().children_system


def plan_of(seed: int, options: argparse.Namespace) -> Plan:
    return Plan(World(seed, ""), None if options.profile == "whole" else options.profile, options.workloads)


def results(simulate, options: argparse.Namespace, marks: Marks):
    """Each seed with its result, as they end."""
    waiting, running = deque(options.seeds), {}
    further = deque(range(max(waiting, default=0) + 1, max(waiting, default=0) + 1 + (options.all_marks or 0)))
    deadline = time.monotonic() + 60 * (options.minutes or float("inf"))
    while waiting or running:
        while waiting and len(running) < options.workers:
            run = Run(simulate, waiting.popleft(), options)
            running[run.pid] = run
        pid, status = os.wait()
        run = running.pop(pid)
        result = run.result(status)
        if time.monotonic() > deadline or cpu_s() > options.cpu_s or (result[0] and not options.keep_going):
            waiting.clear()
            further.clear()
        marks.add(result[2])
        while further and not waiting and not running:
            workload = plan_of(seed := further.popleft(), options).workload
            waiting += [seed] * any(may_reach(workload, mark) for mark in marks.missed())
        yield run.seed, result


def repeating_command(seed: int, options: argparse.Namespace) -> str:
    words = [f"make simulate SEEDS={seed}", *[f"PROFILE={options.profile}"] * (options.profile != "whole")]
    given = {"plant": options.plant, "actions": ",".join(options.actions), "workloads": ",".join(options.workloads)}
    further = [f"--{name}={value}" for name, value in given.items() if value]
    further = shlex.join(further + (["--change", *options.change] if options.change else []))
    return " ".join(words + ["COMPILED=1"] * is_compiled() + [f"ARGS={shlex.quote(further)}"] * bool(further))


def main() -> int:
    options = parse_options()
    if os.environ.get("PYTHONHASHSEED") != "0":  # it decides the order of keys in tables
        os.execve(sys.executable, sys.orig_argv, os.environ | {"PYTHONHASHSEED": "0"})
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    # All machines share this limit, and each disk keeps a further descriptor of each of its files.
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 20000), most_files))
    simulate = profiles.profile(options.profile, options.actions, options.workloads)
    if options.having:
        options.seeds = [seed for seed in options.seeds if plan_of(seed, options).has(options.having)]
    if not options.seeds:
        sys.exit("No seed is left to run: the range is empty, or none of its seeds has all that --having names")
    if options.plant:
        planted.plant(options.plant)
    gc.disable()
    totals, digests, failures, marks = Counter(), {}, 0, Marks()
    for seed, (failure, lines, counts, digest) in results(simulate, options, marks):
        totals.update(counts)
        digests[seed] = digest
        if options.digests:
            print(f"Seed {seed} has the digest {digest.hex()[:16]}", flush=True)
        if lines:
            print(*lines, sep="\n")
        if failure:
            failures += 1
            print(
                f"Seed {seed} fails. {failure.rstrip()}\nTo repeat it: {repeating_command(seed, options)}", flush=True
            )
    if options.counts:
        print(*[f"{count:9} {name}" for name, count in sorted(totals.items())], sep="\n")
    if options.profile not in profiles.PROTOCOLS and len(digests) > 1:
        print(*marks.lines(), sep="\n")
    form = "compiled" if is_compiled() else "interpreted"
    if options.change or options.plant in planted.CHANGES:
        print(f"The plant has run {marks.times[PLANT]} times")
    print(f"{cpu_s():.0f} s of CPU time, {totals['commands'] / max(cpu_s(), 0.01):.0f} commands a second, {form}")
    digest = sha1(b"".join(digests[seed] for seed in sorted(digests))).hexdigest()[:16]
    print(f"{len(digests)} seeds, {failures} failed, {totals['commands']} commands, digest {digest}")
    return int(failures > 0 or (options.all_marks is not None and bool(marks.missed())))
