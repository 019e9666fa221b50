"""Moves slots in the protocols of Redis and Valkey.  Our nodes speak both sides of each, so they stand in for those.

The network changes what a node says of itself, and turns the question for its slot record into one that it refuses.
"""

import re

from miniredis.cluster.cluster import Cluster
from simulation import resharding

VERSION = rb"(?<=\n)miniredis_version:[^\r]+"
NO_RECORD = {rb"(?<=\n)slot-record(?=\r)": b"slot-recor"}
#: Patterns, each with the text that replaces it.  Zeros fill that text up to the same length.
DISGUISES = {"Valkey": {VERSION: b"valkey_version:9.0.", **NO_RECORD}, "Redis": {VERSION: b"other:", **NO_RECORD}}


async def move_as_other_server(site, chance) -> None:
    """Without slot records a fault may cost the slots their owner, as on those servers, so none strikes meanwhile."""
    if not await site.calms_down():
        return
    kind = chance.choice(["Valkey", "Redis"][: 1 + (site.plan.databases == 1)])  # a cluster of Redis has one database
    site.world.tell("operator", f"lets the nodes take each other for {kind}")

    def disguise(_, data: bytes) -> bytes:
        for pattern, text in DISGUISES[kind].items():
            data = re.sub(pattern, lambda found, text=text: text.ljust(len(found[0]), b"0"), data)
        return data

    views = [machine.engine.parts.get(Cluster).view for machine in site.machines]
    for view in views:  # the bus of Redis gives all nodes one secret
        view.internal_secret = views[0].internal_secret
    site.network.tap, moves = disguise, site.world.counts["moves"]
    await resharding.move_range(site, chance)
    site.network.tap = None
    if site.world.counts["moves"] > moves:
        site.world.reach(f"slots move in the protocol of {kind}")


def operations_of(site) -> list:
    """Those servers lack some types and commands of ours, so only a workload without them has such moves."""
    return [move_as_other_server] * ("common-data" in site.plan.features)
