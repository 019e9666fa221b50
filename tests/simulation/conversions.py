"""What an operator may do with a copy of a server's files.  No step may change the data.

These run on the spare machine of an audit, where no client writes.  So the data must stay exactly the same, also where
a step is unsafe under load.
"""

import os

from miniredis.datatypes.table import UnreadableValue
from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from simulation.contents import ABSENT, agree, state_at
from simulation.process import End
from simulation.totals import check_values, wrong_total
from simulation.wire import Error
from simulation.world import Cause

#: A key that is written between the steps, so that a start from the files of an earlier step shows.
MARKER = b"{a}marker"


class Conversion:
    def __init__(self, machine) -> None:
        self.machine, self.site, self.world, self.chance = machine, machine.site, machine.world, machine.disk.chance
        #: The data that `compare` demands.
        self.states = machine.states()
        self.site.strike(Cause.STORAGE, machine)

    def steps(self) -> list:
        """Each as often as it is to be chosen."""
        steps = [self.reload, self.move_folder]
        if self.machine.engine.config.flag("appendonly"):
            steps += [self.reload_log, self.do_without_log, self.change_format, self.leave_segments]
        else:
            steps += [self.begin_log]
        return steps + [self.damage] * 5 * bool(self.machine.store().segments)

    async def run(self) -> None:
        step = self.chance.choice(self.steps())
        self.world.tell("operator", f"{step.__name__.replace('_', ' ')} on {self.machine}")
        self.world.counts[f"did {step.__name__}"] += 1
        await step()

    async def _order(self, *commands: str) -> None:
        for command in commands:
            # A spare server has no checker that could prove that a checkpoint has just begun.
            is_running = b"ERR Background append only file rewriting already in progress"
            await self.site.insist(self.machine, *command.split(), foreseen=(is_running,))

    async def mark(self) -> None:
        await self._order("REPLICAOF NO ONE", f"APPEND {MARKER.decode()} x")
        self.states[0, MARKER] = self.machine.states()[0, MARKER]

    async def settle(self) -> None:
        await self.site.demand(lambda: f"{self.machine} stays busy" * self.machine.is_saving(), 20)

    async def stop(self) -> None:
        spare = self.machine
        await self.settle()
        await spare.call("SHUTDOWN")
        await self.site.demand(lambda: f"{spare} does not stop" * (spare.process.ending is not End.STOP), 20)

    async def start(self, **settings: str) -> None:
        spare = self.machine
        spare.settings |= {name.replace("_", "-"): value for name, value in settings.items()}
        spare.disk.sync_all()
        spare.start()
        await self.site.demand(lambda: f"{spare} does not start" * (not spare.is_ready), 20)

    async def restart(self, **settings: str) -> None:
        await self.stop()
        await self.start(**settings)
        self.compare()

    def compare(self) -> None:
        spare = self.machine
        self.site.ledger.require_equal(spare.states(), self.states, f"A conversion changes the data of {spare}")
        with spare.process.inspected():
            self.world.require(not (wrong := wrong_total(spare)), wrong)
            check_values(spare)

    async def reload(self) -> None:
        await self.settle()
        await self._order("DEBUG RELOAD")
        self.compare()

    async def reload_log(self) -> None:
        await self.mark()
        await self._order("DEBUG LOADAOF")
        self.compare()
        await self.mark()
        await self.restart()

    async def move_folder(self) -> None:
        """A snapshot goes to the new `dir`, and a start takes it from there."""
        os.mkdir(folder := os.path.join(self.machine.disk.folder, "other"))
        await self.settle()
        await self.mark()
        await self._order(f"CONFIG SET dir {folder}", "SAVE")
        await self.restart(preload_file=f"rdb:{folder}/{self.machine.engine.config.string('dbfilename')}")

    async def begin_log(self) -> None:
        """The snapshot becomes the base of a log."""
        await self.mark()
        await self.restart(appendonly="yes")
        await self.mark()
        await self.restart()

    async def do_without_log(self) -> None:
        """A snapshot that is newer than the log must win over it."""
        await self._order("CONFIG SET hot-memory 0", "CONFIG SET appendonly no")
        await self.mark()
        await self.settle()
        await self._order("SAVE")
        await self.restart()
        await self.mark()
        await self.restart()

    async def change_format(self) -> None:
        """The two formats store fields with an expiry differently, so a rewrite must encode cold values again."""
        await self._order("REPLICAOF NO ONE", "HSETEX own:hash EX 9999 FIELDS 1 f v", "BGREWRITEAOF")
        self.states = self.machine.states()
        await self.restart()
        for name in self.chance.sample(["redis-8", "valkey-9"], 2):
            await self._order(f"CONFIG SET rdb-format {name}", "BGREWRITEAOF")
            await self.restart()

    async def leave_segments(self) -> None:
        await self._order("CONFIG SET hot-memory 0 aof-checkpoints no", "BGREWRITEAOF")
        await self.mark()
        await self.restart(hot_memory="0", aof_checkpoints="no")

    async def damage(self) -> None:
        """One byte of a record or a page on disk changes.  Its key gets an error, and never another value."""
        spare, store = self.machine, self.machine.store()
        await self.settle()
        await self.mark()
        tables = [database.table for database in spare.engine.keyspace.databases]
        addresses = [*filter(None, [table.address(key) for table in tables for key in sorted(table.keys())])]
        addresses = self.chance.choice([list(store.cache.addresses.values())] * 2 + [addresses]) or addresses
        for address in self.chance.sample(addresses, min(len(addresses), 4)):
            offset = offset_at(address, LOCATION) + self.chance.randrange(max(size_at(address, LOCATION), 1))
            spare.disk.flip(store.segments[slot_of(address)].file.path, offset)
        for place in [place for place in self.states if self._is_damaged(place)]:
            self.world.reach("a damaged value is refused")
            await self._replace(place)

    def _is_damaged(self, place) -> bool:
        with self.machine.process.inspected():
            try:
                state = state_at(self.machine.engine, place)
            except UnreadableValue:
                return True
        is_same = agree(state, self.states.get(place, ABSENT), self.world.latest_ms)
        self.world.require(is_same, f"{self.machine} takes damaged bytes for the value of {place}")
        return False

    async def _replace(self, place) -> None:
        """A client gets the error, and can delete the key."""
        select = f"SELECT {place[0]}"
        _, dump = await self.machine.call_all([select, ["DUMP", place[1]]], foreseen=(b"ERR",))
        is_refused = dump is None or (isinstance(dump, Error) and b"cannot be read" in dump)
        is_refused = is_refused or not self._is_damaged(place)  # a merge may have copied the bytes before the damage
        _, deleted, left = await self.machine.call_all([select, ["DEL", place[1]], ["EXISTS", place[1]]])
        self.world.require(is_refused and left == 0, f"{self.machine} answers {dump!r:.80} and {deleted} for {place}")
