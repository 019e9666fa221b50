"""A server outside of the installation, on a copy of somebody's files.

It has the data and the settings that the run has produced, but no other client writes to it.  So each of its replies
can be predicted exactly, and its files can be damaged without an excuse for any other machine.
"""

import shutil
from pathlib import Path

from simulation.books import check_values, wrong_total
from simulation.connection import OPERATOR, Connection
from simulation.contents import places_of, states_of
from simulation.disk import ROOMY_BYTES
from simulation.process import End
from simulation.story import shown
from simulation.visitor import ANY
from simulation.wire import Error, words_of
from simulation.world import Cause

#: A key that is written between the steps, so that a start from the files of an earlier step shows.
MARKER = b"{a}marker"
BUSY = "aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress", "aof_checkpoint_in_progress"
OK, ERR = b"OK", Error(b"ERR")
REWRITING = b"ERR Background append only file rewriting already in progress"


def spare_machine(site):
    spare = site.new_machine()
    spare.settings = {"cluster-enabled": "no", "min-sync-replicas": "0", "maxmemory": "0", "maxdisk": "0"}
    spare.settings |= {"aof-checkpoints": "yes"} if "maxdisk" in site.plan.features else {}
    spare.settings |= {"min-replicas-to-write": "0", "stream-keyspace-events": ""}
    spare.is_spare = True
    spare.disk.usual_capacity = spare.disk.capacity = ROOMY_BYTES
    return spare


class Spare:
    """`purpose` is for the text of a failure."""

    def __init__(self, machine, purpose: str) -> None:
        self.machine, self.site, self.world, self.purpose = machine, machine.site, machine.world, purpose
        self.chance, self.disk = machine.disk.chance, machine.disk
        #: The data that `compare` demands.
        self.states: dict = {}
        self._started_at = 0
        self.site.strike(Cause.STORAGE, machine)

    @classmethod
    def copy_of(cls, original, purpose: str) -> "Spare":
        machine = spare_machine(original.site)
        shutil.copytree(original.disk.folder, machine.disk.folder, dirs_exist_ok=True)
        return cls(machine, purpose)

    def __str__(self) -> str:
        return str(self.machine)

    def require(self, holds: object, text: str) -> None:
        self.world.require(holds, f"{self.purpose} fails on {self}: {text}")

    def bound(self, what: str, found: float, least: float, most: float) -> None:
        self.require(least <= found <= most, f"{what}: {found:g}, not from {least:g} to {most:g}")

    # -- its process

    async def try_start(self, **settings) -> bool:
        """False if the server has refused to start.  The settings stay for later starts."""
        machine, self._started_at = self.machine, len(self.world.story)
        machine.settings |= {name.replace("_", "-"): str(value) for name, value in settings.items()}
        self.site.strike(Cause.DISK, machine)
        self.disk.sync_all()
        machine.start()
        await self.until(lambda: machine.is_ready or not machine.is_up, "it neither starts nor exits")
        return machine.is_ready

    async def start(self, **settings) -> None:
        self.require(await self.try_start(**settings), f"it does not start: {self.log()[-300:]}")

    async def stop(self) -> None:
        await self.settle()
        await self.machine.call("SHUTDOWN")
        await self.until(lambda: not self.machine.is_up, "it does not stop")
        self.require(self.machine.process.ending is End.STOP, "it stops with an error")

    def kill(self) -> None:
        self.machine.process.end(End.KILL)

    async def restart(self, **settings) -> None:
        await self.stop()
        await self.start(**settings)
        self.compare()

    def discard(self) -> None:
        if self.machine.is_up:
            self.kill()
        self.disk.replace_with(None)

    async def until(self, holds, complaint: str, seconds: float = 20) -> None:
        self.require(not await self.world.until(lambda: "" if holds() else complaint, seconds), complaint)

    async def settle(self) -> None:
        await self.until(lambda: "1" not in map(self.machine.info("persistence").get, BUSY), "it stays busy")

    def log(self) -> str:
        """The lines since its last start."""
        return "\n".join(text for _, who, text in self.world.story[self._started_at :] if who == f"{self} log")

    def figure(self, name: str, section: str = "persistence") -> str:
        return self.machine.info(section)[name]

    def has_problem(self, name: str) -> bool:
        return name.encode() in self.machine.peek("INFO problems")

    def count_turns(self, holds) -> list:
        """The list gets an item for each later turn after which this holds."""
        turns: list = []
        self.machine.on_turn.append(lambda: holds() and turns.append(self.world.now))
        return turns

    # -- commands

    async def connect(self, *greeting: str) -> Connection:
        connection = Connection(self.site, self.machine, "tester")
        connection.on_push = connection.pushes.append
        connection.id = (await connection.ask([OPERATOR, *greeting, "CLIENT ID"]))[-1]
        return connection

    async def expect(self, *steps: tuple, on: Connection | None = None) -> list:
        """Send commands, each with its reply, ANY, or the beginning of its error."""
        commands = [command for command, _ in steps]
        replies = await (on.ask(commands, (b"",)) if on else self.machine.call_all(commands, (b"",)))
        for (command, wanted), reply in zip(steps, replies, strict=True):
            if isinstance(reply, Error):
                is_right = isinstance(wanted, Error) and reply.startswith(wanted)
            else:
                is_right = wanted is ANY or reply == wanted
            self.require(is_right, f"{shown(words_of(command))} gives {shown(reply)}, not {shown(wanted)}")
        return replies

    async def order(self, *commands) -> list:
        return await self.expect(*[(command, ANY) for command in commands])

    async def rewrite(self) -> None:
        await self.settle()
        while await self.machine.call_all(["BGREWRITEAOF"], (REWRITING,)) == [REWRITING]:  # a limit has begun one
            await self.settle()
        await self.settle()

    async def checkpoint(self) -> int:
        """Returns the bytes that it has written.  Unlike BGREWRITEAOF, it merges nothing without need."""
        await self.settle()
        before, rewriter = self.disk.written, self.machine.service.persistence.persistence.rewriter
        rewriter.schedule()
        await self.until(lambda: not rewriter.is_scheduled and not rewriter.is_running(), "a checkpoint does not end")
        return self.disk.written - before

    async def save(self) -> None:
        await self.settle()
        await self.order("SAVE")

    # -- its data

    def stored(self) -> dict:
        with self.machine.process.inspected():
            return states_of(self.machine.engine, places_of(self.machine.engine))

    def remember(self) -> None:
        self.states = self.stored()

    async def mark(self) -> None:
        await self.order("REPLICAOF NO ONE", ["APPEND", MARKER, "x"])
        self.states[0, MARKER] = self.stored()[0, MARKER]

    def compare(self) -> None:
        self.site.ledger.require_equal(self.stored(), self.states, f"{self.purpose} changes the data of {self}")
        with self.machine.process.inspected():
            wrong = wrong_total(self.machine)
            check_values(self.machine)
        self.require(not wrong, wrong)

    # -- its files

    def path(self, directive: str) -> Path:
        return Path(self.disk.folder, self.machine.engine.config.string(directive))

    def manifest(self) -> Path:
        return self.path("appenddirname") / f"{self.path('appendfilename').name}.manifest"

    def listed_files(self) -> list[Path]:
        lines = [line.split() for line in self.manifest().read_text().splitlines() if line.startswith("file ")]
        return [self.manifest().with_name(words[1]) for words in lines]

    def store(self):
        return self.machine.service.persistence.persistence.checkpoints.store

    def flip(self, path: Path, offset: int) -> None:
        self.disk.failures += 1
        with path.open("r+b") as file:
            file.seek(offset)
            byte = file.read(1)[0]
            file.seek(offset)
            file.write(bytes([byte ^ 1]))
