"""A view (view.py) of one slot after the other, for a slot migration.

It gets the names of the keys and does not walk through the tables, so its work does not depend on the other slots.
"""

from collections.abc import Callable, Iterator
from typing import Final

from miniredis.datatypes.records import ColdValue
from miniredis.keyspace.database import Database
from miniredis.keyspace.segments.read_ahead import ReadAhead, read_ahead
from miniredis.keyspace.slot_form import SMALL_BYTES, SlotForm
from miniredis.keyspace.snapshot_forms import Form
from miniredis.keyspace.view import DatabaseView, KeyspaceView

STEP_KEYS: Final = 128


class _NamedKeys(DatabaseView):
    def __init__(self, view: KeyspaceView, database: Database, form: Form) -> None:
        super().__init__(view, database, form)
        self.unread: set[bytes] = set()

    def is_unread(self, key: bytes) -> bool:
        return key in self.unread

    def take_out(self, key: bytes, record: bytes) -> None:
        self.unread.discard(key)


class SlotView(KeyspaceView):
    """Writes the batches of its form."""

    def __init__(self, form: SlotForm, is_reading: Callable[[], bool]) -> None:
        self._slot_form: SlotForm = form
        self._read: ReadAhead | None = None
        super().__init__(form, is_reading, SMALL_BYTES)

    def _view_of(self, database: Database) -> DatabaseView:
        return _NamedKeys(self, database, self._form)

    def _new_steps(self) -> Iterator[None]:
        return self._write_batches()

    def _write_batches(self) -> Iterator[None]:
        databases = [each for each in self._databases if isinstance(each, _NamedKeys)]
        while (batch := self._slot_form.batches.next_batch()) is not None:
            for index, keys in batch.items():
                databases[index].unread = keys
            for index in batch:
                while databases[index].unread or self._queue:
                    cold = self._write_some(databases[index])
                    yield
                    if cold:
                        yield from self._write_cold(databases[index], cold)
                    while self._queue:
                        yield from self._write_entry(self._queue.popleft())
        self.is_done = True

    def _write_some(self, database: _NamedKeys) -> list[bytes]:
        """Write or queue the next keys.  Those on disk stay unread, and are returned."""
        form, table, unread = self._slot_form, database.keys.table, database.unread
        joins_strings = database.kept.size() == 0
        has_expiries = table.expiring() > 0
        cold: list[bytes] = []
        pairs: list[bytes] = []
        end = form.output.size + SMALL_BYTES
        for _ in range(min(STEP_KEYS, len(unread))):
            key = unread.pop()
            value = table.resident(key)
            is_joined = joins_strings and not (has_expiries and table.expiry(key) >= 0)
            if is_joined and isinstance(value, bytes) and len(value) <= SMALL_BYTES:
                pairs.append(key)
                pairs.append(value)
                end -= len(key) + len(value)
            elif isinstance(value, ColdValue):
                cold.append(key)
            else:
                self.keep(database, key, value)
                if self._queue or self._defect is not None:
                    break
            if form.output.size >= end:
                break
        form.write_strings(table, pairs)
        unread.update(cold)
        return cold

    def _write_cold(self, database: _NamedKeys, keys: list[bytes]) -> Iterator[None]:
        table = database.keys.table
        self.wanted = self._read = read_ahead(table, keys)
        yield
        self._end_read()
        for key in keys:
            if database.is_unread(key):
                self.keep(database, key, table.peek(key))
                yield
            while self._queue:
                yield from self._write_entry(self._queue.popleft())

    def _end_read(self) -> None:
        if self._read is not None:
            self._read.close()
            self._read = None

    def close(self) -> None:
        self._end_read()
        super().close()
