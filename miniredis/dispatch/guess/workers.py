"""Tells the connections of workers from those of producers.

Workers add jobs too: they retry a job that has failed, or pass on a delayed one.  Their libraries drop a job whose
request is refused, and that request is the same as a producer's.  So the connection decides:

- One that takes jobs belongs to a worker.
- One that adds jobs faster than all workers take them belongs to a producer.
- Any other may be a further connection of a worker.

The job itself may tell more (retries.py), which matters because Celery's producers connect again after each refusal.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.guess.retries import Origin

#: A verdict holds for this time after its last evidence.
VERDICT_MS: Final = 60_000
#: The jobs that a connection may add beyond those that were taken.
MAX_DEBT: Final = 2
#: The eighths of the reserve for the jobs of a connection.  The last two are for the bookkeeping of workers alone.
OF_UNKNOWN: Final = 4
OF_WORKER: Final = 6
#: Workers register before they take their first job.  Each connection may write so much for that.
REGISTRATION_BYTES: Final = 1 << 14
#: A request counts with at least this size.
REQUEST_BYTES: Final = 128


class _Habit:
    def __init__(self, takes: int) -> None:
        self.worker_until_ms: int = 0
        self.producer_until_ms: int = 0
        #: The jobs that it has added beyond those that were taken, as of this count of takes.
        self.debt: int = 0
        self.takes: int = takes
        self.registration_bytes: int = 0


class Workers:
    def __init__(self, clients: ClientTable) -> None:
        self._clients = clients
        #: By client ID.
        self._habits: dict[int, _Habit] = {}
        self._takes: int = 0
        self._last_worker: int = -1
        self._active_until_ms: int = 0

    def _habit_of(self, client_id: int) -> _Habit:
        habit = self._habits.get(client_id)
        if habit is None:
            sessions = self._clients.sessions
            if len(self._habits) > 2 * len(sessions):
                self._habits = {each: kept for each, kept in self._habits.items() if each in sessions}
            habit = self._habits[client_id] = _Habit(self._takes)
        return habit

    def note_take(self, client_id: int, finds_job: bool) -> None:
        habit = self._habit_of(client_id)
        self._last_worker, self._active_until_ms = client_id, self._clients.keyspace.clock.steady_ms + VERDICT_MS
        habit.worker_until_ms, habit.producer_until_ms = self._active_until_ms, 0
        self._takes += int(finds_job)

    def are_active(self) -> bool:
        """A worker that is still connected may be busy with a long job."""
        return (
            self._clients.keyspace.clock.steady_ms < self._active_until_ms
            or self._last_worker in self._clients.sessions
        )

    def may_register(self, client_id: int, size: int) -> bool:
        """Counts a request of this size; 0 only asks."""
        habit = self._habit_of(client_id)
        habit.registration_bytes += max(size, REQUEST_BYTES) if size else 0
        return habit.registration_bytes <= REGISTRATION_BYTES

    def is_producer(self, client_id: int) -> bool:
        return self._clients.keyspace.clock.steady_ms < self._habit_of(client_id).producer_until_ms

    def share_of_job(self, client_id: int, origin: Origin) -> int:
        """A client tries to add a job; returns the eighths of the reserve for it."""
        habit, now_ms = self._habit_of(client_id), self._clients.keyspace.clock.steady_ms
        if origin is Origin.WORKER or now_ms < habit.worker_until_ms:
            return OF_WORKER
        habit.registration_bytes = REGISTRATION_BYTES + 1
        habit.debt, habit.takes = max(habit.debt - (self._takes - habit.takes), 0) + 1, self._takes
        if habit.debt > MAX_DEBT or now_ms < habit.producer_until_ms or not self.are_active():
            habit.debt, habit.producer_until_ms = 0, now_ms + VERDICT_MS
            return 0
        return 0 if origin is Origin.PRODUCER else OF_UNKNOWN
