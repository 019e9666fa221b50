"""Returns unused memory to the system: free memory of the C allocator, and pages of files that only the start needed.

glibc keeps freed memory of large values for the next ones, which makes them fast: SET of a megabyte takes three times
as long if each value is mapped separately.  But after a flush of a gigabyte the process would keep most of that
memory.  So every few seconds the free memory is measured, and returned if there is much of it.

glibc's own ways to return memory hold its lock for 70 ms or more a gigabyte, and every command needs that lock.  So the
server first takes the large free blocks for itself, a few between two commands, and releases their pages.  A thread
then lets glibc return the small rest.
"""

from __future__ import annotations

import ctypes
import re
from array import array
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from mmap import PAGESIZE
from typing import Any, ClassVar, Final

from miniredis.native import from_native

#: The interval between two checks.
EVERY_NS: Final = 5_000_000_000
#: The least free memory that is returned.
WORTH_BYTES: Final = 64 << 20
#: Free memory below this fraction (1/4) of the process is kept as well: a busy server reuses it.
WORTH_SHARE: Final = 4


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
#: The size of the free blocks whose pages are released, and their number in one step of about half a millisecond.
BLOCK_BYTES: Final = 256 << 10
BLOCKS_AT_ONCE: Final = 8
FREED_AT_ONCE: Final = 256
MADV_DONTNEED: Final = 4


class Allocator:
    """The C allocator of this process.  Without glibc's functions the methods do nothing."""

    def __init__(self) -> None:
        library = self._library = ctypes.CDLL(None)
        self._set: Any = getattr(library, "mallopt", None)
        self._trim: Any = getattr(library, "malloc_trim", None)
        self._information: Any = getattr(library, "mallinfo2", None)
        if self._information is not None:
            self._information.restype = Information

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
        """Release the pages of large free blocks, in steps.  Call it in the reactor: each thread has its own heap."""
        if self._trim is None:
            return
        allocate, free, advise = self._library.malloc, self._library.free, self._library.madvise
        allocate.restype = ctypes.c_void_p
        blocks: list[int] = []
        try:
            for number in range(free_bytes // BLOCK_BYTES):
                block = allocate(ctypes.c_size_t(BLOCK_BYTES))
                if block is None:
                    break
                blocks.append(block)
                first, end = -(-block // PAGESIZE) * PAGESIZE, (block + BLOCK_BYTES) // PAGESIZE * PAGESIZE
                advise(ctypes.c_void_p(first), ctypes.c_size_t(end - first), MADV_DONTNEED)
                if number % BLOCKS_AT_ONCE == 0:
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


def growth_switch() -> Callable[[bool], object]:
    """A function that, while it is on, lets long lists grow without being copied; without C it does nothing.

    Copying a list of a million items to new pages blocks the server for tens of milliseconds.  It is normally off,
    because large values would then get new pages, too.
    """
    switch: Callable[[bool], object] = from_native("growth", "map_growing", bool)
    return switch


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
    with suppress(OSError, AttributeError):
        with open("/proc/self/maps") as file:
            maps = file.read()
        advise = ctypes.CDLL(None).madvise
        for address, size in code_ranges(maps):
            advise(ctypes.c_void_p(address), ctypes.c_size_t(size), MADV_DONTNEED)
        with open("/proc/self/pagemap", "rb", buffering=0) as pagemap:
            for address, size in code_ranges(maps, READ_ONLY):
                pagemap.seek(address // PAGESIZE * 8)
                entries = pagemap.read(size // PAGESIZE * 8)
                if len(entries) == size // PAGESIZE * 8 and is_unchanged(array("Q", entries)):
                    advise(ctypes.c_void_p(address), ctypes.c_size_t(size), MADV_DONTNEED)


class MemoryReturn:
    """Decides when to return memory to the system.

    `in_thread` runs a function without blocking the reactor; `in_reactor` runs it in the reactor's next turn, and may
    be called from any thread.
    """

    def __init__(
        self,
        allocator: Allocator,
        rss_bytes: Callable[[], int],
        monotonic_ns: Callable[[], int],
        in_thread: Callable[[Callable[[], None]], object],
        in_reactor: Callable[[Callable[[], None]], object] | None = None,
    ) -> None:
        self.allocator = allocator
        self.rss_bytes = rss_bytes
        self.monotonic_ns = monotonic_ns
        self.in_thread = in_thread
        self.in_reactor = in_reactor or in_thread
        #: The steps of a return that is under way.
        self._steps: Iterator[None] | None = None
        self._next_ns = monotonic_ns() + EVERY_NS
        self._start_bytes = rss_bytes()
        #: The resident and the free memory after the last return, or at the start.
        self._left_bytes = self._start_bytes
        self._returned_bytes = 0

    def return_unused(self) -> None:
        """Return memory if the interval has passed and there is enough; called in each round of upkeep."""
        now_ns = self.monotonic_ns()
        if now_ns < self._next_ns:
            return
        self._next_ns = now_ns + EVERY_NS
        if self._steps is None and self.rss_bytes() > self._start_bytes + WORTH_BYTES:
            self.in_thread(self._measure)

    def purge(self) -> None:
        """Return all free memory, however little, for MEMORY PURGE."""
        self.in_thread(self.allocator.give_back)

    def _measure(self) -> None:
        free_bytes, rss_bytes = self.allocator.free_bytes(), self.rss_bytes()
        self._returned_bytes = min(self._returned_bytes, free_bytes)
        # glibc still counts returned memory as free, so check that more was freed, or that the process has grown.
        new_bytes = max(free_bytes - self._returned_bytes, rss_bytes - self._left_bytes)
        if new_bytes > WORTH_BYTES and free_bytes > max(WORTH_BYTES, rss_bytes // WORTH_SHARE):
            self._steps = self.allocator.release_blocks(free_bytes)
            self.in_reactor(self._release_some)

    def _release_some(self) -> None:
        steps, self._steps = self._steps, None
        for _ in steps or ():
            self._steps = steps
            self.in_reactor(self._release_some)
            return
        self.in_thread(self._give_back_rest)

    def _give_back_rest(self) -> None:
        self.allocator.give_back()
        self._left_bytes, self._returned_bytes = self.rss_bytes(), self.allocator.free_bytes()
