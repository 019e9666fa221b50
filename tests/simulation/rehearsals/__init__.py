"""A *rehearsal* takes a spare server (spare.py) through a rare event, and demands what the manual promises for it.

Each is a coroutine of a `Spare` that has not started yet.  They end a run, on a copy of the files of a machine.
"""

from simulation.rehearsals import (
    clients,
    cold_values,
    costs,
    documents,
    indexes,
    leftovers,
    limits,
    pages,
    queues,
    saves,
    segments,
    starts,
)
from simulation.spare import Spare

#: For each name that an aim can give, its rehearsals.
GROUPS = {
    each.__name__.rpartition(".")[2]: each.REHEARSALS
    for each in (clients, costs, indexes, leftovers, limits, pages, saves, starts)
}
#: Any seed may end with one of these.  The others rely on the constants of their aims.
ANYWHERE = [each for group in GROUPS.values() for each in group]
GROUPS |= {each.__name__.rpartition(".")[2]: each.REHEARSALS for each in (cold_values, documents, queues, segments)}
BY_NAME = {each.__name__: each for group in GROUPS.values() for each in group}
#: No limit of a client, and no snapshot of its own accord, may disturb a rehearsal.
CALM = {"timeout": "0", "maxmemory-clients": "0", "save": "", "search-timeout": "0", "key-load-delay": "0"}


def chosen_for(aim, names, chance) -> list:
    """Those with these names; or else those of the aim; or else any one."""
    if names:
        return [BY_NAME[name] for name in names if name in BY_NAME]
    aimed = [each for name in aim.rehearsals.split() for each in GROUPS[name]]
    return aimed or [chance.choice(ANYWHERE)]


async def rehearse(site, rehearsal) -> None:
    for machine in site.machines + site.sentinels:  # their idle turns would cost more than many a rehearsal
        machine.process.busy_until = float("inf")
    spare = Spare.copy_of(site.chance.choice(site.primaries()), f"The rehearsal {rehearsal.__name__}")
    spare.machine.settings |= CALM
    site.world.tell("operator", f"rehearses {rehearsal.__name__} on {spare}")
    site.world.counts[f"rehearsed {rehearsal.__name__}"] += 1
    await rehearsal(spare)
    spare.discard()
