"""Records the replicated commands, the keyspace events and the modified keys of a server."""

from miniredis.dispatch.sinks import EventSink, LogSink
from miniredis.keyspace.effects import NOTIFY_KEY_MISS, NOTIFY_NEW, Effects
from miniredis.keyspace.write_record import Replay
from miniredis.testing.memory import MemoryServer


class Recorded(LogSink):
    """Receives the replicated commands."""

    def __init__(self) -> None:
        self.commands: list[list[bytes]] = []
        self.databases: list[int] = []
        self.blocks: list[list[list[bytes]]] = []
        #: The commands as text, with MULTI and EXEC around each block.
        self.lines: list[str] = []

    def append(self, db_index: int, argv: list[bytes], raw: bytes | None) -> None:
        self.commands.append(list(argv))
        self.databases.append(db_index)
        text = b" ".join(argv).decode("latin-1")
        self.lines.append(f"{db_index}: {text}" if db_index else text)

    def append_block(self, commands: list[Replay]) -> None:
        self.blocks.append([list(each.argv) for each in commands])
        self.lines.append("MULTI")
        for command in commands:
            self.append(command.db_index, command.argv, command.raw)
        self.lines.append("EXEC")


def attach_log(server, sink):
    """Pass the replicated commands of a server to a sink from now on; returns the sink."""
    server.engine.delivery.log_sinks.append(sink)
    server.engine.delivery.refresh_listening()
    return sink


class _Events(EventSink):
    def __init__(self) -> None:
        self.names: list[str] = []
        self.misses: list[str] = []
        self.modified: list[str] = []

    def on_effects(self, effects: Effects, client_id: int) -> None:
        for event in effects.events:
            place = event.key.decode("latin-1") + (f"@{event.db_index}" if event.db_index else "")
            if event.modified and place not in self.modified:
                self.modified.append(place)
            if event.kind in (NOTIFY_KEY_MISS, NOTIFY_NEW):
                self.misses.append(f"{event.name.decode()} {place}")
            elif event.kind:
                self.names.append(f"{event.name.decode()} {place}")


class Record:
    """Each method returns what was recorded since its last call, as text: `SET k v`, `expire k`; `@1` and `1:` name a
    database.
    """

    def __init__(self, server: MemoryServer) -> None:
        self._events = _Events()
        self._effects = server.engine.keyspace.effects
        self._dirty = 0
        server.engine.delivery.event_sinks.append(self._events)
        self.log = attach_log(server, Recorded())

    def forget(self) -> None:
        """Drop the commands and the events of a test's set-up."""
        self.replayed()
        self.events()

    def replayed(self) -> list[str]:
        found, self.log.lines = self.log.lines, []
        return found

    def commands(self) -> list[str]:
        """As `replayed`, without MULTI and EXEC."""
        return [line for line in self.replayed() if line not in ("MULTI", "EXEC")]

    def events(self) -> list[str]:
        """The events except for new keys and key misses."""
        found, self._events.names = self._events.names, []
        return found

    def new_and_missed(self) -> list[str]:
        found, self._events.misses = self._events.misses, []
        return found

    def modified(self) -> list[str]:
        found, self._events.modified = self._events.modified, []
        return found

    def dirty(self) -> int:
        before, self._dirty = self._dirty, self._effects.dirty
        return self._dirty - before
