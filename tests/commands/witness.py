"""Records the keyspace events and the replicated commands of a server."""

from __future__ import annotations

from miniredis.dispatch.sinks import EventSink, LogSink
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.write_record import Replay
from miniredis.testing.memory import MemoryServer


class Recorded(LogSink):
    """Receives the replicated commands; a separate class, because compiled classes allow only one base."""

    def __init__(self) -> None:
        self.commands: list[list[bytes]] = []
        self.blocks: list[list[list[bytes]]] = []

    def append(self, db_index: int, argv: list[bytes], raw: bytes | None) -> None:
        self.commands.append(list(argv))

    def append_block(self, commands: list[Replay]) -> None:
        self.blocks.append([list(each.argv) for each in commands])
        self.commands += self.blocks[-1]


def attach_log(server, sink):
    """Pass the replicated commands of a server to a sink from now on; returns the sink."""
    server.engine.delivery.log_sinks.append(sink)
    server.engine.delivery.refresh_listening()
    return sink


class Witness(EventSink):
    """Records everything in order; `events()` and `replayed()` return and clear the records."""

    def __init__(self, server: MemoryServer) -> None:
        self._events: list[str] = []
        self._modified: list[bytes] = []
        server.engine.delivery.event_sinks.append(self)
        self.log = attach_log(server, Recorded())

    def on_effects(self, effects: Effects, client_id: int) -> None:
        for event in effects.events:
            if event.kind:
                self._events.append(f"{event.name.decode()} {event.key.decode()}")
            if event.modified:
                self._modified.append(event.key)

    def events(self) -> list[str]:
        """The events as `name key`, without key misses and new keys."""
        found = [event for event in self._events if not event.startswith(("keymiss", "new "))]
        self._events.clear()
        return found

    def modified(self) -> list[bytes]:
        """The keys whose change WATCH would notice."""
        found = list(self._modified)
        self._modified.clear()
        return found

    def commands(self) -> list[list[bytes]]:
        found = list(self.log.commands)
        self.log.commands.clear()
        return found

    def replayed(self) -> list[str]:
        """The replicated commands, each as one text."""
        return [b" ".join(argv).decode() for argv in self.commands()]
