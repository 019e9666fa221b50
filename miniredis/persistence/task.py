"""Runs a generator whose steps alternate between the server's thread and the disk, in the background or at once.

The generator yields None where a time slice may end, a DiskRead or FileStep for a thread, and PAUSE.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from miniredis.data_folder.disk import InThread
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.scheduler import Scheduler
from miniredis.keyspace.segments.segment import DiskRead
from miniredis.persistence.file_step import FileStep

#: The task waits until its owner calls `resume`.
PAUSE: Final = object()


class LogStep(FileStep):
    """A step that must keep its order among the syncs of the log.  The task goes on right after it."""


def in_background(work: Callable[[], None], kind: type[FileStep] = FileStep) -> Iterator[object]:
    """The step of a task that runs `work` in a thread.  Raises its OSError."""
    problems: list[OSError | None] = []
    step = kind(work, problems.append)
    yield step
    step.complete()
    if problems[0] is not None:
        raise problems[0]


class Task:
    """Runs one generator at a time.  `on_end` gets its exception, or None."""

    def __init__(
        self,
        log: EngineLog,
        scheduler: Scheduler,
        time: TimeSource,
        in_thread: InThread,
        in_log_thread: InThread,
        on_end: Callable[[Exception | None], None],
    ) -> None:
        self._log = log
        self._time = time
        self._in_thread = in_thread
        self._in_log_thread = in_log_thread
        self._on_end = on_end
        self._job = scheduler.job("writing segments")
        #: None between generators, and while a step runs.
        self._steps: Iterator[object] | None = None
        #: What the generator has yielded last.
        self._awaited: object = None

    def start(self, steps: Iterator[object]) -> None:
        """The first step runs at once."""
        self._steps = steps
        self._go_on()

    def run(self, steps: Iterator[object]) -> None:
        """Take all steps now."""
        self._steps = steps
        self.run_while(lambda: True)

    def resume(self) -> None:
        if self._awaited is PAUSE:
            self._go_on()

    def run_while(self, condition: Callable[[], bool]) -> None:
        """Take steps now, and block for the disk.  The remaining ones run in the background."""
        if self._steps is not None and condition():
            while self._steps is not None and condition():
                self._step(self._steps)
            self._wait()

    def _go_on(self) -> None:
        if self._steps is not None:
            self._step(self._steps)
            self._wait()

    def _wait(self) -> None:
        work = self._awaited
        if isinstance(work, DiskRead | FileStep):
            in_thread = self._in_log_thread if isinstance(work, LogStep) else self._in_thread
            in_thread(work.run, partial(self._has_run, work))
        elif work is None and self._steps is not None:
            self._job.start(self._slice)

    def _has_run(self, work: object, problem: OSError | None) -> None:
        if work is not self._awaited:
            return  # `run_while` has passed this step
        self._awaited = None
        if isinstance(work, LogStep):
            self._go_on()
        else:
            self._wait()

    def _slice(self, end_ns: int) -> float | None:
        while self._steps is not None and self._awaited is None:
            if self._step(self._steps) is not None:
                self._wait()
                break
            if self._time.monotonic_ns() >= end_ns:
                return 0.0
        return None

    def _step(self, steps: Iterator[object]) -> object:
        self._steps = self._awaited = None
        try:
            found = next(steps)
        except Exception as end:
            if not isinstance(end, StopIteration | OSError):
                self._log.defect("writing the append only files failed", end)
            self._on_end(None if isinstance(end, StopIteration) else end)
        else:
            self._steps = steps
            self._awaited = found if found is PAUSE or isinstance(found, DiskRead | FileStep) else None
        return self._awaited
