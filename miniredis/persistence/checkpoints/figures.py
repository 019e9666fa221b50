"""The record from which policy.py decides: the limits of one server, and what was measured at one moment.

Sizes are in bytes.  keyspace/segments/account.py defines those of the data.
"""

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True)
class Upkeep:
    """The figures that only the periodic work measures, because they take a pass over the segments or the files."""

    #: auto-aof-rewrite-min-size.
    min_log: int = 0
    #: Whether auto-aof-rewrite-percentage is above 0, now and at the start.
    may_rewrite: bool = True
    started_with_rewrites: bool = True
    #: Whether the last close has begun.
    is_closing: bool = False
    #: Whether the last checkpoint or spill has failed.
    has_failed: bool = False
    #: Whether another program has deleted segments.
    lacks_files: bool = False
    #: The commands since the last checkpoint, and whether they have stopped growing.
    tail: int = 0
    is_idle: bool = False
    #: The data when this record was made, and the size of a full segment for that data.
    data: int = 0
    segment_size: int = 0
    #: All segments in use.
    segments: int = 0
    #: Their waste: dead records and deletions, and patches.
    dead: int = 0
    patches: int = 0
    #: Whether any table has had a checkpoint.
    has_backings: bool = False
    #: Whether a segment waits for a manifest, and the dead records in such segments.
    has_uncommitted: bool = False
    uncommitted_waste: int = 0
    #: Whether spills have kept merges from running, and these have not yet caught up.
    are_merges_behind: bool = False
    #: The last records of the changed keys.
    replaced: int = 0
    #: The segments of flushed databases.
    flushed: int = 0
    #: The pages that the next checkpoint frees, and those that it writes again.
    freed_pages: int = 0
    rewritten_pages: int = 0
    #: Whether the values in memory pass their limit although only pinned and changed ones are left to cool.
    do_changes_crowd: bool = False
    #: Whether any unchanged value is in memory.
    has_warm: bool = False


class Figures:
    """One measurement.  It is made for each write under a limit, so it is a plain class."""

    def __init__(
        self,
        *,
        hot_memory: int,
        maxmemory: int,
        maxdisk: int,
        may_evict: bool,
        is_replica: bool,
        is_passive: bool,
        used: int,
        movable: int,
        clients: int,
        largest: int,
        is_largest_cold: bool,
        pinned: int,
        dirty: int,
        dirty_overhead: int,
        unsaved: int,
        in_pages: int,
        on_disk: int,
        growth: int,
        placed: int,
        doubt: int,
        free: int,
        log: int,
        logged: int,
        is_reserve_spent: bool,
        is_stuck: bool,
        upkeep: Upkeep,
    ) -> None:
        #: The three directives; 0 for no limit.
        self.hot_memory: Final = hot_memory
        self.maxmemory: Final = maxmemory
        self.maxdisk: Final = maxdisk
        #: Whether maxmemory-policy finds a key to evict.
        self.may_evict: Final = may_evict
        self.is_replica: Final = is_replica
        #: Whether the server only reads its files.
        self.is_passive: Final = is_passive

        #: used_memory.  This figure and the next two are measured only with maxmemory.
        self.used: Final = used
        #: The part of `used` that cooling and checkpoints can free.
        self.movable: Final = movable
        #: The part of `used` in the buffers of clients.
        self.clients: Final = clients
        #: The memory of the largest value that changes, when it is loaded.
        self.largest: Final = largest
        self.is_largest_cold: Final = is_largest_cold
        self.pinned: Final = pinned

        self.dirty: Final = dirty
        self.dirty_overhead: Final = dirty_overhead
        #: The part of these two that presses for a checkpoint, and the part of that which pages hold already.
        self.unsaved: Final = unsaved
        self.in_pages: Final = in_pages

        self.on_disk: Final = on_disk
        self.growth: Final = growth
        #: The pages of values with a new key.  They count in `on_disk` only when a head of that key lists them.
        self.placed: Final = placed
        self.doubt: Final = doubt

        #: The free space of the disk, with the reserve file.
        self.free: Final = free
        #: `Upkeep.tail`, and the requests that were admitted since that was measured.
        self.log: Final = log
        #: The requests that were admitted on a nearly full disk since the last checkpoint began.
        self.logged: Final = logged
        #: Whether the reserve file was given up.
        self.is_reserve_spent: Final = is_reserve_spent
        #: Whether the disk takes no data: it is full, or checkpoints fail.
        self.is_stuck: Final = is_stuck
        self.upkeep: Final = upkeep
