"""The effects of a command: the record of its write (write_record.py), and its keyspace events.

Commands and the keyspace fill one object; the engine passes it to its listeners and clears it.  Each part is recorded
only while something listens, so that otherwise a write costs one addition and one comparison.  If search indexes are
the only listener, only changes of their documents are recorded.

Events do not tell which keys have changed.  As in Redis, some changes have no event and break no WATCH (XACK), and some
commands break a WATCH without a change (an LTRIM of nothing).
"""

from collections.abc import Callable
from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.keyspace.key_prefixes import KeyPrefixes
from miniredis.keyspace.write_record import FOR_REPLICAS, Change, ChangeKind, Replay, WriteRecord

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


@mypyc_attr(acyclic=True)
class Event:
    """A keyspace event; `modified` says whether it breaks a WATCH and invalidates the caches of clients."""

    __slots__ = ("db_index", "fields", "key", "kind", "modified", "name", "removed", "wakes")

    def __init__(self, db_index: int, kind: int, name: bytes, key: bytes, modified: bool) -> None:
        self.db_index = db_index
        self.kind = kind  # one NOTIFY_ bit; 0 for a change that has no event
        self.name = name
        self.key = key
        self.modified = modified
        #: Whether the clients that are blocked on the key try again.
        self.wakes = modified
        #: The fields of the hash that changed; recorded only while `names_fields`.
        self.fields: list[bytes] | None = None
        #: The value of an expired or evicted string, or the expired items of a collection; see `keeps_removed`.
        self.removed: list[bytes] | None = None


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
        self.record = WriteRecord()
        self.events: list[Event] = []
        #: Whether any events or changed keys are needed.
        self.listening = False
        #: Whether events are recorded.
        self.records_all = False
        #: Of the classes of misses and new keys, which most commands would report, those that no listener wants.
        self.muted: int = 0
        #: Whether the changed fields of hashes are recorded; implies `records_all`.
        self.names_fields = False
        #: Whether events of expiry and eviction get what was removed; implies `records_all`.
        self.keeps_removed = False
        #: Whether the record lists all changed keys, and not only `followed` documents.
        self.lists_keys = False
        self._always_lists_keys = False
        #: The keys of database 0 whose documents (hashes and JSON) the engine's follower needs; None without one.
        self.followed: KeyPrefixes | None = None
        #: Whether a change of a followed document, a flush or a swap was recorded since `clear`.
        self.concerns_follower = False
        #: Whether the record gets the commands to replay.
        self.replaying = False
        #: Whether the storage needs the record of the changes that are not delivered yet.
        self.wants_commands = False
        #: Whether the engine must deliver the effects.
        self.active = False
        self._storage: KeyStorage | None = None
        #: Whether `dirty` may count a change whose key is not named: after a user's module was loaded, or a defect.
        self.may_lack_keys = False
        #: Ends the server after an exception between a change and its log; see dispatch/failed_writes.py.
        self.panic: Callable[[BaseException], None] = _no_panic

    # -- what is recorded

    def choose_records(self, records_all: bool, replaying: bool, lists_keys: bool = False) -> None:
        """Set what is recorded from now on, beside the changes of `followed` documents."""
        self.records_all, self.replaying = records_all, replaying
        self.lists_keys = self._always_lists_keys = lists_keys
        self._refresh()

    def _refresh(self) -> None:
        needs_all = self.records_all or self.lists_keys
        self.listening = needs_all or self.followed is not None or self._storage is not None
        self.active = needs_all or self.replaying or self.concerns_follower or self.wants_commands

    def set_storage(self, storage: KeyStorage | None) -> None:
        self._storage = storage
        self._refresh()

    def want_commands(self, is_wanted: bool) -> None:
        self.wants_commands = is_wanted
        self._refresh()

    def list_keys_for_repair(self) -> None:
        """List the keys of the next write, since its footprint may not have them all."""
        if self.replaying and not self.lists_keys:
            self.lists_keys = True
            self._refresh()

    # -- changed keys

    def note_change(self, db_index: int, key: bytes, kind: ChangeKind, is_followed: bool) -> None:
        """Record a changed key.  The storage learns of expiries from the table."""
        if self._storage is not None and kind is not ChangeKind.EXPIRY:
            self._storage.key_changed(db_index, key)
        if is_followed or self.lists_keys:
            self.record.changes.append(Change(db_index, key, kind, is_followed))
            if is_followed:
                self._alert_follower()

    def note_dropped(self, db_index: int, key: bytes) -> None:
        """Record that a value which may be a document was deleted or overwritten; only the database knows that."""
        if self.follows(db_index, key):
            self.record.changes.append(Change(db_index, key, ChangeKind.VALUE, is_followed=True))
            self._alert_follower()

    def note_rename(self, db_index: int, key: bytes, new_key: bytes) -> None:
        """Call this after both changes were recorded."""
        if self.concerns_follower and db_index == 0:
            self.record.renamed.append((key, new_key))

    def follows(self, db_index: int, key: bytes) -> bool:
        if (followed := self.followed) is None or db_index != 0:
            return False
        return (len(key) == 0 or followed.initials[key[0]] != 0) and followed.covers(key)

    def _alert_follower(self) -> None:
        self.concerns_follower = True
        self.active = True

    def note_flush(self, db_index: int) -> None:
        """Record that all keys of a database were deleted or replaced."""
        if self.listening:
            self.record.flushed.append(db_index)
            self._alert_follower()

    def note_reload(self, databases: int) -> None:
        """Record that all data was replaced by that of a file or a primary."""
        for db_index in range(databases):
            self.note_flush(db_index)
        self.record.is_reload = self.listening

    def note_swap(self, first: int, second: int) -> None:
        """Record that two databases were swapped."""
        if self.listening:
            self.record.swapped.append((first, second))
            self._alert_follower()

    # -- events

    def changed_event(self, db_index: int, kind: int, name: bytes, key: bytes) -> None:
        """Record a changed value with its event; call only while `listening`."""
        is_followed = self.followed is not None and kind & NOT_DOCUMENTS == 0 and self.follows(db_index, key)
        if is_followed or self._storage is not None or self.lists_keys:
            self.note_change(db_index, key, ChangeKind.VALUE, is_followed)
        if self.records_all:
            self.events.append(Event(db_index, kind, name, key, modified=True))

    def changed_key(self, db_index: int, name: bytes, key: bytes, change: ChangeKind, is_followed: bool) -> None:
        """As `changed_event`, for a change that is the same for all types of value."""
        self.note_change(db_index, key, change, is_followed)
        if self.records_all:
            self.events.append(Event(db_index, NOTIFY_GENERIC, name, key, modified=True))

    def deleted_key(self, db_index: int, key: bytes) -> None:
        """Record that a command has removed a key; the follower has learnt that from `note_dropped`."""
        if self.listening:
            self.changed_key(db_index, b"del", key, ChangeKind.VALUE, is_followed=False)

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

    def wake_blocked(self) -> None:
        """Let the clients that are blocked on the key of the last event try again, although it breaks no WATCH."""
        if self.records_all:
            self.events[-1].wakes = True

    def touch(self, db_index: int, key: bytes) -> None:
        """Record a modified key for which there is no event."""
        if self.listening:
            self.changed_event(db_index, 0, b"", key)

    def invalidate(self, db_index: int, key: bytes) -> None:
        """Break WATCH and the caches of clients for a key that has not changed, where Redis does."""
        if self.records_all:
            self.events.append(Event(db_index, 0, b"", key, modified=True))

    def note_removal(self, db_index: int, kind: int, name: bytes, key: bytes) -> None:
        """Record an expired or evicted key: replicas delete it before they run the command."""
        if self.lists_keys:
            self.note_change(db_index, key, ChangeKind.VALUE, is_followed=False)
        if self.records_all:
            self.events.append(Event(db_index, kind, name, key, modified=True))
        if self.replaying:
            self.replay_before(db_index, [b"DEL", key])

    # -- commands to replay

    def replay_before(self, db_index: int, argv: list[bytes]) -> None:
        """Replay `argv` before the command and apart from it, for instance the HDEL of expired fields."""
        if self.replaying:
            self.record.add_earlier(Replay(db_index, argv, None, is_automatic=True))

    def replay_first(self, db_index: int, argv: list[bytes]) -> None:
        """Replay `argv` as the first part of the command, even if that is then refused."""
        if self.replaying:
            self.record.add_earlier(Replay(db_index, argv, None))

    def replay_as(self, db_index: int, argv: list[bytes]) -> None:
        """Replay `argv` instead of the client's command; further calls add commands."""
        if self.replaying:
            self.record.add_own(Replay(db_index, argv, None))

    def replay_message(self, db_index: int, argv: list[bytes]) -> None:
        """Send `argv` to replicas only: it changes no data, so it is not logged."""
        if self.replaying:
            self.record.drop_own()
            self.record.add_own(Replay(db_index, argv, None, FOR_REPLICAS))

    def replay_nothing(self) -> None:
        if self.replaying or self.wants_commands:
            self.record.drop_own()

    # -- the end of a command

    def is_only_for_logs(self) -> bool:
        """Whether nothing was recorded since `clear` but commands that replace the request."""
        if self.concerns_follower or self.wants_commands or self.lists_keys or self.events:
            return False
        return self.record.earlier == 0

    def clear(self) -> None:
        """Prepare for the next command."""
        record = self.record
        record.clear_commands()
        if self.events:
            self.events = []
        if record.changes:
            record.changes.clear()
        if self.concerns_follower or self.lists_keys != self._always_lists_keys:
            record.clear_databases()
            self.concerns_follower, self.lists_keys = False, self._always_lists_keys
            self._refresh()
