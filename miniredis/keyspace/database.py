"""One database: keys and values, and separate tables for what few keys have (expiry, access record).

The first lookup of an expired key deletes it and records the deletion as an effect.  A replica only hides expired keys
until its primary sends DEL.  Values are `bytes`, `bytearray` or `Value`.
"""

from __future__ import annotations

from random import Random
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.buckets import REPLACED_OBJECT, value_records
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection, Value
from miniredis.keyspace.clock import KeyspaceClock, MemoryCount, Statistics
from miniredis.keyspace.effects import (
    NOTIFY_EVICTED,
    NOTIFY_EXPIRED,
    NOTIFY_KEY_MISS,
    NOTIFY_NEW,
    NOTIFY_OVERWRITTEN,
    NOTIFY_TYPE_CHANGED,
    Effects,
)
from miniredis.keyspace.key_index import KeyIndex
from miniredis.keyspace.slots import KeysBySlot
from miniredis.keyspace.usage import KeyUsage
from miniredis.keyspace.volatile_keys import VolatileKeys

# What a lookup does with an expired key.
EXPIRE_DELETE: Final = 0
EXPIRE_HIDE: Final = 1  # on a replica: report it as missing, keep it
EXPIRE_IGNORE: Final = 2  # for commands from the primary or the log: treat it as alive
EXPIRE_WAIT: Final = 3  # during an import, on a writable replica: hide it, and delete it when a command writes the key

#: Rough cost of a key in bytes beside its name and value: the table entry, and in Python the header of an object.
KEY_OVERHEAD: Final = 90 if value_records is None else 40
EXPIRY_OVERHEAD: Final = 80
STRING_OVERHEAD: Final = 33
#: Cost of a key in each other table beside the keys: access records, keys by slot, and others.
RECORD_OVERHEAD: Final = 70


def value_memory(value: object) -> int:
    """The estimated size of `value` in bytes."""
    if isinstance(value, (bytes, bytearray)):
        return len(value) + STRING_OVERHEAD
    assert isinstance(value, Value)
    return value.memory()


def _is_document(value: object) -> bool:
    return not isinstance(value, bytes) and isinstance(value, Value) and value.is_document()


class Database:
    """Maps keys to values.  `index` is the number for SELECT; SWAPDB swaps the contents of two objects."""

    def __init__(
        self, index: int, clock: KeyspaceClock, effects: Effects, statistics: Statistics, memory: MemoryCount
    ) -> None:
        self.index = index
        self.clock = clock
        self.effects = effects
        self.statistics = statistics
        self.memory = memory
        self.table = Table()
        self.expires = Table()  # key -> int, Unix time in milliseconds
        #: Keys that have fields or members with an expiry, for active expiry.
        self.volatile_keys = VolatileKeys()
        #: Keys that are never evicted: key -> True.
        self.kept = Table()
        self.access: KeyUsage | None = None
        #: Set in cluster mode only.
        self.slots: KeysBySlot | None = None
        #: Set by the first query that needs it.
        self.key_index: KeyIndex | None = None
        #: Whether events for overwritten keys are wanted.
        self.notifies_overwriting = False
        self.expire_policy: int = EXPIRE_DELETE
        self.average_ttl_ms: int = 0
        #: Keys whose values may be too large to be sampled, and the size from which they are; see memory_estimate.py.
        self.outliers: dict[bytes, None] = {}
        self.outlier_bytes: int = 0
        #: Counts how often all contents were replaced.
        self.generation: int = 0
        self._table_bytes: i64 = 0  # this database's part of `memory.tables`

    # -- reading

    def size(self) -> int:
        return self.table.size()

    def lookup(self, key: bytes) -> object:
        """The value for a command that reads it, or None; counts a hit or a miss."""
        value = self.table.get(key)
        if value is not None:
            if self.expires.size() > 0 and self._expire_if_due(key):
                value = None
            else:
                self.statistics.hits += 1
                if self.access is not None:
                    self.access.used(key)
                return value
        self.statistics.misses += 1
        if self.effects.records_all:
            self.effects.notify(self.index, NOTIFY_KEY_MISS, b"keymiss", key)
        return None

    def lookup_all(self, words: list[bytes], first: int) -> list[object]:
        """The values of the keys words[first:], as `lookup` returns them."""
        if self.expires.size() > 0 and self._has_expired(words, first):
            return [self.lookup(word) for word in words[first:]]
        found = self.table.find(words, first)
        misses = 0
        for index, value in enumerate(found):
            if value is None:
                misses += 1
                self.effects.notify(self.index, NOTIFY_KEY_MISS, b"keymiss", words[first + index])
            elif self.access is not None:
                self.access.used(words[first + index])
        self.statistics.hits += len(found) - misses
        self.statistics.misses += misses
        return found

    def lookup_write(self, key: bytes) -> object:
        """The value for a command that will change it, or None."""
        value = self.table.get(key)
        if value is None:
            return None
        if self.expires.size() > 0 and self._expire_if_due(key):
            self._delete_hidden(key)
            return None
        if self.access is not None:
            self.access.used(key)
        return value

    def fetch(self, requests: list[list[bytes]]) -> None:
        """Prefetch what these requests will read: keys, or the contents of the key that they seem to share."""
        if len(requests) > 1:
            first = requests[0]
            second = requests[1]
            last = requests[len(requests) - 1]
            if len(first) > 2 and len(second) > 2 and len(last) > 1 and first[1] == second[1] == last[1]:
                value = self.table.peek(first[1])
                if value is None and len(first) > 3:
                    self.table.fetch(requests, 3)  # probably a script or a function: this word is its first key
                elif not isinstance(value, bytes) and isinstance(value, Value):
                    value.fetch(requests)
                return
        self.table.fetch(requests, 1)
        self.expires.fetch(requests, 1)
        if self.access is not None:
            self.access.records.fetch(requests, 1)

    def examine(self, key: bytes) -> object:
        """The value for a command that inspects the key: counts a hit or a miss, records no access."""
        value = self.peek(key)
        if value is None:
            self.statistics.misses += 1
            self.effects.notify(self.index, NOTIFY_KEY_MISS, b"keymiss", key)
        else:
            self.statistics.hits += 1
        return value

    def peek(self, key: bytes) -> object:
        """The value, without counting or recording anything; None for an expired key."""
        value = self.table.get(key)
        if value is not None and self.expires.size() > 0 and self._expire_if_due(key):
            return None
        return value

    def exists(self, key: bytes) -> bool:
        return self.peek(key) is not None

    def without_expired(self, keys: list[bytes]) -> list[bytes]:
        """Those of these stored keys that have not expired."""
        if self.expires.size() == 0 or not self._has_expired(keys, 0):
            return keys
        return [key for key in keys if not self._expire_if_due(key)]

    def expiry(self, key: bytes) -> int:
        """Unix time in milliseconds at which `key` expires; -1 if it does not."""
        when = self.expires.get(key)
        return when if isinstance(when, int) else -1

    def is_expired(self, key: bytes) -> bool:
        """Whether the expiry of `key` has passed, even if the key is still stored."""
        when = self.expires.get(key)
        return isinstance(when, int) and when <= self.clock.now_ms

    def is_hidden(self, key: bytes) -> bool:
        """Whether an expired `key` is still stored because this server must not delete it yet."""
        return self.expire_policy != EXPIRE_DELETE and self.table.get(key) is not None

    def random_key(self, random: Random) -> bytes | None:
        """A random key that has not expired; None if 100 draws find none."""
        for _ in range(100):
            key = self.table.random_key(random)
            if key is None:
                return None
            if not self.is_expired(key) or not self._expire_if_due(key):
                return key
        return None

    # -- writing

    def put(self, key: bytes, value: object) -> bool:
        """Store `value` after a lookup of the key, which keeps its expiry; return whether the key is new."""
        if self.memory.active:
            self._account(key, value)
        # Most values are bytes, and testing for that is faster than testing for a class with subclasses.
        if not isinstance(value, bytes) and isinstance(value, Value) and value.has_expiries():
            has_hidden = isinstance(value, Collection) and value.size() < value.stored_size()
            self.volatile_keys.schedule(key, 0 if has_hidden else value.next_expiry_ms(), self.clock.now_ms)
        if self.key_index is not None:
            self.key_index.stored(key, value)
        outcome = self.table.store(key, value)
        if outcome >= 0:
            if self.access is not None:
                self.access.created(key)
            if self.slots is not None:
                self.slots.add(key)
            if self.effects.records_all:
                self.effects.notify(self.index, NOTIFY_NEW, b"new", key)
            return True
        if outcome == REPLACED_OBJECT and self.effects.followed is not None:
            self.effects.note_dropped(self.index, key)
        return False

    def takes_keys_unseen(self) -> bool:
        """Whether new keys may be put directly into the table, because none has to be recorded or reported."""
        if self.memory.active or self.notifies_overwriting or self.effects.records_all:
            return False
        return self.access is None and self.slots is None

    def set_key(self, key: bytes, value: object, when_ms: int = -1) -> None:
        """Store `value` and replace the key's expiry, as SET does; -1 for none.  Overwriting a key is a use of it."""
        if self.expires.size() > 0:
            before = self.expires.get(key)
            if isinstance(before, int):
                if before <= self.clock.now_ms and self._expire_if_due(key):  # it is reported before the new value
                    self._delete_hidden(key)
                if when_ms < 0:
                    self.expires.pop(key)
        if self.notifies_overwriting:
            self.notify_overwriting(key, value)
        if not self.put(key, value) and self.access is not None:
            self.access.used(key)
        if when_ms >= 0:
            self.expires.set(key, when_ms)

    def notify_overwriting(self, key: bytes, value: object) -> None:
        """Report that `value` will overwrite another one; call only while `notifies_overwriting`."""
        self.notify_overwritten(key, self.table.get(key), value)

    def notify_overwritten(self, key: bytes, old: object, value: object) -> None:
        """Report that `value` has taken the place of `old`, unless that is None."""
        if old is not None and self.notifies_overwriting:
            self.effects.notify(self.index, NOTIFY_OVERWRITTEN, b"overwritten", key)
            if _type_name(old) != _type_name(value):
                self.effects.notify(self.index, NOTIFY_TYPE_CHANGED, b"type_changed", key)

    def remove(self, key: bytes) -> bool:
        """Delete the key and its side records; True if it was stored, even if expired."""
        value = self.table.pop(key)
        if value is None:
            return False
        if self.effects.followed is not None and _is_document(value):
            self.effects.note_dropped(self.index, key)
        if self.expires.size() > 0:
            self.expires.pop(key)
        if self.volatile_keys.size() > 0:
            self.volatile_keys.remove(key)
        if self.kept.size() > 0:
            self.kept.pop(key)
        if self.access is not None:
            self.access.removed(key)
        if self.slots is not None:
            self.slots.remove(key)
        if self.key_index is not None:
            self.key_index.removed(key)
        if self.memory.active:
            self.memory.used -= len(key) + KEY_OVERHEAD + self._accounted(value)
            if isinstance(value, Value):
                value.accounted = 0  # RENAME stores it again under another key
            self.recount_tables()
        return True

    def expire_at(self, key: bytes, when_ms: int) -> None:
        self.expires.set(key, when_ms)

    def persist(self, key: bytes) -> bool:
        """Remove the expiry; True if there was one."""
        return self.expires.size() > 0 and self.expires.pop(key) is not None

    def report_expiry(self, key: bytes) -> None:
        """Tell the follower, if this is one of its documents, that a command has changed only the expiry."""
        if self.effects.followed is not None and _is_document(self.table.peek(key)):
            self.effects.note_retimed(self.index, key)

    def clear(self) -> None:
        """Delete all keys.  Keyspace.flush corrects the memory count."""
        self.generation += 1
        guards = self.table.guards
        self.table = Table()
        self.table.guards = guards  # MOVE may bring a value that a snapshot has not written yet
        self.expires = Table()
        self.volatile_keys = VolatileKeys()
        self.kept = Table()
        self.key_index = None
        if self.access is not None:
            self.access.clear()
        if self.slots is not None:
            self.slots.clear()

    def swap_contents(self, other: Database) -> None:
        self.generation += 1
        other.generation += 1
        self.table, other.table = other.table, self.table
        self.expires, other.expires = other.expires, self.expires
        self.volatile_keys, other.volatile_keys = other.volatile_keys, self.volatile_keys
        self.kept, other.kept = other.kept, self.kept
        self.access, other.access = other.access, self.access
        self.slots, other.slots = other.slots, self.slots
        self.key_index, other.key_index = other.key_index, self.key_index
        self.outliers, other.outliers = other.outliers, self.outliers
        self.recount_tables()
        other.recount_tables()

    # -- expiry

    def expire_now(self, key: bytes) -> None:
        """Delete an expired key and report it."""
        self.statistics.expired += 1
        self._drop(key, NOTIFY_EXPIRED, b"expired")

    def evict(self, key: bytes) -> None:
        """Delete a key to free memory, and report it."""
        self.statistics.evicted += 1
        self._drop(key, NOTIFY_EVICTED, b"evicted")

    def _drop(self, key: bytes, kind: int, event: bytes) -> None:
        effects = self.effects
        value = self.table.peek(key) if effects.keeps_removed else None
        self.remove(key)
        effects.note_removal(self.index, kind, event, key, b"DEL")
        if value is not None and isinstance(value, (bytes, bytearray)):
            effects.keep_removed([bytes(value)])

    def _has_expired(self, words: list[bytes], first: int) -> bool:
        """Whether the expiry of any of the keys words[first:] has passed."""
        return any(isinstance(when, int) and when <= self.clock.now_ms for when in self.expires.find(words, first))

    def _expire_if_due(self, key: bytes) -> bool:
        """Whether commands must treat `key` as expired; deletes it if the expiry policy says so."""
        when = self.expires.get(key)
        if not isinstance(when, int) or when > self.clock.now_ms:
            return False
        if self.expire_policy == EXPIRE_IGNORE:
            return False
        if self.expire_policy == EXPIRE_DELETE:
            self.expire_now(key)
        return True

    def _delete_hidden(self, key: bytes) -> None:
        """Delete a hidden key before a command writes it, so that the new value starts empty."""
        if self.expire_policy == EXPIRE_WAIT and self.table.get(key) is not None:
            self.expire_now(key)

    # -- memory

    def _account(self, key: bytes, value: object) -> None:
        """Count a value that is about to be stored, instead of the key's old one."""
        old = self.table.get(key)
        if old is None:
            self.memory.used += len(key) + KEY_OVERHEAD
        elif old is not value or not isinstance(value, Value):
            self.memory.used -= self._accounted(old)
        if not isinstance(value, bytes) and isinstance(value, Value):
            self.recount(value)
        else:
            self.memory.used += value_memory(value)

    def _accounted(self, value: object) -> int:
        """The size with which `memory.used` contains this value."""
        return value.accounted if isinstance(value, Value) else value_memory(value)

    def grown(self, length: int) -> None:
        """Count `length` bytes more: a string has grown in place."""
        if self.memory.active:
            self.memory.used += length

    def recount(self, value: Value) -> None:
        """Count the present size of a value that changed in place."""
        value.keep_measuring()
        now = value.memory()
        self.memory.used += now - value.accounted
        value.accounted = now

    def recount_later(self, key: bytes) -> None:
        """Count the value again before memory is next checked; for changes that record no event."""
        self.memory.note_resized(self.index, key)

    def recount_key(self, key: bytes) -> None:
        """Count the present size of a key's value, if it has one."""
        value = self.table.peek(key)
        if value is not None and not isinstance(value, bytes) and isinstance(value, Value):
            self.recount(value)

    def recount_tables(self) -> None:
        """Count the present size of the tables beside the keys."""
        records: i64 = 2 * self.volatile_keys.size() + self.kept.size()
        if self.access is not None:
            records += self.access.size()
        if self.slots is not None:
            records += self.table.size()
        expiries: i64 = self.expires.size()
        now = expiries * EXPIRY_OVERHEAD + records * RECORD_OVERHEAD
        if now != self._table_bytes:
            self.memory.tables += now - self._table_bytes
            self._table_bytes = now

    def counted(self) -> int:
        """The bytes that are counted for this database."""
        total = 0
        for key, value in self.table.items():
            total += len(key) + KEY_OVERHEAD + self._accounted(value)
        return total

    def count_all(self) -> int:
        """Measure every value and return the sum; needed when a memory limit is first set."""
        total = 0
        for key, value in self.table.items():
            if isinstance(value, Value):
                value.keep_measuring()
                value.accounted = value.memory()
            total += len(key) + KEY_OVERHEAD + self._accounted(value)
        return total


def _type_name(value: object) -> bytes:
    return value.type_name() if isinstance(value, Value) else b"string"
