"""The writes of clients on a replica with `replica-read-only no`.

The primary knows nothing of these keys and never sends their DEL, so the replica deletes them itself when they expire.
"""

from collections import OrderedDict
from typing import Final

from miniredis.commands.context import Client
from miniredis.datatypes.table import UnreadableValue
from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_BUSY, GATE_LOADING
from miniredis.dispatch.sinks import WriteListener
from miniredis.keyspace.expiry import FIELDS_AT_ONCE
from miniredis.keyspace.field_expiry import delete_due_fields
from miniredis.keyspace.write_record import WriteRecord

#: Keys checked at once; as in active expiry, another sample follows if at least a quarter had expired.
SAMPLE: Final = 200
MAX_TICK_NS: Final = 10_000_000


class LocalWrites(WriteListener):
    """Records which keys with an expiry a client wrote last, and deletes them when they are due."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._session = engine.own_session(ClientConnection())
        #: Whether the data may differ from the primary's because of a client's write.
        self.exist: bool = False
        #: (database, key), in the order of the next checks.
        self._expiring: OrderedDict[tuple[int, bytes], None] = OrderedDict()

    def configure(self) -> None:
        """Follow a change of the role or of `replica-read-only`."""
        engine = self._engine
        is_writable = engine.role.is_replica and not engine.config.flag("replica-read-only")
        engine.keyspace.set_writable_replica(is_writable)
        if not engine.role.is_replica:
            self.exist = False
            self._expiring.clear()
        engine.delivery.set_listening(self, is_writable or bool(self._expiring))

    def forget(self) -> None:
        """The primary's data has replaced ours."""
        self.exist = False
        self._expiring.clear()

    def on_write(self, record: WriteRecord, client: Client) -> None:
        session = self._engine.clients.sessions.get(client.id)
        if session is None:
            return  # the server's own work, such as loading or `expire`
        expiring = self._expiring
        for change in record.changes:
            db_index, key = change.db_index, change.key
            if not session.is_primary and self._expires(db_index, key):
                expiring[db_index, key] = None
            elif expiring:
                expiring.pop((db_index, key), None)
        for first, second in record.swapped:
            other = {first: second, second: first}
            self._expiring = OrderedDict.fromkeys((other.get(index, index), key) for index, key in self._expiring)
        if not session.is_primary and not self.exist:
            self.exist = bool(record.flushed or record.swapped or record.changes)

    def _expires(self, db_index: int, key: bytes) -> bool:
        database = self._engine.keyspace.databases[db_index]
        value = database.table.peek_readable(key)
        return database.expiry(key) >= 0 or (isinstance(value, Value) and value.has_expiries())

    def expire(self) -> None:
        """Delete expired keys, fields and members; called ten times a second."""
        engine = self._engine
        if not self._expiring or engine.keyspace.is_frozen or engine.admission.gates & (GATE_BUSY | GATE_LOADING):
            return
        if not engine.active_expiry.enabled:
            return
        deadline_ns = engine.time.monotonic_ns() + MAX_TICK_NS
        while self._expiring:
            count = min(SAMPLE, len(self._expiring))
            expired = sum([self._check_next() for _ in range(count)])
            if expired * 4 < count or engine.time.monotonic_ns() >= deadline_ns:
                break
        engine.delivery.deliver_background(self._session)

    def _check_next(self) -> bool:
        """Check the key whose turn it is; return whether something had expired."""
        (db_index, key), _ = self._expiring.popitem(last=False)
        database = self._engine.keyspace.databases[db_index]
        if database.is_expired(key):
            database.expire_now(key)
            return True
        try:
            value = database.table.get(key)
        except UnreadableValue:
            self._expiring[db_index, key] = None
            return False
        deleted = 0
        if isinstance(value, Value) and value.has_expiries():
            deleted = delete_due_fields(database, key, value, FIELDS_AT_ONCE)
        if self._expires(db_index, key):
            self._expiring[db_index, key] = None
        return deleted > 0
