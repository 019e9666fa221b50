"""The clock in C, which is compiled here, is that of Python."""

import time
from pathlib import Path

from miniredis import real_time
from miniredis.server.clock import monotonic_ns
from native_build import build_native


def test_readings_lie_between_those_of_python_and_do_not_change(tmp_path: Path) -> None:
    read = build_native("clock", tmp_path).monotonic_ns
    readings = []
    for _ in range(100):
        read()  # the next reading reuses this object
        readings += [time.monotonic_ns(), read(), time.monotonic_ns(), read()]
    assert readings == sorted(readings)


def test_the_server_has_the_same_clock_as_other_code() -> None:
    assert real_time.clock.monotonic_ns() <= monotonic_ns() <= real_time.clock.monotonic_ns()
