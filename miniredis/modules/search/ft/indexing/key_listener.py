"""Report changes of keys to the indexes, before the next command runs."""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import Effects

#: Events that do not change what a document contains.
UNSEEN: Final = (b"expire", b"persist")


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


class KeyListener(EventSink):
    """The engine's follower; registered only while there is an index or a dictionary."""

    def __init__(self, indexed: IndexedKeys) -> None:
        self._indexed = indexed

    def on_effects(self, effects: Effects, client_id: int) -> None:
        # After a reload the indexes are already those of the new data.
        if effects.flushed and 0 in effects.flushed and not effects.is_reload:
            self._indexed.flushed()
        if effects.swapped:
            for first, second in effects.swapped:
                if first != second and 0 in (first, second):
                    self._indexed.replaced()
        for key in effects.retimed:
            self._indexed.expiry_changed(key)
        events = effects.events
        if len(events) == 1 and not effects.dropped:
            event = events[0]
            if event.modified and event.db_index == 0 and event.name not in UNSEEN:
                self._indexed.key_changed(event.key)
            return
        seen: set[bytes] = set()
        changed: list[bytes] = []
        for index in range(len(events)):
            event = events[index]
            # The event for the new name comes next.  Events of keys that no index covers may be missing: then the
            # other key counts as deleted or as new.
            if event.name == b"rename_from" and event.db_index == 0 and index + 1 < len(events):
                renamed = events[index + 1].key
                seen.add(renamed)
                self._indexed.keys_changed(changed)
                changed = []
                self._indexed.key_renamed(event.key, renamed)
            elif event.modified and event.db_index == 0 and event.key not in seen and event.name not in UNSEEN:
                seen.add(event.key)
                changed.append(event.key)
        for key in effects.dropped:
            if key not in seen:
                changed.append(key)
        self._indexed.keys_changed(changed)
