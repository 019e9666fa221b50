"""How much memory this process can still use.

This is limited by the machine and by control groups (a container, or MemoryMax= of systemd).
"""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

if sys.platform == "win32":
    from miniredis.operating_system import win32

GROUPS: Final = "/sys/fs/cgroup"
#: For each version of control groups: the files with the limit and the usage, and the field of the reclaimable cache.
FILES_2: Final = ("memory.max", "memory.current", b"inactive_file ")
FILES_1: Final = ("memory.limit_in_bytes", "memory.usage_in_bytes", b"total_inactive_file ")


def available_bytes(proc: str = "/proc", groups: str = GROUPS) -> int:
    """The available memory in bytes; -1 if unknown."""
    if sys.platform == "win32":
        return int(win32.memory_status().available_physical)
    found = [_of_machine(proc), *_of_groups(proc, groups)]
    return min([size for size in found if size >= 0], default=-1)


def _of_machine(proc: str) -> int:
    with suppress(OSError), open(f"{proc}/meminfo", "rb") as file:
        for line in file:
            if line.startswith(b"MemAvailable:"):
                return int(line.split()[1]) * 1024
    return -1


def _of_groups(proc: str, groups: str) -> Iterator[int]:
    """Memory left in each control group of the process and in their parents."""
    try:
        with open(f"{proc}/self/cgroup") as file:
            lines = file.read().splitlines()
    except OSError:
        return
    for line in lines:
        _, controllers, path = line.split(":", 2)
        if controllers not in ("", "memory"):
            continue
        names = FILES_1 if controllers else FILES_2
        folder = os.path.join(groups, controllers, path.strip("/"))
        # In a container the path may be that of the host; only its last parts exist here, so try all parents.
        while folder.startswith(groups):
            yield _left_in(folder, *names)
            folder = os.path.dirname(folder.rstrip("/"))


def _left_in(folder: str, limit_file: str, used_file: str, cache_field: bytes) -> int:
    """Memory left in one group; -1 if it has no limit."""
    try:
        with open(f"{folder}/{limit_file}", "rb") as file:
            limit = int(file.read())  # ValueError for "max"
        with open(f"{folder}/{used_file}", "rb") as file:
            used = int(file.read())
        with open(f"{folder}/memory.stat", "rb") as file:
            cache = sum(int(line.split()[1]) for line in file if line.startswith(cache_field))
    except OSError, ValueError:
        return -1
    return max(limit - used + cache, 0)
