"""Eviction: deletes keys when memory is short, chosen by `maxmemory-policy`.

LRU, LRM, LFU and TTL are approximated as in Redis: each call samples a few keys of each database, keeps the best
candidates in a pool, and evicts the best one.  In a large keyspace, the samples for several calls are drawn at once, so
that their waits for memory overlap.
"""

from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.records import BY_EXPIRY, BY_STAMP, EXPIRING_BY_STAMP
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace

POOL: Final = 16
#: From so many candidates in a database on, one sample serves so many evictions.
BATCHED_FROM: Final = 1000
BATCH: Final = 4
#: Draws before giving up, when most keys are exempt from eviction.
DRAWS: Final = 32
NEVER_MS: Final = (1 << 63) - 1


@mypyc_attr(acyclic=True, free_list_len=1)
class Candidate:
    """A key that may be evicted; the highest score is evicted first."""

    __slots__ = ("db_index", "key", "score")

    def __init__(self, score: int, db_index: int, key: bytes) -> None:
        self.score = score
        self.db_index = db_index
        self.key = key


def _is_kept(database: Database, key: bytes) -> bool:
    return (database.kept.size() > 0 and database.kept.contains(key)) or database.is_imported(key)


class Eviction:
    """Evicts one key at a time."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self._policy = b"noeviction"
        self._choice: int = EXPIRING_BY_STAMP
        self._is_random = False
        self.samples: int = 5
        self._pool: list[Candidate] = []
        self._served: int = 0  # evictions that the last sample still serves
        self._next_database: int = 0

    @property
    def policy(self) -> bytes:
        """The value of maxmemory-policy."""
        return self._policy

    @policy.setter
    def policy(self, policy: bytes) -> None:
        if policy != self._policy:
            self._pool = []  # its scores have another meaning
        self._policy = policy
        self._choice = BY_STAMP if policy.startswith(b"allkeys-") else EXPIRING_BY_STAMP
        self._is_random = policy.endswith(b"-random")
        if policy == b"volatile-ttl":
            self._choice = BY_EXPIRY

    def _candidates(self, database: Database) -> int:
        """The number of keys that the policy covers."""
        size = database.size()
        return size if size == 0 or self._choice == BY_STAMP else database.table.expiring()

    def has_candidates(self) -> bool:
        if self._policy != b"noeviction":
            for index in range(self.keyspace.statistics.used_databases):
                if self._candidates(self.keyspace.databases[index]) > 0:
                    return True
        return False

    def _covers(self, database: Database, key: bytes) -> bool:
        is_covered = database.table.contains(key) if self._choice == BY_STAMP else database.table.expiry(key) >= 0
        return is_covered and not _is_kept(database, key)

    def evict_if_covered(self, chosen: Candidate) -> bool:
        database = self.keyspace.databases[chosen.db_index]
        if self._policy == b"noeviction" or not self._covers(database, chosen.key):
            return False
        database.evict(chosen.key)
        return True

    def evict_one(self) -> bool:
        """Evict the best candidate; False if there is none or the policy is noeviction."""
        if self._policy == b"noeviction":
            return False
        chosen: Candidate | None = self._random_key() if self._is_random else self._best_key()
        if chosen is None:
            return False
        self.keyspace.databases[chosen.db_index].evict(chosen.key)
        return True

    def _random_key(self) -> Candidate | None:
        databases = self.keyspace.databases
        for _ in databases:
            database = databases[self._next_database % len(databases)]
            self._next_database += 1
            key = self._draw(database)
            if key is not None:
                return Candidate(0, database.index, key)
        return None

    def _draw(self, database: Database) -> bytes | None:
        """A random key that may be evicted; None if DRAWS tries find none."""
        for _ in range(DRAWS if database.size() > 0 else 0):
            drawn = database.table.candidates(self.keyspace.random, 1, self._choice, -1)
            if not drawn:
                break
            if not _is_kept(database, cast(bytes, drawn[0])):
                return cast(bytes, drawn[0])
        return None

    def _best_key(self) -> Candidate | None:
        self._served -= 1
        best = self._take_best() if self._served > 0 else None
        for _ in range(2):  # a pool full of outdated candidates may turn away the first sample
            if best is None:
                self._fill_pool()
                best = self._take_best()
        return best

    def _take_best(self) -> Candidate | None:
        while self._pool:
            best = self._pool.pop()
            # A key sampled earlier may be deleted by now, no longer covered by the policy, or used again.
            database = self.keyspace.databases[best.db_index]
            if self._covers(database, best.key) and self._score_of(database, best.key) >= best.score:
                return best
        return None

    def _fill_pool(self) -> None:
        databases = self.keyspace.databases[: self.keyspace.statistics.used_databases]
        largest = 0
        for database in databases:
            largest = max(largest, self._candidates(database))
        self._served = BATCH if largest >= BATCHED_FROM else 1
        count = self.samples * self._served
        for database in databases:
            size = self._candidates(database)
            if size > count:
                self._sample(database, count)
            elif size > 0:
                self._offer_all(database)
        if len(self._pool) > POOL:
            del self._pool[:-POOL]

    def _offer_all(self, database: Database) -> None:
        table = database.table
        for key in table.keys() if self._choice == BY_STAMP else table.due(NEVER_MS, table.size()):
            if not _is_kept(database, key):
                self._offer(self._score_of(database, key), database.index, key)

    def _sample(self, database: Database, count: int) -> None:
        """Offer `count` random keys of a database to the pool."""
        if database.kept.size() > 0 or len(database.imported_slots) > 0:
            for _ in range(count):
                drawn = self._draw(database)
                if drawn is not None:
                    self._offer(self._score_of(database, drawn), database.index, drawn)
            return
        below = -1
        if len(self._pool) >= POOL - BATCH:  # the table leaves out keys that a well filled pool has no use for
            if self._choice == BY_EXPIRY:
                below = -self._pool[0].score
            elif database.access is not None:
                below = database.access.stamp_of(self._pool[0].score)
        found = database.table.candidates(self.keyspace.random, count, self._choice, below)
        for at in range(0, len(found), 2):
            self._offer(self._score(database, cast(int, found[at + 1])), database.index, cast(bytes, found[at]))

    def _score_of(self, database: Database, key: bytes) -> int:
        table = database.table
        return self._score(database, table.expiry(key) if self._choice == BY_EXPIRY else table.stamp(key))

    def _score(self, database: Database, number: int) -> int:
        """The score of a key with this expiry or stamp."""
        if self._choice == BY_EXPIRY:
            return -number
        return 0 if database.access is None else database.access.coldness_of(number)

    def _offer(self, score: int, db_index: int, key: bytes) -> None:
        """Insert into the pool, which is sorted with the best last, unless it has the key with this score.

        Only its last POOL candidates count; `_fill_pool` removes the others at once.
        """
        pool = self._pool
        if len(pool) >= POOL and score <= pool[len(pool) - POOL].score:
            return
        place: i64 = 0
        end: i64 = len(pool)
        while place < end:
            middle = (place + end) >> 1
            if pool[middle].score <= score:
                place = middle + 1
            else:
                end = middle
        tied = place - 1
        while tied >= 0 and pool[tied].score == score:
            if pool[tied].key == key and pool[tied].db_index == db_index:
                return
            tied -= 1
        pool.insert(place, Candidate(score, db_index, key))
