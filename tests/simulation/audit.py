"""The checks at the end of a round, while no client sends: replicas, logs and indexes equal the data."""

import os
import shutil
from pathlib import Path

from miniredis.keyspace.segments import store
from miniredis.modules.search.ft.catalog import Catalog
from simulation.backups import loaded_by, spare_machine
from simulation.choices import value_of
from simulation.contents import DEFINITIONS, NEVER, places_of, states_of
from simulation.mirror import stored_in
from simulation.wire import Error, words_of

#: The figures of INFO that show unfinished work.
JOBS = """rdb_bgsave_in_progress aof_rewrite_in_progress aof_rewrite_scheduled loading blocked_clients
aof_buffer_length""".split()
QUERIES = {
    "doc": ["FT.SEARCH docs * NOCONTENT LIMIT 0 999", "FT.SEARCH docs hello|(@g:{red}) NOCONTENT LIMIT 0 999"],
    "json": ["FT.SEARCH trees world NOCONTENT LIMIT 0 999"],
    "ts": ["TS.QUERYINDEX area=red"],
}
#: A disk gets at most so many bytes for each byte of a change, and these for each second.
AMPLIFICATION, BYTES_A_SECOND = 12, 2000
#: Each checkpoint also writes the manifests, which outweigh its data if a seed has made checkpoints this small.
TINY_CHECKPOINT_BYTES, TINY_AMPLIFICATION = 4096, 36
#: More open files than this, beside those of segments, are a leak.
MAX_OPEN_FILES = 8


async def audit(site) -> dict:
    """Returns the states that all disks must have now."""
    await site.demand(lambda: _unfinished_work(site), 30)
    data = _compare_data(site)
    site.ledger.close_round(data)
    for machine in site.machines:
        machine.is_behind = False
        machine.arrived_tags.clear()
        _check_costs(site, machine)
    is_stored = site.settings["appendonly"] == "yes" or _saves_each_second(site)
    if is_stored:
        await _compare_log(site, site.chance.choice(site.machines))
    for query in [query for kind in sorted({*site.plan.kinds} & {*QUERIES}) for query in QUERIES[kind]]:
        for machine in site.machines:
            reply = await machine.call(*query.split())  # outside of a cluster, the witness checks it
            if site.is_cluster and machine.is_primary and query.startswith("FT"):
                _compare_with_shards(site, machine, query, reply, data)
    return data if is_stored else {}


def _saves_each_second(site) -> bool:
    return site.settings["save"] == "1 1" and site.settings["appendonly"] == "no"


def _unfinished_work(site) -> str:
    for machine in site.machines:
        figures, primary = machine.info("clients", "persistence"), site.followed_by(machine) or machine
        if jobs := [name for name in JOBS if figures.get(name, "0") != "0"]:
            return f"{machine} has {jobs[0]}"
        if machine.offset() != primary.offset():
            return f"{machine} is behind {primary}"
        if _saves_each_second(site) and figures["rdb_changes_since_last_save"] != "0":
            return f"{machine} does not save"
        if any(
            0 <= db.table.earliest() < machine.engine.keyspace.now_ms - 1000 for db in machine.engine.keyspace.databases
        ):
            return f"{machine} keeps expired keys"
        if excess := machine.witness.room.excess():
            return excess
    return next(filter(None, (client.audit() for client in site.clients)), "")


def _compare_data(site) -> dict:
    """Returns the states of all keys that the installation serves."""
    served, stored = {}, {}
    for machine in site.machines:
        with machine.process.inspected():
            stored[machine] = states_of(machine.engine, places_of(machine.engine))
    for machine in site.machines:
        if primary := site.followed_by(machine):
            site.ledger.require_equal(stored[machine], stored[primary], f"The replica {machine} differs from {primary}")
        for area in machine.witness.promises.trails:
            states = {place: state for place, state in stored[machine].items() if site.area_of(place) == area}
            plain = machine.witness.mirror.states[area]
            site.ledger.require_equal(states, plain, f"{machine} differs from the plain engine")
            served |= plain
    return served


async def _compare_log(site, machine) -> None:
    spare = spare_machine(site)
    shutil.copytree(machine.disk.folder, spare.disk.folder, dirs_exist_ok=True)
    with machine.process.inspected():
        stored = {area: stored_in(machine, area) for area in site.areas}
    for area, states in (await loaded_by(spare)).items():
        if _saves_each_second(site):  # as in Redis, an eviction is no change for a save point
            evicted = {place for moment in machine.witness.promises.trails.get(area, ()) for place in moment.evicted}
            for place in evicted - stored[area].keys():
                states.pop(place, None)
        site.ledger.require_equal(states, stored[area], f"The log of {machine} differs from its data")
    site.world.counts["checked logs"] += 1


def _compare_with_shards(site, machine, query: str, reply, data: dict) -> None:
    catalog = machine.engine.parts.find(Catalog)
    if "flushes" in site.plan.features or catalog is None or catalog.find(query.split()[1].encode()) is None:
        return  # a node without files may have lost the index
    if isinstance(reply, Error):
        site.world.fail(f"A healthy cluster answers {query} on {machine} with {reply}")
        return
    if site.plan.features & {"maxmemory", "maxdisk"}:
        return
    expected = set()
    for primary in site.primaries():
        with primary.process.inspected():
            plain = primary.witness.plain
            plain.copy_from(machine.engine, DEFINITIONS)
            keys = value_of(plain.execute(plain.session, words_of(query)), 2)[1:]
        expected |= {key for key in keys if site.area_of((0, key)) in primary.witness.promises.trails}
    wrong = [
        key for key in sorted(expected ^ set(reply[1:])) if all(fact[0] == NEVER for fact in data.get((0, key), ()))
    ]
    if wrong or reply[0] != len(set(reply[1:])):
        site.world.fail(f"The indexes differ from the data: {query} on {machine} has or lacks {wrong}", *wrong[:1])


def _check_costs(site, machine) -> None:
    world = site.world
    segments = {path.stat().st_ino for path in Path(machine.disk.folder).glob("*/*.seg.aof")}
    open_files = sum(os.fstat(each).st_ino not in segments for each in machine.process.open_files())
    world.require(open_files <= MAX_OPEN_FILES, f"{machine} keeps {open_files} files open")
    copies = site.full_copies + world.now * (site.settings["save"] == "1 1")
    is_tiny = "hot-memory" in site.plan.features and store.MIN_UNSAVED_BYTES <= TINY_CHECKPOINT_BYTES
    amplification = TINY_AMPLIFICATION if is_tiny else AMPLIFICATION
    allowed = amplification * site.changed_bytes + copies * site.peak_bytes + BYTES_A_SECOND * (world.now + 10)
    world.require(
        machine.disk.written <= allowed, f"{machine} has written {machine.disk.written}, over {allowed:.0f} bytes"
    )
