"""A client that knows the right replies itself.

The plain engine shares the code for sessions with the server: rights, subscriptions, WATCH, blocking and tracking.  So
it cannot judge these.  A *session* is a short random story on connections and keys of its own, with a small model of
what must happen.  It runs on the real servers, between the other clients.
"""

from collections.abc import Callable
from typing import NamedTuple

from simulation.clients import Client
from simulation.connection import Connection, Request
from simulation.story import shown
from simulation.wire import LOST, Error, words_of
from simulation.world import Cause

#: In the place of an expected reply: any that is no error, and none at all.
ANY, SILENCE = object(), object()


class DisturbedError(Exception):
    """Something with a proved cause has spoilt the session."""


class Leftover(NamedTuple):
    """A connection that the server must close, but not before that time."""

    connection: Connection
    earliest_s: float
    reason: str


class SessionClient(Client):
    def __init__(self, site, name: str, sessions: list[Callable]) -> None:
        super().__init__(site, name)
        self._sessions, self._deck = sessions, []
        self._opened: list[Connection] = []
        self._leftovers: list[Leftover] = []
        self._session = self.machine = self._checker = None
        self._began_s, self._evictions = 0.0, 0

    def pause_s(self) -> float:
        return super().pause_s() * (1 if "SessionClient" in self.plan.workload.clients else 4)

    def obstacle(self) -> str:
        waiting = filter(None, [each.unanswered() for each in self._opened])
        return (
            f"{self.name} cannot end {self._session.__name__}: {[each.argv for each in waiting]}"
            if self._session
            else ""
        )

    async def step(self) -> None:
        self._deck = self._deck or self.chance.sample(self._sessions, len(self._sessions))
        self.machine = self.primary()
        if not self.machine.is_primary:
            self.forget_primaries()
            return
        self._session, self._checker = self._deck.pop(), self.machine.checker
        self._began_s, self._evictions = self.world.now, self.machine.engine.keyspace.statistics.evicted
        try:
            await self._session(self, self.chance)
            self.world.counts[f"session: {self._session.__name__}"] += 1
        except DisturbedError:
            self.world.counts["disturbed sessions"] += 1
            self.forget_primaries()
        while self._opened:
            self._opened.pop().close()
        self._session = None

    def key(self, name: str) -> bytes:
        return f"{{{self.calls.tag}}}{self.name}:{name}".encode()

    async def connect(self, resp: int = 3) -> Connection:
        """A connection with all rights.  It collects its messages in `pushes`."""
        connection = Connection(self.site, self.machine, self.name)
        self._opened.append(connection)
        connection.on_push = connection.pushes.append
        [hello] = await self.expect(connection, (f"HELLO {resp} AUTH operator secret", ANY))
        connection.id = hello[hello.index(b"id") + 1]
        if connection.checker is not self._checker:
            raise DisturbedError
        return connection

    async def expect(self, connection: Connection, *steps: tuple, needs_calm: bool = False) -> list:
        """Send commands, each with its reply or the beginning of its error.

        `needs_calm`: the replies depend on keys or on time, and so are only due if nothing has disturbed these.
        """
        requests = [self._request(command, wanted) for command, wanted in steps]
        replies = await connection.ask(requests)
        for request, reply, (_, wanted) in zip(requests, replies, steps, strict=True):
            is_foreseen = isinstance(reply, Error) and reply.startswith(request.foreseen)
            if request.is_excused or (reply is LOST and not is_foreseen):
                raise DisturbedError
            is_right = not isinstance(reply, Error) if wanted is ANY or wanted is SILENCE else reply == wanted
            text = f"{shown(request.argv)} gives {shown(reply)}, not {shown(wanted)}"
            self.require(is_right or is_foreseen, text, needs_calm)
        return replies

    def _request(self, command, wanted) -> Request:
        """A tuple has the bytes to send, and their words."""
        data, words = command if isinstance(command, tuple) else (b"", words_of(command))
        foreseen = (wanted,) if isinstance(wanted, Error) else ()
        return Request(words, self.world.now, data=data, foreseen=foreseen, is_silent=wanted is SILENCE)

    def require(self, holds: object, text: str, needs_calm: bool = False) -> None:
        if not holds:
            if not needs_calm or self._is_calm():
                self.world.fail(f"A session of {self.name} to {self.machine} fails, {self._session.__name__}: {text}")
            raise DisturbedError

    def _is_calm(self) -> bool:
        machine, began_s = self.machine, self._began_s
        return (
            not self.site.shard_had(machine, Cause, began_s)
            and max(self.site.flushed_s, self._checker.configured_s, machine.clock_set_s) < began_s
            and self._checker.paused_until_s < began_s
            and self._checker.engine.keyspace.statistics.evicted == self._evictions
        )

    async def until_run(self, connection: Connection) -> None:
        """Wait until the server has begun the last request of a connection that another coroutine uses."""
        while not connection.requests[-1].has_run:
            if connection.unanswered() is None:
                raise DisturbedError
            await self.world.sleep(max(self.site.network.delay_s, (self.world.now - self._began_s) / 8))

    def leave(self, connection: Connection, earliest_s: float, reason: str) -> None:
        """The server must close this connection, but not before that time."""
        self._opened.remove(connection)
        self._leftovers.append(Leftover(connection, earliest_s, reason))

    def audit(self) -> str:
        for connection, earliest_s, reason in self._leftovers:
            machine = connection.machine
            if not connection.is_lost and connection.process.is_alive:
                return f"{machine} does not close a connection of {self.name} for {reason}"
            if connection.lost_s < earliest_s and not machine.had(Cause, connection.made_s):
                return f"{machine} has closed a connection of {self.name} too early for {reason}"
        self._leftovers.clear()
        return ""
