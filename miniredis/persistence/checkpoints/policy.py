"""Every decision about room, as pure functions of one record (figures.py).

    room.py measures  ->  this module decides  ->  the store cools, gate.py lets writers wait, refusals.py refuses,
                                                   dispatch/memory_limit.py evicts, checkpoints.py writes and merges

Eviction cannot be undone, so keys are evicted only for what lasts and is known:

1. Values leave memory first.  With hot-memory, keys are evicted only for what cannot leave: names, addresses, indexes,
   and the largest value that changes.  Values get what these and the buffers of clients leave of maxmemory, and always
   their `_least_hot` bytes.
2. Without hot-memory, maxmemory limits the data as in Redis.  Values leave memory to pay for the lists of warm and
   changed keys.
3. maxdisk evicts and refuses by the data, never by waste.  A changed key counts with its last record until it has a
   new one, and a value with patches by an estimate.  Where the data may have passed the limit unseen and nothing can be
   evicted, writers wait for the records that show its size.
4. A value that can never fit is refused.  If that shows only when it is saved, it is the first key to be evicted.

Waste has one bound for the whole folder.  Patches may take half of it; beyond that, their values are written whole.
Merges keep the dead records within the rest.

Nothing is refused below a limit.  Beyond it lies a *reserve* for the workers of queues, so that they can work them off:

    maxdisk                      an eighth more
    maxmemory with hot-memory    an eighth more; without hot-memory there is none, as in Redis
    the disk                     the last free space, since nothing lies beyond it
"""

from enum import Enum, auto
from math import inf
from typing import Final

from miniredis.keyspace.segments import merging
from miniredis.keyspace.segments.folding import Folding
from miniredis.persistence.checkpoints.figures import Figures
from miniredis.persistence.checkpoints.reserve import MARGIN_BYTES, MIN_BYTES, ROOMY_BYTES

#: Names and indexes must leave 1/HOT_PART of maxmemory to values.
HOT_PART: Final = 8
#: The reserve for workers is 1/RESERVE_PART of maxmemory or maxdisk.  On the disk it is 1/RESERVE_PART of the data.
RESERVE_PART: Final = 8
#: Without eviction, the doubt may pass maxdisk by 1/DOUBT_PART of it.  With less, edits near the limit would cost
#: many times their size.
DOUBT_PART: Final = 32
#: Without eviction, changes of unknown size may pass maxdisk by 1/UNSURE_PART of the data before writers wait.
UNSURE_PART: Final = 256
#: Changes may exceed maxmemory or maxdisk by 1/SLACK_PART before they force a checkpoint.
SLACK_PART: Final = 16
#: The limit for the changed keys is at most 1/FREE_PART of the free disk space.
FREE_PART: Final = 8
#: A checkpoint *amplifies* if it writes this many times the bytes of the commands that it replaces.
AMPLIFICATION: Final = 32
#: The least slack.  Fewer bytes than this force no checkpoint.
SMALL_BYTES: Final = 1 << 16
#: The bound for waste, as a percentage of the data.  Under uniform overwrites a record is then copied 0.8 times.  Less
#: waste would need more copies.
WASTE_PERCENT: Final = 45
#: The segments of a closed folder may exceed maxdisk by this percentage.  With less, each close would copy much more.
CLOSED_PERCENT: Final = 4
#: The least bytes of changed keys that make writers wait, however low the limits are.
MIN_UNSAVED_BYTES: int = 1 << 20
#: Without a limit, a folder with less data has no segments.  A shorter log is not worth an early checkpoint.
MIN_DATA_BYTES: int = 1 << 20
#: The least gain of a checkpoint at the last close, or after the reserve file was spent.  A shorter tail is left for
#: the next start to replay.
CLOSING_TAIL_BYTES: Final = 1 << 16
#: On a tight disk, a checkpoint must free more bytes than this.
SHORT_TAIL_BYTES: Final = 1 << 18
#: Without hot-memory and maxdisk, there is a reserve file only if the segments have this size in total.  On a nearly
#: full disk, the file then has this size too.
RESERVING_BYTES: Final = 4 << 20

#: The *pressure* is the number of quarters of their limit that the changed keys take.  From this pressure on, a
#: checkpoint begins.
CHECKPOINT_PRESSURE: Final = 1
#: From this pressure on, writers wait.
WAITING_PRESSURE: Final = 2
#: With hot-memory, a writer that cannot wait writes segments itself from this pressure on.
BLOCKING_PRESSURE: Final = 3


class Wait(Enum):
    """What writers wait for."""

    NOTHING = auto()
    #: A checkpoint, which alone can show whether the data has passed maxdisk.
    SIZE = auto()
    #: A checkpoint, because the changed keys take too much room.
    CHANGES = auto()
    #: A checkpoint, because the log takes too much of the disk.
    LOG = auto()
    #: The merges that have priority.  Another spill would keep these from beginning.
    MERGES = auto()
    #: Checkpoints that write values whole, because patches are far beyond their bound.
    PATCHES = auto()


class Limit(Enum):
    NONE = auto()
    MAXMEMORY = auto()
    MAXDISK = auto()


class Verdict:
    """Whether one request may add data."""

    def __init__(self, is_worker: bool, limit: Limit, size: int, excess: int, is_disk_short: bool) -> None:
        self.is_worker: Final = is_worker
        #: The limit that stops the request, unless eviction makes room.
        self.limit: Final = limit
        #: The size of the limit whose reserve is used most, and the bytes beyond that limit.
        self.size: Final = size
        self.excess: Final = excess
        #: Whether the request is refused because the last free space of the disk is for workers.
        self.is_disk_short: Final = is_disk_short


ADMITTED: Final = Verdict(is_worker=False, limit=Limit.NONE, size=0, excess=0, is_disk_short=False)


def has_limits(now: Figures) -> bool:
    return now.hot_memory > 0 or now.maxdisk > 0


def _slack(limit: int) -> int:
    return max(limit // SLACK_PART, SMALL_BYTES)


# -- memory


def _least_hot(now: Figures) -> int:
    return min(now.hot_memory, now.maxmemory // HOT_PART + 1)


def warm_bytes(now: Figures) -> int:
    """The part of hot-memory that values may use."""
    if now.maxmemory == 0 or now.hot_memory == 0:
        return now.hot_memory
    free = now.maxmemory - (now.used - now.movable)
    # The store lets pinned values pass the result by what they take beyond half of it.  That must fit maxmemory too.
    free = min(free, 2 * (free - now.pinned))
    return max(min(free, now.hot_memory), _least_hot(now))


def room_for_pins(now: Figures) -> int:
    """With both limits of memory: what names and indexes leave of maxmemory."""
    return now.maxmemory - (now.used - now.movable - now.clients)


def memory_excess(now: Figures) -> int:
    """The bytes beyond maxmemory for which keys are evicted or writes are refused; at most 0 within the limit."""
    if now.maxmemory == 0:
        return 0
    if now.hot_memory == 0:
        return now.used - now.movable - now.maxmemory
    # Without eviction, the largest value counts even while it is cold.  Otherwise it could grow by one more call each
    # time it has left memory.
    largest = 0 if now.is_largest_cold and now.may_evict else now.largest
    return max(_least_hot(now), largest) - room_for_pins(now)


def excess_of_lists(now: Figures) -> int:
    """Without hot-memory: the bytes by which segments make the server pass maxmemory."""
    if now.maxmemory == 0 or now.hot_memory > 0:
        return 0
    return max(min(now.used - now.maxmemory, now.movable), 0)


def is_largest_unfit(now: Figures) -> bool:
    """Whether the largest value alone passes maxmemory, so that evicting other keys is of no use."""
    is_over = now.hot_memory > 0 and memory_excess(now) > 0
    return is_over and not now.is_largest_cold and now.largest > now.maxmemory - _least_hot(now)


# -- changes


def unsaved_limit(now: Figures) -> int:
    """The limit for the changed keys; 0 without hot-memory and maxdisk."""
    warm, for_disk = warm_bytes(now), (now.maxdisk + 3) // 4
    return min(warm, for_disk) if warm > 0 and for_disk > 0 else warm + for_disk


def pressure(now: Figures) -> int:
    # Changes need several times their size on the disk, so they must not make it short.
    limit, most = unsaved_limit(now), now.free // FREE_PART
    if limit == 0 or now.unsaved < min(limit, most) // 4:
        return 0
    urgent = now.unsaved - min(now.in_pages, max(min(max(limit, warm_bytes(now)), most), 0) // 2)
    return max(urgent, 0) // max(min(limit, most) // 4, MIN_UNSAVED_BYTES // 2)


# -- maxdisk


def data_bytes(now: Figures) -> int:
    """The size of the data after the next checkpoint, if the changes do not compress."""
    return now.on_disk + now.growth


def shown_data_bytes(now: Figures, removed: int) -> int:
    """The size of the data for INFO.  `removed`: the records and pages of the keys that were deleted or renamed.

    Without eviction it includes the changes.  They may compress, so they count only up to the size at which writers
    wait; but renamed values return whole.
    """
    if now.maxdisk > 0 and now.may_evict:
        return now.on_disk
    return now.on_disk + min(now.growth + now.placed, removed + max(unsaved_limit(now) // 2, MIN_UNSAVED_BYTES))


def disk_excess(now: Figures) -> int:
    """The bytes beyond maxdisk for which keys are evicted or writes are refused; at most 0 within the limit."""
    return 0 if now.is_passive or now.maxdisk == 0 else now.on_disk - now.maxdisk


def excess(now: Figures) -> int:
    """The bytes by which eviction must shrink the data; at most 0 within both limits."""
    if now.maxmemory > 0 and now.maxdisk > 0:
        return max(memory_excess(now), disk_excess(now))
    return memory_excess(now) + disk_excess(now)


def _unknown_excess(now: Figures) -> int:
    """The bytes of the changes that lie beyond maxdisk if they do not compress."""
    return now.growth + now.placed + min(now.on_disk - now.maxdisk, 0)


def _is_unsure(now: Figures) -> bool:
    """Whether only a checkpoint can show if maxdisk must refuse a write."""
    if now.maxdisk == 0 or now.is_passive or now.is_replica or now.may_evict:
        return False
    return _unknown_excess(now) > now.on_disk // UNSURE_PART


def _doubt_slack(now: Figures) -> int:
    return now.maxdisk // DOUBT_PART


def _doubt_excess(now: Figures) -> int:
    """The bytes by which patches may hide that the data has passed maxdisk.  With eviction the estimate suffices."""
    if now.maxdisk == 0 or now.may_evict or now.is_replica:
        return 0
    return now.doubt - max(now.maxdisk - data_bytes(now), 0)


def has_room_for_snapshot(now: Figures) -> bool:
    """Whether save points may keep a second copy of the data."""
    return now.hot_memory == 0 and not 0 < now.maxdisk < 2 * now.on_disk


# -- the free space of the disk


def _working_bytes(now: Figures) -> int:
    """The disk space that the next checkpoint and a merge need before they free any."""
    for_merge = min(now.upkeep.segment_size, now.upkeep.data // 4)
    return min(max(now.dirty, now.largest), data_bytes(now)) + for_merge + MIN_BYTES


def _workers_bytes(now: Figures) -> int:
    return min(now.upkeep.data // RESERVE_PART, ROOMY_BYTES) + MARGIN_BYTES


def disk_shortage(now: Figures) -> int:
    """The bytes that are used of the disk space for workers; negative while more than that space is free.

    The working space counts 9/4 times: the reserve file holds a little more than the working space, and the work needs
    the working space beside that file.
    """
    return _working_bytes(now) * 9 // 4 + _workers_bytes(now) - now.free


def is_disk_short(now: Figures) -> bool:
    return has_limits(now) and disk_shortage(now) > 0


def is_disk_tight(now: Figures) -> bool:
    """Whether the log must stay short, because half of the free space is needed already."""
    return has_limits(now) and disk_shortage(now) > -now.free // 2


def lacks_space(now: Figures) -> bool:
    return now.is_reserve_spent or is_disk_short(now)


def has_reserve_file(is_limited: bool, segment_bytes: int) -> bool:
    """Whether the server keeps a reserve file.  It takes no figures, since a failed write asks within a command."""
    return is_limited or segment_bytes >= RESERVING_BYTES


def reserve_file_bytes(now: Figures, is_nearly_full: bool) -> int:
    if has_limits(now):
        return _working_bytes(now)
    return RESERVING_BYTES if is_nearly_full else MIN_BYTES


def _is_log_long(now: Figures) -> bool:
    """Whether the log has outgrown its room, as when few keys change faster than checkpoints end.

    The old and the new log coexist during a checkpoint.  On a tight disk, each may take a third of the workers' space.
    """
    if now.logged > _workers_bytes(now) // 3:
        return True
    usual = max(now.upkeep.min_log, now.upkeep.segment_size)
    if now.log <= 2 * usual or not has_limits(now) or is_hold_asked(now) or now.upkeep.has_failed:
        return False
    return now.log > 2 * (usual + min(now.upkeep.data, max(unsaved_limit(now) // 2, now.largest)))


# -- waste


def _needed_bytes(now: Figures) -> int:
    return max(now.upkeep.segments - now.upkeep.dead - now.upkeep.patches, 1)


def _is_closing_over_maxdisk(now: Figures) -> bool:
    return now.upkeep.is_closing and 0 < now.maxdisk * (100 + CLOSED_PERCENT) // 100 < now.upkeep.segments


def allowed_waste(now: Figures) -> int:
    """The one bound for dead records, deletions and patches."""
    needed = _needed_bytes(now)
    if now.is_reserve_spent or _is_closing_over_maxdisk(now):
        return needed // 100
    # Waste must go before the disk is short: it may take two thirds of the space that is spare without it.
    spare = now.upkeep.dead + now.upkeep.patches - disk_shortage(now)
    return max(min(needed * WASTE_PERCENT // 100, 2 * spare // 3), needed // 100)


def _allowed_patches(now: Figures) -> int:
    """The bound for patches.  It has a floor, since a few patches are not worth writing a large value whole."""
    return max(allowed_waste(now) // 2, SMALL_BYTES if _is_closing_over_maxdisk(now) else now.upkeep.segment_size)


def merge_percent(now: Figures) -> int:
    """0 while the waste is within its bound.  Otherwise the percentage of the data that dead records may take."""
    allowed = allowed_waste(now)
    allowed -= min(now.upkeep.patches, allowed // 2)
    return max(100 * allowed // _needed_bytes(now), 1) if now.upkeep.dead > max(allowed, merging.MIN_WASTE_BYTES) else 0


def folding(now: Figures) -> Folding | None:
    """Which values with patches the next checkpoint must write whole; None if none."""
    if now.doubt == 0 or now.is_passive or now.is_reserve_spent or now.upkeep.has_failed:
        return None
    memory = max(unsaved_limit(now), MIN_UNSAVED_BYTES) // 4
    if now.upkeep.patches > _allowed_patches(now):
        return Folding(is_for_waste=True, gain=now.upkeep.patches - _allowed_patches(now) // 2, memory=memory)
    if _doubt_excess(now) > _doubt_slack(now):
        return Folding(is_for_waste=False, gain=_doubt_excess(now) - _doubt_slack(now) // 2, memory=memory)
    if now.upkeep.is_idle and 0 < disk_excess(now) <= now.doubt:  # the data may be within the limit after all
        return Folding(is_for_waste=False, gain=now.doubt, memory=memory)
    return None


def _are_patches_far_behind(now: Figures) -> bool:
    if now.doubt == 0 or is_hold_asked(now) or folding(now) is None:
        return False
    return now.upkeep.patches > 2 * _allowed_patches(now) or _doubt_excess(now) > 2 * _doubt_slack(now)


# -- waiting


def _are_merges_needed(now: Figures) -> bool:
    """Whether spills have left too much waste.  All but the data counts, since uncommitted pages are not dead yet."""
    upkeep = now.upkeep
    return upkeep.are_merges_behind and upkeep.segments - upkeep.data - upkeep.patches > allowed_waste(now)


def wait(now: Figures) -> Wait:
    """What writers must wait for.  They never wait for a disk that takes no data."""
    if now.is_stuck or not has_limits(now):
        return Wait.NOTHING
    if _is_unsure(now):
        return Wait.SIZE
    if _are_merges_needed(now):
        return Wait.MERGES
    if _are_patches_far_behind(now):
        return Wait.PATCHES
    if pressure(now) >= WAITING_PRESSURE:
        return Wait.CHANGES
    return Wait.LOG if _is_log_long(now) else Wait.NOTHING


def must_spill(now: Figures) -> bool:
    """Whether a writer that cannot wait must write segments itself."""
    return now.hot_memory > 0 and pressure(now) >= BLOCKING_PRESSURE


def is_failure_lasting(now: Figures) -> bool:
    """Whether writes are refused because checkpoints fail.  They go on while the changed keys have room."""
    return now.upkeep.has_failed and (pressure(now) >= WAITING_PRESSURE or _is_unsure(now))


# -- refusals


def _reserve_used(excess: int, limit: int) -> float:
    """The part of a limit's reserve that this excess takes: 0 within the limit, and above 1 beyond the reserve."""
    return max(excess, 0) / max(limit // RESERVE_PART, 1)


def has_reserve(now: Figures) -> bool:
    """Whether workers have a reserve.  At maxmemory without hot-memory they have none, as in Redis."""
    return now.hot_memory > 0 or memory_excess(now) <= 0


def is_in_last_space(now: Figures) -> bool:
    """Whether a write of a client needs the last free space of the disk."""
    return not now.is_passive and not now.is_replica and is_disk_short(now)


def verdict(now: Figures, is_worker: bool) -> Verdict:
    """Whether a request may add data."""
    memory, disk = memory_excess(now), disk_excess(now)
    of_memory = _reserve_used(memory, now.maxmemory) if has_reserve(now) else inf
    of_disk = _reserve_used(disk, now.maxdisk)
    is_stopped, is_short = max(of_memory, of_disk) > int(is_worker), not is_worker and is_in_last_space(now)
    if of_disk >= of_memory and of_disk > 0:
        return Verdict(is_worker, Limit.MAXDISK if is_stopped else Limit.NONE, now.maxdisk, disk, is_short)
    return Verdict(is_worker, Limit.MAXMEMORY if is_stopped else Limit.NONE, now.maxmemory, memory, is_short)


def is_reserve_used_up(now: Figures) -> bool:
    """Whether maxmemory or maxdisk stops even the workers."""
    return verdict(now, is_worker=True).limit is not Limit.NONE


def fits_maxmemory(size: int, maxmemory: int, is_worker: bool) -> bool:
    """Whether one value of this size may be in memory."""
    return _reserve_used(size - maxmemory, maxmemory) <= int(is_worker)


def fits_disk(now: Figures, request_bytes: int) -> bool:
    """Whether the disk has room to write a request twice, to the log and a segment.  A small one always passes."""
    return request_bytes <= SMALL_BYTES or 2 * request_bytes <= now.free


# -- checkpoints and merges


def is_pressed(now: Figures) -> bool:
    """Whether a limit needs the changed values on disk.

    This is also true after a failure.  The write is then tried again, so that the failure ends when its cause is gone.
    """
    upkeep = now.upkeep
    if now.is_passive:
        return False
    if upkeep.has_failed or upkeep.do_changes_crowd:
        return True
    if pressure(now) >= CHECKPOINT_PRESSURE or _is_log_long(now) or _is_unsure(now):
        return True
    if now.maxdisk > 0:
        is_near = data_bytes(now) + now.dirty_overhead > now.maxdisk - now.maxdisk // RESERVE_PART
        is_in_doubt = is_near and max(now.growth, upkeep.freed_pages) > max(_doubt_slack(now), SMALL_BYTES)
        if (is_in_doubt and not now.may_evict) or _unknown_excess(now) > _slack(now.maxdisk):
            return True
    return not upkeep.has_warm and min(excess_of_lists(now), now.dirty_overhead) > _slack(now.maxmemory)


def is_checkpoint_due(now: Figures) -> bool:
    """Whether a checkpoint is needed, or worth its cost."""
    upkeep, data = now.upkeep, data_bytes(now)
    if now.is_passive:
        return False
    if is_pressed(now) or upkeep.lacks_files or upkeep.has_uncommitted or folding(now) is not None:
        return True
    if not upkeep.may_rewrite and not has_limits(now):
        return False
    if upkeep.is_idle and now.dirty_overhead > 0 and (excess_of_lists(now) > 0 or disk_excess(now) > 0):
        return True  # the new records may be smaller
    # `gain`: the bytes that a checkpoint frees.  `cost`: the bytes that it writes again, which is all of a changed
    # value unless the value has pages.
    gain = upkeep.tail + upkeep.flushed + max(upkeep.replaced - now.dirty, 0) + upkeep.freed_pages
    cost = min(upkeep.replaced, now.dirty) + upkeep.rewritten_pages
    if upkeep.is_closing or now.is_reserve_spent:
        return gain >= max(CLOSING_TAIL_BYTES, cost // 2) or (not upkeep.has_backings and data > MIN_DATA_BYTES)
    least = max(upkeep.min_log, upkeep.segment_size)
    if is_disk_tight(now):
        return gain > max(min(least, data // 32), SHORT_TAIL_BYTES, cost // 2)
    if now.maxdisk > 0 or upkeep.is_idle:
        return gain > max(min(least, data // 16), MIN_DATA_BYTES, cost // 2)
    return gain >= max(least, 2 * cost)


def is_amplifying(now: Figures) -> bool:
    """Whether maxdisk forces a checkpoint that writes values whole for small changes, which patches would avoid."""
    rewritten = min(now.upkeep.replaced, now.dirty)
    is_forced = now.hot_memory == 0 and pressure(now) >= CHECKPOINT_PRESSURE
    return is_forced and rewritten > max(AMPLIFICATION * now.log, MIN_DATA_BYTES)


def is_hold_asked(now: Figures) -> bool:
    """Whether the manifest and its files should stay, because a backup may be copying them.

    Redis's recipe for backups asks for that with auto-aof-rewrite-percentage 0.
    """
    return not (now.upkeep.may_rewrite or now.upkeep.is_closing or now.upkeep.lacks_files)


def must_end_hold(now: Figures) -> bool:
    """A lack of room overrides the hold.

    Much waste overrides it too, if the server has hot-memory and has started with the hold.  Such a server must not
    fill the disk.
    """
    upkeep, most = now.upkeep, now.maxdisk
    if most == 0 and now.hot_memory > 0 and not upkeep.started_with_rewrites:
        most = max(data_bytes(now), upkeep.min_log)
    return lacks_space(now) or 0 < most < max(upkeep.tail, upkeep.uncommitted_waste)
