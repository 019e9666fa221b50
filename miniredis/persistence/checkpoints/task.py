"""Runs steps that alternate between the server's thread and the disk, in the background or at once."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from miniredis.dispatch.executor import Engine
from miniredis.keyspace.segments.segment import DiskRead
from miniredis.persistence.disk import InThread
from miniredis.persistence.file_step import FileStep


def in_background(work: Callable[[], None]) -> Iterator[object]:
    """The step of a task that runs `work` in the thread.  Raises its OSError."""
    problems: list[OSError | None] = []
    step = FileStep(work, problems.append)
    yield step
    step.complete()
    if problems[0] is not None:
        raise problems[0]


class Task:
    """A thread runs each DiskRead and FileStep that `steps` yields.  `on_end` gets the exception, or None."""

    def __init__(
        self, engine: Engine, in_thread: InThread, steps: Iterator[object], on_end: Callable[[Exception | None], None]
    ) -> None:
        self._engine = engine
        self._in_thread = in_thread
        self._running: tuple[Iterator[object], Callable[[Exception | None], None]] | None = (steps, on_end)
        self._job = engine.scheduler.job("writing segments")
        self._resume()

    def finish(self) -> None:
        """Take all remaining steps now."""
        self._job.cancel()
        while self._running is not None:
            self._step()

    def _resume(self, problem: OSError | None = None) -> None:
        if self._running is not None:
            self._job.start(self._slice)

    def _slice(self, end_ns: int) -> float | None:
        while self._running is not None:
            work = self._step()
            if isinstance(work, DiskRead | FileStep):
                self._in_thread(work.run, self._resume)
                break
            if self._engine.time.monotonic_ns() >= end_ns:
                return 0.0
        return None

    def _step(self) -> object:
        assert self._running is not None
        steps, on_end = self._running
        try:
            return next(steps)
        except Exception as end:
            self._running = None
            if not isinstance(end, StopIteration | OSError):
                self._engine.log.defect("writing segments failed", end)
            on_end(None if isinstance(end, StopIteration) else end)
        return None
