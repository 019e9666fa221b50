"""Recognises the retry of a job by its ID, whatever connection sends it.

A worker may open a connection for its first retry, and a producer may open one after each refusal.  Only the job tells
them apart: a retry has the ID of a job that was just taken.  So has a job that names its parent.

An *ID* is a long hexadecimal word or a UUID near either end of a job.  Jobs also have the IDs of their producers.  But
such an ID is in many jobs that are added or taken.  That of a job returns once after each take, and only a few times.
"""

from __future__ import annotations

import re
from collections import deque
from enum import Enum, auto
from typing import Final

#: The bytes at the start and at the end of a job that are searched; its arguments are usually between them.
HEAD_BYTES: Final = 256
TAIL_BYTES: Final = 512
#: A new job is searched further from its end, since a text about its arguments may follow the ID of its parent.
NEW_TAIL_BYTES: Final = 4096
#: The number of taken jobs that are remembered, and that of their IDs.
MAX_JOBS: Final = 256
MAX_IDS: Final = 1024
#: An ID that was taken more often, or sent more often without being a retry, may be that of a producer.
MAX_TAKES: Final = 4
MAX_ATTEMPTS: Final = 4
_ID: Final = re.compile(rb"[0-9a-fA-F][0-9a-fA-F-]{19,63}")


class Origin(Enum):
    """Where the IDs of a new job say that it comes from."""

    UNKNOWN = auto()
    WORKER = auto()
    PRODUCER = auto()


def _ends_of(job: bytes, tail: int) -> bytes:
    return job if len(job) <= HEAD_BYTES + tail else job[:HEAD_BYTES] + b" " + job[-tail:]


def _ids_in(ends: bytes) -> list[bytes]:
    return list(dict.fromkeys(_ID.findall(ends)))


class Retries:
    def __init__(self) -> None:
        #: The ends of the last jobs.  They are searched only when room is short.
        self._taken: deque[bytes] = deque(maxlen=MAX_JOBS)
        #: For each ID: how often it was taken, and how often retried.  The least recently taken is first.
        self._counts: dict[bytes, tuple[int, int]] = {}
        #: For each ID: how often it was sent without being a retry.  A flood of jobs must not push out the counts.
        self._attempts: dict[bytes, int] = {}

    def note_taken(self, job: bytes) -> None:
        self._taken.append(_ends_of(job, TAIL_BYTES))

    def claim(self, job: bytes) -> Origin:
        """Where a new job comes from.  Each take explains one job."""
        counts = self._counts
        while self._taken:
            for name in _ids_in(self._taken.popleft()):
                takes, retries = counts.pop(name, (0, 0))
                counts[name] = takes + 1, retries
                if len(counts) > MAX_IDS:
                    del counts[next(iter(counts))]
        names, attempts, is_retry = _ids_in(_ends_of(job, NEW_TAIL_BYTES)), self._attempts, False
        for name in names:
            takes, retries = counts.get(name, (0, 0))
            if retries < takes <= MAX_TAKES and attempts.get(name, 0) <= MAX_ATTEMPTS:
                counts[name], is_retry = (takes, retries + 1), True
        if is_retry:
            return Origin.WORKER
        origin = Origin.UNKNOWN
        for name in names:
            attempts[name] = attempts.pop(name, 0) + 1
            if attempts[name] > MAX_ATTEMPTS:
                origin = Origin.PRODUCER
            if len(attempts) > MAX_IDS:
                del attempts[next(iter(attempts))]
        return origin
