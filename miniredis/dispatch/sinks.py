"""Interfaces for receiving the effects of commands.

A WriteListener receives the record of each write.  A LogSink receives the commands of these records, joined into
transactions.  An EventSink receives the keyspace events of each command, for users.  None of them must call the engine.
An exception in one of them ends the server.
"""

from mypy_extensions import mypyc_attr

from miniredis.commands.context import Client
from miniredis.keyspace.effects import Effects
from miniredis.keyspace.write_record import Replay, WriteRecord


@mypyc_attr(allow_interpreted_subclasses=True)
class WriteListener:
    """Follows the changes of keys: patches, search indexes, migration, locks."""

    def on_write(self, record: WriteRecord, client: Client) -> None:
        """Process what a command has changed, also within a transaction; `record` is valid only during the call."""

    def needs_commands(self) -> bool:
        """Whether it reads `record.commands`."""
        return False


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

    def unwanted_classes(self) -> int:
        """NOTIFY_ classes whose events this sink ignores unless a key was modified."""
        return 0
