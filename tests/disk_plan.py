"""The formula of docs/sizing.rst for the disk that a folder needs with hot-memory or maxdisk."""

from miniredis.keyspace.segments import merging, output
from miniredis.persistence.checkpoints import policy, reserve

DATA_FACTOR, CHANGES_FACTOR, LOG_FACTOR, FIXED_MB = 1.7, 4, 2, 30


def fixed_bytes() -> int:
    """What the manual rounds up to FIXED_MB.  It follows from constants that tests shrink."""
    segments = 5.25 * output.MIN_SEGMENT_BYTES  # a merge, its part of the reserve, patches, and two logs
    least = merging.MIN_WASTE_BYTES + CHANGES_FACTOR * policy.MIN_UNSAVED_BYTES + policy.MIN_DATA_BYTES
    return int(segments + least + 1.25 * reserve.MIN_BYTES)


def free_bytes() -> int:
    """The part of FIXED_MB that no file takes, but that must be free for writes to be admitted."""
    return reserve.MIN_BYTES + reserve.MARGIN_BYTES


def planned_bytes(config, data: int, largest: int) -> int:
    """The most that the folder takes.  `largest`: the large values that are in use at a time."""
    changes = min(data, (config.int("hot-memory") or config.int("maxdisk") // 8) + largest)
    log = config.int("auto-aof-rewrite-min-size")
    return int(DATA_FACTOR * data) + CHANGES_FACTOR * changes + LOG_FACTOR * log + fixed_bytes()
