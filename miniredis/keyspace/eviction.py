"""Eviction: deletes keys when memory is short, chosen by `maxmemory-policy`.

LRU, LRM, LFU and TTL are approximated as in Redis: each call samples a few keys of each database, keeps the best
candidates in a pool, and evicts the best one.
"""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.table import Table
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace

POOL: Final = 16
#: Draws before giving up, when most keys are exempt from eviction.
DRAWS: Final = 32


class Candidate:
    """A key that may be evicted; the highest score is evicted first."""

    __slots__ = ("db_index", "key", "score")

    def __init__(self, score: int, db_index: int, key: bytes) -> None:
        self.score = score
        self.db_index = db_index
        self.key = key


class Eviction:
    """Evicts one key at a time."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self.policy = b"noeviction"
        self.samples: int = 5
        self._pool: list[Candidate] = []
        self._next_database: int = 0

    def _candidates(self, database: Database) -> Table:
        return database.table if self.policy.startswith(b"allkeys-") else database.expires

    def evict_one(self) -> bool:
        """Evict the best candidate; False if there is none or the policy is noeviction."""
        if self.policy == b"noeviction":
            return False
        chosen: Candidate | None = self._random_key() if self.policy.endswith(b"-random") else self._best_key()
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
            if key is None or not database.kept.contains(key):
                return key
        return None

    def _best_key(self) -> Candidate | None:
        self._fill_pool()
        while self._pool:
            best = self._pool.pop()
            # A key sampled earlier may be deleted by now, or no longer covered by the policy.
            database = self.keyspace.databases[best.db_index]
            if self._candidates(database).contains(best.key) and not database.kept.contains(best.key):
                return best
        return None

    def _fill_pool(self) -> None:
        for database in self.keyspace.databases:
            table = self._candidates(database)
            for _ in range(min(self.samples, table.size())):
                key = self._draw(database)
                if key is not None:
                    self._offer(Candidate(self._score(database, key), database.index, key))

    def _score(self, database: Database, key: bytes) -> int:
        if self.policy == b"volatile-ttl":
            return -database.expiry(key)
        access = database.access
        if access is None:
            return 0
        return 255 - access.frequency(key) if access.counts else access.idle_ms(key)

    def _offer(self, candidate: Candidate) -> None:
        """Insert into the pool, which is sorted with the best last and has no duplicates."""
        for known in self._pool:
            if known.key == candidate.key and known.db_index == candidate.db_index:
                return
        place = 0
        while place < len(self._pool) and self._pool[place].score <= candidate.score:
            place += 1
        self._pool.insert(place, candidate)
        if len(self._pool) > POOL:
            del self._pool[0]
