"""Eviction: deletes keys when memory is short, chosen by `maxmemory-policy`.

LRU, LRM, LFU and TTL are approximated as in Redis: each call samples a few keys of each database, keeps the best
candidates in a pool, and evicts the best one.  In a large keyspace, the samples for several calls are drawn at once, so
that their waits for memory overlap.
"""

from __future__ import annotations

from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.table import Table
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace

POOL: Final = 16
#: From so many candidates in a database on, one sample serves so many evictions.
BATCHED_FROM: Final = 1000
BATCH: Final = 4
#: Draws before giving up, when most keys are exempt from eviction.
DRAWS: Final = 32


@mypyc_attr(acyclic=True, free_list_len=1)
class Candidate:
    """A key that may be evicted; the highest score is evicted first."""

    __slots__ = ("db_index", "key", "score")

    def __init__(self, score: int, db_index: int, key: bytes) -> None:
        self.score = score
        self.db_index = db_index
        self.key = key


def _is_kept(database: Database, key: bytes) -> bool:
    return database.kept.size() > 0 and database.kept.contains(key)


class Eviction:
    """Evicts one key at a time."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self._policy = b"noeviction"
        self._takes_all_keys = False
        self._is_random = False
        self._is_by_expiry = False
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
        self._takes_all_keys = policy.startswith(b"allkeys-")
        self._is_random = policy.endswith(b"-random")
        self._is_by_expiry = policy == b"volatile-ttl"

    def _candidates(self, database: Database) -> Table:
        return database.table if self._takes_all_keys else database.expires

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
        table = self._candidates(database)
        for _ in range(DRAWS):
            key = table.random_key(self.keyspace.random)
            if key is None or not _is_kept(database, key):
                return key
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
            if not self._candidates(database).contains(best.key) or _is_kept(database, best.key):
                continue
            if self._score(database, self._scored(database).peek(best.key)) >= best.score:
                return best
        return None

    def _fill_pool(self) -> None:
        largest = 0
        for database in self.keyspace.databases:
            largest = max(largest, self._candidates(database).size())
        self._served = BATCH if largest >= BATCHED_FROM else 1
        count = self.samples * self._served
        for database in self.keyspace.databases:
            size = self._candidates(database).size()
            if size > count:
                self._sample(database, count)
            elif size > 0:
                self._offer_all(database)
        if len(self._pool) > POOL:
            del self._pool[:-POOL]

    def _offer_all(self, database: Database) -> None:
        scored = self._scored(database)
        keys = self._candidates(database).keys()
        for key in keys:
            if not _is_kept(database, key):
                self._offer(self._score(database, scored.peek(key)), database.index, key)

    def _sample(self, database: Database, count: int) -> None:
        """Offer `count` random keys of a database to the pool."""
        scored = self._scored(database)
        if database.kept.size() > 0:
            for _ in range(count):
                drawn = self._draw(database)
                if drawn is not None:
                    self._offer(self._score(database, scored.peek(drawn)), database.index, drawn)
            return
        # If the table of scores has exactly the candidates, drawing from it saves looking up each key.
        table = self._candidates(database)
        has_scores = scored is table or (self._takes_all_keys and scored.size() == table.size())
        found = (scored if has_scores else table).sample(self.keyspace.random, count, is_unique=False, has_values=True)
        for at in range(0, len(found), 2):
            key = cast(bytes, found[at])
            self._offer(self._score(database, found[at + 1] if has_scores else scored.peek(key)), database.index, key)

    def _scored(self, database: Database) -> Table:
        """The table whose values decide which key goes first."""
        access = database.access
        return database.expires if access is None or self._is_by_expiry else access.records

    def _score(self, database: Database, record: object) -> int:
        """The score of a key that has this value, or None, in the table of `_scored`."""
        if self._is_by_expiry:
            return -cast(int, record)
        return 0 if database.access is None else database.access.coldness_of(record)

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
