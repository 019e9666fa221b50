"""Finds out whether a server has a list or a stream, in short steps."""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.value import Value
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace

#: The keys that one request searches.
STEP_KEYS: Final = 1000


def _is_queue(database: Database, key: bytes) -> bool:
    value = database.stored_type(key)
    return isinstance(value, Value) and value.type_name() in (b"list", b"stream")


class QueueSearch:
    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._index: int = 0
        self._cursor: int = 0
        #: The queue that was found in the database `_index`.
        self._key: bytes | None = None

    def note_new_queue(self) -> None:
        """A command may create a queue."""
        if self._key is None:
            self._index = self._cursor = 0

    def may_have_queue(self) -> bool:
        """True also until the search has ended, since a refusal would stop a worker."""
        databases, left = self._keyspace.databases, STEP_KEYS
        if self._key is not None and not _is_queue(databases[self._index], self._key):
            self._key, self._index, self._cursor = None, 0, 0
        while self._key is None and self._index < len(databases) and left > 0:
            database = databases[self._index]
            self._cursor, keys = database.table.scan(self._cursor, left)
            left -= len(keys) if self._cursor == 0 else left
            self._key = next((key for key in keys if _is_queue(database, key)), None)
            if self._key is None and self._cursor == 0:
                self._index += 1
        return self._index < len(databases)
