"""Finds the keys that use the most time and the most network traffic, for HOTKEYS.

Each of the two has a table of limited size.  When a table is full, the median is subtracted from all its sums, and keys
without a remainder are removed (the algorithm for frequent items).  So keys with large sums stay, and no sum is wrong
by more than what was subtracted.  Without a HOTKEYS session commands are not slowed down: the engine calls `on_timed`
only while it has listeners.
"""

from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import Command
from miniredis.dispatch.calls import positions
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall
from miniredis.dispatch.executor import Engine
from miniredis.keyspace.slots import key_slot
from miniredis.resp.drawn import DrawnReply
from miniredis.resp.encoder import command_size, encode_reply

#: Table entries for each key that the client asked for; more entries make the sums more exact.
ENTRIES_A_KEY: Final = 100


def reply_size(reply: object, resp: int) -> int:
    """The encoded size of a reply; 0 if it is not available yet or is created while it is sent."""
    if isinstance(reply, (Deferred, DrawnReply)):
        return 0
    return len(encode_reply(reply, resp))


class HeaviestKeys:
    """Sums by key, of which the largest are reliable."""

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        #: The total of all keys, including those removed from the table.
        self.total: int = 0
        self._taken_off: int = 0
        self._sums: dict[bytes, int] = {}

    def add(self, key: bytes, amount: int) -> None:
        self.total += amount
        sums = self._sums
        sums[key] = sums.get(key, 0) + amount
        if len(sums) > self.capacity:
            median = sorted(sums.values())[len(sums) // 2]
            self._taken_off += median
            self._sums = {known: rest - median for known, rest in sums.items() if rest > median}

    def largest(self, count: int) -> list[tuple[bytes, int]]:
        """The keys with the largest sums, in descending order."""
        ranked = sorted(self._sums.items(), key=_by_sum, reverse=True)
        return [(key, rest + self._taken_off) for key, rest in ranked[:count]]


def _by_sum(entry: tuple[bytes, int]) -> int:
    return entry[1]


class Costs:
    """The total time and bytes of a set of commands."""

    def __init__(self) -> None:
        self.nanoseconds: int = 0
        self.bytes: int = 0

    def add(self, spent_ns: int, size: int) -> None:
        self.nanoseconds += spent_ns
        self.bytes += size


class HotKeys:
    """A HOTKEYS session.  `slots`: the only slots it measures; None for all."""

    def __init__(
        self, engine: Engine, by_time: bool, by_bytes: bool, count: int, ratio: int, slots: frozenset[int] | None
    ) -> None:
        self.engine = engine
        self.count = count
        self.ratio = ratio
        self.slots = slots
        self.by_time = HeaviestKeys(count * ENTRIES_A_KEY) if by_time else None
        self.by_bytes = HeaviestKeys(count * ENTRIES_A_KEY) if by_bytes else None
        self.all_slots = Costs()
        self.chosen_slots = Costs()
        self.sampled = Costs()
        self.is_active = False
        self.started_ms: int = 0
        self._ended_ms: int = 0
        self._cpu_seconds: tuple[float, float, float, float] = (0.0, 0.0, 0.0, 0.0)
        self._end: DelayedCall | None = None

    def start(self, duration_s: int) -> None:
        """Start measuring for `duration_s` seconds; 0 means until HOTKEYS STOP."""
        self.is_active = True
        self.started_ms = self.engine.keyspace.clock.now_ms
        self._cpu_seconds = self.engine.platform.cpu_seconds()
        self.engine.timer.listen(self.note)
        if duration_s:
            self._end = self.engine.time.call_later(duration_s, self.stop)

    def stop(self) -> None:
        """Stop measuring; the results remain."""
        self.is_active = False
        self._ended_ms = self.engine.time.wall_ms()
        self.engine.timer.stop_listening(self.note)
        if self._end is not None and self._end.active():
            self._end.cancel()
        self._end = None

    def duration_ms(self) -> int:
        ended_ms = self.engine.keyspace.clock.now_ms if self.is_active else self._ended_ms
        return max(ended_ms - self.started_ms, 0)

    def cpu_ms(self) -> tuple[int, int]:
        """CPU time of the process since the start, in milliseconds: (user, system)."""
        now = self.engine.platform.cpu_seconds()
        return int((now[0] - self._cpu_seconds[0]) * 1000), int((now[1] - self._cpu_seconds[1]) * 1000)

    def note(self, session: Session, command: Command, argv: list[bytes], spent_ns: int, reply: object) -> None:
        """Record a command; the commands within a script count as the script's."""
        if session is not self.engine.clients.running:
            return
        found = positions(command, argv)
        if not found:
            return
        size = command_size(argv) + reply_size(reply, session.context.resp)
        self.all_slots.add(spent_ns, size)
        if self.slots is not None and key_slot(argv[found[0]]) not in self.slots:
            return
        self.chosen_slots.add(spent_ns, size)
        if self.ratio > 1 and self.engine.keyspace.random.random() * self.ratio >= 1:
            return
        self.sampled.add(spent_ns, size)
        for place in found:
            if self.by_time is not None:
                self.by_time.add(argv[place], spent_ns // len(found))
            if self.by_bytes is not None:
                self.by_bytes.add(argv[place], size // len(found))
