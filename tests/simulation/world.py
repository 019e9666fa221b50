"""The time of one run, its events, and what it tells afterwards."""

import sys
from collections import Counter
from contextlib import contextmanager
from enum import Enum, auto
from hashlib import sha1
from random import Random

from twisted.internet.defer import Deferred

from simulation import story
from simulation.clock import EventClock

#: The Unix time at which every run begins.
EPOCH_S = 1_900_000_000
#: A run with more events has a job that spins.
MAX_EVENTS = 3_000_000


class Cause(Enum):
    """A kind of fault or operation.  It lasts on the machines that it strikes until the installation is healthy."""

    RESTART = auto()
    NETWORK = auto()
    STALL = auto()
    DISK = auto()
    FAILOVER = auto()
    RESHARD = auto()
    PASSWORD = auto()
    #: The operator has changed what is stored, so a crash may bring back older files.
    STORAGE = auto()


#: What can change or take away a primary.
OUTAGES = (Cause.RESTART, Cause.NETWORK, Cause.STALL, Cause.DISK, Cause.FAILOVER, Cause.PASSWORD)
#: The end of a cause that lasts.
STILL = float("inf")


class World(EventClock):
    def __init__(self, seed: int, folder: str) -> None:
        super().__init__()
        self.seed = seed
        self.folder = folder
        #: The process whose code is running, and whether a check has interrupted it.
        self.process = None
        self.is_observing = False
        #: The latest time that any clock has shown: what expires until then may be gone anywhere.
        self.latest_ms = 0
        self.counts: Counter[str] = Counter()
        self.digest = sha1()
        #: Each line has its time, who speaks, and a text or the words of a command.
        self.story: list[tuple] = []
        self.failure = ""
        #: The keys that the failure is about.
        self.suspects: list[bytes] = []

    def chance(self, purpose: str) -> Random:
        """Each purpose has its own numbers, so that a change in one part of a run leaves the choices of the others."""
        return Random(f"{self.seed} {purpose}")

    def time(self) -> float:
        return self.now if self.process is None else self.now + self.process.spent_s

    def sleep(self, seconds: float) -> Deferred:
        woken = Deferred()
        self.at(self.now + seconds, woken.callback, None)
        return woken

    async def until(self, obstacle, seconds: float) -> str:
        """Wait until `obstacle` returns an empty text, or the time is over; return its last text."""
        began = self.now
        while (text := obstacle()) and self.now < began + seconds:
            await self.sleep(0.02 + (self.now - began) / 8)
        return text

    def spawn(self, coroutine) -> Deferred:
        return Deferred.fromCoroutine(coroutine).addErrback(lambda failure: self.fail(failure.getTraceback()))

    def run(self, coroutine) -> None:
        """Run events until the coroutine ends or a check fails."""
        ended = self.spawn(coroutine)
        for number in range(MAX_EVENTS):
            if ended.called or self.failure:
                self.counts["events"] = number
                return
            self.run_next()
        self.fail(f"The run does not end within {MAX_EVENTS} events")

    @contextmanager
    def observing(self):
        """Within this block a server's code takes no time, and meets no fault."""
        before, self.is_observing = self.is_observing, True
        try:
            yield
        finally:
            self.is_observing = before

    def reach(self, mark: str) -> None:
        """Count a rare path (marks.py)."""
        self.counts[f"rare: {mark}"] += 1

    def tell(self, who: str, what) -> None:
        if not self.failure:
            self.story.append((self.now, who, what))

    def fail(self, text: str, *keys: bytes) -> None:
        """End the run after this event.  An exception would be caught by the server that is being checked."""
        if not self.failure:
            values = story.values_of(sys._getframe())
            self.failure = text.rstrip() + "".join(f"\n  {name} = {value}" for name, value in values.items())
            self.suspects = list(keys) or story.keys_in(self.failure)

    def require(self, holds: object, text: str) -> None:
        if not holds:
            self.fail(text)
