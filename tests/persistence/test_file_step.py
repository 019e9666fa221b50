"""Work that waits for the disk: it runs once, in the thread or in the caller that cannot wait for the thread."""

import weakref
from threading import Event, Thread

from miniredis.persistence.file_step import FileStep


def test_the_callback_of_a_file_step_runs_once_with_its_error() -> None:
    done: list[object] = []

    def fail() -> None:
        done.append("work")
        raise OSError(28, "No space left on device")

    step = FileStep(fail, lambda problem: done.append(problem.errno if problem else None))
    step.complete()
    step.run()
    step.follow()
    assert done == ["work", 28]


def test_complete_waits_for_a_file_step_that_runs_in_the_thread() -> None:
    begun, may_end = Event(), Event()
    done: list[str] = []

    def work() -> None:
        begun.set()
        may_end.wait(10)
        done.append("work")

    step = FileStep(work, lambda problem: done.append("follow"))
    thread = Thread(target=step.run)
    thread.start()
    assert begun.wait(10)
    releaser = Thread(target=may_end.set)
    releaser.start()
    step.complete()
    assert done == ["work", "follow"]
    thread.join()
    releaser.join()


def test_a_lack_of_memory_is_a_failure_of_the_step() -> None:
    problems: list[OSError | None] = []
    FileStep(lambda: bytes(1 << 62), problems.append).complete()
    assert "MemoryError" in str(problems[0])


def test_a_completed_step_is_freed_without_the_garbage_collector():
    def completed():
        step = FileStep(bool, lambda problem: step)
        step.complete()
        return weakref.ref(step)

    assert completed()() is None
