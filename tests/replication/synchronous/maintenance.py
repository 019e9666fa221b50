"""What an operator does to a group in the simulation: adds, removes, replaces and moves servers, and changes N.

Each job begins when the group is whole, and the faults of simulation.py strike while the group adapts.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from replication.synchronous.electors import Operator
from replication.synchronous.machines import Files, Restart, Server

if TYPE_CHECKING:
    from replication.synchronous.simulation import Simulation

MOST_SERVERS = 5


class Maintenance:
    def __init__(self, world: Simulation) -> None:
        self.world = world
        self.chance = Random(f"{world.seed} maintenance")
        self.is_planned = world.is_on and self.chance.random() < 0.6
        #: Whether a member has lost its state file or is gone, which can make an order necessary.
        self.has_lost_servers = False
        self.lost_for_good = 0
        self._last_port = 7010

    def try_something(self) -> bool:
        """Perhaps begin a job; return whether one was begun."""
        world = self.world
        if not self.is_planned or self.chance.random() < 0.15 or not world.is_whole():
            return False
        primary = next(each for each in world.servers.values() if each.is_leading())
        jobs = [self.add, self.remove, self.replace, self.replace, self.change_number, self.change_number]
        if isinstance(world.elector, Operator):
            jobs += [self.move, self.move]
        job = self.chance.choice([*jobs, *world.elector.own_jobs()])
        is_begun = job(primary)
        world.counts[job.__name__] += is_begun
        return is_begun

    def _new_port(self) -> int:
        self._last_port += 1
        return self._last_port

    def add(self, primary: Server) -> bool:
        world = self.world
        if len(world.servers) >= MOST_SERVERS:
            return False
        number = self._new_port()
        world.start(number, world.elector.files_to_join(number, primary))
        world.elector.introduce()
        return True

    def _discard(self, server: Server) -> None:
        world = self.world
        if world.stopped.pop(server.number, None) is None:  # a job that was put off may find it down
            world.note(server)
            server.crash()
        del world.servers[server.number]
        world.elector.forget(server.number)
        self.has_lost_servers = True

    def remove(self, primary: Server) -> bool:
        world = self.world
        if len(world.servers) <= world.needed + 1:
            return False
        self.lost_for_good += 1
        self._discard(self.chance.choice([each for each in world.servers.values() if each is not primary]))
        return True

    def replace(self, primary: Server) -> bool:
        """Any server dies, and the new one is sent to the primary, which may be the dead one."""
        world = self.world
        may_be_primary = isinstance(world.elector, Operator)
        self._discard(
            self.chance.choice([each for each in world.servers.values() if may_be_primary or each is not primary])
        )
        return self.add(primary)

    def move(self, primary: Server) -> bool:
        """A server restarts at another address; an empty one may get its old address and its configuration."""
        world = self.world
        server = self.chance.choice(list(world.servers.values()))
        world.note(server)
        files = server.end(Restart.STOP)
        del world.servers[server.number]
        world.start(self._new_port(), files)
        if 2 < len(world.servers) < MOST_SERVERS and self.chance.random() < 0.5:
            world.start(server.number, Files(primary=files.primary))
        return True

    def change_number(self, primary: Server) -> bool:
        """The servers get the new number one after the other."""
        world = self.world
        numbers = [each for each in range(1, len(world.servers)) if each != world.needed]
        if not numbers:
            return False
        world.needed = self.chance.choice(numbers)
        world.least_needed = min(world.least_needed, world.needed)
        for server in world.servers.values():
            world.clock.callLater(self.chance.uniform(0, 0.5), self._configure, server)
        return True

    def _configure(self, server: Server) -> None:
        if server.is_up and not server.is_paused:
            server.call("CONFIG", "SET", "min-sync-replicas", self.world.needed)

    def finish(self) -> None:
        """Complete what the faults have interrupted."""
        for server in self.world.running() if self.world.is_on else ():
            self._configure(server)
