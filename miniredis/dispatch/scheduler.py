"""Runs the long work of one server in time slices between commands; see "Never block the reactor" in architecture.rst.

Twisted's `Cooperator` does not serve here.  It alternates between its tasks after each step, so a task with long steps
takes most of the time, and it has no priority for loading.  A task does not learn when its slice ends, which most jobs
need in order to pass on their output once for each slice.  And each step would run through interpreted code.

- All jobs share a budget of 1 ms in each turn of the reactor, so ten jobs delay clients no longer than one.  A step
  that has begun is finished.
- Jobs are served round robin.  The next one gets the time that a job leaves.
- Loading that clients wait for and a replica's catching up are *urgent*.  They raise the budget to 10 ms and run in
  every turn; the other jobs keep 1 ms of it, so that neither kind starves.
- A job or periodic task that fails is logged, and the others go on.  `scheduler.stop()` cancels all jobs.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from miniredis.dispatch.environment import DelayedCall, EngineLog, TimeSource

#: The time for all jobs together in one turn of the reactor, and the same while one of them is urgent.
BUDGET_NS: Final = 1_000_000
URGENT_BUDGET_NS: Final = 10_000_000

#: One slice of a job: takes at least one step, and stops at the given time of the monotonic clock.  Returns the seconds
#: to pause before the next slice, or None if there is none.
type Work = Callable[[int], float | None]


class Job:
    """One kind of work, which can be started again and again.  `name` is the subject of "... failed" in the log.

    An idle job does not refer to its work, so an owner that passes its own method does not end as a reference cycle.
    """

    def __init__(self, scheduler: Scheduler, name: str) -> None:
        self._scheduler = scheduler
        self.name = name
        self.work: Work | None = None
        self.is_urgent = False

    def is_scheduled(self) -> bool:
        """Whether the job waits for a slice."""
        return self.work is not None

    def start(self, work: Work, delay_s: float = 0.0, is_urgent: bool = False) -> None:
        """Run `work` from a later turn on, unless the job is scheduled already."""
        if self.work is None:
            self.work = work
            self.is_urgent = is_urgent
            self._scheduler.add(self, delay_s)

    def cancel(self) -> None:
        """Run no further slice, whatever the present one returns."""
        self._scheduler.remove(self)
        self.work = None

    def wake(self) -> None:
        self._scheduler.end_pause(self)


class Scheduler:
    """Shares one budget among the jobs, round robin.  `begin_slice` lets the engine read its clocks."""

    def __init__(self, time: TimeSource, log: EngineLog, begin_slice: Callable[[], None]) -> None:
        self._time = time
        self._log = log
        self._begin_slice = begin_slice
        self.budget_ns: int = BUDGET_NS
        self.urgent_budget_ns: int = URGENT_BUDGET_NS
        self._urgent: deque[Job] = deque()
        self._ordinary: deque[Job] = deque()
        self._paused: dict[Job, DelayedCall] = {}
        self._running: Job | None = None
        self._next_turn: DelayedCall | None = None
        self._is_in_turn = False

    def job(self, name: str) -> Job:
        return Job(self, name)

    def stop(self) -> None:
        """Cancel all jobs, and leave no timer.  Clients that wait for a job get no reply."""
        self._running = None
        for job in [*self._urgent, *self._ordinary, *self._paused]:
            job.cancel()

    # -- for Job

    def add(self, job: Job, delay_s: float) -> None:
        if delay_s > 0:
            self._paused[job] = self._time.call_later(delay_s, job.wake)
        else:
            self._queue_of(job).append(job)
            self._plan_turn()

    def remove(self, job: Job) -> None:
        if job is self._running:
            self._running = None
        if job in self._paused:
            _cancel(self._paused.pop(job))
        elif job.is_scheduled():
            self._queue_of(job).remove(job)
        if self._next_turn is not None and not self._has_jobs():
            _cancel(self._next_turn)
            self._next_turn = None

    def end_pause(self, job: Job) -> None:
        del self._paused[job]
        self._queue_of(job).append(job)
        if self._next_turn is None and not self._is_in_turn:
            self._run_turn()

    # -- turns

    def _queue_of(self, job: Job) -> deque[Job]:
        return self._urgent if job.is_urgent else self._ordinary

    def _has_jobs(self) -> bool:
        return len(self._urgent) + len(self._ordinary) + len(self._paused) > 0

    def _plan_turn(self) -> None:
        if self._next_turn is None and not self._is_in_turn and self._has_jobs():
            self._next_turn = self._time.call_later(0, self._run_turn)

    def _run_turn(self) -> None:
        self._next_turn = None
        if not self._urgent and not self._ordinary:
            return
        self._is_in_turn = True
        try:
            if self._urgent:
                self._serve(self._urgent, self.urgent_budget_ns - (self.budget_ns if self._ordinary else 0))
            self._serve(self._ordinary, self.budget_ns)
        finally:
            self._is_in_turn = False
            # Also if all jobs pause: one that wakes in this turn of the reactor must not get a second budget.
            self._plan_turn()

    def _serve(self, queue: deque[Job], budget_ns: int) -> None:
        """Give each job at most one slice.  Jobs for which no time is left are the first in the next turn."""
        end_ns = self._time.monotonic_ns() + budget_ns
        count = len(queue)
        for _ in range(count):
            self._run_slice(queue.popleft(), end_ns)
            if not queue or self._time.monotonic_ns() >= end_ns:
                return

    def _run_slice(self, job: Job, end_ns: int) -> None:
        work = job.work
        assert work is not None
        job.work = None
        self._running = job
        try:
            self._begin_slice()
            pause_s = work(end_ns)
            if pause_s is not None and self._running is job:
                job.start(work, pause_s, job.is_urgent)
        except Exception as defect:
            self._log.defect(f"{job.name} failed", defect)
        self._running = None


def _cancel(call: DelayedCall) -> None:
    if call.active():
        call.cancel()
