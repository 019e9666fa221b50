"""What one server knows about its place in the group, and the part of it that must survive a restart.

The state file has lines like those of redis.conf, and is written only at a change of primary or members:

    group 6d01c2                          the group that the server belongs to
    name 10.0.0.2:6379                    its own name there
    promised 402653184                    it acknowledges to no primary of an earlier term
    roster 402653184,2,1,+10.0.0.1:6379   the members, see members.py
    former 10.0.0.3:6379                  servers that were members; one may come back without its data
    logged 402653184:5120                 see below; or `stopped`, or neither

A server is a *witness* if it has everything that it ever acknowledged.  After a restart it must prove that: its data
must be at or after the position of `stopped`, which a shutdown writes; or it must come from the append-only file and be
at or after that of `logged`, since which the server has synced everything before acknowledging it.  RDB files have
their position in an aux field, the append-only file in annotations.  Any other server becomes a witness again by a
full synchronisation.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.formats.aof import POSITION_FIELD, position_line
from miniredis.replication.history import History
from miniredis.replication.interfaces import Storage
from miniredis.replication.synchronous.members import Roster, is_name, parse_roster
from miniredis.replication.synchronous.terms import Position, parse_position, position_of

DAMAGED: Final = "The state file of min-sync-replicas is damaged; without it this server would join as a new one."
#: So many former members are remembered.
MAX_FORMER: Final = 64


class Ledger:
    """Methods that return a bool say whether the change is on disk; if not, nothing may depend on it."""

    def __init__(self, engine: Engine, history: History, storage: Storage) -> None:
        self.engine = engine
        self.history = history
        self.storage = storage
        self.group = 0
        self.name = b""
        self.promised = 0
        self.roster: Roster | None = None
        self.former: list[bytes] = []
        #: A position that our data has reached; None if we are no witness.
        self._known: Position | None = None
        self._logged: Position | None = None
        self._stopped: Position | None = None
        #: The position at the last change of data that may have been acknowledged, and how a change is detected.
        self._marked: Position | None = None
        self._marked_at: tuple[LogBuffer | None, int, int] = (None, -1, 0)
        self._saved = b""

    # -- the position

    def position(self) -> Position | None:
        """Our position; None if we are no witness."""
        history = self.history
        if not history.is_whole:
            self._known = None
        if self._known is not None:
            present = position_of(self.group, history.id, history.second_id, history.offset())
            if present is not None and present > self._known:
                self._known = present
        return self._known

    def reach(self, position: Position) -> None:
        """Our data has at least this position."""
        self._known = max(position, self.position() or position)

    def is_durable(self) -> bool:
        """Whether acknowledgements mean "on disk"."""
        return self.engine.replying.log_buffer is not None and self.engine.config.text("appendfsync") == b"always"

    def is_annotated(self, log: LogBuffer) -> bool:
        """Whether the log names the position of all its data, or we have none to name."""
        position = self.position()
        return position is None or self._marked_at == (log, log.appended, position.term)

    def mark(self) -> bool:
        """Record the position where a restart finds it; call this before the data counts for a commit."""
        position = self.position()
        log = self.engine.replying.log_buffer
        changes = self.engine.effects.dirty if log is None else log.appended
        if position is not None and self._marked_at != (log, changes, position.term):
            if log is not None:
                log.annotate(position_line(self._text_of(position)))
                changes = log.appended
            self._marked, self._marked_at = position, (log, changes, position.term)
        logged = (self._logged or position) if position is not None and self.is_durable() else None
        if logged is self._logged and self._saved:
            return True
        self._logged = logged
        return self.save()

    def aux_fields(self) -> list[tuple[bytes, bytes]]:
        position = self.position()
        return [] if position is None else [(POSITION_FIELD, self._text_of(position))]

    def _text_of(self, position: Position) -> bytes:
        return b"%06x:%s" % (self.group, position.encode())

    # -- changes

    def join(self, group: int, term: int) -> None:
        """Enter a group, or none for 0, without any of its data."""
        self.group, self.promised, self.roster = group, term, None
        self.former = []
        self._known = self._logged = self._marked = None
        self._marked_at = (None, -1, 0)

    def promise(self, term: int) -> bool:
        self.promised = max(self.promised, term)
        return self.save()

    def learn(self, roster: Roster) -> bool:
        """Adopt a roster if it is newer than ours."""
        if self.roster is None or roster.version > self.roster.version:
            before = [*self.former, *sorted(self.roster.members if self.roster else ())]
            self.former = [name for name in before if name not in roster.members][-MAX_FORMER:]
            self.roster = roster
        return self.save()

    # -- the file

    def save(self) -> bool:
        lines = [
            (b"group", b"%06x" % self.group),
            (b"name", self.name),
            (b"promised", b"%d" % self.promised),
            (b"roster", self.roster.encode() if self.roster else b""),
            (b"former", b",".join(self.former)),
            (b"logged", self._logged.encode() if self._logged else b""),
            (b"stopped", self._stopped.encode() if self._stopped else b""),
        ]
        text = b"".join([b"%s %s\n" % line for line in lines if line[1]]) if self.group else b""
        if text and text == self._saved:
            return True
        self._saved = b""
        try:
            self.storage.save_state(text)
        except OSError as problem:
            self.engine.log("warning", f"The state of min-sync-replicas cannot be saved: {problem}")
            return False
        self._saved = text
        return True

    def load(self, loaded_position: bytes, *, is_from_log: bool) -> None:
        """Read the file, after the data was loaded.  Raises OSError, and ValueError if the file is damaged."""
        text = self.storage.load_state()
        if not text:
            return
        values = {name: value for name, _, value in (line.partition(b" ") for line in text.splitlines())}
        try:
            self.group, self.promised = int(values[b"group"], 16), int(values[b"promised"])
        except (KeyError, ValueError):
            raise ValueError(DAMAGED) from None
        self.name = values.get(b"name", b"")
        self.former = [name for name in values.get(b"former", b"").split(b",") if name]
        self.roster = parse_roster(values.get(b"roster", b""))
        if (b"roster" in values and self.roster is None) or (self.name and not is_name(self.name)):
            raise ValueError(DAMAGED)
        group, _, rest = loaded_position.partition(b":")
        position = parse_position(rest) if group == values[b"group"] else None
        least = parse_position(values.get(b"stopped") or (values.get(b"logged", b"") if is_from_log else b""))
        if position is not None and least is not None and position >= least:
            self._known = position

    def close(self) -> None:
        """The server stops, and acknowledges nothing more."""
        if self.position() is not None:
            self._stopped = self._marked
            self.save()
