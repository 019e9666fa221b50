"""When freed memory is returned to the system: once after much was freed, and on request."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from miniredis.app.reclaiming.free_pages import EVERY_NS, MAX_TRIMMED_HOLES, MemoryReturn
from miniredis.operating_system.allocator import (
    IN_MEMORY,
    IN_SWAP,
    OF_FILE,
    READ_ONLY,
    Allocator,
    code_ranges,
    is_unchanged,
    release_code_pages,
)
from native_build import build_native

MEGABYTE = 1 << 20


class Heap(Allocator):
    """An allocator whose figures the test sets."""

    def __init__(self) -> None:
        super().__init__()
        self.free = 0
        self.resident = 50 * MEGABYTE
        self.given = self.steps = 0

    def free_bytes(self) -> int:
        return self.free

    def release_blocks(self, free_bytes: int) -> Iterator[None]:
        for _ in range(3):
            self.steps += 1
            yield

    def give_back(self) -> None:
        # In glibc, memory that was returned to the system still counts as free.
        self.given += 1
        self.resident = max(self.resident - self.free, 50 * MEGABYTE)


class FakeProcess:
    def __init__(self) -> None:
        self.now_ns = 0
        self.heap = Heap()
        self.threads: list[Callable[[], None]] = []
        self.memory = MemoryReturn(self.heap, lambda: self.heap.resident, lambda: self.now_ns, self.threads.append)

    def pass_time(self) -> None:
        self.now_ns += EVERY_NS
        self.memory.return_unused()
        while self.threads:
            self.threads.pop()()


@pytest.fixture
def process() -> FakeProcess:
    return FakeProcess()


def test_much_free_memory_is_returned_to_the_system(process) -> None:
    process.heap.resident = 1000 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 0, "it is in use"
    process.heap.free = 940 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 1
    assert process.heap.resident == 60 * MEGABYTE


def test_memory_is_returned_again_only_after_it_has_grown(process) -> None:
    process.heap.resident = 1000 * MEGABYTE
    process.heap.free = 940 * MEGABYTE
    for _ in range(5):
        process.pass_time()
    assert process.heap.given == 1
    process.heap.resident = 500 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 2, "as much has come since"


def test_memory_that_is_freed_after_a_return_is_returned_too(process) -> None:
    process.heap.resident = 1000 * MEGABYTE
    process.heap.free = 400 * MEGABYTE
    process.pass_time()
    process.pass_time()
    assert process.heap.given == 1
    process.heap.free = 940 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 2


def test_a_moderate_amount_of_free_memory_is_kept(process) -> None:
    process.heap.resident = 1000 * MEGABYTE
    process.heap.free = 200 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 0


def test_a_small_process_returns_no_memory(process) -> None:
    process.heap.free = 40 * MEGABYTE
    process.pass_time()
    assert process.heap.given == 0


def test_free_memory_is_checked_only_at_intervals(process) -> None:
    process.heap.resident = 1000 * MEGABYTE
    process.heap.free = 940 * MEGABYTE
    process.now_ns += EVERY_NS - 1
    process.memory.return_unused()
    assert process.threads == []


def test_large_blocks_are_released_in_turns_of_the_reactor_before_the_rest(process) -> None:
    turns: list[Callable[[], None]] = []
    process.memory.in_reactor = turns.append
    process.heap.resident = 1000 * MEGABYTE
    process.heap.free = 940 * MEGABYTE
    for steps in range(4):
        process.pass_time()
        assert (process.heap.steps, process.heap.given, len(turns)) == (steps, 0, 1)
        turns.pop()()
    process.threads.pop()()
    assert (process.heap.given, turns) == (1, [])


def test_little_memory_is_returned_on_request_and_one_return_runs_at_a_time(process) -> None:
    process.heap.free = 5 * MEGABYTE
    process.memory.return_freed()
    process.memory.return_freed()
    while process.threads:
        process.threads.pop(0)()
    assert (process.heap.steps, process.heap.given) == (3, 1)


def test_a_heap_with_many_holes_is_released_only_in_steps(process) -> None:
    process.heap.holes = MAX_TRIMMED_HOLES + 1
    process.memory.return_freed()
    process.pass_time()
    assert (process.heap.steps, process.heap.given) == (3, 0)


def test_memory_purge_always_returns_memory(process) -> None:
    process.memory.purge()
    process.threads.pop()()
    assert process.heap.given == 1


def test_the_real_allocator_reports_and_returns_free_memory() -> None:
    allocator = Allocator()
    assert allocator.free_bytes() >= 0
    allocator.give_back()


LARGE_VALUES = """
from resource import RUSAGE_SELF, getrusage
from miniredis.operating_system.allocator import Allocator
Allocator().keep_ready()
kept = [bytes(1 << 20) for _ in range(4)]
before = getrusage(RUSAGE_SELF).ru_minflt
for number in range(400):
    kept[number % 4] = b""
    kept[number % 4] = bytes(1 << 20)
print(getrusage(RUSAGE_SELF).ru_minflt - before)
"""


def test_memory_of_deleted_large_values_is_reused() -> None:
    printed = subprocess.run([sys.executable, "-c", LARGE_VALUES], check=True, capture_output=True, text=True).stdout
    assert int(printed) < 4 * 256, "pages that had to be asked for, of 102,400 that were used"


FREED_VALUES = """
from miniredis.operating_system.allocator import Allocator
def resident():
    return int(open("/proc/self/statm").read().split()[1])
allocator = Allocator()
allocator.keep_ready()
pages = [resident()]
values = [bytes([number]) * (1 << 20) for number in range(200)]
pages.append(resident())
kept = values[:100:10]
del values
pages.append(resident())
for _ in allocator.release_blocks(allocator.free_bytes()):
    pages.append(resident())
assert kept == [bytes([number]) * (1 << 20) for number in range(0, 100, 10)]
print(*pages)
"""


@pytest.mark.medium
def test_freed_memory_leaves_the_process_in_small_steps() -> None:
    empty, *pages = map(int, subprocess.check_output([sys.executable, "-c", FREED_VALUES]).split())
    used = pages[0] - empty
    assert pages[-1] - empty < used / 8
    assert max(before - after for before, after in pairwise(pages)) < used / 50


SCATTERED_VALUES = """
from miniredis.operating_system.allocator import Allocator
def pages():
    return open("/proc/self/statm").read().split()[:2]
def value(number):
    return bytes([number % 251]) * (10_000 + 7 * number)
allocator = Allocator()
allocator.keep_ready()
print(*pages())
kept = [value(number) for number in range(3000)][3::4]
for _ in range(12):
    print(*pages())
    list(allocator.release_blocks(allocator.free_bytes()))
assert kept == [value(number) for number in range(3, 3000, 4)]
assert 750 <= allocator.holes < 1500
"""


@pytest.mark.medium
def test_holes_between_values_leave_the_process_and_the_heap_does_not_keep_growing() -> None:
    figures = list(map(int, subprocess.check_output([sys.executable, "-c", SCATTERED_VALUES]).split()))
    mapped, (empty, full, released, *_) = figures[::2], figures[1::2]
    assert released - empty < (full - empty) * 0.4
    assert mapped[-1] - mapped[2] < (full - empty) * 0.1


GROWING_LISTS = """
import sys
from resource import RUSAGE_SELF, getrusage
from miniredis.operating_system.allocator import Allocator
sys.path.insert(0, sys.argv[1])
import _growth
Allocator().keep_ready()
_growth.map_growing(sys.argv[2] == "on")
lists, most = [[], []], 0
for number in range(1000):
    before = getrusage(RUSAGE_SELF).ru_minflt
    for each in lists:
        each += [number] * 1000
    most = max(most, getrusage(RUSAGE_SELF).ru_minflt - before)
assert lists[0][::1000] == lists[1][999::1000] == list(range(1000))
print(most)
"""
SHORTER_GROWING_LISTS = GROWING_LISTS.replace("range(1000)", "range(40)")


def test_long_lists_keep_their_items_while_they_are_mapped(tmp_path: Path) -> None:
    folder = Path(build_native("growth", tmp_path).__file__).parent
    # Only Python's own allocator passes large blocks to the function that the module replaces.
    environment = {**os.environ, "PYTHONMALLOC": "pymalloc"}
    subprocess.run([sys.executable, "-c", SHORTER_GROWING_LISTS, str(folder), "on"], env=environment, check=True)


def test_long_lists_can_grow_without_being_copied(tmp_path: Path) -> None:
    folder = Path(build_native("growth", tmp_path).__file__).parent
    command = [sys.executable, "-c", GROWING_LISTS, str(folder)]
    off, on = (int(subprocess.check_output([*command, switch])) for switch in ("off", "on"))
    assert on < off / 4, "the most new pages in one step"


def test_growing_lists_are_not_mapped_under_the_allocator_for_debugging(tmp_path: Path) -> None:
    folder = Path(build_native("growth", tmp_path).__file__).parent
    program = SHORTER_GROWING_LISTS + "print(open('/proc/self/status').read().split('VmHWM:')[1].split()[0])"
    environment = {**os.environ, "PYTHONMALLOC": "debug"}
    peak_kb = subprocess.check_output([sys.executable, "-c", program, str(folder), "on"], env=environment).split()[-1]
    assert int(peak_kb) < 500_000


USES_OF_GLIBC = """
from miniredis.operating_system.allocator import Allocator, can_return_holes
print(can_return_holes(), Allocator()._trim is not None)
"""


@pytest.mark.external  # Debian's redis-server brings jemalloc
@pytest.mark.parametrize(("library", "uses"), [("", b"True True\n"), ("libjemalloc.so.2", b"False False\n")])
def test_an_allocator_that_replaces_that_of_glibc_is_left_alone(library: str, uses: bytes) -> None:
    environment = {**os.environ, "LD_PRELOAD": library}
    assert subprocess.check_output([sys.executable, "-c", USES_OF_GLIBC], env=environment) == uses


def test_without_glibc_the_allocator_does_nothing() -> None:
    allocator = Allocator()
    allocator._trim = allocator._information = allocator._set = None
    allocator.keep_ready()
    assert allocator.free_bytes() == 0
    assert list(allocator.release_blocks(MEGABYTE)) == []
    allocator.give_back()


MAPS = """\
5581e4000000-5581e4001000 r--p 00000000 08:01 1311 /usr/bin/python3.11
5581e4001000-5581e4003000 r-xp 00001000 08:01 1311 /usr/bin/python3.11
5581e4003000-5581e4004000 rw-p 00003000 08:01 1311 /usr/bin/python3.11
7f0000000000-7f0000001000 r-xp 00000000 00:00 0
7f0000002000-7f0000005000 rwxp 00000000 08:01 99 /tmp/made here
7f0000010000-7f0000014000 r-xp 00000000 08:01 99 /usr/lib/libc.so.6
7ffd00000000-7ffd00002000 r-xp 00000000 00:00 0                          [vdso]
"""


def test_only_read_only_code_pages_of_files_are_released() -> None:
    assert list(code_ranges(MAPS)) == [(0x5581E4001000, 0x2000), (0x7F0000010000, 0x4000)]


def test_constants_of_files_are_released_unless_the_loader_changed_them() -> None:
    assert list(code_ranges(MAPS, READ_ONLY)) == [(0x5581E4000000, 0x1000)]
    assert is_unchanged([0, IN_MEMORY | OF_FILE])
    assert not is_unchanged([IN_MEMORY | OF_FILE, IN_MEMORY]), "the loader changed the second page"
    assert not is_unchanged([IN_SWAP])


RESIDENT = """
import sys
from miniredis.operating_system.allocator import release_code_pages
def rss():
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1])
import decimal, json, sqlite3, ssl, unicodedata
before = rss()
release_code_pages()
after = rss()
assert json.loads("[1]") == [1] and ssl.create_default_context() and unicodedata.name("a")
print(before - after)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_releasing_pages_makes_the_process_smaller() -> None:
    printed = subprocess.run([sys.executable, "-c", RESIDENT], check=True, capture_output=True, text=True).stdout
    assert int(printed) > 256, "pages"


def test_released_code_pages_are_loaded_again_when_used() -> None:
    release_code_pages()
    assert sorted([3, 1, 2]) == [1, 2, 3]
