"""Interfaces for receiving the effects of commands.

A LogSink receives the commands to replay, in order; an EventSink receives the keyspace events and modified keys of each
command.  Sinks must not call the engine.  An exception in a sink ends the server.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.keyspace.effects import Effects

# The receivers of a replayed command; the numbers are those of redis.set_repl.
FOR_FILE: Final = 1
FOR_REPLICAS: Final = 2
FOR_ALL: Final = 3


@mypyc_attr(acyclic=True)
class Replay:
    """A command to replay.  `raw`: its request as received, if available; otherwise `argv` is encoded."""

    __slots__ = ("argv", "audience", "db_index", "raw")

    def __init__(self, db_index: int, argv: list[bytes], raw: bytes | None, audience: int = FOR_ALL) -> None:
        self.audience = audience
        self.db_index = db_index
        self.argv = argv
        self.raw = raw


@mypyc_attr(allow_interpreted_subclasses=True)
class LogSink:
    """A receiver of commands to replay: the append-only file or the replication backlog."""

    def append(self, db_index: int, argv: list[bytes], raw: bytes | None) -> None:
        """Log a single command."""

    def append_block(self, commands: list[Replay]) -> None:
        """Log several commands as one transaction, within MULTI and EXEC."""

    def concerns(self, audience: int) -> bool:
        """Whether a command for this audience concerns this sink."""
        return audience != 0

    def send_collected(self) -> None:
        """Send what was collected during a turn."""

    def abandon(self) -> None:
        """Write nothing more after a panic: what was collected may end within a command."""


@mypyc_attr(allow_interpreted_subclasses=True)
class EventSink:
    """A receiver of keyspace events: client tracking, keyspace notifications, slot statistics."""

    def on_effects(self, effects: Effects, client_id: int) -> None:
        """Process the effects of this client's command; `effects` is valid only during the call."""

    def needs_changed_keys(self) -> bool:
        """Whether this sink reads `effects.changed_keys`."""
        return False

    def unwanted_classes(self) -> int:
        """NOTIFY_ classes whose events this sink ignores unless a key was modified."""
        return 0
