"""Large values that stay in memory while they are in use, even beyond hot-memory.

Loading such a value stops the server for a noticeable time, so it must not happen for each command.

- The largest value of more than a quarter of the limit stays until it has been idle for BRIEF_MS.
- A value that is loaded again soon after it has left is pinned for longer.  A pass over many values pins none.
"""

from typing import Final

from miniredis.keyspace.segments.backing import TableBacking

#: A value is large if it has at least LARGE_BYTES, and at least 1/LARGE_PART of the limit.
LARGE_BYTES: int = 1 << 20
LARGE_PART: Final = 16
BRIEF_MS: Final = 5000
#: The number of large values whose last load is remembered.  A value is *returning* if it is loaded again while it is
#: remembered, and within MAX_IDLE_MS.
REMEMBERED: Final = 32
#: A returning value may be idle for IDLE_FACTOR times as long as it was away, within the two bounds below.
IDLE_FACTOR: Final = 4
MIN_IDLE_MS: Final = 60_000
MAX_IDLE_MS: Final = 600_000
#: The number of values that may be pinned at any size.  More are pinned only while all fit twice hot-memory.
MIN_PINNED: Final = 4


class Pin:
    def __init__(self, backing: TableBacking, key: bytes, weight: int, now_ms: int, idle_ms: int) -> None:
        self.backing = backing
        self.key = key
        self.weight = weight
        self.used_ms = now_ms
        self.idle_ms = idle_ms

    def is_brief(self) -> bool:
        return self.idle_ms == BRIEF_MS


def _last_use(pin: Pin) -> int:
    return pin.used_ms


class PinnedValues:
    def __init__(self) -> None:
        self.pins: list[Pin] = []
        #: The most bytes that returning values may pin, which follows from maxmemory; 0 for no bound.
        self._max_bytes: int = 0
        #: The key of the last returning value that could not be pinned.  It stays here until the log names it.
        self._refused: list[bytes] = []
        #: (database of the backing, key) -> when the value was loaded, or last used before it was unpinned.
        self._seen: dict[tuple[int, bytes], int] = {}

    def find(self, backing: TableBacking, key: bytes) -> Pin | None:
        for pin in self.pins:
            if pin.backing is backing and pin.key == key:
                return pin
        return None

    def weight(self) -> int:
        total = 0
        for pin in self.pins:
            total += pin.weight
        return total

    def clean_weight(self) -> int:
        """The weight of the pinned values that are unchanged."""
        total = 0
        for pin in self.pins:
            total += pin.weight if pin.backing.warm.contains(pin.key) else 0
        return total

    def limit_new_pins(self, max_bytes: int) -> None:
        self._max_bytes = max_bytes

    def take_crowded(self, hot_memory: int) -> int:
        """The number of large values in use that do not fit hot-memory, with one that could not be pinned."""
        refused, self._refused = self._refused, []
        return len({*refused, *[pin.key for pin in self.pins if 0 < hot_memory < self.weight()]})

    def note(self, backing: TableBacking, key: bytes, weight: int, is_load: bool, limit: int, now_ms: int) -> None:
        """Pin a value if it qualifies.  Called after a value that can change in place was loaded or saved."""
        if weight < max(LARGE_BYTES, limit // LARGE_PART):
            return
        pin = self.find(backing, key)
        if pin is not None:
            pin.weight = weight
            return
        away_ms = now_ms - self._remember(backing, key, now_ms) if is_load else MAX_IDLE_MS
        lasting = [each for each in self.pins if not each.is_brief()]
        brief_weight = self.weight() - sum([each.weight for each in lasting])
        if away_ms < MAX_IDLE_MS:
            total = self.weight() - brief_weight + weight
            if (len(self.pins) < MIN_PINNED or total <= 2 * limit) and not 0 < self._max_bytes < total:
                idle_ms = min(max(IDLE_FACTOR * away_ms, MIN_IDLE_MS), MAX_IDLE_MS)
                self.pins.append(Pin(backing, key, weight, now_ms, idle_ms))
                return
            self._refused = [key] if limit > 0 else []
        if weight > max(limit // 4, brief_weight):
            self.pins = [*lasting, Pin(backing, key, weight, now_ms, BRIEF_MS)]

    def _remember(self, backing: TableBacking, key: bytes, now_ms: int) -> int:
        """Remember a time for the key, and return the time that was remembered before."""
        before_ms = self._seen.pop((backing.database, key), now_ms - MAX_IDLE_MS)
        self._seen[backing.database, key] = now_ms
        if len(self._seen) > REMEMBERED:
            del self._seen[next(iter(self._seen))]
        return before_ms

    def resize(self, pin: Pin, weight: int) -> None:
        """Lower the weight of a pin whose value was deleted or has shrunk by half.

        Otherwise other values would get the room of that value.
        """
        if weight < pin.weight // 2:
            pin.weight = weight
            if weight < LARGE_BYTES:
                self.pins = [each for each in self.pins if each is not pin]

    def release_beyond(self, most_bytes: int) -> None:
        """Unpin the least recently used values until the rest fits.  One pin stays: its value would be loaded again."""
        while len(self.pins) > 1 and self.weight() > most_bytes:
            self.pins.remove(min(self.pins, key=_last_use))

    def release_idle(self, now_ms: int) -> None:
        for pin in [each for each in self.pins if now_ms - each.used_ms > each.idle_ms]:
            self._remember(pin.backing, pin.key, pin.used_ms)
            self.pins.remove(pin)
