"""The record of a write: which keys it has changed, and the commands that repeat it.

The log, replicas, patches, search indexes, migration and the repair of failed commands read only this record.  They
never look at the request or at keyspace events, which are for users.  effects.py fills the parts that somebody reads.

The commands give the same data at any time and under any settings.  So they have absolute times, name what was chosen
at random, and spell out what a directive has decided.  Only the encoding of a value may differ.
"""

from enum import Enum, auto
from typing import Final

from mypy_extensions import i64, mypyc_attr

# The receivers of a replayed command; the numbers are those of redis.set_repl.
FOR_FILE: Final = 1
FOR_REPLICAS: Final = 2
FOR_ALL: Final = 3


@mypyc_attr(acyclic=True, free_list_len=1)
class Replay:
    """A command to replay.  `raw`: its request as received, if available; otherwise `argv` is encoded."""

    __slots__ = ("argv", "audience", "db_index", "is_automatic", "raw")

    def __init__(
        self, db_index: int, argv: list[bytes], raw: bytes | None, audience: int = FOR_ALL, is_automatic: bool = False
    ) -> None:
        self.db_index = db_index
        self.argv = argv
        self.raw = raw
        self.audience = audience
        #: The server has made this change by itself, as for an expiry.  No script can keep it from the log.
        self.is_automatic = is_automatic


class ChangeKind(Enum):
    #: The key was stored or deleted, or its value has changed.  Writing an equal value counts too.
    VALUE = auto()
    EXPIRY = auto()
    #: It was stored together with the time of its last use.
    RESTORED = auto()


@mypyc_attr(acyclic=True, free_list_len=1)
class Change:
    __slots__ = ("db_index", "is_followed", "key", "kind")

    def __init__(self, db_index: int, key: bytes, kind: ChangeKind, is_followed: bool) -> None:
        self.db_index = db_index
        self.key = key
        self.kind = kind
        #: Whether the key may have, or may have had, a document of a search index.
        self.is_followed = is_followed


class WriteRecord:
    """That of the running command.  The engine reuses it, so a listener must not keep it."""

    def __init__(self) -> None:
        #: A key may be listed repeatedly.
        self.changes: list[Change] = []
        #: The old and the new name of a followed key.  Both are in `changes` too.
        self.renamed: list[tuple[bytes, bytes]] = []
        #: The databases in which all keys have changed.
        self.flushed: list[int] = []
        self.swapped: list[tuple[int, int]] = []
        #: `flushed` were not emptied but loaded anew, together with the data that modules store outside the keys.
        self.is_reload = False
        #: In their order.  The engine adds the request, unless the command `replaces_request`.
        self.commands: list[Replay] = []
        self.replaces_request = False
        #: The number of `commands` before the request's own; they delete keys that its lookups expired or evicted.
        self.earlier: i64 = 0

    def is_empty(self) -> bool:
        return not (self.changes or self.commands or self.flushed or self.swapped)

    def add_earlier(self, command: Replay) -> None:
        self.commands.insert(self.earlier, command)
        self.earlier += 1

    def add_own(self, command: Replay) -> None:
        self.replaces_request = True
        self.commands.append(command)

    def count_own(self) -> int:
        return len(self.commands) - self.earlier

    def drop_own(self) -> None:
        """Replay neither the request nor what has replaced it so far."""
        self.replaces_request = True
        if len(self.commands) > self.earlier:
            del self.commands[self.earlier :]

    def clear_commands(self) -> None:
        self.replaces_request = False
        if self.commands:
            self.commands.clear()
            self.earlier = 0

    def clear_databases(self) -> None:
        self.renamed.clear()
        self.flushed.clear()
        self.swapped.clear()
        self.is_reload = False
