"""Clients blocked on keys, in the order in which they blocked.

This module only stores them; blocking.py retries their commands and ends their time-outs.
"""

from collections import OrderedDict

from twisted.internet.defer import Deferred

from miniredis.commands.context import Serve
from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall


class Waiter:
    """A blocked client, the keys of one database that it waits for, and the function that builds its reply."""

    def __init__(
        self, session: Session, db_index: int, keys: list[bytes], serve: Serve, timeout_reply: object, on_removal: bool
    ) -> None:
        self.session = session
        self.db_index = db_index
        self.keys = keys
        self.serve = serve
        self.timeout_reply = timeout_reply
        self.on_removal = on_removal
        self.argv: list[bytes] = []
        #: The command that blocked and its time until then, which are counted when it ends.
        self.command: Command | None = None
        self.spent_ns: int = 0
        self.deferred: Deferred[object] = Deferred()
        self.timeout: DelayedCall | None = None
        #: The timer that retries the client's command even if no key has changed.
        self.next_retry: DelayedCall | None = None
        self.done = False
        #: Whether its user has lost the permission for the command.
        self.is_refused = False


class WaitingClients:
    """(database, key) -> waiters, oldest first; and the keys that changed since they were last checked."""

    def __init__(self) -> None:
        # OrderedDict: finding the first entry of a plain dict takes time for every entry deleted before it.
        self._by_key: dict[tuple[int, bytes], OrderedDict[Waiter, None]] = {}
        self._removal_keys: dict[tuple[int, bytes], int] = {}
        self._ready: dict[tuple[int, bytes], None] = {}
        self.waiters: dict[int, Waiter] = {}  # client id -> what it waits for

    def is_empty(self) -> bool:
        return len(self.waiters) == 0

    def keys_waited_for(self) -> int:
        return len(self._by_key)

    def removal_keys_waited_for(self) -> int:
        """Number of keys whose deletion unblocks a client."""
        return len(self._removal_keys)

    def add(self, waiter: Waiter) -> None:
        self.waiters[waiter.session.id] = waiter
        for key in waiter.keys:
            place = (waiter.db_index, key)
            at_key = self._by_key.setdefault(place, OrderedDict())
            if waiter.on_removal and waiter not in at_key:  # a command may name a key twice
                self._removal_keys[place] = self._removal_keys.get(place, 0) + 1
            at_key[waiter] = None

    def remove(self, waiter: Waiter) -> None:
        if self.waiters.get(waiter.session.id) is waiter:
            del self.waiters[waiter.session.id]
        for key in waiter.keys:
            place = (waiter.db_index, key)
            at_key = self._by_key.get(place)
            if at_key is None or waiter not in at_key:
                continue
            del at_key[waiter]
            if not at_key:
                del self._by_key[place]
            if waiter.on_removal:
                left = self._removal_keys[place] - 1
                if left == 0:
                    del self._removal_keys[place]
                else:
                    self._removal_keys[place] = left
        waiter.done = True
        if waiter.timeout is not None and waiter.timeout.active():
            waiter.timeout.cancel()
        if waiter.next_retry is not None and waiter.next_retry.active():
            waiter.next_retry.cancel()
        waiter.timeout = waiter.next_retry = None  # a timer that has fired still refers to the waiter

    def key_changed(self, db_index: int, key: bytes) -> None:
        """Mark a key as changed if a client waits for it."""
        place = (db_index, key)
        if place in self._by_key:
            self._ready[place] = None

    def database_changed(self, db_index: int) -> None:
        """Mark all keys of a database as changed, after SWAPDB or FLUSHDB."""
        for place in self._by_key:
            if place[0] == db_index:
                self._ready[place] = None

    def has_ready(self) -> bool:
        return len(self._ready) > 0

    def take_ready(self) -> list[tuple[int, bytes]]:
        """Return and forget the changed keys, in the order of their changes."""
        ready = list(self._ready)
        self._ready.clear()
        return ready

    def at(self, db_index: int, key: bytes) -> OrderedDict[Waiter, None] | None:
        """The clients that wait for a key, the longest waiting first; None if there are none."""
        return self._by_key.get((db_index, key))

    def wants_removal(self, db_index: int, key: bytes) -> bool:
        return (db_index, key) in self._removal_keys

    def _check(self) -> None:
        for place, waiters in self._by_key.items():
            assert waiters
            for waiter in waiters:
                assert waiter.db_index == place[0]
                assert place[1] in waiter.keys
                assert self.waiters[waiter.session.id] is waiter
            removals = sum(waiter.on_removal for waiter in waiters)
            assert removals == self._removal_keys.get(place, 0)
