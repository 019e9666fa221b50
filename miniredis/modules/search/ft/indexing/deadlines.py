"""When the documents of an index, or their fields, expire.

The server deletes expired data some time later, and a replica only when its primary says so.  Queries must not find it
meanwhile, so they first index again the keys whose time has come.  They do the same for the keys that the disk has
failed to deliver, and get an error while it still fails.
"""

from typing import Final

from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.table import UnavailableValue, UnreadableValue
from miniredis.keyspace.database import Database
from miniredis.modules.json.value import JsonValue
from miniredis.modules.search.base.schema import Definition
from miniredis.modules.search.expr.document_filter import DocumentFilter

#: The size of an entry of a Python set.
SET_ENTRY_BYTES: Final = 48


class Deadlines:
    """The keys of an index by the time of their next expiry, in Unix milliseconds.

    `condition` is the filter of the index.
    """

    def __init__(self, definition: Definition, condition: DocumentFilter | None = None) -> None:
        self._definition = definition
        #: The hash fields that the index reads in addition to the fields of its schema.
        self._other_fields = [definition.score_field, definition.language_field, definition.payload_field]
        self._other_fields += [] if condition is None else condition.names
        self._keys = SortedSet(EncodingLimits())
        self._keys.become_skiplist()
        #: The keys that have expired wholly or in part, until that is deleted: the primary may yet give it a later
        #: expiry, or our clock may be set back.  `_expired_ms` is the latest time at which one was found.
        self._expired: set[bytes] = set()
        self._expired_ms = 0
        #: Whether a key had expired when the last query began, and has not been indexed again yet.
        self.has_due = False
        self._query_ms: float = 0.0
        self._unread: set[bytes] = set()
        #: The error of the last failed read, while the index lacks any key for that reason.
        self.read_error = b""

    def memory(self) -> int:
        return (self._keys.memory() if self._keys.size() > 0 else 0) + len(self._expired) * SET_ENTRY_BYTES

    def note(self, database: Database, key: bytes) -> None:
        """Read the next expiry of a key that has changed."""
        if self._expired:
            self._expired.discard(key)
        if self._keys.size() == 0 and database.table.expiring() == 0 and database.volatile_keys.size() == 0:
            return
        at_ms = self._next_ms(database, key)
        if at_ms > database.clock.now_ms:
            self._keys.put(key, float(at_ms))
        else:
            self._keys.remove(key)
            if at_ms >= 0:
                self._note_expired(key, database.clock.now_ms)
        if self.has_due:
            self._look()

    def _note_expired(self, key: bytes, now_ms: int) -> None:
        self._expired.add(key)
        self._expired_ms = max(self._expired_ms, now_ms)

    def has_expired(self, database: Database, key: bytes) -> bool:
        """Whether the key or one of its fields has expired since `note`, or had expired by then."""
        at_ms = self._keys.score(key)
        return key in self._expired or (at_ms is not None and at_ms <= database.clock.now_ms)

    def has_passed(self, now_ms: int) -> bool:
        """Whether a key or a field that is still in the index has expired."""
        return self._keys.count_below(float(now_ms), inclusive=True) > 0

    def note_unread(self, key: bytes, problem: UnavailableValue) -> None:
        self._unread.add(key)
        self.read_error = problem.message

    def retry_unread(self, database: Database) -> None:
        """Try to read one unread key.  If that works, make all unread keys due for indexing.

        So a lasting error costs each query only one read.
        """
        if not self._unread:
            return
        key = self._unread.pop()
        self._next_ms(database, key)
        if key not in self._unread:
            for each in [key, *self._unread]:
                self._keys.put(each, 0.0)
            self._unread.clear()
            self.read_error = b""
            self.has_due = True

    def demand_all_read(self) -> None:
        if self.read_error:
            raise UnavailableValue(self.read_error)

    def begin_query(self, now_ms: int) -> None:
        if now_ms < self._expired_ms:
            for key in sorted(self._expired):
                self._keys.put(key, 0.0)
            self._expired.clear()
            self._expired_ms = 0
        if self._keys.size() > 0:
            self._query_ms = float(now_ms)
            self._look()

    def take_due(self) -> bytes:
        """Remove and return the first of the keys that must be indexed again."""
        key, _ = self._keys.pop_first()
        self._look()
        return key

    def _look(self) -> None:
        self.has_due = self._keys.count_below(self._query_ms, inclusive=True) > 0

    def _next_ms(self, database: Database, key: bytes) -> int:
        """When a document or the next of its fields expires; -1: never."""
        try:
            value = database.table.peek(key)
        except UnreadableValue as problem:
            if isinstance(problem, UnavailableValue):
                self.note_unread(key, problem)
            return -1
        if self._definition.on_json:
            return database.expiry(key) if isinstance(value, JsonValue) else -1
        if not isinstance(value, HashValue):
            return -1
        at_ms = database.expiry(key)
        if not value.has_expiries():
            return at_ms
        now_ms = database.clock.now_ms
        times = [value.next_expiry_ms()]
        if times[0] <= now_ms:
            self._note_expired(key, now_ms)
            # Check only the fields that the index reads: a hash may have very many.
            times = [value.expiry_of(field.path) for field in self._definition.fields]
            times += [value.expiry_of(name) for name in self._other_fields if name]
        for each in times:
            if each > now_ms and (at_ms < 0 or each < at_ms):
                at_ms = each
        return at_ms
