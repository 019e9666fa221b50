"""The effects of a command: what the log, replicas, WATCH, tracking and notifications need to know.

Commands and the keyspace fill one record; the engine passes it to its listeners and clears it.  Events and touched keys
are recorded only while something listens, so that otherwise a write costs one addition and one comparison.  If search
indexes are the only listener, only changes of their documents are recorded.

`note_change` is the one answer to the question which keys have changed.  Events are no such answer: as in Redis, some
changes have no event and break no WATCH (XACK), and some commands break a WATCH without a change (an LTRIM of nothing).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.keyspace.key_prefixes import KeyPrefixes

# Classes of keyspace events; the letters are those of notify-keyspace-events.
NOTIFY_KEYSPACE: Final = 1  # K
NOTIFY_KEYEVENT: Final = 2  # E
NOTIFY_GENERIC: Final = 4  # g
NOTIFY_STRING: Final = 8  # $
NOTIFY_LIST: Final = 16  # l
NOTIFY_SET: Final = 32  # s
NOTIFY_HASH: Final = 64  # h
NOTIFY_ZSET: Final = 128  # z
NOTIFY_EXPIRED: Final = 256  # x
NOTIFY_EVICTED: Final = 512  # e
NOTIFY_STREAM: Final = 1024  # t
NOTIFY_KEY_MISS: Final = 2048  # m
NOTIFY_MODULE: Final = 8192  # d
NOTIFY_NEW: Final = 16384  # n
NOTIFY_OVERWRITTEN: Final = 1 << 15  # o
NOTIFY_TYPE_CHANGED: Final = 1 << 16  # c
NOTIFY_ARRAY: Final = 1 << 18  # a
NOTIFY_PATH_HASH: Final = 1 << 23  # p
# Channels about fields of hashes.
NOTIFY_FIELDS_OF_KEY: Final = 1 << 19  # S
NOTIFY_FIELDS_OF_EVENT: Final = 1 << 20  # T
NOTIFY_FIELD: Final = 1 << 21  # I
NOTIFY_FIELDS_OF_BOTH: Final = 1 << 22  # V
NOTIFY_FIELDS: Final = 15 << 19  # any of these four
#: The classes of values that no search index contains.
NOT_DOCUMENTS: Final = (
    NOTIFY_STRING | NOTIFY_LIST | NOTIFY_SET | NOTIFY_ZSET | NOTIFY_STREAM | NOTIFY_ARRAY | NOTIFY_PATH_HASH
)

#: This event wakes the consumers that are blocked on the group, although the key does not count as modified.
GROUP_DESTROYED: Final = b"xgroup-destroy"


@mypyc_attr(acyclic=True)
class Event:
    """A keyspace event; `modified` says whether it breaks a WATCH and invalidates the caches of clients."""

    __slots__ = ("db_index", "fields", "key", "kind", "modified", "name", "removed")

    def __init__(self, db_index: int, kind: int, name: bytes, key: bytes, modified: bool) -> None:
        self.db_index = db_index
        self.kind = kind  # one NOTIFY_ bit; 0 for a change that has no event
        self.name = name
        self.key = key
        self.modified = modified
        #: The fields of the hash that changed; recorded only while `names_fields`.
        self.fields: list[bytes] | None = None
        #: The value of an expired or evicted string, or the expired items of a collection; see `keeps_removed`.
        self.removed: list[bytes] | None = None


@mypyc_attr(acyclic=True)
class Removal:
    """A deletion by expiry or eviction: replayed before the command during which it happened."""

    __slots__ = ("argv", "db_index", "is_of_command")

    def __init__(self, db_index: int, argv: list[bytes], is_of_command: bool = False) -> None:
        self.db_index = db_index
        self.argv = argv
        #: The command itself has made this change, so both are one transaction.
        self.is_of_command = is_of_command


def _may_write_document(kind: int, name: bytes) -> bool:
    """Whether the follower needs such an event.  It gets the others through `dropped` and `retimed`."""
    if kind == NOTIFY_GENERIC:
        return name not in (b"del", b"expire", b"persist")
    return kind & NOT_DOCUMENTS == 0


def _no_panic(defect: BaseException) -> None:
    """A keyspace without an engine has no log."""


class KeyStorage:
    """Keeps saved copies of keys.  It hears of a change at once, since a snapshot may begin within a command."""

    def key_changed(self, db_index: int, key: bytes) -> None:
        raise NotImplementedError


class Effects:
    """The effects of one command, transaction, script or module command."""

    def __init__(self) -> None:
        #: Number of changes so far; never reset, so that differences give those of a nested command.
        self.dirty: int = 0
        #: Whether any events or changed keys are needed.
        self.listening = False
        #: Whether all of them are, and not only changes of `followed` documents.
        self.records_all = False
        #: The keys of database 0 whose documents (hashes and JSON) the engine's follower needs; None without one.
        self.followed: KeyPrefixes | None = None
        #: Of the classes of misses and new keys, which most commands would report, those that no listener wants.
        self.muted: int = 0
        #: Whether a change of a followed document, a flush or a swap was recorded since `clear`.
        self.concerns_follower = False
        #: `followed` keys whose document may have been deleted or overwritten; their events may be missing.
        self.dropped: list[bytes] = []
        #: `followed` keys whose document got another expiry, or lost it.
        self.retimed: list[bytes] = []
        #: Whether commands to replay are recorded (for the AOF and the backlog).
        self.replaying = False
        #: Whether the changed fields of hashes are recorded; implies `records_all`.
        self.names_fields = False
        #: Whether events of expiry and eviction get what was removed; implies `records_all`.
        self.keeps_removed = False
        #: Whether the storage needs the commands of the changes that are not delivered yet.
        self.wants_commands = False
        #: `records_all`, `replaying`, `concerns_follower` or `wants_commands`: the engine must deliver the effects.
        self.active = False
        self.events: list[Event] = []
        #: Whether `changed_keys` is recorded; implies `records_all`.
        self.lists_keys = False
        #: The database and the name of each key that has changed, perhaps repeatedly; `flushed` and `swapped` add more.
        self.changed_keys: list[tuple[int, bytes]] = []
        self._storage: KeyStorage | None = None
        #: Whether `dirty` may count a change whose key is not named: after a user's module was loaded, or a defect.
        self.may_lack_keys = False
        #: Deletions to replay before the command.
        self.removals: list[Removal] = []
        #: Commands to replay instead of the client's; None: replay the client's.
        self.replay: list[list[bytes]] | None = None
        #: `replay` changes no data (PUBLISH): send it to replicas, do not log it.
        self.replay_is_message = False
        #: Indexes of flushed databases: all watched and cached keys there are invalid.
        self.flushed: list[int] = []
        #: They were not emptied but loaded anew, together with the data that modules store outside the keys.
        self.is_reload = False
        self.swapped: list[tuple[int, int]] = []
        #: Ends the server after an exception between a change and its log; see dispatch/failed_writes.py.
        self.panic: Callable[[BaseException], None] = _no_panic

    def choose_records(self, records_all: bool, replaying: bool) -> None:
        """Set what is recorded from now on, beside the changes of `followed` documents."""
        self.records_all = records_all
        self.listening = records_all or self.followed is not None or self._storage is not None
        self.replaying = replaying
        self.active = records_all or replaying or self.concerns_follower or self.wants_commands

    def set_storage(self, storage: KeyStorage | None) -> None:
        self._storage = storage
        self.choose_records(self.records_all, self.replaying)

    def note_change(self, db_index: int, key: bytes) -> None:
        """Record that a key was stored or deleted, or that its value or expiry has changed."""
        if self._storage is not None:
            self._storage.key_changed(db_index, key)
        if self.lists_keys:
            self.changed_keys.append((db_index, key))

    def changed_event(self, db_index: int, kind: int, name: bytes, key: bytes) -> None:
        """Record a changed key with its event; call only while `listening`."""
        if self._storage is not None or self.lists_keys:
            if kind != NOTIFY_GENERIC or name not in (b"expire", b"persist"):
                self.note_change(db_index, key)
            elif self.lists_keys:  # the storage learns of expiries from the table
                self.changed_keys.append((db_index, key))
        if self.followed is not None and _may_write_document(kind, name) and self._follows(db_index, key):
            self._alert_follower()
        elif not self.records_all:
            return
        self.events.append(Event(db_index, kind, name, key, modified=True))

    def note_dropped(self, db_index: int, key: bytes) -> None:
        """Record that a value which may be a document was deleted or overwritten."""
        if self._follows(db_index, key):
            self.dropped.append(key)
            self._alert_follower()

    def note_retimed(self, db_index: int, key: bytes) -> None:
        """Record that the expiry of a document has changed."""
        if self._follows(db_index, key):
            self.retimed.append(key)
            self._alert_follower()

    def _follows(self, db_index: int, key: bytes) -> bool:
        if (followed := self.followed) is None or db_index != 0:
            return False
        return (len(key) == 0 or followed.initials[key[0]] != 0) and followed.covers(key)

    def _alert_follower(self) -> None:
        self.concerns_follower = True
        self.active = True

    def want_commands(self, is_wanted: bool) -> None:
        self.wants_commands = is_wanted
        self.choose_records(self.records_all, self.replaying)

    def name_fields(self, fields: list[bytes]) -> None:
        """Add the changed fields to the last event; call only while `names_fields`."""
        self.events[-1].fields = fields

    def keep_removed(self, removed: list[bytes]) -> None:
        """Add what was removed to the last event; call only while `keeps_removed`."""
        self.events[-1].removed = removed

    def notify(self, db_index: int, kind: int, name: bytes, key: bytes) -> None:
        """Record an event for a key that did not change."""
        if self.records_all and not kind & self.muted:
            self.events.append(Event(db_index, kind, name, key, modified=False))

    def touch(self, db_index: int, key: bytes) -> None:
        """Record a modified key for which there is no event."""
        if self.listening:
            self.changed_event(db_index, 0, b"", key)

    def invalidate(self, db_index: int, key: bytes) -> None:
        """Break WATCH and the caches of clients for a key that has not changed, where Redis does."""
        if self.records_all:
            self.events.append(Event(db_index, 0, b"", key, modified=True))

    def note_flush(self, db_index: int) -> None:
        """Record that all keys of a database were deleted or replaced."""
        if self.listening:
            self.flushed.append(db_index)
            self._alert_follower()

    def note_reload(self, databases: int) -> None:
        """Record that all data was replaced by that of a file or a primary."""
        for db_index in range(databases):
            self.note_flush(db_index)
        self.is_reload = self.listening

    def note_swap(self, first: int, second: int) -> None:
        """Record that two databases were swapped."""
        if self.listening:
            self.swapped.append((first, second))
            self._alert_follower()

    def note_removal(self, db_index: int, kind: int, name: bytes, key: bytes, verb: bytes) -> None:
        """Record an expired or evicted key: replicas delete it before they run the command."""
        if self.records_all:
            self.note_change(db_index, key)
            self.events.append(Event(db_index, kind, name, key, modified=True))
        if self.replaying:
            self.removals.append(Removal(db_index, [verb, key]))

    def replay_before(self, db_index: int, argv: list[bytes]) -> None:
        """Replay `argv` before the command, for instance the HDEL of expired fields."""
        if self.replaying:
            self.removals.append(Removal(db_index, argv))

    def replay_first(self, db_index: int, argv: list[bytes]) -> None:
        """Replay `argv` as the first part of the command, even if that is then refused."""
        if self.replaying:
            self.removals.append(Removal(db_index, argv, is_of_command=True))

    def replay_as(self, argv: list[bytes]) -> None:
        """Replay `argv` instead of the client's command; further calls add commands."""
        if self.replaying:
            if self.replay is None:
                self.replay = []
                self.replay_is_message = False
            self.replay.append(argv)

    def replay_message(self, argv: list[bytes]) -> None:
        """Send `argv` to replicas only: it changes no data, so it is not logged."""
        if self.replaying:
            self.replay = [argv]
            self.replay_is_message = True

    def replay_nothing(self) -> None:
        if self.replaying:
            self.replay = []

    def is_empty(self) -> bool:
        """Whether nothing was recorded since `clear`."""
        return self.replay is None and not self.removals and not self.events and not self.concerns_follower

    def clear(self) -> None:
        """Prepare for the next command."""
        self.replay = None
        if self.events:
            self.events = []
        if self.lists_keys:
            self.changed_keys.clear()
        if self.removals:
            self.removals = []
        if self.concerns_follower:
            self.dropped.clear()
            self.retimed.clear()
            self.flushed.clear()
            self.is_reload = False
            self.swapped.clear()
            self.concerns_follower = False
            self.active = self.records_all or self.replaying or self.wants_commands
