"""What the files of one process must hold, by its settings and by what it has told its clients."""

from bisect import bisect_right

from simulation.process import End
from simulation.world import Cause

#: With `appendfsync everysec`, a power cut loses at most the writes of this time.
EVERYSEC_S = 2.0


class Promises:
    def __init__(self, machine) -> None:
        self.world, self.engine, self.ledger = machine.world, machine.engine, machine.site.ledger
        self._machine = machine
        #: For each area that it serves as a primary, the moments since it got the area.
        self.trails: dict[int, list] = {}
        #: The number of the ledger up to which writes are acknowledged, written, and synced.
        self.acknowledged = self.written = self.synced = 0
        #: The times at which `written` grew while the log was synced every second.
        self._growth: list[tuple[float, int]] = []
        self._has_ended = False

    def _had(self, *causes: Cause) -> bool:
        return self._machine.had(causes)

    def _has_log(self) -> bool:
        log = self.engine.replying.log_buffer
        return log is not None and log.has_base and not self._had(Cause.STORAGE)

    def of_write(self):
        """What the reply to the command that has just run will promise; call the result when it has arrived."""
        config, number, has_log = self.engine.config, self.ledger.number, self._has_log()
        policy, began_s = config.string("appendfsync"), self.world.now

        def promise() -> None:
            self.acknowledged = max(self.acknowledged, number)
            if not has_log or self._had(Cause.STORAGE):
                return
            if policy == "always":
                self.note_synced(number)
            elif self._machine.disk.refused_s < began_s and not self._has_ended:
                self.written = max(self.written, number)
                if policy == "everysec" and not config.flag("no-appendfsync-on-rewrite"):
                    self._growth.append((self.world.now, self.written))

        return promise

    def note_synced(self, number: int) -> None:
        self.synced, self.written = max(self.synced, number), max(self.written, number)

    def void(self) -> None:
        """The next start will load other files."""
        self.written = self.synced = 0
        self._growth.clear()

    def survive(self, how: End) -> bool:
        """Note an end of the process or of a successor that has not loaded its data; whether it loses nothing."""
        config, has_ended = self.engine.config, self._has_ended
        self._has_ended = True
        if self._had(Cause.STORAGE):
            self.void()
            return False
        saves_at_stop = config.flag("appendonly") or config.save_points()
        if how is End.STOP and saves_at_stop and not has_ended:
            self.note_synced(self.ledger.number)
            return True
        is_always = config.string("appendfsync") == "always"
        if how is End.POWER:
            if not has_ended and not self._had(Cause.DISK, Cause.STALL):
                self.note_synced(max([0] + [number for at, number in self._growth if at < self.world.now - EVERYSEC_S]))
            self.written = self.synced
        is_safe = is_always or (how is not End.POWER and not self._had(Cause.DISK))
        return is_safe and self._has_log() and self.written >= self.acknowledged

    def since(self, number: int) -> dict[int, list]:
        """For each area, the moments that contain all writes up to this number of the ledger."""
        firsts = {
            area: bisect_right(trail, number, key=lambda each: each.number) for area, trail in self.trails.items()
        }
        return {area: self.trails[area][first - 1 :] for area, first in firsts.items() if first > 0}
