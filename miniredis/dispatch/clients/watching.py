"""WATCH: makes EXEC fail if a watched key has changed."""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.clients.client_memory import REGISTRATION_BYTES
from miniredis.dispatch.clients.session import Session
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.keyspace import Keyspace

# State of a key when WATCH was called.
MISSING: Final = 0
PRESENT: Final = 1
EXPIRED: Final = 2  # stored, but expired


class WatchedKeys:
    """(database, key) -> the clients that watch it."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self._by_key: dict[tuple[int, bytes], dict[Session, None]] = {}

    def is_empty(self) -> bool:
        return len(self._by_key) == 0

    def count(self) -> int:
        return len(self._by_key)

    def watch(self, session: Session, key: bytes) -> None:
        place = (session.context.db.index, key)
        if place in session.watched:
            return
        session.watched[place] = self._state_of(place[0], key)
        self._by_key.setdefault(place, {})[session] = None
        session.count(REGISTRATION_BYTES + len(key))

    def _state_of(self, db_index: int, key: bytes) -> int:
        db = self.keyspace.databases[db_index]
        return EXPIRED if db.is_expired(key) else PRESENT if db.table.contains(key) else MISSING

    def unwatch(self, session: Session) -> None:
        self._forget_keys(session)
        session.watch_is_broken = False

    def _forget_keys(self, session: Session) -> None:
        for place in session.watched:
            sessions = self._by_key[place]
            del sessions[session]
            session.count(-REGISTRATION_BYTES - len(place[1]))
            if not sessions:
                del self._by_key[place]
        session.watched = {}

    def _fail(self, session: Session) -> None:
        """Make the client's next EXEC fail; until then its keys need not be watched any more."""
        self._forget_keys(session)
        session.watch_is_broken = True

    def on_effects(self, effects: Effects) -> None:
        """Mark the transactions whose watched keys were changed."""
        for event in effects.events:
            if event.modified:
                self._break(event.db_index, event.key)
        for index in effects.flushed:
            for db_index, key in list(self._by_key):
                if db_index == index:
                    self._break_by_flush(db_index, key)
        for first, second in effects.swapped:
            for db_index, key in list(self._by_key):
                if db_index in (first, second):
                    self._break_by_swap(db_index, key)

    def _break(self, db_index: int, key: bytes) -> None:
        for session in list(self._by_key.get((db_index, key), ())):
            # Deleting a key that had already expired when it was watched is not a change.
            if not (
                session.watched[(db_index, key)] == EXPIRED
                and not self.keyspace.databases[db_index].table.contains(key)
            ):
                self._fail(session)

    def _break_by_flush(self, db_index: int, key: bytes) -> None:
        """Mark the transactions that watch this key, unless it did not exist or had expired when WATCH was called."""
        for session in list(self._by_key.get((db_index, key), ())):
            if session.watched[(db_index, key)] == PRESENT:
                self._fail(session)

    def _break_by_swap(self, db_index: int, key: bytes) -> None:
        """Mark the transactions that watch this key, unless it was missing or expired and now is so too."""
        state = self._state_of(db_index, key)
        for session in list(self._by_key.get((db_index, key), ())):
            if state == PRESENT or session.watched[(db_index, key)] == PRESENT:
                self._fail(session)
            else:
                session.watched[(db_index, key)] = state

    def expired_since(self, session: Session) -> bool:
        """Whether a watched key has expired since WATCH, even if it is not deleted yet."""
        for (db_index, key), before in session.watched.items():
            if before != EXPIRED and self.keyspace.databases[db_index].is_expired(key):
                return True
        return False
