"""Tells the connections of workers from those of producers, while room is short.

Workers add jobs too: they retry a job that has failed, or pass on a delayed one.  Their libraries drop a job whose
request is refused, and that request is the same as a producer's (producers.py).  So the connection decides:

- One that takes jobs belongs to a worker.
- One that adds jobs faster than all workers take them belongs to a producer.
- Any other may be a further connection of a worker, since it adds at most one job for each that was taken.

The likelier a worker, the more of the reserve a connection may use for jobs.  A new one gets least, because Celery's
producers connect again after each refusal, and so escape their verdict.  The job itself may tell more (retries.py):
a retry gets the share of a worker on any connection, and a job with a producer's ID gets nothing on a new one.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.retries import Origin

#: A verdict holds for this time after its last evidence.
VERDICT_MS: Final = 60_000
#: The jobs that a connection may add beyond those that were taken.
MAX_DEBT: Final = 2
#: A producer becomes a worker by so many takes in a row.  Its script may tidy up now and then, which looks like one.
TAKES_IN_A_ROW: Final = 3
#: The eighths of the reserve for the jobs of a connection.  The last two are for the bookkeeping of workers alone.
OF_NEW_WITHOUT_WORKERS: Final = 1
OF_NEW: Final = 4
OF_KNOWN: Final = 5
OF_WORKER: Final = 6


class _Habit:
    def __init__(self, takes: int) -> None:
        self.worker_until_ms: int = 0
        self.producer_until_ms: int = 0
        #: The jobs that it has added beyond those that were taken, as of this count of takes.
        self.debt: int = 0
        self.takes: int = takes
        #: Its own takes since it last tried to add a job.
        self.takes_in_a_row: int = 0
        #: Whether it has added a job to the reserve, or took one.
        self.is_known = False
        #: Of the last job that it has tried to add.
        self.origin = Origin.UNKNOWN


class Workers:
    def __init__(self, clients: ClientTable) -> None:
        self._clients = clients
        #: By client ID.
        self._habits: dict[int, _Habit] = {}
        self._takes: int = 0
        self._active_until_ms: int = 0

    def _habit_of(self, client_id: int) -> _Habit:
        habit = self._habits.get(client_id)
        if habit is None:
            sessions = self._clients.sessions
            if len(self._habits) > 2 * len(sessions):
                self._habits = {each: kept for each, kept in self._habits.items() if each in sessions}
            habit = self._habits[client_id] = _Habit(self._takes)
        return habit

    def note_take(self, client_id: int, finds_queue: bool, by_script: bool = False) -> None:
        """A client asks for a job, or acknowledges one."""
        habit = self._habit_of(client_id)
        habit.takes_in_a_row += 1
        if by_script and habit.takes_in_a_row < TAKES_IN_A_ROW and self.is_producer(client_id):
            return
        habit.worker_until_ms, habit.producer_until_ms = self._clients.keyspace.now_ms + VERDICT_MS, 0
        habit.is_known = True
        if finds_queue:
            self.count_take()

    def count_take(self) -> None:
        self._takes += 1
        self._active_until_ms = self._clients.keyspace.now_ms + VERDICT_MS

    def note_accepted(self, client_id: int) -> None:
        self._habit_of(client_id).is_known = True

    def share_of(self, client_id: int) -> int:
        """The eighths of the reserve that a client may use for jobs."""
        habit, now_ms = self._habit_of(client_id), self._clients.keyspace.now_ms
        if habit.origin is Origin.WORKER:
            return OF_WORKER
        if now_ms < habit.producer_until_ms:
            return 0
        if now_ms < habit.worker_until_ms:
            return OF_WORKER
        if habit.origin is Origin.PRODUCER and not habit.is_known:
            return 0
        if now_ms >= self._active_until_ms:
            return OF_NEW_WITHOUT_WORKERS
        return OF_KNOWN if habit.is_known else OF_NEW

    def note_push(self, client_id: int, origin: Origin) -> None:
        """A client tries to add a job."""
        habit = self._habit_of(client_id)
        habit.origin, habit.takes_in_a_row = origin, 0
        if origin is Origin.WORKER:
            return
        habit.debt, habit.takes = max(habit.debt - (self._takes - habit.takes), 0) + 1, self._takes
        now_ms = self._clients.keyspace.now_ms
        if (habit.debt > MAX_DEBT or now_ms < habit.producer_until_ms) and now_ms >= habit.worker_until_ms:
            habit.debt, habit.producer_until_ms = 0, now_ms + VERDICT_MS

    def is_producer(self, client_id: int) -> bool:
        return self._clients.keyspace.now_ms < self._habit_of(client_id).producer_until_ms
