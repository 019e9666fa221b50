"""WATCH: makes EXEC fail if a watched key has changed."""

from typing import Final

from miniredis.dispatch.clients.client_memory import REGISTRATION_BYTES
from miniredis.dispatch.clients.session import Session, WatchedKey
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.keyspace import Keyspace

# State of a key when WATCH was called.
MISSING: Final = 0
PRESENT: Final = 1
EXPIRED: Final = 2  # stored, but expired


class WatchedKeys:
    """The keys that clients watch."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self._by_database: dict[int, dict[bytes, WatchedKey]] = {}
        self._count = 0

    def is_empty(self) -> bool:
        return self._count == 0

    def count(self) -> int:
        return self._count

    def _keys_of(self, db_index: int) -> dict[bytes, WatchedKey]:
        keys = self._by_database.get(db_index)
        if keys is None:
            keys = self._by_database[db_index] = {}
        return keys

    def watch(self, session: Session, key: bytes) -> None:
        db_index = session.context.db.index
        keys = self._keys_of(db_index)
        watched = keys.get(key)
        if watched is None:
            watched = keys[key] = WatchedKey(db_index, key)
            self._count += 1
        elif session in watched.states:
            return
        watched.states[session] = self._read_state(watched)
        session.watched.append(watched)
        session.count(REGISTRATION_BYTES + len(key))

    def _read_state(self, watched: WatchedKey) -> int:
        table = self.keyspace.databases[watched.db_index].table
        at_ms = table.expiry(watched.key)
        if at_ms < 0:
            return PRESENT if table.contains(watched.key) else MISSING
        watched.may_expire = True
        return EXPIRED if at_ms <= self.keyspace.clock.now_ms else PRESENT

    def unwatch(self, session: Session) -> None:
        for watched in session.watched:
            if len(watched.states) > 1:
                del watched.states[session]
            else:
                del self._by_database[watched.db_index][watched.key]
                self._count -= 1
            session.count(-REGISTRATION_BYTES - len(watched.key))
        session.watched.clear()
        session.watch_is_broken = False

    def _fail(self, session: Session) -> None:
        """Make the client's next EXEC fail; until then its keys need not be watched any more."""
        self.unwatch(session)
        session.watch_is_broken = True

    def on_effects(self, effects: Effects) -> None:
        """Mark the transactions whose watched keys were changed."""
        for event in effects.events:
            if event.modified:
                self._break(event.db_index, event.key)
        for index in effects.record.flushed:
            self._break_all(index, is_swap=effects.record.is_reload)
        for first, second in effects.record.swapped:
            self._break_all(first, is_swap=True)
            self._break_all(second, is_swap=True)

    def _break(self, db_index: int, key: bytes) -> None:
        watched = self._keys_of(db_index).get(key)
        if watched is None:
            return
        for session, before in list(watched.states.items()):
            # Deleting a key that had already expired when it was watched is not a change.
            if before != EXPIRED or self.keyspace.databases[db_index].table.contains(key):
                self._fail(session)

    def _break_all(self, db_index: int, is_swap: bool) -> None:
        """A flush or a swap changes every key, except those that are missing or expired both before and after it."""
        for watched in list(self._keys_of(db_index).values()):
            for session, before in list(watched.states.items()):
                after = self._read_state(watched) if is_swap else before
                if before == PRESENT or after == PRESENT:
                    self._fail(session)
                else:
                    watched.states[session] = after

    def expired_since(self, session: Session) -> bool:
        """Whether a watched key has expired since WATCH, even if it is not deleted yet."""
        for watched in session.watched:
            if watched.may_expire and watched.states[session] != EXPIRED and self._read_state(watched) == EXPIRED:
                return True
        return False
