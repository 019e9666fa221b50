"""maxmemory: evicts keys before commands that need memory, or refuses these commands.

The limit applies to used_memory, our own estimate (`ServerState.counted_memory`), not to the memory of the process: the
estimate falls as soon as a key is deleted, and is always the same for the same data and clients.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.declaration import DENYOOM, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.gates import GATE_BUSY, GATE_LOADING, GATE_MEMORY
from miniredis.dispatch.port import Port
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.sinks import EventSink
from miniredis.dispatch.state import ServerState
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.eviction import Eviction
from miniredis.resp.errors import out_of_memory

#: Maximum number of keys evicted before one command; the next commands continue, so that no client waits long.
EVICTIONS_A_COMMAND: Final = 128


class MemoryLimit(Rule):
    """The memory limit of one server; while it is 0, the memory of keys is not counted."""

    def __init__(self, state: Delivery) -> None:
        self.state = state
        #: Evictions are delivered as this session's work, so that no client takes them for its own changes.
        self._session = Session(0, state, Port(), 0)
        self.eviction = Eviction(state.keyspace)
        self.limit: int = 0
        self._modifications = ModifiedKeys(state)
        state.memory_rule = self

    def set_limit(self, limit: int) -> None:
        """Set the limit in bytes; 0 for none."""
        self.limit = limit
        state = self.state
        state.keyspace.count_memory(limit > 0)
        if limit > 0 or state.client_memory.limit > 0:
            state.gates |= GATE_MEMORY
        else:
            state.gates &= ~GATE_MEMORY

    def note_modifications(self, wanted: bool) -> None:
        """Record modification times if the eviction policy needs them."""
        sinks = self.state.event_sinks
        if wanted and self._modifications not in sinks:
            sinks.append(self._modifications)
            self.state.on_call.append(self._modifications.after_call)
        elif not wanted and self._modifications in sinks:
            sinks.remove(self._modifications)
            self.state.on_call.remove(self._modifications.after_call)
        self.state.refresh_listening()

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        """Evict keys until memory is below the limit; if that fails, refuse commands that need memory."""
        if session.buffer_bytes > 0:
            session.count_buffers(0)  # its requests run again; what still waits after its turn is counted then
        if self.make_room():
            return None
        if command.flags & DENYOOM:
            raise out_of_memory()
        if command.name == b"exec" and any(each.command.flags & DENYOOM for each in session.queued):
            raise out_of_memory()
        return None

    def make_room(self) -> bool:
        """Evict keys as the policy allows; return whether commands that need memory may run."""
        counters = self.state.counters
        evicted = 0
        while 0 < self.limit < self.state.counted_memory():
            if self.state.gates & GATE_BUSY:
                return True  # a script is running, and its keys must not vanish
            if self.state.gates & GATE_LOADING:
                return True  # the rest of the append-only file may change any key
            if self.state.keyspace.is_frozen:
                return True  # no evictions during a pause: replicas would have to receive them
            if self.state.keyspace.imports and not self.state.is_replica:
                return False
            if self.state.is_replica and self.state.config.flag("replica-ignore-maxmemory"):
                return True  # the primary decides which keys its replicas evict
            has_evicted = self.eviction.evict_one()
            # Indexes shrink only when they hear of it, and caching clients must hear of it before their next reply.
            self.state.deliver_background(self._session)
            evicted += 1
            if not has_evicted or evicted >= EVICTIONS_A_COMMAND:
                if counters.exceeded_since_ms == 0:
                    counters.exceeded_since_ms = self.state.keyspace.clock.now_ms
                return has_evicted
        if counters.exceeded_since_ms != 0:
            counters.exceeded_ms += self.state.keyspace.clock.now_ms - counters.exceeded_since_ms
            counters.exceeded_since_ms = 0
        return True


class ModifiedKeys(EventSink):
    """Records when commands changed a value in place."""

    def __init__(self, state: ServerState) -> None:
        self.state = state
        self._dirty: int = 0

    def after_call(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Record changes of consumer groups and of a stream's settings, which do not count as such for WATCH."""
        database = session.context.db
        has_changed = self._dirty != database.effects.dirty
        self._dirty = database.effects.dirty
        if has_changed and command.group == "stream" and command.flags & WRITE and database.access is not None:
            for position in command.key_positions(argv):
                if database.table.contains(argv[position]):
                    database.access.modified(argv[position])

    def on_effects(self, effects: Effects, client_id: int) -> None:
        for event in effects.events:
            if event.modified and event.name != b"restore":  # that key is new, and may have been given an idle time
                database = self.state.keyspace.databases[event.db_index]
                if database.access is not None and database.table.contains(event.key):
                    database.access.modified(event.key)

    def unwanted_classes(self) -> int:
        return -1
