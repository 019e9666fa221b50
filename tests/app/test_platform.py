"""Figures that are read from the operating system."""

from collections.abc import Callable

from miniredis.app.platform import last_known, queued_reader, rss_reader


def readings(*found: int | OSError) -> Callable[[], int]:
    left = iter(found)

    def read() -> int:
        reading = next(left)
        if isinstance(reading, OSError):
            raise reading
        return reading

    return read


def test_the_last_figure_is_returned_while_no_file_can_be_opened() -> None:
    full = OSError(24, "Too many open files")
    read = last_known(readings(full, 5, full, full, 7))
    assert [read() for _ in range(5)] == [0, 5, 5, 5, 7]


def test_resident_memory_and_run_queue_delay_are_read() -> None:
    assert rss_reader()() > 1 << 20
    read = queued_reader()
    before = read()
    assert read() >= before >= 0


def test_waits_for_a_processor_are_counted_while_no_file_can_be_opened() -> None:
    full = OSError(24, "Too many open files")
    read = queued_reader(readings(5, 7, full, full, 90, 93), readings(100, 110, 170, 200, 210, 300))
    assert [read() for _ in range(6)] == [5, 7, 67, 97, 107, 110]
