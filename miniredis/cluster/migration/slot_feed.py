"""The keys of some slots that must still be sent to another node: each key once, and again after each change.

The keys are in a queue, slot after slot.  The value is read when it is sent, so a key that changes often needs no more
memory than any other.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice
from typing import Final

from miniredis.cluster.local_node import LocalNode
from miniredis.dispatch.sinks import EventSink
from miniredis.formats.dump import dump_value
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import shown_key
from miniredis.keyspace.database import value_memory
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.slots import key_slot
from miniredis.resp.encoder import command_size

#: The maximum number of keys in one request.
BATCH: Final = 200
#: No further keys are added to a request of this size.
MAX_BYTES: Final = 1 << 20
#: Writes may be paused if at most this many keys are left.
FEW: Final = 100


class SlotFeed(EventSink):
    """`on_flush` is called when the data was flushed or swapped."""

    def __init__(self, cluster: LocalNode, slots: set[int], on_flush: Callable[[], None]) -> None:
        self.cluster = cluster
        self.engine = cluster.engine
        self.slots = slots
        #: The RDB version of payloads; 0: the lowest that can store a value.
        self.form = 0
        #: The target's modules, if it would silently drop values of missing modules; None: it reports an error.
        self.modules: set[bytes] | None = None
        self._on_flush = on_flush
        self._pending: dict[tuple[int, bytes], None] = {}
        #: Slots whose keys are not yet in the queue.
        self._untouched: list[int] = []
        #: Once all slots are in the queue: the number of keys that were in it then and are not yet sent.
        self._unsent: int = 0

    def on_effects(self, effects: Effects, client_id: int) -> None:
        if effects.flushed or effects.swapped:
            self._on_flush()
            return
        for event in effects.events:
            if event.modified and key_slot(event.key) in self.slots:
                self._pending[(event.db_index, event.key)] = None

    def begin(self) -> None:
        """Record changes from now on."""
        self._untouched = sorted(self.slots, reverse=True)
        self.engine.delivery.event_sinks.append(self)
        self.engine.delivery.refresh_listening()

    def end(self) -> None:
        if self in self.engine.delivery.event_sinks:
            self.engine.delivery.event_sinks.remove(self)
            self.engine.delivery.refresh_listening()

    def is_empty(self) -> bool:
        return not self._pending and not self._untouched

    def has_sent_all_once(self) -> bool:
        return not self._untouched and self._unsent <= 0

    def gather(self) -> None:
        """Add keys for the next request to the queue, not all of them, since there may be millions.

        At least one slot is added however many keys are written meanwhile: otherwise writers could keep this from ever
        ending.
        """
        gathered = False
        while self._untouched and (len(self._pending) < BATCH or not gathered):
            slot = self._untouched.pop()
            for db_index, index in enumerate(self.cluster.world.indexes):
                for key in index.some(slot, index.count(slot)):
                    self._pending[(db_index, key)] = None
                    gathered = True
            if not self._untouched:
                self._unsent = len(self._pending)

    def is_nearly_done(self) -> bool:
        """Whether so little is left to send that writes can be paused until it has arrived."""
        if self._untouched:
            return False
        if len(self._pending) <= FEW:
            return True
        # Keys are sent in the order of the queue, so each key of the snapshot was sent before any key was sent twice.
        if self._unsent > 0:
            return False
        most = self.engine.config.int("slot-migration-max-failover-repl-bytes")
        return most < 0 or self._pending_bytes(most) <= most

    def _pending_bytes(self, most: int) -> int:
        """The approximate size of the keys to send; counting stops above `most`."""
        databases = self.engine.keyspace.databases
        total = 0
        for db_index, key in self._pending:
            value = databases[db_index].peek(key)
            total += len(key) + (value_memory(value) if value is not None else 0)
            if total > most:
                break
        return total

    def take(self, is_asking: bool, selected: int = -1) -> list[list[bytes]]:
        """Commands for the next keys.  Raises FormatError if the receiver has no format for a value.

        `is_asking`: the receiver does not yet accept writes to these slots without ASKING.  `selected`: the database
        that is selected there.
        """
        commands: list[list[bytes]] = []
        size = 0
        for db_index, key in list(islice(self._pending, BATCH)):
            if size > MAX_BYTES:
                break
            del self._pending[(db_index, key)]
            self._unsent -= 1
            if db_index != selected:
                selected = db_index
                commands.append([b"SELECT", b"%d" % db_index])
            for argv in self._commands(db_index, key, is_asking):
                size += command_size(argv)
                commands.append(argv)
        return commands

    def _commands(self, db_index: int, key: bytes, is_asking: bool) -> list[list[bytes]]:
        """Commands that give the target the current value of a key."""
        db = self.engine.keyspace.databases[db_index]
        value = db.peek(key)
        if value is None:
            return [[b"ASKING"], [b"DEL", key]] if is_asking else [[b"DEL", key]]
        codec = self.engine.keyspace.values.codec(value)
        if self.modules is not None and codec.module_name() not in self.modules | {b""}:
            raise FormatError(f"it lacks the module {codec.module_name().decode()}: {shown_key(key)}")
        expires_ms = db.expiry(key)
        try:
            # Not compressed: that would take longer than sending it.
            payload = dump_value(self.engine.keyspace.values, value, compress=False, version=self.form)
        except FormatError as problem:
            raise FormatError(f"{problem}: {shown_key(key)}") from None
        ttl = [b"%d" % expires_ms] if expires_ms >= 0 else [b"0"]
        words = [b"RESTORE-ASKING" if is_asking else b"RESTORE", key, *ttl, payload, b"REPLACE"]
        return [[*words, b"ABSTTL"] if expires_ms >= 0 else words]
