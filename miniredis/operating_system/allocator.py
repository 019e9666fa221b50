"""Asks glibc's allocator and Linux to take back unused memory; on other systems nothing happens.

`app/reclaiming/free_pages.py` decides when, and gives the reasons.
"""

import ctypes
import re
import sys
from array import array
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache
from mmap import PAGESIZE
from typing import ClassVar, Final

from miniredis.operating_system.c_library import c_function


class Information(ctypes.Structure):
    """struct mallinfo2 of glibc."""

    _fields_: ClassVar = [
        (name, ctypes.c_size_t)
        for name in [
            "arena",
            "ordblks",
            "smblks",
            "hblks",
            "hblkhd",
            "usmblks",
            "fsmblks",
            "uordblks",
            "fordblks",
            "keepcost",
        ]
    ]


#: Parameter numbers of glibc's mallopt.
TRIM_THRESHOLD: Final = -1
MMAP_THRESHOLD: Final = -3
#: Allocations from this size on are mapped separately, with new pages each time; the highest threshold that glibc sets
#: by itself.
MAPPED_BYTES: Final = 32 << 20
#: The threshold with which glibc never shortens the heap by itself.
NEVER: Final = -1
#: The most bytes and blocks whose pages are released in one step of about half a millisecond.
STEP_BYTES: Final = 2 << 20
BLOCKS_AT_ONCE: Final = 64
FREED_AT_ONCE: Final = 256
MADV_DONTNEED: Final = 4


class OldInformation(ctypes.Structure):
    """struct mallinfo, which every version of glibc has."""

    _fields_: ClassVar = [("arena", ctypes.c_int), ("others", ctypes.c_int * 9)]


@cache
def uses_glibc_malloc() -> bool:
    """False also if another allocator, such as tcmalloc or jemalloc, has replaced it: glibc's heap is empty then."""
    if c_function("gnu_get_libc_version") is None:
        return False
    information = ctypes.CDLL("libc.so.6").mallinfo
    information.restype = OldInformation
    return bool(information().arena)


def can_return_holes() -> bool:
    """Whether memory comes from glibc and Python's usual allocator, which a build without the global lock lacks."""
    return uses_glibc_malloc() and "t" not in getattr(sys, "abiflags", "")


class Allocator:
    """The C allocator of this process.  Unless it is glibc's, the methods do nothing."""

    def __init__(self) -> None:
        self._set, self._trim, self._information = (
            c_function(name) if uses_glibc_malloc() else None for name in ("mallopt", "malloc_trim", "mallinfo2")
        )
        if self._information is not None:
            self._information.restype = Information
        #: The free blocks below `STEP_BYTES` that were found last; `give_back` makes a system call for each.
        self.holes = 0

    def free_bytes(self) -> int:
        """Bytes that were freed but not returned to the system."""
        return int(self._information().fordblks) if self._information is not None else 0

    def keep_ready(self) -> None:
        """Keep freed memory of large values until `MemoryReturn` returns it.

        By default, glibc returns the end of the heap after every second such value, and each new value causes a page
        fault for every page.  With a high threshold it returns a long end in one call, which blocks the server.
        """
        if self._set is not None:
            self._set(TRIM_THRESHOLD, NEVER)
            self._set(MMAP_THRESHOLD, MAPPED_BYTES)

    def release_blocks(self, free_bytes: int) -> Iterator[None]:
        """Release the pages of free blocks, in steps.  Call it in the reactor: each thread has its own heap.

        glibc does not list its free blocks, so they are allocated, in falling sizes: each is then taken nearly whole.
        A size is used up when a block comes from the end of the heap.
        """
        if self._trim is None:
            return
        allocate, free, advise, sbrk = map(c_function, ("malloc", "free", "madvise", "sbrk"))
        allocate.restype = sbrk.restype = ctypes.c_void_p
        blocks = array("Q")
        size, step_bytes, self.holes = STEP_BYTES, 0, 0
        try:
            while size > PAGESIZE and free_bytes > 0 and (block := allocate(ctypes.c_size_t(size))):
                first, end = -(-block // PAGESIZE) * PAGESIZE, (block + size) // PAGESIZE * PAGESIZE
                advise(ctypes.c_void_p(first), ctypes.c_size_t(end - first), MADV_DONTNEED)
                step_bytes += max(size, STEP_BYTES // BLOCKS_AT_ONCE)
                if block < sbrk(ctypes.c_ssize_t(0)) < block + size + STEP_BYTES + PAGESIZE:
                    free(ctypes.c_void_p(block))  # it leaves room for the next try, so the heap need not grow
                    size -= size // 16
                else:
                    blocks.append(block)
                    free_bytes -= size
                    self.holes += size < STEP_BYTES
                if step_bytes + size > STEP_BYTES:
                    step_bytes = 0
                    yield
            while blocks:
                free(ctypes.c_void_p(blocks.pop()))
                if len(blocks) % FREED_AT_ONCE == 0:
                    yield
        finally:
            for block in blocks:
                free(ctypes.c_void_p(block))

    def give_back(self) -> None:
        if self._trim is not None:
            self._trim(0)


#: Lines of /proc/self/maps that describe code of a file, and data of a file that is only read.
CODE: Final = re.compile(r"([0-9a-f]+)-([0-9a-f]+) r-xp \S+ \S+ (?!0 )\d+ +/", re.ASCII)
READ_ONLY: Final = re.compile(r"([0-9a-f]+)-([0-9a-f]+) r--p \S+ \S+ (?!0 )\d+ +/", re.ASCII)
#: Bits of an entry of /proc/self/pagemap: the page is in memory, in swap space, or still the file's own.
IN_MEMORY: Final = 1 << 63
IN_SWAP: Final = 1 << 62
OF_FILE: Final = 1 << 61


def code_ranges(maps: str, lines: re.Pattern[str] = CODE) -> Iterator[tuple[int, int]]:
    """(address, size in bytes) of each mapping that `lines` matches: by default code of a file, never writable."""
    for line in maps.splitlines():
        found = lines.match(line)
        if found is not None:
            first, end = int(found[1], 16), int(found[2], 16)
            yield first, end - first


def is_unchanged(pages: Iterable[int]) -> bool:
    """Whether all of these pages, entries of /proc/self/pagemap, still have the bytes of their file.

    The loader changes addresses in libraries before it makes them read-only; such pages would lose the changes.
    """
    return all(page & OF_FILE or not page & (IN_MEMORY | IN_SWAP) for page in pages)


def release_code_pages() -> None:
    """Release the resident pages of code and constants: most were needed only for the start.

    Those that are used later are mapped again from the page cache, at the cost of a few hundred page faults of a
    microsecond.  Linux only; elsewhere this does nothing.
    """
    advise = c_function("madvise")
    if advise is None:
        return
    with suppress(OSError):
        with open("/proc/self/maps") as file:
            maps = file.read()
        for address, size in code_ranges(maps):
            advise(ctypes.c_void_p(address), ctypes.c_size_t(size), MADV_DONTNEED)
        with open("/proc/self/pagemap", "rb", buffering=0) as pagemap:
            for address, size in code_ranges(maps, READ_ONLY):
                pagemap.seek(address // PAGESIZE * 8)
                entries = pagemap.read(size // PAGESIZE * 8)
                if len(entries) == size // PAGESIZE * 8 and is_unchanged(array("Q", entries)):
                    advise(ctypes.c_void_p(address), ctypes.c_size_t(size), MADV_DONTNEED)
