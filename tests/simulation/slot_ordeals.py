"""Ordeals (ordeals.py) of moves and of the owners of slots.  The package slot_trials has them."""

from simulation.slot_trials import foreign, imports, keys, moves, old_states, owners

#: With these features, clients or limits would delete the keys of a trial, or end its move.
DISTURBING = {"flushes", "maxmemory", "maxdisk", "defects"}
TRIALS = {
    name: act
    for module in (moves, imports, foreign, keys, owners, old_states)
    for name, act in vars(module).items()
    if hasattr(act, "suits")
}


def __getattr__(name: str):
    """The runner looks for the names of acts here."""
    if name not in TRIALS:
        raise AttributeError(name)
    return TRIALS[name]


def ordeals_of(site) -> list:
    is_fit = site.is_cluster and not site.plan.features & DISTURBING
    return [act for act in TRIALS.values() if is_fit and act.suits(site)]
