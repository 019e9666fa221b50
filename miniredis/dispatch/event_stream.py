"""Appends keyspace events to a capped stream (stream-keyspace-events), where they wait for their readers.

The entries are changes of the command that caused the events: `Delivery` logs both in one transaction.
"""

from typing import Final

from miniredis.datatypes.streams.stream_ids import MAX_ID, format_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import UnreadableValue
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.keyspace.database import Database, value_memory
from miniredis.keyspace.effects import NOTIFY_HASH, NOTIFY_KEY_MISS, NOTIFY_SET, NOTIFY_STREAM, NOTIFY_ZSET, Event
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.write_record import Replay
from miniredis.resp.glob import Glob

#: The streams of all databases together take at most this part of maxmemory: otherwise evicting a key, whose value
#: they keep, would free nothing.
MEMORY_DIVISOR: Final = 10
#: No text in an entry takes more than this part of that memory, so that one event cannot displace all unread ones.
TEXT_DIVISOR: Final = 16

DROPPED: Final = ProblemKind(
    "keyspace_events_dropped",
    "Delete that key, or choose another stream-keyspace-events-key.",
    expiry_ms=60_000,
    directives=("stream-keyspace-events-key",),
)


def entries_of(event: Event) -> list[list[bytes]]:
    """The fields and values of each entry for an event."""
    head = [b"event", event.name, b"key", event.key]
    removed = event.removed
    if removed is None:
        return [head]
    name = b"field" if event.kind & NOTIFY_HASH else b"member" if event.kind & (NOTIFY_SET | NOTIFY_ZSET) else b"value"
    return [[*head, name, each] for each in removed]


def without_long_texts(entry: list[bytes], longest: int) -> list[bytes]:
    """The entry, with `value-size` and a number of bytes instead of a long `value`; likewise for a key or an item."""
    shortened = entry[:2]
    for at in range(2, len(entry), 2):
        name, text = entry[at], entry[at + 1]
        shortened += [name, text] if len(text) <= longest else [name + b"-size", b"%d" % len(text)]
    return shortened


def _trim(stream: StreamValue, length: int) -> bool:
    """False if its oldest entries cannot be read from the disk."""
    try:
        stream.trim_to_length(length, approximate=False, limit=0)
    except UnreadableValue:
        return False
    return True


class EventStream:
    def __init__(
        self,
        keyspace: Keyspace,
        admission: Admission,
        problems: Problems,
        classes: int,
        key: bytes,
        pattern: bytes,
        max_length: int,
        maxmemory: int,
    ) -> None:
        self._keyspace = keyspace
        self._admission = admission
        self._problems = problems
        #: A read must not become a write: it may run while writes are paused.
        self.classes = classes & ~NOTIFY_KEY_MISS
        self._key = key
        self._pattern = Glob(pattern)
        self._max_length = max_length
        self._max_bytes = maxmemory // MEMORY_DIVISOR
        #: By how many bytes the streams may grow before all of them are measured again.
        self._room: int = 0
        self._has_dropped = False

    def append(self, events: list[Event]) -> int:
        """Append the chosen events, and add these changes to the effects; return the number of their commands."""
        commands: list[Replay] = []
        for event in events:
            if event.kind & self.classes and event.key != self._key and self._pattern.matches(event.key):
                database = self._keyspace.databases[event.db_index]
                for entry in [] if database.is_foreign(event.key) else entries_of(event):
                    self._add(database, entry, commands)
        for db_index, name in dict.fromkeys([(command.db_index, command.argv[0]) for command in commands]):
            self._keyspace.effects.changed_event(db_index, NOTIFY_STREAM, name.lower(), self._key)
        self._keyspace.effects.dirty += len(commands)
        self._keyspace.effects.record.commands += commands
        return len(commands)

    def _add(self, database: Database, entry: list[bytes], commands: list[Replay]) -> None:
        stream = self._stream_in(database)
        if stream is None:
            return
        is_limited = self._max_bytes > 0
        if is_limited:
            entry = without_long_texts(entry, self._max_bytes // TEXT_DIVISOR)
        before = value_memory(stream) if is_limited and stream.size() > 0 else 0
        entry_id = stream.next_id(database.clock.now_ms)
        try:
            stream.add(entry_id, entry)
        except UnreadableValue:
            self._warn(database, "cannot be read from the disk")
            return
        _trim(stream, self._max_length)
        argv = [b"XADD", self._key, b"MAXLEN", b"%d" % stream.size(), format_id(entry_id), *entry]
        commands.append(Replay(database.index, argv, None, is_automatic=True))
        if is_limited:
            self._room -= value_memory(stream) - before
            if self._room < 0:
                self._trim_streams(stream, commands)

    def _trim_streams(self, newest: StreamValue, commands: list[Replay]) -> None:
        """Trim the largest streams until all fit together; `newest` keeps the entry that it has just got."""
        streams: dict[Database, StreamValue] = {}
        for database in self._keyspace.databases:
            try:
                value = database.table.get(self._key)
            except UnreadableValue:
                continue
            if isinstance(value, StreamValue):
                streams[database] = value
        total = sum([value_memory(stream) for stream in streams.values()])
        while total > self._max_bytes:
            trimmable = [each for each, stream in streams.items() if stream.size() > (1 if stream is newest else 0)]
            if not trimmable:
                break
            sizes = [value_memory(streams[each]) for each in trimmable]
            largest = trimmable[sizes.index(max(sizes))]
            stream = streams[largest]
            if not _trim(stream, stream.size() * 7 // 8):
                break
            total -= max(sizes) - value_memory(stream)
            argv = [b"XTRIM", self._key, b"MAXLEN", b"%d" % stream.size()]
            commands.append(Replay(largest.index, argv, None, is_automatic=True))
        # Clients can make the streams grow too, so measure them again even if there is more room.
        self._room = min(self._max_bytes - total, self._max_bytes // TEXT_DIVISOR)

    def _stream_in(self, database: Database) -> StreamValue | None:
        """The stream, which is created if need be; None, with a standing problem, while this server cannot write it."""
        key = self._key
        if not self._admission.owns_slot_of(key):
            self._warn(database, "is in a slot that this node does not serve")
            return None
        try:
            stream = database.table.get(key)
        except UnreadableValue:
            self._warn(database, "cannot be read from the disk")
            return None
        if stream is None:
            stream = StreamValue(self._keyspace.limits)
            database.put(key, stream)
        if not isinstance(stream, StreamValue) or stream.last_id == MAX_ID:
            self._warn(database, "is not a stream that can take entries")
            return None
        if self._has_dropped:
            self._problems.remove(DROPPED, f"db{database.index}")
        database.kept.set(key, value=True)
        return stream

    def _warn(self, database: Database, reason: str) -> None:
        cause = f"Keyspace events are dropped: stream-keyspace-events-key {reason}."
        self._problems.enter(DROPPED, f"db{database.index}", cause)
        self._has_dropped = True
