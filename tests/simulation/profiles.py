"""The profiles of the simulation.  Each is a function that runs the seed of a `World`."""

from functools import partial
from importlib import import_module

from simulation import whole
from simulation.plan import INSTALLATIONS

#: These run one protocol without the services around it.  That affords them up to 30 nodes, a fault at each step of a
#: move, and their invariants after every event.
PROTOCOLS = {
    "gossip": ("cluster.simulation", "run_seed"),
    "histories": ("replication.simulation", "simulate"),
    "votes": ("sentinel.simulation", "run"),
    "takeovers": ("replication.synchronous.simulation", "run_seed"),
    "handovers": ("cluster.ownership.simulation", "run_seed"),
}
NAMES = ["whole", *INSTALLATIONS, *PROTOCOLS]


def profile(name: str, actions=(), workloads=()):
    if name in PROTOCOLS:
        module, function = PROTOCOLS[name]
        return partial(_run_protocol, getattr(import_module(module), function))
    whole.import_all()
    return partial(whole.simulate, installation=None if name == "whole" else name, actions=actions, workloads=workloads)


def _run_protocol(run_seed, world) -> None:
    outcome = run_seed(world.seed)
    trace = getattr(outcome, "trace", outcome)
    world.digest.update(repr(trace).encode())
