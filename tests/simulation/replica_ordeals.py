"""Ordeals of replication (ordeals.py).  Most need servers of their own, and are in the package `annex`."""

from pathlib import Path

from simulation.annex import links, members, models, syncs, takeovers, waits
from simulation.annex.stand_ins import Tap
from simulation.backups import loaded_by, spare_machine

IN_ANNEX = syncs, links, waits, members, takeovers, models
IN_CLUSTER = {"REPLICAOF NO ONE; SLAVEOF host 1": "ERR REPLICAOF not allowed", "FAILOVER": "ERR FAILOVER not allowed"}


async def mistype_commands(site, chance) -> None:
    """A wrong command about replication is refused with its reason."""
    if await site.calms_down():
        machine = chance.choice(site.machines)
        if site.is_cluster:
            await waits.refuses_mistakes(machine, IN_CLUSTER)
        elif not site.sentinels:
            await waits.refuses_mistakes(machine, waits.MISTAKES | ({} if machine.is_primary else waits.OF_REPLICA))


async def download_snapshot(site, chance) -> None:
    """A tool that asks a busy primary for a snapshot alone gets all writes until then, and nothing after it."""
    if not await site.calms_down():
        return
    primary, number = site.primary_of(chance.choice(site.areas)), site.ledger.number
    tap = await Tap.open(primary, "rdb-only", 1, *["capa", "eof"] * chance.randrange(2))
    tap.send("SYNC")
    snapshot, spare = await tap.take_snapshot(20), spare_machine(site)
    await site.keep_busy(0.1)
    site.world.require(not tap.data, f"{primary} sends more than a snapshot")
    tap.close()
    Path(spare.disk.folder, primary.engine.config.string("dbfilename")).write_bytes(snapshot)
    wanted, stored = primary.witness.promises.since(number), await loaded_by(spare)
    for area, moments in wanted.items():
        site.ledger.require_moment(stored[area], moments, f"The snapshot of {primary} is not whole")


def ordeals_of(site) -> list:
    """Those of the annex meet nothing of the installation, so only an aim that names them has them."""
    named = [
        getattr(module, name) for name in site.plan.aim.acts.split() for module in IN_ANNEX if name in vars(module)
    ]
    return [mistype_commands, *named] + [download_snapshot] * (not site.sentinels and not site.is_cluster)
