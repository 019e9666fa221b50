"""Count the work of a function: unlike its time, a count is the same on a slow or busy machine.

Counted are the lines of Python that run, so tests that use this are marked `interpreted`.  A loop in C
runs no line: `allocated_bytes` shows those that copy, and bench/targets.py times the others.
"""

import gc
import operator
import sys
import tracemalloc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any


class LineCounter:
    """A trace function."""

    lines = 0

    def __call__(self, frame: FrameType, event: str, argument: object) -> LineCounter:
        self.lines += event == "line"
        return self


@contextmanager
def counting_lines(in_thread: Callable[[Callable[[], Any]], Any] = operator.call) -> Iterator[LineCounter]:
    """Count the lines of this thread, or of the one in which `in_thread` calls a function."""
    counter = LineCounter()
    before = in_thread(sys.gettrace)
    collects = gc.isenabled()
    gc.disable()  # the finalizers of what other tests have left would count
    in_thread(lambda: sys.settrace(counter))
    try:
        yield counter
    finally:
        in_thread(lambda: sys.settrace(before))
        if collects:
            gc.enable()


def executed_lines(call: Callable[[], object]) -> int:
    """The number of lines that `call` runs in this thread."""
    with counting_lines() as counter:
        call()
    return counter.lines


@contextmanager
def tracing_memory() -> Iterator[Callable[[], tuple[int, int]]]:
    """Yields a function that returns the bytes that are allocated now, and the most at one time."""
    tracemalloc.start()
    try:
        yield tracemalloc.get_traced_memory
    finally:
        tracemalloc.stop()


def allocated_bytes(call: Callable[[], object]) -> int:
    """The most memory that `call` has allocated at one time."""
    with tracing_memory() as traced:
        call()
        return traced()[1]


def assert_lines_at_most(times: float, larger: Callable[[], object], smaller: Callable[[], object]) -> None:
    """Check that `larger` runs at most `times` as many lines as `smaller`."""
    many, few = executed_lines(larger), executed_lines(smaller)
    assert many <= times * few, f"{many:,} lines against {few:,}; {times} times as many are allowed"
