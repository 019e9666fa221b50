"""Report changes of keys to the indexes, before the next command runs."""

from miniredis.commands.context import Client
from miniredis.dispatch.sinks import WriteListener
from miniredis.keyspace.write_record import ChangeKind, WriteRecord


class IndexedKeys:
    """Interface for the receiver of key changes."""

    def key_changed(self, key: bytes) -> None:
        """A key of database 0 was set, changed or deleted."""
        raise NotImplementedError

    def keys_changed(self, keys: list[bytes]) -> None:
        """One command has set, changed or deleted these keys of database 0."""
        raise NotImplementedError

    def expiry_changed(self, key: bytes) -> None:
        """A document of database 0 got another expiry, or lost it."""
        raise NotImplementedError

    def key_renamed(self, old: bytes, new: bytes) -> None:
        """A key of database 0 was renamed."""
        raise NotImplementedError

    def flushed(self) -> None:
        """Database 0 was emptied."""
        raise NotImplementedError

    def replaced(self) -> None:
        """Database 0 was swapped with another one."""
        raise NotImplementedError


class KeyListener(WriteListener):
    """Passes the engine's writes to the indexes.  It is registered only while there is an index or a dictionary."""

    def __init__(self, indexed: IndexedKeys) -> None:
        self._indexed = indexed

    def on_write(self, record: WriteRecord, client: Client) -> None:
        # After a reload the indexes are already those of the new data.
        if record.flushed and 0 in record.flushed and not record.is_reload:
            self._indexed.flushed()
        for first, second in record.swapped:
            if first != second and 0 in (first, second):
                self._indexed.replaced()
        changes = record.changes
        if len(changes) == 1 and changes[0].is_followed and changes[0].kind is ChangeKind.VALUE and not record.renamed:
            self._indexed.key_changed(changes[0].key)
            return
        seen: set[bytes] = set()
        for old, new in record.renamed:
            self._indexed.key_renamed(old, new)
            seen.update((old, new))
        changed: list[bytes] = []
        for change in changes:
            if change.is_followed and change.kind is ChangeKind.EXPIRY:
                self._indexed.expiry_changed(change.key)
            elif change.is_followed and change.key not in seen:
                seen.add(change.key)
                changed.append(change.key)
        self._indexed.keys_changed(changed)
