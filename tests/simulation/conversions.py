"""What an operator may do with a copy of a server's files.  No step may change the data.

These run on the spare machine of an audit, where no client writes.  So the data must stay exactly the same, also where
a step is unsafe under load.
"""

import os
from pathlib import Path

from miniredis.datatypes.table import UnreadableValue
from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from simulation.contents import ABSENT, agree, places_of, state_at, states_of
from simulation.wire import Error
from simulation.world import Cause

#: A key that is written between the steps, so that a start from the files of an earlier step shows.
MARKER = b"{a}marker"


class Conversion:
    def __init__(self, spare) -> None:
        self.spare, self.site, self.world = spare, spare.site, spare.world
        self.chance, self._states = spare.disk.chance, self._stored()

    def _stored(self) -> dict:
        with self.spare.process.inspected():
            return states_of(self.spare.engine, places_of(self.spare.engine))

    async def run(self) -> None:
        steps = [self.reload, self.move_folder]
        if self.spare.engine.config.flag("appendonly"):
            steps += [self.reload_log, self.do_without_log, self.change_format, self.leave_segments]
        else:
            steps += [self.begin_log]
        step = self.chance.choice(steps + [self.damage] * 5 * bool(self._store().segments))
        self.world.tell("operator", f"{step.__name__.replace('_', ' ')} on {self.spare}")
        self.world.counts[f"did {step.__name__}"] += 1
        self.site.strike(Cause.STORAGE, self.spare)
        await step()

    def _store(self):
        return self.spare.service.persistence.persistence.checkpoints.store

    async def _order(self, *commands: str) -> None:
        for command in commands:
            await self.site.insist(self.spare, *command.split())

    async def _mark(self) -> None:
        await self._order("REPLICAOF NO ONE", f"APPEND {MARKER.decode()} x")
        self._states[0, MARKER] = self._stored()[0, MARKER]

    async def _settle(self) -> None:
        names = "aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress"
        await self.site.demand(
            lambda: f"{self.spare} is busy" * ("1" in map(self.spare.info("persistence").get, names))
        )

    async def _restart(self, **settings: str) -> None:
        spare = self.spare
        await self._settle()
        await spare.call("SHUTDOWN")
        await self.site.demand(lambda: f"{spare} does not stop" * spare.is_up)
        spare.settings |= {name.replace("_", "-"): value for name, value in settings.items()}
        spare.start()
        await self.site.demand(lambda: f"{spare} does not start" * (not spare.is_ready), 20)
        self._compare()

    def _compare(self) -> None:
        self.site.ledger.require_equal(self._stored(), self._states, f"A conversion changes the data of {self.spare}")

    async def reload(self) -> None:
        await self._settle()
        await self._order("DEBUG RELOAD")
        self._compare()

    async def reload_log(self) -> None:
        await self._mark()
        await self._order("DEBUG LOADAOF")
        self._compare()
        await self._mark()
        await self._restart()

    async def move_folder(self) -> None:
        """A snapshot goes to the new `dir`, and a start takes it from there."""
        os.mkdir(folder := os.path.join(self.spare.disk.folder, "other"))
        await self._settle()
        await self._mark()
        await self._order(f"CONFIG SET dir {folder}", "SAVE")
        await self._restart(preload_file=f"rdb:{folder}/{self.spare.engine.config.string('dbfilename')}")

    async def begin_log(self) -> None:
        """The snapshot becomes the base of a log."""
        await self._mark()
        await self._restart(appendonly="yes")
        await self._mark()
        await self._restart()

    async def do_without_log(self) -> None:
        """A snapshot that is newer than the log must win over it."""
        await self._order("CONFIG SET hot-memory 0", "CONFIG SET appendonly no")
        await self._mark()
        await self._settle()
        await self._order("SAVE")
        await self._restart()
        await self._mark()
        await self._restart()

    async def change_format(self) -> None:
        await self._order(f"CONFIG SET rdb-format {self.chance.choice(['redis-8', 'valkey-9'])}", "BGREWRITEAOF")
        await self._restart()

    async def leave_segments(self) -> None:
        await self._order("CONFIG SET hot-memory 0 aof-checkpoints no", "BGREWRITEAOF")
        await self._mark()
        await self._restart(hot_memory="0", aof_checkpoints="no")

    async def damage(self) -> None:
        """One byte of a record or a page on disk changes.  Its key gets an error, and never another value."""
        spare, store = self.spare, self._store()
        await self._settle()
        await self._mark()
        tables = [database.table for database in spare.engine.keyspace.databases]
        addresses = [*filter(None, [table.address(key) for table in tables for key in sorted(table.keys())])]
        addresses = self.chance.choice([list(store.cache.addresses.values())] * 2 + [addresses]) or addresses
        spare.disk.failures += 1
        for address in self.chance.sample(addresses, min(len(addresses), 4)):
            with Path(store.segments[slot_of(address)].file.path).open("r+b") as file:
                file.seek(
                    at := offset_at(address, LOCATION) + self.chance.randrange(max(size_at(address, LOCATION), 1))
                )
                byte = file.read(1)[0]
                file.seek(at)
                file.write(bytes([byte ^ 1]))
        for place in [place for place in self._states if self._is_damaged(place)]:
            self.world.reach("a damaged value is refused")
            await self._replace(place)

    def _is_damaged(self, place) -> bool:
        with self.spare.process.inspected():
            try:
                state = state_at(self.spare.engine, place)
            except UnreadableValue:
                return True
        is_same = agree(state, self._states.get(place, ABSENT), self.world.latest_ms)
        self.world.require(is_same, f"{self.spare} takes damaged bytes for the value of {place}")
        return False

    async def _replace(self, place) -> None:
        """A client gets the error, and can delete the key."""
        commands = [f"SELECT {place[0]}", ["DUMP", place[1]], ["DEL", place[1]], ["EXISTS", place[1]]]
        _, dump, deleted, left = await self.spare.call_all(commands, foreseen=(b"ERR",))
        is_refused = dump is None or (isinstance(dump, Error) and b"cannot be read" in dump)
        self.world.require(is_refused and left == 0, f"{self.spare} answers {dump!r:.80} and {deleted} for {place}")
