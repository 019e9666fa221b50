"""Let Python's allocator return the memory of deleted data, such as a flushed search index.

Small objects live in arenas of a megabyte, and an arena is returned only when it has no object left.  A few hundred
objects that were made while the data grew can therefore keep all its memory: those in the interpreter's free lists, the
entries of the slow log, and the counters of latencies.
"""

import gc
from collections.abc import Callable, Iterable, Iterator
from itertools import compress
from typing import Any, Final

from miniredis.commands.declaration import Command
from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.stats.command_log import LoggedCommand
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.bytework import free_spare_requests

#: The interval between two checks.
EVERY_NS: Final = 2_000_000_000
#: The used memory must have fallen by this many bytes, and by an eighth.
MIN_FALL_BYTES: Final = 4 << 20
#: The number of checks that release arenas after a fall: indexes free some objects later than they stop counting them.
REPEATS: Final = 3
#: Longer logs are left as they are: copying them would block the server.
MAX_COPIED_ENTRIES: Final = 1024
#: Python has one object for each number up to this, outside of the arenas.
MAX_SHARED_NUMBER: Final = 256


def copy_latencies(commands: Iterable[Command]) -> Iterator[None]:
    """Replace the counters by copies, with a step for each busy command: hundreds of them take 10 ms."""
    for counts in [command.latencies for command in commands if command.latencies is not None]:
        if sum(counts) > MAX_SHARED_NUMBER:
            for bucket in compress(range(len(counts)), counts):  # most are empty
                counts[bucket] = counts[bucket] + 1 - 1  # as `_copy`, but faster
            yield


def release_arenas(commands: Iterable[Command], stats: ServerStatistics) -> None:
    """Replace the scattered objects by copies, which lie side by side, and empty the free lists."""
    for _ in copy_latencies(commands):
        pass
    for entries in stats.command_log.entries:
        if len(entries) <= MAX_COPIED_ENTRIES:
            fields = [
                (each.number, each.time_s, each.amount, each.argv, each.peer, each.client_name) for each in entries
            ]
            entries[:] = [LoggedCommand(*each) for each in _copy(fields)]
    empty_free_lists()


def empty_free_lists() -> None:
    free_spare_requests()
    # Only a full collection empties the free lists.  It takes no time while all objects are frozen.
    gc.collect(1)
    gc.freeze()
    gc.collect()
    gc.unfreeze()


def _copy(value: Any) -> Any:
    """Unlike `copy.deepcopy`, this also makes new numbers and byte strings."""
    if isinstance(value, int):
        return value + 1 - 1
    if isinstance(value, bytes):
        return bytes(memoryview(value))
    return [_copy(item) for item in value]


class ArenaRelease:
    """Calls `release` after the used memory has fallen."""

    def __init__(
        self, used_bytes: Callable[[], int], monotonic_ns: Callable[[], int], release: Callable[[], None]
    ) -> None:
        self._used_bytes = used_bytes
        self._monotonic_ns = monotonic_ns
        self._release = release
        self._next_ns = monotonic_ns() + EVERY_NS
        self._peak_bytes = 0
        self._repeats = 0

    def check(self, peak_bytes: int = 0) -> None:
        """Called in each round of upkeep, with the peak since the last one."""
        now_ns, used_bytes = self._monotonic_ns(), self._used_bytes()
        self._peak_bytes = max(self._peak_bytes, used_bytes, peak_bytes)
        if now_ns < self._next_ns or DISCARDED.pending > 0:
            return
        self._next_ns = now_ns + EVERY_NS
        if self._peak_bytes - used_bytes >= max(MIN_FALL_BYTES, self._peak_bytes // 8):
            self._peak_bytes = used_bytes
            self._repeats = REPEATS
        if self._repeats > 0:
            self._repeats -= 1
            self._release()
