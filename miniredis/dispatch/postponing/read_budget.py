"""Limits the time of searches in each turn of the reactor, so that a GET does not wait behind fifty of them.

The first slice of a search runs as a command, outside of the scheduler's budget.  Once the first slices of several
clients have taken as long as that budget, further searches are postponed to later turns.
"""

from typing import Final

from miniredis.commands.declaration import Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.gates import GATE_READ_BUDGET, SLICED_READS
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.scheduler import Scheduler

#: The first slice of a lone search lasts so many times the scheduler's budget: most end within that, and need no job.
FIRST_SLICE: Final = 2
#: A turn wakes twice as many searches as the last one has run, and at least so many.
MIN_WOKEN: Final = 8


class ReadBudget(Rule):
    """The time that searches have taken in this turn, and those that wait for the next."""

    def __init__(self, admission: Admission, scheduler: Scheduler, time: TimeSource) -> None:
        self._admission = admission
        self._scheduler = scheduler
        self._time = time
        self._job = scheduler.job("waking searches")
        self._queue = WaitQueue(self._left)
        #: The names of the commands that have used up the budget at some time.
        self._searches: set[bytes] = set()
        self._spent_ns: int = 0
        self._count: int = 0
        self._last_client_id: int = 0
        #: The client that has left the queue last in this turn: the rest of its pipeline need not queue again.
        self._served_id: int = 0
        admission.rules[GATE_READ_BUDGET] = self

    def first_slice_ns(self) -> int:
        is_crowded = self._admission.gates & SLICED_READS != 0
        return self._scheduler.budget_ns * (1 if is_crowded else FIRST_SLICE)

    def first_slice_end_ns(self) -> int:
        return self._time.monotonic_ns() + self.first_slice_ns()

    def count(self, session: Session, began_ns: int) -> None:
        """Count a first slice that has just ended."""
        self._spent_ns += self._time.monotonic_ns() - began_ns
        self._count += 1
        if session.id != self._last_client_id and self._is_spent() and session.last_command is not None:
            self._searches.add(session.last_command.full_name)
            self._admission.gates |= GATE_READ_BUDGET
            self._job.start(self._begin_turn)
        self._last_client_id = session.id

    def _is_spent(self) -> bool:
        return self._spent_ns > 0 and self._spent_ns >= self._scheduler.budget_ns

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if command.full_name not in self._searches or not session.may_wait():
            return None
        if self._is_spent() or (session.id != self._served_id and self._queue.has_older_than(session.retried)):
            self._job.start(self._begin_turn)
            return self._queue
        return None

    def _left(self, client_id: int) -> None:
        self._served_id = client_id
        self._job.start(self._begin_turn)

    def _begin_turn(self, end_ns: int) -> float | None:
        left = max(2 * self._count, MIN_WOKEN)
        self._spent_ns = self._count = self._served_id = 0
        if self._queue.is_empty():
            self._admission.gates &= ~GATE_READ_BUDGET
        for request in self._queue.requests.values():
            if left == 0:
                break
            if not request.is_woken:
                request.wake()
                left -= 1
        return None
