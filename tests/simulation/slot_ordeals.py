"""Ordeals (ordeals.py) of moves and of the owners of slots.  The package slot_trials has them."""

from simulation.slot_trials import foreign, imports, keys, moves, old_states, owners, sweeps, verdicts

#: With these features, clients or limits would delete the keys of a trial, or end its move.
DISTURBING = {"flushes", "maxmemory", "maxdisk", "defects"}
TRIALS = {
    name: act
    for module in (moves, imports, foreign, keys, owners, old_states)
    for name, act in vars(module).items()
    if hasattr(act, "suits")
}
#: The seeds of the aim take turns with these.
PRELUDES = [
    [verdicts.judge_claims, verdicts.judge_successors, sweeps.race_export],
    [verdicts.judge_states, sweeps.sweep_migrate],
    [verdicts.judge_orphans, sweeps.sweep_export],
]
BY_NAME = TRIALS | {act.__name__: act for acts in PRELUDES for act in acts}


def __getattr__(name: str):
    """The runner looks for the names of acts here."""
    if name not in BY_NAME:
        raise AttributeError(name)
    return BY_NAME[name]


def ordeals_of(site) -> list:
    is_fit = site.is_cluster and not site.plan.features & DISTURBING
    return [act for act in TRIALS.values() if is_fit and act.suits(site)]


async def run_prelude(site, names) -> None:
    """The ordeals of a lone node come first, since an idle cluster beside them would cost more than they do."""
    acts = PRELUDES[site.plan.turn % len(PRELUDES)] if site.plan.aim_name == "slot-trials" and not names else []
    for act in acts or [act for each in PRELUDES for act in each if act.__name__ in names]:
        site.world.tell("operator", act.__name__.replace("_", " "))
        await act(site, site.world.chance(act.__name__))
